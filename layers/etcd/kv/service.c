/* The methods of the service KV, and the checks of their requests. */
#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "layers/etcd/compaction.h"
#include "layers/etcd/kv/job.h"
#include "layers/etcd/revision.h"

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

static bool check_txn(struct etcd_job *job, const Etcdserverpb__TxnRequest *txn, size_t ops_max);

static bool check_op(struct etcd_job *job, const Etcdserverpb__RequestOp *op) {
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET)
        return refuse(job, "etcdserver: key not found");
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

/* A put or a deletion, and the operation of a branch in which it lies. */
struct write {
    struct etcd_span span;
    size_t owner;
    bool puts;
};

struct writes {
    struct write *items;
    size_t count, cap;
};

static void list_writes(struct writes *writes, const Etcdserverpb__RequestOp *op, size_t owner) {
    if (is_nested(op)) {
        for (size_t i = 0; i < op->request_txn->n_success; i++)
            list_writes(writes, op->request_txn->success[i], owner);
        for (size_t i = 0; i < op->request_txn->n_failure; i++)
            list_writes(writes, op->request_txn->failure[i], owner);
        return;
    }
    const struct etcd_step step = etcd_step_of(op, false);
    if (step.range || etcd_span_is_empty(step.read.span)) return;
    MEMORY_RESERVE(writes->items, writes->cap, writes->count + 1);
    writes->items[writes->count++] = (struct write){step.read.span, owner, step.put != NULL};
}

/* By their first keys, and deletions before puts. */
static int compare_writes(const void *a, const void *b) {
    const struct write *left = a, *right = b;
    int order = slice_compare(left->span.key, right->span.key);
    return order != 0 ? order : left->puts - right->puts;
}

/* Whether `write` ends behind `other`, which begins no later and may be NULL. */
static bool outreaches(const struct write *write, const struct write *other) {
    if (!other || !etcd_span_has(other->span, write->span.key)) return true;
    if (etcd_span_is_open(other->span) || write->span.end.len == 0) return false;
    return etcd_span_is_open(write->span) || slice_compare(write->span.end, other->span.end) > 0;
}

/* Whether one owner may put a key that another puts or deletes. Of the writes so far, it keeps the
 * one that reaches furthest, and the furthest of any other owner. */
static bool overlap(const struct writes *sorted) {
    const struct write *first = NULL, *second = NULL;
    for (size_t i = 0; i < sorted->count; i++) {
        const struct write *write = &sorted->items[i];
        bool has_same_owner = first && first->owner == write->owner;
        const struct write *rival = has_same_owner ? second : first;
        if (write->puts && rival && etcd_span_has(rival->span, write->span.key)) return true;
        if (outreaches(write, first)) {
            second = rival;
            first = write;
        } else if (!has_same_owner && outreaches(write, second)) {
            second = write;
        }
    }
    return false;
}

static bool check_branch(struct etcd_job *job, Etcdserverpb__RequestOp **ops, size_t count,
                         size_t ops_max) {
    for (size_t i = 0; i < count; i++)
        if (is_nested(ops[i]) ? !check_txn(job, ops[i]->request_txn, ops_max)
                              : !check_op(job, ops[i]))
            return false;
    if (count < 2) return true;
    struct writes writes = {0};
    for (size_t i = 0; i < count; i++)
        list_writes(&writes, ops[i], i);
    if (writes.count > 1) qsort(writes.items, writes.count, sizeof(*writes.items), compare_writes);
    bool overlaps = overlap(&writes);
    memory_free(writes.items);
    return !overlaps || refuse(job, "etcdserver: duplicate key given in txn request");
}

static size_t txn_ops_max(const struct etcd_job *job) {
    return job->call.limits.txn_ops_max > 0 ? job->call.limits.txn_ops_max : ETCD_TXN_OPS_DEFAULT;
}

/* It also lists the compares, and counts the operations. As in etcd, each of the three lists may
 * have `ops_max`, and a nested Txn what the longest of them leaves. */
static bool check_txn(struct etcd_job *job, const Etcdserverpb__TxnRequest *txn, size_t ops_max) {
    size_t longest = max_u64(txn->n_compare, max_u64(txn->n_success, txn->n_failure));
    size_t parts_max = 3 * max_u64(txn_ops_max(job), ETCD_TXN_OPS_DEFAULT); /* with all nested */
    job->op_count += (uint32_t)(txn->n_success + txn->n_failure);
    if (longest > ops_max || txn->n_compare + job->compare_count + job->op_count > parts_max)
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
    return check_branch(job, txn->success, txn->n_success, ops_max - longest) &&
           check_branch(job, txn->failure, txn->n_failure, ops_max - longest);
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
    if (!check_txn(job, job->txn, txn_ops_max(job))) return;
    etcd_serializable_begin(job);
    etcd_txn_run(job);
}
