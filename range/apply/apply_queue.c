/* Committed entries that wait for an apply round (apply.c). */
#include "range/apply/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/formats/entry.h"
#include "storage/view.h"
#include "txn/intervals/walk.h"
#include "txn/pins.h"

#define KEEP_UP_US 1000000U
/* The golden section of the ticks: however few the ranges, their turns lie far apart. */
#define TURN_STRIDE (RANGE_GATHER_APPLY_TICKS * 31U / 50U)

static void grow_jobs(struct range_apply_job **jobs, uint32_t count, uint32_t *cap) {
    if (count <= *cap) return;
    while (*cap < count)
        *cap = *cap ? *cap * 2 : 8;
    *jobs = memory_realloc(*jobs, *cap * sizeof(**jobs));
}

static bool holds_commands(const struct raft_entry *entry) {
    enum range_entry_kind kind;
    struct slice body;
    return entry->kind == RAFT_ENTRY_NORMAL &&
           range_entry_open(payload_slice(entry->payload), &kind, &body) == STATUS_OK &&
           kind == RANGE_ENTRY_COMMANDS;
}

static bool has_only_commands(const struct range_apply_job *job) {
    for (uint32_t i = 0; i < job->count; i++)
        if (!holds_commands(&job->entries[i])) return false;
    return true;
}

static size_t bytes_of(const struct range_apply_job *job) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < job->count; i++)
        bytes += payload_slice(job->entries[i].payload).len;
    return bytes;
}

static void enqueue(const struct range_apply_job *job, bool is_urgent) {
    struct range_worker_applying *apply = job->replica->worker->applying;
    if (apply->job_count == 0) {
        apply->urgent = apply->has_reader = false;
        apply->job_bytes = 0;
        apply->job_tick = job->replica->worker->ticks;
    }
    apply->urgent |= is_urgent;
    if (!apply->urgent) apply->job_bytes += bytes_of(job);
    grow_jobs(&apply->jobs, apply->job_count + 1, &apply->job_cap);
    apply->jobs[apply->job_count++] = *job;
}

/* ---- what followers gather ---- */

static void drop_gathered(struct range_replica_applying *own) {
    list_remove(&own->in_gathering);
    memory_free(own->gathered);
    own->gathered = NULL;
    own->gathered_bytes = own->gathered_count = own->gathered_cap = 0;
}

static void end_gathering(struct range_replica *replica) {
    struct range_replica_applying *own = replica->applying;
    if (own->gathered_count == 0) return;
    for (uint32_t i = 0; i < own->gathered_count; i++)
        enqueue(&own->gathered[i], false);
    drop_gathered(own);
}

/* False: the replica does not gather, or has enough. */
static bool gather(const struct range_apply_job *job) {
    struct range_worker *worker = job->replica->worker;
    struct range_replica_applying *own = job->replica->applying;
    size_t bytes = own->gathered_bytes + bytes_of(job);
    if (worker->now_us < own->keeps_up_until_us ||
        bytes >= worker->store->config.gather_apply_bytes)
        return false;
    uint64_t turn = range_replica_id(job->replica) * TURN_STRIDE % RANGE_GATHER_APPLY_TICKS;
    if (own->gathered_count == 0)
        list_push_back(&worker->applying->gathering[turn], &own->in_gathering);
    grow_jobs(&own->gathered, own->gathered_count + 1, &own->gathered_cap);
    own->gathered[own->gathered_count++] = *job;
    own->gathered_bytes = bytes;
    return true;
}

/* By the clock, since a busy worker skips ticks. */
static void end_due_gatherings(struct range_worker *worker) {
    struct range_worker_applying *apply = worker->applying;
    uint64_t tick = worker->now_us / worker->store->config.tick_us;
    uint64_t passed = min_u64(tick - apply->emptied_tick, RANGE_GATHER_APPLY_TICKS);
    apply->emptied_tick = tick;
    for (uint64_t back = 0; back < passed; back++)
        LIST_FOR_EACH_SAFE (node, &apply->gathering[(tick - back) % RANGE_GATHER_APPLY_TICKS])
            end_gathering(RANGE_REPLICA_OF(node, range_replica_applying, in_gathering));
}

bool range_apply_keep_up(struct range_replica *replica) {
    bool has_gathered = replica->applying->gathered_count > 0;
    replica->applying->keeps_up_until_us = replica->worker->now_us + KEEP_UP_US;
    end_gathering(replica);
    struct range_worker_applying *apply = replica->worker->applying;
    if (has_gathered) apply->urgent = apply->has_reader = true;
    return has_gathered;
}

/* ---- the worker's jobs ---- */

bool range_apply_is_due(const struct range_worker *worker) {
    const struct range_worker_applying *apply = worker->applying;
    return apply->job_count > 0 && (apply->urgent || apply->job_tick != worker->ticks ||
                                    apply->job_bytes >= worker->store->config.gather_apply_bytes);
}

/* The entry with which a leader begins its term changes nothing. */
static bool is_admin(const struct raft_entry *entry) {
    bool empty = entry->kind == RAFT_ENTRY_NORMAL && payload_slice(entry->payload).len == 0;
    return !empty && !holds_commands(entry);
}

bool range_apply_has_only_commands(const struct range_worker *worker) {
    const struct range_worker_applying *apply = worker->applying;
    for (size_t j = 0; j < apply->job_count; j++)
        for (uint32_t i = 0; i < apply->jobs[j].count; i++)
            if (is_admin(&apply->jobs[j].entries[i])) return false;
    return true;
}

void range_apply_hurry(struct range_worker *worker) {
    worker->applying->urgent = true;
}

void range_apply_add(struct range_replica *replica, const struct raft_entry *entries,
                     uint32_t count) {
    const struct range_apply_job job = {.replica = replica, .entries = entries, .count = count};
    bool is_urgent = replica->leads || !has_only_commands(&job);
    if (!is_urgent && gather(&job)) return;
    end_gathering(replica);
    enqueue(&job, is_urgent);
}

void range_apply_hold(struct range_worker *worker, struct range_apply_job *job) {
    struct range_worker_applying *apply = worker->applying;
    grow_jobs(&apply->held_jobs, apply->held_count + 1, &apply->held_cap);
    apply->held_jobs[apply->held_count++] = *job;
    job->count = 0;
}

static bool waits_for_disk(const struct range_apply_job *job) {
    return job->replica->disk_reads[RANGE_DISK_APPLY] != NULL;
}

void range_apply_resume(struct range_worker *worker) {
    struct range_worker_applying *apply = worker->applying;
    uint32_t resumed = 0, kept = 0;
    end_due_gatherings(worker);
    for (uint32_t i = 0; i < apply->held_count; i++)
        resumed += waits_for_disk(&apply->held_jobs[i]) ? 0 : 1;
    if (resumed == 0) return;
    grow_jobs(&apply->jobs, apply->job_count + resumed, &apply->job_cap);
    memmove(apply->jobs + resumed, apply->jobs, apply->job_count * sizeof(*apply->jobs));
    for (uint32_t i = 0; i < apply->held_count; i++) {
        struct range_apply_job job = apply->held_jobs[i];
        if (waits_for_disk(&job)) {
            apply->held_jobs[kept++] = job;
        } else {
            apply->jobs[i - kept] = job; /* older than what has come since */
            job.replica->apply.held = false;
        }
    }
    apply->job_count += resumed;
    apply->urgent = true;
    apply->held_count = kept;
}

static uint32_t drop_jobs(struct range_apply_job *jobs, uint32_t count,
                          const struct range_replica *replica) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (jobs[i].replica != replica) jobs[kept++] = jobs[i];
    return kept;
}

void range_apply_detach(struct range_replica *replica) {
    struct range_worker_applying *apply = replica->worker->applying;
    ASSERT(list_empty(&replica->applying->in_round));
    drop_gathered(replica->applying);
    apply->job_count = drop_jobs(apply->jobs, apply->job_count, replica);
    apply->held_count = drop_jobs(apply->held_jobs, apply->held_count, replica);
    replica->apply.held = false;
    replica->disk_reads[RANGE_DISK_APPLY] = NULL;
    storage_fetched_free(replica->apply.fetched);
    replica->apply.fetched = NULL;
    txn_pins_free(replica->apply.pins);
    replica->apply.pins = NULL;
    txn_walk_free(replica->apply.walk);
    replica->apply.walk = NULL;
    txn_load_done(&replica->apply.load);
}

bool range_apply_waits(const struct range_replica *replica) {
    const struct range_worker_applying *apply = replica->worker->applying;
    for (uint32_t i = 0; i < apply->job_count; i++)
        if (apply->jobs[i].replica == replica && apply->jobs[i].count > 0) return true;
    return replica->apply.held || replica->applying->gathered_count > 0;
}

static size_t count_bytes(const struct range_apply_job *jobs, uint32_t count,
                          const struct range_replica *replica) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        if (jobs[i].replica == replica) bytes += bytes_of(&jobs[i]);
    return bytes;
}

size_t range_apply_bytes(const struct range_replica *replica) {
    const struct range_worker_applying *apply = replica->worker->applying;
    return count_bytes(apply->jobs, apply->job_count, replica) +
           count_bytes(apply->held_jobs, apply->held_count, replica) +
           replica->applying->gathered_bytes;
}

void range_apply_skip(struct range_replica *replica) {
    size_t bytes = range_apply_bytes(replica);
    range_apply_detach(replica);
    raft_apply_done(replica->raft, replica->applied.applied.index, bytes);
}

bool range_replica_is_idle(const struct range_replica *replica) {
    return replica->life == RANGE_ACTIVE && !replica->unsynced &&
           list_empty(&replica->applying->in_round) && !range_apply_waits(replica);
}

/* ---- with the life and the role of the replica ---- */

void range_apply_attach(struct range_replica *replica) {
    list_init(&replica->applying->in_round);
    list_init(&replica->applying->in_slot);
    list_init(&replica->applying->in_gathering);
}

void range_apply_init(struct range_worker *worker) {
    range_positions_init(&worker->applying->positions);
    for (uint32_t i = 0; i < RANGE_GATHER_APPLY_TICKS; i++)
        list_init(&worker->applying->gathering[i]);
}
