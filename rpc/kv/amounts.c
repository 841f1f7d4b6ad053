#include "rpc/kv/amounts.h"

#include "base/log.h"

char *kv_amount_text(struct arena *arena, txn_amount amount) {
    uint8_t *text = arena_alloc(arena, TXN_AMOUNT_TEXT_BYTES_MAX + 1);
    text[txn_amount_format(amount, text)] = 0;
    return (char *)text;
}

void kv_amount_to_proto(struct arena *arena, txn_amount amount, int64_t *narrow, char **wide) {
    if (txn_amount_is_wide(amount))
        *wide = kv_amount_text(arena, amount);
    else
        *narrow = (int64_t)amount;
}

bool kv_amount_from_proto(int64_t narrow, const char *wide, txn_amount *ret_amount,
                          struct buf *error) {
    *ret_amount = narrow;
    if (wide[0] == 0) return true;
    if (narrow == 0 && txn_amount_parse(slice_from_text(wide), ret_amount)) return true;
    if (error && narrow != 0) buf_printf(error, "give an amount or its wide form, not both");
    if (error && narrow == 0)
        buf_printf(error,
                   "the amount %s is not plain decimal text of at most 128 bits, such as -17",
                   log_bytes(slice_from_text(wide)));
    return false;
}
