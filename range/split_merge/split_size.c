/* Ranges that hold too much. A leader splits between two groups of keys once it has split_bytes. If
 * one group has nearly all of that, it stays whole until it has twice as much; then it is cut.
 *
 * Not so a group with a hot add. Its writes add to one key and insert others, so after a cut nearly
 * all of them would be transactions over two ranges. No cut is ever undone, so the doubt goes
 * against it: a group counts as hot for days after its load, and a replica that has applied too few
 * commands to know cuts no group that may have a counter. Operators are told instead. */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/size/size.h"
#include "range/stats/stats.h"

/* The smaller part gets this much of split_bytes at least. So each split makes progress, and the
 * splits end. */
#define PART_DIVISOR 16u
#define WATCHED_DIVISOR 16u /* of split_bytes: so many bytes of commands would show a hot add */
#define RETRY_US 1000000u
#define WARN_AGAIN_US 600000000u
/* A key is hot with so many adds within the window. */
#define HOT_ADDS 50u
#define HOT_WINDOW_US 10000000u
#define HOT_MEMORY_US (UINT64_C(4) * 86400 * 1000000) /* outlasts a long weekend */

/* ---- hot adds ---- */

static void remember_hot(struct range_hot_adds *adds, struct slice key, uint64_t now_us) {
    uint64_t hash = checksum64(range_key_group(key));
    uint32_t at = 0;
    for (uint32_t i = 1; i < RANGE_HOT_GROUPS && adds->groups[at].hash != hash; i++)
        if (adds->groups[i].hash == hash || adds->groups[i].until_us < adds->groups[at].until_us)
            at = i;
    adds->groups[at].hash = hash;
    adds->groups[at].until_us = now_us + HOT_MEMORY_US;
}

/* Each slot holds a majority vote (Boyer and Moore) among the keys that hash to it. */
static void count_add(struct range_hot_adds *adds, struct slice key, uint64_t now_us) {
    if (now_us - adds->since_us >= HOT_WINDOW_US) {
        memset(adds->keys, 0, sizeof(adds->keys));
        adds->since_us = now_us;
    }
    uint64_t hash = checksum64(key);
    struct range_add_count *slot = &adds->keys[hash % RANGE_HOT_KEYS];
    if (slot->count == 0) slot->hash = (uint32_t)(hash >> 32);
    if (slot->hash != (uint32_t)(hash >> 32)) {
        slot->count--;
    } else if (++slot->count == HOT_ADDS) {
        slot->count = 0;
        remember_hot(adds, key, now_us);
    }
}

void range_split_note_command(struct range_replica *replica, const struct txn_command *command,
                              size_t bytes) {
    struct range_hot_adds *adds = &replica->splits->adds;
    adds->watched_bytes += bytes;
    for (uint32_t i = 0; i < command->op_count; i++)
        if (command->ops[i].kind == TXN_OP_ADD)
            count_add(adds, command->ops[i].key, replica->worker->now_us);
}

static bool has_hot_add(const struct range_replica *replica, struct slice key) {
    const struct range_hot_adds *adds = &replica->splits->adds;
    uint64_t hash = checksum64(range_key_group(key));
    for (uint32_t i = 0; i < RANGE_HOT_GROUPS; i++)
        if (adds->groups[i].hash == hash && adds->groups[i].until_us > replica->worker->now_us)
            return true;
    return false;
}

/* ---- the cut ---- */

/* Why the largest group is not cut. NULL: it is. */
static const char *objection(const struct range_replica *replica,
                             const struct range_measure *measure) {
    uint64_t split_bytes = replica->worker->store->config.split_bytes;
    if (measure->unreadable) return "its leader cannot read it";
    if (measure->between_keys.smaller_bytes <= split_bytes / PART_DIVISOR)
        return "nearly all of it is the versions and request records of one key";
    if (has_hot_add(replica, slice_from_buf(&measure->between_keys.key)))
        return "its keys share a counter that many writes add to, and a cut would slow them down";
    if (measure->has_numbers && replica->splits->adds.watched_bytes < split_bytes / WATCHED_DIVISOR)
        return "it has seen too few writes since it started to know whether a counter is hot";
    if (range_store_version(replica->worker->store) < RANGE_VERSION_TRANSACTIONS)
        return "not every node is known to support writes over several ranges";
    return NULL;
}

static void set_oversized(struct range_replica *replica, bool oversized) {
    if (replica->figures.oversized == oversized) return;
    replica->figures.oversized = oversized;
    replica->splits->warn_us = 0;
    range_status_stale(replica);
}

static void warn(struct range_replica *replica, const char *reason) {
    if (replica->worker->now_us < replica->splits->warn_us) return;
    replica->splits->warn_us = replica->worker->now_us + WARN_AGAIN_US;
    log_warn("range_inseparable",
             "%s bytes=%" PRIu64 " reason=\"%s\" hint=\"delete old rows, or spread the keys over "
             "more prefixes; flotilla admin range split --key splits anywhere\"",
             replica->log_prefix, replica->figures.approximate_bytes, reason);
}

/* NULL: it stays as it is, and `ret_objection` says why if it is oversized. */
static const struct range_cut *choose_cut(const struct range_replica *replica,
                                          const struct range_measure *measure,
                                          const char **ret_objection) {
    uint64_t split_bytes = replica->worker->store->config.split_bytes;
    uint64_t bytes = min_u64(measure->bytes, replica->figures.approximate_bytes);
    if (split_bytes == 0 || bytes < split_bytes) return NULL;
    if (measure->between_groups.smaller_bytes > split_bytes / PART_DIVISOR)
        return &measure->between_groups;
    if (bytes < RANGE_GROUP_BYTES_FACTOR * split_bytes) return NULL;
    *ret_objection = objection(replica, measure);
    return *ret_objection ? NULL : &measure->between_keys;
}

void range_split_when_large(struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    const struct range_measure *measure = range_size_measure(replica);
    const char *reason = NULL;
    const struct range_cut *cut =
        replica->leads && measure ? choose_cut(replica, measure, &reason) : NULL;
    set_oversized(replica, reason != NULL);
    if (reason) warn(replica, reason);
    if (!cut || worker->now_us < replica->splits->retry_us || !range_replica_may_propose(replica) ||
        range_store_version(worker->store) < RANGE_VERSION_LIVING)
        return;
    struct buf text = {0};
    struct raft_log_id id;
    replica->splits->retry_us = worker->now_us + RETRY_US;
    if (range_split_propose(replica, slice_from_buf(&cut->key), &text, &id) != STATUS_OK)
        log_info("range_split_later", "%s", replica->log_prefix);
    else if (cut == &measure->between_keys)
        metric_add(&metric_range_groups_cut_total, 1);
    buf_done(&text);
}
