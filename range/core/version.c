/* The cluster version: what every node understands (range/store.h). */
#include "range/core/core.h"
#include "storage/short_keys.h"

void range_store_set_version(struct range_store *store, uint32_t version) {
    /* First, so that nothing that the version sets off finds the engine undecided. */
    if (feature_is_on(FEATURE_SHORT_KEYS, version)) storage_allow_short_keys(store->engine);
    uint32_t known = atomic_load(&store->version);
    while (version > known && !atomic_compare_exchange_weak(&store->version, &known, version)) {
    }
}

uint32_t range_store_version(const struct range_store *store) {
    return atomic_load_explicit(&store->version, memory_order_acquire);
}
