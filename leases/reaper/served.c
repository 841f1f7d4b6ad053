/* A new span gives every timer the grace. To keep elections from adding that for ever, it records
 * the time for which it has served, and its successors subtract that
 * (tests/models/renewals.pml).
 *
 * The record is a row of *stretches* (../rows.h). A span reads the row, waits for a stretch on its
 * steady clock, and appends one under a guard on what it has read. So no two stretches overlap,
 * whoever wrote them. A stretch is named by a timestamp up to which all writes of timers had been
 * applied when it began. A record that is lost or late only makes timers end later. */
#include "leases/reaper/span.h"

#include "base/numbers.h"
#include "storage/mvcc.h"

/* So long a time without a stretch is an outage, after which the grace begins anew. */
#define OUTAGE_TS (LEASE_GRACE_MS << MVCC_TS_COUNTER_BITS)
#define LEAD_MS_MAX (UINT64_C(48) * 3600000) /* beyond that, the wall clock counts as wrong */
#define BACKLOG_US UINT64_C(60000000)        /* holds of an unavailable range may wait for ever */
/* So many inherited leases get a checkpoint after any election, and the others only after two in
 * a row. Each checkpoint sends one renewal through the log. */
#define PROMPT_CHECKPOINTS 4096U

_Static_assert(LEASE_STRETCHES_MAX == LEASE_GRACE_MS / LEASE_STRETCH_MS, "they cover the grace");

static bool needs_checkpoint(const struct lease_span *span, const struct lease_entry *entry) {
    return span->served.follows_another ||
           (entry->version <= span->inherited_ts && span->leases.count <= PROMPT_CHECKPOINTS);
}

/* The time of day, if the oracle has leapt further ahead than the grace makes up for, as after a
 * restore of placement. Otherwise 0. */
static uint64_t wall_ts_after_leap(const struct lease_span *span) {
    if (!span->clock) return 0;
    const uint64_t wall_ms = clock_wall_ms(span->clock);
    const uint64_t oracle_ms = span->loaded_ts >> MVCC_TS_COUNTER_BITS;
    const bool has_leapt =
        oracle_ms > wall_ms + LEASE_GRACE_MS && oracle_ms < wall_ms + LEAD_MS_MAX;
    return has_leapt ? wall_ms << MVCC_TS_COUNTER_BITS : 0;
}

/* A timer is due once leaders have served its whole time to live, or the grace behind its end by
 * the oracle's clock, whichever comes first. */
uint64_t lease_span_wait_ms(const struct lease_span *span, const struct lease_timer *timer,
                            const struct lease_entry *entry) {
    uint64_t whole_ms = timer->ttl_ms;
    if (entry->version > span->loaded_ts) return whole_ms;
    /* Former leaders may have renewed it at any time, so only a checkpoint lets time count. */
    if (entry->in_memory) return needs_checkpoint(span, entry) ? 0 : whole_ms;
    uint64_t renewed_ts = max_u64(entry->version, span->opened_ts);
    uint64_t grace_ms = LEASE_GRACE_MS;
    const struct lease_stretches *stretches = &span->served.stretches;
    for (uint32_t i = 0; i < stretches->count; i++) {
        if (stretches->ts[i] < renewed_ts) continue;
        whole_ms -= min_u64(whole_ms, LEASE_STRETCH_MS);
        if (lease_timer_left_ms(timer, renewed_ts, stretches->ts[i]) == 0)
            grace_ms -= LEASE_STRETCH_MS;
    }
    const uint64_t wall_ts = wall_ts_after_leap(span);
    if (wall_ts > 0)
        return min_u64(whole_ms, lease_timer_left_ms(timer, renewed_ts, wall_ts) + LEASE_GRACE_MS);
    return min_u64(whole_ms, lease_timer_left_ms(timer, renewed_ts, span->loaded_ts) + grace_ms);
}

static void keep_last(struct lease_stretches *stretches, uint32_t count) {
    memmove(stretches->ts, stretches->ts + stretches->count - count, count * sizeof(uint64_t));
    stretches->count = count;
}

static void drop_before_outage(struct lease_stretches *stretches, uint64_t now_ts) {
    uint32_t first = stretches->count;
    for (uint64_t ts = now_ts; first > 0 && ts - min_u64(ts, stretches->ts[first - 1]) < OUTAGE_TS;)
        ts = stretches->ts[--first];
    keep_last(stretches, stretches->count - first);
}

void lease_span_begin_serving(struct lease_span *span) {
    drop_before_outage(&span->served.stretches, span->loaded_ts);
    span->served.follows_another = span->served.stretches.count > 0;
}

static struct slice key_of(const struct lease_span *span, struct arena *arena) {
    return lease_stretches_key(arena, slice_from_buf(&span->start), slice_from_buf(&span->end));
}

/* The second key is no timer's. Reading it waits until their range has applied all earlier writes.
 */
void lease_span_read_served(struct lease_span *span, router_done_fn *done) {
    struct arena arena = {0};
    struct buf within = buf_from_slice(slice_from_buf(&span->start));
    encode_u8(&within, 0);
    const struct slice keys[] = {key_of(span, &arena), slice_from_buf(&within)};
    uint64_t now = lease_span_now_us(span);
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .deadline_us = now + SPAN_OUTAGE_US,
                                           .is_admitted = true,
                                           .key_count = 2,
                                           .keys = keys};
    span->calls++;
    router_submit(span->env.router, &request, now, done, span);
    buf_done(&within);
    arena_done(&arena);
}

void lease_span_take_served(struct lease_span *span, const struct router_reply *reply) {
    struct lease_served *served = &span->served;
    if (!lease_stretches_decode(reply->rows[0].value, &served->stretches))
        served->stretches.count = 0;
    drop_before_outage(&served->stretches, reply->as_of);
    served->version = reply->rows[0].version;
}

/* ---- recording ---- */

static void was_read(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!lease_span_return(span)) return;
    span->served.busy = false;
    if (reply->code != ROUTER_OK) return;
    lease_span_take_served(span, reply);
    span->served.began_ts = reply->as_of;
    span->served.next_us = lease_span_now_us(span) + LEASE_STRETCH_MS * UINT64_C(1000);
}

/* The next read tells what became of it. */
static void was_written(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!lease_span_return(span)) return;
    span->served.busy = false;
    span->served.next_us = 0;
    if (reply->code == ROUTER_OK && span->phase == SPAN_FOLLOWING) lease_span_record_served(span);
}

static void put(struct lease_span *span, const struct lease_stretches *stretches, uint64_t now) {
    struct arena arena = {0};
    struct txn_op op =
        lease_op_put(key_of(span, &arena), lease_stretches_encode(&arena, stretches));
    struct txn_guard guard = lease_guard_version(op.key, span->served.version);
    const struct txn_command command = {
        .guard_count = stretches->count > 0, .guards = &guard, .op_count = 1, .ops = &op};
    const struct router_request request = {.op = ROUTER_WRITE,
                                           .deadline_us = now + SPAN_OUTAGE_US,
                                           .is_admitted = true,
                                           .command = &command};
    span->calls++;
    router_submit(span->env.router, &request, now, was_written, span);
    arena_done(&arena);
}

static void append(struct lease_span *span, uint64_t now) {
    struct lease_stretches stretches = span->served.stretches;
    if (stretches.count == LEASE_STRETCHES_MAX) keep_last(&stretches, LEASE_STRETCHES_MAX - 1);
    stretches.ts[stretches.count++] = span->served.began_ts;
    span->served.began_ts = 0;
    put(span, &stretches, now);
}

/* A span that outlasts the grace ends the overdue timers itself. It empties the row, so that the
 * next election does not count as a repeated one. */
static void clear(struct lease_span *span, uint64_t now) {
    if (span->served.stretches.count == 0) return;
    span->served.stretches.count = 0;
    span->served.busy = true;
    put(span, &span->served.stretches, now);
}

/* If it died now, its successor would give the rest the whole grace again. */
static bool has_backlog(const struct lease_span *span, uint64_t now) {
    for (uint32_t queue = LEASE_LOGGED; queue < LEASE_QUEUES; queue++) {
        const struct heap_node *first = heap_min(&span->queues[queue]);
        if (first && first->key <= now) return true;
    }
    return span->under_way[LEASE_LOGGED] + span->under_way[LEASE_ALONE] > 0 ||
           lease_give_backs_count(span->give_backs) > 0;
}

void lease_span_record_served(struct lease_span *span) {
    struct lease_served *served = &span->served;
    uint64_t now = lease_span_now_us(span);
    if (served->until_us == 0) served->until_us = now + LEASE_GRACE_MS * 1000;
    bool serves =
        lease_probe_is_up(&span->renewals, now) && span->confirmations.state != PROBE_DOWN;
    if (!serves) served->began_ts = 0;
    if (served->busy) return;
    bool goes_on = served->stretches.count > 0 && now < served->until_us + BACKLOG_US &&
                   has_backlog(span, now);
    if (now >= served->until_us && !goes_on) {
        clear(span, now);
        return;
    }
    if (now < served->next_us || !serves) return;
    served->busy = true;
    served->next_us = now + LEASE_STRETCH_MS * UINT64_C(1000); /* if a read fails */
    if (served->began_ts > 0)
        append(span, now);
    else
        lease_span_read_served(span, was_read);
}
