#include "rpc/kv/client/watchdog.h"

#define TICK_US 1000000U
#define PROBE_AFTER_S 3U
#define DOUBLINGS_MAX 16U

static void start_tick(struct kv_watchdog *watchdog) {
    rpc_timer_start(watchdog->loop, &watchdog->timer, rpc_loop_now_us(watchdog->loop) + TICK_US);
}

/* The timer stops only here, since every message would move it. */
static void tick(struct rpc_timer *timer) {
    struct kv_watchdog *watchdog = CONTAINER_OF(timer, struct kv_watchdog, timer);
    if (!watchdog->stream) return;
    if (++watchdog->silent_s > watchdog->patience_s << watchdog->doublings) {
        rpc_stream_close(watchdog->stream, RPC_UNAVAILABLE, "the server has sent nothing for %u s",
                         watchdog->silent_s - 1);
        watchdog->doublings += watchdog->doublings < DOUBLINGS_MAX;
        return;
    }
    /* A full queue has calls enough to answer, and a closed stream tells its owner. */
    if (watchdog->silent_s == PROBE_AFTER_S && watchdog->probe.len > 0)
        (void)!rpc_stream_send(watchdog->stream, watchdog->probe);
    start_tick(watchdog);
}

void kv_watchdog_expect(struct kv_watchdog *watchdog, struct rpc_stream *stream) {
    watchdog->stream = stream;
    watchdog->timer.fire = tick;
    if (watchdog->timer.node.slot == 0) start_tick(watchdog);
}

void kv_watchdog_clear(struct kv_watchdog *watchdog) {
    watchdog->stream = NULL;
    watchdog->silent_s = 0;
}

void kv_watchdog_done(struct kv_watchdog *watchdog) {
    rpc_timer_stop(watchdog->loop, &watchdog->timer);
}
