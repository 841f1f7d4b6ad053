/* The phases of an attempt, from the last to the first. A phase that lacks a read asks for it, and
 * is called again. */
#include "layers/etcd/kv/counts.h"
#include "layers/etcd/kv/job.h"
#include "layers/etcd/revision.h"
#include "txn/reserved.h"

static bool lacks_rows(const struct etcd_step *step) {
    return !step->read.begun && etcd_step_reads(step);
}

/* ---- answer ---- */

static void reply(struct etcd_job *job) {
    const struct etcd_step *step = job->attempt.steps;
    if (job->txn != &job->bare.txn) {
        etcd_job_reply(job, &job->attempt.response->base);
    } else if (step->put) {
        etcd_job_reply(job, &step->response->response_put->base);
    } else if (step->deletion) {
        etcd_job_reply(job, &step->response->response_delete_range->base);
    } else {
        if (step->read.span.end.len == 0)
            job->call.caller.io->note_read(job->call.caller.ctx, step->read.span.key,
                                           job->header.revision);
        else
            etcd_counts_note_page(job->call.counts, step,
                                  step->range->revision > 0 ? step->range->revision
                                                            : job->header.revision);
        etcd_job_reply(job, &step->response->response_range->base);
    }
}

static void answer(struct etcd_job *job) {
    struct etcd_attempt *attempt = &job->attempt;
    ASSERT(!attempt->hopes || attempt->commit_ts > 0); /* Only a commit proves unread compares. */
    uint64_t ts = attempt->commit_ts > 0 ? attempt->commit_ts : attempt->snapshot;
    for (uint32_t i = 0; i < attempt->step_count; i++) {
        if (!lacks_rows(&attempt->steps[i])) continue;
        etcd_job_read(job, &attempt->steps[i].read, attempt->commit_ts > 0 ? ts - 1 : ts, answer);
        return;
    }
    if (ts == RANGE_AT_NOW) { /* it has touched no key, but its header needs a revision */
        etcd_job_read_compacted(job, answer);
        return;
    }
    job->header.revision = etcd_revision_from_ts(ts);
    for (uint32_t i = 0; i < attempt->step_count; i++)
        etcd_step_answer(job, &attempt->steps[i]);
    reply(job);
}

/* ---- commit ---- */

static void begin_at(struct etcd_job *job, uint64_t snapshot);

static void begin_now(struct etcd_job *job) {
    begin_at(job, RANGE_AT_NOW);
}

static void committed(struct etcd_job *job) {
    if (etcd_deletion_next_portion(job))
        begin_now(job);
    else if (job->attempt.commit_ts > 0)
        answer(job);
    else if (job->attempt.hopes || !etcd_fence_raise(job, begin_now))
        begin_at(job, job->attempt.refused_ts > 0 ? job->attempt.refused_ts : RANGE_AT_NOW);
}

/* A guard's interval needs an end, so an open span takes two: one is for the greatest key. */
static void guard_read(struct txn_command *command, const struct etcd_read *read, uint64_t ts) {
    struct etcd_span span = read->span;
    if (!read->begun) return;
    if (etcd_span_is_open(span)) {
        span.end = txn_reserved_prefix();
        command->guards[command->guard_count++] =
            (struct txn_guard){.kind = TXN_GUARD_UNCHANGED, .key = span.end, .version = ts};
    }
    if (!etcd_span_is_empty(span))
        command->guards[command->guard_count++] = (struct txn_guard){
            .kind = TXN_GUARD_UNCHANGED, .key = span.key, .end = span.end, .version = ts};
}

static void add_deletion(struct txn_command *command, const struct etcd_read *read) {
    if (read->span.end.len == 0)
        command->ops[command->op_count++] =
            (struct txn_op){.kind = TXN_OP_DELETE, .key = read->span.key};
    for (size_t i = 0; i < read->row_count; i++)
        command->ops[command->op_count++] =
            (struct txn_op){.kind = TXN_OP_DELETE, .key = etcd_slice(read->rows[i]->key)};
}

/* Returns why it is refused, or NULL. */
static const char *add_put(struct txn_command *command, struct etcd_step *step) {
    const Etcdserverpb__PutRequest *put = step->put;
    if ((put->ignore_value || put->ignore_lease) && step->read.row_count == 0)
        return "etcdserver: key not found";
    /* A deadline is kept as a lease would be. A tracked row has no place for one. */
    const bool keeps_deadline = put->ignore_lease && step->read.expires;
    step->op = (struct txn_op){
        .kind = TXN_OP_PUT,
        .tracked = !keeps_deadline,
        .keeps_ttl = keeps_deadline,
        .key = step->read.span.key,
        .value = etcd_slice(put->ignore_value ? step->read.rows[0]->value : put->value),
        .lease = put->ignore_lease ? step->read.rows[0]->lease : put->lease};
    command->ops[command->op_count++] = step->op;
    return NULL;
}

static void commit(struct etcd_job *job) {
    struct etcd_attempt *attempt = &job->attempt;
    size_t ops_max = attempt->step_count, reads = (size_t)job->compare_count + attempt->step_count;
    for (uint32_t i = 0; i < attempt->step_count; i++)
        if (attempt->steps[i].deletion) ops_max += attempt->steps[i].read.row_count;
    struct txn_command command = {
        .guards = ARENA_NEW_ARRAY(&attempt->arena, struct txn_guard, 2 * reads + 1),
        .ops = ARENA_NEW_ARRAY(&attempt->arena, struct txn_op, ops_max)};
    const char *refusal = NULL;
    for (uint32_t i = 0; i < job->compare_count; i++) {
        if (attempt->hopes)
            command.guards[command.guard_count++] = etcd_compare_guard(job->compares[i]);
        else
            guard_read(&command, &attempt->compared[i], attempt->snapshot);
    }
    for (uint32_t i = 0; !refusal && i < attempt->step_count; i++) {
        struct etcd_step *step = &attempt->steps[i];
        ASSERT(!etcd_step_writes_what_it_reads(step) || !lacks_rows(step));
        if (!step->range) guard_read(&command, &step->read, attempt->snapshot);
        if (step->put) refusal = add_put(&command, step);
        if (step->deletion) add_deletion(&command, &step->read);
    }
    etcd_fence_pass(job, &command);
    if (!refusal && !etcd_deletion_cut(job, &command))
        refusal = "one write has at most 10000 compares and operations; name fewer keys";
    if (refusal)
        etcd_job_fail(job, ETCD_INVALID_ARGUMENT, refusal);
    else if (command.op_count == 0)
        answer(job);
    else if (etcd_answer_admits_write(job))
        etcd_job_write(job, command, committed);
}

/* ---- prepare: the reads that the writes depend on, and those of the past, which may fail ---- */

static void prepare(struct etcd_job *job);

/* False: the step needs nothing more. */
static bool read_past(struct etcd_job *job, struct etcd_step *step) {
    int64_t revision = step->range->revision;
    if (!job->attempt.knows_compacted)
        etcd_job_read_compacted(job, prepare);
    else if (job->replicas.serve && revision > etcd_revision_from_ts(job->attempt.snapshot))
        etcd_job_fail_router(job, ROUTER_UNAVAILABLE, SLICE_LITERAL(ETCD_NO_COMMON_REVISION));
    else if (revision > etcd_revision_from_ts(job->attempt.snapshot))
        etcd_job_fail(job, ETCD_OUT_OF_RANGE, ETCD_FUTURE);
    else if (revision < job->attempt.compacted)
        etcd_job_fail(job, ETCD_OUT_OF_RANGE, ETCD_COMPACTED);
    else if (lacks_rows(step))
        etcd_job_read(job, &step->read, etcd_revision_to_ts(revision), prepare);
    else
        return false;
    return true;
}

/* False: the attempt goes on, with all keys that it deletes. */
static bool follow_deletion(struct etcd_job *job) {
    struct etcd_deletion *deletion = &job->attempt.deletion;
    const char *refusal = deletion->excess.len > 0 ? etcd_deletion_take_portion(job) : NULL;
    if (refusal)
        etcd_job_fail(job, ETCD_INVALID_ARGUMENT, refusal);
    else if (!deletion->wants_fence)
        return false;
    else if (!etcd_fence_raise(job, begin_now))
        begin_now(job);
    return true;
}

static void prepare(struct etcd_job *job) {
    if (follow_deletion(job)) return;
    for (uint32_t i = 0; i < job->attempt.step_count; i++) {
        struct etcd_step *step = &job->attempt.steps[i];
        if (step->range && step->range->revision > 0 && read_past(job, step)) return;
        if (!etcd_step_writes_what_it_reads(step) || !lacks_rows(step)) continue;
        if (step->deletion) etcd_deletion_begin(job, &step->read);
        etcd_job_read(job, &step->read, job->attempt.snapshot, prepare);
        return;
    }
    commit(job);
}

/* ---- decide ---- */

/* The compares of one Txn stand together in the job's list. */
static bool succeeds(const struct etcd_job *job, const Etcdserverpb__TxnRequest *txn) {
    uint32_t first = 0;
    while (txn->n_compare > 0 && job->compares[first] != txn->compare[0])
        first++;
    for (size_t i = 0; i < txn->n_compare; i++)
        if (!etcd_compare_holds(txn->compare[i], &job->attempt.compared[first + i])) return false;
    return true;
}

/* Lists the steps of the chosen branches. The depth of a message is bounded when it is unpacked. */
static Etcdserverpb__TxnResponse *choose(struct etcd_job *job, const Etcdserverpb__TxnRequest *txn,
                                         bool *has_written) {
    struct arena *arena = &job->attempt.arena;
    Etcdserverpb__TxnResponse *response = ETCD_NEW(arena, TxnResponse, txn_response);
    response->header = &job->header;
    response->succeeded = job->attempt.hopes || succeeds(job, txn);
    response->n_responses = response->succeeded ? txn->n_success : txn->n_failure;
    response->responses = ARENA_NEW_ARRAY(arena, Etcdserverpb__ResponseOp *, response->n_responses);
    for (size_t i = 0; i < response->n_responses; i++) {
        const Etcdserverpb__RequestOp *op = response->succeeded ? txn->success[i] : txn->failure[i];
        Etcdserverpb__ResponseOp *slot = ETCD_NEW(arena, ResponseOp, response_op);
        response->responses[i] = slot;
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            slot->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN;
            slot->response_txn = choose(job, op->request_txn, has_written);
            continue;
        }
        ASSERT_CMP(job->attempt.step_count, <, job->op_count);
        struct etcd_step *step = &job->attempt.steps[job->attempt.step_count++];
        *step = etcd_step_of(op, *has_written);
        step->response = slot;
        *has_written |= !step->range;
    }
    return response;
}

static void decide(struct etcd_job *job) {
    for (uint32_t i = 0; !job->attempt.hopes && i < job->compare_count; i++) {
        struct etcd_read *read = &job->attempt.compared[i];
        if (read->begun || etcd_span_is_empty(read->span)) continue;
        etcd_job_read(job, read, job->attempt.snapshot, decide);
        return;
    }
    bool has_written = false;
    job->attempt.response = choose(job, job->txn, &has_written);
    prepare(job);
}

static void reset(struct etcd_job *job) {
    struct etcd_attempt *attempt = &job->attempt;
    etcd_job_reset(job);
    attempt->steps = ARENA_NEW_ARRAY(&attempt->arena, struct etcd_step, job->op_count);
    attempt->compared = ARENA_NEW_ARRAY(&attempt->arena, struct etcd_read, job->compare_count);
    for (uint32_t i = 0; i < job->compare_count; i++) {
        const Etcdserverpb__Compare *compare = job->compares[i];
        attempt->compared[i] = (struct etcd_read){
            .span = etcd_span_of(compare->key, compare->range_end),
            .rows_max = SIZE_MAX,
            .keys_only = compare->target != ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE};
    }
}

static void begin_at(struct etcd_job *job, uint64_t snapshot) {
    reset(job);
    job->attempt.snapshot = snapshot;
    decide(job);
}

void etcd_txn_run_at(struct etcd_job *job, uint64_t snapshot) {
    begin_at(job, snapshot);
}

/* Whether the compares can go out as guards of the success branch's writes, before any read. */
static bool may_hope(const struct etcd_job *job) {
    const Etcdserverpb__TxnRequest *txn = job->txn;
    bool writes = false;
    if (txn->n_compare == 0 || txn->n_compare < job->compare_count) return false;
    for (size_t i = 0; i < txn->n_compare; i++)
        if (!etcd_compare_is_guard(txn->compare[i])) return false;
    for (size_t i = 0; i < txn->n_success; i++) {
        const Etcdserverpb__RequestOp *op = txn->success[i];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) return false;
        const struct etcd_step step = etcd_step_of(op, false);
        if (etcd_step_writes_what_it_reads(&step) || (step.range && step.range->revision > 0))
            return false;
        writes |= !step.range;
    }
    return writes;
}

/* ---- the safeguards ---- */

static void check_on(struct etcd_job *job);

static void on_checked(void *ctx, const struct router_reply *reply) {
    struct etcd_job *job = ctx;
    if (reply->code != ROUTER_OK) {
        etcd_job_fail_router(job, reply->code, etcd_failure_text(reply));
        return;
    }
    if (router_span_check_take(&job->span_check, reply))
        check_on(job);
    else
        etcd_job_fail_router(job, ROUTER_INVALID, slice_from_buf(&job->span_check.refusal));
}

static void check_on(struct etcd_job *job) {
    if (!job->span_check.scans)
        decide(job);
    else
        etcd_job_ask(job, router_span_check_next(&job->span_check), on_checked, job);
}

/* Fails a DeleteRange that they refuse, before it fences a ledger or deletes a portion. */
static void check_safeguards(struct etcd_job *job, struct etcd_span span) {
    router_span_check_init(&job->span_check, router_protected_prefix(job->call.caller.router),
                           span.key, etcd_span_is_open(span) ? SLICE_EMPTY : span.end);
    check_on(job);
}

void etcd_txn_run(struct etcd_job *job) {
    reset(job);
    job->attempt.hopes = may_hope(job);
    if (job->txn == &job->bare.txn) {
        const struct etcd_step step = etcd_step_of(&job->bare.op, false);
        if (step.deletion && step.read.span.end.len > 0) {
            check_safeguards(job, step.read.span);
            return;
        }
    }
    decide(job);
}
