#include "router/core/scan_ahead.h"

#include "base/numbers.h"
#include "router/core/operations.h"

/* A piece that was asked ahead. Its scan owns it. */
struct router_ahead_piece {
    struct list_node link; /* call.ahead.pieces */
    struct router_call *scan;
    struct router_call *question; /* NULL: it has ended */
    struct arena arena;           /* of the bounds and the answer */
    struct slice start, end;
    size_t row_bytes_max; /* of an answer that is kept */
    bool is_answered;
    struct range_reply answer;
};

#define PIECE_ARENA_BLOCK_BYTES 256U
/* What a piece takes beside its rows and its bounds. */
#define PIECE_BYTES \
    (sizeof(struct router_ahead_piece) + sizeof(struct router_call) + sizeof(struct router_part))

static struct router_ahead_piece *piece_at(struct list_node *link) {
    return CONTAINER_OF(link, struct router_ahead_piece, link);
}

/* The question has a copy of the bounds. */
static size_t bytes_of(const struct router_ahead_piece *piece) {
    return PIECE_BYTES + 2 * (piece->start.len + piece->end.len) + piece->row_bytes_max;
}

/* ---- answers ---- */

static void keep_answer(struct router_ahead_piece *piece, const struct router_reply *reply) {
    struct range_row *rows = ARENA_NEW_ARRAY(&piece->arena, struct range_row, reply->row_count + 1);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        rows[i] = reply->rows[i];
        rows[i].key = arena_copy(&piece->arena, rows[i].key);
        rows[i].value = arena_copy(&piece->arena, rows[i].value);
    }
    piece->answer = (struct range_reply){.row_count = reply->row_count,
                                         .rows = rows,
                                         .count_only = piece->scan->count_only,
                                         .count = reply->count,
                                         .more = reply->more,
                                         .resume = arena_copy(&piece->arena, reply->resume)};
    piece->is_answered = true;
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    struct router_ahead_piece *piece = ctx;
    if (!piece) return;
    const bool met_lock = reply->outcome != NULL;
    if (reply->code == ROUTER_OK && !met_lock && piece->question->row_bytes <= piece->row_bytes_max)
        keep_answer(piece, reply);
    piece->question = NULL;
    struct router_part *part = router_call_part(piece->scan);
    if (part->state == PART_HELD) router_part_ready(part);
}

/* ---- giving up ---- */

static void end_question(struct router_call *question) {
    router_call_fail(question, ROUTER_UNAVAILABLE, SLICE_LITERAL("its scan does not need it"));
}

/* A question that a node has stays until that attempt ends, or its range would seem silent. */
static void give_up(struct router_call *question) {
    const enum part_state state = router_call_part(question)->state;
    question->ctx = NULL;
    if (state != PART_FRAMED && state != PART_SENT) end_question(question);
}

static struct router_ahead_piece *take_first(struct router_call *call) {
    struct router_ahead_piece *piece = piece_at(list_pop_front(&call->ahead.pieces));
    call->ahead.count--;
    call->ahead.bytes -= bytes_of(piece);
    return piece;
}

static void piece_free(struct router_ahead_piece *piece) {
    if (piece->question) give_up(piece->question);
    arena_done(&piece->arena);
    memory_free(piece);
}

static void free_pieces(struct router_call *call) {
    while (call->ahead.count > 0)
        piece_free(take_first(call));
    ASSERT_CMP(call->ahead.bytes, ==, 0);
}

/* ---- asking ---- */

/* How many pieces behind the one at the front are worth asking for. */
static uint32_t pieces_wanted(const struct router_call *call) {
    if (call->ahead.short_pieces < 2 || call->read_mode != RANGE_READ_AT) return 0;
    if (call->at == RANGE_AT_NOW) return 0; /* a standby has made it a snapshot midway */
    uint64_t wanted = call->ahead.short_pieces - 1;
    if (call->ahead.last_rows > 0)
        wanted = min_u64(wanted, (call->row_limit - call->row_count - 1) / call->ahead.last_rows);
    return (uint32_t)min_u64(wanted, ROUTER_SCAN_AHEAD_MAX - 1);
}

/* Half of the router is left to calls that are certainly needed. */
static bool is_crowded(const struct router *router) {
    return router->outstanding >= router->config.outstanding_max / 2 ||
           router->outstanding_bytes >= router->config.outstanding_bytes_max / 2;
}

/* Sets the bounds of the piece behind all that was asked for. False: there is none, or its range is
 * unknown or failing. */
static bool find_next(const struct router_call *call, struct router_ahead_piece *next) {
    const struct router_ahead_piece *last =
        call->ahead.count > 0 ? piece_at(call->ahead.pieces.prev) : NULL;
    const struct route_cache *cache = &call->router->cache;
    const struct route *route;
    next->start = call->start;
    next->end = call->end;
    if (call->reverse) {
        next->end = last ? last->start : call->piece_start;
        if (slice_equal(next->end, call->start)) return false;
        route = route_cache_find_before(cache, next->end);
    } else {
        next->start = last ? last->end : call->piece_end;
        if (slice_equal(next->start, call->end)) return false;
        route = route_cache_find(cache, next->start);
    }
    if (!route || route_is_failing(call->router, route)) return false;
    router_scan_cut(route, call->narrowed, &next->start, &next->end);
    return true;
}

/* It outlasts its scan, whose deadline then answers with what has been read. */
static void start_question(struct router_ahead_piece *piece) {
    const struct router_call *call = piece->scan;
    const struct router_request request = {.op = ROUTER_SCAN,
                                           .user = call->user,
                                           .narrowed = call->narrowed,
                                           .deadline_us =
                                               min_u64(call->deadline.node.key, UINT64_MAX - 1) + 1,
                                           .read_mode = RANGE_READ_AT,
                                           .at = call->at,
                                           .follower = call->follower,
                                           .start = piece->start,
                                           .end = piece->end,
                                           .reverse = call->reverse,
                                           .keys_only = call->keys_only,
                                           .count_only = call->count_only,
                                           .sample_bytes = call->sample_bytes,
                                           .with_meta = call->with_meta,
                                           .row_limit = call->row_limit - call->row_count,
                                           .byte_limit = (uint32_t)piece->row_bytes_max};
    piece->question = router_call_start(call->router, &request, CALL_STEP, 0, on_answer, piece);
    if (!piece->question) return;
    piece->question->ahead.is_question = true;
    piece->question->chosen_us = call->chosen_us;
}

static bool ask_next(struct router_call *call) {
    struct router_ahead_piece next = {
        .scan = call,
        .row_bytes_max = 1 + max_u64(call->byte_limit / (2 * ROUTER_SCAN_AHEAD_MAX),
                                     2 * call->ahead.last_bytes)};
    if (is_crowded(call->router) || !find_next(call, &next)) return false;
    /* The scan's own part may yet bring the piece at the front. */
    if (!router_ahead_has_room(call, bytes_of(&next) + call->ahead.last_bytes)) return false;
    struct router_ahead_piece *piece = MEMORY_NEW(struct router_ahead_piece);
    *piece = next;
    arena_init(&piece->arena, PIECE_ARENA_BLOCK_BYTES);
    piece->start = arena_copy(&piece->arena, next.start);
    piece->end = arena_copy(&piece->arena, next.end);
    call->ahead.give_up = free_pieces;
    if (call->ahead.count++ == 0) list_init(&call->ahead.pieces);
    list_push_back(&call->ahead.pieces, &piece->link);
    call->ahead.bytes += bytes_of(piece);
    start_question(piece);
    return true;
}

/* ---- taking ---- */

/* Below 0: the scan has passed the beginning of the piece. 0: it stands there. */
static int distance_to(const struct router_call *call, const struct router_ahead_piece *piece) {
    if (!call->reverse) return slice_compare(piece->start, call->start);
    return call->end.len == 0 ? 1 : slice_compare(call->end, piece->end);
}

/* After a merge, the scan's own part may have read what was asked ahead. NULL: no piece begins at
 * the scan's front. */
static struct router_ahead_piece *find_front(struct router_call *call) {
    while (call->ahead.count > 0) {
        struct router_ahead_piece *first = piece_at(call->ahead.pieces.next);
        const int distance = distance_to(call, first);
        if (distance >= 0) return distance == 0 ? first : NULL;
        piece_free(take_first(call));
    }
    return NULL;
}

/* Cuts the answer to the rows that the page still takes. False: it ends early for its small share
 * of the bytes, and would end the page there. */
static bool fit_answer(const struct router_call *call, struct range_reply *answer) {
    const uint32_t rows_left = call->row_limit - call->row_count;
    if (answer->row_count <= rows_left)
        return !answer->more || answer->row_count == 0 || answer->row_count == rows_left;
    answer->row_count = rows_left;
    answer->more = true;
    answer->resume = answer->rows[call->reverse ? rows_left - 1 : rows_left].key;
    return true;
}

static bool take_front(struct router_part *part) {
    struct router_call *call = part->call;
    struct router_ahead_piece *piece = take_first(call);
    const bool is_of_use = piece->is_answered && fit_answer(call, &piece->answer);
    if (is_of_use) {
        call->piece_start = arena_copy(&call->arena, piece->start);
        call->piece_end = arena_copy(&call->arena, piece->end);
        const enum status status = router_scan_reply(part, &piece->answer);
        ASSERT(status == STATUS_OK); /* its question has checked the rows */
    } else {
        call->ahead.short_pieces = 0;
    }
    piece_free(piece);
    return is_of_use;
}

bool router_ahead_serves(struct router_part *part) {
    struct router_call *call = part->call;
    if (call->ahead.is_question) {
        const bool is_given_up = call->ctx == NULL;
        if (is_given_up) end_question(call);
        return is_given_up;
    }
    if (!router_ahead_has_room(call, 0)) router_ahead_end(call);
    const struct router_ahead_piece *front = find_front(call);
    if (front && !front->question) return take_front(part);
    const uint32_t wanted = pieces_wanted(call) + (front ? 1 : 0);
    while (call->ahead.count < wanted)
        if (!ask_next(call)) break;
    if (front) router_part_hold(part);
    return front != NULL;
}
