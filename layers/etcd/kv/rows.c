/* etcd's meaning of compares and operations, on rows that have been read. */
#include <stdlib.h>

#include "layers/etcd/kv/job.h"
#include "layers/etcd/revision.h"

#define TARGET(name) ETCDSERVERPB__COMPARE__COMPARE_TARGET__##name
#define RESULT(name) ETCDSERVERPB__COMPARE__COMPARE_RESULT__##name
#define SORT_BY(name) ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__##name

static int compare_numbers(int64_t left, int64_t right) {
    return (left > right) - (left < right);
}

static int compare_bytes(ProtobufCBinaryData left, ProtobufCBinaryData right) {
    return slice_compare(etcd_slice(left), etcd_slice(right));
}

Etcdserverpb__KeyValue *etcd_read_add(struct etcd_read *read, struct arena *arena) {
    if (read->row_count == read->row_cap) {
        read->row_cap = 2 * read->row_cap + 1;
        Etcdserverpb__KeyValue **rows =
            ARENA_NEW_ARRAY(arena, Etcdserverpb__KeyValue *, read->row_cap);
        for (size_t i = 0; i < read->row_count; i++)
            rows[i] = read->rows[i];
        read->rows = rows;
    }
    read->count++;
    read->rows[read->row_count] = ETCD_NEW(arena, KeyValue, key_value);
    return read->rows[read->row_count++];
}

/* ---- compares ---- */

/* An operand of another kind than the target counts as zero. */
#define OPERAND(compare, kind, field, zero)                                                        \
    ((compare)->target_union_case == ETCDSERVERPB__COMPARE__TARGET_UNION_##kind ? (compare)->field \
                                                                                : (zero))

static int order_of(const Etcdserverpb__Compare *compare, const Etcdserverpb__KeyValue *row) {
    switch (compare->target) {
    case TARGET(VERSION):
        return compare_numbers(row->version, OPERAND(compare, VERSION, version, 0));
    case TARGET(CREATE):
        return compare_numbers(row->create_revision,
                               OPERAND(compare, CREATE_REVISION, create_revision, 0));
    case TARGET(MOD):
        return compare_numbers(row->mod_revision, OPERAND(compare, MOD_REVISION, mod_revision, 0));
    case TARGET(LEASE):
        return compare_numbers(row->lease, OPERAND(compare, LEASE, lease, 0));
    default:
        return compare_bytes(row->value, OPERAND(compare, VALUE, value, (ProtobufCBinaryData){0}));
    }
}

static bool holds_for(const Etcdserverpb__Compare *compare, const Etcdserverpb__KeyValue *row) {
    int order = order_of(compare, row);
    if (compare->result == RESULT(GREATER)) return order > 0;
    if (compare->result == RESULT(LESS)) return order < 0;
    return (order == 0) == (compare->result == RESULT(EQUAL));
}

bool etcd_compare_holds(const Etcdserverpb__Compare *compare, const struct etcd_read *read) {
    static const Etcdserverpb__KeyValue absent = ETCDSERVERPB__KEY_VALUE__INIT;
    if (read->row_count == 0)
        return compare->target != TARGET(VALUE) && holds_for(compare, &absent);
    for (size_t i = 0; i < read->row_count; i++)
        if (!holds_for(compare, read->rows[i])) return false;
    return true;
}

static int64_t revision_operand(const Etcdserverpb__Compare *compare) {
    return compare->target == TARGET(MOD) ? OPERAND(compare, MOD_REVISION, mod_revision, 0)
                                          : OPERAND(compare, CREATE_REVISION, create_revision, 0);
}

/* Timestamps of earlier releases can share a revision. Only equality then never holds by mistake,
 * and a guard that fails by mistake is followed by a read. */
bool etcd_compare_is_guard(const Etcdserverpb__Compare *compare) {
    if (compare->range_end.len > 0) return false;
    if (compare->target == TARGET(MOD) || compare->target == TARGET(CREATE))
        return compare->result == RESULT(EQUAL) && revision_operand(compare) >= 0;
    return OPERAND(compare, VALUE, value, (ProtobufCBinaryData){0}).len <=
           TXN_TRACKED_VALUE_BYTES_MAX;
}

struct txn_guard etcd_compare_guard(const Etcdserverpb__Compare *compare) {
    static const uint8_t relations[] = {[RESULT(EQUAL)] = TXN_EQUAL,
                                        [RESULT(GREATER)] = TXN_GREATER,
                                        [RESULT(LESS)] = TXN_LESS,
                                        [RESULT(NOT_EQUAL)] = TXN_NOT_EQUAL};
    static const uint8_t targets[] = {[TARGET(VERSION)] = TXN_COMPARE_COUNT,
                                      [TARGET(CREATE)] = TXN_COMPARE_CREATE,
                                      [TARGET(MOD)] = TXN_COMPARE_MOD,
                                      [TARGET(VALUE)] = TXN_COMPARE_VALUE,
                                      [TARGET(LEASE)] = TXN_COMPARE_LEASE};
    struct txn_guard guard = {.kind = TXN_GUARD_COMPARE,
                              .key = etcd_slice(compare->key),
                              .target = targets[compare->target],
                              .relation = relations[compare->result]};
    if (compare->target == TARGET(VALUE))
        guard.value = etcd_slice(OPERAND(compare, VALUE, value, (ProtobufCBinaryData){0}));
    else if (compare->target == TARGET(VERSION))
        guard.number = OPERAND(compare, VERSION, version, 0);
    else if (compare->target == TARGET(LEASE))
        guard.number = OPERAND(compare, LEASE, lease, 0);
    else
        guard.number = (int64_t)etcd_revision_to_ts(revision_operand(compare));
    return guard;
}

/* ---- what a step reads ---- */

static bool descends(const Etcdserverpb__RangeRequest *range) {
    return range->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
}

bool etcd_range_is_plain(const Etcdserverpb__RangeRequest *range) {
    bool filters = range->min_mod_revision || range->max_mod_revision ||
                   range->min_create_revision || range->max_create_revision;
    return !filters && range->sort_target == SORT_BY(KEY);
}

/* One row beyond the limit shows that there are more. */
static size_t rows_needed(const Etcdserverpb__RangeRequest *range) {
    if (range->count_only) return 0;
    return !etcd_range_is_plain(range) || range->limit <= 0 ? SIZE_MAX : (size_t)range->limit + 1;
}

struct etcd_step etcd_step_of(const Etcdserverpb__RequestOp *op, bool after_writes) {
    struct etcd_step step = {.read.rows_max = SIZE_MAX};
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
        step.range = op->request_range;
        step.read.span = etcd_span_of(step.range->key, step.range->range_end);
        step.read.keys_only = step.range->count_only ||
                              (step.range->keys_only && step.range->sort_target != SORT_BY(VALUE));
        if (!after_writes) step.read.rows_max = rows_needed(step.range);
        step.read.reverse = descends(step.range) && step.read.rows_max != SIZE_MAX;
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        step.put = op->request_put;
        step.read.span.key = etcd_slice(step.put->key);
    } else {
        step.deletion = op->request_delete_range;
        step.read.span = etcd_span_of(step.deletion->key, step.deletion->range_end);
        step.read.keys_only = !step.deletion->prev_kv;
        step.read.rows_max = TXN_COMMAND_PARTS_MAX + 1; /* but see etcd_deletion_begin */
    }
    return step;
}

bool etcd_step_reads(const struct etcd_step *step) {
    if (step->put) return step->put->prev_kv || step->put->ignore_value || step->put->ignore_lease;
    return !etcd_span_is_empty(step->read.span);
}

bool etcd_step_writes_what_it_reads(const struct etcd_step *step) {
    if (step->put) return step->put->ignore_value || step->put->ignore_lease;
    return step->deletion && step->read.span.end.len > 0;
}

/* ---- earlier writes of the same transaction ---- */

static void lay_put_over(struct etcd_job *job, struct etcd_read *read, const struct txn_op *put) {
    if (!etcd_span_has(read->span, put->key)) return;
    Etcdserverpb__KeyValue *row = NULL;
    for (size_t i = 0; !row && i < read->row_count; i++)
        if (slice_equal(etcd_slice(read->rows[i]->key), put->key)) row = read->rows[i];
    if (!row) {
        row = etcd_read_add(read, &job->attempt.arena);
        row->key = etcd_bytes(put->key);
    }
    if (!put->tracked) row->version = 0;
    if (row->version == 0) row->create_revision = job->header.revision;
    row->value = etcd_bytes(put->value);
    row->mod_revision = job->header.revision;
    row->version++;
    row->lease = put->lease;
}

static void lay_deletion_over(struct etcd_read *read, struct etcd_span span) {
    size_t kept = 0;
    for (size_t i = 0; i < read->row_count; i++)
        if (!etcd_span_has(span, etcd_slice(read->rows[i]->key)))
            read->rows[kept++] = read->rows[i];
    read->row_count = kept;
    read->count = (int64_t)kept;
}

/* ---- answers ---- */

static int compare_rows(const void *a, const void *b, void *ctx) {
    const Etcdserverpb__RangeRequest *range = ctx;
    const Etcdserverpb__KeyValue *left = *(Etcdserverpb__KeyValue *const *)a;
    const Etcdserverpb__KeyValue *right = *(Etcdserverpb__KeyValue *const *)b;
    int by_key = compare_bytes(left->key, right->key), order = by_key;
    if (range->sort_target == SORT_BY(VERSION))
        order = compare_numbers(left->version, right->version);
    else if (range->sort_target == SORT_BY(CREATE))
        order = compare_numbers(left->create_revision, right->create_revision);
    else if (range->sort_target == SORT_BY(MOD))
        order = compare_numbers(left->mod_revision, right->mod_revision);
    else if (range->sort_target == SORT_BY(VALUE))
        order = compare_bytes(left->value, right->value);
    if (order == 0) return by_key;
    return descends(range) ? -order : order;
}

static bool passes(const Etcdserverpb__RangeRequest *range, const Etcdserverpb__KeyValue *row) {
    return row->mod_revision >= range->min_mod_revision &&
           row->create_revision >= range->min_create_revision &&
           (!range->max_mod_revision || row->mod_revision <= range->max_mod_revision) &&
           (!range->max_create_revision || row->create_revision <= range->max_create_revision);
}

static void answer_range(struct etcd_job *job, const struct etcd_step *step) {
    const Etcdserverpb__RangeRequest *range = step->range;
    Etcdserverpb__RangeResponse *response =
        ETCD_NEW(&job->attempt.arena, RangeResponse, range_response);
    Etcdserverpb__KeyValue **rows = step->read.rows;
    size_t count = 0;
    for (size_t i = 0; !range->count_only && !step->read.packs && i < step->read.row_count; i++)
        if (passes(range, rows[i])) rows[count++] = rows[i];
    if (count > 1)
        qsort_r((void *)rows, count, sizeof(Etcdserverpb__KeyValue *), compare_rows, (void *)range);
    for (size_t i = 0; range->keys_only && i < count; i++)
        rows[i]->value.len = 0;
    response->header = &job->header;
    response->count = step->read.count;
    response->more = range->limit > 0 && count > (size_t)range->limit;
    response->n_kvs = response->more ? (size_t)range->limit : count;
    response->kvs = rows;
    if (step->read.packs) response->more = step->read.count > (int64_t)step->read.row_count;
    step->response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE;
    step->response->response_range = response;
}

static void answer_put(struct etcd_job *job, const struct etcd_step *step) {
    Etcdserverpb__PutResponse *response = ETCD_NEW(&job->attempt.arena, PutResponse, put_response);
    response->header = &job->header;
    if (step->put->prev_kv && step->read.row_count > 0) response->prev_kv = step->read.rows[0];
    step->response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT;
    step->response->response_put = response;
}

static void answer_deletion(struct etcd_job *job, const struct etcd_step *step) {
    Etcdserverpb__DeleteRangeResponse *response =
        ETCD_NEW(&job->attempt.arena, DeleteRangeResponse, delete_range_response);
    response->header = &job->header;
    response->deleted = job->portions.deleted + step->read.count;
    response->n_prev_kvs = step->deletion->prev_kv ? step->read.row_count : 0;
    response->prev_kvs = step->read.rows;
    step->response->response_case = ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE;
    step->response->response_delete_range = response;
}

void etcd_step_answer(struct etcd_job *job, struct etcd_step *step) {
    bool is_past = step->range && step->range->revision > 0;
    bool sees = !is_past && etcd_step_reads(step);
    for (const struct etcd_step *before = job->attempt.steps; sees && before < step; before++) {
        if (before->put) lay_put_over(job, &step->read, &before->op);
        if (before->deletion) lay_deletion_over(&step->read, before->read.span);
    }
    if (step->range)
        answer_range(job, step);
    else if (step->put)
        answer_put(job, step);
    else
        answer_deletion(job, step);
}
