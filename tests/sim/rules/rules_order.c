/* One order for all answers, over all keys and ranges: that of the timestamps.
 *
 * A write takes place at its timestamp, which is above all that were granted before it came
 * (rules_wire.c). A snapshot takes place at its own, which is no lower than those. A get of the
 * newest state has none, so it takes place at the greater of two: the newest timestamp granted
 * before it came, and the newest version that it shows. That order agrees with real time. It
 * explains the get unless one of its keys has a further version up to there. A part of a batch
 * must also hold for all the timestamps that its reply names. An undated scan counts as a get of
 * its rows.
 *
 * Such a version may still be on its way when the get is answered. So each get is judged some
 * hundred gets later, or at the end. */
#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/sim/rules/rules.h"

#define RULE "all answers have one order"
#define PERMIT_RULE "a permit passes no write in flight"
#define PARTS_RULE "the parts of a batch say when they hold"
#define SNAPSHOT_RULE "a snapshot is no older than its request"

/* Of the key's newest version up to `at`, also if that is a deletion. 0: the node has none. */
static uint64_t peek_at(const struct sim_node *node, struct slice key, uint64_t at,
                        bool *ret_has_value) {
    struct buf begin = {0};
    struct buf end = {0};
    struct buf found = {0};
    struct buf row = {0};
    uint64_t version = 0;
    mvcc_encode_version_key(&begin, key, at);
    mvcc_encode_version_key(&end, key, 0);
    const struct storage_span span = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&end)};
    if (sim_rules_peek(node, &span, at, &found, &row))
        version = mvcc_version_of(slice_from_buf(&found));
    *ret_has_value = version > 0 && !mvcc_row_is_deletion(slice_from_buf(&row));
    buf_done(&begin);
    buf_done(&end);
    buf_done(&found);
    buf_done(&row);
    return version;
}

static uint64_t version_at(const struct sim_node *node, struct slice key, uint64_t at) {
    bool has_value = false;
    return peek_at(node, key, at, &has_value);
}

static bool had_value_between(const struct sim_node *node, struct slice key, uint64_t first,
                              uint64_t last) {
    bool has_value = false;
    for (uint64_t at = last; !has_value && at >= first;) {
        const uint64_t version = peek_at(node, key, at, &has_value);
        if (version == 0) break;
        at = version - 1;
    }
    return has_value;
}

bool sim_rules_had_value(const struct sim_node *node, struct slice key, uint64_t ts) {
    return had_value_between(node, key, ts, MVCC_TS_MAX);
}

static void judge(struct sim *sim, const struct shown_key *shown) {
    if (!shown->node || !shown->node->host.up || sim->rules->history_broken) return;
    const uint64_t version = version_at(shown->node, slice_from_buf(&shown->key), shown->at);
    if (version > shown->version)
        sim_broken(sim, shown->rule,
                   "node %u has shown version %" PRIu64 " to a get that takes place at %" PRIu64
                   ", but the key has version %" PRIu64,
                   shown->node->host.number, shown->version, shown->at, version);
}

void sim_rules_order_get(struct sim *sim, const struct sim_node *node,
                         const struct range_replica *replica, const struct call_rules *call,
                         const struct range_reply *reply) {
    uint64_t at = max_u64(call->floor_ts, reply->is_part ? reply->as_of : 0);
    for (uint32_t i = 0; i < reply->row_count; i++)
        at = max_u64(at, reply->rows[i].version);
    struct decoder keys = decoder_make(slice_from_buf(&call->keys));
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct shown_key *shown = &sim->rules->shown[sim->rules->shown_total++ % SHOWN_KEPT];
        const struct slice key = call->is_ordered ? reply->rows[i].key : decode_bytes(&keys);
        ASSERT(!keys.failed);
        if (reply->is_part && reply->rows[i].version == 0 &&
            had_value_between(node, key, reply->since_ts, reply->as_of))
            sim_broken(sim, PARTS_RULE, "node %u calls a key absent since %" PRIu64 ", too early",
                       node->host.number, reply->since_ts);
        judge(sim, shown);
        buf_assign(&shown->key, key);
        shown->node = node;
        shown->rule = sim->rules->takes_requests ? PERMIT_RULE : RULE;
        shown->at = at;
        shown->version = reply->rows[i].version;
        /* An absent key shows its deletion, which may have been swept. */
        if (shown->version == 0)
            shown->version = max_u64(version_at(node, key, at), replica->range_state.safe_point);
    }
}

void sim_rules_order_snapshot(struct sim *sim, const struct sim_node *node,
                              const struct call_rules *call, const struct range_reply *reply) {
    if (reply->as_of < call->floor_ts)
        sim_broken(sim, SNAPSHOT_RULE,
                   "node %u has made a snapshot at %" PRIu64 ", %" PRIu64 " was granted before",
                   node->host.number, reply->as_of, call->floor_ts);
}

void sim_rules_order_end(struct sim *sim) {
    for (uint32_t i = 0; i < SHOWN_KEPT; i++)
        judge(sim, &sim->rules->shown[i]);
}
