/* A watcher turns the batches of an ordered watch into etcd's responses. */
#include "layers/etcd/watch/internal.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/etcd/event_size.h"
#include "layers/etcd/revision.h"
#include "router/limits.h"

/* What a piece of a watch takes with its question, and how often the bounds are kept. */
#define PIECE_BYTES 2048U
#define BOUND_COPIES 4U
#define ROOM_BYTES_MIN 2048U

static int64_t revision_of(const struct range_event *event) {
    return etcd_revision_from_ts(event->version);
}

static size_t bytes_of(const struct range_event *events, uint32_t count) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        bytes += ETCD_WATCHER_EVENT_BYTES + 2 * events[i].key.len + events[i].value.len +
                 events[i].previous_value.len;
    return bytes;
}

static struct router_interval interval_of(const struct etcd_watcher *watcher) {
    return (struct router_interval){slice_from_buf(&watcher->start), slice_from_buf(&watcher->end)};
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct etcd_watcher *watcher = ctx;
    if (watcher->canceled) at_us = 0;
    heap_remove(&watcher->stream->timers, &watcher->timer);
    heap_push(&watcher->stream->timers, &watcher->timer, at_us);
    etcd_watch_wake_at(watcher->stream, at_us);
}

/* ---- memory ---- */

/* Sets one share of the stream's sum, and returns the room that is left. */
static size_t set_held(struct etcd_watch_stream *stream, size_t *share, size_t bytes) {
    stream->held_bytes = stream->held_bytes - *share + bytes;
    *share = bytes;
    return stream->io->holds(stream->ctx, stream->held_bytes);
}

/* A watcher may take a quarter of the room that others have left. */
static size_t on_holds(void *ctx, size_t bytes) {
    struct etcd_watcher *watcher = ctx;
    size_t room = set_held(watcher->stream, &watcher->backlog_bytes, bytes);
    return max_u64(room / 4 + bytes / 4, ROOM_BYTES_MIN);
}

static bool turn_away(struct etcd_watcher *watcher) {
    if (list_empty(&watcher->in_held)) list_push_back(&watcher->stream->held, &watcher->in_held);
    return false;
}

/* A watcher with a backlog may need these events to get rid of it, and on_holds bounds it. */
static bool on_may_hold(void *ctx, const struct range_event *events, uint32_t count) {
    struct etcd_watcher *watcher = ctx;
    const struct etcd_watch_stream *stream = watcher->stream;
    return watcher->backlog_bytes > 0 ||
           stream->io->may_hold(stream->ctx, bytes_of(events, count)) || turn_away(watcher);
}

static void count_state(struct etcd_watcher *watcher) {
    size_t pieces = watcher->watch ? router_watch_piece_count(watcher->watch) : 1;
    watcher->stream->state_bytes -= watcher->state_bytes;
    watcher->state_bytes = sizeof(*watcher) + pieces * PIECE_BYTES +
                           BOUND_COPIES * (watcher->start.len + watcher->end.len);
    watcher->stream->state_bytes += watcher->state_bytes;
}

/* ---- events ---- */

/* In etcd, deleting an absent key is no event. */
static bool wants(const struct etcd_watcher *watcher, const struct range_event *event) {
    if (revision_of(event) <= watcher->through) return false;
    if (!event->deleted) return !watcher->request.no_put;
    return !watcher->request.no_delete && mvcc_meta_is_set(&event->previous_meta);
}

static bool follows(const struct range_event *event, const struct range_event *last) {
    if (event->version != last->version) return event->version > last->version;
    return slice_compare(event->key, last->key) > 0;
}

static void gather(struct etcd_watcher *watcher, struct range_event event, bool copy) {
    ASSERT(watcher->part_count == 0 || follows(&event, &watcher->parts[watcher->part_count - 1]));
    if (copy) {
        event.key = arena_copy(&watcher->arena, event.key);
        event.value = arena_copy(&watcher->arena, event.value);
        event.previous_value = arena_copy(&watcher->arena, event.previous_value);
    }
    MEMORY_RESERVE(watcher->parts, watcher->part_cap, watcher->part_count + 1);
    watcher->parts[watcher->part_count++] = event;
}

static void drop_gathered(struct etcd_watcher *watcher) {
    memory_free(watcher->parts);
    watcher->parts = NULL;
    watcher->part_count = watcher->part_cap = 0;
    arena_done(&watcher->arena);
    arena_init(&watcher->arena, 0);
    if (watcher->part_bytes > 0) set_held(watcher->stream, &watcher->part_bytes, 0);
}

/* How many events go into the next response. Only a client that joins fragments gets part of a
 * revision. */
static uint32_t count_fitting(const struct range_event *events, uint32_t count, bool fragments) {
    size_t bytes = bytes_of(events, 1);
    uint32_t whole = 0;
    for (uint32_t i = 1; i < count; i++) {
        if (events[i].version != events[i - 1].version) whole = i;
        bytes += bytes_of(&events[i], 1);
        if (bytes <= ETCD_WATCH_RESPONSE_BYTES) continue;
        if (whole > 0) return whole;
        if (fragments) return i;
    }
    return count;
}

/* Sends events or progress, and checks promises 1, 2 and 4. */
static void send_in_order(struct etcd_watcher *watcher,
                          const struct etcd_watch_response *response) {
    int64_t first = response->event_count > 0 ? revision_of(response->events) : response->revision;
    ASSERT(first > watcher->after && first >= watcher->sent);
    ASSERT(!response->fragment || watcher->request.fragment);
    watcher->sent = response->revision;
    watcher->silent_ticks = 0;
    etcd_watch_send(watcher->stream, response);
}

/* `goes_on`: the last revision has more events. */
static void send_gathered(struct etcd_watcher *watcher, bool goes_on) {
    const struct range_event *events = watcher->parts;
    for (uint32_t left = watcher->part_count; left > 0;) {
        uint32_t count = count_fitting(events, left, watcher->request.fragment || goes_on);
        const struct etcd_watch_response response = {
            .watch_id = watcher->request.watch_id,
            .revision = revision_of(&events[count - 1]),
            .fragment =
                watcher->request.fragment &&
                (count < left ? events[count].version == events[count - 1].version : goes_on),
            .prev_kv = watcher->request.prev_kv,
            .event_count = count,
            .events = events};
        send_in_order(watcher, &response);
        events += count;
        left -= count;
    }
    drop_gathered(watcher);
}

static void notify_if_due(struct etcd_watcher *watcher) {
    struct etcd_watch_stream *stream = watcher->stream;
    if (watcher->notify == 0 || watcher->through < watcher->notify) return;
    if (watcher->through == watcher->after || watcher->canceled) return;
    if (stream->barrier > 0 || stream->io->is_behind(stream->ctx)) return;
    watcher->notify = 0;
    send_in_order(watcher, &(struct etcd_watch_response){.watch_id = watcher->request.watch_id,
                                                         .revision = watcher->through});
}

static void advance(struct etcd_watcher *watcher, int64_t revision) {
    watcher->stalled_ticks = 0;
    if (revision <= watcher->through) return;
    watcher->through = revision;
    if (watcher->stream->barrier > 0) etcd_watch_wake_at(watcher->stream, 0);
    notify_if_due(watcher);
}

static void on_progress(void *ctx, uint64_t version) {
    advance(ctx, etcd_revision_from_ts(version));
}

/* Of a batch that crosses the barrier, the first events are sent and the batch is turned away. When
 * it comes again, `through` filters those out. A revision that is too large to hold, as that of a
 * clear may be, is sent in parts to any client. */
static bool on_committed(void *ctx, const struct range_event *events, uint32_t count,
                         uint64_t progress) {
    struct etcd_watcher *watcher = ctx;
    struct etcd_watch_stream *stream = watcher->stream;
    if (watcher->canceled || stream->io->is_behind(stream->ctx)) return turn_away(watcher);
    int64_t most = stream->barrier > 0 ? stream->barrier : INT64_MAX;
    uint32_t taken = 0;
    for (; taken < count && revision_of(&events[taken]) <= most; taken++) {
        if (!wants(watcher, &events[taken])) continue;
        if (watcher->part_bytes > ROUTER_WATCH_TRANSACTION_BYTES_MAX) send_gathered(watcher, true);
        gather(watcher, events[taken], progress == 0);
    }
    if (progress == 0)
        set_held(stream, &watcher->part_bytes, bytes_of(watcher->parts, watcher->part_count));
    else if (taken > 0)
        send_gathered(watcher, false);
    advance(watcher, taken < count ? most : etcd_revision_from_ts(progress));
    return taken == count || turn_away(watcher);
}

/* ---- progress after a read ---- */

static struct list_node *bucket_of(struct etcd_watch_hub *hub, struct slice key) {
    return &hub->notified[checksum64(key) % ETCD_WATCH_HUB_BUCKETS];
}

static struct slice without_slash(const struct etcd_watcher *watcher) {
    return slice_make(watcher->start.data, watcher->start.len - 1);
}

void etcd_watch_hub_init(struct etcd_watch_hub *hub, struct router *router) {
    hub->router = router;
    for (uint32_t i = 0; i < ETCD_WATCH_HUB_BUCKETS; i++)
        list_init(&hub->notified[i]);
}

void etcd_watch_hub_note_read(struct etcd_watch_hub *hub, struct slice key, int64_t revision) {
    struct list_node *bucket = bucket_of(hub, key);
    LIST_FOR_EACH (link, bucket) {
        struct etcd_watcher *watcher = CONTAINER_OF(link, struct etcd_watcher, in_hub);
        if (!slice_equal(without_slash(watcher), key)) continue;
        if (revision > watcher->notify) watcher->notify = revision;
        router_watch_hurry(watcher->watch, etcd_revision_to_ts(revision));
        notify_if_due(watcher);
    }
}

/* ---- life ---- */

void etcd_watcher_cancel(struct etcd_watcher *watcher, struct slice reason) {
    if (watcher->canceled) return;
    watcher->canceled = true;
    buf_assign(&watcher->cancel_reason, reason);
    buf_append_byte(&watcher->cancel_reason, 0);
    if (watcher->watch) on_wake_at(watcher, 0);
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct etcd_watcher *watcher = ctx;
    /* A client may start again at the revision that it is told. */
    if (compacted > 0) watcher->compact_revision = etcd_revision_from_ts(compacted) + 1;
    etcd_watcher_cancel(watcher, compacted > 0 ? SLICE_EMPTY : why);
}

static void on_denied(void *ctx, struct slice why) {
    etcd_watcher_cancel(ctx, SLICE_LITERAL(ETCD_WATCH_DENIED));
}

bool etcd_watcher_is_permitted(const struct etcd_watcher *watcher) {
    const struct router_interval interval = interval_of(watcher);
    return watcher->stream->io->permits(watcher->stream->ctx, &interval);
}

/* Returns why these keys cannot be watched, or NULL. */
static const char *set_keys(struct etcd_watcher *watcher, struct slice key, struct slice end) {
    const struct slice zero = slice_make((const uint8_t *)"", 1);
    if (key.len > TXN_KEY_BYTES_MAX || end.len > TXN_BOUND_BYTES_MAX)
        return "a key may have at most 4096 bytes";
    if (key.len == 0) key = zero;
    watcher->start = buf_from_slice(key);
    if (end.len == 0) {
        watcher->end = buf_from_slice(key);
        buf_append_byte(&watcher->end, 0);
    } else if (!slice_equal(end, zero)) {
        if (slice_compare(key, end) >= 0) return "mvcc: watcher range is empty";
        watcher->end = buf_from_slice(end);
    }
    return etcd_watcher_is_permitted(watcher) ? NULL : ETCD_WATCH_DENIED;
}

struct etcd_watcher *etcd_watcher_new(struct etcd_watch_stream *stream,
                                      const struct etcd_watch_create *request) {
    struct etcd_watcher *watcher = MEMORY_NEW(struct etcd_watcher);
    watcher->stream = stream;
    watcher->request = *request;
    watcher->request.key = watcher->request.range_end = SLICE_EMPTY;
    list_init(&watcher->link);
    list_init(&watcher->in_held);
    list_init(&watcher->in_due);
    list_init(&watcher->in_hub);
    arena_init(&watcher->arena, 0);
    watcher->refusal = set_keys(watcher, request->key, request->range_end);
    count_state(watcher);
    stream->watcher_count++;
    return watcher;
}

void etcd_watcher_start(struct etcd_watcher *watcher, int64_t now) {
    static const struct router_watch_events events = {.committed = on_committed,
                                                      .may_hold = on_may_hold,
                                                      .holds = on_holds,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .denied = on_denied,
                                                      .wake_at = on_wake_at};
    struct etcd_watch_stream *stream = watcher->stream;
    const struct etcd_watch_create *request = &watcher->request;
    const struct router_interval interval = interval_of(watcher);
    watcher->after = request->start_revision > 0 ? request->start_revision - 1 : now;
    watcher->through = watcher->after;
    /* Ranges refuse a start in the future. Such a watcher follows from now, and filters. */
    uint64_t after = min_u64(etcd_revision_to_ts(watcher->after + 1) - 1, etcd_revision_to_ts(now));
    watcher->watch = router_watch_new(stream->hub->router, &interval, 1, after, request->prev_kv,
                                      &events, watcher);
    router_watch_narrow(watcher->watch, stream->user);
    router_watch_set_with_meta(watcher->watch);
    router_watch_set_ordered(watcher->watch, 0);
    if (request->progress_notify && interval.start.data[interval.start.len - 1] == '/')
        list_push_back(bucket_of(stream->hub, without_slash(watcher)), &watcher->in_hub);
    on_wake_at(watcher, 0);
}

void etcd_watcher_free(struct etcd_watcher *watcher) {
    struct etcd_watch_stream *stream = watcher->stream;
    router_watch_free(watcher->watch);
    drop_gathered(watcher);
    set_held(stream, &watcher->backlog_bytes, 0);
    stream->state_bytes -= watcher->state_bytes;
    stream->watcher_count--;
    uint64_t id = (uint64_t)watcher->request.watch_id;
    if (idmap_get(&stream->by_id, id) == &watcher->by_id) idmap_remove(&stream->by_id, id);
    heap_remove(&stream->timers, &watcher->timer);
    list_remove(&watcher->link);
    list_remove(&watcher->in_held);
    list_remove(&watcher->in_due);
    list_remove(&watcher->in_hub);
    buf_done(&watcher->start);
    buf_done(&watcher->end);
    buf_done(&watcher->cancel_reason);
    memory_free(watcher);
}

void etcd_watcher_turn(struct etcd_watcher *watcher, uint64_t now_us) {
    if (!watcher->canceled) {
        router_watch_turn(watcher->watch, now_us);
        count_state(watcher);
        return;
    }
    const struct etcd_watch_response response = {.watch_id = watcher->request.watch_id,
                                                 .revision = watcher->stream->newest,
                                                 .canceled = true,
                                                 .compact_revision = watcher->compact_revision,
                                                 .cancel_reason =
                                                     (const char *)watcher->cancel_reason.data};
    etcd_watch_send(watcher->stream, &response);
    etcd_watcher_free(watcher);
}
