#include "layers/backup/restore/merge.h"

#include <stdlib.h>

#include "base/memory.h"

/* Few bases are open at a time, and many increments. */
#define BASE_READ_BYTES (2U << 20)
#define INCREMENT_READ_BYTES (128U << 10)
#define TICK_BYTES (2U << 20)

struct cursor {
    struct backup_source source;
    size_t position;                    /* among the given sources */
    struct slice begin;                 /* no row that counts has a lower key */
    struct backup_piece_reader *reader; /* of a piece, while it is open */
    struct buf block;                   /* of spilled rows */
    struct decoder rows;                /* what is left of it */
    struct range_export_row row;
    bool passed; /* its piece ends before `start` */
};

struct backup_merge {
    struct backup_restoring *state;
    struct backup_spill *spill;
    struct buf from;       /* it never changes, because cursors borrow from it */
    struct buf start, end; /* of the keys that are wanted now */
    bool partial;
    struct cursor *cursors; /* by `begin` */
    size_t count;
    size_t opened, joined; /* so many of the first have been opened, and have given a row */
    struct cursor **heap;  /* by row */
    size_t heap_count;
    bool top_is_used;
    struct buf last_key, last_id; /* of the row that was used last */
    uint64_t last_ts;
};

/* ---- one source ---- */

static void open_cursor(struct backup_merge *merge, struct cursor *cursor) {
    const struct backup_piece *piece = cursor->source.piece;
    if (!piece || cursor->passed) return;
    const struct backup_read_options options = {
        .from = slice_from_buf(&merge->start),
        .read_bytes = piece->coverage.after_ts == 0 ? BASE_READ_BYTES : INCREMENT_READ_BYTES};
    cursor->reader = backup_piece_reader_new(merge->state->config.archive, piece, &options);
}

static void close_cursor(struct cursor *cursor) {
    backup_piece_reader_free(cursor->reader);
    cursor->reader = NULL;
    buf_done(&cursor->block);
}

static enum backup_read read_spilled(struct backup_merge *merge, struct cursor *cursor) {
    while (!range_export_row_decode(&cursor->rows, &cursor->row)) {
        if (cursor->source.spilled.len == 0) return BACKUP_READ_END;
        if (!backup_spill_read(merge->spill, &cursor->source.spilled, &cursor->block))
            return BACKUP_READ_FAILED;
        cursor->rows = decoder_make(slice_from_buf(&cursor->block));
    }
    return BACKUP_READ_ROW;
}

static enum backup_read read_piece(struct backup_merge *merge, struct cursor *cursor) {
    if (cursor->passed) return BACKUP_READ_END;
    enum backup_read read = backup_piece_reader_next(cursor->reader, &cursor->row);
    if (read != BACKUP_READ_FAILED) return read;
    enum status status = backup_piece_reader_status(cursor->reader);
    merge->state->report.damaged = backup_is_damage(status);
    backup_restoring_fail_with(merge->state, status,
                               slice_from_text(backup_piece_reader_error(cursor->reader)));
    return read;
}

static bool is_before(struct slice key, struct slice end) {
    return end.len == 0 || slice_compare(key, end) < 0;
}

/* To the next row that counts. */
static enum backup_read advance(struct backup_merge *merge, struct cursor *cursor) {
    struct backup_restoring *state = merge->state;
    const struct backup_piece *piece = cursor->source.piece;
    const struct range_export_row *row = &cursor->row;
    while (state->merged_bytes < TICK_BYTES) {
        enum backup_read read = piece ? read_piece(merge, cursor) : read_spilled(merge, cursor);
        if (read == BACKUP_READ_ROW && !is_before(row->key, slice_from_buf(&state->prefix_end)))
            read = BACKUP_READ_END;
        if (read == BACKUP_READ_END) close_cursor(cursor);
        if (read != BACKUP_READ_ROW) return read;
        state->merged_bytes += RANGE_ROW_BYTES + row->key.len + row->value.len;
        if (piece ? backup_plan_wants(&state->plan, piece, row->key, row->ts)
                  : slice_compare(row->key, cursor->begin) >= 0)
            return BACKUP_READ_ROW;
    }
    backup_restoring_wait(state, state->now_us, SLICE_EMPTY);
    return BACKUP_READ_WAIT;
}

/* ---- the heap ---- */

static bool precedes(const struct cursor *a, const struct cursor *b) {
    return range_export_row_compare(&a->row, &b->row) < 0;
}

static void push(struct backup_merge *merge, struct cursor *cursor) {
    size_t at = merge->heap_count++;
    for (; at > 0 && precedes(cursor, merge->heap[(at - 1) / 2]); at = (at - 1) / 2)
        merge->heap[at] = merge->heap[(at - 1) / 2];
    merge->heap[at] = cursor;
}

static void replace_top(struct backup_merge *merge, struct cursor *cursor) {
    struct cursor **heap = merge->heap;
    size_t at = 0;
    for (size_t child = 1; child < merge->heap_count; child = (2 * at) + 1) {
        if (child + 1 < merge->heap_count && precedes(heap[child + 1], heap[child])) child++;
        if (!precedes(heap[child], cursor)) break;
        heap[at] = heap[child];
        at = child;
    }
    heap[at] = cursor;
}

/* ---- all sources ---- */

/* Sources that begin together are fetched together, and one more ahead of its turn. */
static void open_up_to(struct backup_merge *merge, struct slice key) {
    while (merge->opened < merge->count &&
           (merge->opened == 0 || slice_compare(merge->cursors[merge->opened - 1].begin, key) <= 0))
        open_cursor(merge, &merge->cursors[merge->opened++]);
}

/* ROW: the top of the heap is the lowest unused row of all sources. */
static enum backup_read find_lowest(struct backup_merge *merge) {
    if (merge->top_is_used) {
        enum backup_read read = advance(merge, merge->heap[0]);
        if (read == BACKUP_READ_WAIT || read == BACKUP_READ_FAILED) return read;
        replace_top(merge, merge->heap[read == BACKUP_READ_END ? --merge->heap_count : 0]);
        merge->top_is_used = false;
    }
    for (; merge->joined < merge->count; merge->joined++) {
        struct cursor *next = &merge->cursors[merge->joined];
        if (merge->heap_count > 0 && slice_compare(merge->heap[0]->row.key, next->begin) < 0) break;
        open_up_to(merge, next->begin);
        enum backup_read read = advance(merge, next);
        if (read == BACKUP_READ_WAIT || read == BACKUP_READ_FAILED) return read;
        if (read == BACKUP_READ_ROW) push(merge, next);
    }
    return merge->heap_count > 0 ? BACKUP_READ_ROW : BACKUP_READ_END;
}

/* False: a newer row of the same key or record came before it. */
static bool use(struct backup_merge *merge, const struct range_export_row *row) {
    const struct range_export_row last = {.key = slice_from_buf(&merge->last_key),
                                          .id = slice_from_buf(&merge->last_id),
                                          .ts = merge->last_ts};
    merge->top_is_used = true;
    if (range_export_row_compare(row, &last) < 0) {
        backup_restoring_fail(merge->state, STATUS_CORRUPTION,
                              "a piece of the backup has rows that are out of order");
        return false;
    }
    const bool is_history = merge->state->is_increment && row->id.len == 0 && row->ts != last.ts;
    if (range_export_row_same_slot(row, &last) && !is_history) return false;
    buf_assign(&merge->last_key, row->key);
    buf_assign(&merge->last_id, row->id);
    merge->last_ts = row->ts;
    return true;
}

enum backup_read backup_merge_next(struct backup_merge *merge, struct range_export_row *ret_row) {
    while (!merge->state->report.over) {
        enum backup_read read = find_lowest(merge);
        if (read != BACKUP_READ_ROW) return read;
        const struct range_export_row *row = &merge->heap[0]->row;
        if (!is_before(row->key, slice_from_buf(&merge->end))) return BACKUP_READ_END;
        if (!use(merge, row) || (row->kind == RANGE_EXPORT_DELETION && !merge->partial)) continue;
        if (slice_compare(row->key, slice_from_buf(&merge->start)) < 0) continue;
        *ret_row = *row;
        return BACKUP_READ_ROW;
    }
    return BACKUP_READ_FAILED;
}

static void pass_if_before(struct cursor *cursor, struct slice key) {
    const struct backup_piece *piece = cursor->source.piece;
    cursor->passed = piece && !is_before(key, piece->coverage.end);
}

void backup_merge_limit(struct backup_merge *merge, struct slice start, struct slice end) {
    buf_assign(&merge->start, start);
    buf_assign(&merge->end, end);
    for (size_t i = 0; i < merge->heap_count; i++)
        pass_if_before(merge->heap[i], start);
    for (size_t i = merge->joined;
         i < merge->count && slice_compare(merge->cursors[i].begin, start) < 0; i++)
        pass_if_before(&merge->cursors[i], start);
}

static int compare_begins(const void *a, const void *b) {
    const struct cursor *left = a, *right = b;
    int order = slice_compare(left->begin, right->begin);
    return order ? order : (left->position > right->position) - (left->position < right->position);
}

struct backup_merge *backup_merge_new(struct backup_spill *spill,
                                      const struct backup_merge_config *config) {
    struct backup_merge *merge = MEMORY_NEW(struct backup_merge);
    *merge = (struct backup_merge){
        .state = spill->state,
        .spill = spill,
        .from = buf_from_slice(config->from),
        .start = buf_from_slice(config->from),
        .partial = config->partial || spill->state->is_increment,
        .cursors = memory_alloc((config->count + 1) * sizeof(struct cursor)),
        .heap = (struct cursor **)memory_alloc((config->count + 1) * sizeof(struct cursor *))};
    for (size_t i = 0; i < config->count; i++) {
        const struct backup_piece *piece = config->sources[i].piece;
        struct slice begin = slice_from_buf(&merge->from);
        if (piece && !is_before(begin, piece->coverage.end)) continue;
        if (piece && slice_compare(begin, piece->coverage.begin) < 0) begin = piece->coverage.begin;
        if (!is_before(begin, slice_from_buf(&merge->state->prefix_end))) continue;
        merge->cursors[merge->count++] = (struct cursor){.source = config->sources[i],
                                                         .position = i,
                                                         .begin = begin,
                                                         .rows = decoder_make(SLICE_EMPTY)};
    }
    qsort(merge->cursors, merge->count, sizeof(struct cursor), compare_begins);
    return merge;
}

void backup_merge_free(struct backup_merge *merge) {
    if (!merge) return;
    for (size_t i = 0; i < merge->opened; i++)
        close_cursor(&merge->cursors[i]);
    memory_free(merge->cursors);
    memory_free((void *)merge->heap);
    buf_done(&merge->from);
    buf_done(&merge->start);
    buf_done(&merge->end);
    buf_done(&merge->last_key);
    buf_done(&merge->last_id);
    memory_free(merge);
}
