/* Keeps a span's entries up to date: by one scan, and then by a watch.
 *
 * Neither passes a lock, and the lock of a transaction whose anchor is unavailable stays. So a
 * timer that has been locked since two looks ago is *stuck*: both leave it out, and it is read by
 * itself once it is free. A watch takes memory for each gap between stuck timers. If they are too
 * many, the scan is repeated in its place, which reads one gap at a time. */
#include "leases/reaper/span.h"

#include "base/assert.h"
#include "range/orphans.h"

#define LINGER_US UINT64_C(60000000) /* of the watch, behind the last timer */
#define PAGE_US UINT64_C(2000000)    /* a page that waits for a lock is given up after that */
#define FREED_MAX 500U               /* timers in one read */

static void load(struct lease_span *span);
static void read_on(struct lease_span *span);

static const struct lease_name *names_of(const struct buf *names, uint32_t *ret_count) {
    *ret_count = (uint32_t)(names->len / sizeof(struct lease_name));
    return (const void *)names->data;
}

static void begin_read(struct lease_span *span, struct router_request request,
                       router_done_fn *done) {
    ASSERT(!span->reading);
    span->reading = true;
    span->calls++;
    request.is_admitted = true;
    router_submit(span->env.router, &request, lease_span_now_us(span), done, span);
}

/* False: the reply is no longer wanted, or has failed. A later look tries again. */
static bool end_read(struct lease_span *span, const struct router_reply *reply) {
    span->reading = false;
    if (!lease_span_return(span) || span->phase == SPAN_OVER) return false;
    if (reply->code == ROUTER_INVALID) span->phase = SPAN_OVER; /* its moment is too old */
    return reply->code == ROUTER_OK;
}

static bool is_watchable(const struct lease_span *span) {
    return span->stuck.len / sizeof(struct lease_name) < ROUTER_WATCH_INTERVALS_MAX;
}

/* The number of stuck timers that lie before the key. */
static uint32_t count_stuck_before(const struct lease_span *span, struct slice key) {
    uint32_t low = 0, high;
    const struct lease_name *stuck = names_of(&span->stuck, &high);
    struct arena arena = {0};
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        arena_reset(&arena);
        struct slice timer = lease_row_key(&arena, LEASE_ROW_TIMER, stuck[middle], SLICE_EMPTY);
        if (slice_compare(timer, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    arena_done(&arena);
    return low;
}

/* The first gaps between stuck timers from `start` on. Their bounds are in `arena`. */
static uint32_t cut_gaps(const struct lease_span *span, struct slice start, struct arena *arena,
                         uint32_t most, struct router_interval *ret_gaps) {
    uint32_t stuck_count, count = 0;
    const struct lease_name *stuck = names_of(&span->stuck, &stuck_count);
    for (uint32_t i = count_stuck_before(span, start); i <= stuck_count && count < most; i++) {
        struct slice end = i < stuck_count
                               ? lease_row_key(arena, LEASE_ROW_TIMER, stuck[i], SLICE_EMPTY)
                               : slice_from_buf(&span->end);
        if (slice_compare(start, end) < 0) ret_gaps[count++] = (struct router_interval){start, end};
        if (i < stuck_count) start = lease_row_end(arena, LEASE_ROW_TIMER, stuck[i]);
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
    if (!is_watchable(span)) return;
    struct arena arena = {0};
    struct router_interval *intervals =
        ARENA_NEW_ARRAY(&arena, struct router_interval, ROUTER_WATCH_INTERVALS_MAX);
    uint32_t count =
        cut_gaps(span, slice_from_buf(&span->start), &arena, ROUTER_WATCH_INTERVALS_MAX, intervals);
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
    span->scan_ts = reply->as_of;
    if (span->loaded_us == 0) {
        span->loaded_ts = reply->as_of;
        span->loaded_us = lease_span_now_us(span);
        lease_span_begin_serving(span);
    }
    for (uint32_t i = 0; i < reply->row_count; i++)
        lease_span_note(span, &reply->rows[i]);
    buf_assign(&span->cursor, reply->more ? reply->resume : slice_from_buf(&span->page_end));
    load(span);
}

static void rewind_scan(struct lease_span *span) {
    span->scan_ts = RANGE_AT_NOW;
    buf_assign(&span->cursor, slice_from_buf(&span->start));
}

/* A repeated scan leaves `progress` alone: it sees no deletions, so a later watch must tell them.
 */
static void end_scan(struct lease_span *span) {
    uint64_t now = lease_span_now_us(span);
    span->scan_us = now + (now - span->scan_us); /* it pauses for as long as it took */
    rewind_scan(span);
    if (span->phase != SPAN_LOADING) return;
    span->phase = SPAN_FOLLOWING;
    span->progress = span->loaded_ts;
    span->needed_us = now;
    begin_watch(span);
}

static void load(struct lease_span *span) {
    struct arena arena = {0};
    struct router_interval gap;
    if (span->scan_ts == RANGE_AT_NOW) span->scan_us = lease_span_now_us(span);
    if (cut_gaps(span, slice_from_buf(&span->cursor), &arena, 1, &gap) > 0) {
        buf_assign(&span->page_end, gap.end);
        const struct router_request request = {.op = ROUTER_SCAN,
                                               .read_mode = RANGE_READ_AT,
                                               .at = span->scan_ts,
                                               .deadline_us = lease_span_now_us(span) + PAGE_US,
                                               .with_meta = true,
                                               .start = gap.start,
                                               .end = gap.end};
        begin_read(span, request, loaded);
    } else if (span->scan_ts != RANGE_AT_NOW) {
        end_scan(span);
    }
    arena_done(&arena);
}

/* The row may lie in another range, so the scan goes on without it if it cannot be read. */
static void served_read(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    span->reading = false;
    if (!lease_span_return(span) || span->phase == SPAN_OVER) return;
    if (reply->code == ROUTER_OK) lease_span_take_served(span, reply);
    load(span);
}

static void begin_loading(struct lease_span *span) {
    span->phase = SPAN_LOADING;
    rewind_scan(span);
    span->reading = true;
    lease_span_read_served(span, served_read);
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

static void add_name(struct buf *names, struct lease_name name) {
    buf_append(names, slice_make(&name, sizeof(name)));
}

/* Those of `from` that are not in `but`. */
static struct buf names_without(const struct buf *from, const struct buf *but) {
    struct buf rest = {0};
    uint32_t count;
    const struct lease_name *names = names_of(from, &count);
    for (uint32_t i = 0; i < count; i++)
        if (!lease_names_have(but, names[i])) add_name(&rest, names[i]);
    return rest;
}

/* Holds that cannot be read would take the room of the others among the give-backs. */
static void withdraw_if_handed_in(struct lease_span *span, const struct buf *added) {
    uint32_t count;
    const struct lease_name *names = names_of(added, &count);
    for (uint32_t i = 0; i < count; i++) {
        const struct lease_entry *entry = lease_span_find(span, names[i]);
        if (!entry || !entry->is_hold || !entry->busy) continue;
        lease_give_backs_withdraw(span->give_backs);
        return;
    }
}

static void add_stuck(void *ctx, struct slice key) {
    struct lease_name name;
    struct slice suffix;
    if (lease_row_parse(key, &name, &suffix)) add_name(ctx, name);
}

static void find_stuck(struct lease_span *span, struct range_store *store) {
    struct buf stuck = {0};
    const struct range_locked_keys keys = {slice_from_buf(&span->start), slice_from_buf(&span->end),
                                           span->looks_ts[1], UINT32_MAX};
    if (keys.old_ts > 0) range_orphans_each_key(store, &keys, add_stuck, &stuck);
    struct buf added = names_without(&stuck, &span->stuck);
    bool differs = added.len > 0 || stuck.len != span->stuck.len;
    withdraw_if_handed_in(span, &added);
    buf_done(&added);
    buf_append(&span->unread, slice_from_buf(&span->stuck));
    struct buf unread = names_without(&span->unread, &stuck);
    buf_done(&span->stuck);
    buf_done(&span->unread);
    span->stuck = stuck;
    span->unread = unread;
    if (span->phase != SPAN_FOLLOWING || !differs) return;
    if (is_watchable(span)) rewind_scan(span);
    begin_watch(span);
}

static void freed_read(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!end_read(span, reply)) return;
    for (uint32_t i = 0; i < reply->row_count; i++)
        lease_span_note_read(span, reply->rows[i], reply->as_of);
    size_t bytes = reply->row_count * sizeof(struct lease_name);
    span->unread.len -= bytes;
    memmove(span->unread.data, span->unread.data + bytes, span->unread.len);
    read_on(span);
}

static void read_freed(struct lease_span *span) {
    uint32_t count;
    const struct lease_name *names = names_of(&span->unread, &count);
    if (count > FREED_MAX) count = FREED_MAX;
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

/* Reads what the watch does not tell. */
static void read_on(struct lease_span *span) {
    if (span->unread.len > 0)
        read_freed(span);
    else if (!is_watchable(span) && lease_span_now_us(span) >= span->scan_us)
        load(span);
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
    else if (span->phase == SPAN_FOLLOWING)
        read_on(span);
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
