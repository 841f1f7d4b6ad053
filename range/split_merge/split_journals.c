/* No range is made to begin in the head of a journal (txn/journal/entry.h), since its counter could
 * get no more entries. The next key tells whether a journal is there, or else the range's end. */
#include "base/log.h"
#include "base/memory.h"
#include "range/disk/disk.h"
#include "range/split_merge/internal.h"
#include "txn/journal/entry.h"

#define DELETED_KEYS_MAX 1000U /* that are passed on the way to it */

struct look {
    struct slice key, end;
    uint64_t ts;
    struct buf *refusal; /* NULL: the rows are only fetched */
    uint32_t deleted_keys;
    bool is_judged, is_in_head;
};

static void judge(struct look *look, struct slice next_key) {
    struct slice counter = txn_journal_counter_of(next_key);
    look->is_in_head =
        counter.len < next_key.len && txn_journal_is_cut(look->key, counter, look->ts);
    if (look->is_in_head && look->refusal)
        buf_printf(
            look->refusal,
            "no range can begin between %s and its journal; split at that key, or at an entry",
            log_key(counter));
}

static bool judge_next_key(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct look *look = ctx;
    judge(look, key);
    look->is_judged =
        look->is_in_head || newest->kind != MVCC_DELETE || ++look->deleted_keys == DELETED_KEYS_MAX;
    return !look->is_judged;
}

static enum status look_at(struct storage_engine *engine, struct look *look) {
    const struct mvcc_reader reader = {.engine = engine};
    enum status status = mvcc_each_newest(&reader, look->key, look->end, judge_next_key, look);
    if (status == STATUS_OK && !look->is_judged) judge(look, look->end);
    return status;
}

/* ---- bringing the rows into the engine's cache ---- */

struct warming {
    struct range_disk_read read;
    struct range_worker *worker;
    struct buf key, end;
};

static void warm(struct range_disk_read *read, uint32_t part) {
    struct warming *warming = CONTAINER_OF(read, struct warming, read);
    struct look look = {.key = slice_from_buf(&warming->key), .end = slice_from_buf(&warming->end)};
    enum status status = look_at(warming->worker->store->engine, &look);
    if (status != STATUS_OK)
        range_worker_fatal(warming->worker, "read for a split", read->range_id, status);
}

static void warmed(struct range_disk_read *read, struct range_replica *replica) {}

static void warming_free(struct range_disk_read *read) {
    struct warming *warming = CONTAINER_OF(read, struct warming, read);
    buf_done(&warming->key);
    buf_done(&warming->end);
    memory_free(warming);
}

static void begin_warming(struct range_replica *replica, const struct look *look) {
    static const struct range_disk_read_type type = {warm, warmed, warming_free};
    if (!range_disk_admits(replica->worker)) return;
    struct warming *warming = MEMORY_NEW(struct warming);
    *warming = (struct warming){
        .read = {.type = &type, .parts = 1, .bytes = look->key.len + look->end.len},
        .worker = replica->worker,
        .key = buf_from_slice(look->key),
        .end = buf_from_slice(look->end)};
    range_disk_submit_for_client(replica->worker, range_replica_id(replica), &warming->read);
}

enum status range_split_check_journals(struct range_replica *replica, struct slice key,
                                       struct buf *text) {
    struct look look = {.key = key,
                        .end = slice_from_buf(&replica->descriptor.end),
                        .ts = replica->applied.last_commit_ts + 1,
                        .refusal = text};
    if (!txn_journal_next_counter(key, look.ts, &(struct slice){0})) return STATUS_OK;
    if (look_at(replica->worker->store->cached, &look) == STATUS_OK)
        return look.is_in_head ? STATUS_INVALID : STATUS_OK;
    begin_warming(replica, &look);
    return STATUS_BUSY;
}
