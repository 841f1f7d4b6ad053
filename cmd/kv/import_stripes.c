#include "cmd/kv/import_stripes.h"

#include <stdio.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/kv/import_overlap.h"

#define STRETCH_BATCHES_MAX 65536U
#define PIECES_ID_PREFIX "in_pieces_"
#define LOADS_ID_PREFIX "in_loads_"
_Static_assert(sizeof(PIECES_ID_PREFIX) + sizeof(struct library_request_id) - 2 <=
                   IMPORT_ID_BYTES_MAX,
               "a generated id can be given to resume");

/* ---- sorted stretches ---- */

/* Full batches whose keys ascend. */
struct stretch {
    struct row_place *places; /* before each, and behind the last */
    size_t count, cap;
    uint64_t bytes;
};

static enum status take_batch(struct import *import, struct import_batch *batch,
                              struct buf *error) {
    enum status status = STATUS_OK;
    while (status == STATUS_OK && !import_batch_is_full(batch))
        status = import_take_line(import, batch, error);
    return status;
}

static bool ascends(const struct import_batch *batch, struct buf *last_key) {
    for (uint32_t i = 0; i < batch->count; i++) {
        if (slice_compare(batch->ops[i].key, slice_from_buf(last_key)) <= 0) return false;
        buf_assign(last_key, batch->ops[i].key);
    }
    return true;
}

/* Reads ahead. Whatever ends the stretch is met again when the lines are imported. */
static void find_stretch(struct import *import, struct stretch *stretch) {
    const struct import_options *options = import->options;
    struct import_batch *batch = &import->batches[0];
    struct buf last_key = {0}, ignored = {0};
    for (;; stretch->count++) {
        MEMORY_RESERVE(stretch->places, stretch->cap, stretch->count + 1);
        stretch->places[stretch->count] = row_reader_place(&import->reader);
        stretch->bytes = import->reader.lines.taken_bytes - stretch->places[0].taken_bytes;
        bool goes_on = stretch->count < STRETCH_BATCHES_MAX &&
                       stretch->bytes < options->stripes * options->stripe_bytes &&
                       take_batch(import, batch, &ignored) == STATUS_OK &&
                       ascends(batch, &last_key);
        import_batch_clear(batch);
        if (!goes_on) break;
    }
    buf_done(&last_key);
    buf_done(&ignored);
}

static enum status write_stretch(struct import *import, const struct stretch *stretch,
                                 struct buf *error) {
    const struct import_options *options = import->options;
    const uint64_t stripes =
        min_u64(max_u64(stretch->bytes / options->stripe_bytes, 1), options->stripes);
    const size_t rounds = (stretch->count + stripes - 1) / stripes;
    for (size_t round = 0; round < rounds; round++) {
        uint32_t count = 0;
        for (size_t i = round; i < stretch->count; i += rounds) {
            enum status status = row_reader_go_to(&import->reader, &stretch->places[i], error);
            if (status == STATUS_OK) status = take_batch(import, &import->batches[count++], error);
            if (status == STATUS_NOT_FOUND) buf_printf(error, "the file has changed meanwhile");
            if (status == STATUS_OK) continue;
            import_batch_clear(&import->batches[0]);
            return status == STATUS_NOT_FOUND ? STATUS_INVALID : status;
        }
        if (import_write_batches(import, count) != CMD_OK) return STATUS_OK;
        import->next_line = stretch->places[round + 1].next_line;
        import->progress.bytes =
            stretch->places[0].taken_bytes + stretch->bytes * (round + 1) / rounds;
        progress_show(&import->progress);
    }
    import->next_line = stretch->places[stretch->count].next_line;
    return row_reader_go_to(&import->reader, &stretch->places[stretch->count], error);
}

enum status import_stretch(struct import *import, struct buf *error) {
    const struct import_options *options = import->options;
    if (options->stripes == 1 || import->reader.lines.converter ||
        import_file_bytes(import) < import->reader.lines.taken_bytes + 2 * options->stripe_bytes)
        return STATUS_OK;
    struct stretch stretch = {0};
    find_stretch(import, &stretch);
    enum status status = write_stretch(import, &stretch, error);
    memory_free(stretch.places);
    return status;
}

/* ---- unsorted pieces ---- */

/* The rows of journals and ledgers are judged in the order of their lines. */
static bool may_be_sorted(const struct import_batch *batch) {
    for (uint32_t i = 0; i < batch->count; i++)
        if (!import_history_ignores(&batch->ops[i])) return false;
    return true;
}

/* The rows of a pipe are not held back unasked, since its writer may be waiting to see them. */
void import_choose_id(struct import *import) {
    const struct library_request_id fresh = library_request_id_new();
    if (import_follows_an_attempt(import))
        snprintf(import->id, sizeof(import->id), "%s", import->options->kv.request_id);
    else
        snprintf(import->id, sizeof(import->id), "%s%s",
                 import_file_bytes(import) > 0 ? LOADS_ID_PREFIX : "", fresh.text);
    const struct slice id = slice_from_text(import->id);
    import->has_loads = slice_has_prefix(id, SLICE_LITERAL(LOADS_ID_PREFIX));
    import->may_reorder =
        import->has_loads || slice_has_prefix(id, SLICE_LITERAL(PIECES_ID_PREFIX));
}

bool import_begins_piece(const struct import *import, const struct import_batch *batch) {
    if (!import->may_reorder) return false;
    struct buf last_key = {0};
    const bool is_sorted = ascends(batch, &last_key);
    buf_done(&last_key);
    return !is_sorted && !import->check.passed && may_be_sorted(batch);
}

struct piece {
    struct library_piece rows; /* numbered by their lines */
    uint64_t first_line, last_line;
    uint64_t start_bytes, end_bytes; /* in the input */
    bool has_deadlines;              /* so it is no load */
};

static void move_to_piece(struct import *import, struct import_batch *batch, struct piece *piece) {
    for (uint32_t i = 0; i < batch->count; i++)
        library_piece_add(&piece->rows, &(struct library_piece_row){
                                            batch->ops[i].key, batch->ops[i].value,
                                            batch->origins[i].line, batch->ops[i].deadline_ms});
    piece->has_deadlines |= txn_ops_have_ttl(batch->ops, batch->count);
    piece->last_line = batch->last_line;
    piece->end_bytes = import->reader.lines.taken_bytes;
    import_batch_clear(batch);
}

static void fill_from_piece(struct import_batch *batch, const struct piece *piece, size_t index) {
    const struct library_piece_batch *cut = &piece->rows.batches[index];
    batch->is_of_piece = true;
    batch->first_line = piece->first_line;
    batch->last_line = piece->last_line;
    batch->count = cut->count;
    for (uint32_t i = 0; i < cut->count; i++) {
        const struct library_piece_row *row = &cut->rows[i];
        batch->ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                        .key = row->key,
                                        .value = row->value,
                                        .deadline_ms = row->deadline_ms};
        batch->origins[i] = (struct import_origin){.line = row->number};
    }
}

static void refuse_piece(struct import *import, const struct piece *piece) {
    struct import_batch *batch = &import->batches[0];
    struct buf why = {0};
    fill_from_piece(batch, piece, 0);
    import_overlap_explain_repeated(import->session, piece->rows.disputed, &why);
    import_refuse_batch(import, batch, slice_from_buf(&why));
    import->next_line = piece->first_line;
    import_batch_clear(batch);
    buf_done(&why);
}

static void write_piece(struct import *import, struct piece *piece) {
    library_piece_sort(&piece->rows);
    /* The next run must find the same batches, so they are only cut at bounds as they are sent. */
    library_piece_cut(&piece->rows, &(struct library_bounds){0},
                      import->has_loads && !piece->has_deadlines ? LIBRARY_LOAD
                                                                 : LIBRARY_SMALL_BATCH);
    if (piece->rows.disputed.len > 0 && !import->options->overwrite) {
        refuse_piece(import, piece);
        return;
    }
    const size_t rounds = library_piece_rounds(&piece->rows, import->options->stripes);
    for (size_t round = 0; round < rounds; round++) {
        uint32_t count = 0;
        for (size_t i = round; i < piece->rows.batch_count; i += rounds)
            fill_from_piece(&import->batches[count++], piece, i);
        if (import_write_batches(import, count) != CMD_OK) return;
        import->progress.bytes =
            piece->start_bytes + (piece->end_bytes - piece->start_bytes) * (round + 1) / rounds;
        progress_show(&import->progress);
    }
    import->progress.rows += piece->rows.superseded;
}

enum status import_piece(struct import *import, struct buf *error) {
    struct import_batch *first = &import->batches[0];
    struct import_batch *next = MEMORY_NEW(struct import_batch);
    struct piece piece = {.first_line = first->first_line, .start_bytes = import->progress.bytes};
    enum status status = STATUS_OK;
    move_to_piece(import, first, &piece);
    while (!library_piece_is_full(&piece.rows) &&
           (status = import_take_line(import, next, error)) == STATUS_OK) {
        import->next_line = import->reader.next_line;
        if (!import_batch_is_full(next)) continue;
        if (!may_be_sorted(next)) break;
        move_to_piece(import, next, &piece);
    }
    if (status == STATUS_SHUTDOWN) {
        import->next_line = piece.first_line;
    } else {
        write_piece(import, &piece);
    }
    if (status == STATUS_SHUTDOWN || import->batch_exit_code != CMD_OK) import_batch_clear(next);
    arena_done(&first->arena);
    *first = *next;
    memory_free(next);
    library_piece_done(&piece.rows);
    return status;
}
