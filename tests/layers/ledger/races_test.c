/* Calls whose reads are out of date. The test plays the cluster. */
#include <criterion/criterion.h>

#include "layers/ledger/ledger.h"
#include "storage/mvcc.h"

#define TEXT(text) SLICE_LITERAL(text)
#define ROWS_MAX 16U
#define NOW (UINT64_C(1798293901000) << MVCC_TS_COUNTER_BITS)

static struct arena arena;
static struct range_row rows[ROWS_MAX];
static uint32_t row_count, writes;
static bool is_standby;
static void (*at_first_write)(const struct txn_command *command, struct txn_outcome *outcome);
static void (*after_get)(void);
static struct ledger_reply told;
static txn_amount first_leg; /* of the transfer that it has told */

static void tear_down(void) {
    arena_done(&arena);
}

TestSuite(ledger_races, .fini = tear_down);

static struct slice key_of(struct ledger_key key) {
    key.ledger = TEXT("shop");
    return ledger_key_encode(&arena, &key);
}

static void put(struct ledger_key key, struct slice value) {
    cr_assert_lt(row_count, ROWS_MAX);
    rows[row_count++] = (struct range_row){.key = key_of(key), .value = value, .version = 1};
}

static struct router_reply get(const struct router_request *request) {
    struct range_row *found = ARENA_NEW_ARRAY(&arena, struct range_row, request->key_count);
    for (uint32_t i = 0; i < request->key_count; i++) {
        found[i] = (struct range_row){0};
        for (uint32_t row = 0; row < row_count; row++)
            if (slice_equal(rows[row].key, request->keys[i])) found[i] = rows[row];
    }
    if (after_get) after_get();
    return (struct router_reply){.row_count = request->key_count, .rows = found, .as_of = NOW};
}

/* Its first row. */
static struct router_reply scan(const struct router_request *request) {
    for (uint32_t row = 0; row < row_count; row++)
        if (slice_has_prefix(rows[row].key, request->start))
            return (struct router_reply){.row_count = 1, .rows = &rows[row], .as_of = NOW};
    return (struct router_reply){.as_of = NOW};
}

/* A write changes no row. The caller may write nothing outside the ledger. */
static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct txn_outcome outcome = {.result = TXN_DONE, .commit_ts = NOW + 1};
    struct router_reply reply = {.outcome = &outcome};
    if (request->op == ROUTER_GET)
        reply = get(request);
    else if (request->op == ROUTER_SCAN)
        reply = scan(request);
    else if (request->command->op_count > 0 &&
             !request->command->ops[request->command->op_count - 1].is_bookkeeping)
        reply = (struct router_reply){ROUTER_DENIED, .text = TEXT("it needs `write`")};
    else if (is_standby)
        reply = (struct router_reply){ROUTER_INVALID, REASON_STANDBY, .text = TEXT("a standby")};
    else if (++writes == 1 && at_first_write)
        at_first_write(request->command, &outcome);
    done(done_ctx, &reply);
}

static uint64_t now_us(void *ctx) {
    return 1;
}

static void on_reply(void *ctx, const struct ledger_reply *reply) {
    told = *reply;
    if (reply->transfer_count > 0 && reply->transfers->record.leg_count > 0)
        first_leg = reply->transfers->record.legs->amount;
}

static enum ledger_result call(struct ledger_request request) {
    const struct ledger_env env = {ledger_memory_new(1), {.submit = submit, .now_us = now_us}};
    request.ledger = TEXT("shop");
    writes = 0;
    ledger_submit(&env, &request, on_reply, NULL);
    ledger_memory_free(env.memory);
    return told.result;
}

static void open_account(struct slice id, struct slice terms) {
    put((struct ledger_key){LEDGER_ROW_TERMS, .account = id}, terms);
    put((struct ledger_key){LEDGER_ROW_DIRECTORY, .account = id}, SLICE_EMPTY);
}

/* ---- standbys ---- */

static void expect_only_from_a_primary(struct ledger_request request, enum ledger_result result) {
    is_standby = true;
    cr_expect(call(request) == LEDGER_FAILED && told.failure.reason == REASON_STANDBY);
    cr_expect_eq(told.failure.code, ROUTER_UNAVAILABLE);
    is_standby = false;
    cr_expect_eq(call(request), result);
    cr_expect_eq(writes, 1);
}

/* The primary may have thawed the account since, or have got what the standby lacks. */
Test(ledger_races, a_standby_decides_no_call_that_is_meant_to_write) {
    const struct ledger_leg legs[] = {{TEXT("ada"), -1}, {TEXT("bob"), 1}};
    const struct ledger_transfer past = {TEXT("t"), .leg_count = 2, .legs = legs,
                                         .time_ms = LEDGER_IMPORT_TIME_MS_MIN};
    struct ledger_request freeze = {LEDGER_UPDATE_ACCOUNT, .id = TEXT("ada"),
                                    .change.terms.state = LEDGER_FROZEN};
    expect_only_from_a_primary(freeze, LEDGER_NOT_FOUND);
    open_account(TEXT("ada"), TEXT("EUR 2 frozen 0 none"));
    expect_only_from_a_primary(freeze, LEDGER_DONE);
    expect_only_from_a_primary((struct ledger_request){LEDGER_VOID_TRANSFER, .id = TEXT("t")},
                               LEDGER_DECLINED);
    expect_only_from_a_primary(
        (struct ledger_request){LEDGER_IMPORT, .transfer_count = 1, .transfers = &past},
        LEDGER_DONE);
}

/* The primary may have posted it by force since. */
Test(ledger_races, a_standby_tells_no_void_that_the_transfer_has_expired) {
    struct ledger_leg legs[] = {{TEXT("ada"), -1, TEXT("EUR")}, {TEXT("bob"), 1, TEXT("EUR")}};
    const struct ledger_record pending = {
        .id = TEXT("t"), .kind = LEDGER_PENDING, .leg_count = 2, .legs = legs};
    const struct slice hash = ledger_hash(&arena, pending.id);
    put((struct ledger_key){LEDGER_ROW_RECORD, .hash = hash},
        ledger_record_encode(&arena, &pending));
    put((struct ledger_key){LEDGER_ROW_END, .hash = hash},
        ledger_end_encode(&arena, &(struct ledger_end){.kind = LEDGER_EXPIRY}));
    expect_only_from_a_primary((struct ledger_request){LEDGER_VOID_TRANSFER, .id = pending.id},
                               LEDGER_DONE);
}

/* The primary may have a record under the id. */
Test(ledger_races, a_standby_calls_no_transfer_unbalanced) {
    const struct ledger_leg legs[] = {{TEXT("ada"), -1}, {TEXT("bob"), 1}};
    const struct ledger_transfer mixed = {TEXT("t"), .leg_count = 2, .legs = legs};
    open_account(TEXT("ada"), TEXT("EUR 2 open 0 none"));
    open_account(TEXT("bob"), TEXT("USD 2 open 0 none"));
    expect_only_from_a_primary(
        (struct ledger_request){LEDGER_MAKE_TRANSFER, .transfer_count = 1, .transfers = &mixed},
        LEDGER_INVALID);
}

/* The primary may have booked it while the caller still had the permission. */
Test(ledger_races, a_standby_denies_no_step_of_a_transfer) {
    const struct ledger_leg legs[] = {{TEXT("ada"), -1}, {TEXT("bob"), 1}};
    const struct txn_op step = {TXN_OP_PUT, .key = TEXT("order")};
    const struct ledger_transfer order = {TEXT("t"), .leg_count = 2, .legs = legs, .op_count = 1,
                                          .ops = &step};
    open_account(TEXT("ada"), TEXT("EUR 2 open 0 none"));
    open_account(TEXT("bob"), TEXT("EUR 2 open 0 none"));
    expect_only_from_a_primary(
        (struct ledger_request){LEDGER_MAKE_TRANSFER, .transfer_count = 1, .transfers = &order},
        LEDGER_DENIED);
}

/* ---- reversals ---- */

static void refuse_sellers_debit(const struct txn_command *command, struct txn_outcome *outcome) {
    const struct slice key =
        key_of((struct ledger_key){LEDGER_ROW_AVAILABLE, .account = TEXT("seller")});
    *outcome = (struct txn_outcome){.result = TXN_REFUSED_BOUND};
    while (!slice_equal(command->ops[outcome->index].key, key))
        outcome->index++;
}

static void refund_a_part_first(const struct txn_command *command, struct txn_outcome *outcome) {
    const struct slice hash = ledger_hash(&arena, TEXT("sale"));
    for (uint32_t leg = 0; leg < 2; leg++)
        put((struct ledger_key){LEDGER_ROW_REVERSED, .hash = hash, .leg = leg}, TEXT("40"));
    refuse_sellers_debit(command, outcome);
}

/* The seller has had enough for what was left, both before and after the other refund. */
Test(ledger_races, a_refund_of_the_rest_is_not_declined_for_an_amount_that_has_shrunk) {
    struct ledger_leg legs[] = {{TEXT("ada"), -100, TEXT("EUR")},
                                {TEXT("seller"), 100, TEXT("EUR")}};
    const struct ledger_record sale = {.id = TEXT("sale"), .leg_count = 2, .legs = legs};
    const struct ledger_transfer refund = {TEXT("refund"), LEDGER_REVERSAL, sale.id};
    const struct ledger_request request = {LEDGER_MAKE_TRANSFER, .transfer_count = 1,
                                           .transfers = &refund};
    open_account(TEXT("ada"), TEXT("EUR 2 open 0 none"));
    open_account(TEXT("seller"), TEXT("EUR 2 open 0 none"));
    put((struct ledger_key){LEDGER_ROW_RECORD, .hash = ledger_hash(&arena, sale.id)},
        ledger_record_encode(&arena, &sale));
    at_first_write = refuse_sellers_debit;
    cr_expect(call(request) == LEDGER_DECLINED &&
              told.decline.cause == LEDGER_CAUSE_INSUFFICIENT_FUNDS);
    at_first_write = refund_a_part_first;
    cr_expect(call(request) == LEDGER_DONE && first_leg == 60);
}

/* ---- discards ---- */

static void discard_all(const struct txn_command *command, struct txn_outcome *outcome) {
    *outcome = (struct txn_outcome){.result = TXN_REFUSED_GUARD};
    row_count = 0;
}

Test(ledger_races, an_import_whose_accounts_are_discarded_writes_no_more) {
    const struct ledger_leg legs[] = {{TEXT("ada"), -1}, {TEXT("bob"), 1}};
    const struct ledger_transfer past = {TEXT("t"), .leg_count = 2, .legs = legs,
                                         .time_ms = LEDGER_IMPORT_TIME_MS_MIN};
    open_account(TEXT("ada"), TEXT("EUR 2 importing 0 none 0 0"));
    open_account(TEXT("bob"), TEXT("EUR 2 importing 0 none 0 0"));
    at_first_write = discard_all;
    call((struct ledger_request){LEDGER_IMPORT, .transfer_count = 1, .transfers = &past});
    cr_assert(row_count == 0 && writes == 1);
}

static void put_imported(txn_amount amount) {
    struct ledger_leg legs[] = {{TEXT("ada"), -amount, TEXT("EUR")},
                                {TEXT("bob"), amount, TEXT("EUR")}};
    const struct ledger_record record = {.imported = true,
                                         .version = 1,
                                         .moment_ms = LEDGER_IMPORT_TIME_MS_MIN,
                                         .id = TEXT("t"),
                                         .leg_count = 2,
                                         .legs = legs};
    put((struct ledger_key){LEDGER_ROW_RECORD, .hash = ledger_hash(&arena, record.id)},
        ledger_record_encode(&arena, &record));
}

static void import_anew(void) {
    after_get = NULL;
    put_imported(5);
    rows[row_count - 1].version++;
}

Test(ledger_races, a_reversal_does_not_take_the_amounts_of_a_discarded_original) {
    const struct ledger_transfer undo = {TEXT("undo"), .kind = LEDGER_REVERSAL, .of = TEXT("t")};
    open_account(TEXT("ada"), TEXT("EUR 2 open 0 none"));
    open_account(TEXT("bob"), TEXT("EUR 2 open 0 none"));
    put_imported(500);
    after_get = import_anew;
    call((struct ledger_request){LEDGER_MAKE_TRANSFER, .transfer_count = 1, .transfers = &undo});
    cr_assert(told.result == LEDGER_DONE && first_leg == 5);
}
