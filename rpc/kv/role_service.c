/* KeyValue.Role: tells clients whether the cluster has taken over in a planned switch. Each client
 * asks every second, so all callers share one question to placement, and its answer is kept. */
#include "base/memory.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/kv/service_internal.h"
#include "rpc/placement/placement_client.h"

#define KEPT_US 250000U

struct role_service {
    struct rpc_loop *loop;
    struct placement_client *placement;
    Flotilla__V1__RoleResponse answer;
    struct arena arena;
    uint64_t kept_until_us;
    struct rpc_call **waiting; /* for the question under way; the server bounds its calls */
    size_t waiting_count, waiting_cap;
};

/* A standby needs a continuous backup, so a primary that has one has such a hold. Its role
 * also keeps a backup's id when the hold is gone. */
static bool is_unproven(const struct control_reply *reply) {
    return reply->status == STATUS_OK && reply->role.role == CLUSTER_PRIMARY &&
           reply->role.backup_id == 0 && reply->hold_count == 0 && !reply->facts.restoring;
}

static void on_role(void *ctx, const struct control_reply *reply) {
    struct role_service *service = ctx;
    const bool is_known = reply->status == STATUS_OK;
    service->answer.drill = reply->facts.restore_id == CONTROL_RESTORE_DRILL;
    service->answer.promoted_at = service->answer.drill ? 0 : reply->role.promoted_ts;
    service->answer.switched = reply->role.role == CLUSTER_PRIMARY && reply->role.is_planned;
    service->answer.unproven = service->answer.drill || is_unproven(reply);
    service->answer.cluster_version = reply->facts.cluster_version;
    service->answer.reached = reply->facts.now_ts;
    if (is_known) service->kept_until_us = rpc_loop_now_us(service->loop) + KEPT_US;
    while (service->waiting_count > 0) {
        struct rpc_call *call = service->waiting[--service->waiting_count];
        if (is_known)
            rpc_call_reply_message(call, &service->answer.base);
        else
            rpc_call_fail(call, RPC_UNAVAILABLE,
                          "placement has not reported the cluster's role yet");
    }
}

static void serve(void *ctx, struct rpc_call *call, struct slice request) {
    static const struct control_request question = {.op = CONTROL_ROLE};
    struct role_service *service = ctx;
    if (!rpc_call_unpack(call, &service->arena, &flotilla__v1__role_request__descriptor, request))
        return;
    if (rpc_loop_now_us(service->loop) < service->kept_until_us) {
        rpc_call_reply_message(call, &service->answer.base);
        return;
    }
    MEMORY_RESERVE(service->waiting, service->waiting_cap, service->waiting_count + 1);
    service->waiting[service->waiting_count++] = call;
    if (service->waiting_count == 1)
        placement_client_control(service->placement, &question, on_role, service);
}

struct role_service *role_service_new(const struct kv_backend *backend,
                                      struct placement_client *placement) {
    static const struct rpc_method method = {RPC_METHOD(KV_METHOD("Role"), RPC_ROLE_ANYONE),
                                             .unary = serve, .bytes_max = 64};
    struct role_service *service = MEMORY_NEW(struct role_service);
    *service = (struct role_service){backend->loop, placement, FLOTILLA__V1__ROLE_RESPONSE__INIT};
    rpc_server_add(backend->server, &method, 1, service);
    return service;
}

void role_service_free(struct role_service *service) {
    if (!service) return;
    arena_done(&service->arena);
    memory_free(service->waiting);
    memory_free(service);
}
