/* A transfer is due when the node's wall clock and the oracle have both passed its deadline. The
 * oracle alone would be early, because it leaps ahead at an election, a restore or a promotion. */
#include "layers/ledger/jobs/expirer_visit.h"

#include "base/numbers.h"
#include "storage/mvcc.h"

#define USUAL_SKEW_MS 1000U

struct ledger_expiry {
    struct ledger_visit *visit;
    uint64_t deadline_ms;
    struct ledger_request request;
};

static uint64_t deadline_us(const struct ledger_visit *visit) {
    return visit->env->port.now_us(visit->env->port.ctx) + LEDGER_EXPIRER_TIMEOUT_US;
}

static void ask(struct ledger_visit *visit, struct router_request request, router_done_fn *done) {
    request.deadline_us = deadline_us(visit);
    visit->env->port.submit(visit->env->port.ctx, &request, done, visit);
}

static void set_load(struct ledger_visit *visit, uint32_t load) {
    ASSERT_CMP(*visit->load, >=, visit->own_load);
    *visit->load = *visit->load - visit->own_load + load;
    visit->own_load = load;
}

static void finish(struct ledger_visit *visit) {
    set_load(visit, 0);
    visit->done(visit);
}

/* Leaves this deadline, and all later ones. */
static void stop_at(struct ledger_visit *visit, uint64_t deadline_ms) {
    visit->left_ms = min_u64(visit->left_ms, deadline_ms);
    visit->resume = SLICE_EMPTY;
}

static void end_wait(struct ledger_visit *visit) {
    ASSERT_CMP(visit->open, >, 0);
    if (--visit->open == 0) finish(visit);
}

/* A transfer that has ended otherwise has deleted its deadline too. So has one that was just
 * extended, but that looks like a stray deadline, and costs one more pass. */
static void on_expired(void *ctx, const struct ledger_reply *reply) {
    const struct ledger_expiry *expiry = ctx;
    struct ledger_visit *visit = expiry->visit;
    if (reply->result == LEDGER_FAILED) {
        visit->is_hindered = true;
        visit->left_ms = min_u64(visit->left_ms, expiry->deadline_ms);
    } else if (reply->result != LEDGER_DONE &&
               reply->decline.cause != LEDGER_CAUSE_ALREADY_POSTED) {
        visit->damaged_ms = min_u64(visit->damaged_ms, expiry->deadline_ms);
    }
    set_load(visit, visit->own_load - 1);
    end_wait(visit);
}

/* One read tells the oracle's time, and spares a paused ledger a call for each transfer. */
static void on_marker(void *ctx, const struct router_reply *reply) {
    struct ledger_visit *visit = ctx;
    if (*visit->is_stopped || reply->code != ROUTER_OK || reply->rows->version > 0) {
        visit->is_hindered = true;
        stop_at(visit, visit->expiries->deadline_ms);
        finish(visit);
        return;
    }
    const uint64_t oracle_ms = reply->as_of >> MVCC_TS_COUNTER_BITS;
    visit->is_hindered = visit->expiries->deadline_ms > oracle_ms + USUAL_SKEW_MS;
    visit->open = 1;
    for (uint32_t i = 0; i < visit->count; i++) {
        struct ledger_expiry *expiry = &visit->expiries[i];
        if (expiry->deadline_ms > oracle_ms) {
            stop_at(visit, expiry->deadline_ms);
            break;
        }
        expiry->request.deadline_us = deadline_us(visit);
        visit->open++;
        ledger_submit(visit->env, &expiry->request, on_expired, expiry);
    }
    end_wait(visit);
}

static void take_page(struct ledger_visit *visit, const struct router_reply *page) {
    const uint64_t wall_ms = clock_wall_ms(visit->env->clock);
    visit->as_of = page->as_of;
    visit->expiries = ARENA_NEW_ARRAY(&visit->arena, struct ledger_expiry, page->row_count + 1);
    if (page->more) visit->resume = arena_copy(&visit->arena, page->resume);
    for (uint32_t i = 0; i < page->row_count; i++) {
        struct ledger_key key;
        if (!ledger_key_decode(&visit->arena, page->rows[i].key, &key)) continue;
        if (key.deadline_ms > wall_ms) {
            stop_at(visit, key.deadline_ms);
            return;
        }
        const struct ledger_request request = {.op = LEDGER_EXPIRE_TRANSFER,
                                               .ledger = visit->ledger,
                                               .id = arena_copy(&visit->arena, page->rows[i].value),
                                               .until = key.deadline_ms << MVCC_TS_COUNTER_BITS,
                                               .is_admitted = true};
        visit->expiries[visit->count++] = (struct ledger_expiry){visit, key.deadline_ms, request};
    }
}

static void on_page(void *ctx, const struct router_reply *page) {
    struct ledger_visit *visit = ctx;
    visit->is_hindered = *visit->is_stopped || page->code != ROUTER_OK;
    if (!visit->is_hindered) take_page(visit, page);
    if (visit->count == 0) {
        finish(visit);
        return;
    }
    const struct slice marker = ledger_prefix(&visit->arena, visit->ledger);
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .is_admitted = true,
                                       .key_count = 1,
                                       .keys = &marker};
    set_load(visit, visit->count);
    ask(visit, get, on_marker);
}

void ledger_visit_begin(struct ledger_visit *visit) {
    const struct router_request scan = {.op = ROUTER_SCAN,
                                        .read_mode = RANGE_READ_STALE,
                                        .start = visit->keys.start,
                                        .end = visit->keys.end,
                                        .row_limit = visit->row_limit};
    visit->left_ms = visit->damaged_ms = LEDGER_NO_DEADLINE;
    set_load(visit, visit->row_limit);
    if (slice_compare(scan.start, scan.end) < 0) {
        ask(visit, scan, on_page);
        return;
    }
    visit->as_of = MVCC_TS_MAX;
    finish(visit);
}
