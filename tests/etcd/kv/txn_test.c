/* The rounds that a Txn takes, and its errors. The simulator judges its answers. */
#include <criterion/criterion.h>

#include "tests/etcd/kv/mock.h"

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
