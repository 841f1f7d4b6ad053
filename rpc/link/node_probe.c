#include "rpc/link/node_probe.h"

#include "rpc/grpc/client.h"

struct question {
    bool ended;
    uint64_t node_id;
};

static void opened(void *ctx, struct rpc_stream *stream) {
    ((struct question *)ctx)->node_id = rpc_stream_peer_node(stream);
    rpc_stream_close(stream, RPC_CANCELLED, "only the id was asked for");
}

static void message_came(void *ctx, struct rpc_stream *stream, struct slice message) {
    /* Nothing was asked. */
}

static void closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct question *question = ctx;
    question->ended = true;
}

uint64_t rpc_probe_node(struct rpc_loop *loop, uint64_t cluster_id, const char *address,
                        uint64_t timeout_us) {
    static const struct rpc_stream_events events = {
        .on_open = opened, .on_message = message_came, .on_close = closed};
    const struct rpc_identity identity = {.cluster_id = cluster_id};
    const struct rpc_open_options options = {.timeout_us = timeout_us, .identity = &identity};
    struct question question = {0};
    struct rpc_client *client = rpc_client_new_patient(loop, address);
    (void)rpc_client_open(client, "/flotilla.v1.Node/Requests", &options, &events,
                          &question); /* it ends alone */
    rpc_loop_wait(loop, &question.ended);
    rpc_client_free(client);
    return question.node_id;
}
