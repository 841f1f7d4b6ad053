#include "layers/backup/agent/batches.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/runs.h"

/* This bounds the agent's memory. Beyond it, reading stops and the cluster keeps the history. */
#define UPLOADS_MAX 3U
#define UNLISTED_BATCHES_MAX 64U
#define BATCH_PIECES_MAX 65536U
#define ARENA_BLOCK_BYTES 1024U

struct upload {
    struct upload *next;
    struct agent_batch *batch;
    struct backup_piece_writer *writer; /* NULL once the piece is stored */
    struct backup_piece piece;
};

struct agent_batch {
    struct agent_batch *next;
    struct agent_batches *batches;
    struct arena arena; /* the uploads and their keys */
    struct upload *first, *last;
    size_t piece_count, stored_count;
    uint64_t reach_ts;
};

struct agent_batch *agent_batch_new(struct agent_batches *batches) {
    struct agent_batch *batch = MEMORY_NEW(struct agent_batch);
    batch->batches = batches;
    arena_init(&batch->arena, ARENA_BLOCK_BYTES);
    return batch;
}

static void end_upload(struct upload *upload) {
    if (!upload->writer) return;
    backup_piece_writer_free(upload->writer);
    upload->writer = NULL;
    upload->batch->batches->uploads--;
}

void agent_batch_free(struct agent_batch *batch) {
    if (!batch) return;
    for (struct upload *upload = batch->first; upload; upload = upload->next)
        end_upload(upload);
    arena_done(&batch->arena);
    memory_free(batch);
}

static void on_stored(void *ctx, enum status status, const char *error) {
    struct upload *upload = ctx;
    struct backup_coverage coverage = upload->piece.coverage;
    upload->piece = *backup_piece_writer_piece(upload->writer);
    upload->piece.coverage = coverage;
    if (status == STATUS_OK)
        upload->batch->stored_count++;
    else
        agent_fail(upload->batch->batches->state, status, slice_from_text(error));
    end_upload(upload);
}

void agent_batch_add_take(struct agent_batch *batch, struct backup_piece_writer *writer,
                          const struct backup_coverage *coverage) {
    struct upload *upload = ARENA_NEW_ARRAY(&batch->arena, struct upload, 1);
    *upload = (struct upload){.batch = batch,
                              .writer = writer,
                              .piece.coverage = backup_coverage_copy(coverage, &batch->arena)};
    *(batch->first ? &batch->last->next : &batch->first) = upload;
    batch->last = upload;
    if (++batch->piece_count > BATCH_PIECES_MAX)
        agent_fail(batch->batches->state, STATUS_TOO_LARGE,
                   SLICE_LITERAL("too many changes wait for one manifest; once every range is "
                                 "available, run the backup again with --full"));
    if (!writer) {
        batch->stored_count++;
        return;
    }
    batch->batches->uploads++;
    backup_piece_writer_store(writer, coverage, on_stored, upload);
}

void agent_batch_seal_take(struct agent_batch *batch, uint64_t reach_ts) {
    struct agent_batches *batches = batch->batches;
    batch->reach_ts = reach_ts;
    *(batches->first ? &batches->last->next : &batches->first) = batch;
    batches->last = batch;
    batches->sealed++;
    batches->sealed_reach_ts = max_u64(batches->sealed_reach_ts, reach_ts);
}

static void drop_first(struct agent_batches *batches) {
    struct agent_batch *batch = batches->first;
    batches->first = batch->next;
    agent_batch_free(batch);
}

void agent_batches_done(struct agent_batches *batches) {
    while (batches->first)
        drop_first(batches);
}

bool agent_batches_have_room(const struct agent_batches *batches) {
    return batches->uploads < UPLOADS_MAX &&
           batches->sealed - batches->listed < UNLISTED_BATCHES_MAX;
}

size_t agent_batches_stored(const struct agent_batches *batches) {
    size_t count = 0;
    for (const struct agent_batch *batch = batches->first;
         batch && batch->stored_count == batch->piece_count; batch = batch->next)
        count++;
    return count;
}

bool agent_batches_can_wait(const struct agent_batches *batches) {
    return batches->sealed_reach_ts <= batches->reach_ts &&
           batches->sealed - batches->listed < UNLISTED_BATCHES_MAX / 2;
}

struct backup_piece *agent_batches_pieces(const struct agent_batches *batches, size_t count,
                                          size_t *ret_piece_count) {
    struct backup_piece *pieces = NULL;
    size_t len = 0, cap = 0;
    for (const struct agent_batch *batch = batches->first; count > 0; count--, batch = batch->next)
        for (const struct upload *upload = batch->first; upload; upload = upload->next) {
            MEMORY_RESERVE(pieces, cap, len + 1);
            pieces[len++] = upload->piece;
        }
    *ret_piece_count = len;
    return pieces;
}

void agent_batches_note_listed(struct agent_batches *batches, size_t count) {
    batches->listed += count;
    for (; count > 0; count--) {
        for (const struct upload *upload = batches->first->first; upload; upload = upload->next)
            batches->state->report.stored_bytes += upload->piece.bytes;
        batches->reach_ts = max_u64(batches->reach_ts, batches->first->reach_ts);
        drop_first(batches);
    }
}
