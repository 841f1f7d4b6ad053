#include "range/read/legs.h"

#include "txn/intervals/dead_spans.h"

static struct txn_dead_spans *dead_spans_of(const struct range_replica *replica) {
    return txn_apply_dead_spans(replica->worker->apply.txn);
}

static bool is_before(struct slice key, struct slice end) {
    return end.len == 0 || slice_compare(key, end) < 0;
}

static void plan_forward(struct txn_dead_spans *dead, const struct range_scan *scan,
                         struct range_legs *legs) {
    for (struct slice start = scan->start;;) {
        start = txn_dead_spans_skip(dead, start, scan->at);
        if (!is_before(start, scan->end)) return;
        const struct slice end = txn_dead_spans_next_start(dead, start);
        struct range_leg *leg = &legs->legs[legs->count++];
        *leg = (struct range_leg){arena_copy(legs->arena, start), scan->end};
        if (legs->count == RANGE_LEGS_MAX || end.len == 0 || !is_before(end, scan->end)) return;
        start = leg->end = arena_copy(legs->arena, end);
    }
}

static void plan_backward(struct txn_dead_spans *dead, const struct range_scan *scan,
                          struct range_legs *legs) {
    for (struct slice end = scan->end;;) {
        if (end.len > 0) {
            end = txn_dead_spans_skip_back(dead, end, scan->at);
            if (slice_compare(end, scan->start) <= 0) return;
        }
        const struct slice start = txn_dead_spans_previous_end(dead, end);
        struct range_leg *leg = &legs->legs[legs->count++];
        *leg = (struct range_leg){scan->start, arena_copy(legs->arena, end)};
        if (legs->count == RANGE_LEGS_MAX || slice_compare(start, scan->start) <= 0) return;
        end = leg->start = arena_copy(legs->arena, start);
    }
}

/* It shrinks with the pages, so that the few keys of a simulation make spans too. */
uint64_t range_legs_keys_min(const struct range_worker *worker) {
    return TXN_DEAD_SPAN_KEYS_MIN * range_read_steps_max(worker) / RANGE_READ_STEPS_MAX;
}

void range_legs_plan(const struct range_replica *replica, const struct range_scan *scan,
                     struct arena *arena, struct range_legs *ret_legs) {
    struct txn_dead_spans *dead = dead_spans_of(replica);
    *ret_legs = (struct range_legs){.keys_min = range_legs_keys_min(replica->worker),
                                    .arena = arena,
                                    .basis = {.range_id = range_replica_id(replica),
                                              .replica_id = replica->replica_id,
                                              .applied_index = replica->applied.applied.index,
                                              .last_commit_ts = replica->applied.last_commit_ts},
                                    .clears = dead->clears};
    if (scan->reverse)
        plan_backward(dead, scan, ret_legs);
    else
        plan_forward(dead, scan, ret_legs);
}

/* There it may lengthen a span that is known. */
static bool is_at_a_bound(const struct range_legs *legs, const struct mvcc_dead_span *span) {
    for (uint32_t i = 0; i < legs->count; i++)
        if (slice_equal(span->start, legs->legs[i].start) ||
            slice_equal(span->end, legs->legs[i].end))
            return true;
    return false;
}

void range_legs_found(void *ctx, const struct mvcc_dead_span *span) {
    struct range_legs *legs = ctx;
    if (legs->found_count == RANGE_LEGS_FOUND_MAX) return;
    if (span->keys < legs->keys_min && !is_at_a_bound(legs, span)) return;
    struct mvcc_dead_span *kept = &legs->found[legs->found_count++];
    *kept = *span;
    kept->start = arena_copy(legs->arena, span->start);
    kept->end = arena_copy(legs->arena, span->end);
}

bool range_legs_are_current(const struct range_legs *legs, const struct range_replica *replica) {
    const struct range_page_basis *basis = &legs->basis;
    return replica && basis->range_id == range_replica_id(replica) &&
           basis->replica_id == replica->replica_id &&
           basis->applied_index == replica->applied.applied.index &&
           basis->last_commit_ts == replica->applied.last_commit_ts;
}

/* Imports and snapshots write before they count as applied, but they clear the spans. */
void range_legs_report(const struct range_legs *legs, const struct range_replica *replica) {
    if (!range_legs_are_current(legs, replica) || replica->life != RANGE_ACTIVE) return;
    struct txn_dead_spans *dead = dead_spans_of(replica);
    if (dead->clears != legs->clears) return;
    for (uint32_t i = 0; i < legs->found_count; i++)
        txn_dead_spans_add(dead, &legs->found[i], legs->keys_min);
}
