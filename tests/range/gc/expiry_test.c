/* Request records expire by the range's log: in time, without further writes, and not before. */
#include "range/formats/entry.h"
#include "tests/range/harness/solo.h"

#define WINDOW_US UINT64_C(2000000)
#define PERIOD_US (WINDOW_US / 4)

SOLO_SUITE(range_expiry);

static void start(void) {
    solo.config.request_window_ms = WINDOW_US / 1000;
    solo.config.attempt_life_ms = PERIOD_US / 1000;
    solo_start();
    solo_run_us(WINDOW_US); /* the oracle's time begins near zero */
}

/* True: it was answered from its record. */
static bool add_again(void) {
    struct txn_op op = {.kind = TXN_OP_ADD, .key = SLICE_LITERAL("h"), .delta = 1, .maximum = 9};
    const struct range_reply *reply = solo_ask(solo_command(
        (struct txn_command){.request_id = SLICE_LITERAL("id"), .op_count = 1, .ops = &op}));
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    return reply->outcome.replayed;
}

/* After the engine has dropped what it may. */
static bool has_records(void) {
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(STORAGE_META, SLICE_EMPTY, SLICE_EMPTY, &begin, &end);
    cr_assert_eq(storage_reclaim(solo.engine, &(struct storage_span){.family = STORAGE_META}),
                 STATUS_OK);
    struct storage_iterator *rows = storage_iterator_new(
        solo.engine, NULL, STORAGE_META, slice_from_buf(&begin), slice_from_buf(&end));
    storage_iterator_seek_first(rows);
    bool found = storage_iterator_valid(rows);
    storage_iterator_free(rows);
    buf_done(&begin);
    buf_done(&end);
    return found;
}

static uint64_t last_index(void) {
    return raft_last_id(solo_replica(SOLO_MIDDLE)->raft).index;
}

Test(range_expiry, request_id_binds_for_the_window_and_little_longer) {
    start();
    cr_assert_not(add_again());
    solo_run_us(WINDOW_US - SOLO_TICK_US);
    cr_assert(add_again());
    solo_run_us(3 * PERIOD_US);
    cr_assert_not(add_again());
    cr_assert_str_eq(solo_value("h"), "2");
}

Test(range_expiry, records_of_an_idle_range_go_after_a_restart_and_then_it_rests) {
    start();
    cr_assert_not(add_again());
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    cr_assert(has_records());
    solo_run_us(3 * WINDOW_US);
    cr_assert_not(has_records());
    uint64_t index = last_index();
    solo_run_us(WINDOW_US);
    cr_assert_eq(last_index(), index);
}

Test(range_expiry, the_setting_overrides_the_flag_also_before_a_restarted_node_hears_it) {
    struct buf list = {0};
    settings_list_add(&list, SLICE_LITERAL("request-window"), SLICE_LITERAL("1h"));
    start();
    cr_assert_not(add_again());
    solo.placement_held = true;
    cr_assert_eq(solo_open(), STATUS_OK);
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    solo_run_us(2 * WINDOW_US);
    range_store_set_settings(solo.store, slice_from_buf(&list));
    range_store_set_informed(solo.store);
    solo_run_us(2 * WINDOW_US);
    cr_assert(add_again());
    range_store_set_settings(solo.store, SLICE_EMPTY);
    solo_run_us(2 * PERIOD_US);
    cr_assert_not(add_again());
    buf_done(&list);
}

Test(range_expiry, entry_from_the_future_does_not_void_later_records) {
    struct buf entry = {0};
    solo_start();
    encode_u8(&entry, RANGE_ENTRY_VERSION);
    encode_u8(&entry, RANGE_ENTRY_EXPIRY);
    for (int i = 0; i < 3; i++)
        encode_u64(&entry, UINT64_MAX);
    solo_propose(SOLO_MIDDLE, solo_keep(&entry));
    solo_settle();
    cr_assert_not(add_again());
    cr_assert(add_again());
}
