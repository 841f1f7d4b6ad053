/* Padded bytes behave alike, in a slot or not. */
#include "base/containers/padded.h"

#include <criterion/criterion.h>
#include <pthread.h>

#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "base/prng.h"

#define THREADS 4

/* Padded or nearly so, with a tail that may be too long for a slot. */
static struct buf draw(struct prng *prng) {
    struct buf bytes = buf_from_slice(slice_make(padded_padding, PADDING_BYTES));
    if (prng_below(prng, 4) == 0) bytes.data[prng_below(prng, 3) * (PADDING_BYTES - 1) / 2] = 1;
    if (prng_below(prng, 8) == 0) bytes.len -= prng_below(prng, 3);
    uint64_t tail = prng_below(prng, 3) + (prng_below(prng, 4) ? 0 : PADDED_TAIL_BYTES_MAX - 1);
    while (tail-- > 0)
        buf_append_byte(&bytes, prng_below(prng, 2) ? 0xff : 0);
    return bytes;
}

static int plain_order(struct slice a, struct slice b) {
    int order = memcmp(a.data, b.data, a.len < b.len ? a.len : b.len);
    return order != 0 ? (order > 0) - (order < 0) : (a.len > b.len) - (a.len < b.len);
}

Test(base_padded, copies_compare_and_hash_as_their_bytes_do) {
    struct prng prng;
    struct arena arena = {0};
    prng_init(&prng, 1);
    for (int round = 0; round < 3000; round++) {
        struct buf left = draw(&prng), right = draw(&prng);
        struct slice a[] = {slice_from_buf(&left), arena_copy(&arena, slice_from_buf(&left))};
        struct slice b[] = {slice_from_buf(&right), arena_copy(&arena, slice_from_buf(&right))};
        int order = plain_order(a[0], b[0]);
        cr_assert_eq(plain_order(a[0], a[1]), 0);
        cr_assert_eq(bytesmap_hash(a[0]), bytesmap_hash(a[1]));
        cr_assert_eq(bytesmap_hash(a[0]) == bytesmap_hash(b[0]), order == 0);
        for (int i = 0; i < 4; i++) {
            cr_assert_eq(slice_compare(a[i / 2], b[i % 2]), order);
            cr_assert_eq(slice_equal(a[i / 2], b[i % 2]), order == 0);
        }
        struct slice shifted = slice_make(a[1].data + 1, a[1].len - 1);
        cr_assert_eq(slice_compare(shifted, b[1]), plain_order(shifted, b[0]));
        buf_done(&left);
        buf_done(&right);
        arena_reset(&arena);
    }
    arena_done(&arena);
}

Test(base_padded, an_arena_does_without_slots_when_all_are_taken) {
    struct arena hog = {0}, arena = {0};
    for (uint32_t i = 0; i < PADDED_SLOTS; i++)
        cr_assert_gt(padded_known_bytes(arena_pad(&hog, SLICE_LITERAL("hog"))), 0);
    struct slice without = arena_pad(&arena, SLICE_LITERAL("name"));
    size_t counted = arena.used_bytes;
    arena_done(&hog);
    struct slice with = arena_pad(&arena, SLICE_LITERAL("name"));
    cr_assert(padded_known_bytes(without) == 0 && padded_known_bytes(with) > 0);
    cr_assert_eq(plain_order(with, without), 0);
    cr_assert_eq(arena.used_bytes, 2 * counted);
    arena_done(&arena);
}

static void *take_and_give_back(void *ctx) {
    struct arena arena = {0};
    struct slice name = slice_make((const void *)&ctx, sizeof(ctx)), keys[3];
    bool *intact = ctx;
    for (int round = 0; round < 20000; round++) {
        for (int i = 0; i < 3; i++)
            keys[i] = arena_pad(&arena, name);
        for (int i = 0; i < 3; i++)
            *intact &= slice_equal(padded_tail(keys[i]), name);
        *intact &= keys[0].data != keys[1].data && keys[1].data != keys[2].data;
        arena_reset(&arena);
    }
    arena_done(&arena);
    return NULL;
}

Test(base_padded, no_slot_has_two_owners) {
    pthread_t threads[THREADS];
    bool intact[THREADS];
    for (int i = 0; i < THREADS; i++) {
        intact[i] = true;
        cr_assert_eq(pthread_create(&threads[i], NULL, take_and_give_back, &intact[i]), 0);
    }
    for (int i = 0; i < THREADS; i++)
        cr_assert(pthread_join(threads[i], NULL) == 0 && intact[i]);
}
