/* SCAN: rows of [start, end) in order, range after range, one piece at a time. What remains to be
 * read is always [call.start, call.end), so a piece that has to be asked again, of whichever range
 * by then, needs no special care. At a timestamp, which is the default,
 * all of them are one consistent cut, and so are the pages that follow at the same
 * timestamp. Where ranges have few rows, the next ones are asked ahead (scan_ahead.h).
 *
 * A scan that `may_be_undated` first asks for the newest rows, as a get does, which takes no
 * timestamp. If that one piece is not all that it wants, it begins again as a snapshot.
 *
 * A node ends a piece early when it has looked at much, live or not (range/limits.h). If there was
 * any row in it, the page ends there: so the rows that a page has of one range are of one instant.
 * Else the scan goes on, and answers at the deadline with what it has, and where to go on: so a
 * client gets on through any number of deleted rows, whatever its deadlines. */
#include "base/log.h"
#include "base/numbers.h"
#include "range/protocol/sample_row.h"
#include "router/core/operations.h"
#include "router/core/scan_ahead.h"
#include "txn/reserved.h"

/* Rows stay in the call's arena when it starts over. */
#define DROPPED_BYTES_MAX (1U << 20)
#define READ_AHEAD_PAUSE_US 1000000U

static bool check_bounds(struct router_call *call, const struct router_request *request) {
    struct buf error = {0};
    if (!txn_bound_fits(request->start, !request->narrowed) ||
        !txn_bound_fits(request->end, !request->narrowed)) {
        buf_printf(&error, "a bound of the scan has %zu bytes; the limit is %u",
                   request->start.len > request->end.len ? request->start.len : request->end.len,
                   TXN_BOUND_BYTES_MAX);
    } else if (request->end.len > 0 && slice_compare(request->start, request->end) >= 0) {
        buf_printf(&error, "the scan ends at \"%s\", which is not after its start \"%s\"",
                   log_bytes(request->end), log_bytes(request->start));
    }
    bool sound = error.len == 0;
    if (!sound) router_call_fail(call, ROUTER_INVALID, slice_from_buf(&error));
    buf_done(&error);
    return sound;
}

static bool may_be_one_piece(const struct router_call *call) {
    if (call->count_only || call->sample_bytes > 0 ||
        !router_has(call->router, FEATURE_BATCH_PARTS))
        return false;
    if (call->row_limit < RANGE_SCAN_ROWS_MAX) return true;
    const struct route *first = route_cache_find(&call->router->cache, call->start);
    return first && first == route_cache_find_before(&call->router->cache, call->end);
}

bool router_scan_is_undated(const struct router_call *call) {
    return call->read_mode == RANGE_READ_LINEARIZABLE && !call->per_range;
}

bool router_scan_begin(struct router_call *call, const struct router_request *request) {
    if (!check_bounds(call, request)) return false;
    call->read_mode = request->read_mode;
    call->per_range = request->per_range || request->follower;
    call->follower = request->follower;
    call->at = request->at;
    call->max_age_ms = request->max_age_ms;
    call->start = arena_copy(&call->arena, request->start);
    call->end = arena_copy(&call->arena, request->end);
    call->reverse = request->reverse;
    call->from = call->reverse ? call->end : call->start;
    call->keys_only = request->keys_only;
    call->count_only = request->count_only;
    call->count = 0;
    call->takes_loads = false;
    call->page_us = request->page_us;
    call->sample_bytes = request->sample_bytes;
    call->with_meta = request->with_meta;
    call->row_limit = limit_or_max(request->row_limit, RANGE_SCAN_ROWS_MAX);
    call->byte_limit = limit_or_max(request->byte_limit, RANGE_REPLY_BYTES_MAX);
    if (request->may_be_undated && may_be_one_piece(call)) return true;
    /* Not only when a second page shows: to read the first twice may outlast every deadline. */
    (void)router_call_make_snapshot(call); /* its mode tells */
    return true;
}

bool router_scan_answer_instead(struct router_call *call) {
    return call->dropped_bytes > DROPPED_BYTES_MAX && router_scan_answer_early(call);
}

struct router_part *router_scan_start_over(struct router_call *call) {
    call->dropped_bytes += call->row_bytes;
    if (call->page_us > 0) call->page_due_us = call->router->now_us + call->page_us;
    router_ahead_end(call);
    *(call->reverse ? &call->end : &call->start) = call->from;
    call->ahead.short_pieces = 0;
    call->row_count = 0;
    call->row_bytes = 0;
    call->count = 0;
    call->advanced = false;
    return router_call_renew_part(call);
}

void router_scan_cut(const struct route *route, bool narrowed, struct slice *start,
                     struct slice *end) {
    const struct slice route_start = slice_from_buf(&route->descriptor.start);
    const struct slice route_end = route_end_for(route, narrowed);
    if (slice_compare(*start, route_start) < 0) *start = route_start;
    if (route_end.len > 0 && (end->len == 0 || slice_compare(*end, route_end) > 0))
        *end = route_end;
}

void router_scan_fit(struct router_part *part, const struct route *route) {
    struct router_call *call = part->call;
    struct slice start = call->start, end = call->end;
    router_scan_cut(route, call->narrowed, &start, &end);
    call->piece_start =
        slice_equal(start, call->start) ? call->start : arena_copy(&call->arena, start);
    call->piece_end = slice_equal(end, call->end) ? call->end : arena_copy(&call->arena, end);
}

/* Behind the rows, inside the piece, and not where the piece began: else it would never end. */
static bool resume_is_sound(const struct router_call *call, const struct range_reply *reply) {
    struct slice resume = reply->resume;
    if (slice_compare(resume, call->piece_start) <= 0) return false;
    if (call->piece_end.len > 0 && slice_compare(resume, call->piece_end) >= 0) return false;
    if (reply->row_count == 0) return true;
    int order = slice_compare(reply->rows[reply->row_count - 1].key, resume);
    return call->reverse ? order >= 0 : order < 0;
}

/* Rows of possible keys, inside the piece, in order, and no more than asked for. */
static bool rows_are_sound(const struct router_call *call, const struct range_reply *reply) {
    if (reply->count_only != call->count_only) return false;
    if (reply->row_count > call->row_limit - call->row_count) return false;
    if (reply->more && !resume_is_sound(call, reply)) return false;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct slice key = reply->rows[i].key;
        if (key.len == 0) return false; /* nobody can have written it */
        if (call->sample_bytes > 0 &&
            !range_sample_row_decode(reply->rows[i].value, &(struct range_sample_row){0}))
            return false;
        if (slice_compare(key, call->piece_start) < 0) return false;
        if (call->piece_end.len > 0 && slice_compare(key, call->piece_end) >= 0) return false;
        if (i == 0) continue;
        int order = slice_compare(reply->rows[i - 1].key, key);
        if (call->reverse ? order <= 0 : order >= 0) return false;
    }
    return true;
}

static bool is_last_piece(const struct router_call *call) {
    return call->reverse ? slice_equal(call->piece_start, call->start)
                         : slice_equal(call->piece_end, call->end);
}

static bool is_all_that_is_wanted(const struct router_call *call, const struct range_reply *reply) {
    if (!reply->more && is_last_piece(call)) return true;
    return reply->row_count == call->row_limit && call->row_limit < RANGE_SCAN_ROWS_MAX;
}

/* What remains begins after (reverse: ends before) what this reply covers. False: nothing remains.
 */
static bool advance(struct router_call *call, const struct range_reply *reply) {
    bool last = is_last_piece(call);
    struct slice *front = call->reverse ? &call->end : &call->start;
    if (reply->more)
        *front = arena_copy(&call->arena, reply->resume);
    else
        *front = call->reverse ? call->piece_start : call->piece_end;
    call->advanced = true;
    return reply->more || !last;
}

static void keep_rows(struct router_call *call, const struct range_reply *reply) {
    uint32_t needed = call->row_count + reply->row_count;
    if (needed > call->row_cap) {
        uint32_t cap = needed > call->row_cap * 2 ? needed : call->row_cap * 2;
        struct range_row *rows = ARENA_NEW_ARRAY(&call->arena, struct range_row, cap);
        if (call->row_count > 0) memcpy(rows, call->rows, call->row_count * sizeof(*rows));
        call->rows = rows;
        call->row_cap = cap;
    }
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        call->rows[call->row_count++] =
            (struct range_row){.key = arena_copy(&call->arena, row->key),
                               .value = arena_copy(&call->arena, row->value),
                               .version = row->version,
                               .meta = row->meta};
    }
}

static size_t bytes_of(const struct range_reply *reply) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < reply->row_count; i++)
        bytes += RANGE_ROW_BYTES + reply->rows[i].key.len + reply->rows[i].value.len;
    return bytes;
}

/* A scan with pages of full size is bulk work, for which the rest of the map is worth fetching. */
static void read_map_ahead(const struct router_call *call, const struct route *known) {
    struct router *router = call->router;
    if (!call->narrowed || call->row_limit < RANGE_SCAN_ROWS_MAX ||
        router->now_us < router->read_ahead_us)
        return;
    router->read_ahead_us = router->now_us + READ_AHEAD_PAUSE_US;
    router->refreshes_total++;
    router_ask_for_range(router, slice_from_buf(&known->descriptor.end));
}

/* Gaps in the middle of the cache make it too small. */
static uint32_t ranges_left(const struct router_call *call) {
    const struct route_cache *cache = &call->router->cache;
    if (!route_cache_find(cache, call->start)) return 0;
    size_t first = route_cache_seek(cache, call->start);
    size_t end = call->end.len > 0 ? route_cache_seek(cache, call->end) : cache->count;
    const struct route *last = route_cache_find_before(cache, call->end);
    if (last) return (uint32_t)(end - first) + (end < cache->count && cache->ordered[end] == last);
    read_map_ahead(call, cache->ordered[end - 1]);
    return 0;
}

static void answer(struct router_call *call, const struct range_row *rows, uint32_t row_count,
                   bool more) {
    struct router_reply done = {.code = ROUTER_OK,
                                .row_count = row_count,
                                .rows = rows,
                                .count = call->count,
                                .more = more,
                                .takes_loads = call->takes_loads,
                                .cluster_version = call->router->cluster_version,
                                .as_of = call->as_of};
    if (more) done.resume = call->reverse ? call->end : call->start;
    if (call->ahead.is_question) {
        router_call_finish(call, &done);
        return;
    }
    if (more) done.ranges_left = ranges_left(call);
    const struct router_io *io = &call->router->io;
    const struct router_scan_page page = {.version = call->at,
                                          .user = call->user,
                                          .goal = call->reverse ? call->start : call->end,
                                          .from = call->from,
                                          .next = done.resume,
                                          .is_last = !more};
    if (call->narrowed && call->read_mode == RANGE_READ_AT && call->sample_bytes == 0 &&
        io->scanned)
        io->scanned(io->ctx, &page);
    router_call_finish(call, &done);
}

bool router_scan_answer_early(struct router_call *call) {
    if (!call->advanced) return false;
    answer(call, call->rows, call->row_count, true);
    return true;
}

static bool is_page_due(const struct router_call *call) {
    return call->page_us > 0 &&
           call->router->now_us >= max_u64(call->begun_us + call->page_us, call->page_due_us);
}

enum status router_scan_reply(struct router_part *part, const struct range_reply *reply) {
    struct router_call *call = part->call;
    if (!rows_are_sound(call, reply)) return STATUS_CORRUPTION;
    if (router_scan_is_undated(call)) call->takes_loads = reply->takes_loads;
    if (router_scan_is_undated(call) && !is_all_that_is_wanted(call, reply)) {
        ASSERT(!call->advanced);
        (void)router_call_make_snapshot(call); /* its mode has told */
        router_part_ready(part);
        return STATUS_OK;
    }
    size_t bytes = bytes_of(reply);
    /* A piece has one row at least, whatever room was left for it. */
    if (call->row_count > 0 && call->row_bytes + bytes > call->byte_limit) {
        answer(call, call->rows, call->row_count, true);
        return STATUS_OK;
    }
    call->row_bytes += bytes;
    call->count += reply->count;
    bool full = call->row_count + reply->row_count >= call->row_limit ||
                call->row_bytes >= call->byte_limit || is_page_due(call) ||
                (reply->more && (reply->row_count > 0 || call->ahead.is_question));
    bool remains = advance(call, reply);
    if ((full || !remains) && call->row_count == 0) {
        answer(call, reply->rows, reply->row_count, remains);
        return STATUS_OK;
    }
    keep_rows(call, reply);
    if (full || !remains) {
        answer(call, call->rows, call->row_count, remains);
        return STATUS_OK;
    }
    router_call_charge(call);
    router_ahead_note(call, reply, bytes);
    router_part_ready(part);
    return STATUS_OK;
}
