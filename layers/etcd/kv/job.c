#include "layers/etcd/kv/job.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/etcd/compaction.h"
#include "leases/leases.h"
#include "txn/reserved.h"

/* ---- life ---- */

struct etcd_job *etcd_job_new(const struct etcd_kv_call *call) {
    struct etcd_job *job = MEMORY_NEW(struct etcd_job);
    job->call = *call;
    job->header = call->caller.header;
    job->attempt.snapshot = RANGE_AT_NOW;
    return job;
}

void etcd_job_reset(struct etcd_job *job) {
    ASSERT_CMP(job->attempt.commit_ts, ==, 0); /* A call commits once at most. */
    etcd_answer_done(&job->answer);
    arena_done(&job->attempt.arena);
    memory_free(job->attempt.deletion.keys);
    job->attempt = (struct etcd_attempt){.snapshot = RANGE_AT_NOW};
}

static void job_free(struct etcd_job *job) {
    etcd_answer_done(&job->answer);
    arena_done(&job->attempt.arena);
    memory_free(job->attempt.deletion.keys);
    etcd_fence_lower(job);
    router_span_check_done(&job->span_check);
    buf_done(&job->portions.start);
    memory_free((void *)job->compares);
    memory_free(job);
}

void etcd_job_reply(struct etcd_job *job, const ProtobufCMessage *response) {
    if (etcd_answer_send(job, response)) job_free(job);
}

/* After the commit, no error may say that nothing has changed. */
void etcd_job_fail(struct etcd_job *job, enum etcd_code code, const char *text) {
    if (job->attempt.commit_ts > 0 || job->portions.deleted > 0)
        job->call.caller.io->fail_router(job->call.caller.ctx, ROUTER_UNKNOWN, SLICE_EMPTY);
    else
        job->call.caller.io->end(job->call.caller.ctx, code, text);
    job_free(job);
}

void etcd_job_fail_router(struct etcd_job *job, enum router_code code, struct slice text) {
    if (job->attempt.commit_ts > 0 || job->portions.deleted > 0) code = ROUTER_UNKNOWN;
    job->call.caller.io->fail_router(job->call.caller.ctx, code, text);
    job_free(job);
}

/* ---- reads ---- */

/* A serializable read waits for leaders only so long, and then asks replicas. */
static void direct(const struct etcd_job *job, struct router_request *request) {
    const struct etcd_caller *caller = &job->call.caller;
    if (!job->replicas.take_failure) return;
    ASSERT(request->op == ROUTER_GET || request->op == ROUTER_SCAN);
    if (job->replicas.serve) {
        request->read_mode = RANGE_READ_STALE;
        request->follower = request->at > 0;
    } else {
        request->deadline_us = min_u64(request->deadline_us, caller->io->now_us(caller->ctx) +
                                                                 ETCD_SERIALIZABLE_PATIENCE_US);
    }
}

void etcd_job_ask(struct etcd_job *job, struct router_request request, router_done_fn *done,
                  void *ctx) {
    const struct etcd_kv_call *call = &job->call;
    if (call->caller.io->now_us(call->caller.ctx) >= call->deadline_us) {
        done(ctx, &(struct router_reply){.code = ROUTER_TIMEOUT});
        return;
    }
    request.deadline_us = call->deadline_us;
    request.is_admitted = job->is_admitted;
    direct(job, &request);
    call->caller.io->submit(call->caller.ctx, &request, done, ctx);
}

static void submit(struct etcd_job *job, struct router_request request, router_done_fn *done) {
    etcd_job_ask(job, request, done, job);
}

struct slice etcd_job_piece_end(struct etcd_job *job, struct slice start, struct slice end) {
    uint64_t leader_node = 0;
    const struct range_descriptor *range =
        router_range_of(job->call.caller.router, start, &leader_node);
    struct slice last = range ? slice_from_buf(&range->end) : SLICE_EMPTY;
    bool cuts = last.len > 0 && slice_compare(last, txn_users_end(end)) < 0;
    return cuts ? arena_copy(&job->attempt.arena, last) : end;
}

bool etcd_job_accept(struct etcd_job *job, const struct router_reply *reply) {
    if (reply->code != ROUTER_OK && job->replicas.take_failure &&
        job->replicas.take_failure(job, reply))
        return false;
    if (reply->code == ROUTER_INVALID && reply->reason == REASON_COMPACTED) {
        etcd_job_fail(job, ETCD_OUT_OF_RANGE, ETCD_COMPACTED);
        return false;
    }
    if (reply->code != ROUTER_OK) {
        etcd_job_fail_router(job, reply->code, reply->text);
        return false;
    }
    job->is_admitted = true;
    if (job->attempt.snapshot == RANGE_AT_NOW && reply->as_of > 0)
        job->attempt.snapshot = job->read_ts = reply->as_of;
    return true;
}

static void read_within(struct etcd_job *job, struct slice start, struct slice end);

static struct slice end_of(struct etcd_span span) {
    return etcd_span_is_open(span) ? SLICE_EMPTY : span.end;
}

static void read_on(struct etcd_job *job, struct slice resume) {
    const struct etcd_span span = job->read->span;
    if (job->read->reverse)
        read_within(job, span.key, resume);
    else
        read_within(job, resume, end_of(span));
}

/* Asks for the rows that were dropped for lack of room. */
static void read_again(struct etcd_job *job) {
    const struct etcd_read *read = job->read;
    if (read->row_count == 0) {
        read_within(job, read->span.key, end_of(read->span));
        return;
    }
    struct buf resume = buf_from_slice(read->last_key);
    if (!read->reverse) buf_append_byte(&resume, 0);
    read_on(job, slice_from_buf(&resume));
    buf_done(&resume);
}

static void on_rows(void *ctx, const struct router_reply *reply) {
    struct etcd_job *job = ctx;
    if (!etcd_job_accept(job, reply)) return;
    bool scans = job->read->span.end.len > 0;
    if (!etcd_answer_keep(job, reply, read_again)) return;
    if (scans && reply->more && !etcd_deletion_is_interrupted(&job->attempt.deletion))
        read_on(job, reply->resume);
    else
        job->then(job);
}

static void read_within(struct etcd_job *job, struct slice start, struct slice end) {
    const struct etcd_read *read = job->read;
    if (read->span.end.len > 0 && read->row_count >= read->rows_max) {
        etcd_count_rest(job, start, end);
        return;
    }
    struct router_request request = {.read_mode = RANGE_READ_AT, .at = job->read_ts};
    if (read->span.end.len == 0) {
        request.op = ROUTER_GET;
        request.key_count = 1;
        request.keys = &read->span.key;
    } else {
        request.op = ROUTER_SCAN;
        request.start = start;
        request.end = end;
        request.reverse = read->reverse;
        request.row_limit =
            (uint32_t)min_u64(read->rows_max - read->row_count, RANGE_SCAN_ROWS_MAX);
        request.keys_only = read->keys_only && !read->weighs;
    }
    request.with_meta = true;
    submit(job, request, on_rows);
}

void etcd_job_read(struct etcd_job *job, struct etcd_read *read, uint64_t ts, etcd_job_fn *then) {
    ASSERT(!read->begun && !etcd_span_is_empty(read->span));
    ASSERT(ts != RANGE_AT_NOW || job->attempt.snapshot == RANGE_AT_NOW); /* one snapshot */
    ASSERT(job->attempt.commit_ts == 0 || ts == job->attempt.commit_ts - 1);
    read->begun = true;
    etcd_answer_plan(job, read);
    job->read = read;
    job->read_ts = ts;
    job->then = then;
    read_within(job, read->span.key, end_of(read->span));
}

static void on_compacted(void *ctx, const struct router_reply *reply) {
    struct etcd_job *job = ctx;
    if (!etcd_job_accept(job, reply)) return;
    job->attempt.knows_compacted = true;
    job->attempt.compacted = etcd_compaction_of(&reply->rows[0]);
    job->then(job);
}

void etcd_job_read_compacted(struct etcd_job *job, etcd_job_fn *then) {
    const struct etcd_caller *caller = &job->call.caller;
    const struct slice key = etcd_compaction_key(&job->attempt.arena);
    struct router_request request = {.op = ROUTER_GET,
                                     .deadline_us = job->call.deadline_us,
                                     .is_admitted = job->is_admitted,
                                     .read_mode = RANGE_READ_AT,
                                     .at = job->attempt.snapshot,
                                     .key_count = 1,
                                     .keys = &key};
    if (job->replicas.serve) request.at = 0; /* its range need not have come as far */
    direct(job, &request);
    job->then = then;
    router_submit(caller->router, &request, caller->io->now_us(caller->ctx), on_compacted, job);
}

/* ---- writes ---- */

static void on_written(void *ctx, const struct router_reply *reply) {
    struct etcd_job *job = ctx;
    if (reply->code != ROUTER_OK) {
        etcd_job_fail_router(job, reply->code, etcd_failure_text(reply));
        return;
    }
    enum txn_result result = reply->outcome->result;
    if (result == TXN_DONE) job->attempt.commit_ts = reply->outcome->commit_ts;
    if (result == TXN_REFUSED_GUARD) job->attempt.refused_ts = reply->outcome->commit_ts;
    /* A missing lease is an error only in the branch that is taken, which is open while it hopes.
     */
    if (result == TXN_REFUSED_GUARD && reply->outcome->index >= job->attempt.own_guards &&
        !job->attempt.hopes)
        etcd_job_fail(job, ETCD_NOT_FOUND, "etcdserver: requested lease not found");
    else if (result == TXN_DONE || result == TXN_REFUSED_GUARD || result == TXN_REFUSED_TOO_OLD)
        job->then(job);
    else if (result == TXN_REFUSED_WORK)
        etcd_job_fail(job, ETCD_INVALID_ARGUMENT,
                      "one write may not touch so many keys or such large values; name fewer keys");
    else
        etcd_job_fail(job, ETCD_INTERNAL, txn_result_text(result));
}

void etcd_job_write(struct etcd_job *job, struct txn_command command, etcd_job_fn *then) {
    ASSERT(job->attempt.commit_ts == 0 && job->attempt.refused_ts == 0);  /* one for each attempt */
    ASSERT(!job->attempt.hopes || job->attempt.snapshot == RANGE_AT_NOW); /* before any read */
    struct prng *prng = job->call.caller.prng;
    uint64_t id[2] = {prng_next(prng)};
    id[1] = prng_next(prng);
    command.request_id = arena_copy(&job->attempt.arena, slice_make(id, sizeof(id)));
    command.short_lived = true;
    job->attempt.own_guards = command.guard_count;
    job->then = then;
    lease_attach(&command, &job->attempt.arena);
    struct router_request request = {.op = ROUTER_WRITE, .command = &command};
    if (job->fence.call) request.priority = TXN_PRIORITY_HIGH; /* Its parts pass fences. */
    router_request_set_cuts(&request, job->attempt.deletion.cuts, job->attempt.deletion.cut_count);
    submit(job, request, on_written);
}
