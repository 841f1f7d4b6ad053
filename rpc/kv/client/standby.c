#include "rpc/kv/client/standby.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/link/failover.h"
#include "rpc/security/tls/tls.h"

#define PERIOD_US 1000000U /* between rounds, and for each answer */
#define FIRST_ROUND_US 1500000U

struct kv_standby {
    struct rpc_loop *loop, *owner; /* `owner` is NULL until the client has begun */
    struct rpc_task *moved;
    struct rpc_timer timer;
    const char *addresses[2];
    struct rpc_failover *clusters[2];
    _Atomic unsigned used; /* index of the client's cluster */
    uint64_t promoted_at;  /* of that cluster, as last heard */
    uint64_t offered_at;   /* that of the other, while the one in use is asked; otherwise 0 */
    bool has_asked, closing;
};

static struct rpc_failover *asked(const struct kv_standby *standby) {
    return standby->clusters[standby->offered_at > 0 ? standby->used : !standby->used];
}

/* A cluster that does not answer counts as never promoted. */
static void hear(struct kv_standby *standby, const Flotilla__V1__RoleResponse *role) {
    if (standby->offered_at > 0 && role)
        standby->promoted_at = max_u64(standby->promoted_at, role->promoted_at);
    if (standby->offered_at > standby->promoted_at) {
        standby->promoted_at = standby->offered_at;
        standby->used = !standby->used;
        if (standby->owner) rpc_loop_post(standby->owner, standby->moved);
    }
    const bool is_offer = role && role->switched && role->promoted_at > standby->promoted_at;
    standby->offered_at = is_offer ? role->promoted_at : 0;
    standby->has_asked = !is_offer;
    rpc_timer_start(standby->loop, &standby->timer,
                    is_offer ? 0 : rpc_loop_now_us(standby->loop) + PERIOD_US);
}

static void on_answer(void *ctx, const struct rpc_status *ended, struct slice bytes) {
    struct kv_standby *standby = ctx;
    if (standby->closing) return;
    struct rpc_status status = *ended;
    struct arena arena = {.block_bytes = 256};
    const Flotilla__V1__RoleResponse *role =
        rpc_response_unpack(&status, &arena, &flotilla__v1__role_response__descriptor, bytes);
    if (role) rpc_failover_taken(asked(standby));
    if (!role && rpc_failover_end(asked(standby), &status) == RPC_FAILOVER_NEXT)
        rpc_timer_start(standby->loop, &standby->timer, 0);
    else
        hear(standby, role);
    arena_done(&arena);
}

static void ask(struct rpc_timer *timer) {
    struct kv_standby *standby = CONTAINER_OF(timer, struct kv_standby, timer);
    const struct rpc_call_options options = {.timeout_us = PERIOD_US, .unexplained = true};
    rpc_client_call(rpc_failover_begin(asked(standby)), KV_METHOD("Role"), SLICE_EMPTY, &options,
                    on_answer, standby);
}

struct kv_standby *kv_standby_new(const char *const addresses[2], struct rpc_loop *owner,
                                  struct rpc_task *moved) {
    struct kv_standby *standby = MEMORY_NEW(struct kv_standby);
    *standby = (struct kv_standby){.loop = rpc_loop_new(), .moved = moved, .timer.fire = ask};
    rpc_loop_take_tls(standby->loop, rpc_tls_copy(rpc_loop_tls(owner)));
    for (unsigned i = 0; i < 2; i++) {
        standby->addresses[i] = addresses[i];
        standby->clusters[i] = rpc_failover_new(standby->loop, addresses[i], "a router or a node");
    }
    ask(&standby->timer);
    (void)rpc_loop_run_until(standby->loop, &standby->has_asked, FIRST_ROUND_US); /* it goes on */
    standby->owner = owner;
    rpc_loop_spawn_without_signals(standby->loop);
    return standby;
}

void kv_standby_free(struct kv_standby *standby) {
    if (!standby) return;
    rpc_loop_join(standby->loop);
    standby->closing = true;
    rpc_failover_free(standby->clusters[0]);
    rpc_failover_free(standby->clusters[1]);
    rpc_timer_stop(standby->loop, &standby->timer);
    rpc_loop_free(standby->loop);
    memory_free(standby);
}

const char *kv_standby_current(const struct kv_standby *standby) {
    return standby->addresses[standby->used];
}
