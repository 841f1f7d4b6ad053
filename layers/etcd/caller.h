/* What kv/ and lock/ are handed with each call. Threads: that of the router. */
#ifndef FLOTILLA_ETCD_CALLER_H
#define FLOTILLA_ETCD_CALLER_H

#include "base/prng.h"
#include "etcd/kv.pb-c.h"
#include "router/watch.h"

/* The status codes of etcd's errors, with gRPC's numbers. */
enum etcd_code {
    ETCD_OK = 0,
    ETCD_UNKNOWN = 2,
    ETCD_INVALID_ARGUMENT = 3,
    ETCD_NOT_FOUND = 5,
    ETCD_RESOURCE_EXHAUSTED = 8,
    ETCD_OUT_OF_RANGE = 11,
    ETCD_INTERNAL = 13,
};

/* Messages and texts are borrowed until the function returns. */
struct etcd_io {
    uint64_t (*now_us)(void *ctx); /* the router's clock */
    /* As router_submit_narrowed, after a check of the user's permissions. */
    void (*submit)(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx);
    void (*reply)(void *ctx, const ProtobufCMessage *response);
    /* These two end the call: with etcd's status, or with a failure of the router. */
    void (*end)(void *ctx, enum etcd_code code, const char *text);
    void (*fail_router)(void *ctx, enum router_code code, struct slice text);
    /* kv/: whether the user may read these keys. Any code but OK has a sentence in `error`. */
    enum router_code (*check_read)(void *ctx, const struct router_interval *interval,
                                   struct buf *error);
    /* kv/: as etcd_watch_hub_note_read. */
    void (*note_read)(void *ctx, struct slice key, int64_t revision);
    /* lock/: etcd_lock_turn is due then, whatever was said earlier. */
    void (*wake_at)(void *ctx, uint64_t at_us);
};

struct etcd_caller {
    const struct etcd_io *io;
    void *ctx;
    struct router *router; /* for the gateway's own requests, which need no permission */
    struct prng *prng;     /* for request ids: no two processes may draw the same sequence */
    Etcdserverpb__ResponseHeader header; /* of every response, but for its revision */
};

#define ETCD_NEW(arena, type, name)                                               \
    __extension__({                                                               \
        Etcdserverpb__##type *message_ = arena_alloc((arena), sizeof(*message_)); \
        etcdserverpb__##name##__init(message_);                                   \
        message_;                                                                 \
    })

static inline struct slice etcd_slice(ProtobufCBinaryData bytes) {
    return (struct slice){bytes.data, bytes.len};
}

/* Borrows; protobuf-c's packer does not write to it. */
static inline ProtobufCBinaryData etcd_bytes(struct slice bytes) {
    return (ProtobufCBinaryData){bytes.len, (uint8_t *)bytes.data};
}

/* The text of a router's failure without its advice on request ids, which etcd's clients lack. */
static inline struct slice etcd_failure_text(const struct router_reply *reply) {
    bool advises = reply->advice_offset > 0 && reply->advice_offset < reply->text.len;
    return advises ? slice_make(reply->text.data, reply->advice_offset) : reply->text;
}

#endif
