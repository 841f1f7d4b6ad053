/* Deleting an interval in one revision, as far as a watcher can hold its events (README.md). */
#include <stdlib.h>

#include "base/memory.h"
#include "etcd/kv/job.h"
#include "router/limits.h"
#include "storage/mvcc.h"

/* What an event takes beyond its keys and its previous value, in a watcher or in a message. */
#define EVENT_BYTES 160U
/* An interval with so young a key is likely to be written again before the deletion commits. */
#define BUSY_MS 250U

_Static_assert(sizeof(struct range_event) + 32 <= EVENT_BYTES, "with its place in a heap");
/* A key is paid for twice, by the guard and by its deletion. */
_Static_assert(2 * (ETCD_PART_WEIGHT + 2 * TXN_TRACKED_VALUE_BYTES_MAX / TXN_STEP_BYTES) <
                   TXN_COMMAND_STEPS_MAX,
               "a part leaves room for the other operations of its Txn");

static uint32_t part_weight(const struct etcd_job *job) {
    return job->call.limits.part_weight > 0 ? job->call.limits.part_weight : ETCD_PART_WEIGHT;
}

static size_t event_bytes_max(const struct etcd_job *job) {
    size_t bytes = job->call.limits.event_bytes_max;
    return bytes > 0 ? bytes : ROUTER_WATCH_TRANSACTION_BYTES_MAX;
}

/* ---- the scan ---- */

void etcd_deletion_begin(struct etcd_job *job, struct etcd_read *read) {
    job->attempt.deletion.is_unweighed |= !router_has(job->call.caller.router, FEATURE_FENCES);
    if (job->attempt.deletion.is_unweighed) return;
    read->weighs = true;
    read->rows_max = SIZE_MAX;
}

static void note_weight(struct etcd_attempt *attempt, uint32_t weight) {
    struct etcd_deletion *deletion = &attempt->deletion;
    if (deletion->count == deletion->cap) {
        deletion->cap = 2 * deletion->cap + 16;
        uint32_t *weights = ARENA_NEW_ARRAY(&attempt->arena, uint32_t, deletion->cap);
        for (uint32_t i = 0; i < deletion->count; i++)
            weights[i] = deletion->weights[i];
        deletion->weights = weights;
    }
    deletion->weights[deletion->count++] = weight;
    deletion->weight += weight;
}

bool etcd_deletion_weigh(struct etcd_job *job, const struct range_row *row) {
    struct etcd_attempt *attempt = &job->attempt;
    struct etcd_deletion *deletion = &attempt->deletion;
    if (deletion->excess.len > 0) return false;
    deletion->event_bytes += EVENT_BYTES + 2 * row->key.len + row->value.len;
    if (deletion->event_bytes > event_bytes_max(job) && deletion->count > 0) {
        deletion->excess = arena_copy(&attempt->arena, row->key);
        return false;
    }
    note_weight(attempt, (uint32_t)(1 + (row->key.len + row->value.len) / TXN_STEP_BYTES));
    bool is_young = (attempt->snapshot - row->version) >> MVCC_TS_COUNTER_BITS < BUSY_MS;
    if (!job->has_tried_fence && (is_young || deletion->weight > part_weight(job)))
        deletion->wants_fence = true;
    return true;
}

/* ---- parts ---- */

struct weighed {
    struct slice key;
    uint32_t weight;
};

static int compare_weighed(const void *a, const void *b) {
    return slice_compare(((const struct weighed *)a)->key, ((const struct weighed *)b)->key);
}

/* The steps were read in their order, and so were weighed. The caller frees the array. */
static struct weighed *sort_keys(const struct etcd_attempt *attempt) {
    struct weighed *keys = memory_alloc(attempt->deletion.count * sizeof(*keys));
    uint32_t count = 0, intervals = 0;
    for (uint32_t i = 0; i < attempt->step_count; i++) {
        const struct etcd_read *read = &attempt->steps[i].read;
        if (!read->weighs) continue;
        intervals++;
        for (size_t row = 0; row < read->row_count; row++, count++)
            keys[count] = (struct weighed){etcd_slice(read->rows[row]->key),
                                           attempt->deletion.weights[count]};
    }
    ASSERT_CMP(count, ==, attempt->deletion.count);
    if (intervals > 1) qsort(keys, count, sizeof(*keys), compare_weighed);
    return keys;
}

static void choose_cuts(struct etcd_attempt *attempt, uint32_t weight_max) {
    struct etcd_deletion *deletion = &attempt->deletion;
    struct weighed *keys = sort_keys(attempt);
    uint64_t weight = 0;
    deletion->cuts = ARENA_NEW_ARRAY(&attempt->arena, struct slice, deletion->weight / weight_max);
    for (uint32_t i = 0; i < deletion->count; i++) {
        if (i > 0 && weight >= weight_max && !slice_equal(keys[i].key, keys[i - 1].key)) {
            deletion->cuts[deletion->cut_count++] = keys[i].key;
            weight = 0;
        }
        weight += keys[i].weight;
    }
    memory_free(keys);
}

/* Returns the number of pieces. With `ret_pieces` NULL, it only counts them. */
static uint32_t cut_guards(const struct etcd_deletion *deletion, const struct txn_command *command,
                           struct txn_guard *ret_pieces) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        struct txn_guard rest = command->guards[i];
        for (uint32_t at = 0; rest.end.len > 0 && at < deletion->cut_count; at++) {
            struct txn_guard piece = rest;
            piece.end = deletion->cuts[at];
            if (slice_compare(piece.end, rest.end) >= 0) break;
            if (slice_compare(piece.end, rest.key) <= 0) continue;
            if (ret_pieces) ret_pieces[count] = piece;
            count++;
            rest.key = piece.end;
        }
        if (ret_pieces) ret_pieces[count] = rest;
        count++;
    }
    return count;
}

bool etcd_deletion_cut(struct etcd_job *job, struct txn_command *command) {
    struct etcd_attempt *attempt = &job->attempt;
    ASSERT(!etcd_deletion_is_interrupted(&attempt->deletion)); /* It has all keys that it guards. */
    if (attempt->deletion.weight > part_weight(job)) choose_cuts(attempt, part_weight(job));
    if (attempt->deletion.cut_count == 0)
        return command->guard_count + command->op_count <= TXN_COMMAND_PARTS_MAX;
    uint32_t count = cut_guards(&attempt->deletion, command, NULL);
    if (count >= TXN_COMMAND_PARTS_MAX) return false;
    struct txn_guard *pieces = ARENA_NEW_ARRAY(&attempt->arena, struct txn_guard, count);
    command->guard_count = cut_guards(&attempt->deletion, command, pieces);
    command->guards = pieces;
    return true;
}

/* ---- portions ---- */

const char *etcd_deletion_take_portion(struct etcd_job *job) {
    struct etcd_attempt *attempt = &job->attempt;
    if (!job->call.limits.deletes_in_portions)
        return "the events of this deletion, with their previous values, exceed the 64 MiB of one "
               "revision; delete shorter intervals, or start the gateways with "
               "--etcd-delete-in-portions";
    if (job->txn != &job->bare.txn || attempt->steps->deletion->prev_kv)
        return "the events of this deletion, with their previous values, exceed the 64 MiB of one "
               "revision; only a DeleteRange outside a Txn and without prev_kv goes in portions";
    attempt->steps->read.span.end = attempt->deletion.rest = attempt->deletion.excess;
    attempt->deletion.excess = SLICE_EMPTY;
    return NULL;
}

bool etcd_deletion_pass_portion(struct etcd_job *job) {
    struct etcd_attempt *attempt = &job->attempt;
    struct etcd_portions *portions = &job->portions;
    if (attempt->commit_ts == 0 || attempt->deletion.rest.len == 0) return false;
    portions->deleted += attempt->steps->read.count;
    portions->rest = *(const Etcdserverpb__DeleteRangeRequest *)job->call.request;
    buf_assign(&portions->start, attempt->deletion.rest);
    portions->rest.key = etcd_bytes(slice_from_buf(&portions->start));
    job->bare.op.request_delete_range = &portions->rest;
    attempt->commit_ts = 0;
    etcd_fence_lower(job); /* Writers get their turn between two portions. */
    job->has_tried_fence = false;
    return true;
}
