/* A client's map of hints answers as a plain table of all keys would, and stays within its bounds.
 */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/prng.h"
#include "rpc/kv/hint_map.h"
#include "txn/limits.h"

#define KEYS 40u

/* Key 0 is the empty one, and KEYS as an end is behind the last. */
static struct slice key_at(uint32_t at) {
    static const char letters[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcd";
    return slice_make(&letters[at % KEYS], at % KEYS != 0);
}

struct cell {
    uint32_t span; /* 0: none */
    uint64_t node_id;
};

static void drop_span(struct cell *cells, uint32_t span) {
    for (uint32_t at = 0; at < KEYS; at++)
        if (cells[at].span == span) cells[at] = (struct cell){0};
}

static void put_in_both(struct kv_hint_map *map, struct cell *cells, struct cell cell,
                        struct prng *prng) {
    uint32_t start = (uint32_t)prng_between(prng, 0, KEYS - 1);
    uint32_t end = start + (uint32_t)prng_between(prng, 1, 6);
    if (end > KEYS) end = KEYS;
    kv_hint_map_put(map, &(struct kv_hint){key_at(start), key_at(end), .node_id = cell.node_id});
    for (uint32_t at = start; at < end; at++) {
        drop_span(cells, cells[at].span);
        cells[at] = cell;
    }
}

Test(kv_hint_map, agrees_with_a_table_of_all_keys) {
    struct kv_hint_map map = {0};
    struct cell cells[KEYS] = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t step = 1; step <= 5000; step++) {
        uint64_t node_id = prng_between(&prng, 1, 5);
        put_in_both(&map, cells, (struct cell){step, node_id}, &prng);
        if (step % 20 == 0) kv_hint_map_forget(&map, node_id);
        for (uint32_t at = 0; at < KEYS; at++) {
            if (step % 20 == 0 && cells[at].node_id == node_id) cells[at] = (struct cell){0};
            if (kv_hint_map_find(&map, key_at(at)) != cells[at].node_id)
                cr_assert_fail("step %u, key %u", step, at);
        }
    }
    kv_hint_map_done(&map);
}

Test(kv_hint_map, ignores_a_hint_that_makes_no_sense) {
    static const uint8_t too_long[TXN_KEY_BYTES_MAX + 1];
    struct kv_hint_map map = {0};
    kv_hint_map_put(&map, &(struct kv_hint){key_at(2), key_at(1), .node_id = 1});
    kv_hint_map_put(&map, &(struct kv_hint){key_at(2), key_at(2), .node_id = 1});
    kv_hint_map_put(&map, &(struct kv_hint){key_at(1), key_at(2), .node_id = 0});
    kv_hint_map_put(&map, &(struct kv_hint){slice_make(too_long, sizeof(too_long)), .node_id = 1});
    cr_assert_eq(map.count, 0);
}

static void fill(struct kv_hint_map *map, uint32_t spans, size_t key_bytes) {
    static char start[TXN_KEY_BYTES_MAX], end[TXN_KEY_BYTES_MAX];
    for (uint32_t i = 0; i < spans; i++) {
        (void)snprintf(start, sizeof(start), "%08u", i); /* both fit */
        (void)snprintf(end, sizeof(end), "%08u", i + 1);
        const struct kv_hint hint = {slice_make(start, key_bytes), slice_make(end, key_bytes),
                                     .node_id = 1 + i};
        kv_hint_map_put(map, &hint);
        if (kv_hint_map_find(map, hint.start) != hint.node_id) cr_assert_fail("span %u", i);
    }
}

Test(kv_hint_map, makes_room_for_the_newest_span) {
    struct kv_hint_map map = {0};
    fill(&map, KV_HINT_MAP_SPANS_MAX + 1000, 8);
    cr_assert_eq(map.count, KV_HINT_MAP_SPANS_MAX);
    kv_hint_map_done(&map);
    fill(&map, 1000, TXN_KEY_BYTES_MAX);
    cr_assert_eq(map.bytes, KV_HINT_MAP_BYTES_MAX);
    kv_hint_map_done(&map);
}
