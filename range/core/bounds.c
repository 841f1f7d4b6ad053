/* Where ranges may begin. Replicas apply a split at any key that fits; only proposers ask here. */
#include "range/core/core.h"
#include "txn/reserved.h"

/* Rows with a lesser name stay in the range of the users' last keys. Routers need one of
 * them, that of etcd's compaction, for reads and watches of users' keys. */
#define FIRST_SPREAD_NAME 'a'

bool range_may_begin_at(const struct range_store *store, struct slice key) {
    if (key.len <= TXN_KEY_BYTES_MAX) return true;
    return store->settings.spread_leases && txn_key_fits(key, true) &&
           txn_reserved_name(key).data[0] >= FIRST_SPREAD_NAME;
}
