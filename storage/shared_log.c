/* Records lie in segments of memory that never move, and are retired a segment at a time. A log is
 * listed at the segment of its first shared entry, or at an earlier one. */
#include "storage/shared_log.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "storage/shared_log_rows.h"

#define SEGMENTS 32U
#define RECORD_HEAD_BYTES_MAX 30U
/* A larger entry gains nothing: copying it costs as much as a row. */
#define ENTRY_BYTES_MAX (16U << 10)
/* Entries that leave are written twice. The log then stays out for so many entries, and so many for
 * each of those, so that little is wasted where logs cannot be cut in time. */
#define PAUSE_ENTRIES 16U
#define PAUSE_FACTOR 8U

struct segment {
    struct list_node link;
    struct list_node logs;
    uint64_t position;
    struct buf records;
    uint64_t *rows; /* their positions */
    uint32_t row_count, row_cap;
};

struct shared_log {
    struct storage_engine *engine;
    struct storage_batch *batch;   /* the owner's */
    struct storage_batch *at_once; /* written before a call returns */
    uint8_t id;
    size_t bytes_kept;
    struct list_node segments;     /* oldest first */
    uint64_t written, sealed, end; /* positions: in the engine, in the batch, in memory */
    uint64_t retired_end;          /* no row before this position is to stay */
    struct buf key;
};

static struct segment *segment_of(const struct list_node *node) {
    return CONTAINER_OF(node, struct segment, link);
}

static uint64_t segment_end(const struct segment *segment) {
    return segment->position + segment->records.len;
}

static void add_segment(struct shared_log *shared, size_t bytes) {
    struct segment *segment = MEMORY_NEW(struct segment);
    list_init(&segment->link);
    list_init(&segment->logs);
    segment->position = shared->end;
    buf_reserve(&segment->records, bytes);
    list_push_back(&shared->segments, &segment->link);
}

static void segment_free(struct segment *segment) {
    ASSERT(list_empty(&segment->logs));
    list_remove(&segment->link);
    buf_done(&segment->records);
    memory_free(segment->rows);
    memory_free(segment);
}

struct shared_log *shared_log_new(struct storage_engine *engine, uint8_t id,
                                  struct storage_batch *batch, size_t bytes) {
    struct shared_log *shared = MEMORY_NEW(struct shared_log);
    shared->engine = engine;
    shared->batch = batch;
    shared->at_once = storage_batch_new(engine);
    shared->id = id;
    shared->bytes_kept = bytes;
    list_init(&shared->segments);
    add_segment(shared, 0);
    return shared;
}

void shared_log_free(struct shared_log *shared) {
    LIST_FOR_EACH_SAFE (node, &shared->segments)
        segment_free(segment_of(node));
    storage_batch_free(shared->at_once);
    buf_done(&shared->key);
    memory_free(shared);
}

/* ---- keys; each is valid until the next ---- */

static struct slice row_key(struct shared_log *shared, uint64_t position) {
    buf_assign(&shared->key, SLICE_LITERAL(SHARED_LOG_ROWS_BEGIN));
    encode_u8(&shared->key, shared->id);
    encode_u64_be(&shared->key, position);
    return slice_from_buf(&shared->key);
}

static struct slice marker_key(struct shared_log *shared, const struct raft_log *log) {
    buf_assign(&shared->key, SLICE_LITERAL(SHARED_LOG_MARKERS_BEGIN));
    encode_u64_be(&shared->key, log->group);
    return slice_from_buf(&shared->key);
}

/* ---- appending ---- */

bool shared_log_fits(const struct shared_log *shared, size_t entry_bytes) {
    return entry_bytes < min_u64(ENTRY_BYTES_MAX, shared->bytes_kept / 4);
}

void shared_log_join(struct shared_log *shared, struct raft_log *log) {
    ASSERT(!log->tail.shared);
    struct buf marker = {0};
    encode_u8(&marker, SHARED_LOG_VERSION);
    encode_u8(&marker, shared->id);
    encode_u64(&marker, shared->end);
    storage_batch_put(shared->batch, STORAGE_RAFT, marker_key(shared, log),
                      slice_from_buf(&marker));
    buf_done(&marker);
    log->tail.shared = shared;
    list_init(&log->tail.in_segment);
    list_push_back(&segment_of(shared->segments.prev)->logs, &log->tail.in_segment);
}

void shared_log_seal(struct shared_log *shared) {
    if (shared->sealed == shared->end) return;
    struct segment *segment = segment_of(shared->segments.prev);
    struct slice row = slice_make(segment->records.data + (shared->sealed - segment->position),
                                  shared->end - shared->sealed);
    storage_batch_put(shared->batch, STORAGE_RAFT, row_key(shared, shared->sealed), row);
    MEMORY_RESERVE(segment->rows, segment->row_cap, segment->row_count + 1);
    segment->rows[segment->row_count++] = shared->sealed;
    shared->sealed = shared->end;
}

static struct segment *segment_with_room(struct shared_log *shared, size_t bytes) {
    const struct buf *records = &segment_of(shared->segments.prev)->records;
    if (records->cap - records->len < bytes) {
        shared_log_seal(shared);
        add_segment(shared, max_u64(bytes, shared->bytes_kept / SEGMENTS));
    }
    return segment_of(shared->segments.prev);
}

void shared_log_append(struct raft_log *log, uint64_t index, struct slice entry) {
    struct raft_log_tail *tail = &log->tail;
    struct shared_log *shared = tail->shared;
    ASSERT_CMP(index, ==, log->last_index + 1); /* S2 */
    ASSERT_CMP(tail->count, <, SHARED_LOG_ENTRIES_MAX);
    struct segment *segment = segment_with_room(shared, RECORD_HEAD_BYTES_MAX + entry.len);
    struct buf *records = &segment->records;
    const uint8_t *memory = records->data;
    encode_varint(records, log->group);
    encode_varint(records, index);
    encode_bytes(records, entry);
    ASSERT(records->data == memory);
    if (tail->count == 0) tail->first_position = shared->end;
    MEMORY_RESERVE(tail->entries, tail->cap, tail->count + 1);
    tail->entries[tail->count++] = (struct raft_log_shared_entry){
        .bytes = slice_make(memory + records->len - entry.len, entry.len), .position = shared->end};
    shared->end = segment_end(segment);
    log->last_index = index;
}

/* A follower hears of its leader's cut only with a later entry. The second half is for that. */
bool shared_log_wants_cut(const struct raft_log *log) {
    const struct raft_log_tail *tail = &log->tail;
    if (tail->count == 0) return false;
    return tail->count >= SHARED_LOG_ENTRIES_MAX / 4 ||
           tail->shared->end - tail->first_position >= tail->shared->bytes_kept / 2;
}

/* ---- leaving and retiring ---- */

/* What is written must stay readable, and what is not must not overtake the owner's batch. The
 * marker goes with the last entry. Returns the bytes of the entries. */
static size_t put_leave(struct shared_log *shared, struct raft_log *log) {
    const uint32_t count = log->tail.count;
    struct storage_batch *batch = shared->at_once;
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct raft_log_shared_entry *entry = &log->tail.entries[i];
        if (entry->position >= shared->written) batch = shared->batch;
        raft_log_put_row(log, batch, raft_log_last_row(log) + 1 + i, entry->bytes);
        bytes += entry->bytes.len;
    }
    storage_batch_delete(batch, STORAGE_RAFT, marker_key(shared, log));
    raft_log_done(log);
    log->tail.join_index = log->last_index + PAUSE_ENTRIES + (uint64_t)PAUSE_FACTOR * count;
    return bytes;
}

/* It needs no sync: if a crash takes it, all later writes go too, and the shared rows count. */
static enum status write_at_once(struct shared_log *shared) {
    if (storage_batch_count(shared->at_once) == 0) return STATUS_OK;
    enum status status = storage_write(shared->engine, shared->at_once, STORAGE_BUFFERED);
    storage_batch_clear(shared->at_once);
    return status;
}

enum status shared_log_leave(struct raft_log *log) {
    struct shared_log *shared = log->tail.shared;
    if (!shared) return STATUS_OK;
    (void)put_leave(shared, log); /* SHARED_LOG_ENTRIES_MAX bounds it */
    return write_at_once(shared);
}

/* Takes the first log off the segment. Returns the bytes that had to be written for it. */
static size_t release_log(struct shared_log *shared, struct segment *segment) {
    struct raft_log *log = CONTAINER_OF(segment->logs.next, struct raft_log, tail.in_segment);
    struct raft_log_tail *tail = &log->tail;
    if (tail->count == 0 || tail->first_position < segment_end(segment))
        return put_leave(shared, log);
    while (tail->first_position >= segment_end(segment))
        segment = segment_of(segment->link.next);
    list_remove(&tail->in_segment);
    list_push_back(&segment->logs, &tail->in_segment);
    return 0;
}

static void retire(struct shared_log *shared, struct segment *segment) {
    for (uint32_t i = 0; i < segment->row_count; i++)
        storage_batch_delete(shared->at_once, STORAGE_RAFT, row_key(shared, segment->rows[i]));
    segment_free(segment);
}

void shared_log_retire_all(struct shared_log *shared) {
    shared->retired_end = shared->end;
    if (segment_of(shared->segments.prev)->records.len == 0) return;
    shared_log_seal(shared);
    add_segment(shared, 0);
}

bool shared_log_is_retiring(const struct shared_log *shared) {
    return segment_of(shared->segments.next)->position < shared->retired_end;
}

/* When a follower is down, all logs have to leave at about the same time. That work is spread over
 * many calls, but outpaces the appends, so memory grows by a third at most. */
enum status shared_log_written(struct shared_log *shared) {
    ASSERT_CMP(shared->sealed, ==, shared->end);
    size_t bytes_max = shared->bytes_kept / SEGMENTS + 4 * (shared->end - shared->written);
    shared->written = shared->end;
    for (size_t bytes = 0; bytes < bytes_max;) {
        struct segment *oldest = segment_of(shared->segments.next);
        if (shared->end - segment_end(oldest) <= shared->bytes_kept &&
            !shared_log_is_retiring(shared))
            break;
        if (list_empty(&oldest->logs))
            retire(shared, oldest);
        else
            bytes += release_log(shared, oldest);
    }
    return write_at_once(shared);
}
