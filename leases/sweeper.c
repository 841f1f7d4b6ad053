/* The keys of these rows say nothing about their age, so a pass walks over all of them, a page at a
 * time. It reads the node's own replicas, which wakes no quiet range, and asks the oracle for the
 * time only if there are rows. One request is under way at most, and a pause follows each page. */
#include "leases/sweeper.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/call.h"
#include "range/store.h"
#include "router/pager.h"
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

struct lease_sweeper {
    struct lease_env env;
    struct router_pager pager;
    /* As of the last turn. A pass deletes nothing in its first turn, which may still have the
     * window from before the store heard the settings. */
    uint64_t window_ms;
    struct router_cursor *spans; /* left in this pass; the last one is being swept */
    size_t span_count, span_cap;
    uint64_t now_ts;   /* by the oracle, as of this pass; 0: not asked yet */
    uint64_t pass_us;  /* when the next pass is due */
    uint32_t failures; /* of reads, since the last page that was swept */
};

static uint64_t now_us(const struct lease_sweeper *sweeper) {
    return sweeper->env.now_us(sweeper->env.ctx);
}

static uint64_t period_us(const struct lease_sweeper *sweeper) {
    return sweeper->window_ms * 1000 / PASSES_PER_WINDOW;
}

/* ---- the spans of a pass ---- */

static struct router_cursor *current_span(struct lease_sweeper *sweeper) {
    return &sweeper->spans[sweeper->span_count - 1];
}

static void drop_span(struct lease_sweeper *sweeper) {
    router_cursor_done(current_span(sweeper));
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
        struct router_cursor *span = &sweeper->spans[sweeper->span_count++];
        *span =
            (struct router_cursor){row_bound(swept_rows[i]),
                                   row_bound((uint8_t)(swept_rows[i] + 1)), .page_rows = PAGE_ROWS};
        router_cursor_skip(span, start);
        if (end.len > 0 && slice_compare(end, slice_from_buf(&span->end)) < 0)
            buf_assign(&span->end, end);
        if (!router_cursor_has_more(span)) drop_span(sweeper);
    }
}

/* ---- a page ---- */

/* False: the read has failed, and is tried again later. */
static bool end_read(struct lease_sweeper *sweeper, const struct router_reply *reply) {
    if (reply->code == ROUTER_OK) return true;
    if (++sweeper->failures == FAILURES_MAX) drop_span(sweeper);
    return false;
}

/* Whatever was not deleted waits for the next pass. */
static void deleted(void *ctx, const struct router_reply *reply) {}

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
    const struct router_request write = {.op = ROUTER_WRITE, .command = &command};
    if (command.op_count > 0) router_pager_submit(&sweeper->pager, write, deleted);
    memory_free(command.guards);
    memory_free(command.ops);
}

static void timed(void *ctx, const struct router_reply *reply) {
    struct lease_sweeper *sweeper = ctx;
    if (!end_read(sweeper, reply)) return;
    sweeper->now_ts = reply->as_of;
    sweeper->pager.due_us = 0; /* the page is read again at once */
}

static void scanned(void *ctx, const struct router_reply *page) {
    struct lease_sweeper *sweeper = ctx;
    if (!end_read(sweeper, page)) return;
    if (page->row_count > 0 && sweeper->now_ts == 0) {
        const struct router_request request = {.op = ROUTER_GET,
                                               .read_mode = RANGE_READ_AT,
                                               .at = RANGE_AT_NOW,
                                               .key_count = 1,
                                               .keys = &page->rows[0].key};
        router_pager_submit(&sweeper->pager, request, timed);
        return;
    }
    sweeper->failures = 0;
    router_cursor_advance(current_span(sweeper), page);
    if (!page->more) drop_span(sweeper);
    delete_old(sweeper, page);
}

static void begin_page(struct lease_sweeper *sweeper) {
    struct router_request scan = router_cursor_request(current_span(sweeper));
    scan.read_mode = RANGE_READ_STALE;
    scan.keys_only = true;
    router_pager_submit(&sweeper->pager, scan, scanned);
}

/* ---- life ---- */

uint64_t lease_sweeper_turn(struct lease_sweeper *sweeper, struct range_store *store,
                            uint64_t window_ms) {
    ASSERT_CMP(window_ms, >, 0);
    uint64_t now = now_us(sweeper);
    sweeper->window_ms = window_ms;
    sweeper->pass_us = min_u64(sweeper->pass_us, now + period_us(sweeper));
    if (sweeper->pager.call) return now + POLL_US;
    if (sweeper->span_count == 0 && now >= sweeper->pass_us) {
        sweeper->pass_us = now + period_us(sweeper);
        sweeper->now_ts = 0;
        /* Until placement has answered, the window may be shorter than the cluster's. */
        if (range_store_is_informed(store)) range_store_status(store, add_spans, sweeper);
    }
    while (sweeper->span_count > 0 && !range_store_takes_writes(store))
        drop_span(sweeper);
    if (sweeper->span_count == 0) return min_u64(sweeper->pass_us, now + TURN_PAUSE_US_MAX);
    if (now < sweeper->pager.due_us) return sweeper->pager.due_us;
    begin_page(sweeper);
    return now + POLL_US;
}

struct lease_sweeper *lease_sweeper_new(const struct lease_env *env) {
    struct lease_sweeper *sweeper = MEMORY_NEW(struct lease_sweeper);
    sweeper->env = *env;
    sweeper->pager.config = (struct router_pager_config){.port = lease_env_port(&sweeper->env),
                                                         .ctx = sweeper,
                                                         .pause_factor = PAUSE_FACTOR,
                                                         .pause_us_max = UINT64_MAX,
                                                         .retry_us = FAILURE_PAUSE_US};
    sweeper->pass_us = now_us(sweeper) + FIRST_PASS_US;
    return sweeper;
}

void lease_sweeper_free(struct lease_sweeper *sweeper) {
    if (!sweeper) return;
    router_pager_done(&sweeper->pager);
    while (sweeper->span_count > 0)
        drop_span(sweeper);
    memory_free(sweeper->spans);
    memory_free(sweeper);
}
