/* The state of a stream (stream.c) and of its watchers (watcher.c). */
#ifndef FLOTILLA_ETCD_WATCH_INTERNAL_H
#define FLOTILLA_ETCD_WATCH_INTERNAL_H

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/containers/heap.h"
#include "layers/etcd/watch/watch.h"

/* Clients compare the whole text. */
#define ETCD_WATCH_DENIED "rpc error: code = PermissionDenied desc = etcdserver: permission denied"

struct etcd_watcher {
    struct etcd_watch_stream *stream;
    struct list_node link;            /* stream->creating or ->running */
    struct list_node in_held, in_due; /* stream->held, and the list of a turn */
    struct list_node in_hub;
    struct idmap_node by_id; /* unless it is refused, or its client has canceled it */
    struct heap_node timer;
    struct etcd_watch_create request; /* without its keys, and with its final id */
    struct buf start, end;
    const char *refusal;        /* of its creation; static */
    struct router_watch *watch; /* NULL until it runs */
    bool canceled;              /* it sends nothing but that, in its next turn */
    struct buf cancel_reason;   /* empty, or ends with a 0 */
    int64_t compact_revision;
    int64_t after;   /* the revision before its first */
    int64_t through; /* all its events up to this revision are sent */
    int64_t sent;    /* the revision of its last events or notification */
    int64_t notify;  /* it is told its progress once that reaches this revision; 0: not */
    uint32_t silent_ticks, stalled_ticks; /* since its last response, and its last advance */
    size_t state_bytes, backlog_bytes;    /* its shares of the stream's sums */
    /* The first parts of a large transaction. */
    struct arena arena;
    struct range_event *parts;
    uint32_t part_count, part_cap;
    size_t part_bytes;
};

struct etcd_watch_stream {
    struct etcd_watch_hub *hub;
    struct slice user;
    bool needs_leader, ended;
    const struct etcd_watch_io *io;
    void *ctx;
    struct list_node creating; /* in the order of their requests */
    struct list_node running;
    struct list_node held; /* those that have turned events away */
    struct idmap by_id;
    struct heap timers;
    uint32_t watcher_count, creating_count;
    int64_t next_id;
    int64_t newest; /* the highest revision of any response */
    size_t state_bytes, held_bytes;
    uint64_t due_us, tick_us;
    struct etcd_watch_probe *probe; /* the read of the current revision; NULL: none */
    uint64_t probe_us;              /* the next one does not begin before */
    bool progress_requested;        /* since the last probe began */
    /* Requested progress waits for all watchers to reach this revision, and nothing above it is
     * sent meanwhile. 0: none waits. */
    int64_t barrier;
    uint64_t barrier_until_us;
};

static inline void etcd_watch_wake_at(struct etcd_watch_stream *stream, uint64_t at_us) {
    if (at_us >= stream->due_us || stream->ended) return;
    stream->due_us = at_us;
    stream->io->wake_at(stream->ctx, at_us);
}

static inline void etcd_watch_send(struct etcd_watch_stream *stream,
                                   const struct etcd_watch_response *response) {
    ASSERT(stream->barrier == 0 || response->revision <= stream->barrier); /* promise 5 */
    if (response->revision > stream->newest) stream->newest = response->revision;
    if (!stream->ended) stream->io->send(stream->ctx, response);
}

/* It is in no list yet. */
struct etcd_watcher *etcd_watcher_new(struct etcd_watch_stream *stream,
                                      const struct etcd_watch_create *request);
void etcd_watcher_free(struct etcd_watcher *watcher);
bool etcd_watcher_is_permitted(const struct etcd_watcher *watcher);
/* `now`: a revision that the oracle gave out after the request came. */
void etcd_watcher_start(struct etcd_watcher *watcher, int64_t now);
void etcd_watcher_cancel(struct etcd_watcher *watcher, struct slice reason);
/* It may free the watcher. */
void etcd_watcher_turn(struct etcd_watcher *watcher, uint64_t now_us);

#endif
