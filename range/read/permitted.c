/* Reads that are answered by the thread that brings them, under their leader's permit (permit.h).
 *
 * It answers only what the worker would answer at once, from the same table. Anything else goes to
 * the worker unchanged: a miss, a lock, a write in flight, an overdue key, and every refusal. So
 * the thread waits for no disk and no turn, at most for the mutex of the range's locks. It does as
 * much for a frame as a worker does for one read. */
#include "range/read/permit.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "range/apply/apply.h"
#include "range/expiring/expiring.h"
#include "range/inbox/inbox.h"
#include "range/metrics.h"
#include "range/read/page.h"
#include "range/requests/requests.h"
#include "txn/reserved.h"

#define ARENA_BLOCK_BYTES 8192U

/* One frame of requests. */
struct visit {
    struct range_store *store;
    struct range_session *session;
    /* This timestamp had been issued, and the frame had come, when the clock showed `now_us`. So a
     * leader whose lease lasts beyond that knows of every write that either could reflect. */
    uint64_t issued_ts, now_us;
    uint64_t steps, steps_max;
    uint32_t answered;
    struct arena arena;
    struct buf replies;
};

static bool is_plain_read(const struct range_request *request) {
    const bool has_moment = request->read_mode == RANGE_READ_LINEARIZABLE ||
                            (request->read_mode == RANGE_READ_AT && request->at != RANGE_AT_NOW);
    if (!has_moment || request->reserved) return false;
    if (request->kind == RANGE_SCAN) return !request->count_only && request->sample_bytes == 0;
    return request->key_count > 0 && !request->claim && request->record_id.len == 0;
}

static bool fits_replica(const struct visit *visit, const struct range_replica *replica,
                         const struct range_request *request) {
    const struct range_epoch *epoch = &replica->descriptor.epoch;
    if (request->epoch.span_version != epoch->span_version ||
        request->epoch.conf_version != epoch->conf_version)
        return false;
    return request->read_mode != RANGE_READ_AT ||
           (request->at >= range_state_oldest_ts(&replica->range_state) &&
            request->at <= max_u64(visit->issued_ts, replica->applied.last_commit_ts));
}

/* Timestamps grow along the log, so what is in flight lies above what is applied. */
static bool minds_flight(const struct range_replica *replica, const struct range_request *request) {
    return request->read_mode != RANGE_READ_AT || request->at > replica->applied.last_commit_ts;
}

static uint64_t read_ts(const struct range_request *request) {
    return request->read_mode == RANGE_READ_AT ? request->at : MVCC_TS_MAX;
}

static bool is_free(struct visit *visit, const struct range_replica *replica,
                    const struct range_request *request, struct slice key) {
    const struct txn_lock_filter filter = {.writes_only = true, .at = request->at};
    struct txn_locks *locks = replica->worker->locks;
    struct txn_lock lock;
    if (minds_flight(replica, request) && range_in_flight_may_have(replica, key)) return false;
    return txn_locks_count(locks) == 0 ||
           !txn_locks_meet(locks, key, &filter, &visit->arena, &lock);
}

static bool is_users_key(const struct range_replica *replica, struct slice key) {
    return key.len > 0 && txn_key_fits(key, false) &&
           range_descriptor_contains(&replica->descriptor, key);
}

static bool get(struct visit *visit, struct range_permit *permit,
                const struct range_request *request, struct range_reply *reply) {
    const struct range_replica *replica = permit->replica;
    struct range_tally tally = {0};
    ASSERT_CMP(request->key_count, >, 0);
    if (request->key_count > visit->steps_max) return false;
    reply->rows = ARENA_NEW_ARRAY(&visit->arena, struct range_row, request->key_count);
    visit->steps += request->key_count;
    if (!range_table_get(&permit->table, request->keys, request->key_count, read_ts(request),
                         reply->rows))
        return false;
    for (; reply->row_count < request->key_count; reply->row_count++) {
        const struct slice key = request->keys[reply->row_count];
        if (!range_tally_has_room(&tally, visit->steps_max) || !is_users_key(replica, key) ||
            !is_free(visit, replica, request, key))
            return false;
        range_tally_add(&tally, &reply->rows[reply->row_count]);
    }
    range_rows_date(reply);
    for (uint32_t i = 0; i < request->key_count; i++)
        range_permit_count_key(permit, request->keys[i]);
    range_permit_count_request(permit, request->keys[request->call_id % request->key_count],
                               tally.steps);
    visit->steps += tally.steps - request->key_count;
    return true;
}

static bool scan(struct visit *visit, struct range_permit *permit,
                 const struct range_request *request, struct range_reply *reply) {
    const struct range_replica *replica = permit->replica;
    const struct txn_lock_filter filter = {.writes_only = true, .at = request->at};
    struct range_scan plan;
    struct txn_lock lock;
    uint64_t steps = 0;
    if (!txn_bound_fits(request->start, false) || !txn_bound_fits(request->end, false) ||
        !range_page_plan(replica, request, &plan) ||
        (minds_flight(replica, request) && range_in_flight_has_any(replica)) ||
        txn_locks_first(replica->worker->locks, plan.start, plan.end, &filter, &visit->arena,
                        &lock))
        return false;
    plan.at = read_ts(request);
    reply->takes_loads =
        request->is_ordered && !range_store_has_writers(visit->store, visit->now_us);
    if (!range_table_scan(&permit->table, &plan, &visit->arena, reply, &steps)) {
        visit->steps += plan.row_limit; /* it may have walked so far */
        return false;
    }
    range_permit_count_key(permit, plan.start);
    const uint32_t count = reply->row_count;
    range_permit_count_request(
        permit, count > 0 ? reply->rows[request->call_id % count].key : plan.start, steps);
    visit->steps += steps;
    return true;
}

static bool serve(struct visit *visit, struct range_permit *permit,
                  const struct range_request *request) {
    const struct range_replica *replica = permit->replica;
    struct range_reply reply = {.call_id = request->call_id,
                                .code = RANGE_REPLY_OK,
                                .kind = request->kind,
                                .with_meta = request->with_meta,
                                .dated = request->read_mode == RANGE_READ_AT || request->is_part,
                                .is_part = request->is_part,
                                .as_of = request->at};
    if (request->is_part) reply.as_of = max_u64(visit->issued_ts, replica->applied.last_commit_ts);
    if (!fits_replica(visit, replica, request)) return false;
    if (!(request->kind == RANGE_GET ? get : scan)(visit, permit, request, &reply)) return false;
    reply.present_us = range_overdue_present_us(request, visit->now_us);
    if (replica->range_state.has_deadlines && range_overdue_is_shown(visit->store, &reply))
        return false;
    if (visit->replies.len == 0) range_frame_begin(&visit->replies);
    range_reply_encode(&visit->replies, &reply);
    return true;
}

static bool answer(struct visit *visit, struct slice call) {
    struct range_request request;
    if (visit->steps >= visit->steps_max || visit->replies.len >= RANGE_FRAME_FLUSH_BYTES ||
        !range_request_is_read(call))
        return false;
    arena_reset(&visit->arena);
    if (range_request_decode(call, &visit->arena, &request) != STATUS_OK ||
        !is_plain_read(&request) || !range_authorize_read(visit->store, visit->session, &request))
        return false;
    struct range_permit *permit = range_permit_enter(visit->store, request.range_id, visit->now_us);
    if (!permit) return false;
    const bool is_served = serve(visit, permit, &request);
    range_permit_leave(permit);
    visit->answered += is_served;
    return is_served;
}

/* `ret_rest` gets the calls that it has not answered, if it has answered any. */
static void answer_all(struct visit *visit, struct slice frame, struct decoder calls,
                       struct buf *ret_rest) {
    const uint8_t *left = frame.data; /* from here on, nothing is answered or in `ret_rest` */
    const uint8_t *call_begins = calls.at;
    for (struct slice call; range_frame_next(&calls, &call); call_begins = calls.at) {
        if (!answer(visit, call)) continue;
        buf_append(ret_rest, slice_make(left, (size_t)(call_begins - left)));
        left = calls.at;
    }
    if (visit->answered > 0) buf_append(ret_rest, slice_make(left, (size_t)(calls.at - left)));
}

static bool may_visit(struct range_store *store, struct range_session *session) {
    return atomic_load(&store->permits->count) > 0 && range_store_takes_writes(store) &&
           !(session->is_behind && session->is_behind(session));
}

enum status range_store_requests(struct range_store *store, struct range_session *session,
                                 struct slice frame) {
    struct decoder calls;
    const enum status status = range_inbox_check_requests(frame, &calls);
    if (status != STATUS_OK) return status;
    struct visit visit = {.store = store,
                          .session = session,
                          .issued_ts = atomic_load(&store->issued_ts),
                          .steps_max = range_read_steps_max(store->workers[0]),
                          .arena.block_bytes = ARENA_BLOCK_BYTES};
    if (!may_visit(store, session)) return range_inbox_requests(store, session, frame);
    visit.now_us = clock_monotonic_us(store->clock);
    struct buf rest = {0};
    answer_all(&visit, frame, calls, &rest);
    arena_done(&visit.arena);
    if (visit.answered == 0) return range_inbox_requests(store, session, frame);
    metric_add(&metric_range_requests_total, visit.answered);
    metric_add(&metric_range_reads_total, visit.answered);
    metric_add(&metric_range_reads_leased_total, visit.answered);
    metric_add(&metric_range_reads_permitted_total, visit.answered);
    range_session_send_take(session, &visit.replies);
    const bool has_calls = rest.len > frame.len - decoder_left(&calls);
    if (has_calls && range_inbox_requests(store, session, slice_from_buf(&rest)) != STATUS_OK)
        range_store_refuse_frame(session, slice_from_buf(&rest), RANGE_RETRY_AFTER_US);
    buf_done(&visit.replies);
    buf_done(&rest);
    return STATUS_OK;
}
