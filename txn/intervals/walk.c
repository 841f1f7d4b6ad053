/* The bounds of all intervals cut the keys into *pieces*. A guard walks the pieces of its interval
 * in order, and passes over those that an earlier guard has found old enough. Where keys cost
 * steps, each interval is one piece of its own. */
#include "txn/intervals/walk.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "txn/intervals/dead_spans.h"
#include "txn/overlay.h"

/* Work is measured as steps are: one for a key, and one for each TXN_STEP_BYTES of its value. */
#define SEEK_WORK TXN_INTERVAL_STEPS
#define KNOWN_PIECES_PER_WORK 64U
/* Within a round, a walk does this share of the work that a command may take. */
#define ROUND_SHARE 4U
#define ARENA_BLOCK_BYTES 1024U

struct piece {
    struct slice start, end;
    bool is_walked;            /* to its end */
    bool has_value;            /* one of the keys so far */
    uint64_t newest_ts;        /* of the keys so far */
    struct mvcc_dead_run run;  /* at its start */
    struct mvcc_dead_run tail; /* the latest run behind that one */
    struct buf tail_start;
};

struct item {
    struct txn_walked_guard walked;
    uint32_t next_piece, end_piece; /* those of its interval that are left */
    uint64_t steps;                 /* that its keys have cost */
};

struct txn_walk {
    struct arena arena;   /* of items, pieces and their keys */
    struct txn_span span; /* only what a verdict depends on */
    uint64_t commit_ts;
    uint64_t steps, steps_max; /* that keys have cost, and may cost */
    uint64_t share_work;       /* of a call of txn_walk_on */
    struct item *items;
    uint32_t item_count, at; /* at the count, the walk is over */
    struct piece *pieces;
    uint32_t piece_count;
    struct buf resume; /* where the piece at hand goes on; empty: at its start */
    struct txn_verdict verdict;
};

/* One call's share of the walk. */
struct share {
    struct txn_walk *walk;
    struct mvcc_reader reader;
    struct txn_overlay *overlay; /* whose writes lie over the engine; NULL: there are none */
    uint64_t work, work_max;
    uint64_t sorted; /* keys of the overlay */
    bool is_stopped; /* within a piece */
    struct buf value;
};

/* Whether the reader may have seen a write that the key no longer shows: a deletion that was
 * forgotten, or one of an earlier history. It has not if it names the newest version itself. */
static bool may_hide_a_write(const struct txn_span *span, uint64_t newest_ts, uint64_t read_ts) {
    return (newest_ts == 0 && read_ts < span->safe_point) ||
           (newest_ts < read_ts && read_ts < span->history_ts);
}

enum txn_result txn_version_guard_result(const struct txn_span *span, const struct txn_guard *guard,
                                         const struct mvcc_version *newest) {
    if (guard->kind == TXN_GUARD_VERSION) {
        const uint64_t present_ts = newest->kind == MVCC_PUT ? newest->commit_ts : 0;
        return present_ts == guard->version ? TXN_DONE : TXN_REFUSED_GUARD;
    }
    ASSERT_CMP(guard->kind, ==, TXN_GUARD_UNCHANGED);
    if (may_hide_a_write(span, newest->commit_ts, guard->version)) return TXN_REFUSED_TOO_OLD;
    return newest->commit_ts <= guard->version ? TXN_DONE : TXN_REFUSED_GUARD;
}

/* ---- pieces ---- */

static bool is_interval(const struct item *item) {
    return item->walked.guard.end.len > 0;
}

static void give_each_a_piece(struct txn_walk *walk) {
    walk->pieces = ARENA_NEW_ARRAY(&walk->arena, struct piece, walk->item_count);
    for (uint32_t i = 0; i < walk->item_count; i++) {
        struct item *item = &walk->items[i];
        ASSERT(is_interval(item));
        walk->pieces[i] =
            (struct piece){.start = item->walked.guard.key, .end = item->walked.guard.end};
        item->next_piece = i;
        item->end_piece = i + 1;
    }
    walk->piece_count = walk->item_count;
}

/* A start or an end of an interval, and where the number of its piece belongs. */
struct bound {
    struct slice key;
    uint32_t *piece;
};

static int compare_bounds(const void *a, const void *b) {
    const struct bound *left = a, *right = b;
    return slice_compare(left->key, right->key);
}

/* The last piece begins at the last bound, so no interval has it. */
static void cut_into_pieces(struct txn_walk *walk) {
    struct bound *bounds = memory_alloc(sizeof(*bounds) * 2 * walk->item_count);
    size_t count = 0;
    for (uint32_t i = 0; i < walk->item_count; i++) {
        struct item *item = &walk->items[i];
        if (!is_interval(item)) continue;
        bounds[count++] = (struct bound){item->walked.guard.key, &item->next_piece};
        bounds[count++] = (struct bound){item->walked.guard.end, &item->end_piece};
    }
    qsort(bounds, count, sizeof(*bounds), compare_bounds);
    if (count > 0) walk->pieces = ARENA_NEW_ARRAY(&walk->arena, struct piece, count);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !slice_equal(bounds[i].key, bounds[i - 1].key)) {
            if (i > 0) walk->pieces[walk->piece_count - 1].end = bounds[i].key;
            walk->pieces[walk->piece_count++] = (struct piece){.start = bounds[i].key};
        }
        *bounds[i].piece = walk->piece_count - 1;
    }
    memory_free(bounds);
}

/* ---- life ---- */

struct txn_walk *txn_walk_new(const struct txn_walk_plan *plan) {
    ASSERT_CMP(plan->count, >, 0);
    struct txn_walk *walk = MEMORY_NEW(struct txn_walk);
    *walk = (struct txn_walk){.span = {.safe_point = plan->span->safe_point,
                                       .history_ts = plan->span->history_ts,
                                       .rules = plan->span->rules},
                              .commit_ts = plan->commit_ts,
                              .steps_max = plan->steps_max,
                              .share_work = min_u64(plan->steps_max, TXN_COMMAND_STEPS_MAX),
                              .item_count = plan->count,
                              .verdict = plan->otherwise};
    arena_init(&walk->arena, ARENA_BLOCK_BYTES);
    walk->items = ARENA_NEW_ARRAY(&walk->arena, struct item, plan->count);
    for (uint32_t i = 0; i < plan->count; i++) {
        walk->items[i] = (struct item){.walked = plan->guards[i]};
        struct txn_guard *guard = &walk->items[i].walked.guard;
        guard->key = arena_copy(&walk->arena, guard->key);
        guard->end = arena_copy(&walk->arena, guard->end);
    }
    if (walk->span.rules.charges_guards)
        give_each_a_piece(walk);
    else
        cut_into_pieces(walk);
    return walk;
}

void txn_walk_free(struct txn_walk *walk) {
    if (!walk) return;
    for (uint32_t i = 0; i < walk->piece_count; i++) {
        buf_done(&walk->pieces[i].run.last);
        buf_done(&walk->pieces[i].tail_start);
    }
    buf_done(&walk->resume);
    arena_done(&walk->arena);
    memory_free(walk);
}

uint64_t txn_walk_commit_ts(const struct txn_walk *walk) {
    return walk->commit_ts;
}

bool txn_walk_is_over(const struct txn_walk *walk) {
    return walk->at == walk->item_count;
}

/* ---- walking ---- */

static void refuse(struct txn_walk *walk, enum txn_result result, struct slice key) {
    walk->verdict = (struct txn_verdict){.result = result,
                                         .index = walk->items[walk->at].walked.index,
                                         .key = arena_copy(&walk->arena, key)};
    walk->at = walk->item_count;
}

/* Of a key that the piece's first run does not have. */
static void follow_tail(struct piece *piece, struct slice key, const struct mvcc_version *newest) {
    if (!mvcc_dead_run_takes(&piece->tail, newest->kind == MVCC_DELETE, newest->commit_ts))
        piece->tail = (struct mvcc_dead_run){.until_ts = piece->run.until_ts};
    else if (piece->tail.keys == 1)
        buf_assign(&piece->tail_start, key);
}

static bool pass_key(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct share *share = ctx;
    struct txn_walk *walk = share->walk;
    struct item *item = &walk->items[walk->at];
    struct piece *piece = &walk->pieces[item->next_piece];
    const bool is_deleted = newest->kind == MVCC_DELETE;
    const uint64_t work = 1 + newest->value.len / TXN_STEP_BYTES;
    share->work += work;
    if (walk->span.rules.charges_guards && !(is_deleted && item->walked.deleted_are_free)) {
        item->steps += work;
        walk->steps += work;
    }
    if (mvcc_dead_run_takes(&piece->run, is_deleted, newest->commit_ts))
        buf_assign(&piece->run.last, key);
    else if (!piece->is_walked)
        follow_tail(piece, key, newest);
    piece->newest_ts = max_u64(piece->newest_ts, newest->commit_ts);
    piece->has_value |= !is_deleted;
    buf_assign(&walk->resume, key);
    buf_append_byte(&walk->resume, 0);
    if (walk->steps > walk->steps_max)
        refuse(walk, TXN_REFUSED_WORK, SLICE_EMPTY);
    else if (newest->commit_ts > item->walked.guard.version)
        refuse(walk, TXN_REFUSED_GUARD, key);
    else if (item->walked.is_protected && !is_deleted)
        refuse(walk, TXN_REFUSED_PROTECTED, key);
    share->is_stopped = txn_walk_is_over(walk) || share->work >= share->work_max;
    return !share->is_stopped;
}

static enum status pass_keys(struct share *share, struct slice start, struct slice end) {
    if (slice_compare(start, end) >= 0) return STATUS_OK;
    share->work += SEEK_WORK;
    if (!share->overlay) return mvcc_each_newest(&share->reader, start, end, pass_key, share);
    struct storage_engine *engine = share->overlay->reader.engine;
    uint32_t sorted = 0;
    share->overlay->reader.engine = share->reader.engine;
    enum status status =
        txn_overlay_each_newest(share->overlay, start, end, pass_key, share, &sorted);
    share->overlay->reader.engine = engine;
    share->sorted += sorted;
    return status;
}

static enum status walk_piece(struct share *share, struct item *item) {
    struct txn_walk *walk = share->walk;
    struct piece *piece = &walk->pieces[item->next_piece];
    struct buf from = walk->resume.len > 0 ? buf_from_slice(slice_from_buf(&walk->resume))
                                           : buf_from_slice(piece->start);
    if (!piece->is_walked && walk->resume.len == 0)
        piece->run = (struct mvcc_dead_run){.until_ts = item->walked.guard.version};
    enum status status = pass_keys(share, slice_from_buf(&from), piece->end);
    buf_done(&from);
    if (status != STATUS_OK || share->is_stopped) return status;
    piece->is_walked = piece->run.ended = true;
    buf_clear(&walk->resume);
    item->next_piece++;
    return STATUS_OK;
}

static bool is_known_to_hold(const struct item *item, const struct piece *piece) {
    return piece->is_walked && piece->newest_ts <= item->walked.guard.version &&
           !(item->walked.is_protected && piece->has_value);
}

static enum status judge_interval(struct share *share, struct item *item) {
    struct txn_walk *walk = share->walk;
    const uint32_t first = item->next_piece;
    while (item->next_piece < item->end_piece &&
           is_known_to_hold(item, &walk->pieces[item->next_piece]))
        item->next_piece++;
    share->work += (item->next_piece - first) / KNOWN_PIECES_PER_WORK;
    if (item->next_piece < item->end_piece) return walk_piece(share, item);
    walk->at++;
    return STATUS_OK;
}

static enum status judge_key(struct share *share, const struct txn_guard *guard) {
    struct mvcc_version newest = {.kind = MVCC_DELETE};
    enum status status = mvcc_get(&share->reader, guard->key, MVCC_TS_MAX, &share->value, &newest);
    share->work += SEEK_WORK + newest.value.len / TXN_STEP_BYTES;
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    const enum txn_result result = txn_version_guard_result(&share->walk->span, guard, &newest);
    if (result == TXN_DONE)
        share->walk->at++;
    else
        refuse(share->walk, result, SLICE_EMPTY);
    return STATUS_OK;
}

/* It makes progress however small the share is. */
static enum status do_share(struct share *share) {
    struct txn_walk *walk = share->walk;
    enum status status = STATUS_OK;
    ASSERT(!txn_walk_is_over(walk));
    do {
        struct item *item = &walk->items[walk->at];
        status =
            is_interval(item) ? judge_interval(share, item) : judge_key(share, &item->walked.guard);
    } while (status == STATUS_OK && !txn_walk_is_over(walk) && share->work < share->work_max);
    buf_done(&share->value);
    return status;
}

enum status txn_walk_in_round(struct txn_walk *walk, struct txn_overlay *overlay,
                              struct storage_engine *view, uint64_t *steps) {
    struct share share = {.walk = walk,
                          .reader.engine = view,
                          .overlay = overlay,
                          .work_max = walk->share_work / ROUND_SHARE};
    enum status status = do_share(&share);
    *steps += share.work + share.sorted;
    return status;
}

enum status txn_walk_on(struct txn_walk *walk, struct storage_engine *engine) {
    struct share share = {.walk = walk, .reader.engine = engine, .work_max = walk->share_work};
    return do_share(&share);
}

/* ---- what it has found ---- */

struct txn_verdict txn_walk_verdict(const struct txn_walk *walk) {
    ASSERT(txn_walk_is_over(walk));
    return walk->verdict;
}

void txn_walk_tell_steps(const struct txn_walk *walk, uint64_t *steps) {
    for (uint32_t i = 0; i < walk->item_count; i++)
        steps[walk->items[i].walked.index] = walk->items[i].steps;
}

void txn_walk_note_dead(const struct txn_walk *walk, struct txn_dead_spans *dead) {
    for (uint32_t i = 0; i < walk->piece_count; i++) {
        const struct piece *piece = &walk->pieces[i];
        txn_dead_spans_note(dead, piece->start, &piece->run);
        if (!piece->is_walked || piece->tail.keys == 0) continue;
        const struct mvcc_dead_span tail = {.start = slice_from_buf(&piece->tail_start),
                                            .end = piece->end,
                                            .newest_ts = piece->tail.newest_ts,
                                            .keys = piece->tail.keys};
        txn_dead_spans_add(dead, &tail, TXN_DEAD_SPAN_KEYS_MIN);
    }
}
