/* Requests that wait for a key: behind the locks of transactions, and for locks for update. */
#ifndef FLOTILLA_RANGE_LOCKS_H
#define FLOTILLA_RANGE_LOCKS_H

#include "range/core/core.h"

struct range_client;
struct range_pending;
struct txn_lock;

/* ---- announced.c ---- */

/* An early FINISH or RELEASE was enqueued. It lingers, unless somebody may wait for its effects. */
void range_announced_note(struct range_replica *replica, const struct txn_part *part,
                          bool is_watched);
/* For a read that has met a lock: each key's row as its lock has it, or NULL where no lock is in
 * the way; in the worker's arena. NULL: the read has to wait. */
const struct range_row **range_announced_read(const struct range_replica *replica,
                                              const struct range_request *request);

/* ---- contention.c ---- */

/* A command that has met a lock is back, and says whose it is (range/protocol/client_name.h). */
void range_contention_name(const struct range_pending *command, struct slice client);
void range_contention_done(struct range_worker *worker);

/* ---- lock_room.c ---- */

/* Whether the node has memory for the locks that the command may take. False: it is answered. */
bool range_lock_room_check(struct range_worker *worker, struct range_client *client,
                           uint64_t call_id, const struct txn_command *command);
/* Those locks count from now until the pending request is freed. */
void range_lock_room_reserve(struct range_pending *pending, const struct txn_command *command);

/* ---- lock_wait.c ---- */

/* A command whose entry was applied without effect: `detail` is that of TXN_LOCKED. The pending
 * request is freed; another one waits in its place. */
void range_lock_wait_command(struct range_pending *pending, struct slice command,
                             struct slice detail);
/* Answers LOCKED with `detail` (txn_lock_encode), and frees the request. When that lock is old, one
 * of each old transaction of the range follows it: a dead router leaves many. */
void range_lock_refuse(struct range_pending *pending, struct slice detail);
/* A read, out of whatever list it is in. The caller has set its `resume`. */
void range_lock_wait_read(struct range_pending *pending, const struct txn_lock *lock);
/* Takes a pending RANGE_CLAIM_AWAIT, whose `bytes` are its call; answers it now or later. */
void range_lock_wait_await(struct range_pending *pending, const struct range_request *request);
/* Whether a prewrite would overtake a command that waits for one of its keys. It is refused then,
 * with `ret_detail` (borrowed): else shared locks could follow each other for ever. */
bool range_lock_wait_bars(struct range_replica *replica, const struct txn_command *command,
                          struct slice *ret_detail);
/* The detail for a prewrite that must make way at the key, in the worker's arena. */
struct slice range_reservation_refusal(const struct range_replica *replica, struct slice key);
/* A FINISH is on its way into the log. The one-range writes and the first prewrite that wait for
 * its group share the entry. */
void range_lock_wait_hand_over(struct range_replica *replica, const struct txn_part *finish);
/* True: a group's prewrite, which is in no list yet, waits for its key, behind earlier ones.
 * Otherwise it would follow its router's FINISH into the log, and always pass them. */
bool range_lock_wait_in_line(struct range_pending *pending, const struct txn_command *command);
/* Something was applied or installed: whoever finds no lock any more goes on. */
void range_lock_wait_look(struct range_replica *replica);
/* Lets the next go on, where a command that was given a free key has been refused. */
void range_lock_wait_pass_on(struct range_worker *worker);
void range_lock_wait_tick(struct range_worker *worker);
/* The leader or the span changes: locks for update go, too. */
void range_lock_wait_refuse_all(struct range_replica *replica, enum range_reply_code code);

/* In an apply round, before the descriptor changes: the range is cut at `key`. */
void range_lock_split(struct range_replica *replica, struct slice key);

/* Every version of the range at or below this is there, and none will come: the timestamp of the
 * last command, or below the lowest lock. */
uint64_t range_closed_ts(const struct range_replica *replica);

/* With the life and the role of the replica (replica.h). */
void range_lock_wait_attach(struct range_replica *replica);

/* ---- tables.c ---- */

/* Two workers stand still while locks move. So a worker that has more gives away no replica. */
#define RANGE_MIGRATION_LOCKS_MAX 32768U

/* The rows of the span were replaced otherwise than by commands. */
void range_lock_reload(struct range_worker *worker, const struct range_descriptor *descriptor);
/* The keys of an idle replica go to that worker, which may be its own. The caller holds both. */
void range_locks_move(const struct range_replica *replica, struct range_worker *to);
/* A snapshot of another range is about to replace the rows of an idle replica. */
void range_locks_forget(const struct range_replica *replica);
/* Of the whole node; the bytes include reserved ones. Any thread. */
uint64_t range_locks_count(const struct range_store *store);
uint64_t range_locks_bytes(const struct range_store *store);

/* ---- update_locks.c ---- */

/* Takes a pending GET with a claim, which is in no list; answers it now or later. */
void range_update_locks_claim(struct range_pending *pending, const struct range_request *request);
/* Since when a transaction has held the key's lock for update; UINT64_MAX: none holds it. */
uint64_t range_update_locks_held_since_us(const struct range_replica *replica, struct slice key);
/* Takes a pending command, which is in no list: it is proposed, now or later, or refused as LOCKED.
 */
void range_update_locks_write(struct range_pending *pending, const struct txn_command *command);
/* The holder of locks for update has just enqueued its whole commit. The writes that wait for it
 * follow it into the log. */
void range_update_locks_follow(struct range_replica *replica, const struct txn_command *commit);

#endif
