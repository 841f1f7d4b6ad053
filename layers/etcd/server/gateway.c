#include "layers/etcd/server/gateway.h"

#include "base/log.h"
#include "base/memory.h"
#include "layers/etcd/kv/counts.h"
#include "layers/etcd/server/answers.h"
#include "layers/etcd/server/call.h"
#include "layers/etcd/server/keep_alive.h"
#include "layers/etcd/server/members.h"
#include "layers/etcd/server/watch.h"

/* By these texts a client knows that it has to log in, or to log in again. */
static enum rpc_code reword(enum rpc_code code, bool has_token, bool anonymous, struct buf *text) {
    if (code != RPC_UNAUTHENTICATED || (!has_token && !anonymous)) return code;
    buf_assign(text, slice_from_text(has_token ? "etcdserver: invalid auth token"
                                               : "etcdserver: user name is empty"));
    return has_token ? RPC_UNAUTHENTICATED : RPC_INVALID_ARGUMENT;
}

/* What every loop has. */
static struct gateway *new_on_server(const struct gateway_config *config,
                                     struct rpc_server *server) {
    struct gateway *gateway = MEMORY_NEW(struct gateway);
    gateway->config = *config;
    gateway->backend =
        (struct kv_backend){.loop = config->loop, .server = server, .router = config->router};
    prng_init(&gateway->prng, prng_seed_from_system());
    if (config->logins) gateway->tokens = login_tokens_new(server);
    gateway->counts = etcd_counts_new();
    list_init(&gateway->pauses);
    gateway_serve_election(gateway);
    gateway_serve_kv(gateway);
    gateway_serve_lease(gateway);
    gateway->keepers = gateway_keepers_new(gateway);
    gateway->watches = gateway_watches_new(gateway);
    return gateway;
}

struct gateway *gateway_new(const struct gateway_config *config) {
    static const struct rpc_dialect dialect = {
        .token_key = "token",
        .no_method = "this is Flotilla's port for etcd's clients, which lacks it; manage users and "
                     "members with `flotilla admin`, at the servers' own ports",
        .reword = reword};
    const struct rpc_server_config server_config = {.listen = config->listen,
                                                    .share =
                                                        rpc_server_client_share(config->native),
                                                    .answer_bytes_max = GATEWAY_ANSWER_BYTES_MAX,
                                                    .dialect = &dialect};
    struct rpc_server *server = rpc_server_new(config->loop, &server_config);
    rpc_server_lend_policy(config->native, server);
    struct gateway *gateway = new_on_server(config, server);
    gateway_serve_auth(gateway);
    gateway_serve_cluster(gateway);
    gateway->members = gateway_members_new(gateway);
    return gateway;
}

struct gateway *gateway_new_branch(struct gateway *first, struct rpc_loop *loop,
                                   struct router *router) {
    struct gateway_config config = first->config;
    config.loop = loop;
    config.router = router;
    config.runtime = NULL;
    struct gateway *branch =
        new_on_server(&config, rpc_server_new_branch(first->backend.server, loop));
    branch->next_branch = first->next_branch;
    first->next_branch = branch;
    return branch;
}

static void each_branch(struct gateway *first, void (*run)(void *branch)) {
    for (struct gateway *branch = first->next_branch; branch; branch = branch->next_branch)
        rpc_loop_call_and_wait(branch->backend.loop, run, branch);
}

static void name_member(void *ctx) {
    struct gateway *gateway = ctx;
    gateway->member_id = gateway_choose_member_id(gateway);
}

enum status gateway_start(struct gateway *gateway, struct buf *error) {
    enum status status = rpc_server_start(gateway->backend.server, error);
    if (status != STATUS_OK) return status;
    rpc_server_address(gateway->backend.server, &gateway->address);
    name_member(gateway);
    each_branch(gateway, name_member);
    gateway_members_start(gateway->members);
    log_info("etcd_listening", "address=%s", buf_text(&gateway->address));
    return STATUS_OK;
}

struct rpc_server *gateway_server(const struct gateway *gateway) {
    return gateway->backend.server;
}

uint64_t gateway_own_member_id(const struct gateway *gateway) {
    return gateway->member_id;
}

void gateway_drain(struct gateway *gateway, void (*done)(void *ctx), void *ctx) {
    rpc_server_drain(gateway->backend.server, RPC_SERVER_DRAIN_US, done, ctx);
}

static void forget_server(void *ctx) {
    ((struct gateway *)ctx)->backend.server = NULL;
}

void gateway_close(struct gateway *gateway) {
    if (!gateway) return;
    gateway_members_stop(gateway->members);
    rpc_server_lend_policy(gateway->config.native, NULL);
    rpc_server_free(gateway->backend.server);
    forget_server(gateway);
    each_branch(gateway, forget_server);
}

void gateway_free(struct gateway *gateway) {
    if (!gateway) return;
    gateway_end_pauses(gateway);
    gateway_members_free(gateway->members);
    gateway_watches_free(gateway->watches);
    gateway_keepers_free(gateway->keepers);
    etcd_counts_free(gateway->counts);
    login_tokens_free(gateway->tokens);
    buf_done(&gateway->address);
    memory_free(gateway);
}
