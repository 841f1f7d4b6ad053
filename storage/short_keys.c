#include "storage/short_keys.h"

#include "base/assert.h"
#include "base/containers/padded.h"
#include "storage/engine_impl.h"
#include "storage/limits.h"

#define RUN_MIN 2U
#define RUN_BIAS 0x200U
#define MARK_BYTES 5U /* that stand for the run */

_Static_assert(RUN_BIAS + STORAGE_KEY_BYTES_MAX < 0xff00, "0x00 0xff would be an escaped zero");

static size_t head_bytes(enum storage_family family) {
    return family == STORAGE_META ? 1 : 0;
}

/* What follows the run of a key. */
static struct slice rest_of(enum storage_family family, struct slice key) {
    size_t at = head_bytes(family);
    if (padded_is(slice_make(key.data + at, key.len - at))) at += PADDING_BYTES;
    while (at < key.len && key.data[at] == 0xff)
        at++;
    return slice_make(key.data + at, key.len - at);
}

void storage_key_shorten(enum storage_family family, struct slice key, struct buf *ret_short) {
    ASSERT(storage_key_has_run(family, key));
    struct slice rest = rest_of(family, key);
    size_t head = head_bytes(family);
    size_t run = key.len - head - rest.len;
    ASSERT_CMP(run, <=, STORAGE_KEY_BYTES_MAX);
    const uint8_t mark[MARK_BYTES] = {0xff, 0xff, 0, (uint8_t)((RUN_BIAS + run) >> 8),
                                      (uint8_t)(RUN_BIAS + run)};
    buf_clear(ret_short);
    buf_reserve(ret_short, head + MARK_BYTES + rest.len);
    buf_append(ret_short, slice_make(key.data, head));
    buf_append(ret_short, slice_make(mark, MARK_BYTES));
    buf_append(ret_short, rest);
}

bool storage_key_expand(enum storage_family family, struct slice short_key, struct buf *ret_key) {
    size_t head = head_bytes(family);
    if (!storage_key_has_run(family, short_key) || short_key.len < head + MARK_BYTES) return false;
    const uint8_t *mark = short_key.data + head;
    struct slice rest = slice_make(mark + MARK_BYTES, short_key.len - head - MARK_BYTES);
    size_t biased = (size_t)mark[3] << 8 | mark[4];
    if (mark[2] != 0 || biased < RUN_BIAS + RUN_MIN) return false;
    size_t run = biased - RUN_BIAS;
    if (head + run + rest.len > STORAGE_KEY_BYTES_MAX) return false;
    if (rest.len > 0 && rest.data[0] == 0xff) return false;
    buf_clear(ret_key);
    buf_reserve(ret_key, head + run + rest.len);
    buf_append(ret_key, slice_make(short_key.data, head));
    memset(ret_key->data + head, 0xff, run);
    ret_key->len += run;
    buf_append(ret_key, rest);
    return true;
}

void storage_allow_short_keys(struct storage_engine *engine) {
    if (atomic_exchange(&engine->short_keys_allowed, true)) return;
    if (engine->ops->allow_short_keys) engine->ops->allow_short_keys(engine);
}

static size_t short_bytes(enum storage_family family, struct slice key) {
    if (!storage_key_has_run(family, key)) return key.len;
    return head_bytes(family) + MARK_BYTES + rest_of(family, key).len;
}

size_t storage_key_counted_bytes(const struct storage_engine *engine, enum storage_family family,
                                 struct slice key) {
    return atomic_load(&engine->short_keys_allowed) ? short_bytes(family, key) : key.len;
}

size_t storage_key_stored_bytes(const struct storage_engine *engine, enum storage_family family,
                                struct slice key) {
    return atomic_load(&engine->key_form) == STORAGE_KEYS_SHORT ? short_bytes(family, key)
                                                                : key.len;
}
