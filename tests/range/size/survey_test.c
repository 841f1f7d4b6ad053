/* What reading a range finds: its bytes, and cuts near their middle. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/prng.h"
#include "range/protocol/key_group.h"
#include "range/size/internal.h"
#include "storage/mvcc.h"
#include "storage/short_keys.h"
#include "tests/memory_engine/memory_engine.h"
#include "txn/reserved.h"

struct rows {
    struct storage_engine *engine;
    struct storage_batch *batch;
    struct range_descriptor descriptor;
    struct storage_safe_point safe_point;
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

static struct range_measure measure;

/* In many small steps. */
static enum status survey(struct rows *rows) {
    struct range_survey *reading =
        range_survey_new(rows->engine, &rows->descriptor, rows->safe_point);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && !range_survey_finished(reading))
        status = range_survey_step(reading, &(uint64_t){1000});
    if (status == STATUS_OK) range_survey_measure(reading, &measure);
    range_survey_free(reading);
    return status;
}

/* Fills `measure`, and returns its cut between groups as text; "": none. */
static const char *point(struct rows *rows) {
    cr_assert_eq(storage_write(rows->engine, rows->batch, STORAGE_BUFFERED), STATUS_OK);
    cr_assert_eq(survey(rows), STATUS_OK);
    storage_batch_free(rows->batch);
    storage_close(rows->engine);
    range_descriptor_done(&rows->descriptor);
    return buf_text(&measure.between_groups.key);
}

Test(range_survey, keys_belong_together_up_to_their_second_slash) {
    cr_assert(slice_equal(range_key_group(slice_from_text("issuer/A/exposure")),
                          slice_from_text("issuer/A/")));
    cr_assert(slice_equal(range_key_group(slice_from_text("kv/17")), slice_from_text("kv/17")));
    cr_assert(slice_equal(range_key_group(slice_from_text("a//b")), slice_from_text("a//")));
}

Test(range_survey, cuts_near_the_middle) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof(key), "key%06d", i);
        put(&rows, key, 100);
    }
    int at = (int)strtol(point(&rows) + 3, NULL, 10);
    cr_assert(at > 400 && at < 600, "at %d", at);
}

/* The engine in memory stores the long form, like one that is not converted yet. */
Test(range_survey, counts_reserved_keys_short_once_that_is_allowed) {
    for (int allowed = 0; allowed < 2; allowed++) {
        struct rows rows = begin();
        struct arena arena = {0};
        if (allowed) storage_allow_short_keys(rows.engine);
        mvcc_put(rows.batch, txn_reserved_key(&arena, SLICE_LITERAL("t")), 1, SLICE_EMPTY);
        arena_done(&arena);
        cr_assert_str_eq(point(&rows), "");
        cr_assert_eq(measure.bytes, (allowed ? 5 : TXN_RESERVED_PREFIX_BYTES) + 12);
    }
}

/* Half of the bytes lie in one row far from the middle of the keys. */
Test(range_survey, counts_bytes_not_keys) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof(key), "key%06d", i);
        put(&rows, key, i >= 900 ? 4000 : 10);
    }
    int at = (int)strtol(point(&rows) + 3, NULL, 10);
    cr_assert(at > 920 && at < 980, "at %d", at);
}

Test(range_survey, cuts_between_groups) {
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
Test(range_survey, first_group_is_left_whole) {
    struct rows rows = begin();
    char key[32];
    for (int i = 0; i < 300; i++) {
        (void)snprintf(key, sizeof(key), "issuer/%c/%04d", i < 290 ? 'A' : 'B', i);
        put(&rows, key, 100);
    }
    cr_assert_str_eq(point(&rows), "issuer/B/");
}

Test(range_survey, one_group_is_not_cut) {
    struct rows rows = begin();
    put(&rows, "issuer/A/exposure", 100);
    put(&rows, "issuer/A/reservation/1", 100);
    cr_assert_str_eq(point(&rows), "");
}

Test(range_survey, nothing_is_not_cut) {
    struct rows rows = begin();
    cr_assert_str_eq(point(&rows), "");
}

/* The first and the last key share nothing, and all the others share much. */
Test(range_survey, finds_the_middle_behind_a_long_prefix) {
    struct rows rows = begin();
    char key[32];
    put(&rows, "a", 1);
    put(&rows, "z", 1);
    for (int i = 0; i < 1000; i++) {
        (void)snprintf(key, sizeof(key), "keys%03d", i);
        put(&rows, key, 100);
    }
    int at = (int)strtol(point(&rows) + 4, NULL, 10);
    cr_assert(at > 400 && at < 600, "at %d", at);
}

/* Ascending keys behind a prefix of any length, and a few keys that leave the prefix early. */
Test(range_survey, the_length_of_the_prefix_does_not_matter) {
    static char key[TXN_KEY_BYTES_MAX];
    struct prng prng;
    prng_init(&prng, 1);
    for (int len = 1; len < 4000; len += 1 + len / 2) {
        struct rows rows = begin();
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
        int at = (int)strtol(cut + len, NULL, 10);
        cr_assert(at > 700 && at < 1300, "prefix of %d: at %d", len, at);
    }
}

/* So many rows in each of the groups A, B and C. */
static const char *point_among(const int counts[3]) {
    struct rows rows = begin();
    char key[32];
    for (int group = 0; group < 3; group++) {
        for (int i = 0; i < counts[group]; i++) {
            (void)snprintf(key, sizeof(key), "issuer/%c/%04d", 'A' + group, i);
            put(&rows, key, 100);
        }
    }
    return point(&rows);
}

Test(range_survey, a_large_group_is_cut_off_where_its_neighbours_are_larger) {
    cr_assert_str_eq(point_among((int[]){1, 2000, 800}), "issuer/C/");
    cr_assert_str_eq(point_among((int[]){800, 2000, 1}), "issuer/B/");
}

Test(range_survey, a_large_group_has_its_middle_among_its_keys) {
    cr_assert_str_neq(point_among((int[]){1, 2000, 1}), "");
    cr_assert_lt(measure.between_groups.smaller_bytes, 200);
    cr_assert_gt(measure.between_keys.smaller_bytes, measure.bytes * 45 / 100);
    cr_assert(
        slice_has_prefix(slice_from_buf(&measure.between_keys.key), SLICE_LITERAL("issuer/B/")));
}

/* Returns the bytes of the row. */
static uint64_t put_beside(struct rows *rows, enum storage_family family, struct slice key,
                           size_t value_bytes) {
    static const uint8_t value[4096];
    struct buf row = {0};
    if (family == STORAGE_META) buf_append_byte(&row, MVCC_META_USER_KEYED);
    mvcc_encode_key(&row, key);
    buf_append(&row, SLICE_LITERAL("12345678"));
    storage_batch_put(rows->batch, family, slice_from_buf(&row), slice_make(value, value_bytes));
    uint64_t bytes = row.len + value_bytes;
    buf_done(&row);
    return bytes;
}

/* Keys of few letters, zeros and slashes among them, so that groups and escapes meet. */
Test(range_survey, counts_every_row_of_every_family_once_and_on_its_side_of_the_cut) {
    enum { ROWS = 600 };
    static struct {
        uint8_t key[7];
        uint64_t bytes;
    } all[ROWS];
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct rows rows = begin();
        struct prng prng;
        uint64_t bytes = 0;
        prng_init(&prng, seed);
        for (unsigned i = 0; i < ROWS; i++) {
            for (size_t at = 0; at < 5; at++)
                all[i].key[at] = (uint8_t) "\0//a"[prng_below(&prng, 4)];
            all[i].key[5] = (uint8_t)(i >> 8);
            all[i].key[6] = (uint8_t)i;
            enum storage_family family =
                (enum storage_family)prng_between(&prng, STORAGE_DATA, STORAGE_META);
            bytes += all[i].bytes =
                put_beside(&rows, family, slice_make(all[i].key, 7), prng_below(&prng, 300));
        }
        cr_assert_not_null(point(&rows));
        struct slice group = slice_from_buf(&measure.between_groups.key);
        cr_assert_eq(measure.bytes, bytes);
        cr_assert_gt(measure.between_keys.smaller_bytes, bytes * 45 / 100);
        cr_assert(slice_equal(range_key_group(group), group));
        for (unsigned which = 0; which < 2; which++) {
            const struct range_cut *cut = which ? &measure.between_keys : &measure.between_groups;
            uint64_t left = 0;
            for (unsigned i = 0; i < ROWS; i++)
                if (slice_compare(slice_make(all[i].key, 7), slice_from_buf(&cut->key)) < 0)
                    left += all[i].bytes;
            cr_assert(cut->smaller_bytes == left || cut->smaller_bytes == bytes - left);
        }
    }
}

Test(range_survey, what_may_be_forgotten_does_not_count) {
    struct rows rows = begin();
    uint8_t value[100] = {0};
    for (uint64_t ts = 1; ts <= 100; ts++)
        mvcc_put(rows.batch, SLICE_LITERAL("k"), ts, slice_make(value, sizeof(value)));
    rows.safe_point.versions = 91;
    cr_assert_str_eq(point(&rows), "");
    cr_assert_eq(measure.bytes, 10 * (3 + MVCC_VERSION_BYTES + 1 + sizeof(value)));
    cr_assert_eq(measure.between_keys.key.len, 0);
}

Test(range_survey, a_key_without_slashes_is_cut_off_from_longer_ones) {
    struct rows rows = begin();
    uint8_t value[100] = {0};
    for (uint64_t ts = 1; ts <= 1000; ts++)
        mvcc_put(rows.batch, SLICE_LITERAL("order"), ts, slice_make(value, sizeof(value)));
    put(&rows, "order-1", 1);
    cr_assert_str_eq(point(&rows), "order-1");
}

Test(range_survey, looks_at_its_own_keys_alone) {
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
        put(&rows, "a/1/x", 1000);
        put(&rows, "a/1/y", 10);
        put(&rows, "b/1/x", 10);
        cr_assert_eq(storage_write(rows.engine, rows.batch, STORAGE_BUFFERED), STATUS_OK);
        memory_engine_fail(rows.engine, MEMORY_ENGINE_READ, reads, fault);
        status = survey(&rows);
        cr_assert_eq(status, memory_engine_failed(rows.engine) ? fault : STATUS_OK);
        memory_engine_fail_after(rows.engine, 0, STATUS_OK);
        cr_assert_str_eq(point(&rows), "b/1/");
    }
}

Test(range_survey, a_failed_read_is_not_taken_for_a_range_that_cannot_be_cut) {
    search_with_fault(STATUS_IO);
}

Test(range_survey, corruption_is_not_taken_for_a_range_that_cannot_be_cut) {
    search_with_fault(STATUS_CORRUPTION);
}

Test(range_survey, paths_have_no_group) {
    struct rows rows = begin();
    put(&rows, "/registry/pods/a", 100);
    put(&rows, "/registry/pods/b", 100);
    cr_assert_str_eq(point(&rows), "/registry/pods/b");
    cr_assert_eq(range_key_label(SLICE_LITERAL("/session/token")).len, strlen("/session/"));
}

Test(range_survey, the_reserved_keys_are_one_group) {
    struct rows rows = begin();
    struct arena arena = {0};
    put(&rows, "a", 100);
    for (uint8_t name = 1; name < 50; name++)
        mvcc_put(rows.batch, txn_reserved_key(&arena, slice_make(&name, 1)), 1, SLICE_EMPTY);
    arena_done(&arena);
    cr_assert(slice_equal(slice_from_text(point(&rows)), txn_reserved_prefix()));
    cr_assert(txn_key_is_reserved(slice_from_buf(&measure.between_keys.key)));
}

/* ---- tuples ---- */

Test(range_survey, tuples_belong_together_by_their_first_two_elements) {
    const struct {
        struct slice key;
        size_t len;
    } rows[] = {
        {SLICE_LITERAL("\2i\0\2A\0"), 6},
        {SLICE_LITERAL("\2i\0\2A\0\x15\1"), 6},
        {SLICE_LITERAL("\2i\0\2A\0\0jentry"), 6},
        {SLICE_LITERAL("\2a/b/c\0\x15\7\2x\0"), 9},
        {SLICE_LITERAL("0sixteen\1bytes...\x14\x14"), 18},
        {SLICE_LITERAL("\2i\0"), 0},
        {SLICE_LITERAL("\2i\0\0jentry"), 0},
        {SLICE_LITERAL("\0\0\0\0\0\0\0\1"), 0},
        {SLICE_LITERAL("0123456789abcdef00123456789abcdef0123"), 0},
        {SLICE_LITERAL("007/a/bcdefghijk\1\x14\x14"), 6},
        {SLICE_LITERAL("\1issuer/A/\0\0\0\1"), 10},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        cr_expect_eq(range_key_group_len(rows[i].key), rows[i].len, "row %zu", i);
        cr_expect(slice_equal(range_key_label(rows[i].key), range_key_group(rows[i].key)));
    }
}

/* With so many rows of ("i", "A"), ("i", "B") and ("i", "C"). */
static struct slice point_among_tuples(const unsigned *counts) {
    struct rows rows = begin();
    for (uint8_t issuer = 0; issuer < 3; issuer++) {
        for (unsigned i = 0; i < counts[issuer]; i++) {
            const uint8_t key[] = {2, 'i', 0, 2, 'A' + issuer, 0, 0x16, 1 + (i >> 8), i & 0xff};
            put_beside(&rows, STORAGE_DATA, slice_make(key, sizeof(key)), 100);
        }
    }
    cr_assert_not_null(point(&rows));
    return slice_from_buf(&measure.between_groups.key);
}

Test(range_survey, cuts_between_the_groups_of_tuples) {
    cr_assert(
        slice_equal(point_among_tuples((unsigned[]){10, 800, 100}), SLICE_LITERAL("\2i\0\2C\0")));
}

Test(range_survey, a_group_of_tuples_that_fills_the_range_is_cut_in_its_middle) {
    const struct slice cut = point_among_tuples((unsigned[]){10, 800, 10});
    cr_assert(slice_has_prefix(cut, SLICE_LITERAL("\2i\0\2B\0\x16")));
    cr_assert_gt(measure.between_groups.smaller_bytes, measure.bytes * 45 / 100);
}

/* Such keys are tuples, paths and neither, mixed. The cut must have the bytes that it claims. */
Test(range_survey, keys_that_look_like_tuples_are_cut_like_any_others) {
    enum { ROWS = 300, KEY_BYTES = 10 };
    static uint8_t keys[ROWS][KEY_BYTES];
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct rows rows = begin();
        struct prng prng;
        uint64_t bytes[ROWS];
        const size_t shared = seed % 4;
        prng_init(&prng, seed);
        for (unsigned i = 0; i < ROWS; i++) {
            memcpy(keys[i], "\2//", shared);
            for (size_t at = shared; at < KEY_BYTES - 2; at++)
                keys[i][at] = (uint8_t) "\0\0\2\x14\x14/\377"[prng_below(&prng, 7)];
            keys[i][KEY_BYTES - 2] = (uint8_t)(i >> 8);
            keys[i][KEY_BYTES - 1] = (uint8_t)i;
            bytes[i] = put_beside(&rows, STORAGE_DATA, slice_make(keys[i], KEY_BYTES), 100);
        }
        cr_assert_not_null(point(&rows));
        const struct range_cut *cut = &measure.between_groups;
        uint64_t left = 0;
        for (unsigned i = 0; i < ROWS; i++)
            if (slice_compare(slice_make(keys[i], KEY_BYTES), slice_from_buf(&cut->key)) < 0)
                left += bytes[i];
        cr_assert(cut->smaller_bytes == left || cut->smaller_bytes == measure.bytes - left);
        cr_assert(shared == 3 || cut->smaller_bytes > measure.bytes / 16);
    }
}

Test(range_survey, a_path_among_tuples_makes_no_border_before_them) {
    struct rows rows = begin();
    put_beside(&rows, STORAGE_DATA, SLICE_LITERAL("\2a/b/b\0\x14"), 1000);
    put_beside(&rows, STORAGE_DATA, SLICE_LITERAL("\2a/b/c\0"), 1000);
    cr_assert_str_eq(point(&rows), "\2a/b/c");
}
