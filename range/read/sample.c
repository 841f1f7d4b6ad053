/* A scan that samples its span (storage/sample.h). The disk pool always reads it, since the sizes
 * of files are not known without the disk. It waits for no lock. */
#include "range/read/slow_read.h"

#include "base/memory.h"
#include "range/protocol/sample_row.h"
#include "storage/sample.h"

/* Both follow the steps of one read, so that the few keys of a simulation make many pieces. */
#define RUN_BYTES_PER_STEP 8U
#define READS_PER_SAMPLE 8U

_Static_assert(RANGE_SAMPLE_WHOLE == STORAGE_SAMPLE_WHOLE, "it is passed on as it is");

struct slow_sample {
    struct range_slow_read read;
    struct range_scan scan;
    struct range_sample_row last; /* what the reply's last row stands for */
    uint32_t row_cap;
    size_t bytes; /* of the reply's rows */
    uint64_t steps;
};

static void end_row(struct slow_sample *slow) {
    struct range_reply *reply = &slow->read.reply;
    if (reply->row_count == 0) return;
    struct buf value = {0};
    range_sample_row_encode(&value, slow->last);
    reply->rows[reply->row_count - 1].value = arena_copy(&slow->read.arena, slice_from_buf(&value));
    buf_done(&value);
}

/* False: the reply is full. */
static bool begin_row(struct slow_sample *slow, struct slice key) {
    struct range_reply *reply = &slow->read.reply;
    const uint32_t count = reply->row_count;
    const size_t bytes = RANGE_ROW_BYTES + key.len + RANGE_SAMPLE_ROW_BYTES_MAX;
    if (count == slow->scan.row_limit || (count > 0 && slow->bytes + bytes > slow->scan.byte_limit))
        return false;
    end_row(slow);
    if (count == slow->row_cap) {
        slow->row_cap = 2 * count + 1;
        struct range_row *rows =
            ARENA_NEW_ARRAY(&slow->read.arena, struct range_row, slow->row_cap);
        if (count > 0) memcpy(rows, reply->rows, count * sizeof(*rows));
        reply->rows = rows;
    }
    reply->rows[reply->row_count++] = (struct range_row){.key = arena_copy(&slow->read.arena, key)};
    slow->last = (struct range_sample_row){0};
    slow->bytes += bytes;
    return true;
}

/* Small pieces share a row. */
static bool take_piece(void *ctx, struct slice key, struct storage_sample_size size) {
    struct slow_sample *slow = ctx;
    const bool joins =
        slow->read.reply.row_count > 0 && slow->last.bytes + size.bytes <= slow->scan.sample_bytes;
    if (!joins && !begin_row(slow, key)) return false;
    slow->last.rows += size.rows;
    slow->last.bytes += size.bytes;
    return true;
}

static void run_sample(struct range_disk_read *base, uint32_t part) {
    struct slow_sample *slow = CONTAINER_OF(base, struct slow_sample, read.base);
    struct range_slow_read *read = &slow->read;
    const struct range_scan *scan = &slow->scan;
    const struct storage_sample sample = {.start = scan->start,
                                          .end = scan->end,
                                          .at = scan->at,
                                          .grain_bytes = scan->sample_bytes,
                                          .run_bytes = RUN_BYTES_PER_STEP * scan->steps_max,
                                          .steps_max = READS_PER_SAMPLE * scan->steps_max,
                                          .piece = take_piece,
                                          .ctx = slow};
    struct buf resume = {0};
    range_slow_read_require(read, "sample",
                            storage_sample(&read->reader, &sample, &resume, &slow->steps));
    end_row(slow);
    read->reply.more = resume.len > 0;
    read->reply.resume = arena_copy(&read->arena, slice_from_buf(&resume));
    buf_done(&resume);
    atomic_store(&base->bytes, read->arena.used_bytes);
}

static void send_sample(struct range_disk_read *base, struct range_replica *replica) {
    const struct slow_sample *slow = CONTAINER_OF(base, struct slow_sample, read.base);
    range_rows_count_page(range_worker_find(base->job.worker, base->range_id), &slow->scan,
                          &slow->read.reply, slow->steps);
    range_slow_read_reply(base, replica);
}

static void free_sample(struct range_disk_read *base) {
    struct slow_sample *slow = CONTAINER_OF(base, struct slow_sample, read.base);
    range_slow_read_done(&slow->read);
    memory_free(slow);
}

bool range_sample_scan(struct range_replica *replica, struct range_client *client,
                       const struct range_reply *reply, const struct range_scan *scan) {
    static const struct range_disk_read_type type = {run_sample, send_sample, free_sample};
    if (!range_slow_read_admit(replica->worker, client, reply->call_id)) return false;
    struct slow_sample *slow = MEMORY_NEW(struct slow_sample);
    arena_init(&slow->read.arena, RANGE_SLOW_READ_BLOCK_BYTES);
    slow->read.base.type = &type;
    slow->read.base.parts = 1;
    slow->read.reply = *reply;
    slow->scan = *scan;
    slow->scan.steps_max = range_read_steps_max(replica->worker); /* also beside writers */
    slow->scan.start = arena_copy(&slow->read.arena, scan->start);
    slow->scan.end = arena_copy(&slow->read.arena, scan->end);
    range_slow_read_submit(&slow->read, replica, client);
    return true;
}
