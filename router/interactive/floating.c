#include "router/interactive/floating.h"

#include "base/assert.h"
#include "base/numbers.h"

/* To fix the snapshot, these rows are read once more. */
#define KEYS_MAX 256U
#define BYTES_MAX (256U << 10)

bool router_txn_may_float(const struct router_txn *txn) {
    const struct router_floating *floating = &txn->floating;
    return floating->is_allowed && (txn->start_ts == 0 || router_txn_floats(txn)) &&
           txn->read.op == ROUTER_GET && txn->read_kind == ROUTER_TXN_READ_PLAIN &&
           !router_txn_holds_locks(txn) && floating->count + txn->read.key_count <= KEYS_MAX &&
           floating->bytes < BYTES_MAX;
}

static void reserve(struct router_txn *txn, uint32_t count) {
    struct router_floating *floating = &txn->floating;
    if (count <= floating->cap) return;
    floating->cap = (uint32_t)max_u64(count, 2 * (uint64_t)floating->cap);
    struct slice *keys = ARENA_NEW_ARRAY(&txn->arena, struct slice, floating->cap);
    uint64_t *versions = ARENA_NEW_ARRAY(&txn->arena, uint64_t, floating->cap);
    for (uint32_t i = 0; i < floating->count; i++) {
        keys[i] = floating->keys[i];
        versions[i] = floating->versions[i];
    }
    floating->keys = keys;
    floating->versions = versions;
}

/* A later get holds until its own beginning, and `start_ts` was issued before that. */
bool router_txn_float(struct router_txn *txn, const struct router_reply *reply) {
    struct router_floating *floating = &txn->floating;
    if (txn->start_ts == 0) txn->start_ts = reply->until_ts;
    if (reply->until_ts == 0 || reply->since_ts > txn->start_ts) return false;
    reserve(txn, floating->count + reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++, floating->count++) {
        floating->keys[floating->count] = arena_copy(&txn->arena, txn->read.keys[i]);
        floating->versions[floating->count] = reply->rows[i].version;
        floating->bytes += txn->read.keys[i].len + reply->rows[i].value.len;
    }
    return true;
}

/* ---- fixing ---- */

static void on_probe(void *ctx, const struct router_reply *reply);

static void probe(struct router_txn *txn, uint64_t at, uint32_t first) {
    struct router_floating *floating = &txn->floating;
    floating->probed = first;
    router_txn_submit(txn,
                      (struct router_request){.op = ROUTER_GET,
                                              .read_mode = RANGE_READ_AT,
                                              .at = at,
                                              .key_count = floating->count - first,
                                              .keys = floating->keys + first},
                      on_probe);
}

/* A timestamp at which a row differs from what was shown; 0: none does. */
static uint64_t first_change_ts(const struct router_floating *floating,
                                const struct router_reply *reply) {
    uint64_t changed_ts = UINT64_MAX;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const uint64_t version = reply->rows[i].version;
        if (version != floating->versions[floating->probed + i])
            changed_ts = min_u64(changed_ts, version > 0 ? version : reply->as_of);
    }
    return changed_ts == UINT64_MAX ? 0 : changed_ts;
}

/* The rows hold at `holds_ts`, and not at `changed_ts`. Just below a changed row's version they
 * mostly hold again. Every other probe halves the distance, for deletions and hot keys. */
static void on_probe(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    struct router_floating *floating = &txn->floating;
    if (!router_txn_take_answer(txn)) return;
    if (reply->code != ROUTER_OK) {
        floating->then(txn, reply);
        return;
    }
    const uint32_t probed = floating->probed + reply->row_count;
    ASSERT(reply->row_count > 0 && probed <= floating->count);
    const uint64_t changed_ts = first_change_ts(floating, reply);
    if (changed_ts == 0 && probed < floating->count) {
        probe(txn, reply->as_of, probed);
        return;
    }
    if (changed_ts > 0)
        floating->changed_ts = changed_ts;
    else
        floating->holds_ts = reply->as_of;
    if (floating->changed_ts <= floating->holds_ts + 1) {
        txn->start_ts = floating->holds_ts;
        floating->count = 0;
        floating->then(txn, NULL);
        return;
    }
    const uint64_t distance = floating->changed_ts - floating->holds_ts;
    probe(txn, floating->changed_ts - (floating->probes++ % 2 == 0 ? 1 : distance / 2), 0);
}

void router_txn_fix_snapshot(struct router_txn *txn, router_txn_fixed_fn *then) {
    struct router_floating *floating = &txn->floating;
    floating->is_allowed = false;
    if (!router_txn_floats(txn)) {
        then(txn, NULL);
        return;
    }
    floating->then = then;
    floating->holds_ts = txn->start_ts;
    floating->changed_ts = 0;
    probe(txn, RANGE_AT_NOW, 0);
}
