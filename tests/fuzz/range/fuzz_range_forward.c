/* Any bytes as a frame of forwarded writes, for a proxy and for the router that forwards. */
#include "base/assert.h"
#include "router/proxy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum status send_nowhere(void *ctx, uint64_t node_id, struct slice frame) {
    return STATUS_UNAVAILABLE;
}

static void refresh(void *ctx, const struct router_lack *lack) {}

static void check_replies(struct router_peer *peer, struct slice frame) {
    struct arena arena = {0};
    struct decoder in = range_forward_open(frame);
    struct range_forward_message reply;
    while (range_forward_next(&in, &arena, &reply))
        ASSERT(reply.kind != RANGE_FORWARD_DECIDED); /* there is no range */
    ASSERT(!in.failed);
    arena_done(&arena);
}

static void keep(struct router_peer *peer) {}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct slice frame = slice_make(data, size);
    const struct router_io io = {.send = send_nowhere, .refresh = refresh};
    struct router_peer peer = {check_replies, keep, keep};
    struct router *router = router_new(&(struct router_config){0}, &io);
    router_set_cluster_version(router, CLUSTER_VERSION_NEWEST);
    const bool is_taken = router_proxy_receive(router, &peer, frame, 1) == STATUS_OK;
    ASSERT(router_proxy_decline(&peer, frame) == STATUS_OK || !is_taken);
    ASSERT(router_replies(router, 1, frame, 1) != STATUS_OK || !is_taken || size == 1);
    router_flush(router, 1);
    router_free(router);
    return 0;
}
