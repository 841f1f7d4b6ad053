#include "tests/leases/rig.h"

#include "base/log.h"
#include "leases/rows.h"
#include "router/core/state.h"
#include "txn/reserved.h"

#define STEP_US 2000U

struct rig rig;

struct passage {
    struct rig_router *from;
    uint64_t node_id, due_us;
    struct range_request request;
    struct list_node link;
};

static uint64_t now_us(void *ctx) {
    return cluster_now_us(rig.cluster);
}

static uint64_t draw(void *ctx) {
    return prng_next(cluster_prng(rig.cluster));
}

static void pass_reply(struct cluster_call *call) {
    const struct passage *passage = call->ctx;
    struct buf frame = {0};
    call->reply.call_id = passage->request.call_id;
    range_frame_begin(&frame);
    range_reply_encode(&frame, &call->reply);
    cluster_call_free(rig.cluster, call);
    cr_assert_eq(router_replies(passage->from->env.router, passage->node_id, slice_from_buf(&frame),
                                now_us(NULL)),
                 STATUS_OK);
    buf_done(&frame);
}

static void deliver(struct passage *passage) {
    struct cluster_call *call = cluster_send(rig.cluster, passage->node_id, &passage->request);
    call->ctx = passage;
    call->on_done = pass_reply;
}

static bool is_prewrite(struct slice encoded) {
    struct arena arena = {0};
    struct txn_command command;
    cr_assert_eq(txn_command_decode(encoded, &arena, &command), STATUS_OK);
    bool prewrites = command.part && command.part->phase == TXN_PREWRITE;
    arena_done(&arena);
    return prewrites;
}

static bool is_stretches(struct slice key) {
    return txn_key_is_reserved(key) && txn_reserved_name(key).data[0] == LEASE_ROW_STRETCHES;
}

/* A reaper's probes and stretches change no timer, so they are not counted or delayed as writes. */
static bool is_probe(struct slice encoded) {
    struct arena arena = {0};
    struct txn_command command;
    cr_assert_eq(txn_command_decode(encoded, &arena, &command), STATUS_OK);
    bool probe = !command.part && (command.op_count == 0 || is_stretches(command.ops[0].key));
    arena_done(&arena);
    return probe;
}

static enum status pass_requests(void *ctx, uint64_t node_id, struct slice frame) {
    struct rig_router *from = ctx;
    struct decoder calls;
    struct slice bytes;
    cr_assert_eq(range_frame_open(arena_copy(&rig.arena, frame), &calls), STATUS_OK);
    while (range_frame_next(&calls, &bytes)) {
        struct range_request request;
        cr_assert_eq(range_request_decode(bytes, &rig.arena, &request), STATUS_OK);
        from->requests++;
        bool writes = request.kind == RANGE_WRITE && !is_probe(request.command);
        from->writes += writes;
        from->prewrites += request.kind == RANGE_WRITE && is_prewrite(request.command);
        if (from->silent_range != 0 && request.range_id == from->silent_range) continue;
        request.user = SLICE_EMPTY; /* these stores have no policy */
        struct passage *passage = ARENA_NEW_ARRAY(&rig.arena, struct passage, 1);
        *passage = (struct passage){.from = from, .node_id = node_id, .request = request};
        list_init(&passage->link);
        passage->due_us = now_us(NULL) + from->write_us;
        if (writes && (from->delays_writes || from->write_us > 0))
            list_push_back(&from->delayed, &passage->link);
        else
            deliver(passage);
    }
    return STATUS_OK;
}

static void refresh(void *ctx, const struct router_lack *lack) {
    ((struct rig_router *)ctx)->lacks_map = true;
}

static void start_router(struct rig_router *own) {
    const struct router_config config = {.seed = draw(NULL)};
    const struct router_io io = {own, pass_requests, refresh};
    list_init(&own->delayed);
    own->env = (struct lease_env){router_new(&config, &io), NULL, now_us, draw};
}

static void step_router(struct rig_router *own) {
    struct router_range ranges[RIG_LAST_RANGE];
    LIST_FOR_EACH_SAFE (link, &own->delayed) {
        struct passage *passage = CONTAINER_OF(link, struct passage, link);
        if (own->delays_writes && passage->request.range_id != own->prompt_range) continue;
        if (now_us(NULL) < passage->due_us) continue;
        list_remove(link);
        deliver(passage);
    }
    if (own->lacks_map) {
        own->lacks_map = false;
        for (uint32_t i = 0; i < RIG_LAST_RANGE; i++)
            ranges[i] = (struct router_range){.descriptor = *cluster_descriptor(rig.cluster, i + 1),
                                              .leader_node = cluster_leader(rig.cluster, i + 1)};
        router_set_ranges(own->env.router, ranges, RIG_LAST_RANGE, now_us(NULL));
    }
    router_tick(own->env.router, now_us(NULL));
    router_flush(own->env.router, now_us(NULL));
}

static void step(void) {
    for (uint32_t i = 0; i < RIG_NODES; i++) {
        struct range_store *store = cluster_store(rig.cluster, i + 1);
        if (!store) {
            router_node_down(rig.client.env.router, i + 1, now_us(NULL));
            router_node_down(rig.reaping.env.router, i + 1, now_us(NULL));
            lease_reaper_free(rig.reapers[i]);
            rig.reapers[i] = NULL;
        } else if (rig.turn_us[i] <= now_us(NULL)) {
            if (!rig.reapers[i]) {
                router_node_up(rig.client.env.router, i + 1, now_us(NULL));
                router_node_up(rig.reaping.env.router, i + 1, now_us(NULL));
                rig.reapers[i] = lease_reaper_new(&rig.reaping.env);
            }
            rig.turn_us[i] = lease_reaper_turn(rig.reapers[i], store);
        }
    }
    step_router(&rig.client);
    step_router(&rig.reaping);
    cluster_run_us(rig.cluster, STEP_US);
}

void rig_start(uint64_t seed) {
    rig_start_at(seed, CLUSTER_VERSION_OLDEST);
}

void rig_start_at(uint64_t seed, uint32_t cluster_version) {
    struct cluster_config config = cluster_config_default(seed);
    log_set_level(LOG_ERROR);
    config.ranges = RIG_LAST_RANGE;
    config.workers = 1;
    config.quiesce_ticks = 15;
    config.retention_ms = 3600000;
    config.version = cluster_version;
    rig = (struct rig){.cluster = cluster_new(&config)};
    start_router(&rig.client);
    start_router(&rig.reaping);
    router_set_cluster_version(rig.client.env.router, cluster_version);
    router_set_cluster_version(rig.reaping.env.router, cluster_version);
    rig_run_ms(500);
}

void rig_done(void) {
    for (uint32_t i = 0; i < RIG_NODES; i++)
        lease_reaper_free(rig.reapers[i]);
    router_free(rig.client.env.router);
    router_free(rig.reaping.env.router);
    cluster_free(rig.cluster);
    arena_done(&rig.arena);
}

void rig_run_ms(uint64_t ms) {
    for (uint64_t end_us = now_us(NULL) + ms * 1000; now_us(NULL) < end_us;)
        step();
}

static struct answer *new_answer(void) {
    struct answer *answer = ARENA_NEW_ARRAY(&rig.arena, struct answer, 1);
    *answer = (struct answer){.value = ""};
    return answer;
}

static void lease_answered(void *ctx, const struct lease_reply *reply) {
    struct answer *answer = ctx;
    cr_assert(!answer->done);
    answer->done = true;
    answer->reply = *reply;
    answer->value = arena_copy_text(&rig.arena, reply->keys ? reply->keys[0] : reply->text);
    if (reply->list) answer->first = reply->list[0];
    if (reply->outcome) answer->outcome = reply->outcome->result;
}

struct answer *rig_submit(struct lease_request request) {
    struct answer *answer = new_answer();
    lease_submit(&rig.client.env, &request, lease_answered, answer);
    return answer;
}

struct answer *rig_await(struct answer *answer) {
    for (uint32_t steps = 0; !answer->done && steps < 30000; steps++)
        step();
    cr_assert(answer->done);
    return answer;
}

enum lease_result rig_result(struct answer *answer) {
    cr_assert_eq(rig_await(answer)->reply.code, ROUTER_OK, "%s", answer->value);
    return answer->reply.result;
}

static void router_answered(void *ctx, const struct router_reply *reply) {
    struct answer *answer = ctx;
    cr_assert_eq(reply->code, ROUTER_OK, "%s", arena_copy_text(&rig.arena, reply->text));
    answer->done = true;
    for (uint32_t i = 0; i < reply->row_count; i++)
        answer->rows += !is_stretches(reply->rows[i].key);
    if (reply->row_count > 0) answer->value = arena_copy_text(&rig.arena, reply->rows[0].value);
    if (reply->outcome) answer->outcome = reply->outcome->result;
}

static struct answer *ask_router(struct router_request request) {
    struct answer *answer = new_answer();
    router_submit(rig.client.env.router, &request, now_us(NULL), router_answered, answer);
    return rig_await(answer);
}

enum txn_result rig_write(struct txn_op *ops, uint32_t count) {
    struct txn_command command = {.op_count = count, .ops = ops};
    lease_attach(&command, &rig.arena);
    return ask_router((struct router_request){.op = ROUTER_WRITE, .command = &command})->outcome;
}

enum txn_result rig_put(const char *key, const char *value, int64_t lease) {
    struct txn_op op = {.kind = TXN_OP_PUT,
                        .tracked = lease != 0,
                        .key = S(key),
                        .value = S(value),
                        .lease = lease};
    return rig_write(&op, 1);
}

const char *rig_get(const char *key) {
    const struct slice keys[] = {S(key)};
    return ask_router((struct router_request){.op = ROUTER_GET, .key_count = 1, .keys = keys})
        ->value;
}

uint32_t rig_rows(void) {
    return ask_router((struct router_request){.op = ROUTER_SCAN})->rows;
}

static void ignore_reply(void *ctx, const struct router_reply *reply) {}

void rig_fill(struct rig_router *side) {
    const struct slice key = S("r0002/a");
    const uint64_t now_us = side->env.now_us(side->env.ctx);
    const struct router_request read = {
        .op = ROUTER_GET, .deadline_us = now_us + 60000000, .key_count = 1, .keys = &key};
    side->silent_range = 2;
    for (int i = 0; i < 8; i++)
        router_submit(side->env.router, &read, now_us, ignore_reply, NULL);
    side->env.router->config.outstanding_max = 8;
}
