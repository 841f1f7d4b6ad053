/* The filter of absent keys never denies a key that is there: alone, and in the engine. */
#include <stdio.h>

#include "base/memory.h"
#include "base/prng.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "tests/seeds.h"
#include "tests/storage/harness.h"

/* ---- alone: writes and scans in steps, interleaved at random ---- */

#define KEYS 60U
#define WRITERS 3U

struct world {
    struct storage_key_filter *filter;
    struct prng prng;
    bool present[2][KEYS]; /* of STORAGE_LOCK and STORAGE_META */
    struct writer {
        unsigned step, family, key;
        uint64_t generation;
    } writers[WRITERS];
    uint64_t scan_generation; /* 0: none is under way */
    struct storage_span scan_span;
    struct storage_key_hashes scan_keys;
};

/* In the order of their numbers; every other one is a prefix of the next. KEYS: no end. */
static struct slice key_of(unsigned number) {
    static uint8_t keys[KEYS][2];
    if (number == KEYS) return SLICE_EMPTY;
    keys[number][0] = (uint8_t)(number / 2);
    return slice_make(keys[number], 1 + number % 2);
}

static unsigned below(struct world *world, unsigned bound) {
    return (unsigned)prng_below(&world->prng, bound);
}

static void step_writer(struct world *world, struct writer *writer) {
    if (writer->step == 0) {
        struct storage_key_hashes keys = {0};
        writer->family = below(world, 2);
        writer->key = below(world, KEYS);
        storage_key_hashes_add(&keys, STORAGE_LOCK + writer->family, key_of(writer->key));
        writer->generation =
            storage_key_filter_begin_write(world->filter, below(world, 20) > 0 ? &keys : NULL);
        memory_free(keys.items);
    } else if (writer->step == 1) {
        world->present[writer->family][writer->key] = true;
    } else {
        storage_key_filter_end_write(world->filter, writer->generation);
    }
    writer->step = (writer->step + 1) % 3;
}

static void step_scan(struct world *world) {
    if (world->scan_generation > 0) {
        storage_key_filter_cover(world->filter, world->scan_generation, &world->scan_span,
                                 &world->scan_keys);
        world->scan_generation = 0;
        return;
    }
    unsigned family = below(world, 2), first = below(world, KEYS);
    unsigned end = first + below(world, 16);
    if (end > KEYS) end = KEYS;
    world->scan_generation = storage_key_filter_begin_scan(world->filter);
    world->scan_span = (struct storage_span){STORAGE_LOCK + family, key_of(first), key_of(end)};
    world->scan_keys.count = 0;
    for (unsigned key = first; key < end; key++)
        if (world->present[family][key])
            storage_key_hashes_add(&world->scan_keys, STORAGE_LOCK + family, key_of(key));
}

static unsigned count_excluded(struct world *world) {
    unsigned count = 0;
    for (unsigned i = 0; i < 2 * KEYS; i++) {
        if (!storage_key_filter_excludes(world->filter, STORAGE_LOCK + i % 2, key_of(i / 2)))
            continue;
        if (world->present[i % 2][i / 2]) cr_assert_fail("key %u is denied", i);
        count++;
    }
    return count;
}

Test(key_filter, denies_no_key_that_can_be_read) {
    for (uint64_t seed = 0; seed < seeds_of(20); seed++) {
        struct world world = {.filter = storage_key_filter_new(64 + 16 * (seed % 8))};
        unsigned excluded = 0;
        prng_init(&world.prng, seed);
        for (unsigned step = 0; step < 2000; step++) {
            unsigned who = below(&world, WRITERS + 5);
            if (who < WRITERS)
                step_writer(&world, &world.writers[who]);
            else if (who < WRITERS + 3)
                step_scan(&world);
            else
                world.present[who % 2][below(&world, KEYS)] = false;
            excluded += count_excluded(&world);
        }
        cr_assert_gt(excluded, 2000);
        memory_free(world.scan_keys.items);
        storage_key_filter_free(world.filter);
    }
}

Test(key_filter, a_scan_of_an_earlier_generation_covers_nothing) {
    struct storage_key_filter *filter = storage_key_filter_new(32);
    const struct storage_span all = {.family = STORAGE_META};
    uint64_t earlier = storage_key_filter_begin_scan(filter);
    storage_key_filter_end_write(filter, storage_key_filter_begin_write(filter, NULL));
    uint64_t present = storage_key_filter_begin_scan(filter);
    storage_key_filter_cover(filter, earlier, &all, &(struct storage_key_hashes){0});
    cr_assert_not(storage_key_filter_excludes(filter, STORAGE_META, TEXT("a")));
    storage_key_filter_cover(filter, present, &all, &(struct storage_key_hashes){0});
    cr_assert(storage_key_filter_excludes(filter, STORAGE_META, TEXT("a")));
    storage_key_filter_free(filter);
}

Test(key_filter, too_many_spans_leave_the_swept_one_and_the_newest) {
    struct storage_key_filter *filter = storage_key_filter_new(32);
    const struct storage_key_hashes none = {0};
    uint64_t generation = storage_key_filter_begin_scan(filter);
    const struct storage_span swept = {.family = STORAGE_META, .end = TEXT("b")};
    storage_key_filter_cover(filter, generation, &swept, &none);
    uint8_t key[4] = {'c', 0, 0, 'z'};
    for (unsigned i = 0; i < STORAGE_KEY_FILTER_SPANS_MAX; i++) {
        key[1] = (uint8_t)(i >> 8);
        key[2] = (uint8_t)i;
        const struct storage_span span = {STORAGE_META, slice_make(key, 3), slice_make(key, 4)};
        storage_key_filter_cover(filter, generation, &span, &none);
    }
    key[3] = 'a';
    cr_assert(storage_key_filter_excludes(filter, STORAGE_META, slice_make(key, 4)));
    key[2]--;
    cr_assert_not(storage_key_filter_excludes(filter, STORAGE_META, slice_make(key, 4)));
    cr_assert(storage_key_filter_excludes(filter, STORAGE_META, TEXT("a")));
    storage_key_filter_free(filter);
}

Test(key_filter, grows_to_a_key_for_every_two_bytes_and_then_begins_anew) {
    const uint32_t count = 100000;
    struct storage_key_filter *filter = storage_key_filter_new((size_t)2 * count);
    struct storage_key_hashes keys = {0};
    const struct storage_span all = {.family = STORAGE_META};
    uint64_t generation = storage_key_filter_begin_scan(filter);
    storage_key_filter_cover(filter, generation, &all, &keys);
    uint32_t number = 0, excluded = 0;
    const struct slice key = slice_make(&number, sizeof(number));
    for (; number < count * 11 / 10; number++) {
        excluded += storage_key_filter_excludes(filter, STORAGE_META, key);
        keys.count = 0;
        storage_key_hashes_add(&keys, STORAGE_META, key);
        storage_key_filter_end_write(filter, storage_key_filter_begin_write(filter, &keys));
    }
    cr_assert_gt(excluded, count * 97 / 100);
    cr_assert_gt(storage_key_filter_begin_scan(filter), generation);
    memory_free(keys.items);
    storage_key_filter_free(filter);
}

/* ---- in the engine ---- */

static struct harness harness;

static void set_up(void) {
    harness_init(&harness, ENGINE_ROCKSDB);
}

static void tear_down(void) {
    harness_done(&harness);
}

TestSuite(absent_keys, .init = set_up, .fini = tear_down, .timeout = 60);

static void scan(enum storage_family family, const char *from) {
    storage_rocksdb_absent_scan(storage_rocksdb_of(harness.engine), family, TEXT(from));
}

static bool known_absent(enum storage_family family, const char *key) {
    return storage_rocksdb_absent_knows(&storage_rocksdb_of(harness.engine)->absent, family,
                                        TEXT(key));
}

static const char *numbered(unsigned number) {
    static char key[16];
    (void)snprintf(key, sizeof(key), "k%05u", number); /* it fits */
    return key;
}

Test(absent_keys, any_version_makes_a_key_present) {
    put(&harness, STORAGE_DATA, "b-version1", "old");
    scan(STORAGE_DATA, "a");
    put(&harness, STORAGE_DATA, "c-version1", "new");
    cr_assert_not(known_absent(STORAGE_DATA, "b-version0"));
    cr_assert_not(known_absent(STORAGE_DATA, "c-version0"));
    cr_assert(known_absent(STORAGE_DATA, "d-version0"));
    cr_assert_not(known_absent(STORAGE_META, "d-version0"));
}

Test(absent_keys, entries_of_journals_take_no_room_and_are_never_denied) {
    const struct slice key = SLICE_LITERAL("k\0\377jffffffffffffedcbfffe\0\1version1");
    struct storage_key_hashes hashes = {0};
    storage_key_hashes_add(&hashes, STORAGE_DATA, storage_key_stem(STORAGE_DATA, key));
    cr_assert_eq(hashes.count, 0);
    scan(STORAGE_DATA, "a");
    cr_assert(known_absent(STORAGE_DATA, "k-version0"));
    struct storage_rocksdb_absent *absent = &storage_rocksdb_of(harness.engine)->absent;
    cr_assert_not(storage_rocksdb_absent_knows(absent, STORAGE_DATA, key));
}

Test(absent_keys, a_scan_that_stops_says_nothing_of_the_rest) {
    for (unsigned i = 0; i < 1000; i++)
        put(&harness, STORAGE_META, numbered(i), "v");
    for (unsigned i = 500; i < 999; i++)
        erase(&harness, STORAGE_META, numbered(i));
    scan(STORAGE_META, "a");
    scan(STORAGE_META, numbered(490));
    scan(STORAGE_META, numbered(510));
    cr_assert(known_absent(STORAGE_META, "b") && known_absent(STORAGE_META, "k00491x"));
    for (unsigned i = 0; i < 1000; i++)
        cr_assert_eq(get(&harness, NULL, STORAGE_META, numbered(i)) != NULL, i < 500 || i == 999);
}

Test(absent_keys, sweeps_cover_a_family_and_deny_none_of_its_keys) {
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    for (unsigned i = 0; i < 1000; i += 2)
        put(&harness, STORAGE_META, numbered(i), "v");
    for (unsigned sweeps = 1; sweeps <= 10; sweeps++) {
        storage_rocksdb_absent_sweep(engine, STORAGE_META, 52);
        for (unsigned i = 0; i < 1000; i++)
            if (known_absent(STORAGE_META, numbered(i)) != (i % 2 == 1 && i < sweeps * 102))
                cr_assert_fail("key %u after %u sweeps", i, sweeps);
    }
    cr_assert(known_absent(STORAGE_META, "a") && known_absent(STORAGE_META, "z"));
}

Test(absent_keys, a_snapshot_still_sees_what_was_deleted) {
    put(&harness, STORAGE_META, "b", "old");
    struct storage_snapshot *snapshot = storage_snapshot_new(harness.engine);
    erase(&harness, STORAGE_META, "b");
    scan(STORAGE_META, "a");
    cr_assert(known_absent(STORAGE_META, "b"));
    cr_assert_not_null(get(&harness, snapshot, STORAGE_META, "b"));
    storage_snapshot_free(harness.engine, snapshot);
}

Test(absent_keys, installed_rows_are_found) {
    const struct storage_span span = {STORAGE_META, TEXT("a"), TEXT("c")};
    struct storage_ingest *ingest = NULL;
    scan(STORAGE_META, "a");
    cr_assert(known_absent(STORAGE_META, "b"));
    cr_assert_eq(storage_ingest_new(harness.engine, &ingest), STATUS_OK);
    cr_assert_eq(storage_ingest_add(ingest, STORAGE_META, TEXT("b"), TEXT("v")), STATUS_OK);
    storage_batch_put(harness.batch, STORAGE_META, TEXT("x"), TEXT("v"));
    cr_assert_eq(storage_ingest_commit(ingest, &span, 1, harness.batch), STATUS_OK);
    storage_ingest_free(ingest);
    cr_assert(get(&harness, NULL, STORAGE_META, "b") && get(&harness, NULL, STORAGE_META, "x"));
}

Test(absent_keys, inserts_teach_the_filter_and_stay_readable) {
    for (unsigned i = 0; i < 2000 || !known_absent(STORAGE_META, "z"); i++) {
        bool was_there = get(&harness, NULL, STORAGE_META, numbered(i)) != NULL;
        put(&harness, STORAGE_META, numbered(i), "v");
        cr_assert(!was_there && get(&harness, NULL, STORAGE_META, numbered(i)) &&
                  get(&harness, NULL, STORAGE_META, numbered(i / 2)));
    }
}
