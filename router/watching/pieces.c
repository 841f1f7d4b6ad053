/* The questions of a watch's pieces, and their answers. */
#include "router/watching/watching.h"

#include "base/numbers.h"

/* The pause of a watch that exports, after it has caught up with a busy range. Larger answers cost
 * the range less, but the effects ring must remember what happens meanwhile. */
#define EXPORT_PAUSE_US 100000U

static void set_position(struct watch_piece *piece, const struct range_watch_position *position) {
    buf_assign(&piece->key, position->key);
    buf_assign(&piece->within, position->within);
    piece->position = *position;
    piece->position.key = slice_from_buf(&piece->key);
    piece->position.within = slice_from_buf(&piece->within);
}

/* It enters the watch's list behind `before`. */
static struct watch_piece *piece_new(struct router_watch *watch, struct list_node *before,
                                     struct slice start, struct slice end,
                                     const struct range_watch_position *position) {
    struct watch_piece *piece = MEMORY_NEW(struct watch_piece);
    piece->watch = watch;
    piece->start = buf_from_slice(start);
    piece->end = buf_from_slice(end);
    set_position(piece, position);
    piece->wait_us = ROUTER_WATCH_WAIT_US_MIN;
    list_push_front(before, &piece->link);
    watch->piece_count++;
    watch->router->watching.piece_count++;
    return piece;
}

void router_pieces_add(struct router_watch *watch, const struct router_interval *interval,
                       uint64_t after) {
    struct range_watch_position position = {.after = after};
    /* The list owns it. */
    (void)piece_new(watch, watch->pieces.prev, interval->start, interval->end, &position);
}

/* The range answers it some time, and that answer finds nothing. */
static void withdraw_question(struct watch_piece *piece) {
    struct router_call *question = piece->question;
    piece->question = NULL;
    piece->wait_us = ROUTER_WATCH_WAIT_US_MIN;
    if (question) router_call_fail(question, ROUTER_UNAVAILABLE, SLICE_EMPTY);
}

static void piece_free(struct watch_piece *piece) {
    withdraw_question(piece);
    piece->watch->piece_count--;
    piece->watch->router->watching.piece_count--;
    list_remove(&piece->link);
    buf_done(&piece->start);
    buf_done(&piece->end);
    buf_done(&piece->key);
    buf_done(&piece->within);
    memory_free(piece);
}

void router_pieces_free(struct router_watch *watch) {
    LIST_FOR_EACH_SAFE (link, &watch->pieces)
        piece_free(watch_piece_of(link));
}

const struct router_part *router_piece_waiting_part(const struct watch_piece *piece) {
    const struct router_call *question = piece->question;
    if (!question || question->op != ROUTER_WATCH || piece->position.until > 0) return NULL;
    const struct router_part *part = router_call_part(question);
    bool left = part->state == PART_FRAMED || part->state == PART_SENT;
    return left && !part->is_probe && slice_equal(question->piece_end, question->end) ? part : NULL;
}

uint64_t router_pieces_frontier(const struct router_watch *watch) {
    uint64_t least = UINT64_MAX;
    LIST_FOR_EACH (link, &watch->pieces) {
        const struct watch_piece *piece = CONTAINER_OF(link, struct watch_piece, link);
        if (piece->position.after < least) least = piece->position.after;
    }
    return least;
}

/* ---- positions ---- */

/* The part of a position that lies between two versions. */
static struct range_watch_position clamp(struct range_watch_position position, uint64_t least,
                                         uint64_t most) {
    if (position.after < least) position.after = least;
    if (position.after > most) position.after = most;
    if (position.until > most) position.until = most;
    if (position.until <= position.after)
        return (struct range_watch_position){.after = position.after};
    if (position.key_after < position.after) position.key_after = position.after;
    if (position.key_after > position.until) position.key_after = position.until;
    return position;
}

/* A round may have brought the piece further than the range's answer says. */
static void go_to(struct watch_piece *piece, const struct range_watch_position *position) {
    struct range_watch_position next =
        clamp(*position, piece->position.after, piece->watch->horizon);
    set_position(piece, &next);
    watch_moved(piece->watch);
}

void router_piece_close(struct watch_piece *piece, uint64_t closed) {
    if (closed < piece->position.after) return;
    go_to(piece, &(struct range_watch_position){.after = closed});
    piece->question->watch->position = piece->position; /* for an attempt at another leader */
}

/* What lies from `at` on stays where it was, as a piece of its own. */
static void cut(struct watch_piece *piece, struct slice at) {
    struct slice end = slice_from_buf(&piece->end);
    struct range_watch_position position = router_position_within(&piece->position, at, end);
    struct watch_piece *rest = piece_new(piece->watch, &piece->link, at, end, &position);
    rest->worker = piece->worker;
    rest->slack_us = piece->slack_us;
    buf_assign(&piece->end, at);
    watch_wake_at(piece->watch, 0);
}

/* The range at which its question waits; 0: none. */
static uint64_t range_of(const struct watch_piece *piece) {
    const struct router_part *part = router_piece_waiting_part(piece);
    return part ? part->range_id : 0;
}

static bool continues(const struct watch_piece *piece, const struct watch_piece *before) {
    return piece->position.after == before->position.after &&
           slice_equal(slice_from_buf(&piece->start), slice_from_buf(&before->end));
}

void router_pieces_join(struct router_watch *watch) {
    if (!list_empty(&watch->rounds.calls)) return; /* they point to pieces */
    struct watch_piece *first = NULL;
    uint64_t first_range_id = 0;
    LIST_FOR_EACH_SAFE (link, &watch->pieces) {
        struct watch_piece *piece = watch_piece_of(link);
        uint64_t range_id = range_of(piece);
        if (range_id == 0 || range_id != first_range_id || !continues(piece, first)) {
            first = piece;
            first_range_id = range_id;
            continue;
        }
        withdraw_question(first);
        buf_assign(&first->end, slice_from_buf(&piece->end));
        piece_free(piece);
    }
}

/* ---- the backlog of an ordered watch ---- */

static void end(struct router_watch *watch, uint64_t compacted, struct slice why) {
    watch->over = true;
    watch->events->over(watch->ctx, compacted, why);
}

static void lower_horizon(struct router_watch *watch, uint64_t horizon) {
    watch->horizon = horizon;
    LIST_FOR_EACH (link, &watch->pieces) {
        struct watch_piece *piece = watch_piece_of(link);
        if (piece->position.after <= horizon && piece->position.until <= horizon) continue;
        withdraw_question(piece);
        piece->position = clamp(piece->position, 0, horizon);
    }
    watch_wake_at(watch, 0);
}

static size_t report_backlog(const struct router_watch *watch) {
    const struct router_watch_events *events = watch->events;
    size_t room = events->holds ? events->holds(watch->ctx, watch->backlog.bytes) : SIZE_MAX;
    return room < watch->backlog_bytes_max ? room : watch->backlog_bytes_max;
}

/* Half of the room is made free, so that the next events do not cause the same work again. */
void router_pieces_fit_backlog(struct router_watch *watch) {
    size_t room = report_backlog(watch), oldest_bytes = 0;
    if (watch->backlog.bytes <= room || watch_is_amid_large(watch)) return;
    uint64_t horizon = router_held_trim(&watch->backlog, room / 2, &oldest_bytes);
    if (oldest_bytes > watch->transaction_bytes_max) {
        watch->large_version = router_held_drop_waiting(&watch->backlog);
        horizon = watch->large_version - 1;
    }
    if (horizon < watch->horizon) lower_horizon(watch, horizon);
    (void)report_backlog(watch); /* what is left cannot be dropped */
}

/* ---- answers ---- */

static bool tell_part(struct router_watch *watch, const struct range_watch_answer *answer) {
    struct range_event *events = memory_alloc(answer->event_count * sizeof(*events));
    uint32_t count = 0;
    for (uint32_t i = 0; i < answer->event_count; i++)
        if (answer->events[i].version == watch->large_version) events[count++] = answer->events[i];
    bool taken = count == 0 || watch->events->part(watch->ctx, events, count);
    memory_free(events);
    return taken;
}

/* False: the client has no room for the events. */
static bool take_events(struct router_watch *watch, const struct range_watch_answer *answer) {
    if (answer->rows.len > 0) return watch->events->exported(watch->ctx, answer->rows);
    if (answer->event_count > 0 && watch_is_amid_large(watch) && watch->events->part)
        return tell_part(watch, answer);
    bool (*take)(void *, const struct range_event *, uint32_t) =
        watch->ordered ? watch->events->may_hold : watch->events->changed;
    if (take && answer->event_count > 0 && !take(watch->ctx, answer->events, answer->event_count))
        return false;
    for (uint32_t i = 0; i < answer->event_count; i++) {
        const struct range_event *event = &answer->events[i];
        if (event->version > watch->horizon) continue;
        if (event->version > watch->rounds.wanted) watch->rounds.wanted = event->version;
        if (event->version > watch->rounds.issued) watch->rounds.issued = event->version;
        if (watch->ordered) router_held_add(&watch->backlog, event);
    }
    return true;
}

static void ask(struct watch_piece *piece);

/* A transaction that is too large to hold is fetched piece by piece, as fast as it is told. */
static bool is_fetched_in_order(const struct router_watch *watch) {
    return watch_is_amid_large(watch) && !watch->events->part;
}

static bool is_out_of_turn(const struct watch_piece *piece) {
    const struct router_watch *watch = piece->watch;
    if (!is_fetched_in_order(watch)) return false;
    LIST_FOR_EACH (link, &watch->pieces)
        if (watch_piece_of(link)->position.after < watch->horizon)
            return watch_piece_of(link) != piece;
    return true;
}

/* A question keeps its place at the node even if its watch ends. Watches often end soon after their
 * start or an event, so only a piece that has been idle asks for a long wait. One that is amid a
 * scan is not idle: it takes part in no round, so only its deadline reveals a silent node. */
static uint64_t next_wait_us(const struct range_watch_answer *answer) {
    bool idle = answer->event_count == 0 && answer->rows.len == 0 && answer->position.until == 0;
    return idle ? ROUTER_WATCH_WAIT_US_MAX : ROUTER_WATCH_WAIT_US_MIN;
}

static void on_answer(struct watch_piece *piece, const struct router_reply *reply) {
    const struct range_watch_answer *answer = reply->watch;
    struct router_watch *watch = piece->watch;
    piece->wait_us = next_wait_us(answer);
    if (!slice_equal(reply->resume, slice_from_buf(&piece->end))) cut(piece, reply->resume);
    if (answer->broken && watch->events->broken && answer->position.after > piece->position.after) {
        watch->over = true;
        watch->events->broken(watch->ctx, answer->position.after,
                              SLICE_LITERAL(ROUTER_WATCH_BROKEN_TEXT));
        return;
    }
    if (answer->compacted && answer->position.after > piece->position.after) {
        end(watch, answer->position.after,
            SLICE_LITERAL("the changes since that version are no longer retained"));
        return;
    }
    if (answer->compacted) { /* rounds have passed what is forgotten since it was asked */
        watch_wake_at(watch, watch->router->now_us + ROUTER_WATCH_PROGRESS_US);
        return;
    }
    if (is_out_of_turn(piece)) return; /* it was asked before, and will be again */
    if (take_events(watch, answer))
        go_to(piece, &answer->position);
    else
        watch->held = true;
    if (watch->ordered && answer->event_count > 0) router_pieces_fit_backlog(watch);
    if (answer->rows.len > 0 && answer->position.until == 0) {
        /* The pauses of all pieces end together, so that they share a turn and their frames. */
        piece->retry_us = (watch->router->now_us / EXPORT_PAUSE_US + 1) * EXPORT_PAUSE_US;
        watch_wake_at(watch, piece->retry_us);
        return;
    }
    ask(piece);
}

/* One timestamp of the oracle is "now" for every piece. */
static void on_now(struct router_watch *watch, uint64_t now) {
    LIST_FOR_EACH (link, &watch->pieces)
        watch_piece_of(link)->position.after = now;
    watch_moved(watch);
}

static void set_slack(struct watch_piece *piece, uint64_t slack_us) {
    piece->slack_us = min_u64(slack_us, ROUTER_WATCH_SLACK_US_MAX);
}

/* The next answer may be twice as late as this one. A quick one only halves the slack, because it
 * may have been small. */
static void time_answer(struct watch_piece *piece, const struct router_call *question) {
    uint64_t due_us = question->last_sent_us + piece->wait_us;
    uint64_t late_us = max_u64(piece->watch->router->now_us, due_us) - due_us;
    set_slack(piece, max_u64(2 * late_us, piece->slack_us / 2));
}

static void on_failure(struct watch_piece *piece, const struct router_reply *reply) {
    struct router_watch *watch = piece->watch;
    struct router *router = watch->router;
    if (reply->reason == REASON_STANDBY && watch->events->met_standby) {
        watch->over = true;
        watch->events->met_standby(watch->ctx, reply->text);
        return;
    }
    if (reply->code == ROUTER_INVALID) {
        end(watch, 0, reply->text);
        return;
    }
    if (reply->code == ROUTER_DENIED && watch->events->denied) {
        watch->over = true;
        watch->events->denied(watch->ctx, reply->text);
        return;
    }
    /* A range answers even if there were no events. So its node is gone, or its answer is slow. */
    if (reply->code == ROUTER_TIMEOUT)
        set_slack(piece, 2 * piece->slack_us + ROUTER_WATCH_MARGIN_US);
    else
        piece->retry_us =
            router->now_us + router_backoff_us(router, router->config.backoff_min_us,
                                               ROUTER_WATCH_PAUSE_US_MAX, piece->failures);
    piece->failures++;
    watch_wake_at(watch, piece->retry_us);
}

static void answered(void *ctx, const struct router_reply *reply) {
    struct watch_piece *piece = ctx;
    const struct router_call *question = piece->question; /* NULL: it was withdrawn */
    piece->question = NULL;
    if (!question || piece->watch->over) return;
    if (reply->code != ROUTER_OK) {
        on_failure(piece, reply);
        return;
    }
    piece->failures = 0;
    piece->retry_us = 0;
    time_answer(piece, question);
    if (piece->position.after == RANGE_WATCH_FROM_NOW)
        on_now(piece->watch, reply->as_of);
    else
        on_answer(piece, reply);
}

/* ---- questions ---- */

static void submit(struct watch_piece *piece, struct router_request *request) {
    request->user = piece->watch->user;
    request->narrowed = piece->watch->narrowed;
    request->start = slice_from_buf(&piece->start);
    piece->question =
        router_call_start(piece->watch->router, request, CALL_CLIENT, 0, answered, piece);
    if (!piece->question) { /* the router is full, or closing */
        on_failure(piece, &(struct router_reply){.code = ROUTER_BUSY});
        return;
    }
    piece->question->slack_us = piece->slack_us;
    piece->question->moves_deadline = true;
}

/* A snapshot of the piece's first key names a new timestamp, in clusters of every version. */
static void ask_for_now(struct watch_piece *piece) {
    const struct router *router = piece->watch->router;
    uint64_t timeout_us = router->config.default_timeout_us
                          << min_u64(piece->failures, ROUTER_DEADLINE_DOUBLINGS_MAX);
    struct buf behind = buf_from_slice(slice_from_buf(&piece->start));
    buf_append_byte(&behind, 0);
    submit(piece,
           &(struct router_request){
               .op = ROUTER_SCAN,
               .deadline_us = router->now_us + timeout_us,
               .read_mode = RANGE_READ_AT,
               .at = RANGE_AT_NOW,
               .end = slice_from_buf(behind.len <= TXN_BOUND_BYTES_MAX ? &behind : &piece->end),
               .keys_only = true,
               .row_limit = 1});
    buf_done(&behind);
}

/* Otherwise each range's answer would reveal only the next range. */
static void cut_by_cache(struct watch_piece *piece) {
    const struct route *route =
        route_cache_find(&piece->watch->router->cache, slice_from_buf(&piece->start));
    if (route && route_end_for(route, piece->watch->narrowed).len > 0 &&
        !range_descriptor_covers(&route->descriptor, slice_from_buf(&piece->start),
                                 slice_from_buf(&piece->end)))
        cut(piece, slice_from_buf(&route->descriptor.end));
}

static void ask(struct watch_piece *piece) {
    const struct router_watch *watch = piece->watch;
    const struct router *router = watch->router;
    if (watch->held || watch->over || piece->position.after >= watch->horizon) return;
    if (is_out_of_turn(piece) || (is_fetched_in_order(watch) && watch->backlog.waiting.count > 0))
        return;
    cut_by_cache(piece);
    struct range_watch_question question = {.position = piece->position,
                                            .previous_values = watch->previous_values,
                                            .with_meta = watch->with_meta,
                                            .exports = watch->events->exported != NULL};
    uint64_t deadline_us =
        router->now_us + piece->wait_us + ROUTER_WATCH_MARGIN_US + piece->slack_us;
    submit(piece, &(struct router_request){.op = ROUTER_WATCH,
                                           .deadline_us = deadline_us,
                                           .end = slice_from_buf(&piece->end),
                                           .watch = &question});
}

void router_pieces_ask(struct router_watch *watch) {
    /* Pieces that come into being meanwhile follow the one that is cut. */
    LIST_FOR_EACH (link, &watch->pieces) {
        struct watch_piece *piece = watch_piece_of(link);
        bool from_now = piece->position.after == RANGE_WATCH_FROM_NOW;
        if (!piece->question && piece->retry_us > watch->router->now_us)
            watch_wake_at(watch, piece->retry_us);
        else if (!piece->question && from_now)
            ask_for_now(piece);
        else if (!piece->question)
            ask(piece);
        if (from_now) return; /* the first piece asks for all */
    }
}
