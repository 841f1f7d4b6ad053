/* Claims against certificates, and what ends calls that were admitted. Which role may call which
 * method is tested on real processes (tests/cluster/security/roles_test.py). */
#include <criterion/criterion.h>
#include <stdio.h>
#include <time.h>

#include "base/log.h"
#include "base/resources/reached.h"
#include "rpc/grpc/server/server_internal.h"
#include "rpc/metrics.h"
#include "rpc/security/authorize.h"
#include "tests/base/access_policies.h"
#include "tests/rpc/harness/certified.h"
#include "tests/rpc/harness/echo.h"
#include "tests/rpc/harness/slow_port.h"

#define HOUR_S 3600
#define STREAMS_MAX 8
#define MONITORED "/test.Echo/Monitored"
#define MONITORED_CALL "/test.Echo/MonitoredCall"

static struct rpc_loop *loop, *caller_loop;
static struct rpc_server *server;
static struct rpc_client *client;
static struct rpc_call *hanging;
static struct rpc_stream *taken; /* the latest */
static struct echo_answer answers[2 * STREAMS_MAX];
static size_t answer_count;

static void hang(void *ctx, struct rpc_call *call, struct slice request) {
    hanging = call;
}

static void take(void *ctx, struct rpc_stream *stream) {
    static const struct rpc_stream_events events = {0};
    rpc_stream_accept(stream, &events, NULL);
    taken = stream;
}

/* The server says that it is node 2, whatever its certificate says. */
static void start(const char *own, const char *caller) {
    static const struct rpc_method methods[] = {
        {RPC_METHOD(ECHO_HANG, RPC_ROLE_AUTHENTICATED), .unary = hang},
        {RPC_METHOD(ECHO_STREAM, RPC_ROLE_AUTHENTICATED), .open = take},
        {RPC_METHOD(MONITORED, RPC_ROLE_MONITOR), .open = take},
        {RPC_METHOD(MONITORED_CALL, RPC_ROLE_MONITOR), .unary = hang},
        {RPC_METHOD("/grpc.health.v1.Health/Check", RPC_ROLE_MONITOR), .unary = hang},
        {RPC_METHOD(ECHO_INTERNAL, RPC_ROLE_NODE), .open = take, .handshake = true},
    };
    const struct rpc_server_config config = {.listen = "127.0.0.1:0",
                                             .identity = {.cluster_id = 7, .node_id = 2},
                                             .streams_max = STREAMS_MAX};
    struct buf error = {0};
    char address[32];
    log_set_level(LOG_NONE);
    loop = certified_loop_new(own, HOUR_S);
    caller_loop = guest_loop_take(loop, certified_loop_new(caller, HOUR_S));
    server = rpc_server_new(loop, &config);
    rpc_server_add(server, methods, sizeof(methods) / sizeof(methods[0]), NULL);
    cr_assert_eq(rpc_server_start(server, &error), STATUS_OK);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", rpc_server_port(server));
    client = rpc_client_new(caller_loop, address);
}

static void tear_down(void) {
    if (hanging) rpc_call_reply(hanging, SLICE_EMPTY);
    rpc_client_free(client);
    rpc_server_free(server);
    guest_loop_free();
    rpc_loop_free(loop);
    for (size_t i = 0; i < answer_count; i++)
        echo_answer_done(&answers[i]);
}

TestSuite(rpc_admission, .fini = tear_down, .timeout = 60);

/* Returns when it is open or refused. `node_id`: what the caller claims; 0: nothing. */
static const struct echo_answer *open_stream(struct rpc_client *from, const char *method,
                                             uint64_t node_id) {
    const struct rpc_identity identity = {.cluster_id = 7, .node_id = node_id};
    const struct rpc_open_options options = {
        .wait_for_ready = true, .identity = node_id ? &identity : NULL, .to_node = 2};
    struct echo_answer *answer = &answers[answer_count++];
    (void)rpc_client_open(from, method, &options, &echo_client_events, answer);
    ECHO_WAIT(loop, answer->opened || answer->closed);
    return answer;
}

static const struct echo_answer *call_hanging(void) {
    const struct rpc_call_options options = {.timeout_us = 50000000};
    struct echo_answer *answer = &answers[answer_count++];
    rpc_client_call(client, ECHO_HANG, SLICE_EMPTY, &options, echo_on_response, answer);
    ECHO_WAIT(loop, hanging);
    return answer;
}

static void note_up(void *ctx) {
    *(bool *)ctx = true;
}

/* Its probe waits for the connection, and arrives with its stream. */
Test(rpc_admission, a_link_that_comes_up_slowly_leaves_no_refusal) {
    static const struct rpc_link_events events = {.on_up = note_up};
    static const bool never = false;
    start("node:2", "node:1");
    struct slow_port *port = slow_port_new(rpc_client_address(client), 4 * RPC_LINK_BACKOFF_MAX_MS);
    const struct rpc_link_config config = {.address = slow_port_address(port),
                                           .method = ECHO_INTERNAL,
                                           .identity = {.cluster_id = 7, .node_id = 1},
                                           .to_node = 2};
    bool up = false;
    struct rpc_link *link = rpc_link_new(caller_loop, &config, &events, &up);
    ECHO_WAIT(loop, up);
    (void)rpc_loop_run_until(loop, &never, 100000);
    cr_assert_eq(atomic_load(&metric_rpc_access_denied_total.value), 0);
    rpc_link_free(link);
    slow_port_free(port);
}

Test(rpc_admission, a_node_cannot_call_as_another) {
    start("node:2", "node:3");
    cr_assert_eq(open_stream(client, ECHO_INTERNAL, 1)->code, RPC_PERMISSION_DENIED);
    cr_assert(open_stream(client, ECHO_INTERNAL, 3)->opened);
}

Test(rpc_admission, a_name_counts_for_the_node_that_placement_says) {
    start("node:2", "node:oak");
    cr_assert_eq(open_stream(client, ECHO_INTERNAL, 3)->code, RPC_UNAVAILABLE);
    rpc_bind_node_name(loop, 1, SLICE_LITERAL("elm"));
    rpc_bind_node_name(loop, 3, SLICE_LITERAL("oak"));
    cr_assert_eq(open_stream(client, ECHO_INTERNAL, 1)->code, RPC_PERMISSION_DENIED);
    cr_assert(open_stream(client, ECHO_INTERNAL, 3)->opened);
}

Test(rpc_admission, a_part_of_an_id_or_a_name_is_not_enough) {
    start("node:2", "node:3");
    rpc_bind_node_name(loop, 12, SLICE_LITERAL("oak"));
    const char *names[] = {"12", "oak", "1", "2", "112", "121", "oa", "oaks", "Oak", "12a"};
    struct buf error = {0};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        struct principal node = {.kind = PRINCIPAL_NODE};
        memcpy(node.name, names[i], strlen(names[i]));
        cr_assert_eq(rpc_check_claim(loop, &node, &(struct rpc_handshake){.node_id = 12}, &error),
                     i < 2 ? RPC_OK : RPC_PERMISSION_DENIED, "node:%s", names[i]);
    }
    buf_done(&error);
}

Test(rpc_admission, a_node_cannot_answer_as_another) {
    start("node:3", "node:1");
    const struct echo_answer *answer = open_stream(client, ECHO_INTERNAL, 1);
    cr_assert(!answer->opened && answer->code == RPC_PERMISSION_DENIED);
}

Test(rpc_admission, revocation_ends_a_callers_calls_and_streams) {
    start("node:2", "user:ada");
    const struct echo_answer *stream = open_stream(client, ECHO_STREAM, 0), *call = call_hanging();
    cr_assert(stream->opened);
    certified_revoke(caller_loop);
    ECHO_WAIT(loop, stream->closed && call->done);
    cr_assert_eq(call->code, RPC_CANCELLED);
    cr_assert_eq(open_stream(client, ECHO_STREAM, 0)->code, RPC_UNAUTHENTICATED);
}

Test(rpc_admission, a_revoked_server_is_heard_no_longer) {
    start("node:2", "user:ada");
    const struct echo_answer *stream = open_stream(client, ECHO_STREAM, 0), *call = call_hanging();
    cr_assert(stream->opened);
    certified_revoke(loop);
    ECHO_WAIT(loop, stream->closed);
    rpc_call_reply(hanging, SLICE_LITERAL("a lie"));
    hanging = NULL;
    ECHO_WAIT(loop, call->done);
    cr_assert(call->code == RPC_UNAVAILABLE && call->response.len == 0);
}

Test(rpc_admission, a_stream_ends_with_its_permission) {
    struct access_policy *policy = NULL;
    start("node:2", "user:ada");
    policy_allow(&policy, "ada", ACCESS_MONITOR, "");
    rpc_server_set_policy(server, policy);
    access_policy_unref(policy);
    const struct echo_answer *other = open_stream(client, ECHO_STREAM, 0);
    const struct echo_answer *stream = open_stream(client, MONITORED, 0);
    cr_assert(stream->opened);
    rpc_server_set_policy(server, NULL);
    ECHO_WAIT(loop, stream->closed);
    cr_assert(!other->closed);
}

/* Else a user could begin calls today, and send their requests after it is locked out. */
Test(rpc_admission, a_request_that_comes_late_is_checked_again) {
    struct access_policy *policy = NULL;
    start("node:2", "user:ada");
    policy_allow(&policy, "ada", ACCESS_MONITOR, "");
    rpc_server_set_policy(server, policy);
    const size_t accepts_idle = server->accepts_open;
    struct echo_answer *answer = &answers[answer_count++];
    struct rpc_stream *call =
        rpc_client_open(client, MONITORED_CALL, &(struct rpc_open_options){.wait_for_ready = true},
                        &echo_client_events, answer);
    ECHO_WAIT(loop, server->accepts_open > accepts_idle);
    cr_assert(!policy_change(
        &policy, (struct access_change){.kind = ACCESS_USER_REMOVE, .user = SLICE_LITERAL("ada")}));
    rpc_server_set_policy(server, policy);
    access_policy_unref(policy);
    cr_assert_eq(rpc_stream_send(call, SLICE_LITERAL("late")), STATUS_OK);
    ECHO_WAIT(loop, answer->closed || hanging);
    cr_assert(!hanging && answer->code == RPC_UNAUTHENTICATED);
}

static bool is_first_password(void *ctx, const struct rpc_token_claims *claims) {
    return claims->generation == 1;
}

Test(rpc_admission, certificates_and_tokens_end) {
    start("node:2", "user:ada");
    const struct rpc_authorizer authorizer = {.loop = loop, .tokens.holds = is_first_password};
    const struct principal ada = {PRINCIPAL_USER, "ada"};
    const struct certificate_path path = rpc_tls_certificate(rpc_loop_tls(loop))->path;
    const int64_t past_s = time(NULL) - HOUR_S, future_s = time(NULL) + HOUR_S;
    const struct {
        struct rpc_credentials credentials;
        enum rpc_code code;
    } cases[] = {
        {{.certificate = {ada, .not_after_s = future_s, .path = path}}, RPC_OK},
        {{.certificate = {ada, .not_after_s = past_s, .path = path}}, RPC_UNAUTHENTICATED},
        {{.token = {ada, future_s, .generation = 1}}, RPC_OK},
        {{.token = {ada, past_s, .generation = 1}}, RPC_UNAUTHENTICATED},
        {{.token = {ada, future_s, .generation = 2}}, RPC_UNAUTHENTICATED},
    };
    struct buf error = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        cr_assert_eq(rpc_authorize(&authorizer, &cases[i].credentials, RPC_ROLE_USER, &error),
                     cases[i].code, "case %zu", i);
    buf_done(&error);
}

Test(rpc_admission, users_leave_streams_to_the_cluster) {
    start("node:2", "user:ada");
    for (int i = 0; i < STREAMS_MAX - 1; i++)
        cr_assert(open_stream(client, ECHO_STREAM, 0)->opened);
    cr_assert_eq(open_stream(client, ECHO_STREAM, 0)->code, RPC_RESOURCE_EXHAUSTED);
    struct rpc_client *node = rpc_client_new(loop, rpc_client_address(client));
    cr_assert(open_stream(node, ECHO_STREAM, 0)->opened);
    rpc_client_free(node);
}

Test(rpc_admission, a_first_call_may_be_larger_than_a_strangers_budget) {
    static const uint8_t large[32 * RPC_UNAUTHENTICATED_BYTES_MAX];
    start("node:2", "user:ada");
    rpc_client_call(client, ECHO_HANG, slice_make(large, sizeof(large)),
                    &(struct rpc_call_options){.timeout_us = 50000000}, echo_on_response,
                    &answers[answer_count++]);
    ECHO_WAIT(loop, hanging);
}

Test(rpc_admission, only_the_first_call_of_a_connection_parses_certificates) {
    start("node:2", "user:ada");
    for (int i = 0; i < 3; i++)
        cr_assert(open_stream(client, ECHO_STREAM, 0)->opened);
    cr_assert_eq(atomic_load(&metric_rpc_peer_certificates_parsed_total.value), 2);
}

/* The client's first receive is posted before it is held, and its window takes a little more. */
static struct rpc_stream *open_and_stall(struct echo_answer *answer) {
    static uint8_t large[4 * RPC_WINDOW_BYTES];
    const struct rpc_open_options options = {.wait_for_ready = true};
    struct rpc_stream *stream =
        rpc_client_open(client, ECHO_STREAM, &options, &echo_client_events, answer);
    ECHO_WAIT(loop, answer->opened);
    rpc_stream_hold(stream, true);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(rpc_stream_send(taken, slice_make(large, sizeof(large))), STATUS_OK);
    return stream;
}

Test(rpc_admission, a_client_that_stops_reading_is_ended_only_when_memory_is_short) {
    start("router", "user:ada");
    const struct echo_answer *idle = open_stream(client, ECHO_STREAM, 0);
    struct account *other = rpc_stream_account(taken);
    struct echo_answer *stalled = &answers[answer_count++];
    struct rpc_stream *stream = open_and_stall(stalled);
    ECHO_WAIT(loop, stalled->messages == 1);
    ECHO_WAIT(loop,
              rpc_stream_sending_since_us(taken) + RPC_UNREAD_PATIENCE_US < rpc_loop_now_us(loop));
    rpc_server_bound_unread(server);
    cr_assert_eq(limit_report(LIMIT_UNREAD).count, 0);

    account_charge(other, ACCOUNT_ANSWERS, account_room(other, ACCOUNT_ANSWERS));
    ECHO_WAIT(loop, limit_report(LIMIT_UNREAD).count == 1);
    ECHO_WAIT(loop, account_room(other, ACCOUNT_ANSWERS) > 0);
    rpc_stream_hold(stream, false);
    ECHO_WAIT(loop, stalled->closed);
    cr_assert_eq(stalled->code, RPC_RESOURCE_EXHAUSTED, "%s", (const char *)stalled->text.data);
    cr_assert_not(idle->closed);
}

/* The loop does not turn in between, so the answer is not read. */
Test(rpc_admission, an_unread_answer_is_charged_and_cancelled_when_memory_is_short) {
    static uint8_t large[8 * RPC_WINDOW_BYTES];
    start("router", "user:ada");
    const struct echo_answer *call = call_hanging();
    struct account *account = rpc_call_account(hanging);
    account_charge(account, ACCOUNT_ANSWERS,
                   account_room(account, ACCOUNT_ANSWERS) - sizeof(large));
    rpc_call_reply(hanging, slice_make(large, sizeof(large)));
    hanging = NULL;
    CONTAINER_OF(server->unread.next, struct rpc_unread_answer, node)->since_us -=
        RPC_UNREAD_PATIENCE_US;
    rpc_server_bound_unread(server);
    ECHO_WAIT(loop, call->done && client_share_view(server->config.share).used_bytes == 0);
    cr_assert_eq(call->code, RPC_CANCELLED, "%s", (const char *)call->text.data);
}

/* The loop does not turn in between, so the stream stays as behind a blocked socket. */
Test(rpc_admission, a_connection_is_closed_when_cancelling_has_freed_nothing) {
    start("router", "user:ada");
    const struct echo_answer *neighbour = open_stream(client, ECHO_STREAM, 0);
    (void)open_stream(client, ECHO_STREAM, 0);
    rpc_stream_cut(taken, RPC_RESOURCE_EXHAUSTED, "unread");
    taken->cut_us = rpc_loop_now_us(loop) - RPC_UNREAD_PATIENCE_US;
    rpc_server_bound_unread(server);
    ECHO_WAIT(loop, neighbour->closed);
    cr_assert_eq(neighbour->code, RPC_UNAVAILABLE);
}

Test(rpc_admission, users_are_refused_while_clients_hold_twice_their_share) {
    start("router", "user:ada");
    const struct echo_answer *idle = open_stream(client, ECHO_STREAM, 0);
    struct account *account = rpc_stream_account(taken);
    size_t bytes = RPC_OVERDRAFT_FACTOR * (size_t)RPC_SERVER_CLIENT_BYTES_DEFAULT;
    account_charge(account, ACCOUNT_ANSWERS, bytes);
    rpc_server_bound_unread(server);
    cr_assert_eq(open_stream(client, ECHO_STREAM, 0)->code, RPC_RESOURCE_EXHAUSTED);
    account_release(account, ACCOUNT_ANSWERS, bytes);
    rpc_server_bound_unread(server);
    cr_assert(open_stream(client, ECHO_STREAM, 0)->opened && !idle->closed);
}
