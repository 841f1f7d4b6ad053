#include "cmd/rows/key_prefix.h"

#include "base/assert.h"
#include "base/hex.h"
#include "base/prefix.h"
#include "clients/c/flotilla.h"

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
        const bool is_hex = hex_parse(slice_make(text.data + at, 2), bytes);
        ASSERT(is_hex);
    }
}

struct part {
    struct slice bytes;
    enum json_key_type type;
};

static struct part part_of(const struct json_row *row, uint32_t index) {
    const size_t start = index > 0 ? row->leading[index - 1].end + 1 : 0;
    const bool is_last = index == row->leading_count;
    const size_t end = is_last ? row->key.len : row->leading[index].end;
    return (struct part){slice_make(row->key.data + start, end - start),
                         is_last ? row->key_type : row->leading[index].type};
}

/* It borrows from the part or from `storage`. */
static struct flotilla_element element_of(struct part part, struct buf *storage) {
    const struct slice key = part.bytes;
    if (part.type == JSON_KEY_TEXT)
        return (struct flotilla_element){FLOTILLA_ELEMENT_TEXT, {key.data, key.len}};
    if (part.type == JSON_KEY_BYTES)
        return (struct flotilla_element){FLOTILLA_ELEMENT_BYTES, {key.data, key.len}};
    if (part.type == JSON_KEY_UUID) {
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
    struct buf storage[JSON_KEY_PARTS_MAX] = {0};
    struct flotilla_element elements[JSON_KEY_PARTS_MAX] = {0};
    const uint32_t count = row->leading_count + 1;
    for (uint32_t i = 0; i < count; i++)
        elements[i] = element_of(part_of(row, i), &storage[i]);
    struct flotilla_tuple *tuple = flotilla_tuple_pack(elements, count);
    for (uint32_t i = 0; i < count; i++)
        buf_done(&storage[i]);
    if (!tuple) {
        buf_printf(error, "the key is too large a number for a tuple; put it in quotes");
        return STATUS_INVALID;
    }
    buf_assign(&row->key, slice_make(tuple->key.data, tuple->key.len));
    flotilla_tuple_free(tuple);
    return STATUS_OK;
}

/* "a/b" and "c" would get the key of "a" and "b/c". */
static enum status check_separators(const struct json_row *row, struct buf *error) {
    for (uint32_t i = 0; i < row->leading_count; i++) {
        const struct slice bytes = part_of(row, i).bytes;
        if (!memchr(bytes.data, JSON_KEY_SEPARATOR, bytes.len)) continue;
        buf_printf(error,
                   "part %u of the key has a %c, which also separates the parts, so two rows could "
                   "get one key; give --tuple, or name that column last",
                   i + 1, JSON_KEY_SEPARATOR);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

static bool is_packed(const struct json_row *row) {
    const struct slice key = slice_from_buf(&row->key);
    return tuple_is_likely(key) && prefix_is_tuple(key);
}

enum status key_prefix_apply(const struct key_prefix *prefix, struct json_row *row,
                             struct buf *error) {
    const bool packs = prefix->is_tuple && !(prefix->keeps_tuples && is_packed(row));
    if ((packs ? pack_key(row, error) : check_separators(row, error)) != STATUS_OK)
        return STATUS_INVALID;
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
