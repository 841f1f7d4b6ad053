/* Where ranges may begin. Replicas apply a split at any key that fits; only proposers ask here. */
#include "range/core/core.h"
#include "txn/reserved.h"

/* Rows with a lesser name stay in the range of the users' last keys. Released routers need one of
 * them, that of etcd's compaction, for reads and watches of users' keys. */
#define FIRST_SPREAD_NAME 'a'

void range_store_set_spreading(struct range_store *store, bool on) {
    atomic_store(&store->spreading, on);
}

bool range_store_spreading(const struct range_store *store) {
    return atomic_load_explicit(&store->spreading, memory_order_relaxed) &&
           range_store_has(store, FEATURE_SPREAD_LEASES);
}

bool range_may_begin_at(const struct range_store *store, struct slice key) {
    if (key.len <= TXN_KEY_BYTES_MAX) return true;
    return range_store_spreading(store) && txn_key_fits(key, true) &&
           txn_reserved_name(key).data[0] >= FIRST_SPREAD_NAME;
}
