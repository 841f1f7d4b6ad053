/* A leader deletes its keys whose deadlines have passed (docs/internals/expiry.md). */
#ifndef FLOTILLA_RANGE_EXPIRING_H
#define FLOTILLA_RANGE_EXPIRING_H

#include "range/core/core.h"

struct range_pending;

/* ---- expiring.c ---- */

/* Whether the disks of the range take deletions of so many bytes now. */
typedef bool range_expiring_room_fn(struct range_replica *replica, uint64_t bytes);

void range_expiring_init(struct range_worker *worker, range_expiring_room_fn *has_room);
void range_expiring_done(struct range_worker *worker);
void range_expiring_tick(struct range_worker *worker);
/* Enqueues commands, and begins searches. Between rounds, before timestamps are asked for. */
void range_expiring_serve(struct range_worker *worker);
/* Clients have sent requests, so expiry takes a smaller share of the worker for a while. */
void range_expiring_yield(struct range_worker *worker);

/* Within a round, as in struct txn_observer. */
void range_expiring_written(struct range_replica *replica, struct slice key,
                            const struct mvcc_version *version);
void range_expiring_spared(struct range_replica *replica, struct slice key,
                           const struct mvcc_version *newest);
/* Within a round: the entry has brought rows, which may have deadlines. */
void range_expiring_imported(struct range_replica *replica, const struct raft_entry *entry);

void range_expiring_attach(struct range_replica *replica);
/* It may have keys that it does not know of: it has begun to lead, or has gained keys. */
void range_expiring_begin(struct range_replica *replica);
/* It leads no more, or leaves its worker. */
void range_expiring_forget(struct range_replica *replica);

/* ---- bars.c ---- */

/* Of a step of a transaction: the key for whose expiry it must make way; empty: there is none. */
struct slice range_expiring_barred_key(struct range_replica *replica,
                                       const struct txn_command *command);

/* ---- mark.c; struct range_entry_type ---- */

enum status range_no_deadlines_check(struct slice body, struct buf *why) MUST_CHECK;
void range_no_deadlines_apply(struct range_replica *replica, const struct raft_entry *entry,
                              struct slice body);

/* ---- overdue.c ---- */

/* The `present_us` of a read that has come at `arrived_us`. */
static inline uint64_t range_overdue_present_us(const struct range_request *read,
                                                uint64_t arrived_us) {
    if (read->read_mode < RANGE_READ_STALE || read->at == RANGE_AT_NOW) return arrived_us;
    return read->fresh_us > 0 && read->fresh_us < arrived_us ? arrived_us - read->fresh_us : 0;
}

/* Any thread. Whether one of the rows was overdue at the reply's `present_us`. */
bool range_overdue_is_shown(const struct range_store *store, const struct range_reply *reply);
/* Sends the rows of a GET, whose `keys` are given, or of a SCAN. If they are to show the present
 * and have an overdue key, the answer is AGAIN instead, once that key has had its chance to go.
 * `replica` is NULL if it has left the worker. */
void range_overdue_reply(struct range_worker *worker, struct range_replica *replica,
                         struct range_session *session, const struct slice *keys,
                         const struct range_reply *reply);
/* Likewise for a command whose outcome `is_overdue`, with this detail. It frees the request. */
void range_overdue_hold_command(struct range_pending *pending, struct slice detail);

#endif
