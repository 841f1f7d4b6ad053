/* What the engines drop below a safe point, and what they must keep. */
#include "storage/forget.h"

#include <stdio.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/prng.h"
#include "storage/mvcc.h"
#include "tests/storage/harness.h"

static void write_batch(struct harness *harness) {
    cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_SYNCED), STATUS_OK);
    storage_batch_clear(harness->batch);
}

static void put_version(struct harness *harness, const char *key, uint64_t commit_ts) {
    mvcc_put(harness->batch, TEXT(key), commit_ts, TEXT("value"));
}

/* Every row of the data family: "a@5 a@3 b@2". */
static const char *versions(struct harness *harness) {
    static char text[4096];
    size_t len = 0;
    struct buf key = {0};
    uint64_t commit_ts;
    text[0] = 0;
    struct storage_iterator *iterator =
        storage_iterator_new(harness->engine, NULL, STORAGE_DATA, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(iterator); storage_iterator_valid(iterator);
         storage_iterator_next(iterator)) {
        cr_assert_eq(mvcc_decode_version_key(storage_iterator_key(iterator), &key, &commit_ts),
                     STATUS_OK);
        len +=
            (size_t)snprintf(text + len, sizeof(text) - len, "%s%.*s@%llu", len ? " " : "",
                             (int)key.len, (const char *)key.data, (unsigned long long)commit_ts);
    }
    cr_assert_eq(storage_iterator_status(iterator), STATUS_OK);
    storage_iterator_free(iterator);
    buf_done(&key);
    return text;
}

/* The real engine compacts in the background: it is waited for, a minute at most. */
static int polls_max(const struct harness *harness) {
    return harness->kind == ENGINE_ROCKSDB ? 6000 : 0;
}

static const char *versions_become(struct harness *harness, const char *expected) {
    for (int i = 0; i < polls_max(harness) && strcmp(versions(harness), expected) != 0; i++)
        usleep(10000);
    return versions(harness);
}

static void reclaim(struct harness *harness) {
    cr_assert_eq(storage_reclaim(harness->engine, &(struct storage_span){.family = STORAGE_DATA}),
                 STATUS_OK);
    cr_assert_eq(storage_reclaim(harness->engine, &(struct storage_span){.family = STORAGE_META}),
                 STATUS_OK);
}

/* Who reads at the safe point or above must find everything; nothing else is kept. The newest
 * version stays, also when it is a deletion: the older rows may be in a table that is not looked
 * at, and would come back. */
ENGINE_TEST(forgets_versions_that_nobody_may_read) {
    put_version(harness, "a", 1);
    put_version(harness, "a", 3);
    put_version(harness, "a", 5);
    put_version(harness, "a", 7);
    put_version(harness, "b", 2);
    mvcc_delete(harness->batch, TEXT("b"), 4);
    put_version(harness, "c", 6);
    put_version(harness, "c", 8);
    write_batch(harness);
    reclaim(harness);
    cr_assert_str_eq(versions(harness), "a@7 a@5 a@3 a@1 b@4 b@2 c@8 c@6",
                     "nothing is dropped without a safe point");
    storage_set_safe_point(harness->engine, SLICE_EMPTY, SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 5});
    reclaim(harness);
    cr_assert_str_eq(versions_become(harness, "a@7 a@5 b@4 c@8 c@6"), "a@7 a@5 b@4 c@8 c@6");
}

/* Each range has a safe point of its own. */
ENGINE_TEST(forgets_by_the_safe_point_of_each_key) {
    const char *keys[] = {"a", "b", "c"};
    for (int i = 0; i < 3; i++)
        for (uint64_t ts = 1; ts <= 3; ts++)
            put_version(harness, keys[i], ts);
    write_batch(harness);
    storage_set_safe_point(harness->engine, TEXT("b"), TEXT("c"),
                           (struct storage_safe_point){.versions = 3});
    storage_set_safe_point(harness->engine, TEXT("c"), SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 2});
    reclaim(harness);
    cr_assert_str_eq(versions_become(harness, "a@3 a@2 a@1 b@3 c@3 c@2"),
                     "a@3 a@2 a@1 b@3 c@3 c@2");
}

/* The note of a key's first version is how a retry finds out that it was done. */
ENGINE_TEST(keeps_a_row_whose_note_binds) {
    mvcc_put_noted(harness->batch, TEXT("a"), 1, TEXT("note"), TEXT("value"));
    mvcc_put_noted(harness->batch, TEXT("b"), 3, TEXT("note"), TEXT("value"));
    put_version(harness, "a", 4);
    put_version(harness, "a", 5);
    put_version(harness, "b", 4);
    put_version(harness, "b", 5);
    write_batch(harness);
    storage_set_safe_point(harness->engine, SLICE_EMPTY, SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 9, .requests = 3});
    reclaim(harness);
    cr_assert_str_eq(versions_become(harness, "a@5 b@5 b@3"), "a@5 b@5 b@3");
}

static void put_record(struct harness *harness, const char *user_key, char tag,
                       uint64_t commit_ts) {
    struct buf key = {0}, value = {0};
    encode_u8(&key, MVCC_META_USER_KEYED);
    mvcc_encode_key(&key, TEXT(user_key));
    encode_u8(&key, (uint8_t)tag);
    buf_append(&key, TEXT("id"));
    encode_u8(&value, 1);
    encode_u64(&value, commit_ts);
    storage_batch_put(harness->batch, STORAGE_META, slice_from_buf(&key), slice_from_buf(&value));
    buf_done(&key);
    buf_done(&value);
}

static size_t count_rows(struct harness *harness, enum storage_family family) {
    size_t count = 0;
    struct storage_iterator *iterator =
        storage_iterator_new(harness->engine, NULL, family, SLICE_EMPTY, SLICE_EMPTY);
    for (storage_iterator_seek_first(iterator); storage_iterator_valid(iterator);
         storage_iterator_next(iterator))
        count++;
    storage_iterator_free(iterator);
    return count;
}

/* Expired records go; live ones, those of others with another tag, and the node's own rows stay. */
ENGINE_TEST(forgets_expired_request_records_alone) {
    put_record(harness, "a", 'r', 1);
    put_record(harness, "a", 'i', 2);
    put_record(harness, "b", 'r', 3);
    put_record(harness, "b", 'x', 1);
    storage_batch_put(harness->batch, STORAGE_META, slice_make("\0own", 4), TEXT("1"));
    write_batch(harness);
    storage_set_safe_point(harness->engine, SLICE_EMPTY, SLICE_EMPTY,
                           (struct storage_safe_point){.versions = 9, .requests = 3});
    reclaim(harness);
    for (int i = 0; i < polls_max(harness) && count_rows(harness, STORAGE_META) != 3; i++)
        usleep(10000);
    cr_assert_eq(count_rows(harness, STORAGE_META), 3);
}

/* The map against an array of all keys: a piece that is lost or too long drops what is needed. */
Test(forget_map, knows_the_safe_point_of_every_key) {
    enum { KEYS = 20 };
    uint64_t expected[KEYS] = {0};
    struct storage_forget_map map;
    struct prng prng;
    prng_init(&prng, 5);
    storage_forget_map_init(&map);
    for (int round = 0; round < 2000; round++) {
        uint64_t first = prng_below(&prng, KEYS), last = prng_between(&prng, first + 1, KEYS);
        uint64_t point = prng_below(&prng, 4);
        char start = (char)('a' + first), end = (char)('a' + last);
        storage_forget_map_set(&map, slice_make(&start, first > 0), slice_make(&end, last < KEYS),
                               (struct storage_safe_point){.versions = point});
        for (uint64_t key = first; key < last; key++)
            expected[key] = point;
        struct storage_forget_judge judge;
        storage_forget_judge_init(&judge, &map, STORAGE_DATA);
        size_t changes = 0;
        for (uint64_t key = 0; key < KEYS; key++) {
            char name = (char)('a' + key);
            /* Of the versions 3, 2 and 1 those below the newest at the safe point go. */
            for (uint64_t ts = 3; ts > 0; ts--) {
                struct buf row = {0};
                mvcc_encode_version_key(&row, slice_make(&name, 1), ts);
                cr_assert_eq(
                    storage_forget_judge_drops(&judge, slice_from_buf(&row), TEXT("\1value")),
                    ts < expected[key], "key %c version %d safe point %d", name, (int)ts,
                    (int)expected[key]);
                buf_done(&row);
            }
            changes += key > 0 && expected[key] != expected[key - 1];
        }
        cr_assert_leq(map.count, changes + 2, "neighbours are joined");
        storage_forget_judge_done(&judge);
    }
    storage_forget_map_done(&map);
}

/* Records of the key "k" bind from 5 on, those of its neighbours from 1. */
Test(forget_map, drops_only_what_is_surely_an_expired_record) {
    const struct slice old = SLICE_LITERAL("\1\4\0\0\0\0\0\0\0"),
                       young = SLICE_LITERAL("\1\5\0\0\0\0\0\0\0");
    const struct {
        struct slice key, value;
        bool dropped;
    } cases[] = {
        {SLICE_LITERAL("\1k\0\1r"), old, true},
        {SLICE_LITERAL("\1k\0\377\0\1i"), old, true},
        {SLICE_LITERAL("\1k\0\1r"), young, false},
        {SLICE_LITERAL("\1k\0\1r"), SLICE_LITERAL("\1\4"), false},
        {SLICE_LITERAL("\1j\0\1r"), old, false},
        {SLICE_LITERAL("\1l\0\1r"), old, false},
        {SLICE_LITERAL("\0k\0\1r"), old, false}, /* the node's own */
        {SLICE_LITERAL("\1k\0\377r"), old, false},
        {SLICE_LITERAL("\1rrr"), SLICE_LITERAL("\1\0\0\0\0\0\0\0\0"), false},
        {slice_make("\1k\0\1r", 4), old, false},
        {SLICE_EMPTY, old, false},
    };
    struct storage_forget_map map;
    storage_forget_map_init(&map);
    storage_forget_map_set(&map, SLICE_EMPTY, SLICE_EMPTY, (struct storage_safe_point){9, 1});
    storage_forget_map_set(&map, TEXT("k"), TEXT("l"), (struct storage_safe_point){9, 5});
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        for (enum storage_family family = 0; family < STORAGE_FAMILY_COUNT; family++) {
            struct storage_forget_judge judge;
            storage_forget_judge_init(&judge, &map, family);
            cr_assert_eq(storage_forget_judge_drops(&judge, cases[i].key, cases[i].value),
                         cases[i].dropped && family == STORAGE_META, "case %zu", i);
            storage_forget_judge_done(&judge);
        }
    storage_forget_map_done(&map);
}

/* A mark keeps a late prewrite out, so it has bounds of its own: that of requests is not one. */
Test(forget_map, drops_a_mark_by_its_age_or_by_the_date_of_its_attempt) {
    const uint64_t ms = UINT64_C(1) << MVCC_TS_COUNTER_BITS;
    const struct {
        uint64_t date_ts, commit_ts; /* date 0: the id has none */
        uint8_t tag, state;
        bool dropped;
    } cases[] = {
        {0, 3 * ms - 1, MVCC_TAG_TRANSACTION, MVCC_TRANSACTION_ENDED, true},
        {0, 3 * ms, MVCC_TAG_TRANSACTION, MVCC_TRANSACTION_ENDED, false},
        {0, 3 * ms - 1, MVCC_TAG_TRANSACTION, MVCC_TRANSACTION_ENDED - 1, false},
        {4 * ms, 8 * ms, MVCC_TAG_TRANSACTION, MVCC_TRANSACTION_ENDED, true},
        {5 * ms, 6 * ms, MVCC_TAG_TRANSACTION, MVCC_TRANSACTION_ENDED, false},
        {4 * ms, 8 * ms, MVCC_TAG_TRANSACTION, MVCC_TRANSACTION_ENDED - 1, false},
        {4 * ms, 8 * ms, MVCC_TAG_OTHERS, MVCC_TRANSACTION_ENDED, false}, /* a request's id */
    };
    struct storage_forget_map map;
    storage_forget_map_init(&map);
    storage_forget_map_set(
        &map, SLICE_EMPTY, SLICE_EMPTY,
        (struct storage_safe_point){
            .versions = 9 * ms, .requests = 7 * ms, .attempts = 5 * ms, .marks = 3 * ms});
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        uint8_t id[MVCC_TRANSACTION_ID_BYTES] = {0};
        struct buf key = {0}, value = {0};
        if (cases[i].date_ts > 0) mvcc_date_transaction(id, cases[i].date_ts);
        encode_u8(&key, MVCC_META_USER_KEYED);
        mvcc_encode_key(&key, TEXT("k"));
        encode_u8(&key, cases[i].tag);
        buf_append(&key, slice_make(id, sizeof(id)));
        encode_u8(&value, 1);
        encode_u64(&value, cases[i].commit_ts);
        encode_u8(&value, cases[i].state);
        for (enum storage_family family = 0; family < STORAGE_FAMILY_COUNT; family++) {
            struct storage_forget_judge judge;
            storage_forget_judge_init(&judge, &map, family);
            cr_assert_eq(
                storage_forget_judge_drops(&judge, slice_from_buf(&key), slice_from_buf(&value)),
                cases[i].dropped && family == STORAGE_META, "case %zu", i);
            storage_forget_judge_done(&judge);
        }
        buf_done(&key);
        buf_done(&value);
    }
    storage_forget_map_done(&map);
}
