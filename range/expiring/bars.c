/* Shared locks that overlap in time would keep a key forever, since its deletion needs a moment
 * without any. So a key that is due and locked *bars* the prewrites that name it, and its locks
 * drain. A bar is short and then pauses, so a lock that lasts holds up nobody else for long. */
#include "range/expiring/internal.h"

#include "base/memory.h"

#define BAR_MS 250U
#define PERIOD_MS 1000U /* from one bar of a key to its next */
#define RETRY_MS 10U    /* of a deletion behind its bar */
#define BARS_MAX 64U    /* of a range */

void range_bars_drop(struct range_replica_expiring *own, uint64_t now_ms) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < own->bar_count; i++) {
        if (own->bars[i].since_ms + PERIOD_MS > now_ms)
            own->bars[kept++] = own->bars[i];
        else
            buf_done(&own->bars[i].key);
    }
    own->bar_count = kept;
    if (kept > 0) return;
    memory_free(own->bars);
    own->bars = NULL;
    own->bar_cap = 0;
}

/* False: the key has no bar now. */
static bool find_or_add(struct range_replica_expiring *own, struct slice key, uint64_t now_ms) {
    range_bars_drop(own, now_ms);
    for (uint32_t i = 0; i < own->bar_count; i++)
        if (slice_equal(slice_from_buf(&own->bars[i].key), key))
            return now_ms < own->bars[i].since_ms + BAR_MS;
    if (own->bar_count == BARS_MAX) return false;
    MEMORY_RESERVE(own->bars, own->bar_cap, own->bar_count + 1);
    own->bars[own->bar_count++] = (struct range_expiring_bar){buf_from_slice(key), now_ms};
    return true;
}

void range_bars_raise(struct range_replica *replica, struct slice key) {
    const uint64_t now_ms = range_expiring_now_ms(replica->worker);
    struct range_expiring_key *due = range_index_find_due(replica, key, now_ms);
    if (!due || !find_or_add(replica->expiring, key, now_ms)) return;
    range_index_postpone(replica, due, now_ms + RETRY_MS);
    range_index_schedule(replica);
}

static bool names(const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (slice_equal(command->ops[i].key, key)) return true;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        if (guard->end.len == 0
                ? slice_equal(guard->key, key)
                : slice_compare(guard->key, key) <= 0 && slice_compare(key, guard->end) < 0)
            return true;
    }
    return false;
}

struct slice range_expiring_barred_key(struct range_replica *replica,
                                       const struct txn_command *command) {
    struct range_replica_expiring *own = replica->expiring;
    if (own->bar_count == 0 || command->part->phase != TXN_PREWRITE) return SLICE_EMPTY;
    const uint64_t now_ms = range_expiring_now_ms(replica->worker);
    range_bars_drop(own, now_ms);
    for (uint32_t i = 0; i < own->bar_count; i++) {
        const struct slice key = slice_from_buf(&own->bars[i].key);
        if (now_ms < own->bars[i].since_ms + BAR_MS && range_index_find_due(replica, key, now_ms) &&
            names(command, key))
            return key;
    }
    return SLICE_EMPTY;
}
