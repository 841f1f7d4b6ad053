#include "server/isolation_watch.h"

#include "base/memory.h"
#include "rpc/grpc/client.h"
#include "rpc/grpc/wire.h"
#include "rpc/link/isolation.h"
#include "rpc/placement/placement_client.h"

#define PROBE_METHOD "/grpc.health.v1.Health/Check"
#define PROBE_TIMEOUT_US ((uint64_t)ISOLATION_PATIENCE_LOOKS * ISOLATION_LOOK_US)
#define RESPONSE_STATUS 1U /* of grpc.health.v1.HealthCheckResponse */
#define NOT_SERVING 2U
#define LATE_US (ISOLATION_LOOK_US / 2)

struct probe {
    struct isolation_watch *watch;
    struct slice address;      /* in the watch's `addresses` */
    struct rpc_client *client; /* NULL: not asked yet */
    bool is_under_way;
};

struct isolation_watch {
    struct isolation_watch_config config;
    struct isolation isolation;
    struct rpc_timer timer;
    uint64_t due_us;
    uint64_t placement_answers; /* at the last look */
    /* ---- only while placement is silent ---- */
    struct buf addresses;
    struct probe *probes;
    uint32_t probe_count, next;
    const struct probe *answered; /* the first since the last look; NULL: none */
};

/* ---- probes ---- */

static void forget_probes(struct isolation_watch *watch) {
    for (uint32_t i = 0; i < watch->probe_count; i++)
        rpc_client_free(watch->probes[i].client);
    memory_free(watch->probes);
    buf_done(&watch->addresses);
    watch->probes = NULL;
    watch->answered = NULL;
    watch->probe_count = watch->next = 0;
}

/* The list comes from placement, so it stays as it is while it is silent. */
static void list_probes(struct isolation_watch *watch) {
    watch->config.list_nodes(watch->config.ctx, &watch->addresses);
    if (watch->addresses.len == 0) return;
    struct slice list = slice_from_buf(&watch->addresses);
    for (size_t i = 0; i < list.len; i++)
        watch->probe_count += list.data[i] == ',';
    watch->probes = memory_zalloc(watch->probe_count * sizeof(*watch->probes));
    for (uint32_t i = 0; i < watch->probe_count; i++)
        watch->probes[i] = (struct probe){.watch = watch, .address = slice_next_item(&list)};
}

static bool says_not_serving(struct slice response) {
    struct decoder in = decoder_make(response);
    for (struct rpc_wire_field field; rpc_wire_next(&in, &field);)
        if (field.number == RESPONSE_STATUS && field.type == RPC_WIRE_VARINT)
            return field.value == NOT_SERVING;
    return false;
}

/* A refusal is an answer too. */
static void on_probed(void *ctx, const struct rpc_status *status, struct slice response) {
    struct probe *probe = ctx;
    probe->is_under_way = false;
    bool is_unanswered = status->code == RPC_UNAVAILABLE || status->code == RPC_CANCELLED ||
                         status->code == RPC_DEADLINE_EXCEEDED;
    if (probe->watch->config.needs_serving_node && says_not_serving(response)) return;
    if (!is_unanswered && !probe->watch->answered) probe->watch->answered = probe;
}

static void ask_next(struct isolation_watch *watch) {
    const struct rpc_call_options options = {.timeout_us = PROBE_TIMEOUT_US,
                                             .wait_for_ready = true};
    struct probe *probe = &watch->probes[watch->next];
    watch->next = (watch->next + 1) % watch->probe_count;
    if (probe->is_under_way) return;
    if (!probe->client) {
        struct buf address = buf_from_slice(probe->address);
        probe->client = rpc_client_new_patient(watch->config.loop, buf_text(&address));
        buf_done(&address);
    }
    probe->is_under_way = true;
    rpc_client_call(probe->client, PROBE_METHOD, SLICE_EMPTY, &options, on_probed, probe);
}

/* ---- looks ---- */

static struct isolation_look take_look(struct isolation_watch *watch) {
    uint64_t answers = placement_client_answers(watch->config.placement);
    bool hears_placement = answers != watch->placement_answers;
    watch->placement_answers = answers;
    if (hears_placement)
        forget_probes(watch);
    else if (!watch->probes)
        list_probes(watch);
    const struct probe *answered = watch->answered;
    watch->answered = NULL;
    if (answered) watch->next = (uint32_t)(answered - watch->probes); /* It is asked first. */
    return (struct isolation_look){.heard = hears_placement || answered,
                                   .is_late = rpc_loop_now_us(watch->config.loop) >
                                              watch->due_us + LATE_US,
                                   .others = watch->probe_count};
}

static void look_later(struct isolation_watch *watch) {
    watch->due_us = rpc_loop_now_us(watch->config.loop) + ISOLATION_LOOK_US;
    rpc_timer_start(watch->config.loop, &watch->timer, watch->due_us);
}

static void on_timer(struct rpc_timer *timer) {
    struct isolation_watch *watch = CONTAINER_OF(timer, struct isolation_watch, timer);
    bool was_cut_off = watch->isolation.is_cut_off;
    const struct isolation_step step = isolation_step(&watch->isolation, take_look(watch));
    for (uint32_t i = 0; i < step.ask; i++)
        ask_next(watch);
    if (watch->isolation.is_cut_off != was_cut_off)
        watch->config.changed(watch->config.ctx, watch->isolation.is_cut_off);
    if (step.dismiss) watch->config.dismiss(watch->config.ctx);
    look_later(watch);
}

struct isolation_watch *isolation_watch_new(const struct isolation_watch_config *config) {
    struct isolation_watch *watch = MEMORY_NEW(struct isolation_watch);
    watch->config = *config;
    watch->timer.fire = on_timer;
    look_later(watch);
    return watch;
}

void isolation_watch_free(struct isolation_watch *watch) {
    if (!watch) return;
    rpc_timer_stop(watch->config.loop, &watch->timer);
    forget_probes(watch);
    memory_free(watch);
}

bool isolation_watch_is_cut_off(const struct isolation_watch *watch) {
    return watch && watch->isolation.is_cut_off;
}
