#include <openssl/evp.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/state.h"

#define READ_BYTES (1u << 20)

struct backup_piece_reader {
    struct backup_archive *archive;
    struct backup_piece piece; /* without its keys */
    struct backup_read_options options;
    struct buf from;    /* empty once a row has reached it */
    bool seeking;       /* it reads the index first */
    EVP_MD_CTX *sha256; /* or NULL */

    /* Offsets in the object. `fetched` ends at `fetched_to`, and has all bytes from `opened_to`. */
    uint64_t opened_to, fetched_to;
    uint64_t fetching_bytes; /* 0 without a get under way */
    struct buf fetched;
    struct buf contents; /* of the open block */
    struct decoder rows; /* what is left of them */

    enum status status;
    struct buf error;
};

static struct backup_name name_of(const struct backup_piece_reader *reader) {
    return backup_piece_name(reader->piece.writer, reader->piece.id);
}

static void fail(struct backup_piece_reader *reader, enum status status, const char *what,
                 const char *detail) {
    if (reader->status != STATUS_OK) return;
    reader->status = status;
    buf_printf(&reader->error, "%s %s%s", name_of(reader).text, what, detail);
    buf_text(&reader->error);
}

static void damaged(struct backup_piece_reader *reader, const char *detail) {
    fail(reader, STATUS_CORRUPTION, "is damaged: ", detail);
}

static struct slice unopened(const struct backup_piece_reader *reader) {
    size_t len = reader->fetched_to - reader->opened_to;
    return len ? slice_make(reader->fetched.data + reader->fetched.len - len, len) : SLICE_EMPTY;
}

static void hash(struct backup_piece_reader *reader, struct slice bytes) {
    ASSERT(EVP_DigestUpdate(reader->sha256, bytes.data, bytes.len) == 1);
    if (reader->fetched_to < reader->piece.bytes) return;
    uint8_t found[BACKUP_HASH_BYTES];
    ASSERT(EVP_DigestFinal_ex(reader->sha256, found, NULL) == 1);
    if (memcmp(found, reader->piece.sha256, sizeof found) != 0)
        damaged(reader, "its SHA-256 differs from the manifest's");
}

static void take_bytes(struct backup_piece_reader *reader, struct slice bytes) {
    struct slice left = unopened(reader);
    if (left.len > 0) memmove(reader->fetched.data, left.data, left.len);
    reader->fetched.len = left.len;
    buf_append(&reader->fetched, bytes);
    reader->fetched_to += bytes.len;
    if (reader->sha256) hash(reader, bytes);
}

static void on_fetched(void *ctx, const struct backup_object_result *result) {
    struct backup_piece_reader *reader = ctx;
    if (result->status == STATUS_NOT_FOUND)
        fail(reader, STATUS_CORRUPTION, "is missing", "");
    else if (result->status != STATUS_OK)
        fail(reader, result->status, "cannot be read: ", result->error);
    else if (result->bytes.len != reader->fetching_bytes)
        damaged(reader, "its size differs from the manifest's");
    else
        take_bytes(reader, result->bytes);
    reader->fetching_bytes = 0;
    if (reader->options.wake) reader->options.wake(reader->options.ctx);
}

/* Asks for more unless `wanted` bytes are at hand. */
static void fetch(struct backup_piece_reader *reader, uint64_t wanted) {
    uint64_t at_hand = unopened(reader).len, left = reader->piece.bytes - reader->fetched_to;
    if (reader->fetching_bytes || at_hand >= wanted || left == 0) return;
    reader->fetching_bytes = min_u64(max_u64(wanted - at_hand, reader->options.read_bytes), left);
    struct backup_extent extent = {reader->fetched_to, reader->fetching_bytes};
    if (extent.len == left) extent.len++; /* to notice bytes behind the end */
    struct backup_objects *objects = reader->archive->config.objects;
    objects->get(objects, name_of(reader).text, extent, on_fetched, reader);
}

static void move_to(struct backup_piece_reader *reader, uint64_t offset) {
    reader->opened_to = reader->fetched_to = offset;
    fetch(reader, 1);
}

static void seek(struct backup_piece_reader *reader) {
    struct decoder index = decoder_make(slice_from_buf(&reader->contents));
    reader->seeking = false;
    while (!decoder_finished(&index)) {
        uint64_t offset = decode_varint(&index);
        struct slice last_key = decode_bytes(&index);
        if (index.failed || offset >= reader->piece.index_offset) {
            damaged(reader, "its index is malformed");
            return;
        }
        if (slice_compare(last_key, slice_from_buf(&reader->from)) >= 0) {
            move_to(reader, offset);
            return;
        }
    }
}

static void open_block(struct backup_piece_reader *reader, struct slice block) {
    uint64_t offset = reader->opened_to;
    reader->opened_to += block.len;
    if (offset == 0) {
        if (!slice_equal(block, BACKUP_PIECE_HEADER)) damaged(reader, "its header is wrong");
    } else if (!backup_block_open(&reader->archive->sealer, reader->piece.id, offset, block,
                                  &reader->contents)) {
        damaged(reader, "a block's checksum is wrong");
    } else if (offset < reader->piece.index_offset) {
        reader->rows = decoder_make(slice_from_buf(&reader->contents));
        fetch(reader, reader->options.read_bytes);
    } else if (reader->opened_to != reader->piece.bytes) {
        damaged(reader, "its index is misplaced");
    } else if (reader->seeking) {
        seek(reader);
    }
}

/* Gets past the header or the next block. False if it has to wait. */
static bool advance(struct backup_piece_reader *reader) {
    struct slice bytes = unopened(reader);
    uint64_t len = reader->opened_to == 0 ? BACKUP_PIECE_HEADER.len
                                          : backup_block_len(&reader->archive->sealer, bytes);
    if (len > reader->piece.bytes - reader->opened_to) {
        damaged(reader, "a block runs past its end");
    } else if (len <= bytes.len) {
        open_block(reader, slice_make(bytes.data, len));
    } else {
        fetch(reader, len);
        return false;
    }
    return true;
}

enum backup_read backup_piece_reader_next(struct backup_piece_reader *reader,
                                          struct range_export_row *ret_row) {
    while (reader->status == STATUS_OK) {
        if (decoder_left(&reader->rows) == 0) {
            if (reader->opened_to == reader->piece.bytes) return BACKUP_READ_END;
            if (!advance(reader)) return BACKUP_READ_WAIT;
        } else if (!range_export_row_decode(&reader->rows, ret_row)) {
            damaged(reader, "a row is malformed");
        } else if (reader->from.len == 0 ||
                   slice_compare(ret_row->key, slice_from_buf(&reader->from)) >= 0) {
            reader->from.len = 0;
            return BACKUP_READ_ROW;
        }
    }
    return BACKUP_READ_FAILED;
}

struct backup_piece_reader *backup_piece_reader_new(struct backup_archive *archive,
                                                    const struct backup_piece *piece,
                                                    const struct backup_read_options *options) {
    ASSERT(piece->rows > 0 && piece->index_offset < piece->bytes);
    ASSERT(!options->checks_sha256 || options->from.len == 0);
    struct backup_piece_reader *reader = MEMORY_NEW(struct backup_piece_reader);
    *reader =
        (struct backup_piece_reader){archive, *piece, *options, buf_from_slice(options->from)};
    reader->piece.coverage.begin = reader->piece.coverage.end = reader->options.from = SLICE_EMPTY;
    reader->rows = decoder_make(SLICE_EMPTY);
    if (!options->read_bytes) reader->options.read_bytes = READ_BYTES;
    if (options->checks_sha256) {
        reader->sha256 = EVP_MD_CTX_new();
        ASSERT(reader->sha256 && EVP_DigestInit_ex(reader->sha256, EVP_sha256(), NULL) == 1);
    }
    reader->seeking = piece->row_bytes > reader->options.read_bytes &&
                      slice_compare(options->from, piece->coverage.begin) > 0;
    move_to(reader, reader->seeking ? piece->index_offset : 0);
    return reader;
}

void backup_piece_reader_free(struct backup_piece_reader *reader) {
    if (!reader) return;
    struct backup_objects *objects = reader->archive->config.objects;
    if (reader->fetching_bytes) objects->cancel(objects, reader);
    EVP_MD_CTX_free(reader->sha256);
    buf_done(&reader->from);
    buf_done(&reader->fetched);
    buf_done(&reader->contents);
    buf_done(&reader->error);
    memory_free(reader);
}

enum status backup_piece_reader_status(const struct backup_piece_reader *reader) {
    return reader->status;
}

const char *backup_piece_reader_error(const struct backup_piece_reader *reader) {
    return reader->error.len ? (const char *)reader->error.data : "";
}
