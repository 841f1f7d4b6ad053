/* Large answers: their bytes, their turns at the memory, and when a page may be short. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "layers/etcd/kv/packed_row.h"
#include "tests/layers/etcd/kv/mock.h"

#define ROOM_BYTES 65536U
#define VALUE_BYTES 1000U
#define PAGE_ROWS 7U

static struct mock mock;
static struct client_share *share;
static struct account *account;
static Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
static uint8_t value[VALUE_BYTES];
static char keys[100][8];
static uint32_t key_count = 100;

static void set_up(void) {
    share =
        client_share_new(&(struct client_share_config){.bytes = ROOM_BYTES, .user_percent = 100});
    account = account_open(share, SLICE_EMPTY);
    mock_init(&mock);
    mock.call.account = account;
    mock.call.short_pages = SLICE_LITERAL("/r/");
    range.key = BYTES("/r/");
    range.range_end = BYTES("/r0");
    range.limit = 1000;
    for (uint32_t i = 0; i < key_count; i++)
        (void)snprintf(keys[i], sizeof(keys[i]), "/r/%02u", i % 100); /* it fits */
}

static void tear_down(void) {
    mock_done(&mock);
    cr_assert_eq(client_share_view(share).used_bytes, 0);
    account_unref(account);
    client_share_unref(share);
}

TestSuite(etcd_answer, .init = set_up, .fini = tear_down);

/* Answers scans, in pages, until the call ends or pauses. */
static void play_range(void) {
    while (mock.done) {
        struct range_row rows[PAGE_ROWS];
        struct router_reply reply = {.rows = rows, .as_of = etcd_revision_to_ts(MOCK_NOW)};
        for (uint32_t n = 0; n < key_count && !reply.more; n++) {
            struct slice key = slice_from_text(keys[mock.request.reverse ? key_count - 1 - n : n]);
            if (slice_compare(key, slice_from_buf(&mock.start)) < 0 ||
                (mock.end.len > 0 && slice_compare(key, slice_from_buf(&mock.end)) >= 0))
                continue;
            if (mock.request.count_only) {
                reply.count++;
            } else if (reply.row_count == PAGE_ROWS || reply.row_count == mock.request.row_limit) {
                reply.more = true;
                reply.resume = mock.request.reverse ? rows[reply.row_count - 1].key : key;
            } else {
                rows[reply.row_count++] = (struct range_row){
                    .key = key, .value = {value, VALUE_BYTES}, .version = reply.as_of};
            }
        }
        mock_answer(&mock, reply);
    }
}

static void serve(const ProtobufCMessage *request) {
    mock.replies = mock.ends = 0;
    mock_serve(&mock, request);
    play_range();
}

static void resume(bool gone) {
    etcd_resume_fn *function = mock.resume;
    cr_assert(function);
    mock.resume = NULL;
    function(mock.resume_ctx, gone);
    play_range();
}

static void expect_page(size_t rows) {
    cr_assert_eq(mock.replies, 1, "%s", buf_text(&mock.text));
    Etcdserverpb__RangeResponse *page =
        etcdserverpb__range_response__unpack(NULL, mock.response.len, mock.response.data);
    cr_assert_eq(page->n_kvs, rows);
    cr_assert(page->count == key_count && page->more == (rows < key_count));
    for (size_t i = 0; i < rows; i++) {
        const char *key = keys[range.sort_order == 2 ? key_count - 1 - i : i];
        cr_assert(slice_equal(etcd_slice(page->kvs[i]->key), slice_from_text(key)));
        cr_assert(slice_equal(etcd_slice(page->kvs[i]->value), slice_make(value, VALUE_BYTES)));
    }
    etcdserverpb__range_response__free_unpacked(page, NULL);
}

static void expect_refusal(const ProtobufCMessage *request) {
    serve(request);
    cr_assert(mock.ends == 1 && mock.code == ETCD_RESOURCE_EXHAUSTED);
}

static enum answer_turn grow(struct answer_ticket *ticket, size_t bytes) {
    uint64_t pause_us = 0;
    return answer_ticket_grow(ticket, bytes, &pause_us);
}

static struct answer_ticket *ticket_for(size_t bytes, enum answer_turn expected) {
    struct answer_ticket *ticket = answer_ticket_new(account);
    cr_assert_eq(grow(ticket, bytes), expected);
    return ticket;
}

Test(etcd_answer, packs_rows_as_protobuf_does) {
    for (uint32_t i = 0; i < 2000; i++) {
        uint8_t ours[3 * VALUE_BYTES];
        uint8_t theirs[sizeof(ours)];
        struct prng *prng = &mock.prng;
        struct range_row row = {.key = {value, 1 + prng_below(prng, 200)},
                                .value = {value, prng_below(prng, 200)},
                                .version = prng_next(prng) >> prng_between(prng, 1, 63)};
        row.meta.create_ts = row.version >> prng_below(prng, 64);
        row.meta.count = prng_below(prng, 300);
        row.meta.lease = (int64_t)(prng_next(prng) >> prng_below(prng, 64));
        value[i % 200] = (uint8_t)i;
        Etcdserverpb__KeyValue kv = ETCDSERVERPB__KEY_VALUE__INIT;
        Etcdserverpb__KeyValue *kvs = &kv;
        Etcdserverpb__RangeResponse page = ETCDSERVERPB__RANGE_RESPONSE__INIT;
        kv.key = etcd_bytes(row.key);
        if (i % 3) kv.value = etcd_bytes(row.value);
        kv.create_revision = etcd_revision_from_ts(row.meta.create_ts);
        kv.mod_revision = etcd_revision_from_ts(row.version);
        kv.version = (int64_t)row.meta.count;
        kv.lease = row.meta.lease;
        page.n_kvs = 1;
        page.kvs = &kvs;
        struct slice key;
        size_t len = etcdserverpb__range_response__pack(&page, theirs);
        cr_assert_eq(etcd_packed_row_bytes(&row, i % 3 == 0), len);
        cr_assert_eq(etcd_packed_row_write(ours, &row, i % 3 == 0, &key), ours + len);
        cr_assert(memcmp(ours, theirs, len) == 0 && slice_equal(key, row.key));
    }
}

Test(etcd_answer, shortens_only_a_page_that_does_not_fit) {
    range.limit = 60;
    serve(&range.base);
    expect_page(60);
    range.limit = 90;
    serve(&range.base);
    expect_page(64);
}

Test(etcd_answer, refuses_what_may_not_be_short) {
    Etcdserverpb__RangeRequest others[6] = {range, range, range, range, range, range};
    others[0].limit = 0;
    others[1].sort_order = ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    others[2].min_mod_revision = 1;
    others[3].key = BYTES("/r");
    others[4].range_end = BYTES("/r1");
    others[5].sort_target = ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__MOD;
    for (size_t i = 0; i < 6; i++)
        expect_refusal(&others[i].base);
    Etcdserverpb__RequestOp op = {.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE,
                                  .request_range = &range};
    Etcdserverpb__RequestOp *ops = &op;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    txn.n_success = 1;
    txn.success = &ops;
    expect_refusal(&txn.base);
    mock.call.short_pages = SLICE_EMPTY;
    expect_refusal(&range.base);
}

Test(etcd_answer, sends_the_values_of_filtered_rows_where_they_lie) {
    key_count = 40;
    range.min_mod_revision = 1;
    serve(&range.base);
    expect_page(40);
    cr_assert_geq(mock.part_count, 80);
}

Test(etcd_answer, goes_on_behind_its_last_row_after_a_wait) {
    key_count = 40;
    for (uint32_t i = 0; i < 4; i++) {
        range.sort_order = i % 2 ? ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND : 0;
        range.min_mod_revision = i / 2;
        struct answer_ticket *other = ticket_for(ROOM_BYTES, ANSWER_GRANTED);
        serve(&range.base);
        resume(false);
        cr_assert(mock.replies + mock.ends == 0);
        answer_ticket_free(other);
        resume(false);
        expect_page(40);
    }
}

Test(etcd_answer, a_wait_ends_at_the_deadline_or_with_the_call) {
    struct answer_ticket *other = ticket_for(ROOM_BYTES, ANSWER_GRANTED);
    serve(&range.base);
    resume(true);
    cr_assert_eq(mock.failure, ROUTER_UNAVAILABLE);
    mock.call.large_deadline_us = 2 * mock.call.deadline_us;
    serve(&range.base);
    mock.now_us = mock.call.deadline_us;
    resume(false);
    mock.now_us = mock.call.large_deadline_us;
    resume(false);
    cr_assert_eq(mock.failure, ROUTER_TIMEOUT);
    answer_ticket_free(other);
}

Test(etcd_answer, a_small_read_passes_a_full_room) {
    struct answer_ticket *others[] = {
        ticket_for(ROOM_BYTES, ANSWER_GRANTED), ticket_for(ROOM_BYTES / 8, ANSWER_GRANTED),
        ticket_for(ROOM_BYTES / 8, ANSWER_GRANTED), ticket_for(1, ANSWER_WAITS)};
    account_charge(account, ACCOUNT_STATE, ROOM_BYTES); /* as watchers do */
    range.limit = 5;
    serve(&range.base);
    expect_page(5);
    account_release(account, ACCOUNT_STATE, ROOM_BYTES);
    for (size_t i = 0; i < 4; i++)
        answer_ticket_free(others[i]);
}

Test(etcd_answer, a_page_is_paid_for_while_it_counts) {
    const struct range_row row = {
        .key = SLICE_LITERAL("/r/00"), .value = {value, VALUE_BYTES}, .version = 1};
    range.limit = 1;
    mock_serve(&mock, &range.base);
    mock_answer(&mock, (struct router_reply){.rows = &row,
                                             .row_count = 1,
                                             .more = true,
                                             .resume = SLICE_LITERAL("/r/01"),
                                             .as_of = etcd_revision_to_ts(MOCK_NOW)});
    cr_assert_gt(account_held(account, ACCOUNT_ANSWERS), VALUE_BYTES);
    play_range();
    expect_page(1);
}

Test(etcd_answer, half_built_answers_get_all_the_room_in_order) {
    struct answer_ticket *first = ticket_for(ROOM_BYTES / 2, ANSWER_GRANTED);
    struct answer_ticket *second = ticket_for(ROOM_BYTES / 8, ANSWER_GRANTED);
    cr_assert_eq(grow(second, ROOM_BYTES), ANSWER_WAITS);
    struct answer_ticket *third = ticket_for(ROOM_BYTES / 4, ANSWER_WAITS);
    cr_assert_eq(grow(first, ROOM_BYTES), ANSWER_GRANTED);
    answer_ticket_finish(first, ROOM_BYTES / 2);
    cr_assert(grow(third, ROOM_BYTES / 4) == ANSWER_WAITS && answer_room_is_awaited(account));
    cr_assert_eq(grow(second, ROOM_BYTES), ANSWER_WAITS); /* until the first is sent */
    answer_ticket_free(first);
    cr_assert_eq(grow(second, ROOM_BYTES), ANSWER_GRANTED);
    answer_ticket_free(second);
    cr_assert(grow(third, ROOM_BYTES) == ANSWER_GRANTED && !answer_room_is_awaited(account));
    answer_ticket_free(third);
}

static void allow_one_answer(size_t bytes) {
    account_unref(account);
    client_share_unref(share);
    share = client_share_new(&(struct client_share_config){
        .bytes = ROOM_BYTES, .user_percent = 100, .answer_bytes_max = bytes});
    mock.call.account = account = account_open(share, SLICE_EMPTY);
}

Test(etcd_answer, exceeds_the_share_only_alone_and_if_it_cannot_be_short) {
    allow_one_answer((size_t)3 * ROOM_BYTES);
    serve(&range.base);
    expect_page(64);
    range.limit = 0;
    for (range.min_mod_revision = 0; range.min_mod_revision < 2; range.min_mod_revision++) {
        struct answer_ticket *unsent = ticket_for(ROOM_BYTES / 4, ANSWER_GRANTED);
        answer_ticket_finish(unsent, ROOM_BYTES / 4);
        serve(&range.base);
        cr_assert(mock.replies + mock.ends == 0);
        answer_ticket_free(unsent);
        resume(false);
        expect_page(100);
    }
    allow_one_answer(ROOM_BYTES + VALUE_BYTES);
    expect_refusal(&range.base);
}

Test(etcd_answer, a_full_line_is_a_failure_that_clients_retry) {
    static struct answer_ticket *others[ANSWER_ROOM_LINE_MAX + 1];
    for (size_t i = 0; i <= ANSWER_ROOM_LINE_MAX; i++)
        others[i] = ticket_for(ROOM_BYTES, i == 0 ? ANSWER_GRANTED : ANSWER_WAITS);
    serve(&range.base);
    cr_assert(mock.ends == 1 && mock.failure == ROUTER_UNAVAILABLE);
    for (size_t i = 0; i <= ANSWER_ROOM_LINE_MAX; i++)
        answer_ticket_free(others[i]);
}

Test(etcd_answer, deletes_nothing_if_the_port_cannot_carry_the_previous_values) {
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    const struct range_row rows[] = {
        {.key = SLICE_LITERAL("a"), .value = {value, VALUE_BYTES}, .version = 1},
        {.key = SLICE_LITERAL("b"), .value = {value, VALUE_BYTES}, .version = 1}};
    deletion.key = BYTES("a");
    deletion.range_end = BYTES("z");
    deletion.prev_kv = true;
    mock.call.answer_bytes_max = 2 * (size_t)VALUE_BYTES;
    mock_serve(&mock, &deletion.base);
    mock_answer(&mock, (struct router_reply){
                           .rows = rows, .row_count = 2, .as_of = etcd_revision_to_ts(MOCK_NOW)});
    cr_assert_neq(mock.request.op, ROUTER_WRITE);
    cr_assert(mock.ends == 1 && mock.code == ETCD_RESOURCE_EXHAUSTED);
}
