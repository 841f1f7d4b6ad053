/* Any bytes as an amount, and as the key or value of a journal entry: each has one form. */
#include "base/assert.h"
#include "txn/journal/entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_amount(struct slice bytes, struct buf *out) {
    struct decoder in = decoder_make(bytes);
    txn_amount amount = txn_amount_decode(&in);
    txn_amount_encode(out, amount);
    ASSERT(in.failed || slice_has_prefix(bytes, slice_from_buf(out)));
    ASSERT_CMP(out->len, ==, txn_amount_encoded_bytes(amount));
    buf_clear(out);
    if (!txn_amount_parse(bytes, &amount)) return;
    txn_amount_append(out, amount);
    ASSERT(slice_equal(slice_from_buf(out), bytes));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct slice bytes = slice_make(data, size);
    struct arena arena = {0};
    struct buf out = {0};
    struct txn_journal_entry entry;
    struct slice counter;
    try_amount(bytes, &out);
    buf_clear(&out);
    if (txn_journal_value_decode(bytes, &entry)) {
        txn_journal_value_encode(&out, &entry);
        ASSERT(slice_equal(slice_from_buf(&out), bytes));
    }
    if (txn_journal_key_parse(bytes, &counter, &entry.name))
        ASSERT(slice_equal(txn_journal_key(&arena, counter, entry.name), bytes));
    for (counter = SLICE_EMPTY; txn_journal_next_counter(bytes, 0, &counter);)
        ASSERT(slice_compare(bytes, txn_journal_head(&arena, counter, 0).end) < 0);
    buf_done(&out);
    arena_done(&arena);
    return 0;
}
