#include "layers/backup/archive/manifest.h"

#include "base/codec.h"
#include "base/memory.h"
#include "layers/backup/archive/runs.h"

#define MAGIC SLICE_LITERAL("FLOTMANI")
#define FORMAT 1
#define FORMAT_OF_VERSION_7 2
#define FORMAT_OF_VERSION_8 3
#define TAIL_FIELDS 7U

void backup_manifest_done(struct backup_manifest *manifest) {
    memory_free(manifest->runs);
    memory_free(manifest->pieces);
    buf_done(&manifest->body);
    *manifest = (struct backup_manifest){0};
}

static void decode_array(struct decoder *in, uint8_t *array, size_t len) {
    struct slice bytes = decode_fixed(in, len);
    if (!in->failed) memcpy(array, bytes.data, len);
}

static void encode_head(struct buf *out, const struct backup_head *head) {
    encode_varint(out, head->number);
    buf_append(out, slice_make(head->previous, sizeof head->previous));
    encode_u64(out, head->backup_id);
    encode_u64(out, head->cluster_id);
    encode_u32(out, head->cluster_version);
    encode_varint(out, head->writer);
    encode_u64(out, head->claim_id);
    encode_varint(out, head->first);
    encode_varint(out, head->summary);
    encode_varint(out, head->newest_ts);
}

static bool decode_head(struct decoder *in, struct backup_head *head) {
    head->number = decode_varint(in);
    decode_array(in, head->previous, sizeof head->previous);
    head->backup_id = decode_u64(in);
    head->cluster_id = decode_u64(in);
    head->cluster_version = decode_u32(in);
    head->writer = decode_varint(in);
    head->claim_id = decode_u64(in);
    head->first = decode_varint(in);
    head->summary = decode_varint(in);
    head->newest_ts = decode_varint(in);
    return head->first > 0 && head->first <= head->summary && head->summary <= head->number &&
           head->writer > 0 && head->writer <= head->number;
}

static void encode_coverage(struct buf *out, const struct backup_coverage *coverage) {
    encode_bytes(out, coverage->begin);
    encode_bytes(out, coverage->end);
    encode_varint(out, coverage->after_ts);
    encode_varint(out, coverage->until_ts);
}

static bool decode_coverage(struct decoder *in, struct backup_coverage *coverage) {
    coverage->begin = decode_bytes(in);
    coverage->end = decode_bytes(in);
    coverage->after_ts = decode_varint(in);
    coverage->until_ts = decode_varint(in);
    return !in->failed && backup_coverage_is_valid(coverage);
}

static void encode_run(struct buf *out, const struct backup_run *run) {
    encode_coverage(out, &run->coverage);
    encode_varint(out, run->first_manifest);
    encode_varint(out, run->last_manifest);
    encode_varint(out, run->pieces);
    encode_varint(out, run->bytes);
}

static bool decode_run(struct decoder *in, const struct backup_head *head, struct backup_run *run) {
    if (head->summary != head->number || !decode_coverage(in, &run->coverage)) return false;
    run->first_manifest = decode_varint(in);
    run->last_manifest = decode_varint(in);
    run->pieces = decode_varint(in);
    run->bytes = decode_varint(in);
    return head->first <= run->first_manifest && run->first_manifest <= run->last_manifest &&
           run->last_manifest < head->number;
}

static void encode_piece(struct buf *out, const struct backup_piece *piece) {
    encode_coverage(out, &piece->coverage);
    encode_varint(out, piece->rows);
    if (piece->rows == 0) return;
    encode_varint(out, piece->row_bytes);
    encode_varint(out, piece->bytes);
    encode_varint(out, piece->index_offset);
    buf_append(out, slice_make(piece->id, sizeof piece->id));
    buf_append(out, slice_make(piece->sha256, sizeof piece->sha256));
}

static bool decode_piece(struct decoder *in, const struct backup_head *head,
                         struct backup_piece *piece) {
    *piece = (struct backup_piece){.writer = head->writer};
    if (!decode_coverage(in, &piece->coverage)) return false;
    piece->rows = decode_varint(in);
    if (piece->rows == 0) return true;
    piece->row_bytes = decode_varint(in);
    piece->bytes = decode_varint(in);
    piece->index_offset = decode_varint(in);
    decode_array(in, piece->id, sizeof piece->id);
    decode_array(in, piece->sha256, sizeof piece->sha256);
    return piece->index_offset < piece->bytes && piece->bytes <= UINT32_MAX;
}

struct tail {
    uint64_t fields[TAIL_FIELDS];
    size_t count; /* up to the last one that is not 0 */
};

static struct tail tail_of(const struct backup_head *head) {
    const struct backup_handover *handover = &head->handover;
    struct tail tail = {{head->history_ts, head->full_ts, head->shared_ts, handover->switch_id,
                         handover->last_ts, handover->closed_by, head->stored_ts},
                        TAIL_FIELDS};
    while (tail.count > 0 && tail.fields[tail.count - 1] == 0)
        tail.count--;
    return tail;
}

static void encode_tail(struct buf *out, const struct backup_head *head) {
    const struct tail tail = tail_of(head);
    for (size_t i = 0; i < tail.count; i++)
        encode_varint(out, tail.fields[i]);
}

static bool decode_tail(struct decoder *in, struct backup_head *head) {
    struct backup_handover *handover = &head->handover;
    uint64_t *const fields[TAIL_FIELDS] = {
        &head->history_ts,  &head->full_ts,       &head->shared_ts, &handover->switch_id,
        &handover->last_ts, &handover->closed_by, &head->stored_ts};
    size_t count = 0;
    for (; count < TAIL_FIELDS && decoder_left(in) > 0; count++)
        *fields[count] = decode_varint(in);
    return tail_of(head).count == count && (!head->shared_ts || head->shared_ts == head->full_ts);
}

void backup_manifest_encode(const struct backup_manifest *manifest, struct buf *out) {
    encode_head(out, &manifest->head);
    encode_bytes(out, manifest->placement);
    encode_varint(out, manifest->run_count);
    for (size_t i = 0; i < manifest->run_count; i++)
        encode_run(out, &manifest->runs[i]);
    encode_varint(out, manifest->piece_count);
    for (size_t i = 0; i < manifest->piece_count; i++)
        encode_piece(out, &manifest->pieces[i]);
    encode_tail(out, &manifest->head);
}

bool backup_manifest_decode(struct slice body, struct backup_manifest *manifest) {
    struct decoder in = decoder_make(body);
    struct backup_head *head = &manifest->head;
    if (!decode_head(&in, head)) return false;
    manifest->placement = decode_bytes(&in);
    for (uint64_t left = decode_varint(&in); left > 0; left--) {
        MEMORY_RESERVE(manifest->runs, manifest->run_cap, manifest->run_count + 1);
        if (!decode_run(&in, head, &manifest->runs[manifest->run_count++])) return false;
    }
    for (uint64_t left = decode_varint(&in); left > 0; left--) {
        MEMORY_RESERVE(manifest->pieces, manifest->piece_cap, manifest->piece_count + 1);
        if (!decode_piece(&in, head, &manifest->pieces[manifest->piece_count++])) return false;
    }
    return decode_tail(&in, head) && decoder_finished(&in);
}

static uint8_t format_of(const struct backup_manifest *manifest) {
    if (manifest->head.stored_ts) return FORMAT_OF_VERSION_8;
    const bool is_new =
        tail_of(&manifest->head).count > 0 || control_backup_is_addition(manifest->placement);
    return is_new ? FORMAT_OF_VERSION_7 : FORMAT;
}

bool backup_manifest_seal(struct backup_sealer *sealer, const uint8_t *id,
                          const struct backup_manifest *manifest, struct buf *object) {
    struct buf body = {0};
    backup_manifest_encode(manifest, &body);
    bool fits = body.len <= BACKUP_BLOCK_CONTENTS_BYTES_MAX;
    if (fits) {
        buf_assign(object, MAGIC);
        encode_u8(object, format_of(manifest));
        encode_u8(object, sealer->encrypts);
        buf_append(object, slice_make(id, BACKUP_ID_BYTES));
        backup_block_seal(sealer, id, slice_from_buf(&body), object);
        encode_u64(object, checksum64(slice_from_buf(object)));
    }
    buf_done(&body);
    return fits;
}

static enum status refuse(enum status status, const char *why, const char **ret_why) {
    *ret_why = why;
    return status;
}

enum status backup_manifest_open(struct backup_sealer *sealer, struct slice object,
                                 struct backup_manifest *manifest, const char **ret_why) {
    if (!slice_has_prefix(object, MAGIC))
        return refuse(STATUS_CORRUPTION, "is damaged, or is not part of a backup", ret_why);
    struct decoder in = decoder_make(object);
    struct slice checked = decode_fixed(&in, object.len - sizeof(uint64_t));
    if (decode_u64(&in) != checksum64(checked))
        return refuse(STATUS_CORRUPTION, "is damaged: its checksum is wrong", ret_why);

    in = decoder_make(checked);
    decode_fixed(&in, MAGIC.len);
    uint8_t format = decode_u8(&in);
    if (format < FORMAT || format > FORMAT_OF_VERSION_8)
        return refuse(STATUS_UNSUPPORTED,
                      "has a newer format; the command that reads it needs a newer flotilla",
                      ret_why);
    if (decode_u8(&in) != sealer->encrypts)
        return refuse(STATUS_MISMATCH,
                      sealer->encrypts ? "is not encrypted; leave out --key-file for this backup"
                                       : "is encrypted; give the backup's key with --key-file",
                      ret_why);
    struct slice id = decode_fixed(&in, BACKUP_ID_BYTES);
    struct slice block = decode_fixed(&in, decoder_left(&in));
    bool opened = !in.failed && backup_block_open(sealer, id.data, checked.len - block.len, block,
                                                  &manifest->body);
    if (!opened && sealer->encrypts)
        return refuse(
            STATUS_MISMATCH,
            "cannot be decrypted: --key-file has the wrong key, or the manifest was altered",
            ret_why);
    if (!opened || !backup_manifest_decode(slice_from_buf(&manifest->body), manifest))
        return refuse(STATUS_CORRUPTION, "is damaged: its contents are malformed", ret_why);
    backup_sha256(object, manifest->sha256);
    return STATUS_OK;
}
