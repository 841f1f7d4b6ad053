/* One handshake with each server, all at once. */
#include "rpc/link/protocol_probe.h"

#include "base/memory.h"
#include "rpc/grpc/client.h"
#include "rpc/link/other_protocol.h"

struct question {
    struct rpc_client *client;
    bool ended;
    uint32_t other_protocol;
    uint64_t node_id;
};

static void opened(void *ctx, struct rpc_stream *stream) {
    ((struct question *)ctx)->node_id = rpc_stream_peer_node(stream);
    rpc_stream_close(stream, RPC_CANCELLED, "only the protocol was asked for");
}

static void message_came(void *ctx, struct rpc_stream *stream, struct slice message) {
    /* Nothing was asked. */
}

static void closed(void *ctx, struct rpc_stream *stream, const struct rpc_status *status) {
    struct question *question = ctx;
    question->ended = true;
    question->other_protocol = rpc_protocol_of_refusal(status);
}

static void ask(struct rpc_loop *loop, const struct rpc_protocol_probe *probe, const char *address,
                struct question *question) {
    static const struct rpc_stream_events events = {
        .on_open = opened, .on_message = message_came, .on_close = closed};
    const struct rpc_identity identity = {.cluster_id = probe->cluster_id};
    const struct rpc_open_options options = {.timeout_us = probe->timeout_us,
                                             .identity = &identity};
    const char *method =
        probe->placement ? "/flotilla.v1.Placement/Timestamps" : "/flotilla.v1.Node/Requests";
    question->client = rpc_client_new_patient(loop, address);
    (void)rpc_client_open(question->client, method, &options, &events,
                          question); /* it ends alone */
}

uint64_t rpc_protocol_probe_node(struct rpc_loop *loop, const struct rpc_protocol_probe *probe,
                                 const char *address) {
    struct question question = {0};
    ask(loop, probe, address, &question);
    rpc_loop_wait(loop, &question.ended);
    rpc_client_free(question.client);
    return question.node_id;
}

bool rpc_protocol_probe_run(struct rpc_loop *loop, const struct rpc_protocol_probe *probe,
                            struct buf *out) {
    struct buf addresses = buf_from_slice(probe->addresses);
    buf_append_byte(&addresses, 0);
    /* An address and its comma take two bytes at least. */
    struct question *questions = memory_zalloc((addresses.len / 2 + 1) * sizeof(*questions));
    size_t count = 0;
    char *rest = NULL;
    for (const char *address = strtok_r((char *)addresses.data, ", ", &rest); address;
         address = strtok_r(NULL, ", ", &rest))
        ask(loop, probe, address, &questions[count++]);
    bool found = false;
    for (size_t i = 0; i < count; i++) {
        struct question *question = &questions[i];
        if (!found && rpc_loop_run_until(loop, &question->ended, probe->timeout_us) &&
            question->other_protocol) {
            found = true;
            buf_printf(out, "%s at %s", probe->placement ? "placement" : "the node",
                       rpc_client_address(question->client));
            rpc_protocol_print(question->other_protocol, out);
        }
        rpc_client_free(question->client);
    }
    memory_free(questions);
    buf_done(&addresses);
    return found;
}
