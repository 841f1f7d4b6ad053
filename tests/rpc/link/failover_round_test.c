/* The rules of a round. Nobody is dialled: each test says how its attempts end. */
#include <criterion/criterion.h>

#include "rpc/grpc/client_internal.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/link/failover.h"
#include "tests/rpc/harness/unpaused_clock.h"

#define A "127.0.0.1:1"
#define B "127.0.0.1:2"
#define C "127.0.0.1:3"
#define FAILS(status, verdict) cr_assert_eq(attempt_fails(status), RPC_FAILOVER_##verdict)

struct ending {
    enum rpc_code code;
    const char *text;
};

static const struct ending dead = {RPC_UNAVAILABLE, "failed to connect: Connection refused"},
                           silent = {RPC_UNAVAILABLE, "failed to connect: Connection timed out"},
                           starting = {RPC_UNAVAILABLE, "not ready"},
                           busy = {RPC_RESOURCE_EXHAUSTED, "no room"},
                           unknown = {RPC_UNAUTHENTICATED, "who are you?"},
                           forbidden = {RPC_PERMISSION_DENIED, "not for you"},
                           renewed = {RPC_CANCELLED, "there are newer credentials"};

static struct rpc_loop *loop;
static struct rpc_failover *failover;
static struct rpc_client *asked; /* in the last attempt */

static void set_up(void) {
    loop = rpc_loop_new();
    failover = rpc_failover_new(loop, A "," B "," C, "a router");
}

static void tear_down(void) {
    rpc_failover_free(failover);
    rpc_loop_free(loop);
}

TestSuite(rpc_failover_round, .init = set_up, .fini = tear_down, .timeout = 60);

static void begin(void) {
    asked = rpc_failover_begin(failover);
    rpc_channel_unref(rpc_client_channel(asked, "/a/b")); /* as a call would */
}

static enum rpc_failover_verdict end(struct ending ending) {
    const struct rpc_status status = {ending.code, slice_from_text(ending.text)};
    return rpc_failover_end(failover, &status);
}

static enum rpc_failover_verdict attempt_fails(struct ending ending) {
    begin();
    return end(ending);
}

static void attempt_is_taken_and_lost(struct ending ending) {
    begin();
    rpc_failover_taken(failover);
    cr_assert_eq(end(ending), RPC_FAILOVER_LOST);
}

static enum rpc_failover_verdict round_fails(struct ending a, struct ending b, struct ending c) {
    FAILS(a, NEXT);
    FAILS(b, NEXT);
    return attempt_fails(c);
}

static void assert_reason(const char *expected) {
    struct slice reason = rpc_failover_reason(failover);
    cr_assert(slice_equal(reason, slice_from_text(expected)), "%.*s", (int)reason.len, reason.data);
}

Test(rpc_failover_round, the_failure_that_says_most_is_told_with_its_address) {
    cr_assert_eq(round_fails(dead, starting, dead), RPC_FAILOVER_REFUSED);
    assert_reason(B ": not ready");
    cr_assert_eq(round_fails(dead, starting, silent), RPC_FAILOVER_CONNECTING); /* it may be slow */
    assert_reason(B ": not ready");
    cr_assert_eq(round_fails(starting, silent, busy), RPC_FAILOVER_BUSY);
    assert_reason(C ": no room");
    cr_assert_eq(round_fails(dead, dead, dead), RPC_FAILOVER_UNREACHABLE);
    assert_reason("no connection to " A "," B "," C
                  ": Connection refused; is a router running at that address?");
}

Test(rpc_failover_round, a_server_that_has_taken_plaintext_is_not_suspected_of_wanting_tls) {
    const struct ending reset = {RPC_UNAVAILABLE, "failed to connect: Connection reset by peer"};
    attempt_is_taken_and_lost(dead);
    cr_assert_eq(round_fails(dead, dead, reset), RPC_FAILOVER_UNREACHABLE);
    assert_reason("no connection to " A
                  ": Connection reset by peer; is a router running at that address?");
}

/* It has answered. That it waits for somebody else in vain is its own matter. */
Test(rpc_failover_round, a_server_that_passes_on_a_time_out_has_refused) {
    const struct ending passed_on = {RPC_UNAVAILABLE, "no placement: Connection timed out"};
    cr_assert_eq(round_fails(dead, passed_on, dead), RPC_FAILOVER_REFUSED);
}

/* Else a wrong password would count once for each address. */
Test(rpc_failover_round, a_denial_ends_the_round_at_once) {
    FAILS(unknown, DENIED);
    FAILS(forbidden, DENIED);
    assert_reason(forbidden.text);
}

Test(rpc_failover_round, a_lost_call_leaves_only_a_server_that_cannot_serve) {
    const struct ending endings[] = {renewed, unknown, starting, busy, renewed};
    const char *servers[] = {A, A, A, B, C};
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++) {
        attempt_is_taken_and_lost(endings[i]);
        cr_assert_str_eq(rpc_client_address(asked), servers[i]);
    }
}

Test(rpc_failover_round, failures_before_a_call_was_taken_are_forgotten) {
    cr_assert_eq(round_fails(busy, busy, busy), RPC_FAILOVER_BUSY);
    FAILS(busy, NEXT);
    attempt_is_taken_and_lost(dead);
    assert_reason("no answer from " A "," B "," C " in time; is a router running at that address?");
    cr_assert_eq(round_fails(dead, dead, dead), RPC_FAILOVER_UNREACHABLE);
}

Test(rpc_failover_round, no_channel_stays_to_a_server_that_was_passed_over) {
    FAILS(busy, NEXT);
    FAILS(busy, NEXT);
    attempt_is_taken_and_lost(dead);
    asked = rpc_failover_begin(failover);
    cr_assert_str_eq(rpc_client_address(asked), A);
    cr_assert_null(asked->channel);
}

Test(rpc_failover_round, each_search_bears_silence_for_the_longest_time_to_connect) {
    cr_assert_eq(round_fails(silent, silent, silent), RPC_FAILOVER_CONNECTING);
    cr_assert_eq(asked->channel->connect_timeout_ms, RPC_CONNECT_TIMEOUT_MS_MAX);
    const bool never = false;
    cr_assert(!rpc_loop_run_until(loop, &never, RPC_CONNECT_TIMEOUT_MS_MAX * 1000));
    cr_assert_eq(round_fails(silent, silent, silent), RPC_FAILOVER_UNREACHABLE);
    attempt_is_taken_and_lost(dead);
    cr_assert_eq(round_fails(silent, silent, silent), RPC_FAILOVER_CONNECTING);
}

Test(rpc_failover_round, a_loop_that_stands_still_excuses_a_server_once) {
    for (int i = 0; i < 2; i++) {
        begin();
        cr_assert_str_eq(rpc_client_address(asked), A);
        unpaused_clock_sleep(1100000);
        cr_assert_eq(end(silent), RPC_FAILOVER_NEXT);
    }
    begin();
    cr_assert_str_eq(rpc_client_address(asked), B);
}

/* A loop that is freed asserts that it has no timer. */
Test(rpc_failover_round, a_search_that_is_given_up_leaves_no_timer) {
    begin();
    rpc_failover_free(failover);
    rpc_loop_free(loop);
    failover = NULL;
    loop = NULL;
}

/* Asks the only address, and tells whether the next attempt will make a new connection. */
static bool reconnects_after(struct ending ending, bool is_taken) {
    begin();
    if (is_taken) rpc_failover_taken(failover);
    cr_assert_neq(end(ending), RPC_FAILOVER_NEXT);
    struct rpc_channel *before = rpc_channel_ref(asked->channel);
    begin();
    bool is_new = asked->channel != before;
    rpc_channel_unref(before);
    return is_new;
}

static void keep_one_address(void) {
    rpc_failover_free(failover);
    failover = rpc_failover_new(loop, A, "a router");
}

Test(rpc_failover_round, passing_over_the_only_address_makes_a_new_connection) {
    keep_one_address();
    cr_assert(reconnects_after(starting, false));
    keep_one_address();
    cr_assert(reconnects_after(starting, true));
}

Test(rpc_failover_round, refusals_cause_no_storm_of_connections) {
    keep_one_address();
    cr_assert_not(reconnects_after(busy, false));
    cr_assert_not(reconnects_after(busy, true));
    uint64_t began_us = rpc_loop_now_us(loop);
    uint64_t connections = 0;
    for (int i = 0; i < 50; i++)
        connections += reconnects_after(starting, false);
    cr_assert_leq(connections, 1 + (rpc_loop_now_us(loop) - began_us) / 1000000);
}
