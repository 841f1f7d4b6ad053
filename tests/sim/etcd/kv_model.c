#include "tests/sim/etcd/kv_model.h"

#include <inttypes.h>

#define OP(name) ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_##name
#define TARGET(name) ETCDSERVERPB__COMPARE__COMPARE_TARGET__##name
#define OPERAND(name) ETCDSERVERPB__COMPARE__TARGET_UNION_##name
#define RESULT(name) ETCDSERVERPB__COMPARE__COMPARE_RESULT__##name

ProtobufCBinaryData kv_key(uint32_t number) {
    static const char *const names[KV_KEYS + 1] = {"t0", "t1", "t2", "t3", "t4",
                                                   "t5", "t6", "t7", "t8"};
    return etcd_bytes(slice_from_text(names[number]));
}

/* The members of the union all point to messages. */
const ProtobufCMessage *kv_request_of(const Etcdserverpb__RequestOp *op) {
    return (const void *)op->request_txn;
}

/* ---- requests ---- */

struct draw {
    struct arena *arena;
    struct prng *prng;
    struct slice value;
    int64_t past;
};

static uint32_t below(const struct draw *draw, uint32_t bound) {
    return (uint32_t)prng_below(draw->prng, bound);
}

static ProtobufCBinaryData draw_span(const struct draw *draw, uint32_t interval_percent,
                                     ProtobufCBinaryData *ret_end) {
    uint32_t first = below(draw, KV_KEYS);
    if (below(draw, 100) < interval_percent)
        *ret_end = kv_key(first + below(draw, KV_KEYS + 1 - first));
    return kv_key(first);
}

static Etcdserverpb__Compare *draw_compare(const struct draw *draw) {
    Etcdserverpb__Compare *compare = ETCD_NEW(draw->arena, Compare, compare);
    compare->key = draw_span(draw, 20, &compare->range_end);
    compare->result = below(draw, 4);
    compare->target = below(draw, TARGET(LEASE));
    if (compare->target == TARGET(VALUE)) {
        compare->target_union_case = OPERAND(VALUE);
        compare->value = etcd_bytes(draw->value);
    } else if (compare->target == TARGET(VERSION)) {
        compare->target_union_case = OPERAND(VERSION);
        compare->version = below(draw, 3);
    } else {
        compare->target_union_case =
            compare->target == TARGET(MOD) ? OPERAND(MOD_REVISION) : OPERAND(CREATE_REVISION);
        compare->mod_revision = below(draw, 2) ? draw->past : 0;
    }
    return compare;
}

static Etcdserverpb__RangeRequest *draw_range(const struct draw *draw) {
    Etcdserverpb__RangeRequest *range = ETCD_NEW(draw->arena, RangeRequest, range_request);
    range->key = draw_span(draw, 80, &range->range_end);
    range->limit = below(draw, 4);
    range->sort_order = below(draw, 3);
    range->count_only = below(draw, 8) == 0;
    range->keys_only = below(draw, 8) == 0;
    if (below(draw, 6) == 0) range->revision = draw->past;
    if (below(draw, 8) == 0) range->max_mod_revision = draw->past;
    return range;
}

static Etcdserverpb__RequestOp *draw_op(const struct draw *draw, uint32_t txn_percent);

static Etcdserverpb__RequestOp **draw_branch(const struct draw *draw, size_t count) {
    Etcdserverpb__RequestOp **ops = ARENA_NEW_ARRAY(draw->arena, Etcdserverpb__RequestOp *, count);
    for (size_t i = 0; i < count; i++)
        ops[i] = draw_op(draw, 8);
    return ops;
}

static Etcdserverpb__TxnRequest *draw_txn(const struct draw *draw) {
    Etcdserverpb__TxnRequest *txn = ETCD_NEW(draw->arena, TxnRequest, txn_request);
    txn->n_compare = below(draw, 3);
    txn->compare = ARENA_NEW_ARRAY(draw->arena, Etcdserverpb__Compare *, txn->n_compare);
    for (size_t i = 0; i < txn->n_compare; i++)
        txn->compare[i] = draw_compare(draw);
    txn->n_success = 1 + below(draw, 3);
    txn->success = draw_branch(draw, txn->n_success);
    txn->n_failure = below(draw, 3);
    txn->failure = draw_branch(draw, txn->n_failure);
    return txn;
}

static Etcdserverpb__RequestOp *draw_op(const struct draw *draw, uint32_t txn_percent) {
    Etcdserverpb__RequestOp *op = ETCD_NEW(draw->arena, RequestOp, request_op);
    uint32_t kind = below(draw, 100);
    if (below(draw, 100) < txn_percent) {
        op->request_case = OP(TXN);
        op->request_txn = draw_txn(draw);
    } else if (kind < 35) {
        op->request_case = OP(RANGE);
        op->request_range = draw_range(draw);
    } else if (kind < 85) {
        op->request_case = OP(PUT);
        op->request_put = ETCD_NEW(draw->arena, PutRequest, put_request);
        op->request_put->key = kv_key(below(draw, KV_KEYS));
        op->request_put->prev_kv = below(draw, 2) == 0;
        op->request_put->ignore_value = below(draw, 10) == 0;
        if (!op->request_put->ignore_value) op->request_put->value = etcd_bytes(draw->value);
    } else {
        op->request_case = OP(DELETE_RANGE);
        op->request_delete_range = ETCD_NEW(draw->arena, DeleteRangeRequest, delete_range_request);
        op->request_delete_range->key = draw_span(draw, 60, &op->request_delete_range->range_end);
        op->request_delete_range->prev_kv = below(draw, 2) == 0;
    }
    return op;
}

Etcdserverpb__RequestOp *kv_draw(struct arena *arena, struct prng *prng, struct slice value,
                                 int64_t past) {
    return draw_op(&(struct draw){arena, prng, arena_copy(arena, value), past}, 70);
}

Etcdserverpb__RequestOp *kv_read_all(struct arena *arena) {
    Etcdserverpb__RequestOp *op = ETCD_NEW(arena, RequestOp, request_op);
    op->request_case = OP(RANGE);
    op->request_range = ETCD_NEW(arena, RangeRequest, range_request);
    op->request_range->key = kv_key(0);
    op->request_range->range_end = kv_key(KV_KEYS);
    return op;
}

/* ---- responses ---- */

static void print_row(const Etcdserverpb__KeyValue *row, struct buf *answer) {
    buf_append(answer, etcd_slice(row->key));
    buf_append_byte(answer, '=');
    buf_append(answer, etcd_slice(row->value));
    buf_printf(answer, "(%" PRId64 " %" PRId64 " %" PRId64 ") ", row->create_revision,
               row->mod_revision, row->version);
}

int64_t kv_print(const ProtobufCMessage *response, struct buf *answer) {
    if (response->descriptor == &etcdserverpb__txn_response__descriptor) {
        const Etcdserverpb__TxnResponse *txn = (const void *)response;
        buf_printf(answer, "txn %d; ", txn->succeeded);
        for (size_t i = 0; i < txn->n_responses; i++)
            kv_print((const void *)txn->responses[i]->response_txn, answer);
        return txn->header->revision;
    }
    if (response->descriptor == &etcdserverpb__range_response__descriptor) {
        const Etcdserverpb__RangeResponse *range = (const void *)response;
        for (size_t i = 0; i < range->n_kvs; i++)
            print_row(range->kvs[i], answer);
        buf_printf(answer, "count %d more %d; ", (int)range->count, range->more);
        return range->header->revision;
    }
    if (response->descriptor == &etcdserverpb__put_response__descriptor) {
        const Etcdserverpb__PutResponse *put = (const void *)response;
        if (put->prev_kv) print_row(put->prev_kv, answer);
        buf_printf(answer, "put; ");
        return put->header->revision;
    }
    const Etcdserverpb__DeleteRangeResponse *deletion = (const void *)response;
    for (size_t i = 0; i < deletion->n_prev_kvs; i++)
        print_row(deletion->prev_kvs[i], answer);
    buf_printf(answer, "deleted %d; ", (int)deletion->deleted);
    return deletion->header->revision;
}

/* ---- the model ---- */

static bool is_within(const Etcdserverpb__KeyValue *row, ProtobufCBinaryData key,
                      ProtobufCBinaryData end) {
    if (row->version == 0) return false;
    uint8_t digit = row->key.data[1];
    return end.len == 0 ? digit == key.data[1] : digit >= key.data[1] && digit < end.data[1];
}

static bool holds_for(const Etcdserverpb__Compare *compare, const Etcdserverpb__KeyValue *row) {
    const int64_t numbers[] = {[TARGET(VERSION)] = row->version,
                               [TARGET(CREATE)] = row->create_revision,
                               [TARGET(MOD)] = row->mod_revision};
    int64_t order = compare->target == TARGET(VALUE)
                        ? slice_compare(etcd_slice(row->value), etcd_slice(compare->value))
                        : numbers[compare->target] - compare->version;
    const bool results[] = {[RESULT(EQUAL)] = (order == 0),
                            [RESULT(GREATER)] = (order > 0),
                            [RESULT(LESS)] = (order < 0),
                            [RESULT(NOT_EQUAL)] = (order != 0)};
    return results[compare->result];
}

static bool holds(const struct kv_state *state, const Etcdserverpb__Compare *compare) {
    bool found = false;
    for (uint32_t i = 0; i < KV_KEYS; i++) {
        if (!is_within(&state->rows[i], compare->key, compare->range_end)) continue;
        if (!holds_for(compare, &state->rows[i])) return false;
        found = true;
    }
    return found ||
           (compare->target != TARGET(VALUE) && holds_for(compare, &(Etcdserverpb__KeyValue){0}));
}

/* Nested compares too see the state before the request. */
static void run_txn(struct kv_state *state, const Etcdserverpb__TxnRequest *txn,
                    struct buf *answer) {
    bool succeeded = true;
    for (size_t i = 0; i < txn->n_compare; i++)
        succeeded &= holds(state->before, txn->compare[i]);
    buf_printf(answer, "txn %d; ", succeeded);
    for (size_t i = 0; i < (succeeded ? txn->n_success : txn->n_failure); i++)
        kv_model_run(state, succeeded ? txn->success[i] : txn->failure[i], answer);
}

static void run_range(const struct kv_state *state, const Etcdserverpb__RangeRequest *range,
                      struct buf *answer) {
    while (range->revision > 0 && state->revision > range->revision)
        state = state->before;
    bool descends = range->sort_order == ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    int64_t room = range->limit > 0 ? range->limit : KV_KEYS;
    int count = 0;
    for (uint32_t i = 0; i < KV_KEYS; i++) {
        Etcdserverpb__KeyValue row = state->rows[descends ? KV_KEYS - 1 - i : i];
        if (!is_within(&row, range->key, range->range_end)) continue;
        count++;
        if (range->max_mod_revision > 0 && row.mod_revision > range->max_mod_revision) continue;
        if (range->keys_only) row.value.len = 0;
        if (!range->count_only && room-- > 0) print_row(&row, answer);
    }
    buf_printf(answer, "count %d more %d; ", count, room < 0);
}

static void run_put(struct kv_state *state, const Etcdserverpb__PutRequest *put,
                    struct buf *answer) {
    Etcdserverpb__KeyValue *row = &state->rows[put->key.data[1] - '0'];
    if (put->prev_kv && row->version > 0) print_row(row, answer);
    buf_printf(answer, "%s; ", put->ignore_value && row->version == 0 ? "key not found" : "put");
    if (row->version++ == 0) row->create_revision = state->revision;
    if (!put->ignore_value) row->value = put->value;
    row->key = put->key;
    row->mod_revision = state->revision;
}

static void run_deletion(struct kv_state *state, const Etcdserverpb__DeleteRangeRequest *deletion,
                         struct buf *answer) {
    int count = 0;
    for (uint32_t i = 0; i < KV_KEYS; i++) {
        if (!is_within(&state->rows[i], deletion->key, deletion->range_end)) continue;
        if (deletion->prev_kv) print_row(&state->rows[i], answer);
        state->rows[i] = (Etcdserverpb__KeyValue){0};
        count++;
    }
    buf_printf(answer, "deleted %d; ", count);
}

void kv_model_run(struct kv_state *state, const Etcdserverpb__RequestOp *op, struct buf *answer) {
    if (op->request_case == OP(TXN)) run_txn(state, op->request_txn, answer);
    if (op->request_case == OP(RANGE)) run_range(state, op->request_range, answer);
    if (op->request_case == OP(PUT)) run_put(state, op->request_put, answer);
    if (op->request_case == OP(DELETE_RANGE)) run_deletion(state, op->request_delete_range, answer);
}
