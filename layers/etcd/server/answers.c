#include "layers/etcd/server/answers.h"

#include "base/memory.h"
#include "rpc/grpc/server/parts.h"

struct pause {
    struct list_node node; /* in the gateway's `pauses` */
    struct rpc_timer timer;
    const struct gateway_call *call;
    etcd_resume_fn *resume;
    void *resume_ctx;
};

static void end_pause(struct pause *pause, bool gone) {
    list_remove(&pause->node);
    rpc_timer_stop(pause->call->gateway->backend.loop, &pause->timer);
    pause->resume(pause->resume_ctx, gone);
    memory_free(pause);
}

/* The server is freed before the router, so a call that is not cut off still has both. */
static void on_timer(struct rpc_timer *timer) {
    struct pause *pause = CONTAINER_OF(timer, struct pause, timer);
    end_pause(pause, rpc_call_is_cut_off(pause->call->caller.call));
}

static void begin_pause(void *ctx, uint64_t until_us, etcd_resume_fn *resume, void *resume_ctx) {
    const struct gateway_call *call = ctx;
    struct pause *pause = MEMORY_NEW(struct pause);
    *pause = (struct pause){
        .timer.fire = on_timer, .call = call, .resume = resume, .resume_ctx = resume_ctx};
    list_push_back(&call->gateway->pauses, &pause->node);
    rpc_timer_start(call->gateway->backend.loop, &pause->timer, until_us);
}

static void reply(void *ctx, struct etcd_parts *parts) {
    struct gateway_call *call = ctx;
    rpc_call_reply_parts_take(call->caller.call, parts->slices, parts->count, &parts->arena,
                              parts->ticket);
    parts->ticket = NULL;
    gateway_call_free(call);
}

void gateway_run_kv(const struct gateway_call *call, struct etcd_kv_call kv) {
    static const struct etcd_answer_io io = {.pause = begin_pause, .reply = reply};
    const char *prefix = call->gateway->config.short_pages;
    kv.answers = &io;
    kv.short_pages = slice_from_text(prefix ? prefix : "");
    if (rpc_call_is_local(call->caller.call)) kv.answer_bytes_max = GATEWAY_LOCAL_ANSWER_BYTES_MAX;
    if (kv_call_timeout_us(call->caller.call) == 0)
        kv.large_deadline_us = kv.deadline_us - GATEWAY_TIMEOUT_US_DEFAULT + GATEWAY_TIMEOUT_US_MAX;
    etcd_kv_serve(&kv);
}

void gateway_end_pauses(struct gateway *gateway) {
    while (!list_empty(&gateway->pauses))
        end_pause(CONTAINER_OF(gateway->pauses.next, struct pause, node), true);
}
