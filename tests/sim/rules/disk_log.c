/* The log entries that a power cut would leave. It reads the layouts of storage/raft_log.h and
 * storage/shared_log.h without their code. */
#include "base/assert.h"
#include "base/codec.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/sim/rules/rules.h"

struct search {
    uint64_t group, index;
    uint64_t joined; /* the position in the group's marker */
    struct buf *entry;
    bool found;
};

static void search_row(void *ctx, struct slice key, struct slice value) {
    struct search *search = ctx;
    struct decoder in = decoder_make(slice_make(key.data + 2, key.len - 2));
    uint64_t end = decode_u64_be(&in) + value.len;
    for (in = decoder_make(value); decoder_left(&in) > 0;) {
        bool counts = end - decoder_left(&in) >= search->joined;
        uint64_t group = decode_varint(&in);
        uint64_t index = decode_varint(&in);
        struct slice entry = decode_bytes(&in);
        if (!counts || group != search->group || index != search->index) continue;
        ASSERT(!search->found); /* S2 */
        search->found = true;
        buf_assign(search->entry, entry);
    }
}

static enum status peek_take(const struct sim_host *host, struct buf *key, struct buf *ret) {
    enum status status =
        memory_engine_peek(host->engine, true, STORAGE_RAFT, slice_from_buf(key), ret);
    buf_done(key);
    return status;
}

static void search_shared_log(const struct sim_host *host, struct search *search) {
    struct buf key = buf_from_slice(SLICE_LITERAL("p\xff"));
    struct buf marker = {0};
    encode_u64_be(&key, search->group);
    if (peek_take(host, &key, &marker) != STATUS_OK) return;
    struct decoder in = decoder_make(slice_make(marker.data + 1, marker.len - 1));
    const uint8_t prefix[] = {'j', decode_u8(&in)};
    search->joined = decode_u64(&in);
    memory_engine_peek_durable(host->engine, STORAGE_RAFT, slice_make(prefix, sizeof(prefix)),
                               search_row, search);
    buf_done(&marker);
}

enum status sim_disk_entry(const struct sim_host *host, uint64_t group, uint64_t index,
                           struct buf *ret) {
    struct buf key = {0};
    encode_u8(&key, 'l');
    encode_u64_be(&key, group);
    encode_u64_be(&key, index);
    if (peek_take(host, &key, ret) == STATUS_OK) return STATUS_OK;
    struct search search = {.group = group, .index = index, .entry = ret};
    search_shared_log(host, &search);
    return search.found ? STATUS_OK : STATUS_NOT_FOUND;
}
