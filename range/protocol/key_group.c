#include "range/protocol/key_group.h"

#include "base/tuple.h"
#include "txn/reserved.h"

#define GROUP_SLASHES 2U
#define GROUP_ELEMENTS 2U

static size_t slashed_len(struct slice key) {
    uint32_t slashes = 0;
    for (size_t i = 0; i < key.len; i++)
        if (key.data[i] == '/' && ++slashes == GROUP_SLASHES) return i + 1;
    return 0;
}

size_t range_key_tuple_group_len(struct slice key) {
    const struct slice group = slice_make(key.data, tuple_prefix_len(key, GROUP_ELEMENTS));
    if (!tuple_is_likely(group)) return 0;
    /* The entries of a journal have a zero behind their counter, and must not be cut off there. */
    if (key.data[tuple_prefix_len(key, 1)] == TUPLE_CODE_NULL) return 0;
    /* A path may begin with a character that is also a code, as 0 is that of a UUID. */
    const struct slice path = slice_make(key.data, slashed_len(group));
    return path.len > 0 && slice_is_printable(path) ? 0 : group.len;
}

static size_t label_len(struct slice key) {
    const size_t len = range_key_tuple_group_len(key);
    return len > 0 ? len : slashed_len(key);
}

size_t range_key_group_len(struct slice key) {
    if (key.len > 0 && key.data[0] == '/') return 0;
    if (slice_has_prefix(key, txn_reserved_prefix())) return TXN_RESERVED_PREFIX_BYTES;
    return label_len(key);
}

struct slice range_key_label(struct slice key) {
    const size_t len = label_len(key);
    return len > 0 ? slice_make(key.data, len) : key;
}

struct slice range_key_group(struct slice key) {
    const size_t len = range_key_group_len(key);
    return len > 0 ? slice_make(key.data, len) : key;
}

size_t range_key_level_end(struct slice key, size_t len) {
    if (len >= key.len) return key.len;
    const struct slice rest = slice_make(key.data + len, key.len - len);
    if (range_key_tuple_group_len(key) > 0) {
        const size_t element_len = tuple_prefix_len(rest, 1);
        return element_len > 0 ? len + element_len : key.len;
    }
    const uint8_t *slash = memchr(rest.data, '/', rest.len);
    return slash ? (size_t)(slash - key.data) + 1 : key.len;
}
