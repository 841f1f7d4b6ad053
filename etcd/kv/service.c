/* The methods of the service KV, and the checks of their requests. */
#include "base/memory.h"
#include "etcd/compaction.h"
#include "etcd/kv/job.h"
#include "etcd/revision.h"

#define LIST_MAX 128U   /* compares, or operations of one branch: etcd's default */
#define PARTS_MAX 1024U /* of a request with all that is nested in it */

/* ---- checks. False: the job has failed. ---- */

static bool refuse(struct etcd_job *job, const char *text) {
    etcd_job_fail(job, ETCD_INVALID_ARGUMENT, text);
    return false;
}

/* Some reads follow the commit, and must not be denied only then. */
static bool check_span(struct etcd_job *job, struct etcd_span span, size_t bytes_max, bool reads) {
    if (span.key.len == 0) return refuse(job, "etcdserver: key is not provided");
    if (span.key.len > bytes_max || span.end.len > bytes_max)
        return refuse(job, "a key may have at most 4096 bytes");
    if (!reads || etcd_span_is_empty(span)) return true;
    struct buf behind = buf_from_slice(span.key), error = {0};
    buf_append_byte(&behind, 0);
    struct router_interval interval = {span.key, span.end.len ? span.end : slice_from_buf(&behind)};
    if (etcd_span_is_open(span)) interval.end = SLICE_EMPTY;
    enum router_code code =
        job->call.caller.io->check_read(job->call.caller.ctx, &interval, &error);
    if (code != ROUTER_OK) etcd_job_fail_router(job, code, slice_from_buf(&error));
    buf_done(&behind);
    buf_done(&error);
    return code == ROUTER_OK;
}

static bool check_txn(struct etcd_job *job, const Etcdserverpb__TxnRequest *txn);

static bool check_op(struct etcd_job *job, const Etcdserverpb__RequestOp *op) {
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET)
        return refuse(job, "etcdserver: key not found");
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
        return check_txn(job, op->request_txn);
    const struct etcd_step step = etcd_step_of(op, false);
    const Etcdserverpb__PutRequest *put = step.put;
    /* A page may begin just behind a longest key. Such a bound never gets into a write. */
    size_t bytes_max =
        step.range && step.read.span.end.len > 0 ? TXN_BOUND_BYTES_MAX : TXN_KEY_BYTES_MAX;
    if (!check_span(job, step.read.span, bytes_max, etcd_step_reads(&step))) return false;
    if (!put) return true;
    if (put->ignore_value && put->value.len > 0)
        return refuse(job, "etcdserver: value is provided");
    if (put->ignore_lease && put->lease != 0) return refuse(job, "etcdserver: lease is provided");
    return put->value.len <= TXN_TRACKED_VALUE_BYTES_MAX ||
           refuse(job, "etcdserver: request is too large");
}

static bool is_nested(const Etcdserverpb__RequestOp *op) {
    return op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
}

/* Whether one may put a key that the other puts or deletes. */
static bool overlap(const Etcdserverpb__RequestOp *one, const Etcdserverpb__RequestOp *other) {
    if (is_nested(one)) {
        const Etcdserverpb__TxnRequest *txn = one->request_txn;
        for (size_t i = 0; i < txn->n_success + txn->n_failure; i++)
            if (overlap(i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success],
                        other))
                return true;
        return false;
    }
    if (is_nested(other)) return overlap(other, one);
    const struct etcd_step first = etcd_step_of(one, false);
    const struct etcd_step second = etcd_step_of(other, false);
    if (first.range || second.range) return false;
    return first.put ? etcd_span_has(second.read.span, first.read.span.key)
                     : second.put && etcd_span_has(first.read.span, second.read.span.key);
}

static bool check_branch(struct etcd_job *job, Etcdserverpb__RequestOp **ops, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (!check_op(job, ops[i])) return false;
        for (size_t earlier = 0; earlier < i; earlier++)
            if (overlap(ops[earlier], ops[i]))
                return refuse(job, "etcdserver: duplicate key given in txn request");
    }
    return true;
}

/* It also lists the compares, and counts the operations. */
static bool check_txn(struct etcd_job *job, const Etcdserverpb__TxnRequest *txn) {
    job->op_count += (uint32_t)(txn->n_success + txn->n_failure);
    if (txn->n_compare > LIST_MAX || txn->n_success > LIST_MAX || txn->n_failure > LIST_MAX ||
        txn->n_compare + job->compare_count + job->op_count > PARTS_MAX)
        return refuse(job, "etcdserver: too many operations in txn request");
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Etcdserverpb__Compare *compare = txn->compare[i];
        if ((unsigned)compare->target > ETCDSERVERPB__COMPARE__COMPARE_TARGET__LEASE ||
            (unsigned)compare->result > ETCDSERVERPB__COMPARE__COMPARE_RESULT__NOT_EQUAL)
            return refuse(job, "a compare has an unknown target or result");
        if (!check_span(job, etcd_span_of(compare->key, compare->range_end), TXN_KEY_BYTES_MAX,
                        true))
            return false;
        MEMORY_RESERVE(job->compares, job->compare_cap, job->compare_count + 1);
        job->compares[job->compare_count++] = compare;
    }
    return check_branch(job, txn->success, txn->n_success) &&
           check_branch(job, txn->failure, txn->n_failure);
}

/* ---- Compact ---- */

static void compact(struct etcd_job *job);

static void compacted(struct etcd_job *job) {
    if (job->attempt.commit_ts == 0) {
        etcd_job_reset(job);
        etcd_job_read_compacted(job, compact);
        return;
    }
    Etcdserverpb__CompactionResponse response = ETCDSERVERPB__COMPACTION_RESPONSE__INIT;
    job->header.revision = etcd_revision_from_ts(job->attempt.commit_ts);
    response.header = &job->header;
    etcd_job_reply(job, &response.base);
}

static void compact(struct etcd_job *job) {
    const Etcdserverpb__CompactionRequest *request = (const void *)job->call.request;
    struct etcd_attempt *attempt = &job->attempt;
    bool is_future = request->revision > etcd_revision_from_ts(attempt->snapshot);
    if (is_future || request->revision <= attempt->compacted) {
        etcd_job_fail(job, ETCD_OUT_OF_RANGE, is_future ? ETCD_FUTURE : ETCD_COMPACTED);
        return;
    }
    struct buf value = {0};
    encode_varint(&value, (uint64_t)request->revision);
    struct txn_op op = {.kind = TXN_OP_PUT,
                        .key = etcd_compaction_key(&attempt->arena),
                        .value = slice_from_buf(&value)};
    struct txn_guard guard = {
        .kind = TXN_GUARD_UNCHANGED, .key = op.key, .version = attempt->snapshot};
    const struct txn_command command = {
        .reserved = true, .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    etcd_job_write(job, command, compacted);
    buf_done(&value);
}

/* ---- calls ---- */

static const Etcdserverpb__TxnRequest *txn_of(struct etcd_job *job) {
    const ProtobufCMessageDescriptor *type = job->call.request->descriptor;
    void *request = (void *)job->call.request; /* It is only read. */
    Etcdserverpb__RequestOp *op = job->bare.ops[0] = &job->bare.op;
    if (type == &etcdserverpb__txn_request__descriptor) return request;
    if (type == &etcdserverpb__range_request__descriptor) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
        op->request_range = request;
    } else if (type == &etcdserverpb__put_request__descriptor) {
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        op->request_put = request;
    } else {
        ASSERT(type == &etcdserverpb__delete_range_request__descriptor);
        op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        op->request_delete_range = request;
    }
    job->bare.txn = (Etcdserverpb__TxnRequest){.n_success = 1, .success = job->bare.ops};
    return &job->bare.txn;
}

void etcd_kv_serve(const struct etcd_kv_call *call) {
    struct etcd_job *job = etcd_job_new(call);
    if (call->request->descriptor == &etcdserverpb__compaction_request__descriptor) {
        etcd_job_read_compacted(job, compact);
        return;
    }
    job->txn = txn_of(job);
    if (!check_txn(job, job->txn)) return;
    etcd_serializable_begin(job);
    etcd_txn_run(job);
}
