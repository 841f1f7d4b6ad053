#include "rpc/kv/client/joiner.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/kv/client/internal.h"
#include "rpc/link/address_list.h"

/* A larger request gains little, and would delay those behind it. */
#define REQUEST_BYTES_MAX 16384U

struct kv_joiner {
    struct rpc_loop *loop;
    struct rpc_unary_caller *caller;
    struct rpc_address_list addresses;
    struct kv_client **pipes; /* for each address; NULL until two attempts have met there */
    struct rpc_timer turn_timer;
};

static void on_turn(struct rpc_timer *timer) {
    /* The pipes send at the end of this turn. */
}

static bool join(void *ctx, const struct rpc_unary_attempt *attempt) {
    struct kv_joiner *joiner = ctx;
    ASSERT_CMP(attempt->server, <, joiner->addresses.count);
    struct kv_client **pipe = &joiner->pipes[attempt->server];
    if (attempt->request.len > REQUEST_BYTES_MAX) return false;
    if (!*pipe && !attempt->is_alone) {
        /* Only a pipe that asks for hints hears that its server is leaving. */
        const struct kv_client_config config = {.address = joiner->addresses.items[attempt->server],
                                                .hints = RPC_HINTS_ADVERTISED};
        *pipe = kv_client_new(joiner->loop, &config);
    }
    if (!*pipe || !kv_client_submit_unary(*pipe, attempt)) return false;
    rpc_timer_start(joiner->loop, &joiner->turn_timer, rpc_loop_now_us(joiner->loop));
    return true;
}

struct kv_joiner *kv_joiner_new(struct rpc_loop *loop, struct rpc_unary_caller *caller,
                                const char *addresses) {
    struct kv_joiner *joiner = MEMORY_NEW(struct kv_joiner);
    *joiner = (struct kv_joiner){.loop = loop, .caller = caller, .turn_timer.fire = on_turn};
    rpc_address_list_init(&joiner->addresses, addresses);
    joiner->pipes = memory_zalloc(joiner->addresses.count * sizeof(struct kv_client *));
    rpc_unary_caller_set_join(caller, join, joiner);
    return joiner;
}

void kv_joiner_free(struct kv_joiner *joiner) {
    if (!joiner) return;
    rpc_unary_caller_set_join(joiner->caller, NULL, NULL);
    for (uint32_t i = 0; i < joiner->addresses.count; i++)
        kv_client_free(joiner->pipes[i]);
    rpc_timer_stop(joiner->loop, &joiner->turn_timer);
    rpc_address_list_done(&joiner->addresses);
    memory_free(joiner->pipes);
    memory_free(joiner);
}
