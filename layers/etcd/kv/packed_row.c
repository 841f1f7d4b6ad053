#include "layers/etcd/kv/packed_row.h"

#include "layers/etcd/revision.h"

/* A tag is the field's number, and in three bits whether a varint or bytes follow. */
enum tag {
    TAG_KVS = 2 << 3 | 2,
    TAG_KEY = 1 << 3 | 2,
    TAG_CREATE_REVISION = 2 << 3,
    TAG_MOD_REVISION = 3 << 3,
    TAG_VERSION = 4 << 3,
    TAG_VALUE = 5 << 3 | 2,
    TAG_LEASE = 6 << 3,
};

/* With its tag. A field that is zero or empty is left out. */
static size_t number_bytes(uint64_t number) {
    return number == 0 ? 0 : 1 + (size_t)(70 - __builtin_clzll(number)) / 7;
}

static uint8_t *write_number(uint8_t *at, enum tag tag, uint64_t number) {
    if (number == 0) return at;
    *at++ = (uint8_t)tag;
    for (; number > 0x7f; number >>= 7)
        *at++ = (uint8_t)(number | 0x80);
    *at++ = (uint8_t)number;
    return at;
}

static uint8_t *write_bytes(uint8_t *at, enum tag tag, struct slice bytes) {
    if (bytes.len == 0) return at;
    at = write_number(at, tag, bytes.len);
    memcpy(at, bytes.data, bytes.len);
    return at + bytes.len;
}

static size_t body_bytes(const struct range_row *row, bool keys_only) {
    return number_bytes(row->key.len) + row->key.len +
           number_bytes((uint64_t)etcd_revision_from_ts(row->meta.create_ts)) +
           number_bytes((uint64_t)etcd_revision_from_ts(row->version)) +
           number_bytes(row->meta.count) +
           (keys_only ? 0 : number_bytes(row->value.len) + row->value.len) +
           number_bytes((uint64_t)row->meta.lease);
}

size_t etcd_packed_row_bytes(const struct range_row *row, bool keys_only) {
    size_t bytes = body_bytes(row, keys_only);
    return number_bytes(bytes) + bytes;
}

uint8_t *etcd_packed_row_write(uint8_t *at, const struct range_row *row, bool keys_only,
                               struct slice *ret_key) {
    at = write_number(at, TAG_KVS, body_bytes(row, keys_only));
    at = write_bytes(at, TAG_KEY, row->key);
    *ret_key = slice_make(at - row->key.len, row->key.len);
    at =
        write_number(at, TAG_CREATE_REVISION, (uint64_t)etcd_revision_from_ts(row->meta.create_ts));
    at = write_number(at, TAG_MOD_REVISION, (uint64_t)etcd_revision_from_ts(row->version));
    at = write_number(at, TAG_VERSION, row->meta.count);
    if (!keys_only) at = write_bytes(at, TAG_VALUE, row->value);
    return write_number(at, TAG_LEASE, (uint64_t)row->meta.lease);
}
