#include <openssl/evp.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/state.h"

struct backup_piece_writer {
    struct backup_archive *archive;
    struct backup_piece piece;
    struct buf begin, end; /* of the piece's coverage */
    struct buf rows;       /* of the open block */
    struct buf last_key, index, object;
    EVP_MD_CTX *sha256; /* fed block by block, so that no turn is long */
    size_t hashed_bytes;
    backup_done_cb *cb; /* set while it uploads */
    void *ctx;
};

struct backup_piece_writer *backup_piece_writer_new(struct backup_archive *archive) {
    ASSERT(archive->writer != 0);
    struct backup_piece_writer *writer = MEMORY_NEW(struct backup_piece_writer);
    writer->archive = archive;
    writer->piece.writer = archive->writer;
    backup_archive_random(archive, writer->piece.id, sizeof writer->piece.id);
    buf_assign(&writer->object, BACKUP_PIECE_HEADER);
    writer->sha256 = EVP_MD_CTX_new();
    ASSERT(writer->sha256 && EVP_DigestInit_ex(writer->sha256, EVP_sha256(), NULL) == 1);
    return writer;
}

static void free_bytes(struct backup_piece_writer *writer) {
    buf_done(&writer->rows);
    buf_done(&writer->last_key);
    buf_done(&writer->index);
    buf_done(&writer->object);
}

void backup_piece_writer_free(struct backup_piece_writer *writer) {
    if (!writer) return;
    struct backup_objects *objects = writer->archive->config.objects;
    if (writer->cb) objects->cancel(objects, writer);
    free_bytes(writer);
    buf_done(&writer->begin);
    buf_done(&writer->end);
    EVP_MD_CTX_free(writer->sha256);
    memory_free(writer);
}

static void seal(struct backup_piece_writer *writer, const struct buf *contents) {
    struct buf *object = &writer->object;
    backup_block_seal(&writer->archive->sealer, writer->piece.id, slice_from_buf(contents), object);
    ASSERT(EVP_DigestUpdate(writer->sha256, object->data + writer->hashed_bytes,
                            object->len - writer->hashed_bytes) == 1);
    writer->hashed_bytes = object->len;
}

static void seal_rows(struct backup_piece_writer *writer) {
    encode_varint(&writer->index, writer->object.len);
    encode_bytes(&writer->index, slice_from_buf(&writer->last_key));
    seal(writer, &writer->rows);
    buf_clear(&writer->rows);
}

void backup_piece_writer_add(struct backup_piece_writer *writer,
                             const struct range_export_row *row) {
    ASSERT(writer->piece.bytes == 0);
    ASSERT(slice_compare(slice_from_buf(&writer->last_key), row->key) <= 0);
    buf_assign(&writer->last_key, row->key);
    size_t before = writer->rows.len;
    range_export_row_encode(&writer->rows, row);
    writer->piece.rows++;
    writer->piece.row_bytes += writer->rows.len - before;
    if (writer->rows.len >= writer->archive->config.block_bytes) seal_rows(writer);
}

const struct backup_piece *backup_piece_writer_piece(const struct backup_piece_writer *writer) {
    return &writer->piece;
}

static void on_stored(void *ctx, const struct backup_object_result *result) {
    struct backup_piece_writer *writer = ctx;
    const struct backup_piece *piece = &writer->piece;
    struct buf error = {0};
    if (result->status != STATUS_OK)
        buf_printf(&error, "cannot store %s: %s", backup_piece_name(piece->writer, piece->id).text,
                   result->error);
    free_bytes(writer);
    backup_done_cb *cb = writer->cb;
    writer->cb = NULL;
    cb(writer->ctx, result->status, buf_text(&error));
    buf_done(&error);
}

void backup_piece_writer_store(struct backup_piece_writer *writer,
                               const struct backup_coverage *coverage, backup_done_cb *cb,
                               void *ctx) {
    struct backup_piece *piece = &writer->piece;
    ASSERT(piece->rows > 0 && piece->bytes == 0);
    ASSERT(backup_is_before_end(slice_from_buf(&writer->last_key), coverage->end));
    if (writer->rows.len > 0) seal_rows(writer);
    piece->index_offset = writer->object.len;
    seal(writer, &writer->index);
    piece->bytes = writer->object.len;
    ASSERT(EVP_DigestFinal_ex(writer->sha256, piece->sha256, NULL) == 1);
    buf_assign(&writer->begin, coverage->begin);
    buf_assign(&writer->end, coverage->end);
    piece->coverage = *coverage;
    piece->coverage.begin = slice_from_buf(&writer->begin);
    piece->coverage.end = slice_from_buf(&writer->end);
    writer->cb = cb;
    writer->ctx = ctx;
    struct backup_objects *objects = writer->archive->config.objects;
    objects->put(objects, backup_piece_name(piece->writer, piece->id).text,
                 slice_from_buf(&writer->object), on_stored, writer);
}
