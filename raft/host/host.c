#include "raft/host/host.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "raft/message_codec.h"
#include "storage/shared_log.h"

/* Of a stored entry, before its payload: the kind, and the term as a varint. */
#define HEAD_BYTES_MAX 11u

/* ---- life ---- */

void raft_host_init(struct raft_host *host, struct storage_engine *engine, uint64_t group,
                    const struct raft_log_id *applied, const struct raft_log_id *truncated) {
    *host = (struct raft_host){
        .log = {.engine = engine, .group = group, .first_index = 1},
        .applied = applied,
        .truncated = truncated,
    };
}

static void put_hard_state(struct raft_host *host, struct storage_batch *batch,
                           const struct raft_hard_state *hard_state, struct buf *scratch) {
    buf_clear(scratch);
    raft_encode_hard_state(scratch, hard_state);
    raft_log_put_state(&host->log, batch, RAFT_LOG_HARD_STATE, slice_from_buf(scratch));
    host->written = *hard_state;
}

void raft_host_put_birth(struct raft_host *host, struct storage_batch *batch,
                         const struct raft_hard_state *hard_state) {
    struct buf scratch = {0};
    raft_log_reset(&host->log, batch, host->truncated->index);
    put_hard_state(host, batch, hard_state, &scratch);
    buf_done(&scratch);
}

enum status raft_host_read_hard_state(const struct raft_host *host,
                                      struct raft_hard_state *ret_hard_state) {
    struct buf bytes = {0};
    enum status status = raft_log_get_state(&host->log, RAFT_LOG_HARD_STATE, &bytes);
    if (status == STATUS_OK)
        status = raft_decode_hard_state(slice_from_buf(&bytes), ret_hard_state);
    buf_done(&bytes);
    return status;
}

bool raft_host_consistent(const struct raft_host *host, const struct raft_hard_state *hard_state) {
    return host->log.first_index == host->truncated->index + 1 &&
           host->truncated->index <= host->applied->index &&
           host->applied->index <= host->log.last_index &&
           host->applied->term <= hard_state->term && hard_state->commit <= host->log.last_index;
}

struct raft_hard_state raft_host_start(struct raft_host *host,
                                       const struct raft_hard_state *hard_state) {
    ASSERT_CMP(host->log.first_index, ==, host->truncated->index + 1);
    struct raft_hard_state initial = *hard_state;
    if (initial.commit < host->applied->index) initial.commit = host->applied->index;
    host->written = initial;
    host->conf_entry = host->log.last_index; /* whether one is there is not known */
    return initial;
}

/* ---- the log as the core sees it ---- */

static uint64_t first_index(void *ctx) {
    return ((const struct raft_host *)ctx)->log.first_index;
}

static uint64_t last_index(void *ctx) {
    return ((const struct raft_host *)ctx)->log.last_index;
}

/* 0: only the entry itself tells. Terms never fall along a log. */
static uint64_t known_term(const struct raft_host *host, uint64_t index) {
    if (index == host->truncated->index) return host->truncated->term;
    if (index == host->applied->index) return host->applied->term;
    if (index < host->log.first_index) return 0;
    if (index < host->applied->index && host->truncated->term == host->applied->term)
        return host->applied->term;
    return index == host->run.previous.index ? host->run.previous.term : 0;
}

static enum status read_stored_term(const struct raft_log *log, uint64_t index,
                                    uint64_t *ret_term) {
    struct buf bytes = {0};
    enum status status = raft_log_get(log, index, &bytes);
    struct raft_entry entry = {0};
    if (status == STATUS_OK) status = raft_decode_entry(slice_from_buf(&bytes), index, &entry);
    buf_done(&bytes);
    if (status != STATUS_OK) return status;
    *ret_term = entry.id.term;
    payload_unref(entry.payload);
    return STATUS_OK;
}

static enum status read_term(void *ctx, uint64_t index, uint64_t *ret_term) {
    const struct raft_host *host = ctx;
    uint64_t term = known_term(host, index);
    if (term == 0 && index > 0) return read_stored_term(&host->log, index, ret_term);
    *ret_term = term;
    return STATUS_OK;
}

struct entry_reader {
    struct raft_entry *entries;
    uint32_t count;
    size_t bytes, bytes_max;
    enum status status;
};

static bool read_entry(void *ctx, uint64_t index, struct slice bytes) {
    struct entry_reader *reader = ctx;
    struct raft_entry entry;
    reader->status = raft_decode_entry(bytes, index, &entry);
    if (reader->status != STATUS_OK) return false;
    size_t len = payload_slice(entry.payload).len;
    if (reader->count > 0 && reader->bytes + len > reader->bytes_max) {
        payload_unref(entry.payload);
        return false;
    }
    reader->bytes += len;
    reader->entries[reader->count++] = entry;
    return true;
}

static enum status read_stored(const struct raft_log *log, uint64_t first, uint64_t last,
                               size_t max_bytes, struct raft_entry *ret_entries,
                               uint32_t *ret_count) {
    struct entry_reader reader = {.entries = ret_entries, .bytes_max = max_bytes};
    enum status status = raft_log_read(log, first, last, read_entry, &reader);
    if (status == STATUS_OK) status = reader.status;
    if (status != STATUS_OK) {
        for (uint32_t i = 0; i < reader.count; i++)
            payload_unref(reader.entries[i].payload);
        return status;
    }
    *ret_count = reader.count;
    return STATUS_OK;
}

static bool run_begins_at(const struct raft_host_run *run, uint64_t first) {
    return run->count > 0 && run->previous.index + 1 == first;
}

static enum status read_entries(void *ctx, uint64_t first, uint64_t last, size_t max_bytes,
                                struct raft_entry *ret_entries, uint32_t *ret_count) {
    const struct raft_host *host = ctx;
    if (!run_begins_at(&host->run, first))
        return read_stored(&host->log, first, last, max_bytes, ret_entries, ret_count);
    size_t bytes = 0;
    uint32_t count = 0;
    for (; count < host->run.count && first + count <= last; count++) {
        const struct raft_entry *entry = &host->run.entries[count];
        bytes += payload_slice(entry->payload).len;
        if (count > 0 && bytes > max_bytes) break;
        ret_entries[count] = *entry;
        ret_entries[count].payload = payload_ref(entry->payload);
    }
    *ret_count = count;
    return STATUS_OK;
}

struct raft_storage raft_host_storage(struct raft_host *host,
                                      enum status (*snapshot)(void *ctx, uint64_t to,
                                                              struct raft_snapshot *ret_snapshot)) {
    return (struct raft_storage){
        .ctx = host,
        .first_index = first_index,
        .last_index = last_index,
        .term = read_term,
        .entries = read_entries,
        .snapshot = snapshot,
    };
}

/* ---- runs ---- */

struct raft_host_run raft_host_run_make(const struct raft_host *host, uint64_t first, uint64_t last,
                                        size_t max_bytes) {
    return (struct raft_host_run){
        .previous = {.term = known_term(host, first - 1), .index = first - 1},
        .last = min_u64(last, raft_log_last_row(&host->log)), /* the rest is in memory */
        .bytes_max = max_bytes};
}

static bool lacks_term(const struct raft_host_run *run) {
    return run->previous.term == 0 && run->previous.index > 0;
}

/* Goes as far as read_entry: up to the first entry that does not fit. */
static bool pass_entry(void *ctx, uint64_t index, struct slice bytes) {
    struct raft_host_run *passed = ctx;
    passed->bytes += bytes.len > HEAD_BYTES_MAX ? bytes.len - HEAD_BYTES_MAX : 0;
    return passed->count++ == 0 || passed->bytes <= passed->bytes_max;
}

enum status raft_host_run_probe(const struct raft_host *host, const struct raft_host_run *run,
                                struct storage_engine *cached) {
    struct raft_log log = host->log;
    struct raft_host_run passed = *run;
    uint64_t first = run->previous.index + 1;
    log.engine = cached;
    enum status status = STATUS_OK;
    if (lacks_term(run)) status = read_stored_term(&log, first - 1, &passed.previous.term);
    if (status != STATUS_OK || run_begins_at(&host->run, first)) return status;
    return raft_log_read(&log, first, run->last, pass_entry, &passed);
}

enum status raft_host_run_read(struct raft_host_run *run, const struct raft_log *log) {
    uint64_t first = run->previous.index + 1;
    enum status status = STATUS_OK;
    if (lacks_term(run)) status = read_stored_term(log, first - 1, &run->previous.term);
    if (status != STATUS_OK || first > run->last) return status;
    run->entries = memory_alloc((run->last - first + 1) * sizeof(*run->entries));
    status = read_stored(log, first, run->last, run->bytes_max, run->entries, &run->count);
    for (uint32_t i = 0; i < run->count; i++)
        run->bytes += payload_slice(run->entries[i].payload).len;
    return status;
}

void raft_host_take_run(struct raft_host *host, struct raft_host_run *run) {
    raft_host_run_done(&host->run);
    host->run = *run;
    *run = (struct raft_host_run){0};
}

void raft_host_run_done(struct raft_host_run *run) {
    for (uint32_t i = 0; i < run->count; i++)
        payload_unref(run->entries[i].payload);
    memory_free(run->entries);
    *run = (struct raft_host_run){0};
}

/* ---- writing ---- */

static size_t put_entries(struct raft_host *host, struct storage_batch *batch,
                          const struct raft_ready *ready, struct buf *scratch) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < ready->entry_count; i++) {
        const struct raft_entry *entry = &ready->entries[i];
        ASSERT_CMP(entry->id.index, >, host->applied->index); /* H3 */
        buf_clear(scratch);
        raft_encode_entry(scratch, entry);
        if (host->log.tail.shared)
            shared_log_append(&host->log, entry->id.index, slice_from_buf(scratch));
        else
            raft_log_append(&host->log, batch, entry->id.index, slice_from_buf(scratch));
        bytes += scratch->len;
        if (entry->kind != RAFT_ENTRY_NORMAL) host->conf_entry = entry->id.index;
    }
    return bytes;
}

/* An entry that comes behind a committed change of the configuration must not be durable without
 * the knowledge of that commit: after a power cut that takes the unsynced effects of both, a
 * majority of the old configuration would elect and commit by itself, beside the new one (seed
 * 8004411 of the cluster simulator). */
static bool conf_commit_unwritten(const struct raft_host *host,
                                  const struct raft_hard_state *hard_state) {
    return host->conf_entry > host->written.commit && hard_state->commit > host->written.commit;
}

size_t raft_host_put_work(struct raft_host *host, struct storage_batch *batch,
                          const struct raft_ready *ready, struct buf *scratch) {
    const struct raft_hard_state *hard_state = &ready->hard_state;
    if (host->run.previous.term > 0 || host->run.entries) raft_host_run_done(&host->run);
    size_t bytes = put_entries(host, batch, ready, scratch); /* they may hold the change */
    bool promised =
        hard_state->term != host->written.term || hard_state->vote != host->written.vote;
    if (promised || (ready->entry_count > 0 && conf_commit_unwritten(host, hard_state))) {
        ASSERT_CMP(hard_state->term, >=, host->written.term);
        put_hard_state(host, batch, hard_state, scratch);
    }
    return bytes;
}

enum status raft_host_compact(struct raft_host *host, struct storage_batch *batch, uint64_t index,
                              struct raft_log_id *ret_truncated) {
    ASSERT_CMP(index, >=, host->log.first_index);
    /* The term of the last entry to go has to be known afterwards, and is not once it is gone. */
    struct raft_log_id truncated = {.index = index};
    enum status status = read_term(host, index, &truncated.term);
    if (status != STATUS_OK) return status;
    uint64_t count = index + 1 - host->log.first_index;
    uint64_t reached = raft_log_compact(&host->log, batch, index, (uint32_t)count);
    ASSERT_CMP(reached, ==, index);
    *ret_truncated = truncated;
    return STATUS_OK;
}
