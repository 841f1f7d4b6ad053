/* The cache of newest versions never answers with anything but the newest, whatever its size. */
#include "txn/newest_cache.h"
#include "txn/reserved.h"

#include <criterion/criterion.h>

#include "base/codec.h"
#include "base/prng.h"
#include "tests/seeds.h"

#define KEYS 40U

struct key {
    uint8_t bytes[TXN_CACHE_KEY_BYTES_MAX + 8], value[TXN_CACHE_VALUE_BYTES_MAX + 8];
    struct slice name;
    uint64_t hash;
    struct mvcc_version newest; /* commit_ts 0: the cache must not know the key */
};

/* Few hashes, so that keys share buckets and the bits that the index keeps. */
static void name_keys(struct key keys[KEYS], struct prng *prng) {
    for (unsigned i = 0; i < KEYS; i++) {
        keys[i] = (struct key){.hash = prng_below(prng, 20) * UINT64_C(0x9e3779b97f4a7c15)};
        memset(keys[i].bytes, (int)(i / 2), sizeof(keys[i].bytes));
        size_t most = i % 5 == 0 ? sizeof(keys[i].bytes) : 16;
        keys[i].name = slice_make(keys[i].bytes, 1 + i % 2 + 2 * prng_below(prng, most / 2));
    }
}

static void write_key(struct txn_cache *cache, struct key *key, uint64_t ts, struct prng *prng) {
    memset(key->value, (int)(ts & 0xff), sizeof(key->value));
    key->newest =
        (struct mvcc_version){.commit_ts = ts,
                              .kind = prng_below(prng, 10) > 0 ? MVCC_PUT : MVCC_DELETE,
                              .value = slice_make(key->value, prng_below(prng, sizeof(key->value))),
                              .meta.count = prng_below(prng, 10) == 0};
    txn_cache_update(cache, key->hash, key->name, &key->newest, prng_below(prng, 10) > 0);
    if (key->newest.kind == MVCC_DELETE || key->newest.meta.count > 0) key->newest.commit_ts = 0;
}

static unsigned count_known(const struct txn_cache *cache, const struct key keys[KEYS]) {
    unsigned count = 0;
    for (const struct key *key = keys; key < keys + KEYS; key++) {
        struct mvcc_version got;
        if (!txn_cache_get(cache, key->hash, key->name, &got)) continue;
        if (got.commit_ts != key->newest.commit_ts || !slice_equal(got.value, key->newest.value))
            cr_assert_fail("key %td has an old version", key - keys);
        count++;
    }
    return count;
}

Test(newest_cache, answers_only_with_the_newest_version) {
    for (uint64_t seed = 0; seed < seeds_of(30); seed++) {
        struct prng prng;
        struct key keys[KEYS];
        prng_init(&prng, seed);
        name_keys(keys, &prng);
        struct txn_cache cache = {.bytes = TXN_CACHE_BYTES_MIN + prng_below(&prng, 4096)};
        unsigned known = 0;
        for (uint64_t ts = 1; ts <= 2000; ts++) {
            write_key(&cache, &keys[prng_below(&prng, KEYS)], ts, &prng);
            known += count_known(&cache, keys);
            if (prng_below(&prng, 200) > 0) continue;
            txn_cache_clear(&cache);
            cr_assert_eq(count_known(&cache, keys), 0);
            if (ts > 1000 && cache.next < UINT32_MAX) /* the positions are about to run out */
                cache.oldest = cache.next =
                    (UINT64_C(1) << TXN_CACHE_POSITION_BITS) - 1000 - prng_below(&prng, 1000);
        }
        cr_assert_gt(known, 2000);
        txn_cache_done(&cache);
    }
}

Test(newest_cache, holds_a_counter_for_every_128_bytes) {
    const uint64_t count = 100000;
    struct txn_cache cache = {.bytes = count * 128};
    uint64_t name[5] = {0}, known = 0;
    const struct slice key = slice_make(name, sizeof(name));
    struct mvcc_version got;
    for (size_t digits = 1; digits <= 3; digits++) {
        const struct mvcc_version version = {1, MVCC_PUT, slice_make("123", digits), {0}};
        for (name[0] = 0; name[0] < count; name[0]++)
            txn_cache_update(&cache, checksum64(key), key, &version, true);
    }
    for (name[0] = 0; name[0] < count; name[0]++)
        known += txn_cache_get(&cache, checksum64(key), key, &got);
    cr_assert_gt(known, count * 9 / 10);
    txn_cache_done(&cache);
}

Test(txn_cache_of_reserved_keys, tells_a_reserved_key_from_its_name) {
    struct txn_cache own = {0};
    struct arena arena = {0};
    const struct slice name = SLICE_LITERAL("name");
    const struct slice key = txn_reserved_key(&arena, name);
    struct mvcc_version version = {.commit_ts = 7, .kind = MVCC_PUT, .value = name};
    txn_cache_update(&own, 1, key, &version, true);
    cr_assert(!txn_cache_get(&own, 1, name, &version));
    cr_assert(txn_cache_get(&own, 1, key, &version) && slice_equal(version.value, name));
    txn_cache_done(&own);
    arena_done(&arena);
}

Test(newest_cache, a_counter_keeps_its_mark_when_it_grows_wide) {
    struct txn_cache cache = {0};
    const struct slice key = SLICE_LITERAL("counter");
    struct mvcc_version version = {.commit_ts = 1, .kind = MVCC_PUT, .value = SLICE_LITERAL("0")};
    txn_cache_update(&cache, 7, key, &version, true);
    cr_assert_not(*txn_cache_head_mark(&cache, 7, key));
    *txn_cache_head_mark(&cache, 7, key) = true;
    version.value = SLICE_LITERAL("1000000000000000000000000000000");
    txn_cache_update(&cache, 7, key, &version, true);
    cr_assert(*txn_cache_head_mark(&cache, 7, key));
    txn_cache_done(&cache);
}

Test(newest_cache, knows_that_a_key_has_no_version_until_it_is_deleted) {
    struct txn_cache cache = {0};
    const struct slice key = slice_from_text("frozen/ada");
    struct mvcc_version got;
    txn_cache_update(&cache, 7, key, &(struct mvcc_version){.kind = MVCC_DELETE}, true);
    cr_assert(txn_cache_get(&cache, 7, key, &got));
    cr_assert(got.kind == MVCC_DELETE && got.commit_ts == 0);
    const struct mvcc_version deletion = {.commit_ts = 5, .kind = MVCC_DELETE};
    txn_cache_update(&cache, 7, key, &deletion, true);
    cr_assert_not(txn_cache_get(&cache, 7, key, &got));
    txn_cache_done(&cache);
}
