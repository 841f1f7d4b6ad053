/* Any bytes offered as a version key: decoding stays inside them, and what it accepts is exactly
 * what encoding produces, so that no two stored keys mean the same version. */
#include "base/assert.h"
#include "storage/clears/clears.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "txn/participant/open_records.h"

static void on_record(void *ctx, const struct txn_open_record *record) {
    const struct buf *row_key = ctx;
    ASSERT_CMP(record->key.len + sizeof(record->id), <, row_key->len);
}

/* The input as a row of `meta` or `lock`: its first byte says where the key ends. */
static void scan_as_record(struct slice input, enum storage_family family) {
    struct decoder in = decoder_make(input);
    struct slice suffix = decode_fixed(&in, decode_u8(&in));
    if (in.failed || (family == STORAGE_LOCK && suffix.len == 0)) return;
    struct storage_engine *engine = memory_engine_new();
    struct storage_batch *batch = storage_batch_new(engine);
    struct buf key = {0}, cursor = {0};
    if (family == STORAGE_META) encode_u8(&key, MVCC_META_USER_KEYED);
    buf_append(&key, suffix);
    storage_batch_put(batch, family, slice_from_buf(&key), decode_fixed(&in, decoder_left(&in)));
    ASSERT(storage_write(engine, batch, STORAGE_BUFFERED) == STATUS_OK);
    enum status status = txn_open_records_scan(engine, family, &cursor, 1, on_record, &key);
    ASSERT((status == STATUS_OK || status == STATUS_CORRUPTION) && cursor.len == 0);
    buf_done(&key);
    buf_done(&cursor);
    storage_batch_free(batch);
    storage_close(engine);
}

static void read_as_row_meta(struct slice input) {
    struct decoder in = decoder_make(input);
    struct mvcc_meta meta = mvcc_meta_decode(&in);
    if (in.failed) return;
    struct buf encoded = {0};
    mvcc_meta_encode(&encoded, &meta);
    ASSERT(slice_equal(slice_from_buf(&encoded),
                       slice_make(input.data, input.len - decoder_left(&in))));
    buf_done(&encoded);
}

/* Its first byte says where the key ends. */
static void read_as_clear(struct slice input) {
    struct decoder in = decoder_make(input);
    const struct slice key = decode_fixed(&in, decode_u8(&in));
    struct storage_clear clear;
    if (!in.failed && storage_clear_decode(key, decode_fixed(&in, decoder_left(&in)), &clear))
        ASSERT(clear.ts == 0 || (clear.as_of < clear.ts && slice_has_prefix(key, clear.begin) &&
                                 slice_compare(clear.begin, clear.end) < 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice input = slice_make(data, size);
    struct buf user_key = {0}, encoded = {0};
    uint64_t commit_ts = 0;
    if (mvcc_decode_version_key(input, &user_key, &commit_ts) == STATUS_OK) {
        mvcc_encode_version_key(&encoded, slice_from_buf(&user_key), commit_ts);
        ASSERT(slice_equal(slice_from_buf(&encoded), input));
    }
    /* And the other way round: the input as a user key. */
    struct buf decoded = {0};
    buf_clear(&encoded);
    mvcc_encode_key(&encoded, input);
    struct slice rest = slice_from_buf(&encoded);
    ASSERT(mvcc_decode_key(&rest, &decoded) == STATUS_OK);
    ASSERT_CMP(rest.len, ==, 0);
    ASSERT(slice_equal(slice_from_buf(&decoded), input));
    buf_done(&user_key);
    buf_done(&encoded);
    buf_done(&decoded);
    scan_as_record(input, STORAGE_META);
    scan_as_record(input, STORAGE_LOCK);
    read_as_row_meta(input);
    read_as_clear(input);
    return 0;
}
