/* The cluster version: what every node understands (range/store.h). */
#include "range/core/core.h"

void range_store_set_version(struct range_store *store, uint32_t version) {
    uint32_t known = atomic_load(&store->version);
    while (version > known && !atomic_compare_exchange_weak(&store->version, &known, version)) {
    }
}

uint32_t range_store_version(const struct range_store *store) {
    return atomic_load_explicit(&store->version, memory_order_acquire);
}
