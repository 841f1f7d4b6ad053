/* Keeps a span's entries up to date: by one scan, and then by a watch.
 *
 * Neither passes a lock, and the lock of a transaction whose anchor is unavailable stays. So a
 * timer that has been locked since two looks ago is *stuck*: both leave it out, and it is read by
 * itself once it is free. */
#include "range/leases/reaper/span.h"

#include "base/assert.h"
#include "range/orphans.h"

#define LINGER_US UINT64_C(60000000) /* of the watch, behind the last timer */
#define PAGE_US UINT64_C(2000000)    /* a page that waits for a lock is given up after that */
#define STUCK_MAX (ROUTER_WATCH_INTERVALS_MAX - 1)

static void load(struct lease_span *span);

static const struct lease_name *names_of(const struct buf *names, uint32_t *ret_count) {
    *ret_count = (uint32_t)(names->len / sizeof(struct lease_name));
    return (const void *)names->data;
}

static void begin_read(struct lease_span *span, struct router_request request,
                       router_done_fn *done) {
    ASSERT(!span->reading);
    span->reading = true;
    span->calls++;
    router_submit(span->env.router, &request, lease_span_now_us(span), done, span);
}

/* False: the reply is no longer wanted, or has failed. A later look tries again. */
static bool end_read(struct lease_span *span, const struct router_reply *reply) {
    span->reading = false;
    if (!lease_span_return(span) || span->phase == SPAN_OVER) return false;
    if (reply->code == ROUTER_INVALID) span->phase = SPAN_OVER; /* its moment is too old */
    return reply->code == ROUTER_OK;
}

/* The span from `start` on, without its stuck timers. The intervals are in `arena`. */
static uint32_t cut_intervals(const struct lease_span *span, struct slice start,
                              struct arena *arena, struct router_interval **ret_intervals) {
    uint32_t stuck_count, count = 0;
    const struct lease_name *stuck = names_of(&span->stuck, &stuck_count);
    *ret_intervals = ARENA_NEW_ARRAY(arena, struct router_interval, stuck_count + 1);
    for (uint32_t i = 0; i <= stuck_count; i++) {
        struct slice end = i < stuck_count
                               ? lease_row_key(arena, LEASE_ROW_TIMER, stuck[i], SLICE_EMPTY)
                               : slice_from_buf(&span->end);
        int order = slice_compare(start, end);
        if (order < 0) (*ret_intervals)[count++] = (struct router_interval){start, end};
        if (order <= 0 && i < stuck_count) start = lease_row_end(arena, LEASE_ROW_TIMER, stuck[i]);
    }
    return count;
}

/* ---- the watch ---- */

static bool changed(void *ctx, const struct range_event *events, uint32_t count) {
    for (uint32_t i = 0; i < count; i++)
        lease_span_note(ctx, &(struct range_row){.key = events[i].key,
                                                 .value = events[i].value,
                                                 .version = events[i].version,
                                                 .meta = events[i].meta});
    return true;
}

static void progressed(void *ctx, uint64_t version) {
    ((struct lease_span *)ctx)->progress = version;
}

static void watch_over(void *ctx, uint64_t compacted, struct slice why) {
    ((struct lease_span *)ctx)->phase = SPAN_OVER;
}

static void wake_at(void *ctx, uint64_t at_us) {
    ((struct lease_span *)ctx)->watch_us = at_us;
}

/* Replaces the watch. The new one may repeat events, which changes nothing in the end. */
static void begin_watch(struct lease_span *span) {
    static const struct router_watch_events events = {
        .changed = changed, .progress = progressed, .over = watch_over, .wake_at = wake_at};
    router_watch_free(span->watch);
    span->watch = NULL;
    struct arena arena = {0};
    struct router_interval *intervals;
    uint32_t count = cut_intervals(span, slice_from_buf(&span->start), &arena, &intervals);
    if (count > 0) {
        span->watch = router_watch_new(span->env.router, intervals, count, span->progress, false,
                                       &events, span);
        router_watch_set_with_meta(span->watch);
        span->watch_us = lease_span_now_us(span);
    }
    arena_done(&arena);
}

/* ---- the scan ---- */

static void loaded(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!end_read(span, reply)) return;
    span->loaded_ts = reply->as_of;
    for (uint32_t i = 0; i < reply->row_count; i++)
        lease_span_note(span, &reply->rows[i]);
    buf_assign(&span->cursor, reply->more ? reply->resume : slice_from_buf(&span->page_end));
    load(span);
}

static void load(struct lease_span *span) {
    struct arena arena = {0};
    struct router_interval *intervals;
    if (cut_intervals(span, slice_from_buf(&span->cursor), &arena, &intervals) > 0) {
        buf_assign(&span->page_end, intervals[0].end);
        const struct router_request request = {.op = ROUTER_SCAN,
                                               .read_mode = RANGE_READ_AT,
                                               .at = span->loaded_ts,
                                               .deadline_us = lease_span_now_us(span) + PAGE_US,
                                               .with_meta = true,
                                               .start = intervals[0].start,
                                               .end = intervals[0].end};
        begin_read(span, request, loaded);
    } else if (span->loaded_ts != RANGE_AT_NOW) {
        span->phase = SPAN_FOLLOWING;
        span->progress = span->loaded_ts;
        span->needed_us = lease_span_now_us(span);
        begin_watch(span);
    }
    arena_done(&arena);
}

static void begin_loading(struct lease_span *span) {
    span->phase = SPAN_LOADING;
    span->loaded_ts = RANGE_AT_NOW;
    buf_assign(&span->cursor, slice_from_buf(&span->start));
    load(span);
}

static void looked(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!end_read(span, reply)) return;
    if (reply->row_count == 0 && !reply->more)
        span->empty_ts = reply->as_of;
    else
        begin_loading(span);
}

/* A stale read wakes no quiet range. It sees nothing above a lock. */
static void look_for_timers(struct lease_span *span) {
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .read_mode = RANGE_READ_STALE,
                                           .start = slice_from_buf(&span->start),
                                           .end = slice_from_buf(&span->end),
                                           .row_limit = 1};
    if (span->stuck.len > 0)
        begin_loading(span);
    else if (span->commit_ts > span->empty_ts)
        begin_read(span, request, looked);
}

/* ---- stuck timers ---- */

static bool has_name(const struct buf *names, struct lease_name name) {
    uint32_t count;
    const struct lease_name *all = names_of(names, &count);
    for (uint32_t i = 0; i < count; i++)
        if (all[i].kind == name.kind && all[i].id == name.id) return true;
    return false;
}

/* Appends those of `from` that are in neither `but` nor `to`. */
static void add_names(struct buf *to, const struct buf *from, const struct buf *but) {
    uint32_t count;
    const struct lease_name *names = names_of(from, &count);
    for (uint32_t i = 0; i < count; i++)
        if (!has_name(but, names[i]) && !has_name(to, names[i]))
            buf_append(to, slice_make(&names[i], sizeof(names[i])));
}

static void add_stuck(void *ctx, struct slice key) {
    struct lease_name name;
    struct slice suffix;
    if (lease_row_parse(key, &name, &suffix)) buf_append(ctx, slice_make(&name, sizeof(name)));
}

static void find_stuck(struct lease_span *span, struct range_store *store) {
    struct buf stuck = {0}, unread = {0}, added = {0};
    const struct range_locked_keys keys = {slice_from_buf(&span->start), slice_from_buf(&span->end),
                                           span->looks_ts[1], STUCK_MAX};
    if (keys.old_ts > 0) range_orphans_each_key(store, &keys, add_stuck, &stuck);
    add_names(&added, &stuck, &span->stuck);
    bool differs = added.len > 0 || stuck.len != span->stuck.len;
    add_names(&unread, &span->unread, &stuck);
    add_names(&unread, &span->stuck, &stuck);
    buf_done(&added);
    buf_done(&span->stuck);
    buf_done(&span->unread);
    span->stuck = stuck;
    span->unread = unread;
    if (differs && span->phase == SPAN_FOLLOWING) begin_watch(span);
}

static void freed_read(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!end_read(span, reply)) return;
    for (uint32_t i = 0; i < reply->row_count; i++)
        lease_span_note_read(span, reply->rows[i], reply->as_of);
    size_t bytes = reply->row_count * sizeof(struct lease_name);
    span->unread.len -= bytes;
    memmove(span->unread.data, span->unread.data + bytes, span->unread.len);
}

static void read_freed(struct lease_span *span) {
    uint32_t count;
    const struct lease_name *names = names_of(&span->unread, &count);
    if (count > STUCK_MAX) count = STUCK_MAX;
    struct arena arena = {0};
    struct slice *keys = ARENA_NEW_ARRAY(&arena, struct slice, count);
    for (uint32_t i = 0; i < count; i++)
        keys[i] = lease_row_key(&arena, LEASE_ROW_TIMER, names[i], SLICE_EMPTY);
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .deadline_us = lease_span_now_us(span) + PAGE_US,
                                           .with_meta = true,
                                           .key_count = count,
                                           .keys = keys};
    begin_read(span, request, freed_read);
    arena_done(&arena);
}

/* ---- entry points ---- */

/* The lists of stuck timers change only while nothing is being read. */
void lease_span_look(struct lease_span *span, struct range_store *store) {
    if (!span->reading) find_stuck(span, store);
    span->looks_ts[1] = span->looks_ts[0];
    span->looks_ts[0] = span->commit_ts;
    if (span->reading) return;
    if (span->phase == SPAN_IDLE)
        look_for_timers(span);
    else if (span->phase == SPAN_LOADING)
        load(span);
    else if (span->phase == SPAN_FOLLOWING && span->unread.len > 0)
        read_freed(span);
}

void lease_span_follow(struct lease_span *span) {
    uint64_t now = lease_span_now_us(span);
    if (span->watch && span->watch_us <= now) {
        span->watch_us = UINT64_MAX;
        router_watch_turn(span->watch, now);
    }
    if (lease_span_count(span) > 0 || span->stuck.len > 0) span->needed_us = now;
    if (now > span->needed_us + LINGER_US) span->phase = SPAN_OVER;
}
