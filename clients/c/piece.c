#include "clients/c/piece.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"

#define PIECE_BYTES (64u * 1024u * 1024u)
#define ROW_OVERHEAD_BYTES 64u
_Static_assert(LIBRARY_BATCH_BYTES + TXN_KEY_BYTES_MAX + TXN_VALUE_BYTES_MAX +
                       LIBRARY_BATCH_ROWS * ROW_OVERHEAD_BYTES <=
                   TXN_COMMAND_BYTES_MAX,
               "the largest row fits into a batch that is almost full");

void library_piece_add(struct library_piece *piece, const struct library_piece_row *row) {
    ASSERT_CMP(piece->batch_count, ==, 0);
    MEMORY_RESERVE(piece->rows, piece->cap, piece->count + 1);
    piece->rows[piece->count++] =
        (struct library_piece_row){.key = arena_copy(&piece->arena, row->key),
                                   .value = arena_copy(&piece->arena, row->value),
                                   .number = row->number,
                                   .deadline_ms = row->deadline_ms};
    piece->bytes += row->key.len + row->value.len + ROW_OVERHEAD_BYTES;
}

bool library_piece_is_full(const struct library_piece *piece) {
    return piece->bytes >= PIECE_BYTES;
}

/* By key, and the latest row of a key first. */
static int compare_rows(const void *left, const void *right) {
    const struct library_piece_row *a = left, *b = right;
    if (a->head != b->head) return a->head < b->head ? -1 : 1;
    const int order = slice_compare(a->key, b->key);
    return order != 0 ? order : (a->number < b->number) - (a->number > b->number);
}

static void drop_superseded(struct library_piece *piece) {
    size_t kept = 1;
    for (size_t i = 1; i < piece->count; i++) {
        const struct library_piece_row *row = &piece->rows[i], *last = &piece->rows[kept - 1];
        if (!slice_equal(row->key, last->key))
            piece->rows[kept++] = *row;
        else if (!slice_equal(row->value, last->value))
            piece->disputed = row->key;
    }
    piece->superseded = piece->count - kept;
    piece->count = kept;
}

/* Eight bytes behind the prefix of all keys decide most comparisons, without a look at the keys. */
static void set_heads(struct library_piece *piece) {
    const struct slice first = piece->rows->key;
    size_t shared = first.len;
    for (size_t i = 1; i < piece->count; i++) {
        const struct slice key = piece->rows[i].key;
        size_t same = 0;
        while (same < shared && same < key.len && key.data[same] == first.data[same])
            same++;
        shared = same;
    }
    for (struct library_piece_row *row = piece->rows; row < piece->rows + piece->count; row++)
        for (size_t at = shared; at < shared + sizeof(row->head); at++)
            row->head = row->head << 8 | (at < row->key.len ? row->key.data[at] : 0);
}

void library_piece_sort(struct library_piece *piece) {
    if (piece->count == 0) return;
    set_heads(piece);
    qsort(piece->rows, piece->count, sizeof(*piece->rows), compare_rows);
    drop_superseded(piece);
}

void library_piece_cut(struct library_piece *piece, const struct library_bounds *bounds,
                       struct library_batch_size size) {
    ASSERT_CMP(piece->batch_count, ==, 0);
    for (size_t next = 0; next < piece->count;) {
        struct library_piece_batch batch = {.rows = &piece->rows[next]};
        const size_t rank = library_bounds_rank(bounds, batch.rows->key);
        size_t bytes = 0;
        while (next < piece->count && batch.count < size.rows && bytes < size.bytes &&
               (rank == bounds->count ||
                slice_compare(piece->rows[next].key, bounds->keys[rank]) < 0)) {
            bytes += piece->rows[next].key.len + piece->rows[next].value.len;
            batch.count++;
            next++;
        }
        MEMORY_RESERVE(piece->batches, piece->batch_cap, piece->batch_count + 1);
        piece->batches[piece->batch_count++] = batch;
    }
}

size_t library_piece_rounds(const struct library_piece *piece, size_t width) {
    return (piece->batch_count + width - 1) / width;
}

void library_piece_done(struct library_piece *piece) {
    memory_free(piece->rows);
    memory_free(piece->batches);
    arena_done(&piece->arena);
    *piece = (struct library_piece){0};
}
