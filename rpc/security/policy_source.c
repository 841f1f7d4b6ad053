#include "rpc/security/policy_source.h"

#include "base/access/access_change.h"
#include "base/access/access_parts.h"
#include "base/memory.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/tls/tls.h"

struct policy_source {
    struct rpc_loop *loop;
    struct rpc_server *server;
    struct placement_driver *driver;
    const struct clock *clock;
    struct rpc_turn_hook hook;
    struct retired_nodes retired; /* as the server has them */
    uint64_t retired_version, retired_checksum;
    struct arena arena;           /* of the request at hand */
    struct login_service *logins; /* both NULL without TLS */
    struct password_checker *checker;
};

/* A router that is too old for the present policy would keep its last one after an error, and miss
 * revocations. So it gets one without users, whole: it then serves only root's certificate. */
static void add_root_alone(struct buf *bytes, Flotilla__V1__GetPolicyResponse *response) {
    const struct access_row root = {.kind = ACCESS_ROW_USER, .name = SLICE_LITERAL(ACCESS_ROOT)};
    encode_u8(bytes, ACCESS_POLICY_VERSION);
    access_row_encode(bytes, &root);
    response->policy = rpc_bytes_from_slice(slice_from_buf(bytes));
}

static void add_page(const struct access_policy *policy,
                     const Flotilla__V1__GetPolicyRequest *request, struct buf *page,
                     Flotilla__V1__GetPolicyResponse *response) {
    response->revision = access_policy_summary(policy).revision;
    response->checksum = access_policy_summary(policy).checksum;
    if (request->checksum == response->checksum) return;
    uint32_t part = access_next_part(policy, request->first_part, request->since);
    while (part < ACCESS_PARTS && page->len < ACCESS_PAGE_BYTES) {
        access_part_encode(page, policy, part, false);
        part = access_next_part(policy, part + 1, request->since);
    }
    response->next_part = part % ACCESS_PARTS;
    response->policy = rpc_bytes_from_slice(slice_from_buf(page));
}

static void add_retired(struct policy_source *source, Flotilla__V1__GetPolicyResponse *response) {
    const uint32_t count = source->retired.count;
    Flotilla__V1__RetiredNode *nodes =
        ARENA_NEW_ARRAY(&source->arena, Flotilla__V1__RetiredNode, count);
    response->retired = ARENA_NEW_ARRAY(&source->arena, Flotilla__V1__RetiredNode *, count);
    response->n_retired = count;
    for (uint32_t i = 0; i < count; i++) {
        flotilla__v1__retired_node__init(&nodes[i]);
        nodes[i].name_hash = source->retired.items[i].name_hash;
        nodes[i].issued_s = source->retired.items[i].issued_s;
        response->retired[i] = &nodes[i];
    }
}

/* After the driver's turn, so before any call sees what it has applied. */
static void follow_driver(struct rpc_turn_hook *hook) {
    struct policy_source *source = CONTAINER_OF(hook, struct policy_source, hook);
    struct access_policy *policy = placement_driver_policy(source->driver);
    if (policy && policy != rpc_server_policy(source->server))
        rpc_server_set_policy(source->server, policy);
    if (!placement_driver_retired(source->driver, &source->retired_version, &source->retired))
        return;
    source->retired_checksum = retired_nodes_checksum(&source->retired);
    rpc_server_set_retired(source->server, &source->retired);
}

/* Only under the leader's lease: a member that lags would give back what was revoked. */
static void reply_policy(struct policy_source *source, struct rpc_call *call,
                         const Flotilla__V1__GetPolicyRequest *request) {
    Flotilla__V1__GetPolicyResponse response = FLOTILLA__V1__GET_POLICY_RESPONSE__INIT;
    bool current = placement_driver_is_current(source->driver, clock_monotonic_us(source->clock));
    response.outcome = placement_outcome_of(
        &source->arena, source->driver, current ? STATUS_OK : STATUS_NOT_LEADER,
        current ? SLICE_EMPTY : placement_driver_not_leader_text(source->driver), 0);
    struct buf page = {0};
    /* Release 0.7.0 begins with a request that has neither field. */
    response.has_parts = request->knows_ledgers || !request->in_parts;
    response.knows_ledgers = true;
    response.retired_checksum = source->retired_checksum;
    if (current && request->wants_retired) add_retired(source, &response);
    if (current && request->knows_ledgers)
        add_page(rpc_server_policy(source->server), request, &page, &response);
    else if (current)
        add_root_alone(&page, &response);
    rpc_call_reply_message(call, &response.base);
    buf_done(&page);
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
    rpc_server_set_policy(server, built_in);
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
    arena_done(&source->arena);
    retired_nodes_done(&source->retired);
    memory_free(source);
}
