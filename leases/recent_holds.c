#include "leases/recent_holds.h"

#include "base/assert.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"

struct hold {
    struct idmap_node by_id;
    struct list_node in_order;
    uint64_t lapses_us; /* unless it is extended */
    size_t timer_len;
    uint8_t timer[];
};

struct lease_recent_holds {
    struct idmap by_id;
    struct list_node in_order; /* the oldest first */
    size_t bytes;
    uint32_t plain_timers_missing; /* until a plain one is expected again */
};

static size_t hold_bytes(size_t timer_len) {
    return sizeof(struct hold) + timer_len;
}

static struct hold *find(const struct lease_recent_holds *recent, int64_t id) {
    struct idmap_node *node = recent ? idmap_get(&recent->by_id, (uint64_t)id) : NULL;
    return node ? CONTAINER_OF(node, struct hold, by_id) : NULL;
}

static void drop(struct lease_recent_holds *recent, struct hold *hold) {
    ASSERT(idmap_remove(&recent->by_id, hold->by_id.id) == &hold->by_id);
    list_remove(&hold->in_order);
    recent->bytes -= hold_bytes(hold->timer_len);
    memory_free(hold);
}

static void shrink(struct lease_recent_holds *recent, size_t bytes_max) {
    while (recent->bytes > bytes_max)
        drop(recent, CONTAINER_OF(list_pop_front(&recent->in_order), struct hold, in_order));
}

struct lease_recent_holds *lease_recent_holds_new(void) {
    struct lease_recent_holds *recent = MEMORY_NEW(struct lease_recent_holds);
    list_init(&recent->in_order);
    return recent;
}

void lease_recent_holds_free(struct lease_recent_holds *recent) {
    if (!recent) return;
    shrink(recent, 0);
    idmap_done(&recent->by_id);
    memory_free(recent);
}

void lease_recent_holds_put(struct lease_recent_holds *recent, int64_t id, struct slice timer,
                            uint64_t lapses_us) {
    lease_recent_holds_forget(recent, id);
    if (!recent || timer.len > LEASE_RECENT_TIMER_BYTES_MAX) return;
    shrink(recent, LEASE_RECENT_HOLDS_BYTES_MAX - hold_bytes(timer.len));
    struct hold *hold = memory_alloc(hold_bytes(timer.len));
    *hold = (struct hold){.lapses_us = lapses_us, .timer_len = timer.len};
    memcpy(hold->timer, timer.data, timer.len);
    idmap_put(&recent->by_id, &hold->by_id, (uint64_t)id);
    list_push_back(&recent->in_order, &hold->in_order);
    recent->bytes += hold_bytes(timer.len);
}

void lease_recent_holds_forget(struct lease_recent_holds *recent, int64_t id) {
    struct hold *hold = find(recent, id);
    if (hold) drop(recent, hold);
}

bool lease_recent_holds_take(struct lease_recent_holds *recent, int64_t id, uint64_t now_us,
                             struct buf *ret_timer) {
    struct hold *hold = find(recent, id);
    if (!hold) return false;
    bool is_open = now_us < hold->lapses_us;
    if (is_open) buf_assign(ret_timer, slice_make(hold->timer, hold->timer_len));
    drop(recent, hold);
    return is_open;
}

void lease_recent_holds_note_read(struct lease_recent_holds *recent, bool is_plain) {
    if (!recent) return;
    if (!is_plain)
        recent->plain_timers_missing = LEASE_RECENT_PLAIN_TIMERS_MIN;
    else if (recent->plain_timers_missing > 0)
        recent->plain_timers_missing--;
}

bool lease_recent_holds_expect_plain(const struct lease_recent_holds *recent) {
    return !recent || recent->plain_timers_missing == 0;
}
