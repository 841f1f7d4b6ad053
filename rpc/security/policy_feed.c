#include "rpc/security/policy_feed.h"

#include "base/access/access_parts.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/metrics.h"
#include "rpc/placement/placement_client_internal.h"
#include "rpc/security/login/login_service.h"
#include "rpc/security/tls/tls.h"

#define POLL_US 200000u
#define LOGIN_TIMEOUT_US_MIN 1000000U
#define STALE_WARNING_US (10u * 1000u * 1000u)

/* A pass fetches, in pages, the parts that have changed after the revision `since`. */
struct pass {
    struct access_policy *draft; /* counted; the policy at `since`, and the pages so far */
    uint64_t since;
    uint64_t begun_revision; /* placement's at the first page */
    uint32_t next_part;
};

struct policy_feed {
    struct rpc_loop *loop;
    struct rpc_server *server;
    /* Its own, so that strangers' logins never share a connection with heartbeats. */
    struct placement_client *placement;
    struct login_service *logins;
    struct rpc_timer timer;
    uint64_t confirmed_us; /* when placement last confirmed the server's policy */
    bool warned;           /* that this is long ago */
    struct pass pass;
    uint64_t retired_checksum; /* of the server's retired nodes */
    bool wants_retired;        /* placement's are others */
};

/* ---- the policy ---- */

/* The server gets only a draft with placement's checksum, never a mixture of two policies.
 * BUSY: more is to be fetched. */
static enum status take_page(struct policy_feed *feed,
                             const Flotilla__V1__GetPolicyResponse *response) {
    struct pass *pass = &feed->pass;
    bool is_first = pass->next_part == 0;
    enum status status = access_parts_decode(rpc_slice_from_bytes(response->policy), &pass->draft);
    if (is_first) pass->begun_revision = response->revision;
    pass->next_part = response->next_part;
    if (!status && pass->next_part > 0) return STATUS_BUSY;
    if (!status && access_policy_summary(pass->draft).checksum == response->checksum) {
        pass->since = response->revision;
        if (pass->draft != rpc_server_policy(feed->server))
            rpc_server_set_policy(feed->server, pass->draft);
        return STATUS_OK;
    }
    if (!status && !is_first) { /* the policy has changed between the pages */
        pass->since = pass->begun_revision;
        return STATUS_BUSY;
    }
    /* After a restore, the revisions are those of another history. */
    status = status || pass->since == 0 ? STATUS_CORRUPTION : STATUS_BUSY;
    access_policy_unref(pass->draft);
    *pass = (struct pass){0};
    return status;
}

/* BUSY: they have changed, and are yet to be fetched. */
static enum status take_retired(struct policy_feed *feed,
                                const Flotilla__V1__GetPolicyResponse *response) {
    feed->wants_retired = response->retired_checksum != feed->retired_checksum;
    if (!feed->wants_retired) return STATUS_OK;
    if (response->retired_checksum != 0 && response->n_retired == 0) return STATUS_BUSY;
    struct retired_nodes retired = {0};
    for (size_t i = 0; i < response->n_retired; i++)
        retired_nodes_add(&retired, (struct retired_node){response->retired[i]->name_hash,
                                                          response->retired[i]->issued_s});
    rpc_server_set_retired(feed->server, &retired);
    retired_nodes_done(&retired);
    feed->retired_checksum = response->retired_checksum;
    feed->wants_retired = false;
    return STATUS_OK;
}

static enum status install(struct policy_feed *feed,
                           const Flotilla__V1__GetPolicyResponse *response) {
    if (!response->has_parts) return STATUS_UNSUPPORTED; /* the cluster is too old */
    const enum status of_retired = take_retired(feed, response);
    const enum status of_policy = take_page(feed, response);
    return of_policy ? of_policy : of_retired;
}

/* `fetching`: the next request follows at once. */
static void end_poll(struct policy_feed *feed, enum status status, bool fetching) {
    uint64_t now_us = rpc_loop_now_us(feed->loop);
    if (status == STATUS_OK) feed->confirmed_us = now_us;
    if (status != STATUS_OK && !fetching) feed->wants_retired = false;
    bool stale = now_us - feed->confirmed_us > STALE_WARNING_US;
    if (stale && !feed->warned)
        log_warn("policy_stale",
                 "placement=\"%s\" effect=\"changes of users and roles do not reach this server\"",
                 status_text(status));
    feed->warned = stale;
    metric_set(&metric_rpc_policy_age_ms, (int64_t)((now_us - feed->confirmed_us) / 1000));
    rpc_timer_start(feed->loop, &feed->timer, now_us + (fetching ? 0 : POLL_US));
}

static enum placement_verdict on_policy(void *ctx, enum status status, struct slice text,
                                        struct slice bytes, bool last) {
    struct arena arena = {.block_bytes = 1024};
    ProtobufCMessage *response = NULL;
    if (!status)
        status = placement_client_read(&arena, &flotilla__v1__get_policy_response__descriptor,
                                       bytes, &response, &text);
    bool answered = status == STATUS_OK;
    if (answered) status = install(ctx, (const void *)response);
    arena_done(&arena);
    if (answered || last) end_poll(ctx, status, answered && status == STATUS_BUSY);
    return answered ? PLACEMENT_DONE : PLACEMENT_NEXT;
}

/* One call at a time, so that an older answer never follows a newer one. */
static void poll_placement(struct rpc_timer *timer) {
    struct policy_feed *feed = CONTAINER_OF(timer, struct policy_feed, timer);
    Flotilla__V1__GetPolicyRequest request = FLOTILLA__V1__GET_POLICY_REQUEST__INIT;
    request.in_parts = request.knows_ledgers = true;
    request.checksum = access_policy_summary(feed->pass.draft).checksum;
    request.since = feed->pass.since;
    request.first_part = feed->pass.next_part;
    request.wants_retired = feed->wants_retired;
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
    /* Placement begins no hash that the client would not wait for. */
    const uint64_t left_us = max_u64(rpc_call_timeout_us(attempt->call), LOGIN_TIMEOUT_US_MIN);
    const struct rpc_call_options options = {.timeout_us =
                                                 min_u64(left_us, (uint64_t)LOGIN_TIMEOUT_US)};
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
    access_policy_unref(feed->pass.draft);
    memory_free(feed);
}
