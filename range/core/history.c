/* What placement says about forgetting and restoring (range/store.h). */
#include "range/core/core.h"

void range_store_hold_history(struct range_store *store, uint64_t commit_ts) {
    atomic_store(&store->history_held, commit_ts == 0 ? UINT64_MAX : commit_ts);
}

uint64_t range_store_retention_ms(const struct range_store *store) {
    return store->config.retention_ms;
}

uint64_t range_store_request_window_ms(const struct range_store *store) {
    return store->config.request_window_ms;
}

void range_store_set_restore_phase(struct range_store *store, uint64_t phase) {
    if (phase > range_store_restore_phase(store)) atomic_store(&store->restore_phase, phase);
}

uint64_t range_store_restore_phase(const struct range_store *store) {
    return atomic_load(&store->restore_phase);
}

bool range_store_restoring(const struct range_store *store) {
    return range_store_restore_phase(store) % 2 == 1;
}

/* The end of a restore raises the phase to its timestamp (placement/state/history.h). */
uint64_t range_store_opened_ts(const struct range_store *store) {
    return range_store_restore_phase(store);
}
