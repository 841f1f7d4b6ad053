/* Deletes intervals of keys, for DeleteRange. An attempt (txn.c) scans them, and then writes one
 * delete for each key. This file measures the keys as they come, and handles the hard cases:
 *
 *   the keys                             so the deletion
 *   are many, or were just written       starts over behind a fence (fence.c), to avoid conflicts
 *   are too much work for one command    is cut into *parts*, which commit as one revision
 *   make more events than watchers hold  is refused, or goes in *portions* of one revision each */
#include <stdlib.h>

#include "base/memory.h"
#include "layers/etcd/event_size.h"
#include "layers/etcd/kv/job.h"
#include "router/limits.h"
#include "storage/mvcc.h"

/* An interval with so young a key is likely to be written again before the deletion commits. */
#define BUSY_MS 250U
#define TOO_MANY_EVENTS \
    "the events of this deletion, with their previous values, exceed the 64 MiB of one revision; "

/* A key is paid for twice, by the guard and by its deletion. */
_Static_assert(2 * (ETCD_PART_WEIGHT + 2 * TXN_TRACKED_VALUE_BYTES_MAX / TXN_STEP_BYTES) <
                   TXN_COMMAND_STEPS_MAX,
               "a part leaves room for the other operations of its Txn");

static uint32_t part_weight(const struct etcd_job *job) {
    return job->call.limits.part_weight > 0 ? job->call.limits.part_weight : ETCD_PART_WEIGHT;
}

/* ---- the scan ---- */

void etcd_deletion_begin(struct etcd_job *job, struct etcd_read *read) {
    job->attempt.deletion.intervals++;
    read->weighs = true;
    read->rows_max = SIZE_MAX;
}

/* The first key always fits, so that every portion makes progress. */
bool etcd_deletion_admit(struct etcd_job *job, const struct range_row *row) {
    struct etcd_deletion *deletion = &job->attempt.deletion;
    if (deletion->excess.len > 0) return false;
    size_t bytes_max = job->call.limits.event_bytes_max;
    if (bytes_max == 0) bytes_max = ROUTER_WATCH_TRANSACTION_BYTES_MAX;
    deletion->event_bytes += ETCD_DELETION_EVENT_BYTES + 2 * row->key.len + row->value.len;
    if (deletion->event_bytes <= bytes_max || deletion->count == 0) return true;
    deletion->excess = arena_copy(&job->attempt.arena, row->key);
    return false;
}

void etcd_deletion_weigh(struct etcd_job *job, const struct range_row *row, struct slice key) {
    struct etcd_deletion *deletion = &job->attempt.deletion;
    uint32_t weight = (uint32_t)(1 + (row->key.len + row->value.len) / TXN_STEP_BYTES);
    MEMORY_RESERVE(deletion->keys, deletion->cap, deletion->count + 1);
    deletion->keys[deletion->count++] = (struct etcd_weighed_key){key, weight};
    deletion->weight += weight;
    uint64_t age_ms = (job->attempt.snapshot - row->version) >> MVCC_TS_COUNTER_BITS;
    if (!job->has_tried_fence && (age_ms < BUSY_MS || deletion->weight > part_weight(job)))
        deletion->wants_fence = true;
}

/* ---- parts ---- */

static int compare_keys(const void *a, const void *b) {
    return slice_compare(((const struct etcd_weighed_key *)a)->key,
                         ((const struct etcd_weighed_key *)b)->key);
}

/* Begins a new part whenever one has reached `weight_max`. Intervals may overlap, and the deletes
 * of one key stay in one part. */
static void choose_cuts(struct etcd_attempt *attempt, uint32_t weight_max) {
    struct etcd_deletion *deletion = &attempt->deletion;
    struct etcd_weighed_key *keys = deletion->keys;
    if (deletion->intervals > 1) qsort(keys, deletion->count, sizeof(*keys), compare_keys);
    uint64_t weight = 0;
    deletion->cuts = ARENA_NEW_ARRAY(&attempt->arena, struct slice, deletion->weight / weight_max);
    for (uint32_t i = 0; i < deletion->count; i++) {
        if (i > 0 && weight >= weight_max && !slice_equal(keys[i].key, keys[i - 1].key)) {
            deletion->cuts[deletion->cut_count++] = keys[i].key;
            weight = 0;
        }
        weight += keys[i].weight;
    }
}

/* Splits the guards of intervals at the cuts, and counts the pieces. `ret_pieces` may be NULL. */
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
        return TOO_MANY_EVENTS
            "delete shorter intervals, or start the gateways with --etcd-delete-in-portions";
    if (job->txn != &job->bare.txn || attempt->steps->deletion->prev_kv)
        return TOO_MANY_EVENTS
            "only a DeleteRange outside a Txn and without prev_kv goes in portions";
    attempt->steps->read.span.end = attempt->deletion.rest = attempt->deletion.excess;
    attempt->deletion.excess = SLICE_EMPTY;
    return NULL;
}

bool etcd_deletion_next_portion(struct etcd_job *job) {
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
