/* Refuses a split that would part a counter from the head of its journal (txn/journal/entry.h). An
 * add writes the counter and its new entry in one range, so the counter could get no more entries.
 *
 * The rule: a split key is refused if it lies in the head of a counter that has a journal. The
 * key's form does not tell whether a journal exists, so the check searches from the split key on:
 *
 * 1. A key among that counter's entries shows the journal, even if the key is deleted.
 * 2. Any other live key ends the search, and the split is allowed. Other deleted keys are passed
 *    over, but DELETED_KEYS_MAX of them end the search in the same way.
 * 3. If the range has no further key, its end stands for the next one, since an earlier split may
 *    have left all entries to the next range.
 *
 * The worker searches only the engine's cache. If rows are missing there, the answer is BUSY, and
 * the disk pool runs the same search. The next request takes that verdict if it misses too, since a
 * busy cache may never keep the rows for long enough. */
#include "base/codec.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/disk/disk.h"
#include "range/split_merge/internal.h"
#include "txn/journal/entry.h"

#define DELETED_KEYS_MAX 1000U
#define VERDICT_LIFE_US 2000000U /* a journal may begin at any time */

struct journal_search {
    struct slice split_key, range_end;
    uint64_t ts;           /* the least that the range's next add may have */
    uint32_t deleted_keys; /* that the search has passed */
    bool has_stopped;      /* before the range's end */
    size_t counter_bytes;  /* the result, as in struct range_split_verdict */
};

/* Refuses the split if `key` lies among the entries of a journal whose head has the split key. */
static void refuse_if_head_is_cut(struct journal_search *search, struct slice key) {
    const struct slice counter = txn_journal_counter_of(key);
    const bool is_among_entries = counter.len < key.len;
    if (!is_among_entries || !txn_journal_is_cut(search->split_key, counter, search->ts)) return;
    search->counter_bytes = counter.len;
}

/* Rules 1 and 2. True: the search goes on to the next key. */
static bool visit_key(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct journal_search *search = ctx;
    const bool is_deleted = newest->kind == MVCC_DELETE;
    refuse_if_head_is_cut(search, key);
    if (is_deleted) search->deleted_keys++;
    search->has_stopped =
        search->counter_bytes > 0 || !is_deleted || search->deleted_keys == DELETED_KEYS_MAX;
    return !search->has_stopped;
}

static enum status search_for_journal(struct storage_engine *engine,
                                      struct journal_search *search) {
    const struct mvcc_reader reader = {.engine = engine};
    enum status status =
        mvcc_each_newest(&reader, search->split_key, search->range_end, visit_key, search);
    if (status == STATUS_OK && !search->has_stopped)
        refuse_if_head_is_cut(search, search->range_end); /* rule 3 */
    return status;
}

static uint64_t id_of_search(struct slice split_key, struct slice range_end) {
    return checksum64_seeded(split_key, checksum64(range_end));
}

/* ---- the search of the disk pool ---- */

struct prefetch {
    struct range_disk_read read;
    struct range_worker *worker;
    struct buf split_key, range_end;
    uint64_t ts;
    size_t counter_bytes;
};

/* On a thread of the disk pool. */
static void prefetch_rows(struct range_disk_read *read, uint32_t part) {
    struct prefetch *prefetch = CONTAINER_OF(read, struct prefetch, read);
    struct journal_search search = {.split_key = slice_from_buf(&prefetch->split_key),
                                    .range_end = slice_from_buf(&prefetch->range_end),
                                    .ts = prefetch->ts};
    enum status status = search_for_journal(prefetch->worker->store->engine, &search);
    if (status != STATUS_OK)
        range_worker_fatal(prefetch->worker, "read for a split", read->range_id, status);
    prefetch->counter_bytes = search.counter_bytes;
}

/* Nobody waits: the split is asked for again. */
static void prefetch_finished(struct range_disk_read *read, struct range_replica *none) {
    const struct prefetch *prefetch = CONTAINER_OF(read, struct prefetch, read);
    struct range_replica *replica = range_worker_find(prefetch->worker, read->range_id);
    if (!replica) return;
    replica->splits->journal_verdict = (struct range_split_verdict){
        .search_id = id_of_search(slice_from_buf(&prefetch->split_key),
                                  slice_from_buf(&prefetch->range_end)),
        .until_us = replica->worker->now_us + VERDICT_LIFE_US,
        .counter_bytes = prefetch->counter_bytes};
}

static void prefetch_free(struct range_disk_read *read) {
    struct prefetch *prefetch = CONTAINER_OF(read, struct prefetch, read);
    buf_done(&prefetch->split_key);
    buf_done(&prefetch->range_end);
    memory_free(prefetch);
}

static void begin_prefetch(struct range_replica *replica, const struct journal_search *search) {
    static const struct range_disk_read_type type = {prefetch_rows, prefetch_finished,
                                                     prefetch_free};
    if (!range_disk_admits(replica->worker)) return;
    struct prefetch *prefetch = MEMORY_NEW(struct prefetch);
    *prefetch = (struct prefetch){
        .read = {.type = &type, .parts = 1, .bytes = search->split_key.len + search->range_end.len},
        .worker = replica->worker,
        .split_key = buf_from_slice(search->split_key),
        .range_end = buf_from_slice(search->range_end),
        .ts = search->ts};
    range_disk_submit_for_client(replica->worker, range_replica_id(replica), &prefetch->read);
}

/* ---- the check ---- */

/* Whether the key would lie in the head of one of its prefixes, if that prefix had a journal. */
static bool may_lie_in_head(struct slice key, uint64_t ts) {
    struct slice counter = {0};
    return txn_journal_next_counter(key, ts, &counter);
}

enum status range_split_check_journals(struct range_replica *replica, struct slice key,
                                       struct buf *text) {
    struct journal_search search = {.split_key = key,
                                    .range_end = slice_from_buf(&replica->descriptor.end),
                                    .ts = replica->applied.last_commit_ts + 1};
    if (!may_lie_in_head(key, search.ts)) return STATUS_OK;
    if (search_for_journal(replica->worker->store->cached, &search) != STATUS_OK) {
        const struct range_split_verdict *verdict = &replica->splits->journal_verdict;
        if (verdict->until_us <= replica->worker->now_us ||
            verdict->search_id != id_of_search(key, search.range_end)) {
            begin_prefetch(replica, &search);
            return STATUS_BUSY;
        }
        search.counter_bytes = verdict->counter_bytes;
    }
    if (search.counter_bytes == 0) return STATUS_OK;
    buf_printf(text,
               "no range can begin between %s and its journal; split at that key, or at an entry",
               log_key(slice_make(key.data, min_u64(search.counter_bytes, key.len))));
    return STATUS_INVALID;
}
