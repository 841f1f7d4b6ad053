#include "rpc/security/policy_source.h"

#include "base/access/access_change.h"
#include "base/access/access_rows.h"
#include "base/memory.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/tls/tls.h"

/* The server's policy without its salts. */
struct edition {
    struct buf bytes;
    uint64_t checksum;
};

struct policy_source {
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct placement_driver *driver;
    const struct clock *clock;
    struct rpc_turn_hook hook;
    struct edition full, released; /* the second is for routers of release 0.2.0 */
    struct arena arena;            /* of the request at hand */
    struct login_service *logins;  /* both NULL without TLS */
    struct password_checker *checker;
};

static void publish(struct policy_source *source, struct access_policy *policy) {
    rpc_server_set_policy(source->server, policy);
    buf_clear(&source->full.bytes);
    access_policy_encode_public(&source->full.bytes, policy);
    source->full.checksum = checksum64(slice_from_buf(&source->full.bytes));
    buf_clear(&source->released.bytes);
    access_policy_encode_released(&source->released.bytes, policy);
    source->released.checksum = checksum64(slice_from_buf(&source->released.bytes));
}

/* After the driver's turn, so before any call sees what it has applied. */
static void follow_driver(struct rpc_turn_hook *hook) {
    struct policy_source *source = CONTAINER_OF(hook, struct policy_source, hook);
    struct access_policy *policy = placement_driver_policy(source->driver);
    if (policy && policy != rpc_server_policy(source->server)) publish(source, policy);
}

/* Only under the leader's lease: a member that lags would give back what was revoked. */
static void reply_policy(struct policy_source *source, struct rpc_call *call,
                         const Flotilla__V1__GetPolicyRequest *request) {
    Flotilla__V1__GetPolicyResponse response = FLOTILLA__V1__GET_POLICY_RESPONSE__INIT;
    bool current = placement_driver_is_current(source->driver, clock_monotonic_us(source->clock));
    response.outcome = placement_outcome_of(
        &source->arena, source->driver, current ? STATUS_OK : STATUS_NOT_LEADER,
        current ? SLICE_EMPTY : placement_driver_not_leader_text(source->driver), 0);
    const struct edition *edition = rpc_call_is_released(call) ? &source->released : &source->full;
    if (current && request->checksum != edition->checksum)
        response.policy = rpc_bytes_from_slice(slice_from_buf(&edition->bytes));
    rpc_call_reply_message(call, &response.base);
}

static void serve_policy(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct policy_source *source = ctx;
    const Flotilla__V1__GetPolicyRequest *request =
        rpc_call_unpack(call, &source->arena, &flotilla__v1__get_policy_request__descriptor, bytes);
    if (request) reply_policy(source, call, request);
}

/* Any member may: a token for an outdated password is void wherever the new one is known. */
static void check_password(void *ctx, struct login_attempt *attempt) {
    struct policy_source *source = ctx;
    password_checker_submit(source->checker, rpc_server_policy(source->server), attempt);
}

struct policy_source *policy_source_new(struct rpc_loop *loop, struct rpc_server *server,
                                        struct placement_driver *driver, const struct clock *clock,
                                        uint32_t token_lifetime_s) {
    static const struct rpc_method method = {
        RPC_METHOD(PLACEMENT_METHOD("GetPolicy"), RPC_ROLE_ROUTER), .unary = serve_policy};
    struct policy_source *source = MEMORY_NEW(struct policy_source);
    *source =
        (struct policy_source){.loop = loop, .server = server, .driver = driver, .clock = clock};
    struct access_policy *built_in = access_policy_new();
    publish(source, built_in);
    access_policy_unref(built_in);
    follow_driver(&source->hook);
    source->hook.end_of_turn = follow_driver;
    rpc_loop_add_last_hook(loop, &source->hook);
    rpc_server_add(server, &method, 1, source);
    if (!rpc_loop_tls(loop)) return source;
    source->checker = password_checker_new(loop, token_lifetime_s);
    source->logins = login_service_new(loop, server, check_password, source);
    login_service_serve_forwarded(source->logins);
    return source;
}

void policy_source_free(struct policy_source *source) {
    if (!source) return;
    if (source->checker) password_checker_free(source->checker);
    if (source->logins) login_service_free(source->logins);
    rpc_loop_remove_hook(source->loop, &source->hook);
    buf_done(&source->full.bytes);
    buf_done(&source->released.bytes);
    arena_done(&source->arena);
    memory_free(source);
}
