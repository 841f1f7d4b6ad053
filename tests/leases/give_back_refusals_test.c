/* What a give-back goes without, and what its refusal tells. A hold takes 100 from ada, and counts
 * them in a limit's counter that lies in another range. */
#include "leases/rows.h"
#include "leases/write.h"
#include "tests/leases/rig.h"

#define LONG_MS 600000U
#define SPENT "r0002/spent"
#define BYTES(text) ((struct slice){(const uint8_t *)(text), sizeof(text) - 1})

/* Copies of what the last call was told. */
static enum txn_result result;
static const char *refused_key;

static void start(void) {
    rig_start(1);
    cr_assert_eq(rig_put("ada", "100000", 0), TXN_DONE);
}

TestSuite(give_backs, .init = start, .fini = rig_done);

static struct txn_op add(const char *key, int64_t delta) {
    return (struct txn_op){
        .kind = TXN_OP_ADD, .key = S(key), .delta = delta, .minimum = 0, .maximum = INT64_MAX};
}

static struct txn_command *payment(bool if_exists) {
    struct txn_command *command = ARENA_NEW_ARRAY(&rig.arena, struct txn_command, 1);
    *command =
        (struct txn_command){.op_count = 2, .ops = ARENA_NEW_ARRAY(&rig.arena, struct txn_op, 2)};
    command->ops[0] = add("ada", -100);
    command->ops[1] = add(SPENT, 100);
    command->ops[1].give_back_if_exists = if_exists;
    return command;
}

static void reserve(int64_t id, uint64_t ttl_ms, const struct txn_command *command) {
    EXPECT(DONE, HOLD_RESERVE, .id = id, .ttl_ms = ttl_ms, .command = command);
}

static void delete_key(const char *key) {
    cr_assert_eq(rig_write(&(struct txn_op){.kind = TXN_OP_DELETE, .key = S(key)}, 1), TXN_DONE);
}

static void expect_numbers(const char *ada, const char *spent) {
    cr_assert_str_eq(rig_get("ada"), ada);
    cr_assert_str_eq(rig_get(SPENT), spent);
}

static void on_lease_reply(void *ctx, const struct lease_reply *reply) {
    struct answer *answer = ctx;
    const struct lease_info *info = reply->list ? reply->list : &reply->lease;
    *answer = (struct answer){.done = true, .reply = *reply, .value = ""};
    result = reply->outcome ? reply->outcome->result : info->refusal;
    refused_key =
        arena_copy_text(&rig.arena, reply->outcome ? reply->refused_key : info->refused_key);
}

static void expect_told(struct lease_request request, enum txn_result expected, const char *key) {
    struct answer answer = {0};
    lease_submit(&rig.client.env, &request, on_lease_reply, &answer);
    (void)rig_result(&answer); /* `result` says more */
    cr_assert_eq(result, expected, "the result is %d", result);
    cr_assert_str_eq(refused_key, key);
}
#define TOLD(expected, key, ...) \
    expect_told((struct lease_request){.op = LEASE_HOLD_##__VA_ARGS__}, TXN_##expected, key)

static void on_write_reply(void *ctx, const struct router_reply *reply) {
    struct answer *answer = ctx;
    cr_assert_eq(reply->code, ROUTER_OK);
    answer->done = true;
    answer->outcome = reply->outcome->result;
    refused_key = arena_copy_text(&rig.arena, reply->hold_key);
}

static enum txn_result end_in_write(struct router_hold_ends ends, const char *request_id) {
    const struct txn_command command = {.request_id = S(request_id)};
    const struct router_request request = {
        .op = ROUTER_WRITE, .command = &command, .hold_ends = &ends};
    struct answer answer = {0};
    lease_end_holds(&rig.client.env, &request, on_write_reply, &answer);
    return rig_await(&answer)->outcome;
}

/* ---- keys that are gone ---- */

Test(give_backs, a_key_that_exists_gets_its_give_back) {
    for (int64_t id = 1; id <= 5; id++)
        reserve(id, id == 1 ? 1000 : LONG_MS, payment(true));
    TOLD(DONE, "", RELEASE, .id = 2);
    TOLD(DONE, "", CONFIRM, .id = 3, .keeps_amount = true, .keep_amount = 7);
    const struct router_hold_ends ends = {
        .count = 2,
        .items = {{.id = 4, .release = true}, {.id = 5, .keeps_amount = true, .keep_amount = 3}}};
    cr_assert_eq(end_in_write(ends, "ends"), TXN_DONE);
    rig_run_ms(3000);
    expect_numbers("99990", "10");
}

Test(give_backs, every_end_drops_that_of_a_key_that_is_gone) {
    for (int64_t id = 1; id <= 6; id++)
        reserve(id, id == 1 ? 1000 : LONG_MS, payment(true));
    delete_key(SPENT);
    TOLD(DONE, "", RELEASE, .id = 2);
    TOLD(DONE, "", CONFIRM, .id = 3, .keeps_amount = true, .keep_amount = 7);
    const struct router_hold_ends ends = {
        .count = 3,
        .items = {{.id = 6},
                  {.id = 4, .release = true},
                  {.id = 5, .keeps_amount = true, .keep_amount = 3}}};
    for (int attempt = 0; attempt < 2; attempt++)
        cr_assert_eq(end_in_write(ends, "ends"), TXN_DONE);
    rig_run_ms(3000);
    expect_numbers("99890", "");
    cr_assert_eq(ASK(HOLD_LIST)->reply.count, 0);
}

Test(give_backs, holds_that_lapse_together_drop_it_together) {
    struct answer *answers[200];
    for (size_t i = 0; i < 200; i++)
        answers[i] = SUBMIT(HOLD_RESERVE, .ttl_ms = 5000, .command = payment(true));
    for (size_t i = 0; i < 200; i++)
        cr_assert_eq(rig_result(answers[i]), LEASE_DONE);
    reserve(1, 5000, payment(false));
    delete_key(SPENT);
    rig.reaping.prewrites = 0;
    rig_run_ms(20000);
    expect_numbers("99900", "");
    cr_assert_lt(rig.reaping.prewrites, 200);
    TOLD(REFUSED_NOT_A_NUMBER, "", GET, .id = 1);
    TOLD(REFUSED_MISSING, SPENT, RELEASE, .id = 1);
}

Test(give_backs, only_an_absent_key_drops_it) {
    reserve(1, LONG_MS, payment(true));
    cr_assert_eq(rig_put(SPENT, "text", 0), TXN_DONE);
    TOLD(REFUSED_NOT_A_NUMBER, SPENT, RELEASE, .id = 1);
    delete_key(SPENT);
    delete_key("ada");
    TOLD(REFUSED_MISSING, "ada", RELEASE, .id = 1);
    cr_assert_eq(rig_put("ada", "0", 0), TXN_DONE);
    TOLD(DONE, "", RELEASE, .id = 1);
    expect_numbers("100", "");
}

Test(give_backs, a_step_takes_no_such_option) {
    const struct txn_op *step = &payment(true)->ops[1];
    const struct answer *answer =
        ASK(HOLD_RESERVE, .ttl_ms = LONG_MS, .command = payment(false), .on_release = {1, step});
    cr_assert_eq(answer->reply.code, ROUTER_INVALID);
}

/* ---- refusals ---- */

Test(give_backs, a_refusal_names_its_key_and_its_cause) {
    for (int64_t id = 1; id <= 5; id++)
        reserve(id, id <= 3 ? 2000 : LONG_MS, payment(false));
    delete_key(SPENT);
    TOLD(REFUSED_MISSING, SPENT, CONFIRM, .id = 4, .keeps_amount = true, .keep_amount = 7);
    const struct router_hold_ends ends = {.count = 1, .items = {{.id = 4, .release = true}}};
    cr_assert_eq(end_in_write(ends, "ends"), TXN_REFUSED_MISSING);
    cr_assert_str_eq(refused_key, SPENT);
    TOLD(REFUSED_MISSING, SPENT, RELEASE, .id = 4);
    rig_run_ms(15000);
    for (int64_t id = 1; id <= 4; id++) {
        TOLD(REFUSED_NOT_A_NUMBER, "", GET, .id = id); /* as released programs can read it */
        TOLD(REFUSED_MISSING, SPENT, RELEASE, .id = id);
    }
    cr_assert_eq(rig_put(SPENT, "text", 0), TXN_DONE);
    TOLD(REFUSED_NOT_A_NUMBER, SPENT, RELEASE, .id = 1);
    cr_assert_eq(rig_put(SPENT, "99", 0), TXN_DONE);
    TOLD(REFUSED_BOUND, SPENT, RELEASE, .id = 1);
    TOLD(REFUSED_BOUND, "", GET, .id = 1);
    cr_assert_eq(rig_put(SPENT, "500", 0), TXN_DONE);
    for (int64_t id = 1; id <= 5; id++)
        TOLD(DONE, "", RELEASE, .id = id);
    expect_numbers("100000", "0");
    cr_assert_eq(rig_rows(), 2 + 5); /* their ends, and no marker */
}

Test(give_backs, a_hold_with_the_option_remembers_which_key_refused_it) {
    reserve(1, 2000, payment(true));
    delete_key("ada");
    rig_run_ms(15000);
    TOLD(REFUSED_MISSING, "ada", GET, .id = 1);
    TOLD(REFUSED_MISSING, "ada", LIST);
}

Test(give_backs, a_timer_keeps_the_option_and_the_refused_key) {
    struct lease_timer timer = {.closed = true,
                                .refusal = TXN_REFUSED_MISSING,
                                .refused_key = S("ada"),
                                .add_count = 2,
                                .adds = payment(true)->ops};
    struct lease_timer back;
    struct slice bytes = lease_timer_encode(&rig.arena, &timer);
    cr_assert(bytes.data[0] == 4 && lease_timer_decode(bytes, &rig.arena, &back));
    cr_assert(!back.adds[0].give_back_if_exists && back.adds[1].give_back_if_exists);
    cr_assert(back.refusal == TXN_REFUSED_MISSING && slice_equal(back.refused_key, S("ada")));
    while (bytes.len-- > 0)
        cr_assert_not(lease_timer_decode(bytes, &rig.arena, &back));
}

/* ---- entries ---- */

static void on_counted(void *ctx, const struct router_reply *reply) {
    struct answer *answer = ctx;
    cr_assert(reply->code == ROUTER_OK && !reply->more);
    answer->done = true;
    answer->rows = reply->row_count;
}

static uint32_t count_entries(void) {
    const struct lease_env *env = &rig.client.env;
    const struct router_request scan = {
        .op = ROUTER_SCAN, .start = BYTES("ada\0j"), .end = BYTES("ada\0k")};
    struct answer answer = {0};
    router_submit(env->router, &scan, env->now_us(env->ctx), on_counted, &answer);
    return rig_await(&answer)->rows;
}

/* One hold that is released, and one that lapses. `meanwhile` may be NULL. */
static void give_back_twice(struct txn_op step, struct txn_op *meanwhile, bool skips_steps) {
    struct txn_command *debit = payment(false);
    debit->op_count = 1;
    debit->ops->journal = true;
    for (int64_t id = 1; id <= 2; id++)
        EXPECT(DONE, HOLD_RESERVE, .id = id, .ttl_ms = id == 1 ? LONG_MS : 2000, .command = debit,
               .on_release = {1, &step}, .on_lapse = {1, &step});
    if (meanwhile) cr_assert_eq(rig_write(meanwhile, 1), TXN_DONE);
    EXPECT(DONE, HOLD_RELEASE, .id = 1);
    rig_run_ms(15000);
    cr_assert_str_eq(rig_get("ada"), "100000");
    for (int64_t id = 1; id <= 2; id++)
        cr_assert_eq(ASK(HOLD_GET, .id = id)->reply.steps_skipped, skips_steps);
}

/* A write that names what may become an entry leaves none, whatever their counters. */
Test(give_backs, no_entry_is_dropped_to_save_a_step) {
    const struct txn_op step = {.kind = TXN_OP_PUT, .key = BYTES("ada\0j00000000000000000000")};
    give_back_twice(step, NULL, true);
    cr_assert_eq(count_entries(), 4);
}

Test(give_backs, a_journal_that_is_blocked_costs_the_entry_but_no_step) {
    struct txn_op blocker = {.kind = TXN_OP_PUT, .key = BYTES("ada\0a")};
    give_back_twice(add("voids", 1), &blocker, false);
    cr_assert_eq(count_entries(), 2);
    cr_assert_str_eq(rig_get("voids"), "2");
}
