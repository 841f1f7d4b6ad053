/* One stream of etcd's Watch service, with any number of watchers. README.md has the promises.
 *
 * One owner thread, that of the router, which must outlive the stream. No function here may be
 * called from within a callback of the stream. */
#ifndef FLOTILLA_ETCD_WATCH_WATCH_H
#define FLOTILLA_ETCD_WATCH_WATCH_H

#include "base/containers/list.h"
#include "router/watch.h"

#define ETCD_WATCHERS_MAX 10000U /* of one stream */
/* Only the events of one revision make a larger response. */
#define ETCD_WATCH_RESPONSE_BYTES (3U << 19)
#define ETCD_WATCH_NOTIFY_US 5000000U /* between notifications of a watcher without events */
/* The id of a refusal, and of progress that holds for the whole stream. */
#define ETCD_WATCH_NO_ID (-1)
#define ETCD_WATCH_HUB_BUCKETS 256U

struct etcd_watch_stream;

/* What the streams of one router share. */
struct etcd_watch_hub {
    struct router *router;
    /* Watchers with `progress_notify` whose key is P/, by a hash of P. */
    struct list_node notified[ETCD_WATCH_HUB_BUCKETS];
};

/* The fields of etcd's WatchCreateRequest. */
struct etcd_watch_create {
    struct slice key, range_end;
    int64_t start_revision, watch_id;
    bool progress_notify, no_put, no_delete, prev_kv, fragment;
    const char *refusal; /* static; not NULL: the owner refuses the watcher, for this reason */
};

/* The fields of etcd's WatchResponse. */
struct etcd_watch_response {
    int64_t watch_id, revision, compact_revision;
    bool created, canceled, fragment;
    const char *cancel_reason; /* or NULL */
    bool prev_kv;              /* the events have their previous values */
    uint32_t event_count;
    const struct range_event *events;
};

enum etcd_watch_end {
    ETCD_WATCH_NO_LEADER,
    ETCD_WATCH_NO_ROOM,     /* for now: for more watchers, or for their ranges */
    ETCD_WATCH_UNSUPPORTED, /* refused for good, and `why` says why */
};

struct etcd_watch_io {
    void (*send)(void *ctx, const struct etcd_watch_response *response);
    /* Whether the client has too much to read. If so, etcd_watch_resume must follow. */
    bool (*is_behind)(void *ctx);
    /* Whether events of this size may be taken in. If not, etcd_watch_resume must follow. */
    bool (*may_hold)(void *ctx, size_t bytes);
    /* The stream holds back this many bytes of events. Returns the room that is left. */
    size_t (*holds)(void *ctx, size_t bytes);
    /* The watchers themselves take this many bytes. False ends the stream. */
    bool (*takes)(void *ctx, size_t bytes);
    /* Whether the user may read these keys. It is asked again every second. */
    bool (*permits)(void *ctx, const struct router_interval *interval);
    /* No response follows. The owner frees the stream later. */
    void (*ended)(void *ctx, enum etcd_watch_end end, struct slice why);
    /* etcd_watch_turn is due then, whatever was said earlier. */
    void (*wake_at)(void *ctx, uint64_t at_us);
};

void etcd_watch_hub_init(struct etcd_watch_hub *hub, struct router *router);
/* The one key `key` was read at the current revision. Kubernetes does that to learn how fresh its
 * cache of key/ must be, so the watchers of that prefix get their progress unasked. */
void etcd_watch_hub_note_read(struct etcd_watch_hub *hub, struct slice key, int64_t revision);

/* `user` is borrowed. With `needs_leader` the stream ends rather than wait for a stalled range. */
struct etcd_watch_stream *etcd_watch_stream_new(struct etcd_watch_hub *hub, struct slice user,
                                                bool needs_leader, const struct etcd_watch_io *io,
                                                void *ctx);
void etcd_watch_stream_free(struct etcd_watch_stream *stream);

/* The client's three requests. */
void etcd_watch_create(struct etcd_watch_stream *stream, const struct etcd_watch_create *request);
void etcd_watch_cancel(struct etcd_watch_stream *stream, int64_t watch_id);
void etcd_watch_request_progress(struct etcd_watch_stream *stream);

/* Returns the number of running watchers, and the intervals of the first `max`, borrowed. */
uint32_t etcd_watch_intervals(const struct etcd_watch_stream *stream, uint32_t max,
                              struct router_interval *ret_intervals);

/* There is room for events again. */
void etcd_watch_resume(struct etcd_watch_stream *stream);
void etcd_watch_turn(struct etcd_watch_stream *stream, uint64_t now_us);

#endif
