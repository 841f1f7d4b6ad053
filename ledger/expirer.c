/* A pass walks over the ledgers in the ranges that the node leads, and over their deadlines up to
 * the first that is not due. It reads the node's own replicas, which wakes no quiet range. A pass
 * begins once a second, if one of those ranges has changed, a deadline has come, or the last pass
 * has left something undone.
 *
 * Ended transfers leave deleted rows among the deadlines of the future. So while the ranges keep
 * changing, a pass looks only a little beyond their newest write. The first pass after they have
 * come to rest looks further, to learn when the next one is due.
 *
 * The expirer only chooses what to try. Each call reads its transfer, and judges by the oracle. */
#include "ledger/expirer.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "ledger/memory.h"
#include "range/store.h"
#include "storage/mvcc.h"

#define PASS_PERIOD_US UINT64_C(1000000)
#define SLEEP_US_MAX UINT64_C(600000000) /* until a deadline, since the oracle may leap */
#define POLL_US UINT64_C(2000)
#define TIMEOUT_US UINT64_C(3000000)
#define PAGE_ROWS 256U
#define HORIZON_MS 2000U

struct span {
    struct buf start, end;
};

struct expiry {
    struct ledger_expirer *expirer;
    struct ledger_request request;
};

struct ledger_expirer {
    struct ledger_env env;
    struct span *spans; /* left in this pass; the last one is being walked */
    size_t span_count, span_cap;
    struct buf ledger;    /* whose deadlines come next; empty: the next one must be found */
    struct arena arena;   /* of the page under way */
    uint64_t ranges_hash; /* of the led ranges and their applied indexes, at the last pass */
    uint64_t next_hash;   /* while the ranges are listed */
    uint64_t look_us;     /* when it next asks whether a pass is due */
    uint64_t due_us;      /* when a pass is due although no range has changed */
    uint64_t newest_ts;   /* of any write in those ranges */
    bool is_behind;       /* that write is later than the time it reckons: the oracle has leapt */
    uint64_t horizon_ms; /* the deadlines from this one on are left out of this pass; 0: none are */
    /* A page that fails ends its ledger's turn, so that it delays no other ledger for long. */
    bool has_failed;
    struct buf resume; /* where that ledger's next turn begins; empty: there is none */
    uint32_t open;     /* requests and calls under way */
    bool freed;
};

static uint64_t now_us(const struct ledger_expirer *expirer) {
    return expirer->env.port.now_us(expirer->env.port.ctx);
}

/* ---- the spans of a pass ---- */

static struct span *current_span(struct ledger_expirer *expirer) {
    ASSERT_CMP(expirer->span_count, >, 0);
    return &expirer->spans[expirer->span_count - 1];
}

static void drop_span(struct ledger_expirer *expirer) {
    buf_done(&current_span(expirer)->start);
    buf_done(&current_span(expirer)->end);
    buf_clear(&expirer->ledger);
    expirer->span_count--;
}

static void advance(struct ledger_expirer *expirer, struct slice start) {
    struct span *span = current_span(expirer);
    if (slice_compare(start, slice_from_buf(&span->start)) > 0) buf_assign(&span->start, start);
    if (slice_compare(start, slice_from_buf(&span->end)) >= 0) drop_span(expirer);
}

static void leave_ledger(struct ledger_expirer *expirer) {
    const struct slice prefix = ledger_prefix(&expirer->arena, slice_from_buf(&expirer->ledger));
    buf_clear(&expirer->ledger);
    advance(expirer, ledger_span_of(&expirer->arena, prefix).end);
}

static struct ledger_span deadlines_of(struct arena *arena, struct slice ledger) {
    return ledger_span_of(arena, ledger_section(arena, ledger, LEDGER_ROW_DEADLINE));
}

/* Whether the span lies within one ledger, and beside its deadlines. Most ranges of a large one do.
 */
static bool lacks_deadlines(struct arena *arena, struct ledger_span span) {
    struct slice first;
    struct slice last;
    if (!ledger_of_key(span.start, &first) || !ledger_of_key(span.end, &last) ||
        !slice_equal(first, last))
        return false;
    const struct ledger_span deadlines = deadlines_of(arena, first);
    return slice_compare(span.end, deadlines.start) <= 0 ||
           slice_compare(span.start, deadlines.end) >= 0;
}

static void add_span(void *ctx, const struct range_status *status) {
    struct ledger_expirer *expirer = ctx;
    const struct slice start = slice_from_buf(&status->descriptor->start);
    const struct slice end = slice_from_buf(&status->descriptor->end);
    struct ledger_span span = {SLICE_LITERAL(ACCESS_LEDGER_PREFIX),
                               SLICE_LITERAL(ACCESS_LEDGER_END)};
    if (!status->leads) return;
    if (slice_compare(start, span.start) > 0) span.start = start;
    if (end.len > 0 && slice_compare(end, span.end) < 0) span.end = end;
    if (slice_compare(span.start, span.end) >= 0 || lacks_deadlines(&expirer->arena, span)) return;
    expirer->newest_ts = max_u64(expirer->newest_ts, status->last_commit_ts);
    const uint64_t position[] = {status->descriptor->range_id, status->term, status->applied_index};
    expirer->next_hash += checksum64(slice_make(position, sizeof(position)));
    MEMORY_RESERVE(expirer->spans, expirer->span_cap, expirer->span_count + 1);
    expirer->spans[expirer->span_count++] =
        (struct span){buf_from_slice(span.start), buf_from_slice(span.end)};
}

static void drop_spans(struct ledger_expirer *expirer) {
    while (expirer->span_count > 0)
        drop_span(expirer);
}

static void begin_pass_if_due(struct ledger_expirer *expirer, struct range_store *store) {
    expirer->look_us = now_us(expirer) + PASS_PERIOD_US;
    if (!range_store_has(store, FEATURE_ACCOUNTS) || !range_store_takes_writes(store)) return;
    expirer->next_hash = 0;
    range_store_status(store, add_span, expirer);
    if (expirer->next_hash == expirer->ranges_hash && now_us(expirer) < expirer->due_us) {
        drop_spans(expirer);
        return;
    }
    const bool has_changed = expirer->next_hash != expirer->ranges_hash;
    const uint64_t newest_ms = expirer->newest_ts >> MVCC_TS_COUNTER_BITS;
    expirer->ranges_hash = expirer->next_hash;
    expirer->is_behind = ledger_memory_now_ms(expirer->env.memory, now_us(expirer)) < newest_ms;
    expirer->horizon_ms = has_changed ? newest_ms + HORIZON_MS : 0;
    expirer->due_us = has_changed ? 0 : UINT64_MAX;
}

/* ---- replies ---- */

static void destroy(struct ledger_expirer *expirer) {
    drop_spans(expirer);
    ledger_memory_free(expirer->env.memory);
    buf_done(&expirer->ledger);
    buf_done(&expirer->resume);
    arena_done(&expirer->arena);
    memory_free(expirer->spans);
    memory_free(expirer);
}

static void end_wait(struct ledger_expirer *expirer) {
    ASSERT_CMP(expirer->open, >, 0);
    if (--expirer->open == 0 && expirer->freed) destroy(expirer);
}

/* False: the owner has let go, or the read has failed and the span waits for the next pass. */
static bool is_usable(struct ledger_expirer *expirer, const struct router_reply *reply) {
    if (expirer->freed) return false;
    if (reply->code == ROUTER_OK) return true;
    expirer->due_us = 0;
    drop_span(expirer);
    return false;
}

static void on_first_key(void *ctx, const struct router_reply *page) {
    struct ledger_expirer *expirer = ctx;
    struct slice ledger;
    if (is_usable(expirer, page)) {
        if (page->row_count > 0 && ledger_of_key(page->rows->key, &ledger))
            buf_assign(&expirer->ledger, ledger);
        else if (page->more)
            advance(expirer, page->resume);
        else
            drop_span(expirer);
    }
    end_wait(expirer);
}

static void on_time(void *ctx, const struct router_reply *reply) {
    struct ledger_expirer *expirer = ctx;
    expirer->is_behind = false;
    if (is_usable(expirer, reply))
        ledger_memory_note_time(expirer->env.memory, reply->as_of, now_us(expirer));
    end_wait(expirer);
}

/* A damaged transfer is tried again when its range changes, or after the longest sleep. */
static void on_expired(void *ctx, const struct ledger_reply *reply) {
    struct ledger_expirer *expirer = ((struct expiry *)ctx)->expirer;
    expirer->has_failed |= reply->result == LEDGER_FAILED;
    if (reply->result == LEDGER_FAILED || reply->result == LEDGER_NOT_FOUND) expirer->due_us = 0;
    if (reply->result == LEDGER_DAMAGED)
        expirer->due_us = min_u64(expirer->due_us, now_us(expirer) + SLEEP_US_MAX);
    end_wait(expirer);
}

static void expire(struct ledger_expirer *expirer, struct slice id) {
    struct expiry *expiry = arena_alloc(&expirer->arena, sizeof(*expiry));
    *expiry =
        (struct expiry){expirer,
                        {.op = LEDGER_EXPIRE_TRANSFER,
                         .ledger = arena_copy(&expirer->arena, slice_from_buf(&expirer->ledger)),
                         .id = arena_copy(&expirer->arena, id),
                         .deadline_us = now_us(expirer) + TIMEOUT_US,
                         .is_admitted = true}};
    expirer->open++;
    ledger_submit(&expirer->env, &expiry->request, on_expired, expiry);
}

static void ask(struct ledger_expirer *expirer, struct router_request request,
                router_done_fn *done) {
    request.deadline_us = now_us(expirer) + TIMEOUT_US;
    expirer->open++;
    expirer->env.port.submit(expirer->env.port.ctx, &request, done, expirer);
}

static void take_deadlines(struct ledger_expirer *expirer, const struct router_reply *page) {
    const uint64_t now_ms = ledger_memory_now_ms(expirer->env.memory, now_us(expirer));
    if (page->row_count > 0 &&
        (now_ms == 0 || expirer->is_behind)) { /* the page is then read again */
        const struct router_request request = {.op = ROUTER_GET,
                                               .read_mode = RANGE_READ_AT,
                                               .at = RANGE_AT_NOW,
                                               .key_count = 1,
                                               .keys = &page->rows->key};
        ask(expirer, request, on_time);
        return;
    }
    for (uint32_t i = 0; i < page->row_count; i++) {
        struct ledger_key key;
        if (!ledger_key_decode(&expirer->arena, page->rows[i].key, &key)) continue;
        if (key.deadline_ms <= now_ms) {
            expire(expirer, page->rows[i].value);
            continue;
        }
        const uint64_t sleep_us = min_u64(key.deadline_ms - now_ms, SLEEP_US_MAX / 1000) * 1000;
        expirer->due_us = min_u64(expirer->due_us, now_us(expirer) + sleep_us);
        leave_ledger(expirer);
        return;
    }
    if (page->more)
        advance(expirer, page->resume);
    else
        leave_ledger(expirer);
}

static void on_deadlines(void *ctx, const struct router_reply *page) {
    if (is_usable(ctx, page)) take_deadlines(ctx, page);
    end_wait(ctx);
}

/* ---- turns ---- */

/* Of the current ledger, as far as this pass looks. */
static struct ledger_span next_deadlines(struct ledger_expirer *expirer) {
    const struct slice ledger = slice_from_buf(&expirer->ledger);
    struct ledger_span deadlines = deadlines_of(&expirer->arena, ledger);
    const struct ledger_key horizon = {
        .row = LEDGER_ROW_DEADLINE, .ledger = ledger, .deadline_ms = expirer->horizon_ms};
    if (expirer->horizon_ms > 0) deadlines.end = ledger_key_encode(&expirer->arena, &horizon);
    if (slice_has_prefix(slice_from_buf(&expirer->resume), deadlines.start)) {
        deadlines.start = arena_copy(&expirer->arena, slice_from_buf(&expirer->resume));
        buf_clear(&expirer->resume);
        expirer->due_us = 0; /* for those before it */
    }
    return deadlines;
}

static void leave_if_failed(struct ledger_expirer *expirer) {
    const bool has_more = expirer->has_failed && expirer->ledger.len > 0;
    expirer->has_failed = false;
    if (!has_more) return;
    buf_assign(&expirer->resume, slice_from_buf(&current_span(expirer)->start));
    leave_ledger(expirer);
}

static void read_on(struct ledger_expirer *expirer) {
    const struct span *span = current_span(expirer);
    struct router_request scan = {.op = ROUTER_SCAN,
                                  .read_mode = RANGE_READ_STALE,
                                  .start = slice_from_buf(&span->start),
                                  .end = slice_from_buf(&span->end),
                                  .keys_only = expirer->ledger.len == 0,
                                  .row_limit = expirer->ledger.len == 0 ? 1 : PAGE_ROWS};
    if (expirer->ledger.len == 0) {
        ask(expirer, scan, on_first_key);
        return;
    }
    const struct ledger_span deadlines = next_deadlines(expirer);
    if (slice_compare(deadlines.start, scan.start) > 0) scan.start = deadlines.start;
    if (slice_compare(deadlines.end, scan.end) < 0) scan.end = deadlines.end;
    if (slice_compare(scan.start, scan.end) < 0)
        ask(expirer, scan, on_deadlines);
    else
        leave_ledger(expirer);
}

uint64_t ledger_expirer_turn(struct ledger_expirer *expirer, struct range_store *store) {
    const uint64_t now = now_us(expirer);
    if (expirer->open > 0) return now + POLL_US;
    arena_reset(&expirer->arena);
    leave_if_failed(expirer);
    if (expirer->span_count == 0 && now >= expirer->look_us) begin_pass_if_due(expirer, store);
    if (expirer->span_count == 0) return expirer->look_us;
    read_on(expirer);
    return now + POLL_US;
}

struct ledger_expirer *ledger_expirer_new(const struct router_port *port, uint64_t seed) {
    struct ledger_expirer *expirer = MEMORY_NEW(struct ledger_expirer);
    expirer->env = (struct ledger_env){.memory = ledger_memory_new(seed), .port = *port};
    return expirer;
}

void ledger_expirer_free(struct ledger_expirer *expirer) {
    if (!expirer) return;
    expirer->freed = true;
    if (expirer->open == 0) destroy(expirer);
}
