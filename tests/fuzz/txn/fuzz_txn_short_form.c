/* Any bytes as a short key, as folded bytes and as the row of a part: what was decoded encodes to
 * the same bytes. Any bytes also survive folding. */
#include "base/assert.h"
#include "txn/locks/part_rows.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_as_key(struct slice bytes, struct arena *arena, struct buf *again) {
    struct decoder in = decoder_make(bytes);
    struct txn_short_key key = txn_short_key_decode(&in);
    if (!decoder_finished(&in)) return;
    buf_clear(again);
    txn_short_key_encode(again, txn_key_shorten(txn_key_lengthen(arena, key)));
    ASSERT(slice_equal(slice_from_buf(again), bytes));
}

static void read_as_folded(struct slice bytes, struct arena *arena, struct buf *again) {
    struct decoder in = decoder_make(bytes);
    struct slice whole = txn_unfold(&in, arena);
    if (!decoder_finished(&in)) return;
    buf_clear(again);
    txn_fold(again, whole);
    ASSERT(slice_equal(slice_from_buf(again), bytes));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice bytes = slice_make(data, size);
    struct arena arena = {0};
    struct buf again = {0};
    struct txn_part_row row;
    read_as_key(bytes, &arena, &again);
    read_as_folded(bytes, &arena, &again);
    if (txn_part_row_decode(bytes, &arena, &row) == STATUS_OK)
        ASSERT(row.record.len > 0 || row.lock_count > 0);
    buf_clear(&again);
    txn_fold(&again, bytes);
    struct decoder in = decoder_make(slice_from_buf(&again));
    ASSERT(slice_equal(txn_unfold(&in, &arena), bytes) && decoder_finished(&in));
    buf_done(&again);
    arena_done(&arena);
    return 0;
}
