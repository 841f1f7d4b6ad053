/* The router names the user to the nodes, and tells the truth about what they deny. */
#include "router/watch.h"
#include "tests/range/harness/router_wire.h"

TestSuite(router_users, .init = wire_start, .fini = wire_done);

/* Of one range, or of two. */
static struct result *put(uint32_t key_count) {
    struct txn_op ops[] = {{.kind = TXN_OP_PUT, .key = S("a")},
                           {.kind = TXN_OP_PUT, .key = S("h")}};
    const struct txn_command command = {.request_id = S("id"), .op_count = key_count, .ops = ops};
    return SUBMIT(.op = ROUTER_WRITE, .command = &command, .user = S("ada"));
}

static struct sent *take_for(const char *user) {
    struct sent *sent = TAKE(1);
    SAME(sent->request.user, user);
    return sent;
}

Test(router_users, a_denial_ends_the_call) {
    struct result *result = put(1);
    REPLY(take_for("ada"), DENIED, .text = S("lacks"));
    ENDED(result, DENIED, "lacks");
}

Test(router_users, a_denial_says_nothing_of_an_earlier_attempt) {
    struct result *result = put(1);
    REPLY(take_for("ada"), UNKNOWN);
    wire_await();
    REPLY(take_for("ada"), DENIED, .text = S("lacks"));
    ENDED(result, UNKNOWN, "lacks");
}

Test(router_users, clean_up_needs_no_permission) {
    struct result *result = put(2);
    REPLY(take_for("ada"), DENIED, .text = S("lacks"));
    REPLY(take_for("ada"), OK, .kind = RANGE_WRITE, .outcome = {.commit_ts = 5});
    REPLY(take_for(""), OK, .kind = RANGE_WRITE, .outcome = {.result = TXN_ENDED}); /* FINISH */
    wire_ok(take_for(""));                                                          /* RELEASE */
    ENDED(result, DENIED, "lacks");
}

Test(router_users, errors_leave_out_the_bounds_of_ranges) {
    wire.timeout_us = 10 * MS;
    struct result *user = GET("h", .user = S("ada")), *root = wire_get("h");
    wire_pass(wire.timeout_us);
    ENDED(user, TIMEOUT, "range 2: ");
    ENDED(root, TIMEOUT, "range 2 [");
}

static void on_denied(void *ctx, struct slice why) {
    *(bool *)ctx = true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {}

Test(router_users, a_denial_ends_a_watch) {
    const struct router_watch_events events = {.denied = on_denied, .wake_at = on_wake_at};
    const struct router_interval interval = {S("a"), S("b")};
    bool denied = false;
    struct router_watch *watch =
        router_watch_new(wire.router, &interval, 1, 1, false, &events, &denied);
    router_watch_narrow(watch, S("ada"));
    router_watch_turn(watch, wire.now_us);
    wire_step();
    REPLY(take_for("ada"), DENIED);
    cr_assert(denied);
    router_watch_free(watch);
}
