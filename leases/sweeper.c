/* The keys of these rows say nothing about their age, so a pass walks over all of them, a page at a
 * time. It reads the node's own replicas, which wakes no quiet range, and asks the oracle for the
 * time only if there are rows. One request is under way at most, and a pause follows each page. */
#include "leases/sweeper.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/call.h"
#include "range/store.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

#define PASSES_PER_WINDOW 4U
#define FIRST_PASS_US UINT64_C(60000000)     /* at the latest, so that restarts do not put it off */
#define TURN_PAUSE_US_MAX UINT64_C(60000000) /* so that a shorter window is noticed */
#define PAGE_ROWS 256U
#define POLL_US UINT64_C(5000)
#define PAUSE_FACTOR 2U /* times as long as the page took */
#define FAILURE_PAUSE_US UINT64_C(1000000)
#define FAILURES_MAX 10U /* in a row; then the span waits for the next pass */

/* The first bytes of the rows' names. */
static const uint8_t swept_rows[] = {LEASE_ROW_END, LEASE_ROW_STRETCHES, 'k'};

struct span {
    struct buf start, end;
};

struct lease_sweeper {
    struct lease_env env;
    /* As of the last turn. A pass deletes nothing in its first turn, which may still have the
     * window from before the store heard the settings. */
    uint64_t window_ms;
    struct span *spans; /* left in this pass; the last one is being swept */
    size_t span_count, span_cap;
    uint64_t now_ts;   /* by the oracle, as of this pass; 0: not asked yet */
    uint64_t pass_us;  /* when the next pass is due */
    uint64_t page_us;  /* when the page under way began, or when the next one is due */
    uint32_t failures; /* in a row */
    bool waiting;      /* for a reply */
    bool freed;
};

static uint64_t now_us(const struct lease_sweeper *sweeper) {
    return sweeper->env.now_us(sweeper->env.ctx);
}

static uint64_t period_us(const struct lease_sweeper *sweeper) {
    return sweeper->window_ms * 1000 / PASSES_PER_WINDOW;
}

/* ---- the spans of a pass ---- */

static struct span *current_span(struct lease_sweeper *sweeper) {
    return &sweeper->spans[sweeper->span_count - 1];
}

static void drop_span(struct lease_sweeper *sweeper) {
    buf_done(&current_span(sweeper)->start);
    buf_done(&current_span(sweeper)->end);
    sweeper->span_count--;
    sweeper->failures = 0;
}

static struct buf row_bound(uint8_t letter) {
    struct buf bound = buf_from_slice(txn_reserved_prefix());
    buf_append_byte(&bound, letter);
    return bound;
}

static void add_spans(void *ctx, const struct range_status *status) {
    struct lease_sweeper *sweeper = ctx;
    struct slice start = slice_from_buf(&status->descriptor->start);
    struct slice end = slice_from_buf(&status->descriptor->end);
    if (!status->leads || (end.len > 0 && !txn_key_is_reserved(end))) return;
    for (size_t i = 0; i < sizeof(swept_rows); i++) {
        MEMORY_RESERVE(sweeper->spans, sweeper->span_cap, sweeper->span_count + 1);
        struct span *span = &sweeper->spans[sweeper->span_count++];
        *span = (struct span){row_bound(swept_rows[i]), row_bound((uint8_t)(swept_rows[i] + 1))};
        if (slice_compare(start, slice_from_buf(&span->start)) > 0) buf_assign(&span->start, start);
        if (end.len > 0 && slice_compare(end, slice_from_buf(&span->end)) < 0)
            buf_assign(&span->end, end);
        if (slice_compare(slice_from_buf(&span->start), slice_from_buf(&span->end)) >= 0)
            drop_span(sweeper);
    }
}

/* ---- a page ---- */

static void destroy(struct lease_sweeper *sweeper) {
    while (sweeper->span_count > 0)
        drop_span(sweeper);
    memory_free(sweeper->spans);
    memory_free(sweeper);
}

static void ask(struct lease_sweeper *sweeper, const struct router_request *request,
                router_done_fn *done) {
    sweeper->waiting = true;
    router_submit(sweeper->env.router, request, now_us(sweeper), done, sweeper);
}

static void pause_after_page(struct lease_sweeper *sweeper, uint64_t least_us) {
    uint64_t now = now_us(sweeper);
    sweeper->page_us = now + max_u64(least_us, (now - sweeper->page_us) * PAUSE_FACTOR);
}

/* False: the owner has let go, and the sweeper is gone. */
static bool end_wait(struct lease_sweeper *sweeper) {
    sweeper->waiting = false;
    if (!sweeper->freed) return true;
    destroy(sweeper);
    return false;
}

/* False: the sweeper is gone, or the read has failed and is tried again later. */
static bool end_read(struct lease_sweeper *sweeper, const struct router_reply *reply) {
    if (!end_wait(sweeper)) return false;
    if (reply->code == ROUTER_OK) return true;
    if (++sweeper->failures == FAILURES_MAX) drop_span(sweeper);
    pause_after_page(sweeper, FAILURE_PAUSE_US);
    return false;
}

/* Whatever was not deleted waits for the next pass. */
static void deleted(void *ctx, const struct router_reply *reply) {
    if (end_wait(ctx)) pause_after_page(ctx, reply->code == ROUTER_OK ? 0 : FAILURE_PAUSE_US);
}

/* The guards spare a row that was written again since the page, which may be stale. */
static void delete_old(struct lease_sweeper *sweeper, const struct router_reply *page) {
    uint64_t window_ts = sweeper->window_ms << MVCC_TS_COUNTER_BITS;
    struct txn_command command = {.guards = memory_alloc(PAGE_ROWS * sizeof(struct txn_guard)),
                                  .ops = memory_alloc(PAGE_ROWS * sizeof(struct txn_op))};
    for (uint32_t i = 0; i < page->row_count && command.op_count < PAGE_ROWS; i++) {
        const struct range_row *row = &page->rows[i];
        if (row->version + window_ts >= sweeper->now_ts) continue;
        command.guards[command.guard_count++] = lease_guard_version(row->key, row->version);
        command.ops[command.op_count++] = lease_op_delete(row->key);
    }
    if (command.op_count > 0)
        ask(sweeper, &(struct router_request){.op = ROUTER_WRITE, .command = &command}, deleted);
    else
        pause_after_page(sweeper, 0);
    memory_free(command.guards);
    memory_free(command.ops);
}

static void timed(void *ctx, const struct router_reply *reply) {
    struct lease_sweeper *sweeper = ctx;
    if (end_read(sweeper, reply)) sweeper->now_ts = reply->as_of;
}

static void scanned(void *ctx, const struct router_reply *page) {
    struct lease_sweeper *sweeper = ctx;
    if (!end_read(sweeper, page)) return;
    if (page->row_count > 0 && sweeper->now_ts == 0) { /* the page is then read again */
        const struct router_request request = {.op = ROUTER_GET,
                                               .read_mode = RANGE_READ_AT,
                                               .at = RANGE_AT_NOW,
                                               .key_count = 1,
                                               .keys = &page->rows[0].key};
        ask(sweeper, &request, timed);
        return;
    }
    sweeper->failures = 0;
    if (page->more)
        buf_assign(&current_span(sweeper)->start, page->resume);
    else
        drop_span(sweeper);
    delete_old(sweeper, page);
}

static void begin_page(struct lease_sweeper *sweeper) {
    const struct span *span = current_span(sweeper);
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .read_mode = RANGE_READ_STALE,
                                           .start = slice_from_buf(&span->start),
                                           .end = slice_from_buf(&span->end),
                                           .keys_only = true,
                                           .row_limit = PAGE_ROWS};
    sweeper->page_us = now_us(sweeper);
    ask(sweeper, &request, scanned);
}

/* ---- life ---- */

uint64_t lease_sweeper_turn(struct lease_sweeper *sweeper, struct range_store *store,
                            uint64_t window_ms) {
    ASSERT_CMP(window_ms, >, 0);
    uint64_t now = now_us(sweeper);
    sweeper->window_ms = window_ms;
    sweeper->pass_us = min_u64(sweeper->pass_us, now + period_us(sweeper));
    if (sweeper->waiting) return now + POLL_US;
    if (sweeper->span_count == 0 && now >= sweeper->pass_us) {
        sweeper->pass_us = now + period_us(sweeper);
        sweeper->now_ts = 0;
        if (range_store_has(store, FEATURE_HOLD_STATES))
            range_store_status(store, add_spans, sweeper);
    }
    while (sweeper->span_count > 0 && !range_store_takes_writes(store))
        drop_span(sweeper);
    if (sweeper->span_count == 0) return min_u64(sweeper->pass_us, now + TURN_PAUSE_US_MAX);
    if (now < sweeper->page_us) return sweeper->page_us;
    begin_page(sweeper);
    return now + POLL_US;
}

struct lease_sweeper *lease_sweeper_new(const struct lease_env *env) {
    struct lease_sweeper *sweeper = MEMORY_NEW(struct lease_sweeper);
    sweeper->env = *env;
    sweeper->pass_us = now_us(sweeper) + FIRST_PASS_US;
    return sweeper;
}

void lease_sweeper_free(struct lease_sweeper *sweeper) {
    if (!sweeper) return;
    sweeper->freed = true;
    if (!sweeper->waiting) destroy(sweeper);
}
