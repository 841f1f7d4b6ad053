#include "cmd/rows/key_prefix.h"

#include "base/assert.h"
#include "base/prefix.h"
#include "clients/c/flotilla.h"
#include "program/hex.h"

/* `number` is big-endian, and begins empty. */
static void parse_magnitude(struct slice digits, struct buf *number) {
    while (number->len < digits.len / 2 + 1)
        buf_append_byte(number, 0);
    for (size_t i = 0; i < digits.len; i++) {
        unsigned carry = (unsigned)(digits.data[i] - '0');
        for (size_t at = number->len; at-- > 0; carry >>= 8) {
            carry += 10U * number->data[at];
            number->data[at] = (uint8_t)carry;
        }
    }
}

static void parse_uuid(struct slice text, struct buf *bytes) {
    for (size_t at = 0; at < text.len; at += 2) {
        if (text.data[at] == '-') at++;
        const bool is_hex = kv_parse_hex(slice_make(text.data + at, 2), bytes);
        ASSERT(is_hex);
    }
}

/* It borrows from the row or from `storage`. */
static struct flotilla_element element_of(const struct json_row *row, struct buf *storage) {
    const struct slice key = slice_from_buf(&row->key);
    if (row->key_type == JSON_KEY_TEXT)
        return (struct flotilla_element){FLOTILLA_ELEMENT_TEXT, {key.data, key.len}};
    if (row->key_type == JSON_KEY_BYTES)
        return (struct flotilla_element){FLOTILLA_ELEMENT_BYTES, {key.data, key.len}};
    if (row->key_type == JSON_KEY_UUID) {
        parse_uuid(key, storage);
        return (struct flotilla_element){FLOTILLA_ELEMENT_UUID, {storage->data, storage->len}};
    }
    const size_t sign = key.data[0] == '-';
    parse_magnitude(slice_make(key.data + sign, key.len - sign), storage);
    return (struct flotilla_element){sign ? FLOTILLA_ELEMENT_BIG_NEGATIVE
                                          : FLOTILLA_ELEMENT_BIG_POSITIVE,
                                     {storage->data, storage->len}};
}

static enum status pack_key(struct json_row *row, struct buf *error) {
    struct buf storage = {0};
    const struct flotilla_element element = element_of(row, &storage);
    struct flotilla_tuple *tuple = flotilla_tuple_pack(&element, 1);
    buf_done(&storage);
    if (!tuple) {
        buf_printf(error, "the key is too large a number for a tuple; put it in quotes");
        return STATUS_INVALID;
    }
    buf_assign(&row->key, slice_make(tuple->key.data, tuple->key.len));
    flotilla_tuple_free(tuple);
    return STATUS_OK;
}

static bool is_packed(const struct json_row *row) {
    const struct slice key = slice_from_buf(&row->key);
    return tuple_is_likely(key) && prefix_is_tuple(key);
}

enum status key_prefix_apply(const struct key_prefix *prefix, struct json_row *row,
                             struct buf *error) {
    const bool packs = prefix->is_tuple && !(prefix->keeps_tuples && is_packed(row));
    if (packs && pack_key(row, error) != STATUS_OK) return STATUS_INVALID;
    struct buf *key = &row->key;
    const size_t len = prefix->bytes.len;
    if (len + key->len > TXN_KEY_BYTES_MAX) {
        buf_printf(error, "with --prefix, the key has %zu bytes; the limit is %u", len + key->len,
                   TXN_KEY_BYTES_MAX);
        return STATUS_INVALID;
    }
    if (len == 0) return STATUS_OK;
    buf_reserve(key, len);
    memmove(key->data + len, key->data, key->len);
    memcpy(key->data, prefix->bytes.data, len);
    key->len += len;
    return STATUS_OK;
}
