/* Views give the engine's own answer or BUSY. A miss never passes for an absent key, an older
 * version or the end of a scan. */
#include <stdio.h>
#include <sys/resource.h>

#include "base/codec.h"
#include "base/prng.h"
#include "base/resources/descriptors.h"
#include "storage/mvcc.h"
#include "storage/rocksdb/rocksdb_internal.h"
#include "storage/view.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/storage/harness.h"

#define KEYS 2000U
#define LAYERS 3U
#define VALUE_BYTES 300U
#define SCAN_KEYS 60U
#define READS 4000U
#define MIB (1U << 20)

enum read_kind { READ_RECORD, READ_VERSION, READ_FORWARD, READ_BACKWARD, READ_KINDS };

struct read {
    enum read_kind kind;
    uint32_t key;
};

static struct slice key_of(uint32_t number, char text[16]) {
    return slice_make(text, (size_t)snprintf(text, 16, "k/%06u", number));
}

static void write_batch(struct harness *harness) {
    cr_assert_eq(storage_write(harness->engine, harness->batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(harness->batch);
}

static void delete_some(struct harness *harness, uint32_t first) {
    char texts[2][16];
    struct buf begin = {0};
    struct buf end = {0};
    mvcc_span_bounds(STORAGE_DATA, key_of(first, texts[0]), key_of(first + 20, texts[1]), &begin,
                     &end);
    storage_batch_delete_range(harness->batch, STORAGE_DATA, slice_from_buf(&begin),
                               slice_from_buf(&end));
    buf_done(&begin);
    buf_done(&end);
}

/* Versions, deletions and deleted spans; on RocksDB, each layer is in tables of its own. */
static void fill(struct harness *harness, struct prng *prng) {
    uint8_t value[VALUE_BYTES];
    char text[16];
    for (uint32_t layer = 1; layer <= LAYERS; layer++) {
        for (uint32_t i = 0; i < KEYS; i++) {
            memset(value, (int)(i + layer), sizeof(value));
            uint64_t choice = prng_below(prng, 200);
            if (choice == 0) delete_some(harness, i);
            if (choice > 180) mvcc_delete(harness->batch, key_of(i, text), layer);
            if (choice > 100) continue;
            mvcc_put(harness->batch, key_of(i, text), layer, slice_make(value, sizeof(value)));
            storage_batch_put(harness->batch, STORAGE_META, key_of(i, text),
                              slice_make(value, sizeof(value)));
        }
        write_batch(harness);
        harness_reopen(harness);
    }
    if (harness->kind == ENGINE_MEMORY) memory_engine_set_cache(harness->engine, 30, 64);
}

static bool add_row(void *ctx, struct slice key, uint64_t commit_ts, struct slice value) {
    encode_bytes(ctx, key);
    encode_u64(ctx, commit_ts);
    encode_bytes(ctx, value);
    return true;
}

/* `ret_hash`: of all that it saw. */
static enum status make_read(struct storage_engine *engine, struct read read, uint64_t *ret_hash) {
    struct mvcc_reader reader = {.engine = engine};
    struct mvcc_version version = {0};
    struct buf seen = {0};
    char texts[2][16];
    struct slice key = key_of(read.key, texts[0]);
    enum status status;
    if (read.kind == READ_RECORD)
        status = storage_get(engine, NULL, STORAGE_META, key, &seen);
    else if (read.kind == READ_VERSION)
        status = mvcc_get(&reader, key, MVCC_TS_MAX, &seen, &version);
    else
        status = mvcc_scan(&reader, key, key_of(read.key + SCAN_KEYS, texts[1]), MVCC_TS_MAX,
                           read.kind == READ_BACKWARD, add_row, &seen, NULL);
    *ret_hash = checksum64_seeded(slice_from_buf(&seen), version.commit_ts);
    buf_done(&seen);
    return status;
}

static struct read any_read(struct prng *prng) {
    enum read_kind kind = (enum read_kind)prng_below(prng, READ_KINDS);
    return (struct read){.kind = kind, .key = (uint32_t)prng_below(prng, KEYS)};
}

/* False: the view said BUSY. Either way the engine has cached the rows afterwards. */
static bool agrees(struct storage_engine *view, struct storage_engine *engine, struct read read) {
    uint64_t hashes[2];
    enum status status = make_read(view, read, &hashes[0]);
    enum status expected = make_read(engine, read, &hashes[1]);
    cr_assert(expected == STATUS_OK || expected == STATUS_NOT_FOUND);
    if (status == STATUS_BUSY) return false;
    cr_assert(status == expected && hashes[0] == hashes[1], "read %d of key %u: %s", read.kind,
              read.key, status_name(status));
    return true;
}

static void empty_cache(struct harness *harness) {
    if (harness->kind == ENGINE_MEMORY) memory_engine_set_cache(harness->engine, 1000, 0);
    storage_empty_cache(harness->engine);
}

ENGINE_TEST(a_cache_only_read_is_right_or_busy) {
    struct prng prng;
    uint32_t hits[READ_KINDS] = {0};
    uint32_t misses[READ_KINDS] = {0};
    prng_init(&prng, 1);
    fill(harness, &prng);
    struct storage_engine *view = storage_cache_only_new(harness->engine);
    for (uint32_t i = 0; i < READS; i++) {
        struct read read = any_read(&prng);
        if (i % 100 == 0) storage_empty_cache(harness->engine);
        (agrees(view, harness->engine, read) ? hits : misses)[read.kind]++;
    }
    for (uint32_t kind = 0; kind < READ_KINDS; kind++)
        cr_expect(hits[kind] > 0 && misses[kind] > 0, "kind %u: %u hits, %u misses", kind,
                  hits[kind], misses[kind]);
    storage_close(view);
}

/* With more tables than it may keep open, RocksDB's Get reports success without a value. */
Test(rocksdb_engine, a_closed_table_is_a_miss) {
    const uint32_t tables = DESCRIPTORS_MIN;
    struct harness harness;
    char text[16];
    cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){tables, tables}), 0);
    harness_init(&harness, ENGINE_ROCKSDB);
    struct storage_rocksdb *engine = storage_rocksdb_of(harness.engine);
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    for (uint32_t i = 0; i < tables / 2; i++) {
        char *error = NULL;
        storage_batch_put(harness.batch, STORAGE_META, key_of(i, text), TEXT("value"));
        write_batch(&harness);
        rocksdb_flush_cf(engine->db, options, engine->families[STORAGE_META], &error);
        cr_assert_null(error);
    }
    rocksdb_flushoptions_destroy(options);
    harness_reopen(&harness);
    struct storage_engine *view = storage_cache_only_new(harness.engine);
    for (uint32_t i = 0; i < tables / 2; i++)
        (void)agrees(view, harness.engine, (struct read){READ_RECORD, i}); /* BUSY is right, too */
    storage_close(view);
    harness_done(&harness);
}

ENGINE_TEST(fetched_reads_need_no_cache) {
    struct prng prng;
    struct read reads[200];
    uint64_t hash;
    prng_init(&prng, 2);
    fill(harness, &prng);
    struct storage_engine *view = storage_cache_only_new(harness->engine);
    struct storage_fetched *fetched = storage_fetched_new(harness->engine, (size_t)64 * MIB);
    for (uint32_t i = 0; i < 200; i++) {
        reads[i] = any_read(&prng);
        reads[i].key = i; /* an iterator's bounds have one tape */
        cr_assert_neq(make_read(storage_fetched_recorder(fetched), reads[i], &hash), STATUS_BUSY);
    }
    for (uint32_t i = 0; i < 200; i++) {
        empty_cache(harness);
        cr_assert(agrees(storage_fetched_player(fetched, view), harness->engine, reads[i]));
    }
    storage_fetched_free(fetched);
    storage_close(view);
}

/* The tape ends at every place of a scan in turn, or goes the other way. */
ENGINE_TEST(a_player_goes_on_in_its_source) {
    struct prng prng;
    uint64_t hash;
    prng_init(&prng, 3);
    fill(harness, &prng);
    for (size_t bytes_max = 0; bytes_max < (size_t)40 * VALUE_BYTES; bytes_max += 50) {
        struct storage_fetched *fetched = storage_fetched_new(harness->engine, bytes_max);
        struct read read = any_read(&prng);
        cr_assert_neq(make_read(storage_fetched_recorder(fetched), read, &hash), STATUS_BUSY);
        cr_assert_leq(storage_fetched_bytes(fetched), bytes_max + (size_t)2 * VALUE_BYTES);
        for (read.kind = 0; read.kind < READ_KINDS; read.kind++)
            cr_assert(
                agrees(storage_fetched_player(fetched, harness->engine), harness->engine, read));
        storage_fetched_free(fetched);
    }
}
