/* The steps of an erasure, in their order: history, summaries, logs, files. Each goes by what the
 * nodes report, and none leaves a state behind, so the command may stop anywhere. */
#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/config/quantity.h"
#include "base/control/features.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/admin/erase/erase.h"
#include "cmd/admin/print.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

#define PASSES_MAX 3U
/* A safe point rises in eighths of the retention, and a sweep follows. */
#define LATENESS_DIVISOR 4U

static void drop_nodes(struct erase *erase) {
    for (size_t i = 0; i < erase->node_count; i++)
        buf_done(&erase->nodes[i].failure);
    memory_free(erase->nodes);
}

void erase_done(struct erase *erase) {
    drop_nodes(erase);
    range_erasure_replicas_done(&erase->replicas);
    buf_done(&erase->holds_reply);
    maintenance_close(&erase->session);
}

/* Every node that placement knows, since a replica may have lain on any of them. */
static bool load_nodes(struct erase *erase) {
    if (!maintenance_load_map(&erase->session)) return false;
    drop_nodes(erase);
    erase->node_count = erase->session.node_count;
    erase->nodes = memory_zalloc((erase->node_count + 1) * sizeof(*erase->nodes));
    for (size_t i = 0; i < erase->node_count; i++)
        erase->nodes[i].node_id = erase->session.nodes[i].node_id;
    return true;
}

/* ---- history ---- */

static uint64_t records_of(const struct erase *erase, const struct erase_node *node) {
    const uint64_t *counts = node->found.counts;
    if (!erase->waits_for_records) return 0;
    return counts[STORAGE_ERASE_RECORDS] + counts[STORAGE_ERASE_NOTED];
}

/* Without a retention history never goes, and live keys may always have locks. */
static uint64_t rows_to_wait_for(const struct erase *erase, const struct erase_node *node) {
    const uint64_t *counts = node->found.counts;
    uint64_t rows = records_of(erase, node);
    if (node->facts.retention_ms > 0) rows += counts[STORAGE_ERASE_HISTORY];
    if (counts[STORAGE_ERASE_LIVE] == 0) rows += counts[STORAGE_ERASE_LOCKS];
    return rows;
}

/* How long after the command began the node's rows should be gone. */
static uint64_t due_ms(const struct erase *erase, const struct erase_node *node) {
    const struct range_erasure_node *facts = &node->facts;
    uint64_t ms = 0;
    if (node->found.counts[STORAGE_ERASE_HISTORY] > 0) {
        const uint64_t newest_ts = min_u64(node->found.newest_ts, erase->ts);
        const uint64_t age_ms = (erase->ts - newest_ts) >> MVCC_TS_COUNTER_BITS;
        ms = facts->retention_ms + facts->retention_ms / LATENESS_DIVISOR;
        ms -= min_u64(ms, age_ms);
    }
    if (records_of(erase, node) == 0) return ms;
    return max_u64(ms, facts->request_window_ms + facts->request_window_ms / LATENESS_DIVISOR);
}

static void tell_wait(const struct erase *erase, uint64_t longest_ms) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    const struct control_reply reply = erase_holds(erase, holds);
    if (longest_ms > 0) {
        struct buf time = {0};
        const uint64_t unit_ms = longest_ms > 60000 ? 60000 : 1000;
        quantity_append_ms(&time, (longest_ms + unit_ms - 1) / unit_ms * unit_ms);
        admin_printf(stderr, "waiting up to %s for history to expire\n", buf_text(&time));
        buf_done(&time);
    }
    for (uint32_t i = 0; i < reply.hold_count; i++)
        if (erase_is_held_by(erase, &holds[i]))
            admin_printf(stderr, "waiting for the history hold %.*s\n", (int)holds[i].name.len,
                         (const char *)holds[i].name.data);
    for (size_t i = 0; i < erase->node_count; i++)
        if (erase->nodes[i].failure.len > 0)
            admin_printf(stderr, "waiting for %s\n", buf_text(&erase->nodes[i].failure));
}

/* The sum grows when a hold that is in the way moves on. */
static uint64_t sum_of_holds(const struct erase *erase) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    const struct control_reply reply = erase_holds(erase, holds);
    uint64_t sum = 0;
    for (uint32_t i = 0; i < reply.hold_count; i++)
        if (erase_is_held_by(erase, &holds[i])) sum += holds[i].ts >> MVCC_TS_COUNTER_BITS;
    return sum;
}

/* Returns what is left to wait for. */
static uint64_t search_nodes(struct erase *erase, uint64_t *ret_longest_ms) {
    uint64_t left = 0;
    erase_list(erase, false);
    for (size_t i = 0; i < erase->node_count; i++) {
        struct erase_node *node = &erase->nodes[i];
        node->searched = node->failure.len == 0 &&
                         erase_ask_engine(erase, node, RANGE_MAINTAIN_ERASE_SEARCH, &node->found);
        left += rows_to_wait_for(erase, node) + !node->searched;
        *ret_longest_ms = max_u64(*ret_longest_ms, due_ms(erase, node));
    }
    return left;
}

/* False: it has given up. */
static bool await_history(struct erase *erase) {
    struct erase_wait wait = {0};
    uint64_t holds_before = 0;
    for (bool first = true;; first = false) {
        uint64_t longest_ms = 0;
        const uint64_t left = search_nodes(erase, &longest_ms);
        if (left == 0 || erase->refused) return left == 0;
        /* Only the report needs them, and the last list will do while placement elects. */
        (void)!erase_ask_holds(erase);
        if (first) tell_wait(erase, longest_ms);
        const uint64_t holds = sum_of_holds(erase);
        if (holds != holds_before)
            wait.progress_us = max_u64(wait.progress_us, rpc_loop_now_us(erase->session.loop));
        holds_before = holds;
        wait.progress_us = max_u64(wait.progress_us, erase->began_us + longest_ms * 1000);
        if (!erase_wait_on(erase, &wait, left)) return false;
    }
}

/* ---- summaries and logs ---- */

/* Until every worker has tidied from now on, and no summary names the prefix. */
static bool tidy_workers(struct erase *erase) {
    struct erase_wait wait = {0};
    for (size_t i = 0; i < erase->node_count; i++)
        erase->nodes[i].tidy_since_us = 0;
    for (;;) {
        uint64_t left = erase_list(erase, true);
        for (size_t i = 0; i < erase->node_count; i++) {
            struct erase_node *node = &erase->nodes[i];
            if (node->failure.len > 0) continue;
            /* The clock of a machine that has restarted begins anew. */
            if (node->tidy_since_us == 0 || node->tidy_since_us > node->facts.now_us)
                node->tidy_since_us = node->facts.now_us;
            left += node->facts.summaries + (node->facts.tidied_us <= node->tidy_since_us);
        }
        if (left == 0) return true;
        if (!erase_wait_on(erase, &wait, left)) return false;
    }
}

/* Whether the range may have rows that the erasure is about. */
static bool is_concerned(const struct erase *erase, const struct range_descriptor *descriptor) {
    return range_erasure_overlaps(descriptor, erase->prefix) || descriptor->end.len == 0 ||
           txn_key_is_reserved(slice_from_buf(&descriptor->end));
}

static void count_log_left(struct erase *erase, uint64_t node_id) {
    for (size_t i = 0; i < erase->node_count; i++)
        erase->nodes[i].logs_left += erase->nodes[i].node_id == node_id;
}

/* 0: the range was born later. */
static uint64_t committed_index(const struct range_erasure_replicas *replicas, uint64_t range_id) {
    const struct range_erasure_replica *at = erase_find(replicas, range_id, 0);
    uint64_t index = 0;
    for (; at && at < replicas->items + replicas->count && at->descriptor.range_id == range_id;
         at++)
        index = max_u64(index, at->commit_index);
    return index;
}

/* Returns the entries that are still to be cut. A replica that is yet to be born counts as one,
 * since its snapshot may be an old one. */
static uint64_t entries_left(struct erase *erase, const struct range_erasure_replicas *before) {
    uint64_t left = 0;
    for (size_t i = 0; i < erase->node_count; i++)
        erase->nodes[i].logs_left = 0;
    for (size_t i = 0; i < erase->replicas.count; i++) {
        const struct range_erasure_replica *replica = &erase->replicas.items[i];
        const struct range_descriptor *descriptor = &replica->descriptor;
        const uint64_t index = committed_index(before, descriptor->range_id);
        if (replica->log_first_index <= index) {
            left += index + 1 - replica->log_first_index;
            count_log_left(erase, replica->node_id);
        }
        if (!is_concerned(erase, descriptor)) continue;
        for (uint32_t j = 0; j < descriptor->replica_count; j++) {
            const uint64_t node_id = descriptor->replicas[j].node_id;
            if (erase_find(&erase->replicas, descriptor->range_id, node_id)) continue;
            left++;
            count_log_left(erase, node_id);
        }
    }
    return left;
}

/* Of all ranges: a transaction's entries name its keys in other ranges too. */
static bool cut_logs(struct erase *erase) {
    struct range_erasure_replicas before = erase->replicas;
    struct erase_wait wait = {0};
    uint64_t left = 0;
    erase->replicas = (struct range_erasure_replicas){0};
    do {
        left = erase_list(erase, true);
        left += entries_left(erase, &before);
    } while (left > 0 && erase_wait_on(erase, &wait, left));
    range_erasure_replicas_done(&before);
    return left == 0;
}

/* A leader keeps its log for a node that is down, so no log is cut then. Shared logs still have the
 * entries that were cut, so the workers tidy once more. */
static bool tidy(struct erase *erase) {
    for (size_t i = 0; i < erase->node_count; i++)
        if (!erase->nodes[i].searched) return false;
    return tidy_workers(erase) && cut_logs(erase) && tidy_workers(erase);
}

/* ---- files ---- */

static uint64_t hash_ranges(const struct erase *erase) {
    struct buf bytes = {0};
    for (size_t i = 0; i < erase->replicas.count; i++) {
        const struct range_erasure_replica *replica = &erase->replicas.items[i];
        if (!is_concerned(erase, &replica->descriptor)) continue;
        encode_varint(&bytes, replica->node_id);
        range_descriptor_encode(&bytes, &replica->descriptor);
    }
    const uint64_t hash = checksum64(slice_from_buf(&bytes));
    buf_done(&bytes);
    return hash;
}

/* Rows that have gone since the search did so by log entries that may not be cut, so they still
 * count. Records go without one. */
static void take_purge(struct erase_node *node, const struct storage_erase_result *purge) {
    uint64_t *counts = node->found.counts;
    node->lagged = purge->counts[STORAGE_ERASE_LIVE] < counts[STORAGE_ERASE_LIVE] ||
                   purge->counts[STORAGE_ERASE_RESERVED] < counts[STORAGE_ERASE_RESERVED] ||
                   purge->counts[STORAGE_ERASE_HISTORY] > counts[STORAGE_ERASE_HISTORY];
    counts[STORAGE_ERASE_FORGETTABLE] = counts[STORAGE_ERASE_RECORDS] = 0;
    for (unsigned i = 0; i < STORAGE_ERASE_COUNTS; i++)
        counts[i] = max_u64(counts[i], purge->counts[i]);
    node->purged = true;
}

/* One node at a time, so that the other replicas of a range keep their disks. */
static void purge(struct erase *erase) {
    const uint64_t hash = hash_ranges(erase);
    for (size_t i = 0; i < erase->node_count && !erase->refused; i++) {
        struct erase_node *node = &erase->nodes[i];
        struct storage_erase_result result;
        if (!node->searched || node->failure.len > 0) continue;
        admin_printf(stderr, "rewriting the files of node %" PRIu64 "\n", node->node_id);
        if (!erase_ask_engine(erase, node, RANGE_MAINTAIN_ERASE_PURGE, &result)) return;
        take_purge(node, &result);
    }
    if (!erase->tidied) return;
    /* A replica that was added meanwhile may have come from a node that was not yet purged. */
    struct erase_wait wait = {0};
    size_t failures = erase_list(erase, false);
    while (failures > 0 && erase_wait_on(erase, &wait, failures))
        failures = erase_list(erase, false);
    erase->moved = failures == 0 && hash_ranges(erase) != hash;
}

/* While records or later writes remain, more rows expire during every pass. */
static bool has_missed_rows(const struct erase_node *node) {
    const uint64_t *counts = node->found.counts;
    return counts[STORAGE_ERASE_FORGETTABLE] > 0 &&
           counts[STORAGE_ERASE_RECORDS] + counts[STORAGE_ERASE_LATER] == 0;
}

/* Records that only the purge has found belong to a replica that has caught up since the search. */
static bool needs_another_pass(const struct erase *erase) {
    bool missed = false;
    for (size_t i = 0; i < erase->node_count; i++) {
        const struct erase_node *node = &erase->nodes[i];
        if (!node->purged) return false;
        missed |= node->lagged || has_missed_rows(node) || records_of(erase, node) > 0;
    }
    return erase->tidied && (erase->moved || missed);
}

static bool begin(struct erase *erase) {
    struct history_hold holds[HISTORY_HOLDS_MAX];
    if (!erase_ask_holds(erase)) return false;
    const struct control_facts facts = erase_holds(erase, holds).facts;
    erase->ts = facts.now_ts;
    erase->began_us = rpc_loop_now_us(erase->session.loop);
    buf_clear(&erase->session.error);
    return feature_check(FEATURE_ERASURES, facts.cluster_version, &erase->session.error) ==
           STATUS_OK;
}

bool erase_run(struct erase *erase) {
    if (!begin(erase)) return false;
    for (unsigned pass = 0; pass < PASSES_MAX; pass++) {
        if (!load_nodes(erase)) return false;
        erase->moved = false;
        const bool expired = await_history(erase);
        erase->tidied = tidy(erase);
        purge(erase);
        if (erase->refused) return false;
        if (!expired || !needs_another_pass(erase)) break;
    }
    return true;
}
