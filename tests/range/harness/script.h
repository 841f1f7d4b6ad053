/* Steps that bring a replica of solo.h's store into a rare state in a few lines, where cluster.h
 * would need a lucky seed.
 *
 * The store has two workers: a range with an even id is worker 0's. Time stands still unless a
 * function says otherwise. Peers vote only in script_elect. Every function that hands
 * something in runs the workers until they rest, and checks their invariants after each turn. */
#ifndef FLOTILLA_TESTS_RANGE_SCRIPT_H
#define FLOTILLA_TESTS_RANGE_SCRIPT_H

#include "range/formats/entry.h"
#include "range/formats/raft_frame.h"
#include "range/formats/snapshot.h"
#include "range/maintenance.h"
#include "range/worker/worker.h"
#include "tests/range/harness/solo.h"

/* No two of these are alike, so that a field which is taken for another one shows. */
#define REPLICA(node) (UINT64_C(10) + (node)) /* its id */
#define CONF 3u                               /* conf_version of a new descriptor */
#define SPAN 7u                               /* span_version */
#define TERM 6u                               /* of the first leader */

#define TICK_US SOLO_TICK_US
#define ELECTION_US (15 * TICK_US)
#define SECOND_US SOLO_SECOND_US
#define UNANSWERED ((enum range_reply_code)SOLO_WAITS)
#define SCRIPT_FIRST_ID 100u /* of the ranges that splits make */

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
/* Bytes. Numbers below 128 are their own varints, so this spells most bodies of entries. */
#define BYTES(...) \
    slice_make((const uint8_t[]){__VA_ARGS__}, sizeof((const uint8_t[]){__VA_ARGS__}))

/* ---- the node ---- */
void script_init(void);
void script_done(void);
void script_reset(void); /* as new, for the next row of a table */
void script_stop(void);
void script_restart(void);
void script_turn(struct range_worker *worker); /* one, with its disk write */
void script_run(void);
void script_pass(uint64_t us); /* tick by tick */
void script_jump(uint64_t us); /* at once: nobody's election time-out ends */
/* The worker takes no turn and lets no neighbour in, as in the middle of a long disk write. */
void script_stall(uint32_t worker, bool stalled);

/* ---- ranges ---- */
/* Borrows the keys; never freed. `roles` has a letter for each node from 1 on: voter, learner,
 * incoming, outgoing, demoting, or '-' for no replica. */
struct range_descriptor script_range(uint64_t range_id, const char *start, const char *end,
                                     const char *roles);
struct range_replica *script_create(struct range_descriptor descriptor);
/* Of three voters. The follower has heard of node 2 as its leader. */
struct range_replica *script_follower(uint64_t range_id, const char *start, const char *end);
struct range_replica *script_leader(uint64_t range_id, const char *start, const char *end);
struct range_replica *script_elect(struct range_replica *replica);
void script_follow(struct range_replica *replica, uint64_t node); /* which leads in a new term */
void script_quieten(struct range_replica *leader);                /* takes a few ticks */
void script_remove(struct range_replica *replica);                /* leaves its tombstone */
struct range_replica *script_find(uint64_t range_id);             /* in any state; NULL: none */
struct raft_progress *script_progress(struct range_replica *leader, uint64_t node);
uint64_t script_last_index(const struct range_replica *replica);

/* ---- peers ---- */
/* `from` and `to` are filled in where they are 0. */
void script_hear(uint64_t node, uint64_t range_id, struct raft_message message);
void script_notify(uint64_t range_id, struct range_removed_notice notice); /* by node 2 */
/* An entry that passes by all checks of proposals. A follower gets it from node 2, and hears that
 * it is committed only from script_commit. Both return its index. */
uint8_t script_append(struct range_replica *replica, enum range_entry_kind kind, struct slice body);
uint8_t script_commit(struct range_replica *replica, enum range_entry_kind kind, struct slice body);
/* The same for one change of replicas that was made for `conf_version`. */
void script_change(struct range_replica *replica, struct range_replica_change change,
                   uint64_t conf_version);
/* The last one of its kind to that node; NULL: none. */
const struct solo_sent *script_sent(uint64_t node, enum raft_message_kind kind);
/* The highest commit index that was sent to node 2. */
uint64_t script_commit_sent(const struct range_replica *leader);
void script_forget(void);

/* ---- clients; a reply is UNANSWERED until it comes, and lives as long as the test ---- */
const struct range_reply *script_ask(const struct range_replica *replica,
                                     struct range_request request);
const struct range_reply *script_put(const struct range_replica *leader, const char *key);
const struct range_reply *script_write(const struct range_replica *leader,
                                       struct txn_command command);
int64_t script_count(const struct range_replica *leader, const char *key); /* adds 1; the sum */
void script_lock(const struct range_replica *leader, const char *key);
void script_lock_interval(const struct range_replica *leader, const char *start, const char *end);
struct script_waiters {
    const struct range_reply *write, *locked, *watch;
};
/* Requests that wait for a timestamp, for a lock and for news. The oracle is held from then on. */
struct script_waiters script_wait(const struct range_replica *leader, const char *key);
bool script_all_heard(struct script_waiters waiters, enum range_reply_code code);
bool script_has_rows(const char *start, const char *end); /* of any family */

#endif
