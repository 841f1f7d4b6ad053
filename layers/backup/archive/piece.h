/* Writing and reading pieces: rows by range_export_row_compare, in sealed blocks (block.h).
 *
 *   piece = "FLOTPIEC" ‖ format u8 (1) ‖ block of rows* ‖ block of the index
 *   rows  = row*, as range/protocol/export_message.h encodes them
 *   index = (offset of a block varint ‖ its last key bytes)*
 *
 * The manifest has the piece's id, which seals its blocks, and the offset of the index. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_PIECE_H
#define FLOTILLA_BACKUP_ARCHIVE_PIECE_H

#include "layers/backup/archive/archive.h"
#include "range/protocol/export_message.h"

#define BACKUP_PIECE_HEADER SLICE_LITERAL("FLOTPIEC\x01")

/* End a piece once it has this many bytes of rows, or earlier. */
#define BACKUP_PIECE_BYTES_MAX (64u << 20)

/* Builds one piece in memory, compressing as it goes. The archive must be claimed. */
struct backup_piece_writer *backup_piece_writer_new(struct backup_archive *archive);
void backup_piece_writer_free(struct backup_piece_writer *writer); /* also from its callback */
void backup_piece_writer_add(struct backup_piece_writer *writer,
                             const struct range_export_row *row);

/* What to list in an addition, once it is stored. `rows` and `row_bytes` are always up to date. */
const struct backup_piece *backup_piece_writer_piece(const struct backup_piece_writer *writer);

/* Uploads a piece of at least one row, and then frees its bytes. `coverage` is copied. */
void backup_piece_writer_store(struct backup_piece_writer *writer,
                               const struct backup_coverage *coverage, backup_done_cb *cb,
                               void *ctx);

struct backup_read_options {
    struct slice from;       /* skips the rows of lower keys, by the index if that saves reading */
    uint32_t read_bytes;     /* of one get; 0 for 1 MiB. A reader holds two of these and a block. */
    bool checks_sha256;      /* beside each block's own check; not with `from` */
    void (*wake)(void *ctx); /* optional: ask again after BACKUP_READ_WAIT. May free the reader. */
    void *ctx;
};

enum backup_read { BACKUP_READ_ROW, BACKUP_READ_WAIT, BACKUP_READ_END, BACKUP_READ_FAILED };

/* Starts to fetch a piece that has rows. The arguments are copied. */
struct backup_piece_reader *backup_piece_reader_new(struct backup_archive *archive,
                                                    const struct backup_piece *piece,
                                                    const struct backup_read_options *options);
void backup_piece_reader_free(struct backup_piece_reader *reader);

/* A row comes only from a block that has passed its check. It is valid until the next call. */
enum backup_read backup_piece_reader_next(struct backup_piece_reader *reader,
                                          struct range_export_row *ret_row);

/* After BACKUP_READ_FAILED. The sentence names the piece. */
enum status backup_piece_reader_status(const struct backup_piece_reader *reader);
const char *backup_piece_reader_error(const struct backup_piece_reader *reader);

#endif
