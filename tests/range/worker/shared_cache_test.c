/* Workers share the cache of newest versions. */
#include <criterion/criterion.h>
#include <pthread.h>

#include "base/codec.h"
#include "txn/newest_cache.h"

#define KEYS 101U

struct worker {
    struct txn_cache *cache;
    uint64_t newest_ts[KEYS];
    unsigned hits, stale_hits;
};

static void *work(void *ctx) {
    struct worker *worker = ctx;
    const uint32_t generation = txn_cache_new_generation(worker->cache);
    for (uint64_t ts = 1; ts < 30000; ts++) {
        const uint64_t name[] = {ts * ts % KEYS, generation};
        const struct slice bytes = slice_make(name, sizeof(name));
        const struct txn_cache_key key = {bytes, checksum64(bytes), generation};
        struct txn_cached got;
        if (txn_cache_get(worker->cache, key, &got)) {
            worker->hits++;
            worker->stale_hits += got.commit_ts != worker->newest_ts[name[0]];
        }
        txn_cache_put(worker->cache, key, &(struct txn_cached){.commit_ts = ts});
        worker->newest_ts[name[0]] = ts;
    }
    return NULL;
}

Test(newest_cache, workers_that_evict_each_other_see_only_the_newest_versions) {
    struct txn_cache *cache = txn_cache_new_borrowing(4096, 0);
    struct worker own = {cache};
    struct worker other = {cache};
    pthread_t thread;
    cr_assert_eq(pthread_create(&thread, NULL, work, &other), 0);
    cr_assert_null(work(&own));
    cr_assert_eq(pthread_join(thread, NULL), 0);
    cr_assert_gt(own.hits + other.hits, 0);
    cr_assert_eq(own.stale_hits + other.stale_hits, 0);
    txn_cache_free(cache);
}
