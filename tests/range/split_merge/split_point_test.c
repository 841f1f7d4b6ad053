/* Where ranges are cut: near the middle of their bytes, and never within a group of keys. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/prng.h"
#include "range/split_merge/internal.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "txn/limits.h"

struct rows {
    struct storage_engine *engine;
    struct storage_batch *batch;
    struct range_descriptor descriptor;
    uint64_t bytes_max; /* 0: the split was ordered */
};

static struct rows begin(void) {
    struct rows rows = {.engine = memory_engine_new()};
    rows.batch = storage_batch_new(rows.engine);
    return rows;
}

static void put(struct rows *rows, const char *key, size_t bytes) {
    uint8_t value[4096] = {0};
    mvcc_put(rows->batch, slice_from_text(key), 1, slice_make(value, bytes));
}

/* Returns the key as text; "": none. */
static const char *point(struct rows *rows) {
    static char text[TXN_KEY_BYTES_MAX + 1];
    struct buf key = {0};
    cr_assert_eq(storage_write(rows->engine, rows->batch, STORAGE_BUFFERED), STATUS_OK);
    enum status status =
        range_split_point_by_size(rows->engine, &rows->descriptor, rows->bytes_max, &key);
    cr_assert(status == STATUS_OK || status == STATUS_NOT_FOUND);
    (void)snprintf(text, sizeof(text), "%.*s", status == STATUS_OK ? (int)key.len : 0,
                   (const char *)key.data);
    buf_done(&key);
    storage_batch_free(rows->batch);
    storage_close(rows->engine);
    range_descriptor_done(&rows->descriptor);
    return text;
}

Test(range_split_point, keys_belong_together_up_to_their_second_slash) {
    cr_assert(slice_equal(range_key_group(slice_from_text("issuer/A/exposure")),
                          slice_from_text("issuer/A/")));
    cr_assert(slice_equal(range_key_group(slice_from_text("kv/17")), slice_from_text("kv/17")));
    cr_assert(slice_equal(range_key_group(slice_from_text("a//b")), slice_from_text("a//")));
}

Test(range_split_point, cuts_near_the_middle) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof(key), "key%06d", i);
        put(&rows, key, 100);
    }
    int at = atoi(point(&rows) + 3);
    cr_assert(at > 400 && at < 600, "at %d", at);
}

/* Half of the bytes lie in one row far from the middle of the keys. */
Test(range_split_point, counts_bytes_not_keys) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof(key), "key%06d", i);
        put(&rows, key, i >= 900 ? 4000 : 10);
    }
    int at = atoi(point(&rows) + 3);
    cr_assert(at > 920 && at < 980, "at %d", at);
}

Test(range_split_point, cuts_between_groups) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 300; i++) {
        (void)snprintf(key, sizeof(key), "issuer/%c/%04d", "AMZ"[i / 100], i);
        put(&rows, key, 100);
    }
    const char *cut = point(&rows); /* both borders of M are equally near the middle */
    cr_assert(strcmp(cut, "issuer/M/") == 0 || strcmp(cut, "issuer/Z/") == 0, "at %s", cut);
}

/* The middle lies in the first group: the cut is behind it. */
Test(range_split_point, first_group_is_left_whole) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 300; i++) {
        (void)snprintf(key, sizeof(key), "issuer/%c/%04d", i < 290 ? 'A' : 'B', i);
        put(&rows, key, 100);
    }
    cr_assert_str_eq(point(&rows), "issuer/B/");
}

Test(range_split_point, one_group_is_not_cut) {
    struct rows rows = begin();
    put(&rows, "issuer/A/exposure", 100);
    put(&rows, "issuer/A/reservation/1", 100);
    cr_assert_str_eq(point(&rows), "");
}

Test(range_split_point, nothing_is_not_cut) {
    struct rows rows = begin();
    cr_assert_str_eq(point(&rows), "");
}

/* The first and the last key share nothing, and all the others share much. */
Test(range_split_point, finds_the_middle_behind_a_long_prefix) {
    struct rows rows = begin();
    char key[32];
    put(&rows, "a", 1);
    put(&rows, "z", 1);
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof(key), "keys%03d", i);
        put(&rows, key, 100);
    }
    int at = atoi(point(&rows) + 4);
    cr_assert(at > 400 && at < 600, "at %d", at);
}

/* Ascending keys behind a prefix of any length, and a few keys that leave the prefix early. */
Test(range_split_point, the_length_of_the_prefix_does_not_matter) {
    static char key[TXN_KEY_BYTES_MAX];
    struct prng prng;
    prng_init(&prng, 1);
    for (int len = 1; len < 4000; len += 1 + len / 2) {
        struct rows rows = begin();
        rows.bytes_max = 100000;
        for (int i = 0; i < len; i++)
            key[i] = (char)prng_between(&prng, 'b', 'y');
        for (int i = 0; i < 2000; i++) {
            (void)snprintf(key + len, sizeof(key) - (size_t)len, "%010d", i);
            put(&rows, key, 100);
        }
        for (int end = len; end > 0; end /= 2) {
            key[end - 1] = prng_below(&prng, 2) ? 'a' : 'z';
            key[end] = 0;
            put(&rows, key, 1);
        }
        const char *cut = point(&rows);
        cr_assert_eq(strlen(cut), (size_t)len + 10, "prefix of %d", len);
        int at = atoi(cut + len);
        cr_assert(at > 700 && at < 1300, "prefix of %d: at %d", len, at);
    }
}

/* So many rows in each of the groups A, B and C. */
static const char *point_among(const int counts[3], uint64_t bytes_max) {
    struct rows rows = begin();
    char key[32];
    rows.bytes_max = bytes_max;
    for (int group = 0; group < 3; group++) {
        for (int i = 0; i < counts[group]; i++) {
            (void)snprintf(key, sizeof(key), "issuer/%c/%04d", 'A' + group, i);
            put(&rows, key, 100);
        }
    }
    return point(&rows);
}

Test(range_split_point, a_large_group_is_cut_off_where_its_neighbours_are_larger) {
    cr_assert_str_eq(point_among((int[]){1, 2000, 800}, 100000), "issuer/C/");
    cr_assert_str_eq(point_among((int[]){800, 2000, 1}, 100000), "issuer/B/");
}

Test(range_split_point, a_crumb_is_cut_off_only_by_order) {
    cr_assert_str_eq(point_among((int[]){1, 2000, 1}, 100000), "");
    cr_assert_str_neq(point_among((int[]){1, 2000, 1}, 0), "");
    cr_assert_str_eq(point_among((int[]){0, 9000, 300}, 100000), "issuer/C/", "it is no crumb");
}

Test(range_split_point, a_key_without_slashes_is_cut_off_from_longer_ones) {
    struct rows rows = begin();
    uint8_t value[100] = {0};
    for (uint64_t ts = 1; ts <= 1000; ts++)
        mvcc_put(rows.batch, SLICE_LITERAL("order"), ts, slice_make(value, sizeof(value)));
    put(&rows, "order-1", 1);
    cr_assert_str_eq(point(&rows), "order-1");
}

/* Each step of the search passes one of these keys, and there are more of them than steps. */
Test(range_split_point, a_search_that_does_not_reach_the_middle_cuts_nothing) {
    static char key[1000];
    struct rows rows = begin();
    rows.bytes_max = 100000000;
    for (size_t len = 0; len < 900; len++) {
        key[len] = 'm';
        put(&rows, key, 0);
    }
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key + 900, sizeof(key) - 900, "%04d", i);
        put(&rows, key, 4000);
    }
    cr_assert_str_eq(point(&rows), "");
}

Test(range_split_point, looks_at_its_own_keys_alone) {
    struct rows rows = begin();
    rows.descriptor.start = buf_from_slice(SLICE_LITERAL("c"));
    rows.descriptor.end = buf_from_slice(SLICE_LITERAL("m"));
    put(&rows, "a", 4000);
    put(&rows, "c", 10);
    put(&rows, "m", 4000);
    cr_assert_str_eq(point(&rows), "");
}

static void search_with_fault(enum status fault) {
    enum status status = fault;
    for (uint64_t reads = 0; status != STATUS_OK; reads++) {
        struct rows rows = begin();
        struct buf key = {0};
        put(&rows, "a/1/x", 1000);
        put(&rows, "a/1/y", 10);
        put(&rows, "b/1/x", 10);
        cr_assert_eq(storage_write(rows.engine, rows.batch, STORAGE_BUFFERED), STATUS_OK);
        memory_engine_fail(rows.engine, MEMORY_ENGINE_READ, reads, fault);
        status = range_split_point(rows.engine, &rows.descriptor, &key);
        cr_assert_eq(status, memory_engine_failed(rows.engine) ? fault : STATUS_OK);
        buf_done(&key);
        memory_engine_fail_after(rows.engine, 0, STATUS_OK);
        cr_assert_str_eq(point(&rows), "b/1/");
    }
}

Test(range_split_point, a_failed_read_is_not_taken_for_a_range_that_cannot_be_cut) {
    search_with_fault(STATUS_IO);
}

Test(range_split_point, corruption_is_not_taken_for_a_range_that_cannot_be_cut) {
    search_with_fault(STATUS_CORRUPTION);
}
