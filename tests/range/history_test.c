/* When a safe point is raised and to where, what its entry does, and when the engine hears of it.
 */
#include "range/gc/internal.h"
#include "storage/engine_impl.h"
#include "tests/range/harness/solo.h"

#define RETENTION_US UINT64_C(800000)
#define STEP_US (RETENTION_US / 8)

SOLO_SUITE(range_history);

/* What the engine is told. It drops nothing. */
static struct {
    uint64_t safe_point;
    uint32_t calls;
} told;

static void note_safe_point(struct storage_engine *engine, struct slice start, struct slice end,
                            struct storage_safe_point point) {
    cr_assert(slice_equal(start, SLICE_LITERAL("g")) && slice_equal(end, SLICE_LITERAL("p")));
    told.safe_point = point.versions;
    told.calls++;
}

/* Time passes for forgetting alone, and what it says to the engine goes to `told`. */
static void listen_us(uint64_t us) {
    static const struct storage_ops ops = {.set_safe_point = note_safe_point};
    struct storage_engine listener = {&ops};
    struct range_worker *worker = solo_replica(SOLO_MIDDLE)->worker;
    worker->next_tick_us = UINT64_MAX;
    for (; us > 0; us -= SOLO_TICK_US) {
        worker->now_us = solo.now_us += SOLO_TICK_US;
        solo.store->engine = &listener;
        range_forget_tick(worker);
        solo.store->engine = solo.engine;
        solo_settle();
    }
}

static void start_with_retention(void) {
    solo.config.retention_ms = RETENTION_US / 1000;
    solo_start();
}

static const struct range_state *state(void) {
    return &solo_replica(SOLO_MIDDLE)->range_state;
}

static uint64_t last_index(void) {
    return raft_last_id(solo_replica(SOLO_MIDDLE)->raft).index;
}

static bool has_row(const char *key) {
    struct mvcc_reader reader = {.engine = solo.engine};
    struct mvcc_version version;
    struct buf value = {0};
    enum status status = mvcc_get(&reader, slice_from_text(key), MVCC_TS_MAX, &value, &version);
    buf_done(&value);
    return status == STATUS_OK;
}

static uint64_t put_and_delete(const char *key) {
    solo_write(solo_put(key, "1"));
    return solo_write(solo_put(key, NULL));
}

static void change(uint64_t safe_point, uint64_t swept, const char *first, const char *last) {
    struct range_safe_point entry = {safe_point, swept, slice_from_text(first),
                                     slice_from_text(last)};
    struct raft_log_id id;
    cr_assert_eq(range_safe_point_propose(solo_replica(SOLO_MIDDLE), &entry, &id), STATUS_OK);
    solo_settle();
}

static void sync_and_tick(void) {
    solo_write(solo_put("a", "1"));
    listen_us(SOLO_TICK_US);
}

Test(range_history, safe_point_and_swept_only_rise_and_survive_a_restart) {
    const uint64_t cases[][4] = {
        {50, 0, 50, 0}, {40, 30, 50, 30}, {0, 20, 50, 30}, {0, 90, 50, 50}, {70, 60, 70, 60}};
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        change(cases[i][0], cases[i][1], "", "");
        cr_assert_eq(solo_open(), STATUS_OK);
        cr_assert(state()->safe_point == cases[i][2] && state()->swept == cases[i][3]);
        solo_depose(SOLO_MIDDLE);
        solo_elect(SOLO_MIDDLE);
    }
}

Test(range_history, an_entry_removes_old_deletions_between_its_keys_and_within_the_range) {
    const char *keys[] = {"f", "g", "h", "i", "j", "p"};
    uint64_t last = 0;
    solo_start();
    for (size_t i = 0; i < SOLO_COUNT(keys); i++)
        last = put_and_delete(keys[i]);
    put_and_delete("hh");
    change(last, 0, "h", "i");
    change(0, 0, "p", "q");
    for (size_t i = 0; i < SOLO_COUNT(keys); i++)
        cr_assert_eq(has_row(keys[i]), i != 2 && i != 3);
    change(0, 0, "a", "z");
    for (size_t i = 0; i < SOLO_COUNT(keys); i++)
        cr_assert_eq(has_row(keys[i]), i == 0 || i == 5);
    cr_assert(has_row("hh"));
}

Test(range_history, an_entry_that_removes_keys_sees_the_commands_before_it) {
    solo_start();
    solo_write(solo_put("h", "1"));
    solo.peers_held = true;
    solo_ask(solo_put("h", NULL));
    change(solo.next_ts++, 0, "h", "h");
    solo_resume();
    cr_assert(!has_row("h"));
}

static void remove_with_fault(enum status fault) {
    solo_start();
    solo_write(solo_put_many('h', RANGE_SWEEP_APPLIED_MAX + 1, "1"));
    uint64_t last = put_and_delete("i");
    solo_replica(SOLO_MIDDLE)->forgetting->sweep_safe_point = last;
    change(last, last, "h", "i");
    cr_assert(has_row("i") && state()->swept == 0 &&
              solo_replica(SOLO_MIDDLE)->forgetting->sweep_safe_point == 0);
    solo.peers_held = true;
    change(last, last, "i", "i");
    solo.peers_held = false;
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    solo_expect_fatal("the storage engine");
}

Test(range_history, an_entry_that_cannot_remove_all_does_not_say_so) {
    remove_with_fault(STATUS_IO);
}

Test(range_history, corruption_stops_the_removal_of_deleted_keys) {
    remove_with_fault(STATUS_CORRUPTION);
}

Test(range_history, the_engine_hears_of_a_safe_point_when_it_is_durable) {
    solo_start();
    solo_safe_point(SOLO_MIDDLE, 50);
    uint32_t syncs = solo.syncs;
    listen_us(SOLO_SECOND_US - SOLO_TICK_US);
    cr_assert(told.calls == 0 && solo.syncs == syncs);
    listen_us(2 * SOLO_SECOND_US);
    cr_assert(told.safe_point == 50 && told.calls == 1 && solo.syncs == syncs + 1);
    solo_safe_point(SOLO_MIDDLE, 60);
    solo_safe_point(SOLO_MIDDLE, 70); /* its sync is good for the one before it only */
    listen_us(SOLO_TICK_US);
    cr_assert_eq(told.safe_point, 50);
    sync_and_tick();
    solo_depose(SOLO_MIDDLE);
    sync_and_tick();
    cr_assert(told.safe_point == 70 && told.calls == 2);
    range_forget_gained(solo_replica(SOLO_MIDDLE));
    range_forget_follow(solo_replica(SOLO_MIDDLE));
    sync_and_tick();
    cr_assert_eq(told.calls, 3, "again, for keys that have come");
}

Test(range_history, another_worker_waits_for_a_sync_of_its_own) {
    solo.config.workers = 2;
    solo_start();
    solo_safe_point(SOLO_MIDDLE, 50);
    solo_migrate(SOLO_MIDDLE);
    listen_us(SOLO_SECOND_US / 2);
    cr_assert_eq(told.calls, 0);
    listen_us(SOLO_SECOND_US);
    cr_assert_eq(told.safe_point, 50);
}

Test(range_history, the_engine_hears_nothing_while_the_range_is_hashed) {
    solo_start();
    range_checksum_propose(solo_replica(SOLO_MIDDLE), 1, RANGE_CHECKSUM_AT_ONCE);
    range_checksum_propose(solo_replica(SOLO_RIGHT), 2, RANGE_CHECKSUM_AT_ONCE);
    solo_safe_point(SOLO_MIDDLE, 50);
    sync_and_tick();
    cr_assert_eq(told.calls, 0);
    cr_assert(range_store_work(solo.store));
    sync_and_tick();
    cr_assert_eq(told.calls, 1);
}

Test(range_history, history_is_a_retention_long_and_a_few_steps_more) {
    uint32_t raises = 0;
    start_with_retention();
    uint64_t before = last_index();
    for (uint32_t i = 0; i < 240; i++) {
        uint64_t safe_point = state()->safe_point;
        solo_write(solo_put("h", "1"));
        solo_run_us(SOLO_TICK_US);
        uint64_t kept_us = solo.now_us - (state()->safe_point >> MVCC_TS_COUNTER_BITS) * 1000;
        cr_assert_geq(kept_us, RETENTION_US);
        cr_assert(i >= 90 || state()->safe_point == 0);
        cr_assert(i < 110 || kept_us <= RETENTION_US + 2 * STEP_US);
        raises += state()->safe_point != safe_point;
    }
    cr_assert_leq(raises, 16);
    /* Deletions from before the first search are looked for until they would be old. */
    cr_assert_leq(last_index() - before, 240 + raises + 10);
}

Test(range_history, a_range_rests_when_all_is_old_and_wakes_with_a_deletion) {
    start_with_retention();
    for (uint32_t i = 0; i < 2; i++) {
        uint64_t last = put_and_delete("h");
        solo_run_us(RETENTION_US);
        cr_assert(has_row("h"));
        solo_run_us(SOLO_SECOND_US);
        cr_assert(!has_row("h") && state()->swept >= last);
        cr_assert(list_empty(&solo_replica(SOLO_MIDDLE)->forgetting->in_due));
    }
    uint64_t asked = solo.worker->oracle.asked;
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    cr_assert(list_empty(&solo_replica(SOLO_MIDDLE)->forgetting->in_due));
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(solo.worker->oracle.asked, asked);
}

Test(range_history, a_lock_a_reader_and_unheard_settings_hold_the_safe_point) {
    start_with_retention();
    solo_write(solo_put("h", "1"));
    solo_run_us(2 * STEP_US);
    uint64_t held = solo_write(solo_put("h", "2"));
    solo_run_us(2 * STEP_US);
    uint64_t locked = solo_write(solo_lock("i"));
    solo.store->is_informed = false;
    solo_run_us(2 * SOLO_SECOND_US);
    cr_assert_eq(state()->safe_point, 0);
    range_store_set_informed(solo.store);
    range_store_hold_history(solo.store, held);
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(state()->safe_point, held);
    range_store_hold_history(solo.store, 0);
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(state()->safe_point, locked - 1);
}

Test(range_history, a_young_lock_does_not_shorten_history) {
    start_with_retention();
    solo_write(solo_put("h", "1"));
    solo_run_us(2 * STEP_US);
    solo_write(solo_lock("i"));
    solo_run_us(4 * STEP_US);
    cr_assert_eq(state()->safe_point, 0);
}

static void hear_retention(const char *value) {
    struct buf list = {0};
    if (value) settings_list_add(&list, SLICE_LITERAL("retention"), slice_from_text(value));
    range_store_set_settings(solo.store, slice_from_buf(&list));
    range_store_set_informed(solo.store);
    buf_done(&list);
}

/* The version is unknown after a start. No write follows a change, and no step of 1h is awaited. */
Test(range_history, the_setting_overrides_the_flag_until_it_is_taken_away) {
    static const char *const longer[] = {"1h", "0s"};
    start_with_retention();
    for (size_t i = 0; i < 2; i++) {
        solo_write(solo_put("h", "1"));
        uint64_t written_ts = solo_replica(SOLO_MIDDLE)->applied.last_commit_ts;
        solo.store->is_informed = false;
        solo_run_us(3 * RETENTION_US);
        hear_retention(longer[i]);
        solo_run_us(3 * RETENTION_US);
        cr_assert_lt(state()->safe_point, written_ts, "%s", longer[i]);
        hear_retention(NULL);
        solo_run_us(RETENTION_US / 2);
        cr_assert_geq(state()->safe_point, written_ts, "%s", longer[i]);
    }
}

Test(range_history, a_retention_longer_than_all_time_forgets_nothing) {
    solo.now_us = 1000;
    start_with_retention();
    solo_write(solo_put("h", "1"));
    solo_run_us(RETENTION_US / 2);
    cr_assert_eq(state()->safe_point, 0);
}

Test(range_history, one_entry_about_history_is_under_way_at_a_time) {
    start_with_retention();
    put_and_delete("h");
    solo_ignore(RAFT_MSG_APPEND);
    uint64_t before = last_index();
    solo_run_us(3 * SOLO_SECOND_US);
    cr_assert_eq(last_index(), before + 1);
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    solo_run_us(SOLO_SECOND_US); /* and none before the entry of its term is applied */
    cr_assert_eq(last_index(), before + 2);
    solo_resume();
    solo_run_us(SOLO_SECOND_US);
    cr_assert(!has_row("h"));
}

/* "g" and "o" are deleted and old; a search takes four ticks from the one to the other. */
static void prepare_long_search(void) {
    start_with_retention();
    put_and_delete("g");
    solo_write(solo_put_many('h', 3 * RANGE_SWEEP_SEARCHED_MAX, "1"));
    solo_safe_point(SOLO_MIDDLE, put_and_delete("o"));
}

Test(range_history, a_search_goes_part_by_part_and_proposes_only_what_it_finds) {
    prepare_long_search();
    uint64_t before = last_index();
    solo_run_us(STEP_US + 2 * SOLO_TICK_US);
    cr_assert(!has_row("g") && has_row("o") && state()->swept == 0);
    solo_run_us(SOLO_TICK_US);
    cr_assert(!has_row("o") && state()->swept == state()->safe_point);
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(last_index(), before + 2);
}

Test(range_history, a_search_whose_entry_is_refused_begins_anew) {
    prepare_long_search();
    solo_run_us(STEP_US - SOLO_TICK_US);
    solo_replica(SOLO_MIDDLE)->range_state.freeze.left_id = SOLO_LEFT;
    solo_run_us(SOLO_TICK_US);
    solo_replica(SOLO_MIDDLE)->range_state.freeze.left_id = 0;
    solo_run_us(STEP_US);
    cr_assert(!has_row("g") && !has_row("o"));
}

Test(range_history, a_search_is_taken_up_by_the_next_leadership) {
    prepare_long_search();
    solo_run_us(STEP_US);
    solo_depose(SOLO_MIDDLE);
    solo_elect(SOLO_MIDDLE);
    solo_run_us(2 * STEP_US);
    cr_assert(!has_row("o"));
}

Test(range_history, a_search_that_stands_behind_a_split_ends_and_the_new_half_has_its_own) {
    prepare_long_search();
    solo_run_us(STEP_US);
    SOLO_EXPECT(solo_ask((struct range_request){
                    .kind = RANGE_SPLIT, .range_id = SOLO_MIDDLE, .split_key = SLICE_LITERAL("h")}),
                RANGE_REPLY_OK);
    solo_run_us(3 * STEP_US);
    cr_assert(!has_row("o") && state()->swept == state()->safe_point);
}

static void search_with_fault(enum status fault) {
    prepare_long_search();
    solo_run_us(STEP_US);
    range_forget_gained(solo_replica(SOLO_MIDDLE));
    cr_assert(solo_replica(SOLO_MIDDLE)->forgetting->sweep_safe_point == 0 &&
              solo_replica(SOLO_MIDDLE)->last_deletion_ts == UINT64_MAX);
    range_forget_follow(solo_replica(SOLO_MIDDLE));
    memory_engine_fail(solo.engine, MEMORY_ENGINE_READ, 0, fault);
    solo.now_us += SOLO_TICK_US;
    solo_expect_fatal("search for deleted keys");
}

Test(range_history, keys_that_were_gained_are_searched_from_the_start) {
    search_with_fault(STATUS_IO);
}

Test(range_history, corruption_stops_the_search_for_deleted_keys) {
    search_with_fault(STATUS_CORRUPTION);
}

Test(range_history, the_last_step_of_a_safe_point_may_be_a_short_one) {
    start_with_retention();
    solo_write(solo_put("h", "1"));
    uint64_t last = solo_write(solo_put("h", "2"));
    range_store_hold_history(solo.store, last);
    solo_run_us(2 * SOLO_SECOND_US);
    cr_assert_eq(state()->safe_point, last);
}

Test(range_history, a_follower_leaves_history_to_its_leader) {
    start_with_retention();
    solo.peers_held = true;
    const struct range_reply *reply = solo_ask(solo_put("h", "1"));
    solo_message(SOLO_MIDDLE, (struct raft_message){
                                  .kind = RAFT_MSG_HEARTBEAT, .term = 50, .commit = last_index()});
    solo_settle();
    SOLO_EXPECT(reply, RANGE_REPLY_OK);
    cr_assert(list_empty(&solo_replica(SOLO_MIDDLE)->forgetting->in_due));
}

Test(range_history, a_search_keeps_to_its_range) {
    start_with_retention();
    solo_write(solo_put_many('a', 3 * RANGE_SWEEP_SEARCHED_MAX, "1"));
    solo_safe_point(SOLO_MIDDLE, put_and_delete("h"));
    solo_run_us(STEP_US);
    cr_assert(!has_row("h"));
}

Test(range_history, a_range_that_searches_long_lets_the_others_in) {
    prepare_long_search();
    solo_safe_point(SOLO_RIGHT, put_and_delete("q"));
    solo_run_us(STEP_US + 2 * SOLO_TICK_US);
    cr_assert(!has_row("q") && has_row("o"));
}

Test(range_history, a_range_that_waits_for_its_entry_lets_the_others_in) {
    start_with_retention();
    solo_write(solo_put("a", "1"));
    solo_replica(SOLO_LEFT)->forgetting->proposed_index = UINT64_MAX;
    put_and_delete("h");
    solo_run_us(2 * SOLO_SECOND_US);
    cr_assert(!has_row("h"));
}

Test(range_history, the_engine_is_asked_for_a_sync_by_the_oldest_safe_point_that_waits) {
    solo_start();
    solo_safe_point(SOLO_MIDDLE, 50);
    solo_run_us(SOLO_SECOND_US / 2);
    solo_replica(SOLO_LEFT)->range_state.safe_point =
        solo_replica(SOLO_LEFT)->applied.last_commit_ts = 50;
    range_forget_follow(solo_replica(SOLO_LEFT));
    solo_run_us(SOLO_SECOND_US / 2 + SOLO_TICK_US);
    cr_assert_eq(solo_replica(SOLO_MIDDLE)->forgetting->engine_safe_point, 50);
}

Test(range_history, a_safe_point_whose_entry_was_refused_is_proposed_again) {
    start_with_retention();
    solo_write(solo_put("h", "1"));
    uint64_t last = solo_write(solo_put("h", "2"));
    range_store_hold_history(solo.store, last);
    solo_replica(SOLO_MIDDLE)->range_state.freeze.left_id = SOLO_LEFT;
    solo_run_us(2 * SOLO_SECOND_US);
    solo_replica(SOLO_MIDDLE)->range_state.freeze.left_id = 0;
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(state()->safe_point, last);
}

Test(range_history, a_check_holds_the_safe_point_of_keys_that_were_split_off) {
    solo_start();
    range_checksum_propose(solo_replica(SOLO_MIDDLE), 1, RANGE_CHECKSUM_AT_ONCE);
    solo_settle();
    const struct range_reply *split = solo_ask((struct range_request){
        .kind = RANGE_SPLIT, .range_id = SOLO_MIDDLE, .split_key = SLICE_LITERAL("k")});
    SOLO_EXPECT(split, RANGE_REPLY_OK);
    const uint64_t ids[] = {SOLO_MIDDLE, split->sibling->range_id, SOLO_LEFT, SOLO_RIGHT};
    for (size_t i = 0; i < SOLO_COUNT(ids); i++)
        solo_safe_point(ids[i], 50);
    solo_run_us(2 * SOLO_SECOND_US);
    for (size_t i = 0; i < SOLO_COUNT(ids); i++)
        cr_assert_eq(solo_replica(ids[i])->forgetting->engine_safe_point, i < 2 ? 0 : 50);
    cr_assert(range_store_work(solo.store));
    solo_run_us(2 * SOLO_TICK_US);
    for (size_t i = 0; i < SOLO_COUNT(ids); i++)
        cr_assert_eq(solo_replica(ids[i])->forgetting->engine_safe_point, 50);
}
