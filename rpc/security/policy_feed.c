#include "rpc/security/policy_feed.h"

#include "base/log.h"
#include "base/memory.h"
#include "rpc/metrics.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/tls/tls.h"

#define POLL_US 200000u
#define STALE_WARNING_US (10u * 1000u * 1000u)

struct policy_feed {
    struct rpc_loop *loop;
    struct rpc_server *server;
    /* Its own, so that strangers' logins never share a connection with heartbeats. */
    struct placement_client *placement;
    struct login_service *logins;
    struct rpc_timer timer;
    uint64_t checksum;     /* of the server's policy; 0: it has none */
    uint64_t confirmed_us; /* when placement last answered */
    bool warned;           /* that this is long ago */
};

/* ---- the policy ---- */

static enum status install(struct policy_feed *feed,
                           const Flotilla__V1__GetPolicyResponse *response) {
    struct slice bytes = rpc_slice_from_bytes(response->policy);
    struct access_policy *policy;
    if (!bytes.len) return STATUS_OK;
    enum status status = access_policy_decode(bytes, &policy);
    if (status) return status;
    feed->checksum = checksum64(bytes);
    rpc_server_set_policy(feed->server, policy);
    access_policy_unref(policy);
    return STATUS_OK;
}

static void end_poll(struct policy_feed *feed, enum status status) {
    uint64_t now_us = rpc_loop_now_us(feed->loop);
    if (status == STATUS_OK) feed->confirmed_us = now_us;
    bool stale = now_us - feed->confirmed_us > STALE_WARNING_US;
    if (stale && !feed->warned)
        log_warn("policy_stale",
                 "placement=\"%s\" effect=\"changes of users and roles do not reach this server\"",
                 status_text(status));
    feed->warned = stale;
    metric_set(&metric_rpc_policy_age_ms, (int64_t)((now_us - feed->confirmed_us) / 1000));
    rpc_timer_start(feed->loop, &feed->timer, now_us + POLL_US);
}

static enum placement_verdict on_policy(void *ctx, enum status status, struct slice text,
                                        struct slice bytes, bool last) {
    struct arena arena = {.block_bytes = 1024};
    ProtobufCMessage *response = NULL;
    if (!status)
        status = placement_client_read(&arena, &flotilla__v1__get_policy_response__descriptor,
                                       bytes, &response, &text);
    if (!status) status = install(ctx, (const void *)response);
    arena_done(&arena);
    if (!status || last) end_poll(ctx, status);
    return status ? PLACEMENT_NEXT : PLACEMENT_DONE;
}

/* One call at a time, so that an older answer never follows a newer one. */
static void poll_placement(struct rpc_timer *timer) {
    struct policy_feed *feed = CONTAINER_OF(timer, struct policy_feed, timer);
    Flotilla__V1__GetPolicyRequest request = FLOTILLA__V1__GET_POLICY_REQUEST__INIT;
    request.checksum = feed->checksum;
    placement_client_call(feed->placement, PLACEMENT_METHOD("GetPolicy"), &request.base, on_policy,
                          NULL, feed);
}

/* ---- logins ---- */

static void on_login(void *attempt, const struct rpc_status *status, struct slice response) {
    bool wrong = status->code == RPC_UNAUTHENTICATED && status->reason == REASON_WRONG_LOGIN;
    if (status->code == RPC_OK)
        login_accept(attempt, response);
    else if (wrong || status->code == RPC_RESOURCE_EXHAUSTED)
        login_refuse(attempt, status->code);
    else
        login_refuse(attempt, RPC_UNAVAILABLE);
}

/* To the member that the polls have found, and never in plaintext. */
static void forward_login(void *ctx, struct login_attempt *attempt) {
    struct policy_feed *feed = ctx;
    const struct rpc_call_options options = {.timeout_us = LOGIN_TIMEOUT_US};
    Flotilla__V1__ForwardLoginRequest request = FLOTILLA__V1__FORWARD_LOGIN_REQUEST__INIT;
    request.user = attempt->user;
    request.password = rpc_bytes_from_slice(slice_from_secret(&attempt->password));
    request.address = attempt->address;
    if (rpc_tls_dials_plaintext(rpc_loop_tls(feed->loop)))
        login_refuse(attempt, RPC_UNAVAILABLE);
    else
        rpc_client_call_message(feed->placement->members[feed->placement->cursor.at],
                                PLACEMENT_METHOD("ForwardLogin"), &request.base, &options, on_login,
                                attempt);
}

/* ---- the feed ---- */

enum status policy_feed_new(struct rpc_loop *loop, struct rpc_server *server, const char *placement,
                            struct buf *error, struct policy_feed **ret_feed) {
    const struct placement_client_config config = {.loop = loop, .addresses = placement};
    struct placement_client *client;
    if (!rpc_loop_tls(loop)) {
        *ret_feed = NULL;
        return STATUS_OK;
    }
    enum status status = placement_client_new(&config, error, &client);
    if (status) return status;
    struct policy_feed *feed = MEMORY_NEW(struct policy_feed);
    *feed = (struct policy_feed){.loop = loop, .server = server, .placement = client};
    feed->logins = login_service_new(loop, server, forward_login, feed);
    feed->confirmed_us = rpc_loop_now_us(loop);
    feed->timer.fire = poll_placement;
    poll_placement(&feed->timer);
    *ret_feed = feed;
    return STATUS_OK;
}

struct placement_client *policy_feed_client(struct policy_feed *feed) {
    return feed->placement;
}

struct login_service *policy_feed_logins(struct policy_feed *feed) {
    return feed ? feed->logins : NULL;
}

void policy_feed_free(struct policy_feed *feed) {
    if (!feed) return;
    rpc_timer_stop(feed->loop, &feed->timer);
    placement_client_free(feed->placement);
    login_service_free(feed->logins);
    memory_free(feed);
}
