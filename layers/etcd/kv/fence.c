/* Keeping writers away from what an attempt's write depends on, so that the next one commits. */
#include "txn/locks/fence.h"

#include "layers/etcd/kv/job.h"
#include "txn/reserved.h"

struct plan {
    struct txn_command command;
    uint64_t hash;
};

/* A fence stops other users' writes, so it needs the permission to write all its keys. */
static void add_span(struct etcd_job *job, struct plan *plan, struct etcd_span span) {
    const struct etcd_kv_call *call = &job->call;
    struct router_interval interval = {span.key, span.end};
    if (etcd_span_is_open(span)) interval.end = txn_reserved_prefix();
    if (span.end.len == 0) {
        uint8_t *behind = arena_alloc(&job->attempt.arena, span.key.len + 1);
        memcpy(behind, span.key.data, span.key.len);
        behind[span.key.len] = 0;
        interval.end = slice_make(behind, span.key.len + 1);
    }
    if (interval.end.len > TXN_KEY_BYTES_MAX || slice_compare(interval.start, interval.end) >= 0 ||
        (call->may_write && !call->may_write(call->caller.ctx, &interval)))
        return;
    plan->command.guards[plan->command.guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_UNCHANGED, .key = interval.start, .end = interval.end};
    plan->hash = (plan->hash * 31 + checksum64(interval.start)) * 31 + checksum64(interval.end);
}

/* A compare of one key needs no fence: once that key is written, the compare usually fails. */
static struct plan make_plan(struct etcd_job *job) {
    struct etcd_attempt *attempt = &job->attempt;
    size_t reads = (size_t)job->compare_count + attempt->step_count;
    struct plan plan = {.command.guards =
                            ARENA_NEW_ARRAY(&attempt->arena, struct txn_guard, reads)};
    for (uint32_t i = 0; i < job->compare_count; i++)
        if (attempt->compared[i].span.end.len > 0) add_span(job, &plan, attempt->compared[i].span);
    for (uint32_t i = 0; i < attempt->step_count; i++) {
        const struct etcd_step *step = &attempt->steps[i];
        if (!etcd_step_writes_what_it_reads(step)) continue;
        /* Not the span of its read, which a portion has shortened. */
        add_span(job, &plan,
                 step->put ? step->read.span
                           : etcd_span_of(step->deletion->key, step->deletion->range_end));
    }
    return plan;
}

static void on_settled(void *ctx) {
    struct etcd_job *job = ctx;
    job->then(job);
}

/* One that stands is kept: writers would slip in before the next one. */
bool etcd_fence_raise(struct etcd_job *job, etcd_job_fn *then) {
    const struct etcd_caller *caller = &job->call.caller;
    job->has_tried_fence = true;
    const struct plan plan = make_plan(job);
    if (plan.command.guard_count == 0 || (job->fence.call && plan.hash == job->fence_hash))
        return false;
    etcd_fence_lower(job);
    job->fence = (struct router_fence){.settled = on_settled, .ctx = job};
    job->fence_hash = plan.hash;
    job->then = then;
    router_fence_raise(caller->router, &job->fence, &plan.command, job->call.deadline_us,
                       caller->io->now_us(caller->ctx));
    return true;
}

/* The caller may be gone by now. */
void etcd_fence_lower(struct etcd_job *job) {
    if (job->fence.call) router_fence_lower(&job->fence);
}

/* An attempt that has chosen other branches may have no key for the pass. */
void etcd_fence_pass(struct etcd_job *job, struct txn_command *command) {
    if (command->guard_count == 0) etcd_fence_lower(job);
    if (job->fence.call)
        command->guards[command->guard_count++] = txn_fence_pass(command->guards[0].key);
}
