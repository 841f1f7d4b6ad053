/* A stream's requests. Creations and requests for progress wait for a *probe*: a read that begins
 * after them, and tells the current revision and the compacted one. */
#include "layers/etcd/watch/internal.h"

#include "base/memory.h"
#include "layers/etcd/compaction.h"
#include "layers/etcd/revision.h"
#include "router/limits.h"

#define TICK_US 1000000U
#define PROBE_US 3000000U
#define PROBE_PAUSE_US 100000U
/* A stalled watcher holds up the others for so long. They then run for as long again. */
#define BARRIER_US 1000000U
/* In a crowd, a healthy watcher advances only once in ROUTER_WATCH_IDLE_US_MAX. */
#define STALLED_TICKS ((ROUTER_WATCH_IDLE_US_MAX + PROBE_US) / TICK_US)

struct etcd_watch_probe {
    struct etcd_watch_stream *stream; /* NULL: it was freed, and the answer frees this */
    uint32_t creations;               /* the first so many came before the probe, */
    bool progress;                    /* and so did a request for progress */
    bool answered;
    enum router_code code;
    int64_t now, compacted;
};

static struct etcd_watcher *watcher_of(struct list_node *link) {
    return CONTAINER_OF(link, struct etcd_watcher, link);
}

static void end(struct etcd_watch_stream *stream, enum etcd_watch_end how, struct slice why) {
    if (stream->ended) return;
    stream->ended = true;
    stream->io->ended(stream->ctx, how, why);
}

static void charge_state(struct etcd_watch_stream *stream) {
    if (!stream->io->takes(stream->ctx, stream->state_bytes))
        end(stream, ETCD_WATCH_NO_ROOM,
            SLICE_LITERAL("this gateway has no memory for more watchers; use another one"));
}

/* ---- requests ---- */

static void assign_id(struct etcd_watch_stream *stream, struct etcd_watcher *watcher) {
    int64_t *id = &watcher->request.watch_id;
    if (*id == 0) {
        while (idmap_get(&stream->by_id, (uint64_t)stream->next_id))
            stream->next_id++;
        *id = stream->next_id++;
    }
    if (*id == ETCD_WATCH_NO_ID || idmap_get(&stream->by_id, (uint64_t)*id))
        watcher->refusal = "mvcc: duplicate watch ID provided on the WatchStream";
    else
        idmap_put(&stream->by_id, &watcher->by_id, (uint64_t)*id);
}

void etcd_watch_create(struct etcd_watch_stream *stream, const struct etcd_watch_create *request) {
    if (stream->watcher_count >= ETCD_WATCHERS_MAX)
        end(stream, ETCD_WATCH_UNSUPPORTED,
            SLICE_LITERAL("a stream may have at most 10000 watchers; open another one"));
    if (stream->ended) return;
    struct etcd_watcher *watcher = etcd_watcher_new(stream, request);
    if (request->refusal) watcher->refusal = request->refusal;
    if (!watcher->refusal) assign_id(stream, watcher);
    list_push_back(&stream->creating, &watcher->link);
    stream->creating_count++;
    charge_state(stream);
    etcd_watch_wake_at(stream, 0);
}

void etcd_watch_cancel(struct etcd_watch_stream *stream, int64_t watch_id) {
    struct idmap_node *node = idmap_get(&stream->by_id, (uint64_t)watch_id);
    if (!node) return;
    struct etcd_watcher *watcher = CONTAINER_OF(node, struct etcd_watcher, by_id);
    etcd_watcher_cancel(watcher, SLICE_EMPTY);
    idmap_remove(&stream->by_id, (uint64_t)watch_id); /* the next request may reuse the id */
    if (watcher->watch) etcd_watcher_turn(watcher, 0);
}

void etcd_watch_request_progress(struct etcd_watch_stream *stream) {
    stream->progress_requested = true;
    etcd_watch_wake_at(stream, 0);
}

void etcd_watch_resume(struct etcd_watch_stream *stream) {
    for (struct list_node *link; (link = list_pop_front(&stream->held)) != NULL;)
        router_watch_hold(CONTAINER_OF(link, struct etcd_watcher, in_held)->watch, false);
}

/* ---- requested progress ---- */

/* As in etcd, the request is dropped while a watcher has yet to start. */
static void raise_barrier(struct etcd_watch_stream *stream, int64_t now, uint64_t now_us) {
    int64_t barrier = now > stream->newest ? now : stream->newest;
    LIST_FOR_EACH (link, &stream->running)
        if (watcher_of(link)->after > barrier) return;
    stream->barrier = barrier;
    stream->barrier_until_us = now_us + BARRIER_US;
    LIST_FOR_EACH (link, &stream->running)
        router_watch_hurry(watcher_of(link)->watch, etcd_revision_to_ts(barrier));
}

static bool all_reached_barrier(struct etcd_watch_stream *stream) {
    LIST_FOR_EACH (link, &stream->running)
        if (watcher_of(link)->through < stream->barrier) return false;
    return true;
}

static void follow_barrier(struct etcd_watch_stream *stream, uint64_t now_us) {
    if (all_reached_barrier(stream)) {
        etcd_watch_send(stream, &(struct etcd_watch_response){.watch_id = ETCD_WATCH_NO_ID,
                                                              .revision = stream->barrier});
    } else if (now_us >= stream->barrier_until_us) {
        stream->progress_requested = true;
        stream->probe_us = now_us + BARRIER_US;
    } else {
        etcd_watch_wake_at(stream, stream->barrier_until_us);
        return;
    }
    stream->barrier = 0;
    etcd_watch_resume(stream);
}

/* ---- probes ---- */

static void on_probed(void *ctx, const struct router_reply *reply) {
    struct etcd_watch_probe *probe = ctx;
    if (!probe->stream) {
        memory_free(probe);
        return;
    }
    probe->answered = true;
    probe->code = reply->code;
    if (reply->code == ROUTER_OK) {
        probe->now = etcd_revision_from_ts(reply->as_of);
        probe->compacted = etcd_compaction_of(&reply->rows[0]);
    } else if (reply->code == ROUTER_INVALID || reply->code == ROUTER_DENIED) {
        end(probe->stream, ETCD_WATCH_UNSUPPORTED, reply->text);
    }
    etcd_watch_wake_at(probe->stream, 0);
}

static void probe_if_due(struct etcd_watch_stream *stream, uint64_t now_us) {
    if (stream->probe || stream->barrier > 0) return;
    if (stream->creating_count == 0 && !stream->progress_requested) return;
    if (stream->io->is_behind(stream->ctx)) stream->probe_us = now_us + PROBE_PAUSE_US;
    if (now_us < stream->probe_us) {
        etcd_watch_wake_at(stream, stream->probe_us);
        return;
    }
    stream->probe = MEMORY_NEW(struct etcd_watch_probe);
    *stream->probe = (struct etcd_watch_probe){.stream = stream,
                                               .creations = stream->creating_count,
                                               .progress = stream->progress_requested};
    stream->progress_requested = false;
    struct arena arena;
    arena_init(&arena, 0);
    const struct slice key = etcd_compaction_key(&arena);
    const struct router_request request = {.op = ROUTER_GET,
                                           .user = stream->user,
                                           .deadline_us = now_us + PROBE_US,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .key_count = 1,
                                           .keys = &key};
    router_submit(stream->hub->router, &request, now_us, on_probed, stream->probe);
    arena_done(&arena);
}

static void answer_creation(struct etcd_watch_stream *stream,
                            const struct etcd_watch_probe *probe) {
    struct etcd_watcher *watcher = watcher_of(list_pop_front(&stream->creating));
    const struct etcd_watch_response response = {
        .watch_id = watcher->refusal ? ETCD_WATCH_NO_ID : watcher->request.watch_id,
        .revision = probe->now,
        .created = true,
        .canceled = watcher->refusal != NULL,
        .cancel_reason = watcher->refusal};
    stream->creating_count--;
    etcd_watch_send(stream, &response);
    if (watcher->refusal) {
        etcd_watcher_free(watcher);
        return;
    }
    list_push_back(&stream->running, &watcher->link);
    etcd_watcher_start(watcher, probe->now);
    if (watcher->after + 1 < probe->compacted) {
        watcher->compact_revision = probe->compacted;
        etcd_watcher_cancel(watcher, SLICE_EMPTY);
    }
    if (watcher->canceled) etcd_watcher_turn(watcher, 0); /* before its id is created again */
}

static void finish_probe(struct etcd_watch_stream *stream, uint64_t now_us) {
    const struct etcd_watch_probe probe = *stream->probe;
    memory_free(stream->probe);
    stream->probe = NULL;
    if (probe.code != ROUTER_OK) {
        stream->progress_requested |= probe.progress;
        stream->probe_us = now_us + PROBE_PAUSE_US;
        if (stream->needs_leader && probe.code != ROUTER_BUSY)
            end(stream, ETCD_WATCH_NO_LEADER, SLICE_EMPTY);
        return;
    }
    ASSERT(probe.creations <= stream->creating_count && stream->barrier == 0); /* promise 3 */
    for (uint32_t i = 0; i < probe.creations; i++)
        answer_creation(stream, &probe);
    if (probe.progress) raise_barrier(stream, probe.now, now_us);
}

/* ---- turns ---- */

static void tick(struct etcd_watcher *watcher) {
    if (!etcd_watcher_is_permitted(watcher))
        etcd_watcher_cancel(watcher, SLICE_LITERAL(ETCD_WATCH_DENIED));
    if (watcher->request.progress_notify && watcher->notify == 0 &&
        ++watcher->silent_ticks >= ETCD_WATCH_NOTIFY_US / TICK_US)
        watcher->notify = watcher->through + 1;
    if (!list_empty(&watcher->in_held)) watcher->stalled_ticks = 0;
    if (watcher->stream->needs_leader && ++watcher->stalled_ticks > STALLED_TICKS)
        end(watcher->stream, ETCD_WATCH_NO_LEADER, SLICE_EMPTY);
}

/* A watcher that becomes due again waits for the next turn. */
static void turn_watchers(struct etcd_watch_stream *stream, uint64_t now_us) {
    struct list_node due;
    list_init(&due);
    while (stream->timers.count > 0 && heap_min(&stream->timers)->key <= now_us) {
        struct heap_node *timer = heap_pop(&stream->timers);
        list_push_back(&due, &CONTAINER_OF(timer, struct etcd_watcher, timer)->in_due);
    }
    for (struct list_node *link; (link = list_pop_front(&due)) != NULL;)
        etcd_watcher_turn(CONTAINER_OF(link, struct etcd_watcher, in_due), now_us);
}

void etcd_watch_turn(struct etcd_watch_stream *stream, uint64_t now_us) {
    if (stream->ended) return;
    stream->due_us = UINT64_MAX;
    if (stream->probe && stream->probe->answered) finish_probe(stream, now_us);
    if (now_us >= stream->tick_us) {
        stream->tick_us = now_us + TICK_US;
        LIST_FOR_EACH (link, &stream->running)
            tick(watcher_of(link));
    }
    turn_watchers(stream, now_us);
    if (stream->barrier > 0) follow_barrier(stream, now_us);
    probe_if_due(stream, now_us);
    charge_state(stream);
    if (stream->timers.count > 0) etcd_watch_wake_at(stream, heap_min(&stream->timers)->key);
    if (stream->watcher_count > 0) etcd_watch_wake_at(stream, stream->tick_us);
}

/* ---- life ---- */

struct etcd_watch_stream *etcd_watch_stream_new(struct etcd_watch_hub *hub, struct slice user,
                                                bool needs_leader, const struct etcd_watch_io *io,
                                                void *ctx) {
    struct etcd_watch_stream *stream = MEMORY_NEW(struct etcd_watch_stream);
    *stream = (struct etcd_watch_stream){.hub = hub,
                                         .user = user,
                                         .needs_leader = needs_leader,
                                         .io = io,
                                         .ctx = ctx,
                                         .due_us = UINT64_MAX};
    list_init(&stream->creating);
    list_init(&stream->running);
    list_init(&stream->held);
    return stream;
}

void etcd_watch_stream_free(struct etcd_watch_stream *stream) {
    if (!stream) return;
    stream->ended = true;
    LIST_FOR_EACH_SAFE (link, &stream->creating)
        etcd_watcher_free(watcher_of(link));
    LIST_FOR_EACH_SAFE (link, &stream->running)
        etcd_watcher_free(watcher_of(link));
    ASSERT(stream->watcher_count == 0 && stream->state_bytes == 0 && stream->held_bytes == 0);
    if (stream->probe && !stream->probe->answered)
        stream->probe->stream = NULL;
    else
        memory_free(stream->probe);
    idmap_done(&stream->by_id);
    heap_done(&stream->timers);
    memory_free(stream);
}

uint32_t etcd_watch_intervals(const struct etcd_watch_stream *stream, uint32_t max,
                              struct router_interval *ret_intervals) {
    uint32_t count = 0;
    LIST_FOR_EACH (link, &stream->running) {
        if (count == max) return stream->watcher_count - stream->creating_count;
        const struct etcd_watcher *watcher = CONTAINER_OF(link, struct etcd_watcher, link);
        ret_intervals[count++] = (struct router_interval){slice_from_buf(&watcher->start),
                                                          slice_from_buf(&watcher->end)};
    }
    return count;
}
