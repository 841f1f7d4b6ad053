/* What the answers of the nodes mean: what is left to wait for, and whether the data is gone. */
#include "range/eraser/internal.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

/* A safe point rises in eighths of the retention, and a sweep follows. */
#define LATENESS_DIVISOR 4U

/* ---- replicas ---- */

static int compare_replicas(const void *left, const void *right) {
    const struct range_erasure_replica *a = left, *b = right;
    if (a->descriptor.range_id != b->descriptor.range_id)
        return a->descriptor.range_id < b->descriptor.range_id ? -1 : 1;
    return (a->node_id > b->node_id) - (a->node_id < b->node_id);
}

size_t range_eraser_end_listing(struct range_eraser *eraser) {
    struct range_erasure_replicas *replicas = &eraser->replicas;
    size_t failures = 0;
    for (size_t i = 0; i < eraser->node_count; i++)
        failures += eraser->nodes[i].failure.len > 0;
    if (replicas->count > 0)
        qsort(replicas->items, replicas->count, sizeof(*replicas->items), compare_replicas);
    return failures;
}

/* The first replica of the range, or the one on the node (0: any). NULL: none was listed. */
static const struct range_erasure_replica *find(const struct range_erasure_replicas *replicas,
                                                uint64_t range_id, uint64_t node_id) {
    const struct range_erasure_replica wanted = {.node_id = node_id,
                                                 .descriptor.range_id = range_id};
    size_t low = 0, high = replicas->count;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (compare_replicas(&replicas->items[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (low == replicas->count) return NULL;
    const struct range_erasure_replica *found = &replicas->items[low];
    const bool fits = node_id == 0 || found->node_id == node_id;
    return fits && found->descriptor.range_id == range_id ? found : NULL;
}

/* ---- history ---- */

static uint64_t records_of(const struct range_eraser *eraser,
                           const struct range_eraser_node *node) {
    const uint64_t *counts = node->found.counts;
    if (!eraser->config.waits_for_records) return 0;
    return counts[STORAGE_ERASE_RECORDS] + counts[STORAGE_ERASE_NOTED];
}

/* Without a retention history never goes, and live keys may always have locks. */
static uint64_t rows_to_wait_for(const struct range_eraser *eraser,
                                 const struct range_eraser_node *node) {
    const uint64_t *counts = node->found.counts;
    uint64_t rows = records_of(eraser, node);
    if (node->facts.retention_ms > 0) rows += counts[STORAGE_ERASE_HISTORY];
    if (counts[STORAGE_ERASE_LIVE] == 0) rows += counts[STORAGE_ERASE_LOCKS];
    return rows;
}

uint64_t range_eraser_rows_left(const struct range_eraser *eraser) {
    uint64_t left = 0;
    for (size_t i = 0; i < eraser->node_count; i++)
        left += rows_to_wait_for(eraser, &eraser->nodes[i]) + !eraser->nodes[i].searched;
    return left;
}

/* What was left, when the erasure began, of a period from `since_ts` on. */
static uint64_t rest_ms(const struct range_eraser *eraser, uint64_t since_ts, uint64_t period_ms) {
    const uint64_t age_ts = eraser->began_ts - min_u64(since_ts, eraser->config.ts);
    const uint64_t ms = period_ms + (period_ms / LATENESS_DIVISOR);
    return ms - min_u64(ms, age_ts >> MVCC_TS_COUNTER_BITS);
}

/* A stored result is deleted after the request window, and is history from then on. */
uint64_t range_eraser_due_ms(const struct range_eraser *eraser) {
    uint64_t ms = 0;
    for (size_t i = 0; i < eraser->node_count; i++) {
        const struct range_eraser_node *node = &eraser->nodes[i];
        const uint64_t records_ms = node->facts.request_window_ms + node->facts.retention_ms;
        if (node->found.counts[STORAGE_ERASE_HISTORY] > 0)
            ms = max_u64(ms, rest_ms(eraser, node->found.newest_ts, node->facts.retention_ms));
        if (records_of(eraser, node) > 0)
            ms = max_u64(ms, rest_ms(eraser, eraser->config.ts, records_ms));
    }
    return ms;
}

struct control_reply range_eraser_holds(const struct range_eraser *eraser,
                                        struct history_hold holds[HISTORY_HOLDS_MAX]) {
    struct control_reply reply;
    enum status status = control_reply_decode(slice_from_buf(&eraser->holds_reply), holds, &reply);
    ASSERT(status == STATUS_OK); /* the eraser has encoded it */
    return reply;
}

bool range_eraser_is_held_by(const struct range_eraser *eraser, const struct history_hold *hold) {
    uint64_t needed_ts = 0;
    for (size_t i = 0; i < eraser->node_count; i++)
        needed_ts = max_u64(needed_ts, eraser->nodes[i].found.newest_ts);
    return hold->state == HISTORY_HOLD_ACTIVE && hold->ts < needed_ts;
}

/* The sum grows when a hold that is in the way moves on. */
uint64_t range_eraser_sum_of_holds(const struct range_eraser *eraser) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    const struct control_reply reply = range_eraser_holds(eraser, holds);
    uint64_t sum = 0;
    for (uint32_t i = 0; i < reply.hold_count; i++)
        if (range_eraser_is_held_by(eraser, &holds[i])) sum += holds[i].ts >> MVCC_TS_COUNTER_BITS;
    return sum;
}

/* ---- summaries and logs ---- */

/* Every worker has to tidy after the step began, and no summary may name the prefix. */
uint64_t range_eraser_tidying_left(struct range_eraser *eraser) {
    uint64_t left = 0;
    for (size_t i = 0; i < eraser->node_count; i++) {
        struct range_eraser_node *node = &eraser->nodes[i];
        if (node->failure.len > 0) continue;
        /* The clock of a machine that has restarted begins anew. */
        if (node->tidy_since_us == 0 || node->tidy_since_us > node->facts.now_us)
            node->tidy_since_us = node->facts.now_us;
        left += node->facts.summaries + (node->facts.tidied_us <= node->tidy_since_us);
    }
    return left;
}

/* Whether the range may have rows that the erasure is about. */
static bool is_concerned(const struct range_eraser *eraser,
                         const struct range_descriptor *descriptor) {
    return range_erasure_overlaps(descriptor, eraser->config.prefix) || descriptor->end.len == 0 ||
           txn_key_is_reserved(slice_from_buf(&descriptor->end));
}

static void count_log_left(struct range_eraser *eraser, uint64_t node_id) {
    for (size_t i = 0; i < eraser->node_count; i++)
        eraser->nodes[i].logs_left += eraser->nodes[i].node_id == node_id;
}

/* 0: the range was born later. */
static uint64_t committed_index(const struct range_erasure_replicas *replicas, uint64_t range_id) {
    const struct range_erasure_replica *at = find(replicas, range_id, 0);
    uint64_t index = 0;
    for (; at && at < replicas->items + replicas->count && at->descriptor.range_id == range_id;
         at++)
        index = max_u64(index, at->commit_index);
    return index;
}

/* Returns the entries that are still to be cut. A replica that is yet to be born counts as one,
 * since its snapshot may be an old one. */
uint64_t range_eraser_entries_left(struct range_eraser *eraser) {
    uint64_t left = 0;
    for (size_t i = 0; i < eraser->node_count; i++)
        eraser->nodes[i].logs_left = 0;
    for (size_t i = 0; i < eraser->replicas.count; i++) {
        const struct range_erasure_replica *replica = &eraser->replicas.items[i];
        const struct range_descriptor *descriptor = &replica->descriptor;
        const uint64_t index = committed_index(&eraser->uncut, descriptor->range_id);
        if (replica->log_first_index <= index) {
            left += index + 1 - replica->log_first_index;
            count_log_left(eraser, replica->node_id);
        }
        if (!is_concerned(eraser, descriptor)) continue;
        for (uint32_t j = 0; j < descriptor->replica_count; j++) {
            const uint64_t node_id = descriptor->replicas[j].node_id;
            if (find(&eraser->replicas, descriptor->range_id, node_id)) continue;
            left++;
            count_log_left(eraser, node_id);
        }
    }
    return left;
}

/* ---- files ---- */

uint64_t range_eraser_hash_ranges(const struct range_eraser *eraser) {
    struct buf bytes = {0};
    for (size_t i = 0; i < eraser->replicas.count; i++) {
        const struct range_erasure_replica *replica = &eraser->replicas.items[i];
        if (!is_concerned(eraser, &replica->descriptor)) continue;
        encode_varint(&bytes, replica->node_id);
        range_descriptor_encode(&bytes, &replica->descriptor);
    }
    const uint64_t hash = checksum64(slice_from_buf(&bytes));
    buf_done(&bytes);
    return hash;
}

/* Rows that have gone since the search did so by log entries that may not be cut, so they still
 * count. No entry that removes a record names the prefix. */
void range_eraser_take_purge(struct range_eraser_node *node,
                             const struct storage_erase_result *purge) {
    uint64_t *counts = node->found.counts;
    node->lagged = purge->counts[STORAGE_ERASE_LIVE] < counts[STORAGE_ERASE_LIVE] ||
                   purge->counts[STORAGE_ERASE_RESERVED] < counts[STORAGE_ERASE_RESERVED] ||
                   purge->counts[STORAGE_ERASE_HISTORY] > counts[STORAGE_ERASE_HISTORY];
    counts[STORAGE_ERASE_FORGETTABLE] = counts[STORAGE_ERASE_RECORDS] = 0;
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        counts[i] = max_u64(counts[i], purge->counts[i]);
    node->purged = true;
}

/* While records or later writes remain, more rows expire during every pass. */
static bool has_missed_rows(const struct range_eraser_node *node) {
    const uint64_t *counts = node->found.counts;
    return counts[STORAGE_ERASE_FORGETTABLE] > 0 &&
           counts[STORAGE_ERASE_RECORDS] + counts[STORAGE_ERASE_LATER] == 0;
}

/* Records that only the purge has found belong to a replica that has caught up since the search. */
bool range_eraser_needs_another_pass(const struct range_eraser *eraser) {
    bool missed = false;
    for (size_t i = 0; i < eraser->node_count; i++) {
        const struct range_eraser_node *node = &eraser->nodes[i];
        if (!node->purged) return false;
        missed |= node->lagged || has_missed_rows(node) || records_of(eraser, node) > 0;
    }
    return eraser->tidied && (eraser->moved || missed);
}

/* ---- the verdict ---- */

uint64_t range_eraser_count(const struct range_eraser *eraser, const struct range_eraser_node *node,
                            unsigned what) {
    if (what == STORAGE_ERASE_FORGETTABLE && !node->purged) return 0; /* all may remain */
    if (what < STORAGE_ERASE_COUNTS) return node->found.counts[what];
    if (what == RANGE_ERASER_COUNT_LOGS) return node->logs_left;
    if (what == RANGE_ERASER_COUNT_SUMMARIES) return node->facts.summaries;
    if (what == RANGE_ERASER_COUNT_REMOVED_BOUNDS) return node->facts.removed_bounds;
    uint64_t bounds = 0;
    for (size_t i = 0; i < eraser->replicas.count; i++) {
        const struct range_erasure_replica *replica = &eraser->replicas.items[i];
        bounds += replica->node_id == node->node_id &&
                  range_erasure_in_bounds(&replica->descriptor, eraser->config.prefix);
    }
    return bounds;
}

static bool is_clean(const struct range_eraser *eraser, const struct range_eraser_node *node) {
    for (unsigned what = 0; what < RANGE_ERASER_COUNTS; what++)
        if (range_eraser_count(eraser, node, what) > 0) return false;
    return node->purged && node->failure.len == 0;
}

bool range_eraser_is_gone(const struct range_eraser *eraser) {
    ASSERT_CMP(eraser->step, ==, RANGE_ERASER_ENDED);
    for (size_t i = 0; i < eraser->node_count; i++)
        if (!is_clean(eraser, &eraser->nodes[i])) return false;
    return eraser->tidied && !eraser->moved;
}
