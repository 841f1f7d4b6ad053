/* What the pages of a list count, and when replicas serve a serializable read. */
#include <criterion/criterion.h>

#include "tests/layers/etcd/kv/mock.h"

#define SECOND_US UINT64_C(1000000)

static struct mock mock;
static Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;

static void set_up(void) {
    mock_init(&mock);
    mock.call.deadline_us = 5 * SECOND_US;
    range.key = BYTES("a");
}

static void tear_down(void) {
    mock_done(&mock);
}

TestSuite(etcd_lists, .init = set_up, .fini = tear_down);

static void expect_answer(int64_t count, int64_t revision) {
    cr_assert(!mock.done && mock.ends == 0);
    Etcdserverpb__RangeResponse *response =
        etcdserverpb__range_response__unpack(NULL, mock.response.len, mock.response.data);
    cr_assert_eq(response->count, count);
    cr_assert_eq(response->header->revision, revision);
    etcdserverpb__range_response__free_unpacked(response, NULL);
}

/* Asks for one row from `first` on, and gives it. */
static void begin_page(const char *first, const char *resume) {
    const struct range_row rows[] = {{.key = slice_from_text(first), .version = 1}};
    range.key = BYTES(first);
    range.range_end = BYTES("z");
    range.limit = 1;
    mock_serve(&mock, &range.base);
    mock_answer(&mock, (struct router_reply){.rows = rows,
                                             .row_count = 1,
                                             .more = true,
                                             .resume = slice_from_text(resume),
                                             .as_of = etcd_revision_to_ts(MOCK_NOW)});
}

static void answer_count(struct slice start, struct slice end, uint64_t count) {
    cr_assert(mock.request.count_only);
    cr_assert(slice_equal(mock.request.start, start) && slice_equal(mock.request.end, end));
    mock_answer(&mock, (struct router_reply){.count = count});
}

Test(etcd_lists, a_later_page_counts_only_the_keys_since_the_last_one) {
    begin_page("a", "b");
    answer_count(SLICE_LITERAL("b"), SLICE_LITERAL("z"), 24);
    expect_answer(25, MOCK_NOW);
    begin_page("d", "e");
    answer_count(SLICE_LITERAL("a\0"), SLICE_LITERAL("d"), 2);
    expect_answer(22, MOCK_NOW);
    begin_page("b", "c");
    answer_count(SLICE_LITERAL("b"), SLICE_LITERAL("d\0"), 3);
    expect_answer(24, MOCK_NOW);
}

Test(etcd_lists, a_page_counts_no_keys_that_its_user_may_not_read) {
    begin_page("a", "b");
    answer_count(SLICE_LITERAL("b"), SLICE_LITERAL("z"), 24);
    range.key = BYTES("d");
    mock_serve(&mock, &range.base);
    mock.read_permission = ROUTER_DENIED;
    const struct range_row rows[] = {{.key = SLICE_LITERAL("d"), .version = 1}};
    mock_answer(&mock, (struct router_reply){.rows = rows,
                                             .row_count = 1,
                                             .more = true,
                                             .resume = SLICE_LITERAL("f"),
                                             .as_of = etcd_revision_to_ts(MOCK_NOW)});
    answer_count(SLICE_LITERAL("f"), SLICE_LITERAL("z"), 21);
    expect_answer(22, MOCK_NOW);
}

static void wait_in_vain(void) {
    mock.now_us = mock.request.deadline_us;
    mock_answer(&mock, (struct router_reply){.code = ROUTER_UNAVAILABLE});
}

static void turn_to_replicas(int64_t applied) {
    range.serializable = true;
    mock_serve(&mock, &range.base);
    cr_assert(mock.request.read_mode == RANGE_READ_AT && mock.request.deadline_us == SECOND_US);
    wait_in_vain();
    cr_assert(mock.request.read_mode == RANGE_READ_STALE && mock.request.at == 0);
    mock_answer(&mock, (struct router_reply){.as_of = etcd_revision_to_ts(applied)});
}

Test(etcd_lists, replicas_serve_after_a_second) {
    turn_to_replicas(7);
    cr_assert(mock.request.read_mode == RANGE_READ_STALE && mock.request.follower);
    mock_answer_read(&mock, "a", 5);
    expect_answer(1, 7);
}

Test(etcd_lists, a_revision_that_is_gone_is_unavailable) {
    turn_to_replicas(7);
    mock_answer(&mock, (struct router_reply){.code = ROUTER_INVALID, .reason = REASON_COMPACTED});
    cr_assert_eq(mock.failure, ROUTER_UNAVAILABLE);
}

Test(etcd_lists, so_is_a_range_that_has_applied_nothing) {
    turn_to_replicas(0);
    cr_assert_eq(mock.failure, ROUTER_UNAVAILABLE);
}

Test(etcd_lists, replicas_never_serve_a_txn_that_may_write) {
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RequestOp read = {.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE,
                                    .request_range = &range};
    Etcdserverpb__RequestOp write = {.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT,
                                     .request_put = &put};
    Etcdserverpb__RequestOp *ops[] = {&read, &write};
    range.serializable = true;
    put.key = BYTES("k");
    txn.n_success = txn.n_failure = 1;
    txn.success = &ops[0];
    txn.failure = &ops[1];
    mock_serve(&mock, &txn.base);
    cr_assert_eq(mock.request.deadline_us, mock.call.deadline_us);
    wait_in_vain();
    cr_assert(mock.failure == ROUTER_UNAVAILABLE && !mock.done);
}
