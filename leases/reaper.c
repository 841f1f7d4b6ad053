/* The reaper has a span (reaper/span.h) for each range with timers' keys that its node leads. */
#include "leases/reaper.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/reaper/span.h"
#include "range/store.h"

#define TURN_US UINT64_C(50000)
#define LOOK_US UINT64_C(1000000) /* between two looks at the store */

struct lease_reaper {
    struct lease_env env;
    const struct clock *clock; /* NULL: none */
    struct arena arena;
    struct router_interval timers; /* all of them */
    struct list_node spans;
    struct lease_give_backs *give_backs;
    uint64_t look_us, turn_us; /* when each is due; 0: before the first */
    uint64_t restore_phase;
    uint64_t restored_us; /* when it last saw a restore begin or end; 0: never */
};

static struct lease_span *span_of(struct list_node *link) {
    return CONTAINER_OF(link, struct lease_span, link);
}

static void given_back(void *ctx, const struct lease_give_back_report *report) {
    struct lease_reaper *reaper = ctx;
    if (report->fate == LEASE_GIVE_BACK_DONE) metric_add(&metric_lease_expired_total, 1);
    if (report->fate == LEASE_GIVE_BACK_REFUSED)
        log_warn("give_back_refused", "hold=%" PRId64 " reason=\"%s\"%s%s", report->hold.id,
                 txn_result_text(report->refusal), report->refused_key.len > 0 ? " key=" : "",
                 report->refused_key.len > 0 ? log_key(report->refused_key) : "");
    LIST_FOR_EACH (link, &reaper->spans)
        lease_span_given_back(span_of(link), report);
}

/* The other spans hand their holds in again. */
static void end_span(struct lease_reaper *reaper, struct lease_span *span) {
    if (span->holds.count > 0) lease_give_backs_withdraw(reaper->give_backs);
    list_remove(&span->link);
    lease_span_end(span);
}

/* ---- the ranges that the node leads ---- */

static struct lease_span *find_span(struct lease_reaper *reaper, struct router_interval keys,
                                    uint64_t commit_ts) {
    LIST_FOR_EACH (link, &reaper->spans) {
        struct lease_span *span = span_of(link);
        if (slice_equal(slice_from_buf(&span->start), keys.start) &&
            slice_equal(slice_from_buf(&span->end), keys.end))
            return span;
    }
    struct lease_span *span = MEMORY_NEW(struct lease_span);
    *span = (struct lease_span){.env = reaper->env,
                                .start = buf_from_slice(keys.start),
                                .end = buf_from_slice(keys.end),
                                .inherited_ts = commit_ts,
                                .restored_us = reaper->restored_us,
                                .give_backs = reaper->give_backs};
    list_init(&span->link);
    list_push_back(&reaper->spans, &span->link);
    return span;
}

static void note_range(void *ctx, const struct range_status *status) {
    struct lease_reaper *reaper = ctx;
    if (!status->leads) return;
    struct router_interval keys = {slice_from_buf(&status->descriptor->start),
                                   slice_from_buf(&status->descriptor->end)};
    if (slice_compare(keys.start, reaper->timers.start) < 0) keys.start = reaper->timers.start;
    if (keys.end.len == 0 || slice_compare(keys.end, reaper->timers.end) > 0)
        keys.end = reaper->timers.end;
    if (slice_compare(keys.start, keys.end) >= 0) return;
    struct lease_span *span = find_span(reaper, keys, status->last_commit_ts);
    span->is_led = true;
    span->commit_ts = status->last_commit_ts;
}

static void look(struct lease_reaper *reaper, struct range_store *store, uint64_t now) {
    uint64_t restore_phase = range_store_restore_phase(store);
    bool restored = reaper->look_us > 0 && restore_phase != reaper->restore_phase;
    reaper->restore_phase = restore_phase;
    if (restored) reaper->restored_us = now;
    LIST_FOR_EACH_SAFE (link, &reaper->spans) {
        span_of(link)->is_led = false;
        if (restored) end_span(reaper, span_of(link));
    }
    /* Only placement knows of a restore, which renews every timer. */
    if (range_store_is_informed(store) && range_store_takes_writes(store))
        range_store_status(store, note_range, reaper);
    LIST_FOR_EACH (link, &reaper->spans) {
        struct lease_span *span = span_of(link);
        span->opened_ts = range_store_opened_ts(store);
        span->clock = reaper->clock;
        if (span->is_led)
            lease_span_look(span, store);
        else
            span->phase = SPAN_OVER;
    }
}

static void report_overdue(struct lease_reaper *reaper, struct range_store *store) {
    struct range_overdue overdue = {0};
    LIST_FOR_EACH (link, &reaper->spans)
        if (span_of(link)->is_led) lease_span_add_overdue(span_of(link), &overdue);
    range_store_set_overdue(store, overdue);
}

/* ---- turns ---- */

/* The process has stood still, and so has served no renewals. */
static void note_pause(struct lease_reaper *reaper, uint64_t now) {
    LIST_FOR_EACH (link, &reaper->spans) {
        span_of(link)->renewals.outage_us = now;
        span_of(link)->failed_probes++;
    }
    lease_give_backs_withdraw(reaper->give_backs);
}

uint64_t lease_reaper_turn(struct lease_reaper *reaper, struct range_store *store) {
    uint64_t now = reaper->env.now_us(reaper->env.ctx);
    if (reaper->turn_us > 0 && now >= reaper->turn_us + SPAN_OUTAGE_US) note_pause(reaper, now);
    if (now >= reaper->look_us) {
        look(reaper, store, now);
        report_overdue(reaper, store);
        reaper->look_us = now + LOOK_US;
    }
    bool works = false;
    uint64_t next_us = now + TURN_US;
    LIST_FOR_EACH_SAFE (link, &reaper->spans) {
        struct lease_span *span = span_of(link);
        if (span->phase == SPAN_FOLLOWING) lease_span_follow(span);
        if (span->phase == SPAN_OVER) {
            end_span(reaper, span);
            continue;
        }
        if (span->phase == SPAN_FOLLOWING) lease_span_reap(span);
        works |= span->phase != SPAN_IDLE || span->reading;
        if (span->served.next_us > now) next_us = min_u64(next_us, span->served.next_us);
    }
    lease_give_backs_turn(reaper->give_backs);
    works |= lease_give_backs_count(reaper->give_backs) > 0;
    reaper->turn_us = works ? next_us : reaper->look_us;
    return reaper->turn_us;
}

struct lease_reaper *lease_reaper_new(const struct lease_env *env) {
    struct lease_reaper *reaper = MEMORY_NEW(struct lease_reaper);
    const struct lease_name first = {LEASE_KIND_HOLD, 0}, last = {LEASE_KIND_LEASE, -1};
    reaper->env = *env;
    reaper->timers.start = lease_row_key(&reaper->arena, LEASE_ROW_TIMER, first, SLICE_EMPTY);
    reaper->timers.end = lease_row_end(&reaper->arena, LEASE_ROW_TIMER, last);
    reaper->give_backs = lease_give_backs_new(env, given_back, reaper);
    list_init(&reaper->spans);
    return reaper;
}

void lease_reaper_set_clock(struct lease_reaper *reaper, const struct clock *clock) {
    reaper->clock = clock;
}

void lease_reaper_free(struct lease_reaper *reaper) {
    if (!reaper) return;
    while (!list_empty(&reaper->spans))
        end_span(reaper, span_of(reaper->spans.next));
    lease_give_backs_free(reaper->give_backs);
    arena_done(&reaper->arena);
    memory_free(reaper);
}
