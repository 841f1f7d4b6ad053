/* The entry points of a watch, and what it tells its owner. watching/ has its parts. */
#include "router/watch.h"

#include <stdlib.h>

#include "router/entry.h"
#include "router/watching/watching.h"

const char *router_interval_problem(const struct router_interval *interval) {
    if (interval->start.len > TXN_BOUND_BYTES_MAX || interval->end.len > TXN_BOUND_BYTES_MAX)
        return "a bound of an interval may have at most 4097 bytes";
    if (interval->end.len > 0 && slice_compare(interval->start, interval->end) >= 0)
        return "an interval's end must come after its start";
    return NULL;
}

static int compare_starts(const void *a, const void *b) {
    const struct router_interval *left = a, *right = b;
    return slice_compare(left->start, right->start);
}

/* Intervals that overlap become one, so that no event is told twice. */
static void add_intervals(struct router_watch *watch, const struct router_interval *intervals,
                          uint32_t count, uint64_t after) {
    if (count == 0) return;
    struct router_interval *sorted = memory_alloc(count * sizeof(*sorted));
    memcpy(sorted, intervals, count * sizeof(*sorted));
    qsort(sorted, count, sizeof(*sorted), compare_starts);
    struct router_interval joined = sorted[0];
    for (uint32_t i = 1; i < count && joined.end.len > 0; i++) {
        if (slice_compare(sorted[i].start, joined.end) >= 0) {
            router_pieces_add(watch, &joined, after);
            joined = sorted[i];
        } else if (sorted[i].end.len == 0 || slice_compare(sorted[i].end, joined.end) > 0) {
            joined.end = sorted[i].end;
        }
    }
    router_pieces_add(watch, &joined, after);
    memory_free(sorted);
}

struct router_watch *router_watch_new(struct router *router,
                                      const struct router_interval *intervals, uint32_t count,
                                      uint64_t after, bool previous_values,
                                      const struct router_watch_events *events, void *ctx) {
    ASSERT(!events->exported || (after != RANGE_WATCH_FROM_NOW && !previous_values));
    struct router_watch *watch = MEMORY_NEW(struct router_watch);
    watch->router = router;
    watch->previous_values = previous_values;
    watch->events = events;
    watch->ctx = ctx;
    watch->due_us = UINT64_MAX;
    watch->horizon = UINT64_MAX;
    list_init(&watch->pieces);
    list_init(&watch->rounds.calls);
    add_intervals(watch, intervals, count, after);
    router->watching.watch_count++;
    return watch;
}

void router_watch_narrow(struct router_watch *watch, struct slice user) {
    watch->narrowed = true;
    watch->user = user;
}

void router_watch_set_with_meta(struct router_watch *watch) {
    watch->with_meta = true;
}

void router_watch_set_ordered(struct router_watch *watch, size_t backlog_bytes_max) {
    ASSERT(watch->events->committed && !watch->events->exported);
    watch->ordered = true;
    watch->transaction_bytes_max = ROUTER_WATCH_TRANSACTION_BYTES_MAX;
    watch->backlog_bytes_max =
        backlog_bytes_max > 0 ? backlog_bytes_max : ROUTER_WATCH_BACKLOG_BYTES_DEFAULT;
}

void router_watch_set_transaction_bytes_max(struct router_watch *watch, size_t bytes) {
    watch->transaction_bytes_max = bytes;
}

void router_watch_free(struct router_watch *watch) {
    if (!watch) return;
    struct router *router = watch->router;
    bool outermost = router_enter(router, 0);
    watch->over = true;
    router_rounds_cancel(watch);
    router_pieces_free(watch);
    router_held_done(&watch->backlog);
    memory_free(watch);
    router->watching.watch_count--;
    router_leave(router, outermost);
}

static void note_progress(struct router_watch *watch, uint64_t version) {
    watch->reported_us = watch->router->now_us;
    watch->progress = version;
    if (version >= watch->rounds.wanted) watch->hurried = false;
}

/* One batch in a turn, so that a long backlog does not keep the router from its other work. False:
 * events at or below the frontier remain. */
static bool tell_backlog(struct router_watch *watch, uint64_t frontier) {
    if (router_held_is_empty(&watch->backlog)) return true;
    if (watch->held) return false;
    struct arena arena;
    arena_init(&arena, 0);
    const bool goes_on = watch_is_amid_large(watch) && frontier < watch->horizon;
    struct held_batch batch =
        router_held_peek(&watch->backlog, goes_on ? watch->horizon : frontier, &arena);
    if (goes_on && batch.through > 0) { /* The last event must come with the progress. */
        batch.count--;
        batch.through = 0;
    }
    if (batch.count > 0)
        watch->held =
            !watch->events->committed(watch->ctx, batch.events, batch.count, batch.through);
    arena_done(&arena);
    if (batch.count == 0) return true;
    if (watch->held) return false;
    router_held_pop(&watch->backlog, batch.count);
    router_pieces_fit_backlog(watch);
    if (batch.through > 0) note_progress(watch, batch.through);
    if (batch.through < frontier) watch_wake_at(watch, 0);
    return batch.through == frontier;
}

static void tell_progress(struct router_watch *watch, uint64_t frontier) {
    bool first = watch->reported_us == 0;
    uint64_t due_us = watch->reported_us + ROUTER_WATCH_PROGRESS_US;
    if (!first && frontier <= watch->progress) return;
    if (!first && !watch->hurried && watch->router->now_us < due_us) {
        watch_wake_at(watch, due_us);
        return;
    }
    note_progress(watch, frontier);
    watch->events->progress(watch->ctx, frontier);
}

static void raise_horizon(struct router_watch *watch) {
    if (watch->large_version != watch->horizon + 1) watch->large_version = 0;
    watch->horizon = watch->large_version > 0 ? watch->large_version : UINT64_MAX;
}

void router_watch_turn(struct router_watch *watch, uint64_t now_us) {
    if (watch->over) return;
    bool outermost = router_enter(watch->router, now_us);
    watch->due_us = UINT64_MAX;
    uint64_t frontier = router_pieces_frontier(watch);
    if (watch->begun && tell_backlog(watch, frontier) && !watch->over) {
        if (frontier == watch->horizon) raise_horizon(watch);
        tell_progress(watch, frontier);
    }
    router_pieces_join(watch);
    router_pieces_ask(watch);
    if (frontier != RANGE_WATCH_FROM_NOW) router_rounds_follow(watch, frontier);
    router_leave(watch->router, outermost);
}

uint32_t router_watch_piece_count(const struct router_watch *watch) {
    return watch->piece_count;
}

void router_watch_hold(struct router_watch *watch, bool held) {
    if (watch->held && !held) watch_wake_at(watch, 0);
    watch->held = held;
}

void router_watch_hurry(struct router_watch *watch, uint64_t version) {
    if (version <= watch->progress) return;
    if (version > watch->rounds.wanted) watch->rounds.wanted = version;
    watch->hurried = true;
    watch_wake_at(watch, 0);
}
