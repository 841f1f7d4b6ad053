/* In a run, each record follows its length, which has two bytes. */
#include "cmd/ledger/import/sorter.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/containers/arena.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/text/temporary.h"

#define CHUNK_BYTES 65536U
#define LENGTH_BYTES sizeof(uint16_t)

struct run {
    uint64_t start, end; /* in the file */
    uint64_t read_up_to; /* likewise */
    struct buf chunk;
    size_t taken;      /* of the chunk */
    struct slice head; /* its least record that has not been passed */
};

struct import_sorter {
    size_t memory_bytes;
    struct arena arena; /* of the records in memory */
    struct slice *records;
    size_t count, cap, next;
    bool is_sorted; /* the records in memory are */
    int fd;         /* -1: all records are in memory */
    uint64_t file_bytes;
    struct run *runs;
    size_t run_count, run_cap;
    struct run **heap; /* the runs that have a head, by their heads */
    size_t heap_count;
    bool has_returned; /* the head of the heap's first run */
};

struct import_sorter *import_sorter_new(size_t memory_bytes) {
    struct import_sorter *sorter = MEMORY_NEW(struct import_sorter);
    sorter->memory_bytes = memory_bytes;
    sorter->fd = -1;
    arena_init(&sorter->arena, 0);
    return sorter;
}

void import_sorter_free(struct import_sorter *sorter) {
    if (!sorter) return;
    for (size_t i = 0; i < sorter->run_count; i++)
        buf_done(&sorter->runs[i].chunk);
    if (sorter->fd >= 0) (void)close(sorter->fd); /* nobody needs it any more */
    arena_done(&sorter->arena);
    memory_free(sorter->records);
    memory_free(sorter->runs);
    memory_free((void *)sorter->heap);
    memory_free(sorter);
}

/* ---- writing ---- */

static int compare_records(const void *a, const void *b) {
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void sort_memory(struct import_sorter *sorter) {
    if (sorter->count > 1 && !sorter->is_sorted)
        qsort(sorter->records, sorter->count, sizeof(struct slice), compare_records);
    sorter->is_sorted = true;
}

static enum status write_run(struct import_sorter *sorter, struct buf *error) {
    enum status status = sorter->fd < 0 ? temporary_open(error, &sorter->fd) : STATUS_OK;
    const uint64_t start = sorter->file_bytes;
    struct buf chunk = {0};
    sort_memory(sorter);
    for (size_t i = 0; i < sorter->count && status == STATUS_OK; i++) {
        const uint16_t len = (uint16_t)sorter->records[i].len;
        buf_append(&chunk, slice_make(&len, LENGTH_BYTES));
        buf_append(&chunk, sorter->records[i]);
        if (chunk.len < CHUNK_BYTES && i + 1 < sorter->count) continue;
        status = temporary_append(sorter->fd, slice_from_buf(&chunk), error);
        sorter->file_bytes += chunk.len;
        buf_clear(&chunk);
    }
    buf_done(&chunk);
    MEMORY_RESERVE(sorter->runs, sorter->run_cap, sorter->run_count + 1);
    sorter->runs[sorter->run_count++] = (struct run){start, sorter->file_bytes};
    sorter->count = 0;
    arena_reset(&sorter->arena);
    return status;
}

enum status import_sorter_add(struct import_sorter *sorter, struct slice record,
                              struct buf *error) {
    ASSERT(record.len > 0 && record.len <= IMPORT_SORTER_RECORD_BYTES_MAX);
    MEMORY_RESERVE(sorter->records, sorter->cap, sorter->count + 1);
    sorter->records[sorter->count++] = arena_copy(&sorter->arena, record);
    sorter->is_sorted = false;
    const size_t used_bytes = sorter->arena.used_bytes + sorter->count * sizeof(struct slice);
    return used_bytes < sorter->memory_bytes ? STATUS_OK : write_run(sorter, error);
}

/* ---- reading ---- */

static bool take_head(struct run *run) {
    const size_t left = run->chunk.len - run->taken;
    uint16_t len;
    if (left < LENGTH_BYTES) return false;
    memcpy(&len, run->chunk.data + run->taken, LENGTH_BYTES);
    if (left < LENGTH_BYTES + len) return false;
    run->head = slice_make(run->chunk.data + run->taken + LENGTH_BYTES, len);
    run->taken += LENGTH_BYTES + len;
    return true;
}

/* NOT_FOUND: the run has ended. */
static enum status advance(int fd, struct run *run, struct buf *error) {
    if (take_head(run)) return STATUS_OK;
    const uint64_t at = run->read_up_to - (run->chunk.len - run->taken);
    const size_t len = min_u64(run->end - at, CHUNK_BYTES);
    if (len == 0) return STATUS_NOT_FOUND;
    run->chunk.len = run->taken = 0;
    buf_reserve(&run->chunk, len);
    const ssize_t got = pread(fd, run->chunk.data, len, (off_t)at);
    run->chunk.len = got > 0 ? (size_t)got : 0;
    run->read_up_to = at + run->chunk.len;
    if (take_head(run)) return STATUS_OK;
    buf_printf(error, "cannot read a temporary file: %s; set TMPDIR to another directory",
               got < 0 ? strerror(errno) : "it is cut off");
    return STATUS_IO;
}

static void sift_down(struct import_sorter *sorter, size_t at) {
    struct run **heap = sorter->heap;
    for (size_t child; (child = 2 * at + 1) < sorter->heap_count; at = child) {
        if (child + 1 < sorter->heap_count &&
            slice_compare(heap[child + 1]->head, heap[child]->head) < 0)
            child++;
        if (slice_compare(heap[at]->head, heap[child]->head) <= 0) return;
        struct run *greater = heap[at];
        heap[at] = heap[child];
        heap[child] = greater;
    }
}

enum status import_sorter_rewind(struct import_sorter *sorter, struct buf *error) {
    sorter->next = sorter->heap_count = 0;
    sorter->has_returned = false;
    if (sorter->fd < 0) {
        sort_memory(sorter);
        return STATUS_OK;
    }
    if (sorter->count > 0 && write_run(sorter, error) != STATUS_OK) return STATUS_IO;
    sorter->heap = (struct run **)memory_realloc((void *)sorter->heap,
                                                 sorter->run_count * sizeof(struct run *));
    for (size_t i = 0; i < sorter->run_count; i++) {
        struct run *run = &sorter->runs[i];
        run->read_up_to = run->start;
        run->chunk.len = run->taken = 0;
        if (advance(sorter->fd, run, error) != STATUS_OK) return STATUS_IO;
        sorter->heap[sorter->heap_count++] = run;
    }
    for (size_t i = sorter->heap_count / 2; i > 0; i--)
        sift_down(sorter, i - 1);
    return STATUS_OK;
}

enum status import_sorter_next(struct import_sorter *sorter, struct buf *error,
                               struct slice *ret_record) {
    if (sorter->next < sorter->count) {
        *ret_record = sorter->records[sorter->next++];
        return STATUS_OK;
    }
    if (sorter->has_returned) {
        const enum status status = advance(sorter->fd, sorter->heap[0], error);
        if (status == STATUS_IO) return status;
        if (status == STATUS_NOT_FOUND) sorter->heap[0] = sorter->heap[--sorter->heap_count];
        sift_down(sorter, 0);
    }
    sorter->has_returned = sorter->heap_count > 0;
    if (!sorter->has_returned) return STATUS_NOT_FOUND;
    *ret_record = sorter->heap[0]->head;
    return STATUS_OK;
}
