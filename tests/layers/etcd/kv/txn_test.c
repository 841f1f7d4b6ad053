/* The rounds that a Txn takes, and its errors. The simulator judges its answers. */
#include <criterion/criterion.h>

#include "range/store.h"
#include "tests/layers/etcd/kv/mock.h"

static struct mock mock;
static Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
static Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT;
static Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;

/* `txn` puts a key if it is absent. */
static void set_up(void) {
    static Etcdserverpb__RequestOp op = {
        .request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT, .request_put = &put};
    static Etcdserverpb__RequestOp *ops[] = {&op, &op};
    static Etcdserverpb__Compare *compares[] = {&compare};
    mock_init(&mock);
    put.key = compare.key = BYTES("k");
    txn.n_compare = txn.n_success = 1;
    txn.compare = compares;
    txn.success = ops;
}

static void tear_down(void) {
    mock_done(&mock);
}

TestSuite(etcd_kv, .init = set_up, .fini = tear_down);

static void expect_answer(bool succeeded, int64_t revision) {
    cr_assert_eq(mock.replies, 1);
    Etcdserverpb__TxnResponse *response =
        etcdserverpb__txn_response__unpack(NULL, mock.response.len, mock.response.data);
    cr_assert(response->succeeded == succeeded && response->header->revision == revision);
    etcdserverpb__txn_response__free_unpacked(response, NULL);
}

Test(etcd_kv, compares_and_puts_in_one_round) {
    mock_serve(&mock, &txn.base);
    cr_assert(mock.command.guard_count == 1 && mock.command.short_lived);
    mock_answer_write(&mock, TXN_DONE, 7);
    expect_answer(true, 7);
}

Test(etcd_kv, answers_at_the_revision_of_a_refusal) {
    mock_serve(&mock, &txn.base);
    mock_answer_write(&mock, TXN_REFUSED_GUARD, 7);
    mock_answer_read(&mock, "k", 5);
    expect_answer(false, 7);
}

Test(etcd_kv, stops_repeating_at_the_deadline) {
    mock_serve(&mock, &txn.base);
    mock.now_us = mock.call.deadline_us;
    mock_answer_write(&mock, TXN_REFUSED_GUARD, 7);
    cr_assert_eq(mock.failure, ROUTER_TIMEOUT);
}

Test(etcd_kv, denies_a_later_read_before_it_writes) {
    put.prev_kv = true;
    mock.read_permission = ROUTER_DENIED;
    mock_serve(&mock, &put.base);
    cr_assert(mock.failure == ROUTER_DENIED && !mock.done);
}

Test(etcd_kv, leaves_the_outcome_open_after_the_commit) {
    put.prev_kv = true;
    mock_serve(&mock, &put.base);
    mock_answer_write(&mock, TXN_DONE, 7);
    cr_assert_eq(mock.request.at, etcd_revision_to_ts(7) - 1);
    mock_answer(&mock, (struct router_reply){.code = ROUTER_BUSY});
    cr_assert_eq(mock.failure, ROUTER_UNKNOWN);
}

Test(etcd_kv, reports_a_missing_lease) {
    put.lease = 9;
    mock_serve(&mock, &put.base);
    mock_answer_write(&mock, TXN_REFUSED_GUARD, 7);
    cr_assert_eq(mock.code, ETCD_NOT_FOUND);
}

Test(etcd_kv, refuses_two_puts_of_a_key) {
    txn.n_success = 2;
    mock_serve(&mock, &txn.base);
    cr_assert_str_eq(buf_text(&mock.text), "etcdserver: duplicate key given in txn request");
}

Test(etcd_kv, refuses_an_unknown_target) {
    compare.target = 99;
    mock_serve(&mock, &txn.base);
    cr_assert_eq(mock.code, ETCD_INVALID_ARGUMENT);
}

Test(etcd_kv, knows_a_compacted_read_by_its_reason) {
    put.ignore_value = true;
    mock_serve(&mock, &put.base);
    mock_answer(&mock, (struct router_reply){.code = ROUTER_INVALID, .reason = REASON_COMPACTED});
    cr_assert_str_eq(buf_text(&mock.text),
                     "etcdserver: mvcc: required revision has been compacted");
}

Test(etcd_kv, gives_no_advice_on_request_ids) {
    mock_serve(&mock, &put.base);
    mock_answer(&mock, (struct router_reply){.code = ROUTER_UNAVAILABLE,
                                             .text = SLICE_LITERAL("no leader; use the same id"),
                                             .advice_offset = 9});
    cr_assert_str_eq(buf_text(&mock.text), "no leader");
}

/* Up to three puts or deletions of the keys a to e, or Txns of two such branches. */
static Etcdserverpb__RequestOp **draw_writes(struct arena *arena, struct prng *prng, int depth,
                                             size_t *ret_count) {
    static const char *const keys[] = {"a", "b", "c", "d", "e", ""};
    Etcdserverpb__RequestOp **ops = ARENA_NEW_ARRAY(arena, Etcdserverpb__RequestOp *, 3);
    *ret_count = prng_below(prng, 4);
    for (size_t i = 0; i < *ret_count; i++) {
        Etcdserverpb__RequestOp *op = ops[i] = ETCD_NEW(arena, RequestOp, request_op);
        uint64_t kind = prng_below(prng, depth > 0 ? 4 : 3);
        if (kind == 0) {
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
            op->request_put = ETCD_NEW(arena, PutRequest, put_request);
            op->request_put->key = BYTES(keys[prng_below(prng, 5)]);
        } else if (kind < 3) {
            Etcdserverpb__DeleteRangeRequest *deletion =
                ETCD_NEW(arena, DeleteRangeRequest, delete_range_request);
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
            op->request_delete_range = deletion;
            deletion->key = BYTES(keys[prng_below(prng, 5)]);
            deletion->range_end = BYTES(keys[prng_below(prng, 6)]);
            if (deletion->range_end.len == 0) deletion->range_end.len = kind - 1; /* or open */
        } else {
            Etcdserverpb__TxnRequest *nested = ETCD_NEW(arena, TxnRequest, txn_request);
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
            op->request_txn = nested;
            nested->success = draw_writes(arena, prng, depth - 1, &nested->n_success);
            nested->failure = draw_writes(arena, prng, depth - 1, &nested->n_failure);
        }
    }
    return ops;
}

/* A bit for each key. */
struct written {
    unsigned put, deleted;
    bool twice;
};

static struct written written_by(Etcdserverpb__RequestOp **ops, size_t count) {
    struct written all = {0};
    for (size_t i = 0; i < count; i++) {
        struct written one = {0};
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
            one.put = 1U << (ops[i]->request_put->key.data[0] - 'a');
        } else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
            const Etcdserverpb__TxnRequest *nested = ops[i]->request_txn;
            struct written other = written_by(nested->failure, nested->n_failure);
            one = written_by(nested->success, nested->n_success);
            one = (struct written){one.put | other.put, one.deleted | other.deleted,
                                   one.twice || other.twice};
        } else {
            const Etcdserverpb__DeleteRangeRequest *deletion = ops[i]->request_delete_range;
            int key = deletion->key.data[0];
            int end = deletion->range_end.len > 0 ? deletion->range_end.data[0] : key + 1;
            for (; key < (end > 0 ? end : 'f'); key++)
                one.deleted |= 1U << (key - 'a');
        }
        all.twice |= one.twice || (one.put & (all.put | all.deleted)) || (one.deleted & all.put);
        all.put |= one.put;
        all.deleted |= one.deleted;
    }
    return all;
}

Test(etcd_kv, finds_exactly_the_keys_that_are_written_twice) {
    struct prng prng;
    prng_init(&prng, 1);
    txn.n_compare = 0;
    for (int i = 0; i < 5000; i++) {
        struct arena arena = {0};
        txn.success = draw_writes(&arena, &prng, 2, &txn.n_success);
        mock_serve(&mock, &txn.base);
        cr_assert_eq(mock.code == ETCD_INVALID_ARGUMENT,
                     written_by(txn.success, txn.n_success).twice, "draw %d", i);
        mock_done(&mock);
        mock_init(&mock);
        arena_done(&arena);
    }
}

static bool may_not_write(void *ctx, const struct router_interval *interval) {
    return false;
}

Test(etcd_kv, leaves_the_outcome_open_after_a_portion) {
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const struct range_row rows[] = {{.key = SLICE_LITERAL("a"), .version = 1},
                                     {.key = SLICE_LITERAL("b"), .version = 1}};
    deletion.key = BYTES("a");
    deletion.range_end = BYTES("z");
    mock.call.limits = (struct etcd_kv_limits){.deletes_in_portions = true, .event_bytes_max = 200};
    mock_serve(&mock, &deletion.base);
    mock_answer(&mock, (struct router_reply){
                           .rows = rows, .row_count = 2, .as_of = etcd_revision_to_ts(MOCK_NOW)});
    cr_assert_eq(mock.command.op_count, 1);
    mock_answer_write(&mock, TXN_DONE, MOCK_NOW + 1);
    cr_assert_eq(mock.request.op, ROUTER_SCAN);
    mock_answer(&mock, (struct router_reply){.code = ROUTER_BUSY});
    cr_assert_eq(mock.failure, ROUTER_UNKNOWN);
}

/* The mock's router knows no range, so a fence would wait there. */
Test(etcd_kv, raises_no_fence_without_the_permission_to_write) {
    put.ignore_value = true;
    mock.call.may_write = may_not_write;
    mock_serve(&mock, &put.base);
    for (int permitted = 0; permitted < 2; permitted++) {
        if (permitted) mock.call.may_write = NULL;
        if (permitted) mock_serve(&mock, &put.base);
        mock_answer_read(&mock, "k", 5);
        mock_answer_write(&mock, TXN_REFUSED_GUARD, 0);
        cr_assert_eq(mock.done == NULL, permitted);
        if (!permitted) mock_answer(&mock, (struct router_reply){.code = ROUTER_BUSY});
        mock.ends = 0;
    }
    mock.now_us = mock.call.deadline_us; /* so that the job ends with the router */
}
