/* Snapshot reads at a timestamp T.
 *
 * T has to be one that the oracle has given out. Then whatever is proposed from now on gets a
 * greater one: timestamps are asked for after the commands came. So these are the writes at or
 * below T that may not be applied yet:
 *   - those in the log: the read waits for the last entry that is there now;
 *   - those whose timestamps are asked for, when T is newer than all that this worker was given:
 * the read waits for an answer that was asked for after it came, so they are in the log by then.
 * The same answer shows whether T was given out;
 *   - those of another leader that this one does not know of: what comes next is a linearizable
 *     read, so there is none. One that is elected later asks the oracle later.
 *
 * A read at RANGE_AT_NOW takes its timestamp from such an answer. On a standby, the answer brings
 * the moment, which takes the place of the oracle's time: ranges may have half an increment above
 * it.
 *
 * A get of the newest state waits in the same way if one of its keys has a write in flight
 * (requests/in_flight.c). It needs no timestamp of its own, so it goes on if those writes get none.
 *
 * What was superseded below the safe point may be gone: a read from before it is refused (read.c).
 */
#include "range/read/internal.h"

#include <inttypes.h>

#include "base/assert.h"
#include "raft/raft.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

static void fence(struct range_pending *pending) {
    struct raft_view view;
    raft_view(pending->replica->raft, &view);
    pending->index_least = view.last_index;
    range_read_enqueue(pending);
}

/* The only exports of a standby look for that half, and ask for records. */
static uint64_t newest_for(const struct range_pending *pending) {
    const struct range_worker *worker = pending->replica->worker;
    return pending->minds_read_locks ? worker->oracle.newest_ts : range_worker_present_ts(worker);
}

void range_read_at_enqueue(struct range_pending *pending, uint64_t at) {
    struct range_worker *worker = pending->replica->worker;
    pending->at = at;
    if (at <= newest_for(pending)) {
        fence(pending);
        return;
    }
    pending->answer = worker->oracle.asked + 1;
    worker->oracle.time_wanted = true;
    list_push_back(&worker->reads->timed, &pending->link);
}

void range_read_behind_writes(struct range_pending *pending, bool awaits_oracle) {
    struct range_worker *worker = pending->replica->worker;
    metric_add(&metric_range_reads_behind_writes_total, 1);
    if (!awaits_oracle) {
        fence(pending);
        return;
    }
    pending->answer = worker->oracle.asked;
    list_push_back(&worker->reads->timed, &pending->link);
}

static void refuse_unknown(struct range_pending *pending, uint64_t newest_ts) {
    struct buf text = {0};
    buf_printf(&text,
               "the timestamp %" PRIu64 " has not been issued yet; the newest one is %" PRIu64
               ": use one that a write or a read has returned",
               pending->at, newest_ts);
    range_pending_refuse_invalid(pending, REASON_FUTURE, slice_from_buf(&text));
    buf_done(&text);
}

void range_read_at_answered(struct range_worker *worker, bool has_timestamp) {
    LIST_FOR_EACH_SAFE (node, &worker->reads->timed) {
        struct range_pending *pending = range_pending_of(node);
        const uint64_t newest_ts = newest_for(pending);
        if (pending->answer > worker->oracle.answered) continue;
        list_remove(&pending->link);
        const bool is_snapshot = pending->at != 0;
        if (pending->at == RANGE_AT_NOW) pending->at = newest_ts;
        if (is_snapshot && !has_timestamp)
            range_pending_refuse_text(pending, RANGE_REPLY_UNAVAILABLE,
                                      SLICE_LITERAL(RANGE_NO_TIMESTAMP_TEXT));
        else if (pending->at > newest_ts)
            refuse_unknown(pending, newest_ts);
        else
            fence(pending);
    }
}

void range_read_at_refuse_late(struct range_worker *worker) {
    struct buf text = {0};
    if (list_empty(&worker->reads->timed) || !range_propose_oracle_late(worker, &text)) return;
    LIST_FOR_EACH_SAFE (node, &worker->reads->timed) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->at == 0 && !range_propose_has_asked(pending->replica)) {
            list_remove(&pending->link);
            fence(pending);
        } else {
            range_pending_refuse_text(pending, RANGE_REPLY_UNAVAILABLE, slice_from_buf(&text));
        }
    }
    buf_done(&text);
}

void range_read_at_move(struct range_replica *replica, struct range_worker *to) {
    LIST_FOR_EACH_SAFE (node, &replica->worker->reads->timed) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->replica != replica) continue;
        range_pending_move(pending, to);
        pending->answer = to->oracle.asked + 1;
        to->oracle.time_wanted = true;
        list_remove(node);
        list_push_back(&to->reads->timed, node);
    }
}

void range_read_at_refuse(struct range_replica *replica) {
    LIST_FOR_EACH_SAFE (node, &replica->worker->reads->timed) {
        struct range_pending *pending = range_pending_of(node);
        if (pending->replica == replica) range_pending_refuse(pending, RANGE_REPLY_NOT_LEADER);
    }
}
