/* What a repeat under an idempotency key is told if it has no fingerprint, over real stores. */
#include "leases/write.h"
#include "tests/leases/rig.h"

static void start_at(uint32_t cluster_version) {
    rig_start_at(1, cluster_version);
    cr_assert_str_eq(rig_get("a"), ""); /* so the router has the map */
}

static void start(void) {
    start_at(CLUSTER_VERSION_NEWEST);
}

TestSuite(repeats, .init = start, .fini = rig_done);

struct told {
    struct answer answer;
    struct txn_outcome outcome;
    bool steps_differed;
};

static const struct router_once keys[] = {
    {.key = {(const uint8_t *)"plain", 5}},
    {.key = {(const uint8_t *)"scoped", 6}, .scope = {(const uint8_t *)"a", 1}}};

static void on_told(void *ctx, const struct router_reply *reply) {
    struct told *told = ctx;
    cr_assert_eq(reply->code, ROUTER_OK);
    told->answer.done = true;
    told->outcome = *reply->outcome;
    told->steps_differed = reply->once && reply->once->steps_differed;
    if (told->outcome.result == TXN_REFUSED_MISMATCH)
        told->answer.value = arena_copy_text(&rig.arena, reply->text);
}

static struct told *submit(const struct rig_router *side, const struct router_once *once,
                           struct txn_command command) {
    struct told *told = ARENA_NEW_ARRAY(&rig.arena, struct told, 1);
    *told = (struct told){0};
    lease_attach(&command, &rig.arena);
    const struct router_request request = {.op = ROUTER_WRITE, .command = &command, .once = once};
    router_submit_narrowed(side->env.router, &request, cluster_now_us(rig.cluster), on_told, told);
    return told;
}

static struct told *run(const struct router_once *once, struct txn_command command) {
    struct told *told = submit(&rig.client, once, command);
    rig_await(&told->answer);
    return told;
}

static struct txn_command credit(int64_t amount) {
    struct txn_op *add = ARENA_NEW_ARRAY(&rig.arena, struct txn_op, 1);
    *add = (struct txn_op){.kind = TXN_OP_ADD, .key = S("a"), .delta = amount, .maximum = 1000};
    return (struct txn_command){.op_count = 1, .ops = add};
}

static struct txn_command with_guard(struct txn_command command, struct txn_guard guard) {
    command.guards = ARENA_NEW_ARRAY(&rig.arena, struct txn_guard, 1);
    command.guards[0] = guard;
    command.guard_count = 1;
    return command;
}

static struct txn_command attempt(const char *id, int64_t amount) {
    struct txn_command command = with_guard(
        credit(amount),
        (struct txn_guard){.kind = TXN_GUARD_ANCHOR, .key = S(id), .version = UINT64_MAX});
    command.request_id = S(id);
    return command;
}

static void expect_replay(const struct told *told, bool steps_differed) {
    cr_assert(told->outcome.result == TXN_DONE && told->outcome.replayed);
    cr_assert_eq(told->steps_differed, steps_differed);
}

static void expect_mismatch(const struct told *told, const char *fate_of_first) {
    cr_assert_eq(told->outcome.result, TXN_REFUSED_MISMATCH);
    cr_assert(strstr(told->answer.value, fate_of_first), "%s", told->answer.value);
}

Test(repeats, other_operations_are_a_mismatch) {
    for (size_t i = 0; i < 2; i++) {
        cr_assert_not(run(&keys[i], credit(50))->outcome.replayed);
        expect_mismatch(run(&keys[i], credit(500)), "done; this one was not");
        expect_replay(run(&keys[i], credit(50)), false);
    }
    cr_assert_str_eq(rig_get("a"), "100");
}

Test(repeats, a_mismatch_says_that_the_first_was_refused) {
    for (size_t i = 0; i < 2; i++) {
        cr_assert_eq(run(&keys[i], credit(5000))->outcome.result, TXN_REFUSED_BOUND);
        expect_mismatch(run(&keys[i], credit(50)), "refused; this one was not done either");
    }
}

Test(repeats, guards_do_not_count) {
    const struct txn_guard fails = {.kind = TXN_GUARD_EXISTS, .key = S("absent")};
    for (size_t i = 0; i < 2; i++) {
        run(&keys[i], credit(50));
        expect_replay(run(&keys[i], with_guard(credit(50), fails)), true);
    }
}

Test(repeats, the_ids_of_leases_do_not_count) {
    EXPECT(DONE, GRANT, .id = 1, .ttl_ms = 60000);
    EXPECT(DONE, GRANT, .id = 2, .ttl_ms = 60000);
    for (size_t i = 0; i < 2; i++) {
        struct txn_op put = {.kind = TXN_OP_PUT, .tracked = true, .key = S("a"), .lease = 1};
        const struct txn_command command = {.op_count = 1, .ops = &put};
        cr_assert_eq(run(&keys[i], command)->outcome.result, TXN_DONE);
        put.lease = 2;
        expect_replay(run(&keys[i], command), true);
        put.value = S("other");
        expect_mismatch(run(&keys[i], command), "done");
    }
}

Test(repeats, a_transaction_may_write_something_else) {
    for (size_t i = 0; i < 2; i++) {
        struct router_once once = keys[i];
        run(&once, credit(50));
        expect_replay(run(&once, attempt("after a write", 500)), true);
        once.key.len--;
        run(&once, attempt(i ? "first" : "other first", 50));
        expect_replay(run(&once, attempt("same", 50)), false);
        expect_replay(run(&once, attempt("second", 500)), true);
        expect_replay(run(&once, credit(50)), false);
        expect_mismatch(run(&once, credit(500)), "done");
    }
    cr_assert_str_eq(rig_get("a"), "200");
}

Test(repeats, an_empty_write_cancels_or_asks) {
    struct router_once once = keys[0];
    run(&once, credit(50));
    expect_replay(run(&once, (struct txn_command){0}), true);
    once.key = S("cancelled");
    cr_assert_not(run(&once, (struct txn_command){0})->outcome.replayed);
    expect_mismatch(run(&once, credit(50)), "this one was not");
    cr_assert_str_eq(rig_get("a"), "50");
}

Test(repeats, a_reservation_of_another_amount_is_a_mismatch) {
    const struct txn_command fifty = credit(50), more = credit(500);
    const int64_t id =
        ASK(HOLD_RESERVE, .ttl_ms = 60000, .command = &fifty, .once = &keys[0])->reply.lease.id;
    cr_assert_eq(ASK(HOLD_RESERVE, .ttl_ms = 60000, .command = &more, .once = &keys[0])->outcome,
                 TXN_REFUSED_MISMATCH);
    cr_assert_eq(
        ASK(HOLD_RESERVE, .ttl_ms = 50000, .command = &fifty, .once = &keys[0])->reply.lease.id,
        id);
    cr_assert_str_eq(rig_get("a"), "50");
}

/* The routers hear of the upgrade one after the other. */
Test(repeats, a_record_answers_by_the_version_that_it_was_made_at) {
    rig_done();
    start_at(10);
    router_set_cluster_version(rig.reaping.env.router, 11);
    for (size_t i = 0; i < 2; i++) {
        struct router_once once = keys[i];
        run(&once, credit(50));
        expect_replay(run(&once, credit(500)), true);
        struct told *told = submit(&rig.reaping, &once, credit(500));
        rig_await(&told->answer);
        expect_replay(told, true);
        once.key = S("upgraded");
        rig_await(&submit(&rig.reaping, &once, credit(50))->answer);
        expect_replay(run(&once, credit(50)), false);
        expect_mismatch(run(&once, credit(500)), "done");
    }
}

Test(repeats, only_the_run_that_has_committed_is_called_the_first) {
    struct told *own = submit(&rig.client, &keys[1], attempt("own", 50));
    router_flush(rig.client.env.router, cluster_now_us(rig.cluster));
    for (uint64_t node = 1; node <= RIG_NODES; node++) /* so the answer is not believed */
        router_node_down(rig.client.env.router, node, cluster_now_us(rig.cluster));
    rig_run_ms(1);
    struct told *twin = submit(&rig.client, &keys[1], attempt("twin", 50));
    rig_await(&own->answer);
    rig_await(&twin->answer);
    cr_assert(own->outcome.result == TXN_DONE && !own->outcome.replayed);
    expect_replay(twin, false);
    expect_replay(run(&keys[1], attempt("own", 50)), false);
    cr_assert_str_eq(rig_get("a"), "50");
}
