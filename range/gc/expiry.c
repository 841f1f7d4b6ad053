/* The expiry of a range (txn/expiry.h): when its request records and marks may go.
 *
 *   body := requests u64 ‖ attempts u64 ‖ marks u64              from cluster version 5 on
 *
 * The leader proposes the bounds by the oracle's time and the window in force. It goes on until
 * they have passed the range's last command. That follows from the replicated state, so it needs no
 * further write, and a restart or a new leader loses nothing. */
#include "range/gc/internal.h"

#include "base/assert.h"
#include "range/requests/requests.h"
#include "storage/mvcc.h"

/* A bound is raised so many times in the life of its rows, at most. */
#define STEPS_PER_LIFE 8u
#define PROPOSALS_PER_TICK 32u
#define RETRY_US 100000u

/* ---- the entry ---- */

static bool decode(struct slice body, struct txn_expiry *ret_expiry) {
    struct decoder in = decoder_make(body);
    ret_expiry->requests = decode_u64(&in);
    ret_expiry->attempts = decode_u64(&in);
    ret_expiry->marks = decode_u64(&in);
    return decoder_finished(&in);
}

enum status range_expiry_check(struct slice body, struct buf *why) {
    struct txn_expiry expiry;
    if (decode(body, &expiry)) return STATUS_OK;
    buf_printf(why, "its expiry is malformed");
    return STATUS_CORRUPTION;
}

static uint64_t at_most(uint64_t ts, uint64_t limit) {
    return ts < limit ? ts : limit;
}

/* No bound passes the next command, so what that writes is live even if the oracle went back. */
void range_expiry_apply(struct range_replica *replica, const struct raft_entry *entry,
                        struct slice body) {
    struct txn_expiry expiry;
    if (!decode(body, &expiry)) range_apply_fail(replica, entry, "its expiry is malformed");
    uint64_t next_ts = replica->apply.state.last_commit_ts + 1;
    expiry = (struct txn_expiry){.requests = at_most(expiry.requests, next_ts),
                                 .attempts = at_most(expiry.attempts, next_ts),
                                 .marks = at_most(expiry.marks, next_ts)};
    if (txn_expiry_raise(&replica->range_state.expiry, expiry))
        replica->apply.record_changed = true;
}

static void propose(struct range_replica *replica, struct txn_expiry expiry) {
    struct buf body = {0};
    struct raft_log_id id;
    encode_u64(&body, expiry.requests);
    encode_u64(&body, expiry.attempts);
    encode_u64(&body, expiry.marks);
    enum status status =
        range_admin_propose(replica, RANGE_ENTRY_EXPIRY, slice_from_buf(&body), false, &id);
    ASSERT(status == STATUS_OK || status == STATUS_BUSY); /* the next round tries again */
    buf_done(&body);
}

/* ---- when it is proposed ---- */

static uint64_t target_of(uint64_t now_ts, uint64_t life_ms) {
    uint64_t life_ts = life_ms << MVCC_TS_COUNTER_BITS;
    return now_ts > life_ts ? now_ts - life_ts : 0;
}

/* Worth an entry: a step further, or the last one. */
static bool is_due(const struct range_replica *replica, uint64_t bound, uint64_t now_ts,
                   uint64_t life_ms) {
    uint64_t last_ts = replica->applied.last_commit_ts, target = target_of(now_ts, life_ms);
    if (last_ts == 0 || bound > last_ts || target <= bound) return false;
    return target > last_ts || target - bound >= (life_ms << MVCC_TS_COUNTER_BITS) / STEPS_PER_LIFE;
}

static bool wants_entry(const struct range_replica *replica, uint64_t now_ts) {
    const struct range_worker *worker = replica->worker;
    const struct txn_expiry *expiry = &replica->range_state.expiry;
    if (!replica->leads || replica->forgetting->expiry_round == worker->forgetting->expiry_round ||
        !range_replica_may_propose(replica))
        return false;
    return is_due(replica, expiry->requests, now_ts, worker->store->settings.request_window_ms) ||
           is_due(replica, expiry->attempts, now_ts, worker->store->config.attempt_life_ms) ||
           is_due(replica, expiry->marks, now_ts, TXN_MARK_LIFE_MS);
}

/* False: the round is not over. An estimate of the time decides only whether the oracle is asked,
 * so a worker with nothing to expire asks nothing. */
static bool propose_some(struct range_worker *worker) {
    const struct range_store_config *config = &worker->store->config;
    uint64_t window_ms = worker->store->settings.request_window_ms;
    uint64_t now_ts = range_worker_present_ts(worker);
    uint64_t age_ms = (worker->now_us - worker->oracle.newest_us) / 1000;
    bool fresh = now_ts > 0 && age_ms <= config->attempt_life_ms / 2 + 2 * RETRY_US / 1000;
    if (!fresh) now_ts = now_ts > 0 ? now_ts + (age_ms << MVCC_TS_COUNTER_BITS) : MVCC_TS_MAX;
    const struct txn_expiry target = {.requests = target_of(now_ts, window_ms),
                                      .attempts = target_of(now_ts, config->attempt_life_ms),
                                      .marks = target_of(now_ts, TXN_MARK_LIFE_MS)};
    uint32_t proposals = 0;
    LIST_FOR_EACH (node, &worker->all) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_all);
        if (!wants_entry(replica, now_ts)) continue;
        if (!fresh) {
            worker->oracle.time_wanted = true;
            worker->forgetting->expiry_us = worker->now_us + RETRY_US;
            return false;
        }
        replica->forgetting->expiry_round = worker->forgetting->expiry_round;
        propose(replica, target);
        if (++proposals == PROPOSALS_PER_TICK) return false;
    }
    return true;
}

/* One round over the worker's ranges in each life of an attempt. */
void range_expiry_tick(struct range_worker *worker) {
    struct range_worker_forgetting *forgetting = worker->forgetting;
    uint64_t period_us = worker->store->config.attempt_life_ms * 1000;
    if (period_us == 0 || worker->now_us < forgetting->expiry_us) return;
    if (range_store_restoring(worker->store)) return; /* a restore reads its records back */
    if (!propose_some(worker)) return;
    forgetting->expiry_round++;
    forgetting->expiry_us = worker->now_us + period_us;
}
