/* Serializable reads, which are also answered without a quorum.
 *
 * Such a call begins like any other. When one of its requests has had no answer for a second, it
 * starts over at replicas, which need neither a leader nor placement:
 *
 *  1. It asks a replica of each range that it may read, up to which timestamp its keys are
 *     complete there. That lies below the replica's locks on them.
 *  2. It runs at the least of those timestamps. Each replica checks again that it has applied and
 *     retains that one, and has no lock below it. So a wrong choice fails, and shows nothing wrong.
 *
 * A long read that keeps getting answers never starts over. */
#include "base/numbers.h"
#include "layers/etcd/kv/job.h"

/* ---- which calls ---- */

static bool only_reads_serializably(Etcdserverpb__RequestOp *const *ops, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE ||
            !ops[i]->request_range->serializable)
            return false;
    return true;
}

static bool is_serializable(const struct etcd_job *job) {
    const Etcdserverpb__TxnRequest *txn = job->txn;
    return txn->n_success + txn->n_failure > 0 &&
           only_reads_serializably(txn->success, txn->n_success) &&
           only_reads_serializably(txn->failure, txn->n_failure);
}

static void refuse(struct etcd_job *job) {
    etcd_job_fail_router(job, ROUTER_UNAVAILABLE, SLICE_LITERAL(ETCD_NO_COMMON_REVISION));
}

/* ---- the choice of a timestamp ---- */

/* Of the compares and both branches, in this order. False: there are no more. */
static bool span_at(const Etcdserverpb__TxnRequest *txn, size_t index, struct etcd_span *ret_span) {
    if (index < txn->n_compare) {
        *ret_span = etcd_span_of(txn->compare[index]->key, txn->compare[index]->range_end);
        return true;
    }
    index -= txn->n_compare;
    if (index >= txn->n_success + txn->n_failure) return false;
    const Etcdserverpb__RequestOp *op =
        index < txn->n_success ? txn->success[index] : txn->failure[index - txn->n_success];
    *ret_span = etcd_span_of(op->request_range->key, op->request_range->range_end);
    return true;
}

static void probe_next_span(struct etcd_job *job);
static void probe(struct etcd_job *job);

/* The router may have learned of a split from the answer, so the piece is cut again. */
static void on_probed(void *ctx, const struct router_reply *reply) {
    struct etcd_job *job = ctx;
    struct etcd_replicas *replicas = &job->replicas;
    if (reply->code != ROUTER_OK) {
        etcd_job_fail_router(job, reply->code, reply->text);
        return;
    }
    replicas->ts = min_u64(replicas->ts, reply->as_of);
    struct slice end = etcd_span_is_open(replicas->rest) ? SLICE_EMPTY : replicas->rest.end;
    if (replicas->rest.end.len > 0) {
        struct slice next = etcd_job_piece_end(job, replicas->rest.key, replicas->asked_end);
        if (!slice_equal(next, end)) {
            replicas->rest.key = next;
            probe(job);
            return;
        }
    }
    probe_next_span(job);
}

/* An answer tells how far all the keys of its request are complete, however few rows it has. */
static void probe(struct etcd_job *job) {
    struct etcd_replicas *replicas = &job->replicas;
    const struct etcd_span *rest = &replicas->rest;
    struct router_request request = {.op = ROUTER_GET, .key_count = 1, .keys = &rest->key};
    if (rest->end.len > 0) {
        replicas->asked_end =
            etcd_job_piece_end(job, rest->key, etcd_span_is_open(*rest) ? SLICE_EMPTY : rest->end);
        request = (struct router_request){.op = ROUTER_SCAN,
                                          .start = rest->key,
                                          .end = replicas->asked_end,
                                          .keys_only = true,
                                          .row_limit = 1,
                                          .byte_limit = 1};
    }
    etcd_job_ask(job, request, on_probed, job);
}

static void probe_next_span(struct etcd_job *job) {
    struct etcd_replicas *replicas = &job->replicas;
    while (span_at(job->txn, replicas->spans_begun++, &replicas->rest)) {
        if (etcd_span_is_empty(replicas->rest)) continue;
        probe(job);
        return;
    }
    if (replicas->ts == 0 || replicas->ts == RANGE_AT_NOW)
        refuse(job); /* a range was never written, or it names no key */
    else
        etcd_txn_run_at(job, replicas->ts);
}

/* ---- failures ---- */

static bool take_failure(struct etcd_job *job, const struct router_reply *reply) {
    const struct etcd_caller *caller = &job->call.caller;
    if (job->replicas.serve) {
        /* The client has not named that revision, so "compacted" would mislead it. */
        bool is_gone = reply->code == ROUTER_INVALID && reply->reason == REASON_COMPACTED &&
                       job->read_ts == job->replicas.ts;
        if (is_gone) refuse(job);
        return is_gone;
    }
    uint64_t now_us = caller->io->now_us(caller->ctx);
    bool unanswered = reply->code == ROUTER_TIMEOUT || reply->code == ROUTER_UNAVAILABLE ||
                      reply->code == ROUTER_BUSY;
    if (!unanswered || now_us < job->replicas.earliest_us || now_us >= job->call.deadline_us)
        return false;
    job->replicas.serve = true;
    probe_next_span(job);
    return true;
}

void etcd_serializable_begin(struct etcd_job *job) {
    const struct etcd_caller *caller = &job->call.caller;
    if (!is_serializable(job)) return;
    job->replicas = (struct etcd_replicas){.take_failure = take_failure,
                                           .earliest_us = caller->io->now_us(caller->ctx) +
                                                          ETCD_SERIALIZABLE_PATIENCE_US,
                                           .ts = RANGE_AT_NOW};
}
