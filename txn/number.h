/* Numbers as operations read and write them: decimal text in one canonical form. An *amount* has up
 * to 128 bits. */
#ifndef FLOTILLA_TXN_NUMBER_H
#define FLOTILLA_TXN_NUMBER_H

#include "base/codec.h"

/* It is aligned as a word, so that the structs which have one stay small. */
__extension__ typedef __int128 txn_amount __attribute__((aligned(8)));

#define TXN_AMOUNT_MAX ((txn_amount)INT64_MAX << 64 | UINT64_MAX)
#define TXN_AMOUNT_MIN (-TXN_AMOUNT_MAX - 1)
#define TXN_NUMBER_TEXT_BYTES_MAX 20u /* -9223372036854775808 */
#define TXN_AMOUNT_TEXT_BYTES_MAX 40U

static inline bool txn_amount_is_wide(txn_amount amount) {
    return amount != (int64_t)amount;
}

/* Accepts exactly what txn_amount_format writes: `0`, or an optional `-` and digits of which the
 * first is not 0. No blanks, `+`, leading zeros or `-0`: a number has one text, so a guard on the
 * text is a guard on the number. False for anything else and for what does not fit in 128 bits. */
bool txn_amount_parse(struct slice text, txn_amount *ret_amount);
/* Writes at most TXN_AMOUNT_TEXT_BYTES_MAX bytes, no terminator; returns how many. */
size_t txn_amount_format(txn_amount amount, uint8_t *text);
void txn_amount_append(struct buf *out, txn_amount amount); /* the same text */

/* Likewise for 64 bits, and TXN_NUMBER_TEXT_BYTES_MAX bytes. */
bool txn_number_parse(struct slice text, int64_t *ret_number);
size_t txn_number_format(int64_t number, uint8_t *text);

/* A zigzag varint of up to 19 bytes. Up to 64 bits, these are the bytes of encode_zigzag. */
void txn_amount_encode(struct buf *out, txn_amount amount);
txn_amount txn_amount_decode(struct decoder *in);
size_t txn_amount_encoded_bytes(txn_amount amount);

#endif
