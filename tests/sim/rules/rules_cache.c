/* Whatever a round takes from the cache of newest versions, from its pins or from the read of an
 * account is what the engine holds at that moment. So is a guard's verdict that memory has given,
 * what a worker remembers of deleted keys, and what a leader's table would tell a read. */
#include <inttypes.h>

#include "range/read/permit.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/sim/rules/rules.h"
#include "txn/intervals/dead_spans.h"
#include "txn/journal/entry.h"
#include "txn/newest_cache.h"

#define RULE "a cache hit is what the engine holds"
#define UNCHANGED_RULE "what memory calls unchanged has no newer version"
#define TABLE_RULE "a leader's table is what its engine holds"
#define DEAD_RULE "a dead span hides no write"

/* Of the first row in [start, end). 0: there is none. */
static uint64_t peek(const struct sim_node *node, struct slice start, struct slice end,
                     struct buf *ret_user_key, struct buf *ret_row) {
    struct buf begin = {0};
    struct buf limit = {0};
    struct buf key = {0};
    uint64_t commit_ts = 0;
    mvcc_span_bounds(STORAGE_DATA, start, end, &begin, &limit);
    const struct storage_span span = {STORAGE_DATA, slice_from_buf(&begin), slice_from_buf(&limit)};
    if (sim_rules_peek(node, &span, MVCC_TS_MAX, &key, ret_row))
        ASSERT(mvcc_decode_version_key(slice_from_buf(&key), ret_user_key, &commit_ts) ==
               STATUS_OK);
    buf_done(&begin);
    buf_done(&limit);
    buf_done(&key);
    return commit_ts;
}

static bool is_newest(const struct sim_node *node, struct slice key,
                      const struct txn_cached *cached) {
    struct buf found = {0};
    struct buf row = {0};
    uint64_t commit_ts = peek(node, key, SLICE_EMPTY, &found, &row);
    if (!slice_equal(slice_from_buf(&found), key)) commit_ts = 0;
    bool is_same = commit_ts == cached->commit_ts;
    if (is_same && commit_ts > 0) {
        struct decoder in = decoder_make(slice_from_buf(&row));
        const bool is_plain = decode_u8(&in) == MVCC_PUT;
        const bool has_note = mvcc_row_has_note(slice_from_buf(&row));
        if (has_note) (void)decode_bytes(&in); /* the cache keeps no note */
        is_same =
            (is_plain || has_note) && slice_equal(slice_make(in.at, decoder_left(&in)),
                                                  slice_make(cached->value, cached->value_len));
    }
    buf_done(&found);
    buf_done(&row);
    return is_same;
}

static bool head_is_clear(const struct sim_node *node, struct slice counter, uint64_t ts) {
    struct arena arena = {.block_bytes = TXN_KEY_BYTES_MAX};
    const struct txn_journal_head head = txn_journal_head(&arena, counter, ts);
    struct buf from = buf_from_slice(head.start);
    struct buf row = {0};
    bool is_clear = true;
    while (is_clear && peek(node, slice_from_buf(&from), head.end, &from, &row) > 0) {
        is_clear = mvcc_row_is_deletion(slice_from_buf(&row));
        buf_append_byte(&from, 0);
    }
    buf_done(&from);
    buf_done(&row);
    arena_done(&arena);
    return is_clear;
}

static void audit_cached(void *ctx, const struct txn_span *span, uint64_t ts, struct slice key,
                         const struct txn_cached *cached) {
    const struct sim_node *node = ctx;
    if (!is_newest(node, key, cached))
        sim_broken(node->host.sim, RULE, "node %u has a stale version %" PRIu64, node->host.number,
                   cached->commit_ts);
    if (cached->head_is_clear && !txn_journal_is_cut(span->end, key, ts) &&
        !head_is_clear(node, key, ts))
        sim_broken(node->host.sim, RULE, "node %u overlooks a key in a journal's head",
                   node->host.number);
}

static void audit_unchanged(void *ctx, const struct txn_guard *guard) {
    const struct sim_node *node = ctx;
    struct buf from = buf_from_slice(guard->key);
    struct buf end = buf_from_slice(guard->end.len > 0 ? guard->end : guard->key);
    struct buf row = {0};
    uint64_t commit_ts;
    if (guard->end.len == 0) buf_append_byte(&end, 0);
    while ((commit_ts = peek(node, slice_from_buf(&from), slice_from_buf(&end), &from, &row)) > 0) {
        if (commit_ts > guard->version)
            sim_broken(node->host.sim, UNCHANGED_RULE,
                       "node %u overlooks version %" PRIu64 " for a guard of %" PRIu64,
                       node->host.number, commit_ts, guard->version);
        buf_append_byte(&from, 0);
    }
    buf_done(&from);
    buf_done(&end);
    buf_done(&row);
}

void sim_rules_watch_cache(struct sim_node *node) {
    static const struct txn_audit audit = {.cached = audit_cached, .unchanged = audit_unchanged};
    for (uint32_t i = 0; i < range_store_worker_count(node->store); i++)
        txn_apply_set_audit(range_store_worker(node->store, i)->apply.txn, &audit, node);
}

/* This changes only which span would be evicted first, and no simulation has that many. */
static bool is_skipped(struct txn_dead_spans *dead, struct slice key, uint64_t ts) {
    return !slice_equal(txn_dead_spans_skip(dead, key, ts), key);
}

static void check_dead_spans(const struct sim_node *node, const struct range_replica *replica,
                             struct txn_dead_spans *dead) {
    const struct slice end = slice_from_buf(&replica->descriptor.end);
    struct buf from = buf_from_slice(slice_from_buf(&replica->descriptor.start));
    struct buf row = {0};
    while (end.len == 0 || slice_compare(slice_from_buf(&from), end) < 0) {
        const uint64_t commit_ts = peek(node, slice_from_buf(&from), end, &from, &row);
        if (commit_ts == 0) break;
        const struct slice key = slice_from_buf(&from);
        if (!is_skipped(dead, key, MVCC_TS_MAX)) {
            const struct slice next = txn_dead_spans_next_start(dead, key);
            if (next.len == 0) break;
            buf_assign(&from, next);
            continue;
        }
        if (!mvcc_row_is_deletion(slice_from_buf(&row)) || is_skipped(dead, key, commit_ts - 1))
            sim_broken(node->host.sim, DEAD_RULE,
                       "node %u would skip version %" PRIu64 " in range %" PRIu64,
                       node->host.number, commit_ts, range_replica_id(replica));
        buf_append_byte(&from, 0);
    }
    buf_done(&from);
    buf_done(&row);
}

void sim_rules_dead_spans(const struct sim_node *node, const struct range_worker *worker) {
    struct txn_dead_spans *dead = txn_apply_dead_spans(worker->apply.txn);
    if (dead->count == 0) return;
    LIST_FOR_EACH (link, &worker->all) {
        const struct range_replica *replica = CONTAINER_OF(link, struct range_replica, in_all);
        /* A held replica may have the rows of an import that it has yet to apply. */
        if (replica->life == RANGE_ACTIVE && !replica->apply.held)
            check_dead_spans(node, replica, dead);
    }
}

/* ---- the leaders' tables ---- */

/* Whether no key of [start, end) has had a value since `ts`. */
static bool is_empty_since(const struct sim_node *node, struct slice start, struct slice end,
                           uint64_t ts) {
    struct buf from = buf_from_slice(start);
    struct buf row = {0};
    bool is_empty = true;
    while (is_empty && slice_compare(slice_from_buf(&from), end) < 0) {
        const uint64_t commit_ts = peek(node, slice_from_buf(&from), end, &from, &row);
        if (commit_ts == 0) break;
        /* Deletions of what is absent may follow each other, so any older version will do. */
        is_empty = mvcc_row_is_deletion(slice_from_buf(&row)) &&
                   (commit_ts <= ts || !sim_rules_had_value(node, slice_from_buf(&from), ts));
        buf_append_byte(&from, 0);
    }
    buf_done(&from);
    buf_done(&row);
    return is_empty;
}

static bool holds_value(const struct sim_node *node, const struct range_table_entry *entry,
                        struct slice behind) {
    struct buf found = {0};
    struct buf row = {0};
    struct mvcc_version version = {0};
    const uint64_t commit_ts = peek(node, range_table_key(entry), behind, &found, &row);
    if (commit_ts > 0) ASSERT(mvcc_decode_row(slice_from_buf(&row), &version) == STATUS_OK);
    const struct mvcc_meta meta = mvcc_meta_resolve(version.meta, commit_ts);
    const bool is_same =
        commit_ts == entry->ts && version.kind == MVCC_PUT &&
        slice_equal(version.value, slice_make(entry->bytes + entry->key_len, entry->value_len)) &&
        memcmp(&meta, &entry->meta, sizeof(meta)) == 0;
    buf_done(&found);
    buf_done(&row);
    return is_same;
}

static void check_entry(const struct sim_node *node, const struct range_table_entry *entry) {
    const struct slice key = range_table_key(entry);
    const struct range_table_entry *next = range_table_entry_of(tree_next(&entry->node));
    struct buf behind = buf_from_slice(key);
    buf_append_byte(&behind, 0);
    const char *wrong = NULL;
    if (entry->kind == RANGE_TABLE_VALUE && !holds_value(node, entry, slice_from_buf(&behind)))
        wrong = "row";
    else if (entry->kind == RANGE_TABLE_ABSENT &&
             !is_empty_since(node, key, slice_from_buf(&behind), entry->ts))
        wrong = "absent key";
    else if (entry->gap_ts > 0 && (!next || !is_empty_since(node, slice_from_buf(&behind),
                                                            range_table_key(next), entry->gap_ts)))
        wrong = "gap";
    buf_done(&behind);
    if (wrong)
        sim_broken(node->host.sim, TABLE_RULE, "node %u has a stale %s, at version %" PRIu64,
                   node->host.number, wrong, entry->ts);
}

void sim_rules_table_hits(const struct sim_node *node, const struct range_request *request) {
    const struct range_replica *replica = sim_replica_on(node, request->range_id);
    const struct range_permit *permit = replica ? replica->reads->permit : NULL;
    /* A held replica may have the rows of an import that it has yet to apply. */
    if (!permit || replica->apply.held) return;
    const struct range_table *table = &permit->table;
    for (uint32_t i = 0; request->kind == RANGE_GET && i < request->key_count; i++) {
        const struct range_table_entry *floor = range_table_floor(table, request->keys[i]);
        if (floor) check_entry(node, floor);
    }
    if (request->kind != RANGE_SCAN) return;
    const struct range_table_entry *entry = range_table_floor(table, request->start);
    if (!entry) entry = range_table_entry_of(tree_first(&table->entries));
    for (; entry &&
           (request->end.len == 0 || slice_compare(range_table_key(entry), request->end) < 0);
         entry = range_table_entry_of(tree_next(&entry->node)))
        check_entry(node, entry);
}
