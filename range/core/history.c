/* What placement says about settings, forgetting and restoring (range/store.h). */
#include "range/core/core.h"

void range_store_hold_history(struct range_store *store, uint64_t commit_ts) {
    atomic_store(&store->history_held, commit_ts == 0 ? UINT64_MAX : commit_ts);
}

void range_store_set_settings(struct range_store *store, struct slice list) {
    struct cluster_settings settings = settings_defaults();
    settings.retention_ms = store->config.retention_ms;
    settings.request_window_ms = store->config.request_window_ms;
    settings_set_list(&settings, list);
#define STORE(field, ...) atomic_store(&store->settings.field, settings.field);
    SETTINGS(STORE)
}

struct cluster_settings range_store_settings(const struct range_store *store) {
#define LOAD(field, ...) .field = atomic_load(&store->settings.field),
    return (struct cluster_settings){SETTINGS(LOAD)};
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
