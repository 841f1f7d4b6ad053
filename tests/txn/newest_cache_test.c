/* The cache of newest versions never answers with anything but the newest, whatever its size. */
#include "txn/newest_cache.h"
#include "txn/reserved.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/prng.h"
#include "tests/seeds.h"

#define KEYS 40U

struct key {
    uint8_t bytes[TXN_CACHE_KEY_BYTES_MAX + 8], value[TXN_CACHE_VALUE_BYTES_MAX + 8];
    struct slice name;
    uint64_t hash;
    uint32_t generation;
    struct mvcc_version newest; /* commit_ts 0: the cache must not know the key */
};

/* Few hashes, so that keys share slots and the bits that the index keeps. */
static void name_keys(struct key keys[KEYS], struct prng *prng) {
    for (unsigned i = 0; i < KEYS; i++) {
        keys[i] = (struct key){.hash = prng_below(prng, 20) * UINT64_C(0x9e3779b97f4a7c15)};
        memset(keys[i].bytes, (int)(i / 2), sizeof(keys[i].bytes));
        size_t most = i % 5 == 0 ? sizeof(keys[i].bytes) : 16;
        keys[i].name = slice_make(keys[i].bytes, 1 + i % 2 + 2 * prng_below(prng, most / 2));
    }
}

static struct txn_cache_key name_of(const struct key *key) {
    return (struct txn_cache_key){key->name, key->hash, key->generation};
}

static void write_key(struct txn_cache *cache, struct key *key, uint64_t ts, struct prng *prng) {
    memset(key->value, (int)(ts & 0xff), sizeof(key->value));
    key->newest =
        (struct mvcc_version){.commit_ts = ts,
                              .kind = prng_below(prng, 10) > 0 ? MVCC_PUT : MVCC_DELETE,
                              .value = slice_make(key->value, prng_below(prng, sizeof(key->value))),
                              .meta.count = prng_below(prng, 10) == 0};
    struct txn_cached cached;
    if (prng_below(prng, 10) > 0 && txn_cached_from(&key->newest, &cached)) {
        cached.head_is_clear = ts % 2;
        txn_cache_put(cache, name_of(key), &cached);
    } else {
        txn_cache_remove(cache, name_of(key));
    }
    if (key->newest.kind == MVCC_DELETE || key->newest.meta.count > 0) key->newest.commit_ts = 0;
}

static unsigned count_known(struct txn_cache *cache, const struct key keys[KEYS]) {
    unsigned count = 0;
    for (const struct key *key = keys; key < keys + KEYS; key++) {
        struct txn_cached got;
        if (!txn_cache_get(cache, name_of(key), &got)) continue;
        if (got.commit_ts != key->newest.commit_ts || got.head_is_clear != got.commit_ts % 2 ||
            !slice_equal(slice_make(got.value, got.value_len), key->newest.value))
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
        const size_t bytes = TXN_CACHE_BYTES_MIN + prng_below(&prng, 4096);
        struct txn_cache *cache = txn_cache_new_borrowing(bytes, 0);
        unsigned known = 0;
        for (uint64_t ts = 1; ts <= 2000; ts++) {
            write_key(cache, &keys[prng_below(&prng, KEYS)], ts, &prng);
            known += count_known(cache, keys);
            if (prng_below(&prng, 200) > 0) continue;
            const uint32_t generation = txn_cache_new_generation(cache);
            for (uint64_t i = prng_below(&prng, KEYS); i < KEYS; i++) {
                keys[i].generation = generation;
                keys[i].newest.commit_ts = 0;
            }
        }
        cr_assert_gt(known, 2000);
        cr_assert_leq(txn_cache_bytes(cache), bytes);
        txn_cache_free(cache);
    }
}

/* Puts the row unless it is cached. Returns whether it was. */
static bool use_row(struct txn_cache *cache, unsigned account, const char *row, uint8_t value_len) {
    char text[64];
    (void)snprintf(text, sizeof(text), "@ledger:books/a:user-%06u/%s", account, row);
    const struct txn_cache_key key = {slice_from_text(text), checksum64(slice_from_text(text))};
    struct txn_cached cached = {.commit_ts = account + 1, .value_len = value_len};
    const bool is_hit = txn_cache_get(cache, key, &cached);
    if (cached.commit_ts != account + 1) cr_assert_fail("%s has another key's version", text);
    if (!is_hit) txn_cache_put(cache, key, &cached);
    return is_hit;
}

static bool use_account(struct txn_cache *cache, unsigned account) {
    const bool has_terms = use_row(cache, account, "", 30);
    return use_row(cache, account, "available", 8) && has_terms;
}

/* docs/sizing.md relies on it. */
Test(newest_cache, holds_an_account_for_every_167_bytes) {
    const size_t count = 50000;
    struct txn_cache *cache = txn_cache_new_borrowing(count * 167, 0);
    cr_assert_eq(txn_cache_bytes(cache), 0);
    size_t hits = 0;
    for (unsigned i = 0; i < 2 * count; i++)
        hits += use_account(cache, i % count);
    cr_assert_gt(hits, count * 97 / 100);
    cr_assert_leq(txn_cache_bytes(cache), count * 167);
    txn_cache_free(cache);
}

Test(newest_cache, a_hot_account_outlasts_cold_ones) {
    struct txn_cache *cache = txn_cache_new_borrowing(0, 0);
    unsigned misses = 0;
    for (unsigned i = 1; i < 20000; i++) {
        misses += !use_account(cache, 0);
        misses += !use_account(cache, i);
    }
    cr_assert_eq(misses, 20000);
    txn_cache_free(cache);
}

Test(txn_cache_of_reserved_keys, tells_a_reserved_key_from_its_name) {
    struct txn_cache *cache = txn_cache_new_borrowing(0, 0);
    struct arena arena = {0};
    const struct txn_cache_key name = {SLICE_LITERAL("name"), 1};
    const struct txn_cache_key key = {txn_reserved_key(&arena, name.user_key), 1};
    struct txn_cached got;
    txn_cache_put(cache, key, &(struct txn_cached){.commit_ts = 7});
    cr_assert(!txn_cache_get(cache, name, &got));
    cr_assert(txn_cache_get(cache, key, &got) && got.commit_ts == 7);
    txn_cache_free(cache);
    arena_done(&arena);
}

Test(newest_cache, keeps_what_fits) {
    static const uint8_t bytes[TXN_CACHE_KEY_BYTES_MAX + 1];
    struct txn_cache *cache = txn_cache_new_borrowing(TXN_CACHE_BYTES_MIN, 0);
    struct txn_cached got;
    cr_assert(txn_cached_from(&(struct mvcc_version){0, MVCC_DELETE}, &got));
    cr_assert_not(txn_cached_from(&(struct mvcc_version){5, MVCC_DELETE}, &got));
    for (size_t more = 0; more < 2; more++) {
        const struct mvcc_version put = {5, MVCC_PUT, {bytes, TXN_CACHE_VALUE_BYTES_MAX + more}};
        const struct txn_cache_key key = {{bytes, TXN_CACHE_KEY_BYTES_MAX + more}, 7};
        cr_assert_eq(txn_cached_from(&put, &got), more == 0);
        txn_cache_put(cache, key, &got);
        cr_assert_eq(txn_cache_get(cache, key, &got), more == 0);
    }
    txn_cache_free(cache);
}
