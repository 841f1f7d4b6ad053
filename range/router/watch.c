#include "range/router/watch.h"

#include "range/router/core/core.h"
#include "range/router/entry.h"

const char *router_interval_problem(const struct router_interval *interval) {
    if (interval->start.len > TXN_BOUND_BYTES_MAX || interval->end.len > TXN_BOUND_BYTES_MAX)
        return "a bound of an interval may have at most 4097 bytes";
    if (interval->end.len > 0 && slice_compare(interval->start, interval->end) >= 0)
        return "an interval's end must come after its start";
    return NULL;
}

/* An interval of which one position holds. Each has at most one question under way. */
struct piece {
    struct list_node link;      /* watch->pieces */
    struct router_watch *watch; /* NULL: it is gone; the piece goes with its answer */
    struct buf start, end;
    struct range_watch_position position; /* its key is `key` */
    struct buf key;
    bool asked;
    uint64_t wait_us;  /* for something to happen */
    uint64_t retry_us; /* not to be asked before */
    uint32_t failures; /* in a row */
};

struct router_watch {
    struct router *router;
    struct list_node pieces;
    bool previous_values;
    struct slice user;
    const struct router_watch_events *events;
    void *ctx;
    uint64_t due_us;      /* of the next turn; UINT64_MAX: none is */
    uint64_t progress;    /* told last, */
    uint64_t reported_us; /* and when; 0: never */
    bool moved;           /* a position has changed since */
    bool held, over;
};

static void wake_at(struct router_watch *watch, uint64_t at_us) {
    if (at_us >= watch->due_us || watch->over) return;
    watch->due_us = at_us;
    watch->events->wake_at(watch->ctx, at_us);
}

static struct piece *piece_new(struct router_watch *watch, struct slice start, struct slice end,
                               const struct range_watch_position *position) {
    struct piece *piece = MEMORY_NEW(struct piece);
    piece->watch = watch;
    piece->start = buf_from_slice(start);
    piece->end = buf_from_slice(end);
    piece->position = *position;
    piece->key = buf_from_slice(position->key);
    piece->wait_us = ROUTER_WATCH_WAIT_US_MIN;
    list_push_back(&watch->pieces, &piece->link);
    return piece;
}

static void piece_free(struct piece *piece) {
    list_remove(&piece->link);
    buf_done(&piece->start);
    buf_done(&piece->end);
    buf_done(&piece->key);
    memory_free(piece);
}

struct router_watch *router_watch_new(struct router *router,
                                      const struct router_interval *intervals, uint32_t count,
                                      uint64_t after, bool previous_values,
                                      const struct router_watch_events *events, void *ctx) {
    struct router_watch *watch = MEMORY_NEW(struct router_watch);
    struct range_watch_position position = {.after = after};
    watch->router = router;
    watch->previous_values = previous_values;
    watch->events = events;
    watch->ctx = ctx;
    watch->due_us = UINT64_MAX;
    list_init(&watch->pieces);
    for (uint32_t i = 0; i < count; i++)
        (void)piece_new(watch, intervals[i].start, intervals[i].end, &position); /* in the list */
    return watch;
}

void router_watch_set_user(struct router_watch *watch, struct slice user) {
    watch->user = user;
}

void router_watch_free(struct router_watch *watch) {
    if (!watch) return;
    LIST_FOR_EACH_SAFE (link, &watch->pieces) {
        struct piece *piece = CONTAINER_OF(link, struct piece, link);
        piece->watch = NULL;
        if (piece->asked)
            list_remove(&piece->link);
        else
            piece_free(piece);
    }
    memory_free(watch);
}

static void end(struct router_watch *watch, uint64_t compacted, struct slice why) {
    watch->over = true;
    watch->events->over(watch->ctx, compacted, why);
}

/* The progress is that of the slowest piece; it is not looked for after every answer. */
static void go_to(struct piece *piece, const struct range_watch_position *position) {
    struct router_watch *watch = piece->watch;
    buf_assign(&piece->key, position->key);
    piece->position = *position;
    watch->moved = true;
    wake_at(watch, watch->reported_us ? watch->reported_us + ROUTER_WATCH_PROGRESS_US : 0);
}

/* The answer was about the first part; the rest stays where it was, as a piece of its own. */
static void cut(struct piece *piece, struct slice at) {
    struct range_watch_position position = piece->position;
    position.key = slice_from_buf(&piece->key);
    position = router_position_within(&position, at, slice_from_buf(&piece->end));
    (void)piece_new(piece->watch, at, slice_from_buf(&piece->end), &position); /* in the list */
    buf_assign(&piece->end, at);
}

static void ask(struct piece *piece);

static void on_answer(struct piece *piece, const struct router_reply *reply) {
    const struct range_watch_answer *answer = reply->watch;
    struct router_watch *watch = piece->watch;
    piece->failures = 0;
    piece->retry_us = 0;
    piece->wait_us *= 2;
    if (piece->wait_us > ROUTER_WATCH_WAIT_US_MAX) piece->wait_us = ROUTER_WATCH_WAIT_US_MAX;
    if (answer->event_count > 0) piece->wait_us = ROUTER_WATCH_WAIT_US_MIN;
    if (answer->compacted) {
        end(watch, answer->position.after,
            SLICE_LITERAL("the changes since that version are no longer retained"));
        return;
    }
    if (!slice_equal(reply->resume, slice_from_buf(&piece->end))) {
        cut(piece, reply->resume);
        wake_at(watch, watch->router->now_us);
    }
    if (answer->event_count == 0 ||
        watch->events->changed(watch->ctx, answer->events, answer->event_count))
        go_to(piece, &answer->position);
    else
        watch->held = true;
    if (!watch->held) ask(piece);
}

static void on_failure(struct piece *piece, const struct router_reply *reply) {
    struct router *router = piece->watch->router;
    if (reply->code == ROUTER_INVALID) {
        end(piece->watch, 0, reply->text);
        return;
    }
    if (reply->code == ROUTER_DENIED && piece->watch->events->denied) {
        piece->watch->over = true;
        piece->watch->events->denied(piece->watch->ctx, reply->text);
        return;
    }
    /* In time nothing happened, and nobody said so. */
    if (reply->code != ROUTER_TIMEOUT)
        piece->retry_us =
            router->now_us + router_backoff_us(router, router->config.backoff_min_us,
                                               ROUTER_WATCH_PAUSE_US_MAX, piece->failures++);
    wake_at(piece->watch, piece->retry_us);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct piece *piece = ctx;
    piece->asked = false;
    if (piece->watch && piece->watch->over) return;
    if (!piece->watch)
        piece_free(piece);
    else if (reply->code == ROUTER_OK)
        on_answer(piece, reply);
    else
        on_failure(piece, reply);
}

static void ask(struct piece *piece) {
    struct router *router = piece->watch->router;
    struct range_watch_question question = {.position = piece->position,
                                            .previous_values = piece->watch->previous_values};
    question.position.key = slice_from_buf(&piece->key);
    struct router_request request = {.op = ROUTER_WATCH,
                                     .user = piece->watch->user,
                                     .deadline_us =
                                         router->now_us + piece->wait_us + ROUTER_WATCH_MARGIN_US,
                                     .start = slice_from_buf(&piece->start),
                                     .end = slice_from_buf(&piece->end),
                                     .watch = &question};
    piece->asked = true;
    router_submit(router, &request, router->now_us, answered, piece);
}

static void tell_progress(struct router_watch *watch, uint64_t now_us) {
    uint64_t least = UINT64_MAX;
    watch->moved = false;
    LIST_FOR_EACH (link, &watch->pieces) {
        const struct piece *piece = CONTAINER_OF(link, struct piece, link);
        if (piece->position.after == RANGE_WATCH_FROM_NOW) return; /* nobody knows when "now" was */
        if (piece->position.after < least) least = piece->position.after;
    }
    if (watch->reported_us && least <= watch->progress) return;
    watch->reported_us = now_us;
    watch->progress = least;
    watch->events->progress(watch->ctx, least);
}

void router_watch_turn(struct router_watch *watch, uint64_t now_us) {
    if (watch->over) return;
    bool outermost = router_enter(watch->router, now_us);
    watch->due_us = UINT64_MAX;
    if (watch->moved) tell_progress(watch, now_us);
    /* Pieces that come into being meanwhile are at the end. */
    LIST_FOR_EACH (link, &watch->pieces) {
        struct piece *piece = CONTAINER_OF(link, struct piece, link);
        if (piece->asked || watch->held || watch->over) continue;
        if (piece->retry_us <= now_us)
            ask(piece);
        else
            wake_at(watch, piece->retry_us);
    }
    router_leave(watch->router, outermost);
}

void router_watch_hold(struct router_watch *watch, bool held) {
    if (watch->held && !held) wake_at(watch, 0);
    watch->held = held;
}
