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
 * the disk pool runs the same search to fetch them for the next request. */
#include "base/log.h"
#include "base/memory.h"
#include "range/disk/disk.h"
#include "range/split_merge/internal.h"
#include "txn/journal/entry.h"

#define DELETED_KEYS_MAX 1000U

struct journal_search {
    struct slice split_key, range_end;
    uint64_t ts;           /* the least that the range's next add may have */
    struct buf *refusal;   /* gets the reason; NULL: the rows are only fetched */
    uint32_t deleted_keys; /* that the search has passed */
    bool has_stopped;      /* before the range's end */
    bool cuts_head;        /* the result: the split must be refused */
};

/* Refuses the split if `key` lies among the entries of a journal whose head has the split key. */
static void refuse_if_head_is_cut(struct journal_search *search, struct slice key) {
    const struct slice counter = txn_journal_counter_of(key);
    const bool is_among_entries = counter.len < key.len;
    if (!is_among_entries || !txn_journal_is_cut(search->split_key, counter, search->ts)) return;
    search->cuts_head = true;
    if (search->refusal)
        buf_printf(
            search->refusal,
            "no range can begin between %s and its journal; split at that key, or at an entry",
            log_key(counter));
}

/* Rules 1 and 2. True: the search goes on to the next key. */
static bool visit_key(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct journal_search *search = ctx;
    const bool is_deleted = newest->kind == MVCC_DELETE;
    refuse_if_head_is_cut(search, key);
    if (is_deleted) search->deleted_keys++;
    search->has_stopped =
        search->cuts_head || !is_deleted || search->deleted_keys == DELETED_KEYS_MAX;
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

/* ---- bringing the rows into the engine's cache ---- */

struct prefetch {
    struct range_disk_read read;
    struct range_worker *worker;
    struct buf split_key, range_end;
};

/* On a thread of the disk pool. */
static void prefetch_rows(struct range_disk_read *read, uint32_t part) {
    struct prefetch *prefetch = CONTAINER_OF(read, struct prefetch, read);
    struct journal_search search = {.split_key = slice_from_buf(&prefetch->split_key),
                                    .range_end = slice_from_buf(&prefetch->range_end)};
    enum status status = search_for_journal(prefetch->worker->store->engine, &search);
    if (status != STATUS_OK)
        range_worker_fatal(prefetch->worker, "read for a split", read->range_id, status);
}

static void prefetch_finished(struct range_disk_read *read, struct range_replica *replica) {
    /* Nobody waits: the split is asked for again. */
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
        .range_end = buf_from_slice(search->range_end)};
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
                                    .ts = replica->applied.last_commit_ts + 1,
                                    .refusal = text};
    if (!may_lie_in_head(key, search.ts)) return STATUS_OK;
    if (search_for_journal(replica->worker->store->cached, &search) == STATUS_OK)
        return search.cuts_head ? STATUS_INVALID : STATUS_OK;
    begin_prefetch(replica, &search);
    return STATUS_BUSY;
}
