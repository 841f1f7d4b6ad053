#include "layers/etcd/kv/counts.h"

#include "base/memory.h"
#include "layers/etcd/kv/job.h"

#define SLOTS 256U

struct etcd_counts {
    struct slot {
        struct buf start, end;
        int64_t revision, count;
    } slots[SLOTS];
};

/* All pages of one list use the same slot. */
static size_t slot_of(struct slice end, int64_t revision) {
    return checksum64_seeded(end, (uint64_t)revision) % SLOTS;
}

struct etcd_counts *etcd_counts_new(void) {
    return MEMORY_NEW(struct etcd_counts);
}

void etcd_counts_free(struct etcd_counts *counts) {
    for (size_t i = 0; i < SLOTS; i++) {
        buf_done(&counts->slots[i].start);
        buf_done(&counts->slots[i].end);
    }
    memory_free(counts);
}

/* Clients go on at the last key with a zero byte behind it. */
void etcd_counts_note_page(struct etcd_counts *counts, const struct etcd_step *step,
                           int64_t revision) {
    const Etcdserverpb__RangeResponse *page = step->response->response_range;
    bool has_first_keys = step->read.packs && !step->read.reverse;
    if (!page->more || !has_first_keys) return;
    struct slot *slot = &counts->slots[slot_of(step->read.span.end, revision)];
    buf_assign(&slot->start, step->read.last_key);
    buf_append_byte(&slot->start, 0);
    buf_assign(&slot->end, step->read.span.end);
    slot->revision = revision;
    slot->count = page->count - (int64_t)step->read.row_count;
}

bool etcd_counts_find(const struct etcd_counts *counts, struct slice end, int64_t revision,
                      struct etcd_counted *ret_counted) {
    const struct slot *slot = &counts->slots[slot_of(end, revision)];
    if (slot->revision != revision || !slice_equal(slice_from_buf(&slot->end), end)) return false;
    *ret_counted = (struct etcd_counted){slice_from_buf(&slot->start), slot->count};
    return true;
}
