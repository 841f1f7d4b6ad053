/* Committed entries that wait for an apply round (apply.c). */
#include "range/apply/internal.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/formats/entry.h"
#include "storage/view.h"

static void grow_jobs(struct range_apply_job **jobs, uint32_t count, uint32_t *cap) {
    if (count <= *cap) return;
    while (*cap < count)
        *cap = *cap ? *cap * 2 : 64;
    *jobs = memory_realloc(*jobs, *cap * sizeof(**jobs));
}

static bool holds_commands(const struct raft_entry *entry) {
    enum range_entry_kind kind;
    struct slice body;
    return entry->kind == RAFT_ENTRY_NORMAL &&
           range_entry_open(payload_slice(entry->payload), &kind, &body) == STATUS_OK &&
           kind == RANGE_ENTRY_COMMANDS;
}

static void gather(const struct range_replica *replica, const struct raft_entry *entries,
                   uint32_t count) {
    struct range_worker_applying *apply = replica->worker->applying;
    if (apply->job_count == 0) {
        apply->urgent = false;
        apply->gathered_bytes = 0;
        apply->gathered_tick = replica->worker->ticks;
    }
    apply->urgent |= replica->leads;
    for (uint32_t i = 0; i < count && !apply->urgent; i++) {
        apply->urgent = !holds_commands(&entries[i]);
        apply->gathered_bytes += payload_slice(entries[i].payload).len;
    }
}

bool range_apply_is_due(const struct range_worker *worker) {
    const struct range_worker_applying *apply = worker->applying;
    return apply->job_count > 0 &&
           (apply->urgent || apply->gathered_tick != worker->ticks ||
            apply->gathered_bytes >= worker->store->config.gather_apply_bytes);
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
    struct range_worker *worker = replica->worker;
    gather(replica, entries, count);
    grow_jobs(&worker->applying->jobs, worker->applying->job_count + 1, &worker->applying->job_cap);
    worker->applying->jobs[worker->applying->job_count++] =
        (struct range_apply_job){.replica = replica, .entries = entries, .count = count};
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
    apply->job_count = drop_jobs(apply->jobs, apply->job_count, replica);
    apply->held_count = drop_jobs(apply->held_jobs, apply->held_count, replica);
    replica->apply.held = false;
    replica->disk_reads[RANGE_DISK_APPLY] = NULL;
    storage_fetched_free(replica->apply.fetched);
    replica->apply.fetched = NULL;
}

bool range_apply_waits(const struct range_replica *replica) {
    const struct range_worker_applying *apply = replica->worker->applying;
    for (uint32_t i = 0; i < apply->job_count; i++)
        if (apply->jobs[i].replica == replica && apply->jobs[i].count > 0) return true;
    return replica->apply.held;
}

static size_t count_bytes(const struct range_apply_job *jobs, uint32_t count,
                          const struct range_replica *replica) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t j = 0; jobs[i].replica == replica && j < jobs[i].count; j++)
            bytes += payload_slice(jobs[i].entries[j].payload).len;
    return bytes;
}

size_t range_apply_bytes(const struct range_replica *replica) {
    const struct range_worker_applying *apply = replica->worker->applying;
    return count_bytes(apply->jobs, apply->job_count, replica) +
           count_bytes(apply->held_jobs, apply->held_count, replica);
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
}
