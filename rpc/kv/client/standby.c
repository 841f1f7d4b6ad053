/* Asks both clusters for their roles, in rounds, and publishes the address that the client uses.
 *
 * 1. One question is under way at most. A round hears the cluster in use first, then the other.
 * 2. `promoted_at` never falls, so the client never returns to a cluster of an earlier promotion.
 * 3. The patience for an answer stays between PERIOD_US and PATIENCE_US_MAX. It follows how long
 *    that cluster takes, since a question that runs out of time costs a new connection. */
#include "rpc/kv/client/standby.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/kv/kv_messages.h"
#include "rpc/link/failover.h"
#include "rpc/security/tls/tls.h"

#define PERIOD_US 1000000U /* between rounds, and at first for each answer */
#define PATIENCE_US_MAX 8000000U
#define FIRST_ROUND_US 1500000U
#define FIRST_CHOICE_US 10000000U

struct role {
    bool has_answered, is_unproven, has_switched;
    uint64_t promoted_at;
    bool is_drill;
};

/* A round asks the cluster in use, and then the other one. */
struct kv_standby {
    struct rpc_loop *loop;
    struct rpc_loop *_Atomic owner; /* NULL until the client has begun */
    struct rpc_task *moved;
    struct rpc_timer timer;
    const char *addresses[2];
    struct rpc_failover *clusters[2];
    const char *_Atomic current;
    unsigned used;          /* index of the client's cluster */
    uint64_t promoted_at;   /* of that cluster, as last heard */
    bool has_doubt;         /* the other one may be the primary instead */
    bool is_other_harmless; /* it has last said that it was never promoted */
    struct role own;        /* in this round */
    bool is_own_drill;      /* as the cluster in use has last said */
    uint64_t patience_us[2];
    uint64_t asked_us; /* when the last question was sent */
    bool is_asking;    /* a question is under way */
    bool asks_other;   /* that question, or the next, goes to the cluster that is not in use */
    bool has_asked;    /* a whole round is over */
    bool has_chosen;   /* an address has been published */
    bool closing;
};

static unsigned asked_idx(const struct kv_standby *standby) {
    return standby->asks_other ? !standby->used : standby->used;
}

static struct rpc_failover *asked(const struct kv_standby *standby) {
    return standby->clusters[asked_idx(standby)];
}

/* Twice as long as the last question took. It falls only slowly. */
static void adapt_patience(struct kv_standby *standby) {
    uint64_t *patience_us = &standby->patience_us[asked_idx(standby)];
    const uint64_t took_us = rpc_loop_now_us(standby->loop) - standby->asked_us;
    const uint64_t least_us = max_u64(*patience_us * 7 / 8, PERIOD_US);
    *patience_us = min_u64(max_u64(2 * took_us, least_us), PATIENCE_US_MAX);
}

static void publish(struct kv_standby *standby) {
    const char *current =
        standby->has_doubt ? RPC_NO_PRIMARY_ADDRESS : standby->addresses[standby->used];
    standby->has_chosen |= !standby->has_doubt;
    const char *before = atomic_exchange(&standby->current, current);
    if (strcmp(before, current) != 0 && standby->owner)
        rpc_loop_post(standby->owner, standby->moved);
}

static void hear_own(struct kv_standby *standby, struct role own) {
    standby->own = own;
    standby->promoted_at = max_u64(standby->promoted_at, own.promoted_at);
    if (own.has_answered && !own.is_unproven) standby->has_doubt = false;
    if (own.has_answered) standby->is_own_drill = own.is_drill;
    if (own.is_drill || (own.is_unproven && !standby->is_other_harmless)) standby->has_doubt = true;
}

static void hear_other(struct kv_standby *standby, struct role other) {
    const bool is_newer = other.promoted_at > standby->promoted_at;
    standby->is_other_harmless = other.has_answered && other.promoted_at == 0;
    if (other.has_switched && is_newer) {
        standby->used = !standby->used;
        standby->promoted_at = other.promoted_at;
        standby->has_doubt = standby->is_own_drill = false;
    } else if (standby->is_other_harmless) {
        standby->has_doubt = standby->is_own_drill;
    } else if (standby->own.is_unproven || (!standby->own.has_answered && is_newer)) {
        standby->has_doubt = true; /* a silent one may come back emptied */
    }
    standby->has_asked = true;
}

static void hear(struct kv_standby *standby, struct role role) {
    const uint64_t promoted_before = standby->promoted_at;
    if (standby->asks_other)
        hear_other(standby, role);
    else
        hear_own(standby, role);
    ASSERT_CMP(standby->promoted_at, >=, promoted_before); /* invariant 2 */
    publish(standby);
    standby->asks_other = !standby->asks_other;
    rpc_timer_start(standby->loop, &standby->timer,
                    standby->asks_other ? 0 : rpc_loop_now_us(standby->loop) + PERIOD_US);
}

/* A cluster that refuses this client, or is too old to be asked, tells its calls so itself. */
static bool is_refusal(const struct rpc_status *status) {
    return status->code == RPC_UNIMPLEMENTED || status->code == RPC_UNAUTHENTICATED ||
           status->code == RPC_PERMISSION_DENIED;
}

static void on_answer(void *ctx, const struct rpc_status *ended, struct slice bytes) {
    struct kv_standby *standby = ctx;
    if (standby->closing) return;
    ASSERT(standby->is_asking); /* invariant 1 */
    standby->is_asking = false;
    adapt_patience(standby);
    struct rpc_status status = *ended;
    struct arena arena = {.block_bytes = 256};
    const Flotilla__V1__RoleResponse *role =
        rpc_response_unpack(&status, &arena, &flotilla__v1__role_response__descriptor, bytes);
    if (role) {
        rpc_failover_taken(asked(standby));
        hear(standby,
             (struct role){true, role->unproven, role->switched, role->promoted_at, role->drill});
    } else if (rpc_failover_end(asked(standby), &status) == RPC_FAILOVER_NEXT) {
        rpc_timer_start(standby->loop, &standby->timer, 0);
    } else {
        hear(standby, (struct role){.has_answered = !standby->asks_other && is_refusal(&status)});
    }
    arena_done(&arena);
}

static void ask(struct rpc_timer *timer) {
    struct kv_standby *standby = CONTAINER_OF(timer, struct kv_standby, timer);
    const struct rpc_call_options options = {.timeout_us = standby->patience_us[asked_idx(standby)],
                                             .unexplained = true};
    ASSERT(!standby->is_asking); /* invariant 1 */
    standby->is_asking = true;
    standby->asked_us = rpc_loop_now_us(standby->loop);
    rpc_client_call(rpc_failover_begin(asked(standby)), KV_METHOD("Role"), SLICE_EMPTY, &options,
                    on_answer, standby);
}

struct kv_standby *kv_standby_new(const char *const addresses[2], bool needs_choice,
                                  struct rpc_loop *owner, struct rpc_task *moved) {
    struct kv_standby *standby = MEMORY_NEW(struct kv_standby);
    *standby = (struct kv_standby){.loop = rpc_loop_new(),
                                   .moved = moved,
                                   .timer.fire = ask,
                                   .current = RPC_NO_PRIMARY_ADDRESS,
                                   .has_doubt = true,
                                   .patience_us = {PERIOD_US, PERIOD_US}};
    rpc_loop_take_tls(standby->loop, rpc_tls_copy(rpc_loop_tls(owner)));
    for (unsigned i = 0; i < 2; i++) {
        standby->addresses[i] = addresses[i];
        standby->clusters[i] = rpc_failover_new(standby->loop, addresses[i], "a router or a node");
    }
    ask(&standby->timer);
    (void)rpc_loop_run_until(standby->loop, &standby->has_asked, FIRST_ROUND_US); /* it goes on */
    if (needs_choice)
        (void)rpc_loop_run_until(standby->loop, &standby->has_chosen, FIRST_CHOICE_US);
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
    return standby->current;
}
