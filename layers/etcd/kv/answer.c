#include "layers/etcd/kv/answer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/resources/reached.h"
#include "layers/etcd/kv/job.h"
#include "layers/etcd/kv/packed_row.h"
#include "layers/etcd/revision.h"

#define FRAME_BYTES 1024U       /* for what a Range answers besides its rows */
#define SHARED_VALUE_BYTES 512U /* a shorter value is cheaper to copy than to send as a part */
#define ROW_BYTES                                                                  \
    256U /* an unpacked row's message, its places in lists, and its packed numbers \
          */
#define ROW_HEAD_BYTES 4U /* a packed row's tag and length, at most */
#define BLOCK_BYTES (64U << 10)

/* ---- parts ---- */

void etcd_answer_done(struct etcd_answer *answer) {
    arena_done(&answer->parts.arena);
    answer_ticket_free(answer->parts.ticket);
    account_release(answer->pooled, ACCOUNT_ANSWERS, answer->pooled_bytes);
    account_unref(answer->pooled);
    memory_free(answer->parts.slices);
    memory_free(answer->values);
    *answer = (struct etcd_answer){0};
}

/* Each allocation is a block of its own, so that no space is left over. */
static uint8_t *allocate(struct etcd_answer *answer, size_t bytes) {
    answer->parts.arena.block_bytes = 1;
    return arena_alloc(&answer->parts.arena, bytes);
}

static void add_part(struct etcd_answer *answer, struct slice part) {
    struct etcd_parts *parts = &answer->parts;
    answer->packed_bytes += part.len;
    if (parts->count > 0) {
        struct slice *last = &parts->slices[parts->count - 1];
        if (last->data + last->len == part.data) {
            last->len += part.len;
            return;
        }
    }
    MEMORY_RESERVE(parts->slices, answer->part_cap, parts->count + 1);
    parts->slices[parts->count++] = part;
}

/* ---- limits ---- */

/* NULL: the call is not a Range. */
static const Etcdserverpb__RangeRequest *bare_range(const struct etcd_job *job) {
    bool is_range = job->call.request->descriptor == &etcdserverpb__range_request__descriptor;
    return is_range ? (const void *)job->call.request : NULL;
}

static size_t message_bytes_max(const struct etcd_job *job) {
    return job->call.answer_bytes_max > 0 ? job->call.answer_bytes_max : ETCD_ANSWER_BYTES_MAX;
}

static bool refuse(struct etcd_job *job, size_t bytes_max) {
    char text[256];
    const struct answer_sizes sizes = answer_room_sizes(job->call.account);
    bool by_memory = bytes_max == sizes.bytes_max || bytes_max == sizes.lane_bytes;
    (void)snprintf(text, sizeof(text), /* it fits */
                   "%s (%zu MiB); name fewer keys, or set a limit and sort only by key, without "
                   "filters",
                   by_memory ? "this gateway's --memory does not hold so many rows"
                             : "the answer exceeds the largest message of this port",
                   (bytes_max + FRAME_BYTES) >> 20);
    if (by_memory) limit_reached(LIMIT_ANSWER_MEMORY);
    etcd_job_fail(job, ETCD_RESOURCE_EXHAUSTED, text);
    return false;
}

/* After the commit it would be too late to refuse, and the values would be lost to the client. */
bool etcd_answer_admits_write(struct etcd_job *job) {
    size_t bytes = 0, bytes_max = message_bytes_max(job) - FRAME_BYTES;
    for (uint32_t i = 0; i < job->attempt.step_count; i++) {
        const struct etcd_step *step = &job->attempt.steps[i];
        if (!step->deletion || !step->deletion->prev_kv) continue;
        for (size_t row = 0; row < step->read.row_count; row++)
            bytes +=
                ROW_HEAD_BYTES + protobuf_c_message_get_packed_size(&step->read.rows[row]->base);
    }
    return bytes <= bytes_max || refuse(job, bytes_max);
}

/* Of an interval that is not empty. */
static bool lies_under(struct etcd_span span, struct slice prefix) {
    if (prefix.len == 0 || !slice_has_prefix(span.key, prefix) || etcd_span_is_open(span))
        return false;
    size_t last = prefix.len - 1;
    return slice_has_prefix(span.end, prefix) ||
           (span.end.len == prefix.len && memcmp(span.end.data, prefix.data, last) == 0 &&
            span.end.data[last] == prefix.data[last] + 1);
}

static bool may_shorten(const struct etcd_job *job) {
    const struct etcd_read *read = job->read;
    return read->packs && !read->reverse && bare_range(job)->limit > 0 &&
           lies_under(read->span, job->call.short_pages);
}

/* Unpacked rows may be more than their answer shows. A page that may be short has no need to exceed
 * the clients' share. */
static size_t held_bytes_max(const struct etcd_job *job) {
    const struct answer_sizes sizes = answer_room_sizes(job->call.account);
    size_t room_bytes = may_shorten(job) ? sizes.lane_bytes : sizes.bytes_max;
    return job->read->packs ? min_u64(room_bytes, message_bytes_max(job) - FRAME_BYTES)
                            : room_bytes;
}

/* ---- waiting for room ---- */

static bool has_room(struct etcd_job *job);

static void after_pause(void *ctx, bool gone) {
    struct etcd_job *job = ctx;
    if (gone)
        etcd_job_fail_router(job, ROUTER_UNAVAILABLE, SLICE_LITERAL("the call was cut off"));
    else if (has_room(job))
        job->answer.again(job);
}

static struct answer_ticket *ticket_of(struct etcd_job *job) {
    struct etcd_parts *parts = &job->answer.parts;
    if (!parts->ticket) parts->ticket = answer_ticket_new(job->call.account);
    return parts->ticket;
}

static void allow_more_time(struct etcd_job *job) {
    job->call.deadline_us = max_u64(job->call.deadline_us, job->call.large_deadline_us);
}

/* False: the job pauses, or has failed. Clients retry UNAVAILABLE, but not RESOURCE_EXHAUSTED. */
static bool has_room(struct etcd_job *job) {
    const struct etcd_caller *caller = &job->call.caller;
    uint64_t pause_us = 0;
    enum answer_turn turn = answer_ticket_grow(ticket_of(job), job->answer.wanted_bytes, &pause_us);
    if (turn == ANSWER_GRANTED) return true;
    uint64_t at_us = caller->io->now_us(caller->ctx) + pause_us;
    allow_more_time(job);
    if (turn == ANSWER_LINE_FULL)
        etcd_job_fail_router(job, ROUTER_UNAVAILABLE,
                             SLICE_LITERAL("too many reads wait for memory; retry after a pause"));
    else if (at_us >= job->call.deadline_us)
        etcd_job_fail_router(job, ROUTER_TIMEOUT, SLICE_EMPTY);
    else
        job->call.answers->pause(caller->ctx, at_us, after_pause, job);
    return false;
}

/* Two kinds of small answers need no turn. A write that is done gets one whatever the room. A Range
 * that has all its rows counts as an unread answer, also while it counts the keys behind them. The
 * router has found room for it in that pool, and holds other reads back while the pool is full. */
static bool passes(struct etcd_job *job, size_t bytes, bool is_last) {
    struct etcd_answer *answer = &job->answer;
    const struct answer_sizes sizes = answer_room_sizes(job->call.account);
    if (bytes > sizes.small_bytes) allow_more_time(job);
    if (bytes <= sizes.free_bytes) return true;
    if (bytes > sizes.small_bytes) return false;
    if (job->attempt.commit_ts > 0) {
        answer_ticket_finish(ticket_of(job), bytes);
        return true;
    }
    if (!is_last || !bare_range(job)) return false;
    ASSERT(!answer->pooled);
    answer->pooled = account_ref(job->call.account);
    account_recharge(answer->pooled, ACCOUNT_ANSWERS, &answer->pooled_bytes, bytes);
    return true;
}

/* ---- rows ---- */

void etcd_answer_plan(const struct etcd_job *job, struct etcd_read *read) {
    const Etcdserverpb__RangeRequest *range = bare_range(job);
    if (!range || read->span.end.len == 0 || range->count_only || !etcd_range_is_plain(range))
        return;
    read->packs = true;
    read->reverse = range->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    if (range->limit > 0) read->rows_max = (size_t)range->limit; /* the count shows any more */
}

static size_t cost_of(const struct etcd_read *read, const struct range_row *row) {
    if (row->version == 0) return 0;
    if (read->packs) return etcd_packed_row_bytes(row, read->keys_only);
    size_t value_bytes = read->keys_only ? 0 : row->value.len;
    return ROW_BYTES + 2 * row->key.len + value_bytes * (value_bytes < SHARED_VALUE_BYTES ? 2 : 1);
}

static void pack_rows(struct etcd_job *job, const struct range_row *rows, uint32_t count,
                      size_t bytes) {
    struct etcd_read *read = job->read;
    if (bytes == 0) return;
    uint8_t *start = allocate(&job->answer, bytes);
    uint8_t *at = start;
    for (uint32_t i = 0; i < count; i++) {
        if (rows[i].version == 0) continue;
        at = etcd_packed_row_write(at, &rows[i], read->keys_only, &read->last_key);
        read->row_count++;
        read->count++;
    }
    ASSERT_CMP((size_t)(at - start), ==, bytes);
    add_part(&job->answer, slice_make(start, bytes));
}

static struct slice copy_value(struct etcd_job *job, struct slice value) {
    struct etcd_answer *answer = &job->answer;
    if (value.len < SHARED_VALUE_BYTES) return arena_copy(&job->attempt.arena, value);
    uint8_t *copy = memcpy(allocate(answer, value.len), value.data, value.len);
    MEMORY_RESERVE(answer->values, answer->value_cap, answer->value_count + 1);
    answer->values[answer->value_count++] = (uintptr_t)copy;
    return slice_make(copy, value.len);
}

static void keep_row(struct etcd_job *job, const struct range_row *row) {
    struct etcd_read *read = job->read;
    struct arena *arena = &job->attempt.arena;
    if (read->weighs && !etcd_deletion_admit(job, row)) return;
    Etcdserverpb__KeyValue *kept = etcd_read_add(read, arena);
    read->last_key = read->span.end.len ? arena_copy(arena, row->key) : read->span.key;
    if (read->weighs) etcd_deletion_weigh(job, row, read->last_key);
    kept->key = etcd_bytes(read->last_key);
    if (!read->keys_only) kept->value = etcd_bytes(copy_value(job, row->value));
    kept->create_revision = etcd_revision_from_ts(row->meta.create_ts);
    kept->mod_revision = etcd_revision_from_ts(row->version);
    kept->version = (int64_t)row->meta.count;
    kept->lease = row->meta.lease;
    read->expires = row->meta.deadline_ms > 0;
}

/* The page ends before these rows. They, and the rest of the interval, are only counted. */
static void shorten(struct etcd_read *read, const struct range_row *rows, uint32_t count) {
    ASSERT_CMP(read->row_count, >, 0);
    read->rows_max = read->row_count;
    for (uint32_t i = 0; i < count; i++)
        read->count += rows[i].version > 0;
}

bool etcd_answer_keep(struct etcd_job *job, const struct router_reply *reply,
                      void (*again)(struct etcd_job *job)) {
    struct etcd_answer *answer = &job->answer;
    struct etcd_read *read = job->read;
    size_t bytes = answer->held_bytes;
    size_t bytes_max = held_bytes_max(job);
    uint32_t fitting = 0;
    for (; fitting < reply->row_count; fitting++) {
        size_t cost = cost_of(read, &reply->rows[fitting]);
        if (bytes + cost > bytes_max) break;
        bytes += cost;
    }
    bool is_short = fitting < reply->row_count;
    if (is_short && (bytes == 0 || !may_shorten(job))) return refuse(job, bytes_max);

    bool is_last =
        read->span.end.len == 0 || !reply->more || read->row_count + fitting >= read->rows_max;
    answer->wanted_bytes = bytes;
    answer->again = again;
    if (bytes > answer->held_bytes && !passes(job, bytes, is_last) && !has_room(job)) return false;

    if (read->packs) pack_rows(job, reply->rows, fitting, bytes - answer->held_bytes);
    for (uint32_t i = 0; !read->packs && i < fitting; i++)
        if (reply->rows[i].version > 0) keep_row(job, &reply->rows[i]);
    answer->held_bytes = bytes;
    if (is_short) shorten(read, reply->rows + fitting, reply->row_count - fitting);
    return true;
}

/* ---- sending ---- */

/* Turns what protobuf-c writes into parts. Values that the answer owns stay where they are. */
struct gatherer {
    ProtobufCBuffer base;
    struct etcd_answer *answer;
    size_t left_bytes; /* of the message */
    uint8_t *free;     /* the unused end of the last block of copies */
    size_t free_bytes;
};

static int compare_addresses(const void *a, const void *b) {
    uintptr_t left = *(const uintptr_t *)a;
    uintptr_t right = *(const uintptr_t *)b;
    return (left > right) - (left < right);
}

static bool owns(const struct etcd_answer *answer, struct slice bytes) {
    uintptr_t address = (uintptr_t)bytes.data;
    return bytes.len >= SHARED_VALUE_BYTES && answer->value_count > 0 &&
           bsearch(&address, answer->values, answer->value_count, sizeof(address),
                   compare_addresses);
}

static void gather(ProtobufCBuffer *buffer, size_t len, const uint8_t *data) {
    struct gatherer *gatherer = CONTAINER_OF(buffer, struct gatherer, base);
    if (len == 0) return;
    if (!owns(gatherer->answer, slice_make(data, len))) {
        if (len > gatherer->free_bytes) {
            gatherer->free_bytes = max_u64(len, min_u64(gatherer->left_bytes, BLOCK_BYTES));
            gatherer->free = allocate(gatherer->answer, gatherer->free_bytes);
        }
        data = memcpy(gatherer->free, data, len);
        gatherer->free += len;
        gatherer->free_bytes -= len;
    }
    gatherer->left_bytes -= len;
    add_part(gatherer->answer, slice_make(data, len));
}

/* Fields may come in any order, so the rest of a Range's answer follows its packed rows. A Txn may
 * answer more than it has read, by reading its own puts. */
bool etcd_answer_send(struct etcd_job *job, const ProtobufCMessage *response) {
    struct etcd_answer *answer = &job->answer;
    const struct etcd_caller *caller = &job->call.caller;
    const struct answer_sizes sizes = answer_room_sizes(job->call.account);
    bool has_rows = answer->held_bytes > ACCOUNT_SMALL_BYTES || answer->packed_bytes > 0;
    size_t bytes =
        has_rows || job->attempt.step_count > 2 ? protobuf_c_message_get_packed_size(response) : 0;
    if (answer->packed_bytes == 0 && bytes <= sizes.small_bytes) {
        caller->io->reply(caller->ctx, response);
        return true;
    }
    size_t bytes_max = min_u64(sizes.bytes_max, message_bytes_max(job));
    if (bytes > bytes_max) return refuse(job, bytes_max);
    uint64_t pause_us = 0; /* It is too late to wait. */
    if (bytes > sizes.lane_bytes &&
        answer_ticket_grow(ticket_of(job), bytes, &pause_us) != ANSWER_GRANTED)
        return refuse(job, sizes.lane_bytes);

    struct gatherer gatherer = {.base.append = gather, .answer = answer, .left_bytes = bytes};
    if (answer->value_count > 1)
        qsort(answer->values, answer->value_count, sizeof(uintptr_t), compare_addresses);
    size_t written = protobuf_c_message_pack_to_buffer(response, &gatherer.base);
    ASSERT_CMP(written, ==, bytes);

    struct etcd_parts *parts = &answer->parts;
    if (job->call.account && max_u64(parts->arena.used_bytes, bytes) > sizes.small_bytes) {
        answer_ticket_finish(ticket_of(job), parts->arena.used_bytes);
    } else {
        answer_ticket_free(parts->ticket);
        parts->ticket = NULL;
    }
    job->call.answers->reply(caller->ctx, parts);
    return true;
}
