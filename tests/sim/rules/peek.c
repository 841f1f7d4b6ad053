/* A rule's look at versions, which neither warms a node's cache nor counts as a read. */
#include "tests/sim/rules/rules.h"

#include "storage/clears/clears.h"
#include "storage/mvcc.h"

/* A clear is in memory before its batch is written, like what the rules compare with the engine. */
static bool is_written(struct storage_engine *engine, struct slice key, uint64_t ts) {
    struct buf from = {0};
    struct buf row = {0};
    struct buf value = {0};
    struct storage_clear clear;
    bool is_found = false;
    while (!is_found) {
        const struct storage_span rest = {STORAGE_LOCK, slice_from_buf(&from), SLICE_EMPTY};
        if (!memory_engine_peek_first(engine, &rest, &row, &value)) break;
        is_found = storage_clear_decode(slice_from_buf(&row), slice_from_buf(&value), &clear) &&
                   clear.ts == ts && slice_compare(clear.begin, key) <= 0 &&
                   slice_compare(key, clear.end) < 0;
        buf_assign(&from, slice_from_buf(&row));
        buf_append_byte(&from, 0);
    }
    buf_done(&from);
    buf_done(&row);
    buf_done(&value);
    return is_found;
}

bool sim_rules_peek(const struct sim_node *node, const struct storage_span *span, uint64_t at,
                    struct buf *ret_key, struct buf *ret_row) {
    if (!memory_engine_peek_first(node->host.engine, span, ret_key, ret_row)) return false;
    if (mvcc_row_is_deletion(slice_from_buf(ret_row))) return true;
    struct storage_clears *clears = storage_clears_of(node->host.engine, NULL);
    const struct slice key = slice_make(ret_key->data, ret_key->len - MVCC_VERSION_BYTES);
    const uint64_t ts =
        storage_clears_deletion(clears, key, mvcc_version_of(slice_from_buf(ret_key)), MVCC_TS_MAX);
    storage_clears_unref(clears);
    if (ts == 0 || ts > at || !is_written(node->host.engine, key, ts)) return true;
    ret_key->len = key.len;
    mvcc_append_version(ret_key, ts);
    buf_clear(ret_row);
    buf_append_byte(ret_row, MVCC_DELETE);
    return true;
}
