/* A bounded piece of a bulk load, which is sorted and cut into batches.
 *
 * A batch of shuffled rows is a transaction over all ranges, with a lock for each key. A batch of
 * neighbouring keys in one range is a single command without locks.
 *
 * 1. No key is in two batches, so they may be written in any order, and again.
 * 2. The batches depend on the rows, the bounds and the size alone.
 * 3. A piece must be written in full before the next begins, or an earlier value could win.
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_LIBRARY_PIECE_H
#define FLOTILLA_RPC_LIBRARY_PIECE_H

#include "base/containers/arena.h"
#include "clients/c/bounds.h"
#include "txn/command.h"

/* A batch is full with either. Others' writes to the range wait while one is applied. */
struct library_batch_size {
    uint32_t rows, bytes;
};
#define LIBRARY_SMALL_BATCH ((struct library_batch_size){1000, 1024 * 1024})
/* Of sorted rows with no other key between them, which replicas take in as a table (txn/load.h). */
#define LIBRARY_BATCH_ROWS 8000u
#define LIBRARY_BATCH_BYTES (4u * 1024u * 1024u)
#define LIBRARY_LOAD ((struct library_batch_size){LIBRARY_BATCH_ROWS, LIBRARY_BATCH_BYTES})

struct library_piece_row {
    struct slice key, value;
    uint64_t number;      /* its place in the input; of two rows with one key, the greater wins */
    uint64_t deadline_ms; /* 0: none */
    uint64_t head;        /* private */
};

struct library_piece_batch {
    const struct library_piece_row *rows;
    uint32_t count;
};

/* Zeroed, it is empty. */
struct library_piece {
    struct library_piece_row *rows;
    size_t count, cap;
    size_t bytes;       /* of the rows, with their overhead */
    struct arena arena; /* of the keys and values */
    /* ---- set by library_piece_sort and library_piece_cut ---- */
    struct library_piece_batch *batches; /* in key order */
    size_t batch_count, batch_cap;
    size_t superseded;     /* rows that are in no batch, because a later one has their key */
    struct slice disputed; /* the key of such a row whose value differs; empty: there is none */
};

void library_piece_add(struct library_piece *piece,
                       const struct library_piece_row *row); /* copies */
bool library_piece_is_full(const struct library_piece *piece);
/* Once each and in this order, after the last row. No batch crosses one of the bounds. */
void library_piece_sort(struct library_piece *piece);
void library_piece_cut(struct library_piece *piece, const struct library_bounds *bounds,
                       struct library_batch_size size);
/* The number of rounds in which `width` batches at a time write the piece. Round r has the batches
 * r, r + rounds and so on, which lie far apart and so reach different ranges. */
size_t library_piece_rounds(const struct library_piece *piece, size_t width);
void library_piece_done(struct library_piece *piece); /* it is empty afterwards */

#endif
