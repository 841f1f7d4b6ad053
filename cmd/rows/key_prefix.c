#include "cmd/rows/key_prefix.h"

enum status key_prefix_apply(const struct key_prefix *prefix, struct json_row *row,
                             struct buf *error) {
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
