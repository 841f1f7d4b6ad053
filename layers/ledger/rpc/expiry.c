#include "layers/ledger/rpc/expiry.h"

#include "base/prng.h"
#include "layers/ledger/jobs/expirer.h"

static void turn(struct rpc_timer *timer) {
    struct ledger_expiry *expiry = CONTAINER_OF(timer, struct ledger_expiry, timer);
    rpc_timer_start(expiry->loop, timer, ledger_expirer_turn(expiry->expirer, expiry->store));
}

static uint64_t now_us(void *ctx) {
    const struct ledger_expiry *expiry = ctx;
    return rpc_loop_now_us(expiry->loop);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct ledger_expiry *expiry = ctx;
    router_submit(expiry->router, request, now_us(ctx), done, done_ctx);
}

void ledger_expiry_start(struct ledger_expiry *expiry, struct rpc_loop *loop, struct router *router,
                         struct range_store *store) {
    const struct router_port port = {expiry, submit, now_us};
    *expiry = (struct ledger_expiry){loop, router, store, .timer.fire = turn};
    expiry->expirer = ledger_expirer_new(&port, clock_system(), prng_seed_from_system());
    turn(&expiry->timer);
}

void ledger_expiry_stop(struct ledger_expiry *expiry) {
    if (!expiry->expirer) return;
    rpc_timer_stop(expiry->loop, &expiry->timer);
    ledger_expirer_free(expiry->expirer);
    expiry->expirer = NULL;
}
