/* A load leaves the rows that calls would have left, wherever it is killed. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "base/memory.h"
#include "layers/ledger/calls/past.h"
#include "layers/ledger/rows/marker.h"
#include "tests/layers/ledger/calls.h"
#include "tests/layers/ledger/snapshot.h"

#define PREFIX SLICE_LITERAL(RIG_PREFIX)
#define TRANSFERS 12U
#define LEGS 3U
#define BATCH_ROWS 8U

static const char *const names[] = {"a", "a/b", "a%", "ab", "unused"};
static const struct ledger_terms terms = {"EUR", 2, LEDGER_IMPORTING};
static struct ledger_transfer transfers[TRANSFERS];
static struct ledger_snapshot source;
static uint64_t runs, writes, marker_writes;

static void set_up(void) {
    rig_start(RIG_MANY_RANGES);
}

static void tear_down(void) {
    ledger_snapshot_clear(&source);
    rig_stop();
}

TestSuite(ledger_load, .init = set_up, .fini = tear_down);

static void take_row(void *ctx, struct txn_op op) {
    MEMORY_RESERVE(source.rows, source.cap, source.count + 1);
    source.rows[source.count++] = (struct ledger_copy_row){op.key, op.value};
}

static int compare_rows(const void *a, const void *b) {
    return slice_compare(((const struct ledger_copy_row *)a)->key,
                         ((const struct ledger_copy_row *)b)->key);
}

/* Some legs are 0, and some transfers share a date. The unit changes no key. */
static void make_source(txn_amount unit) {
    const struct ledger_past past = {&rig.arena, SLICE_LITERAL(RIG_LEDGER), .as_of = rig_now_ts(),
                                     .take = take_row};
    struct ledger_past_account accounts[COUNT_OF(names)];
    ledger_snapshot_clear(&source);
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        accounts[i] = (struct ledger_past_account){slice_from_text(names[i]), terms};
        ledger_past_open(&past, &accounts[i]);
    }
    for (uint32_t i = 0; i < TRANSFERS; i++) {
        const txn_amount amounts[LEGS] = {i + 1, i % 2, -(txn_amount)(i + 1 + i % 2)};
        struct ledger_leg *legs = ARENA_NEW_ARRAY(&rig.arena, struct ledger_leg, LEGS);
        struct ledger_past_account *named[LEGS];
        struct ledger_record record;
        for (uint32_t leg = 0; leg < LEGS; leg++) {
            named[leg] = &accounts[(i + leg) % (COUNT_OF(names) - 1)];
            legs[leg] = (struct ledger_leg){named[leg]->id, amounts[leg] * unit};
        }
        const struct slice id = slice_from_text(calls_format("t%u", i));
        transfers[i] = (struct ledger_transfer){id, .data = id, .leg_count = LEGS, .legs = legs,
                                                .time_ms = LEDGER_IMPORT_TIME_MS_MIN + i / LEGS};
        cr_assert_eq(ledger_past_book(&past, &transfers[i], named, &record).result, LEDGER_DONE);
    }
    for (size_t i = 0; i < COUNT_OF(names); i++)
        ledger_past_store(&past, &accounts[i]);
    qsort(source.rows, source.count, sizeof(*source.rows), compare_rows);
}

static void expect_done(void *ctx, const struct ledger_reply *reply) {
    cr_assert_eq(reply->result, LEDGER_DONE);
}

static void call(struct ledger_request request) {
    struct rig_call sent = {request, .done = expect_done};
    sent.request.ledger = SLICE_LITERAL(RIG_LEDGER);
    rig_submit(&sent);
    rig_await();
}

static void expect_source(void) {
    const struct rig_rows all = rig_scan(PREFIX);
    cr_assert_eq(all.count, source.count);
    for (uint32_t i = 0; i < all.count; i++)
        cr_assert(slice_equal(all.rows[i].key, source.rows[i].key) &&
                      slice_equal(all.rows[i].value, source.rows[i].value),
                  "row %u differs", i);
    cr_assert_eq(rig_check(), 0);
}

static void count_and_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                             void *done_ctx) {
    writes += request->op == ROUTER_WRITE;
    marker_writes += request->op == ROUTER_WRITE && request->command->op_count > 0 &&
                     slice_equal(request->command->ops->key, PREFIX);
    rig_port().submit(ctx, request, done, done_ctx);
}

struct plan {
    enum ledger_task task;
    uint64_t last_write; /* it is killed while that is under way; 0: never */
    uint64_t request_ms; /* that each request takes */
};

/* False: it was refused or killed. */
static bool run(struct plan plan) {
    struct ledger_copier_config config = {plan.task,
                                          rig_port(),
                                          CLUSTER_VERSION_NEWEST,
                                          {++runs},
                                          ledger_snapshot_source(&source),
                                          .batch_rows = BATCH_ROWS};
    config.port.submit = count_and_submit;
    config.accepts_damage = plan.task == LEDGER_TASK_DROP;
    struct ledger_copier *copier = ledger_copier_new(&config);
    bool is_done = false;
    writes = marker_writes = 0;
    ledger_copier_add(copier, SLICE_LITERAL(RIG_LEDGER), LEDGER_EARLIER_UNKNOWN);
    while (!is_done && !ledger_copier_report(copier)->error &&
           (writes == 0 || writes != plan.last_write)) {
        is_done = ledger_copier_poll(copier, LEDGER_STAGE_OPEN);
        rig_await();
        rig_wait_ms(plan.request_ms, false);
    }
    ledger_copier_free(copier);
    return is_done;
}

Test(ledger_load, calls_make_the_same_rows) {
    make_source(1);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        call((struct ledger_request){LEDGER_OPEN_ACCOUNT, .id = slice_from_text(names[i]),
                                     .change.terms = terms});
    for (uint32_t i = 0; i < TRANSFERS; i += 2)
        call((struct ledger_request){LEDGER_IMPORT, .transfer_count = 2,
                                     .transfers = &transfers[i]});
    expect_source();
}

Test(ledger_load, goes_on_after_any_write_and_repeats_none) {
    make_source(1);
    cr_assert(run((struct plan){LEDGER_TASK_LOAD}));
    const uint64_t all_writes = writes;
    for (uint64_t last = 1; last < all_writes; last++) {
        cr_assert(run((struct plan){LEDGER_TASK_DROP}));
        cr_assert_not(run((struct plan){LEDGER_TASK_LOAD, last}));
        cr_assert_eq(calls_make_one("balance a")->result, LEDGER_FAILED);
        cr_assert(run((struct plan){LEDGER_TASK_LOAD}));
        cr_assert_eq(last + writes, all_writes + 1); /* the second claim */
        expect_source();
    }
}

Test(ledger_load, a_stopped_one_is_discarded_by_runs_that_are_killed_too) {
    const struct slice traces = SLICE_LITERAL(RIG_PREFIX "i:");
    make_source(1);
    for (uint64_t last = 1; last <= source.count / BATCH_ROWS + 1; last++) {
        cr_assert_not(run((struct plan){LEDGER_TASK_LOAD, last}));
        run((struct plan){LEDGER_TASK_DISCARD, last / 2});
        cr_assert(run((struct plan){LEDGER_TASK_DISCARD}));
        cr_assert_eq(rig_scan(PREFIX).count, rig_scan(traces).count);
    }
    make_source(2);
    cr_assert(run((struct plan){LEDGER_TASK_LOAD}));
}

Test(ledger_load, only_the_same_amounts_continue_it) {
    make_source(1);
    cr_assert_not(run((struct plan){LEDGER_TASK_LOAD, 2}));
    make_source(2);
    for (enum ledger_task task = LEDGER_TASK_IMPORT; task <= LEDGER_TASK_GO_BACK; task++)
        cr_assert(!run((struct plan){task}) && writes == 0);
    cr_assert_not(run((struct plan){LEDGER_TASK_RESUME}));
}

Test(ledger_load, a_slow_one_renews_its_marker_while_it_writes_and_checks) {
    make_source(1);
    cr_assert(run((struct plan){LEDGER_TASK_LOAD, .request_ms = LEDGER_MARKER_RENEWAL_US / 1000}));
    cr_assert_geq(marker_writes, 2 * (source.count / BATCH_ROWS));
    expect_source();
}
