#include "rpc/node/node_lag.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "flotilla/v1/node.pb-c.h"
#include "range/drain.h"
#include "rpc/grpc/message.h"
#include "rpc/node/node_internal.h"

#define LAG_METHOD "/flotilla.v1.Node/Lag"
#define ASK_TIMEOUT_US 1000000U
#define SOON_US 100000U
#define PAUSE_US 1000000U
/* A round dials every node, and after a cold start every node asks. */
#define PAUSE_PER_NODE_US UINT64_C(50000)
/* A leadership that moves during a round may be missed by it. */
#define CLEAN_ROUNDS 2U
/* A silent node may still answer, and know better. */
#define SILENCE_PATIENCE_US 300000000U

/* ---- answering ---- */

void rpc_node_add_lags(struct rpc_node *node, struct arena *arena,
                       Flotilla__V1__StatusResponse *response) {
    struct range_store *store = atomic_load(&node->store);
    if (!store) return;
    struct range_lags lags = range_store_lags(store);
    response->lags = ARENA_NEW_ARRAY(arena, Flotilla__V1__NodeLag *, lags.count);
    for (uint32_t i = 0; i < lags.count; i++) {
        Flotilla__V1__NodeLag *lag = arena_alloc(arena, sizeof(*lag));
        flotilla__v1__node_lag__init(lag);
        lag->node_id = lags.items[i].node_id;
        lag->lagging = lags.items[i].lagging;
        lag->unconfirmed = lags.items[i].unconfirmed;
        lag->needed = lags.items[i].needed;
        response->lags[response->n_lags++] = lag;
    }
    range_lags_done(&lags);
}

void rpc_node_answer_lag(void *ctx, struct rpc_call *call, struct slice request) {
    struct rpc_node *node = ctx;
    struct arena arena;
    Flotilla__V1__StatusResponse response = FLOTILLA__V1__STATUS_RESPONSE__INIT;
    arena_init(&arena, 0);
    if (rpc_call_unpack(call, &arena, &flotilla__v1__status_request__descriptor, request)) {
        response.cluster_id = node->identity.cluster_id;
        rpc_node_add_lags(node, &arena, &response);
        rpc_call_reply_message(call, &response.base);
    }
    arena_done(&arena);
}

/* ---- asking ---- */

struct round {
    uint32_t waiting, silent; /* nodes */
    uint64_t ranges;          /* in which this node is unconfirmed */
};

struct rpc_catch_up {
    struct rpc_node *node;
    struct rpc_timer timer;
    struct rpc_client **clients; /* of the last round */
    uint32_t count, cap;
    struct round round;
    uint64_t began_us;
    uint64_t ranges;       /* by the last whole round */
    uint32_t clean_rounds; /* in a row */
    bool over;             /* it asks no more */
};

static void end_round(struct rpc_catch_up *catch_up) {
    const struct round *round = &catch_up->round;
    uint64_t now_us = rpc_loop_now_us(catch_up->node->loop);
    catch_up->ranges = round->ranges;
    catch_up->clean_rounds = round->ranges > 0 ? 0 : catch_up->clean_rounds + 1;
    catch_up->over = catch_up->clean_rounds >= CLEAN_ROUNDS &&
                     (round->silent == 0 || now_us - catch_up->began_us >= SILENCE_PATIENCE_US);
    bool soon = catch_up->over || catch_up->clean_rounds == 1;
    uint64_t pause_us = soon ? SOON_US : max_u64(PAUSE_US, catch_up->count * PAUSE_PER_NODE_US);
    rpc_timer_start(catch_up->node->loop, &catch_up->timer, now_us + pause_us);
}

static void answered(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct rpc_catch_up *catch_up = ctx;
    const struct rpc_identity *self = &catch_up->node->identity;
    struct rpc_status seen = *status;
    struct arena arena;
    arena_init(&arena, 0);
    const Flotilla__V1__StatusResponse *response =
        rpc_response_unpack(&seen, &arena, &flotilla__v1__status_response__descriptor, bytes);
    if (response && response->cluster_id != self->cluster_id) response = NULL;
    catch_up->round.silent += !response;
    for (size_t i = 0; response && i < response->n_lags; i++)
        if (response->lags[i]->node_id == self->node_id)
            catch_up->round.ranges += response->lags[i]->unconfirmed;
    arena_done(&arena);
    if (--catch_up->round.waiting == 0) end_round(catch_up);
}

static void drop_clients(struct rpc_catch_up *catch_up) {
    while (catch_up->count > 0)
        rpc_client_free(catch_up->clients[--catch_up->count]);
}

/* Each round dials anew, since addresses change. */
static void begin_round(struct rpc_timer *timer) {
    struct rpc_catch_up *catch_up = CONTAINER_OF(timer, struct rpc_catch_up, timer);
    struct rpc_node *node = catch_up->node;
    const Flotilla__V1__StatusRequest request = FLOTILLA__V1__STATUS_REQUEST__INIT;
    const struct rpc_call_options options = {
        .timeout_us = ASK_TIMEOUT_US, .retry_slow_connect = true, .unexplained = true};
    drop_clients(catch_up);
    if (catch_up->over) return;
    for (struct idmap_node *at = NULL; (at = idmap_next(&node->peers.map, at)) != NULL;) {
        const struct rpc_peer *peer = CONTAINER_OF(at, struct rpc_peer, map_node);
        if (!peer->address) continue;
        struct rpc_client *client = rpc_client_new(node->loop, peer->address);
        MEMORY_RESERVE(catch_up->clients, catch_up->cap, catch_up->count + 1);
        catch_up->clients[catch_up->count++] = client;
        rpc_client_call_message(client, LAG_METHOD, &request.base, &options, answered, catch_up);
    }
    catch_up->round = (struct round){.waiting = catch_up->count};
    if (catch_up->count == 0) end_round(catch_up);
}

struct rpc_catch_up *rpc_catch_up_new(struct rpc_node *node) {
    struct rpc_catch_up *catch_up = MEMORY_NEW(struct rpc_catch_up);
    catch_up->node = node;
    catch_up->began_us = rpc_loop_now_us(node->loop);
    catch_up->timer.fire = begin_round;
    begin_round(&catch_up->timer);
    return catch_up;
}

void rpc_catch_up_free(struct rpc_catch_up *catch_up) {
    if (!catch_up) return;
    drop_clients(catch_up); /* this may end a round, and start the timer */
    rpc_timer_stop(catch_up->node->loop, &catch_up->timer);
    memory_free(catch_up->clients);
    memory_free(catch_up);
}

void rpc_catch_up_explain(const struct rpc_catch_up *catch_up, struct buf *reason) {
    if (catch_up && catch_up->clean_rounds >= CLEAN_ROUNDS) return;
    if (catch_up && catch_up->ranges > 0)
        buf_printf(reason, "catching up: this node is behind in %" PRIu64 " ranges; stop no other",
                   catch_up->ranges);
    else
        buf_printf(reason, "catching up: asking the other nodes whether this one is behind");
}
