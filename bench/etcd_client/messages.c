#include "bench/etcd_client/messages.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"

/* ---- requests ---- */

bool etcd_put_of(const struct txn_command *command, Etcdserverpb__PutRequest *ret_put) {
    if (command->guard_count != 0 || command->op_count != 1 || command->ops[0].kind != TXN_OP_PUT)
        return false;
    etcdserverpb__put_request__init(ret_put);
    ret_put->key = rpc_bytes_from_slice(command->ops[0].key);
    ret_put->value = rpc_bytes_from_slice(command->ops[0].value);
    return true;
}

bool etcd_update_of(const struct txn_command *command, struct etcd_update *ret_update) {
    if (command->guard_count != 0 || (command->op_count != 2 && command->op_count != 4))
        return false;
    ret_update->count = command->op_count / 2;
    for (uint32_t i = 0; i < ret_update->count; i++) {
        const struct txn_op *add = &command->ops[2 * i], *insert = add + 1;
        struct etcd_leg *leg = &ret_update->legs[i];
        if (add->kind != TXN_OP_ADD || insert->kind != TXN_OP_INSERT) return false;
        buf_assign(&leg->counter_key, add->key);
        buf_assign(&leg->record_key, insert->key);
        buf_assign(&leg->record_value, insert->value);
        leg->delta = add->delta;
        leg->minimum = add->minimum;
        leg->maximum = add->maximum;
    }
    return true;
}

void etcd_update_done(struct etcd_update *update) {
    for (uint32_t i = 0; i < ETCD_LEGS_MAX; i++) {
        buf_done(&update->legs[i].counter_key);
        buf_done(&update->legs[i].record_key);
        buf_done(&update->legs[i].record_value);
    }
}

bool etcd_range_of(const struct router_request *request, Etcdserverpb__RangeRequest *ret_range) {
    /* etcd knows no empty keys: one zero byte is the first key, and as an end it means "all". */
    static const struct slice zero = {(const uint8_t *)"\0", 1};
    etcdserverpb__range_request__init(ret_range);
    ret_range->serializable = request->read_mode == RANGE_READ_STALE;
    if (request->op == ROUTER_GET) {
        if (request->key_count != 1) return false;
        ret_range->key = rpc_bytes_from_slice(request->keys[0]);
        return true;
    }
    if (request->op != ROUTER_SCAN || request->reverse) return false;
    ret_range->key = rpc_bytes_from_slice(request->start.len ? request->start : zero);
    ret_range->range_end = rpc_bytes_from_slice(request->end.len ? request->end : zero);
    ret_range->limit = request->row_limit;
    ret_range->keys_only = request->keys_only;
    return true;
}

static Etcdserverpb__RequestOp *put_op(Etcdserverpb__RequestOp *op, Etcdserverpb__PutRequest *put,
                                       struct slice key, struct slice value) {
    etcdserverpb__request_op__init(op);
    etcdserverpb__put_request__init(put);
    put->key = rpc_bytes_from_slice(key);
    put->value = rpc_bytes_from_slice(value);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
    return op;
}

bool etcd_put_batch_of(const struct txn_command *command, struct etcd_put_batch *ret_batch) {
    const struct txn_op *ops = command->ops;
    uint32_t count = command->op_count;
    if (command->guard_count != 0 || count == 0 || count > ETCD_BATCH_PUTS_MAX) return false;
    for (uint32_t i = 0; i < count; i++)
        if (ops[i].kind != TXN_OP_PUT) return false;
    for (uint32_t i = 0; i < count; i++)
        ret_batch->on_success[i] =
            put_op(&ret_batch->ops[i], &ret_batch->puts[i], ops[i].key, ops[i].value);
    etcdserverpb__txn_request__init(&ret_batch->request);
    ret_batch->request.n_success = count;
    ret_batch->request.success = ret_batch->on_success;
    return true;
}

static Etcdserverpb__RequestOp *range_op(Etcdserverpb__RequestOp *op,
                                         Etcdserverpb__RangeRequest *range, struct slice key) {
    etcdserverpb__request_op__init(op);
    etcdserverpb__range_request__init(range);
    range->key = rpc_bytes_from_slice(key);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    op->request_range = range;
    return op;
}

static void add_leg(struct etcd_transaction *transaction, uint32_t index,
                    const struct etcd_leg *leg, struct etcd_counter counter) {
    struct etcd_transaction_leg *own = &transaction->legs[index];
    struct slice counter_key = slice_from_buf(&leg->counter_key);
    int64_t sum = 0;
    enum etcd_step step = etcd_update_step(leg, counter.number, &sum);
    ASSERT(step == ETCD_STEP_GO);
    int digits = snprintf(own->number, sizeof(own->number), "%" PRId64, sum);

    etcdserverpb__compare__init(&own->unchanged);
    own->unchanged.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    own->unchanged.key = rpc_bytes_from_slice(counter_key);
    own->unchanged.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    own->unchanged.mod_revision = counter.revision;
    transaction->compares[index] = &own->unchanged;
    transaction->on_success[2 * index] = put_op(&own->ops[0], &own->put_counter, counter_key,
                                                slice_make(own->number, (size_t)digits));
    transaction->on_success[2 * index + 1] =
        put_op(&own->ops[1], &own->put_record, slice_from_buf(&leg->record_key),
               slice_from_buf(&leg->record_value));
    transaction->on_failure[1 + index] = range_op(&own->ops[2], &own->range_counter, counter_key);
}

void etcd_transaction_init(struct etcd_transaction *transaction, const struct etcd_update *update,
                           const struct etcd_counter *counters, bool learns) {
    struct slice record_key = slice_from_buf(&update->legs[0].record_key);
    for (uint32_t i = 0; i < update->count; i++)
        add_leg(transaction, i, &update->legs[i], counters[i]);
    etcdserverpb__compare__init(&transaction->absent);
    transaction->absent.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__CREATE;
    transaction->absent.key = rpc_bytes_from_slice(record_key);
    transaction->absent.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_CREATE_REVISION;
    transaction->compares[update->count] = &transaction->absent;
    transaction->on_failure[0] =
        range_op(&transaction->count_record, &transaction->range_record, record_key);
    transaction->range_record.count_only = true;

    etcdserverpb__txn_request__init(&transaction->request);
    transaction->request.n_compare = update->count + 1;
    transaction->request.compare = transaction->compares;
    transaction->request.n_success = 2 * update->count;
    transaction->request.success = transaction->on_success;
    transaction->request.n_failure = learns ? update->count + 1 : 1;
    transaction->request.failure = transaction->on_failure;
}

enum etcd_step etcd_update_step(const struct etcd_leg *leg, int64_t number, int64_t *ret_sum) {
    int64_t sum;
    if (__builtin_add_overflow(number, leg->delta, &sum) || sum < leg->minimum ||
        sum > leg->maximum)
        return ETCD_STEP_BOUND;
    *ret_sum = sum;
    return ETCD_STEP_GO;
}

/* ---- responses ---- */

static enum status read_number(struct slice text, int64_t *ret_number) {
    char copy[24];
    char *end = copy;
    if (text.len == 0 || text.len >= sizeof(copy)) return STATUS_INVALID;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    errno = 0;
    long long number = strtoll(copy, &end, 10);
    if (errno != 0 || end != copy + text.len) return STATUS_INVALID;
    *ret_number = number;
    return STATUS_OK;
}

enum status etcd_counter_read(const Etcdserverpb__RangeResponse *response,
                              struct etcd_counter *ret_counter) {
    struct etcd_counter counter = {0};
    if (response->n_kvs > 0) {
        const Etcdserverpb__KeyValue *kv = response->kvs[0];
        enum status status = read_number(rpc_slice_from_bytes(kv->value), &counter.number);
        if (status != STATUS_OK) return status;
        counter.revision = kv->mod_revision;
    }
    *ret_counter = counter;
    return STATUS_OK;
}

static const Etcdserverpb__RangeResponse *range_response(const Etcdserverpb__TxnResponse *response,
                                                         size_t index) {
    const Etcdserverpb__ResponseOp *op = response->responses[index];
    if (op->response_case != ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) return NULL;
    return op->response_range;
}

enum status etcd_transaction_read(const Etcdserverpb__TxnResponse *response, uint32_t count,
                                  bool *ret_record_exists, struct etcd_counter *ret_counters) {
    if (response->n_responses != 1 + count) return STATUS_CORRUPTION;
    const Etcdserverpb__RangeResponse *record = range_response(response, 0);
    if (!record) return STATUS_CORRUPTION;
    for (uint32_t i = 0; i < count; i++) {
        const Etcdserverpb__RangeResponse *range = range_response(response, 1 + i);
        if (!range || etcd_counter_read(range, &ret_counters[i]) != STATUS_OK)
            return STATUS_CORRUPTION;
    }
    *ret_record_exists = record->count > 0;
    return STATUS_OK;
}

static struct range_row read_row(const Etcdserverpb__KeyValue *kv) {
    return (struct range_row){.key = rpc_slice_from_bytes(kv->key),
                              .value = rpc_slice_from_bytes(kv->value),
                              .version = (uint64_t)kv->mod_revision};
}

void etcd_rows_read(struct arena *arena, enum router_op op,
                    const Etcdserverpb__RangeResponse *response, struct router_reply *ret_reply) {
    size_t count = op == ROUTER_GET ? 1 : response->n_kvs;
    struct range_row *rows = ARENA_NEW_ARRAY(arena, struct range_row, count);
    if (op == ROUTER_GET) rows[0] = (struct range_row){0};
    for (size_t i = 0; i < count && i < response->n_kvs; i++)
        rows[i] = read_row(response->kvs[i]);
    ret_reply->row_count = (uint32_t)count;
    ret_reply->rows = rows;
    ret_reply->more = response->more;
    if (response->more && op == ROUTER_SCAN && count > 0) {
        struct slice last = rows[count - 1].key;
        const char *behind = arena_copy_text(arena, last); /* the smallest key behind it */
        ret_reply->resume = slice_make(behind, last.len + 1);
    }
}
