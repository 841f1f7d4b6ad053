/* Dead spans (txn/intervals/dead_spans.h) from a leader's own writes, so that the first scan behind
 * a large deletion need not walk over it.
 *
 * A command does not show what lies between its keys. So the worker reads that from the engine once
 * the round is written, when most of those rows are cached. It stops at the first live key, and its
 * steps are in proportion to the deletions. Scans find what it leaves out. */
#include "range/read/legs.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/disk/disk.h"
#include "txn/intervals/dead_spans.h"

#define STEPS_PER_KEY 4U /* its deletion, and a few older versions */
#define GAP_STEPS 64U    /* towards a neighbouring span */
#define ROUND_STEPS_MAX TXN_COMMAND_STEPS_MAX

/* A blind deletion has read nothing, and is to stay that cheap. */
static bool is_read_and_deleted(const struct txn_op *op) {
    return op->kind == TXN_OP_DELETE && !op->has_value;
}

void range_deletions_note(struct range_replica *replica, const struct txn_command *command) {
    struct range_worker_reads *reads = replica->worker->reads;
    if (command->op_count < 2 || command->part || reads->deletion_count == RANGE_DELETIONS_MAX)
        return;
    struct slice first = SLICE_EMPTY, last = SLICE_EMPTY;
    uint32_t keys = 0;
    for (const struct txn_op *op = command->ops; op < command->ops + command->op_count; op++) {
        if (!is_read_and_deleted(op)) continue;
        if (keys++ == 0 || slice_compare(op->key, first) < 0) first = op->key;
        if (slice_compare(op->key, last) > 0) last = op->key;
    }
    if (keys < max_u64(2, range_legs_keys_min(replica->worker))) return;
    reads->deletions[reads->deletion_count++] =
        (struct range_deletion){.range_id = range_replica_id(replica),
                                .keys = keys,
                                .first = buf_from_slice(first),
                                .last = buf_from_slice(last)};
}

/* ---- the walks over one deletion ---- */

struct walk {
    struct buf start, end;
    uint64_t steps_max;
};

/* Over its own keys, and over the gaps to the dead spans before and behind them. The walk over a
 * gap includes a deleted key, so the spans on both sides come to touch. */
struct walks {
    struct range_disk_read base;
    struct walk each[3];
    uint32_t count;
};

static void plan_walk(struct walks *walks, struct slice start, struct slice end, uint64_t steps) {
    if (end.len == 0) return;
    walks->each[walks->count++] = (struct walk){buf_from_slice(start), buf_from_slice(end), steps};
}

static struct walks *walks_new(const struct range_worker *worker,
                               const struct range_deletion *deletion, uint64_t steps) {
    const struct txn_dead_spans *dead = txn_apply_dead_spans(worker->apply.txn);
    const struct slice first = slice_from_buf(&deletion->first);
    const struct slice last = slice_from_buf(&deletion->last);
    struct walks *walks = MEMORY_NEW(struct walks);
    struct buf end = buf_from_slice(last);
    buf_append_byte(&end, 0);
    plan_walk(walks, first, slice_from_buf(&end), steps);
    buf_assign(&end, first);
    buf_append_byte(&end, 0);
    const struct slice before = txn_dead_spans_previous_end(dead, slice_from_buf(&end));
    if (before.len > 0) plan_walk(walks, before, slice_from_buf(&end), GAP_STEPS);
    plan_walk(walks, last, txn_dead_spans_next_start(dead, last), GAP_STEPS);
    buf_done(&end);
    return walks;
}

static void walks_free(struct range_disk_read *base) {
    struct walks *walks = CONTAINER_OF(base, struct walks, base);
    for (uint32_t i = 0; i < walks->count; i++) {
        buf_done(&walks->each[i].start);
        buf_done(&walks->each[i].end);
    }
    memory_free(walks);
}

static bool stop_at_row(void *ctx, struct slice key, const struct mvcc_version *version) {
    return false;
}

/* `dead` may be NULL; its context is the worker. */
static enum status run_walk(const struct walk *walk, struct storage_engine *engine,
                            mvcc_dead_span_fn *dead, struct range_worker *worker) {
    const struct mvcc_reader reader = {.engine = engine};
    struct mvcc_pace pace = {.steps_left = walk->steps_max, .dead = dead, .dead_ctx = worker};
    const enum status status =
        mvcc_scan_versions(&reader, slice_from_buf(&walk->start), slice_from_buf(&walk->end),
                           MVCC_TS_MAX, false, stop_at_row, NULL, &pace);
    buf_done(&pace.resume);
    return status;
}

static void add_span(void *ctx, const struct mvcc_dead_span *span) {
    struct range_worker *worker = ctx;
    txn_dead_spans_add(txn_apply_dead_spans(worker->apply.txn), span, range_legs_keys_min(worker));
}

static bool is_within(const struct walk *walk, const struct range_replica *replica) {
    const struct slice start = slice_from_buf(&replica->descriptor.start);
    const struct slice end = slice_from_buf(&replica->descriptor.end);
    return slice_compare(slice_from_buf(&walk->start), start) >= 0 &&
           (end.len == 0 || slice_compare(slice_from_buf(&walk->end), end) <= 0);
}

/* Between rounds. False: the engine has not cached all of it. */
static bool learn(struct range_worker *worker, uint64_t range_id, const struct walks *walks) {
    const struct range_replica *replica = range_worker_find(worker, range_id);
    if (!replica || replica->life != RANGE_ACTIVE) return true;
    for (const struct walk *walk = walks->each; walk < walks->each + walks->count; walk++) {
        if (!is_within(walk, replica)) continue;
        const enum status status = run_walk(walk, worker->store->cached, add_span, worker);
        if (status == STATUS_BUSY) return false;
        if (status != STATUS_OK) range_worker_fatal(worker, "scan", range_id, status);
    }
    return true;
}

/* ---- after a miss ---- */

/* The pool only fills the cache, since the keys may be written again while it reads. */
static void fill_cache(struct range_disk_read *base, uint32_t part) {
    const struct walks *walks = CONTAINER_OF(base, struct walks, base);
    struct range_worker *worker = base->job.worker;
    for (uint32_t i = 0; i < walks->count; i++) {
        const enum status status = run_walk(&walks->each[i], worker->store->engine, NULL, NULL);
        if (status != STATUS_OK) range_worker_fatal(worker, "scan", base->range_id, status);
    }
}

/* It counts as a whole read, so a turn makes one such attempt at most. */
static void learn_again(struct range_disk_read *base, struct range_replica *replica) {
    struct range_worker *worker = base->job.worker;
    if (worker->reads->steps >= range_read_steps_max(worker)) return;
    worker->reads->steps += range_read_steps_max(worker);
    /* After a second miss it is left to the scans. */
    (void)learn(worker, base->range_id, CONTAINER_OF(base, struct walks, base));
}

static void learn_take(struct range_worker *worker, uint64_t range_id, struct walks *walks) {
    static const struct range_disk_read_type type = {fill_cache, learn_again, walks_free};
    if (learn(worker, range_id, walks) || !range_disk_admits(worker)) {
        walks_free(&walks->base);
        return;
    }
    walks->base.type = &type;
    walks->base.parts = 1;
    range_disk_submit_for_client(worker, range_id, &walks->base);
}

void range_deletions_learn(struct range_worker *worker) {
    struct range_worker_reads *reads = worker->reads;
    uint64_t steps_left = ROUND_STEPS_MAX;
    for (uint32_t i = 0; i < reads->deletion_count; i++) {
        struct range_deletion *deletion = &reads->deletions[i];
        const uint64_t steps = min_u64((uint64_t)deletion->keys * STEPS_PER_KEY, steps_left);
        steps_left -= steps;
        if (steps > 0) learn_take(worker, deletion->range_id, walks_new(worker, deletion, steps));
        buf_done(&deletion->first);
        buf_done(&deletion->last);
    }
    reads->deletion_count = 0;
}
