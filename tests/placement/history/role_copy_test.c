/* A restored placement takes from the nodes' copies of the role what is newer, in any order. */
#include "placement/state/role_copy.h"

#include "base/control/backup_note.h"
#include "tests/placement/history/fixture.h"

#define NOW_TS TS_OF_MS(1000000)

static struct placement_state state;

static void begin(void) {
    placement_state_init(&state);
}

static void end(void) {
    placement_state_done(&state);
}

TestSuite(placement_role_copy, .init = begin, .fini = end);

static void adopt_state(const struct placement_state *lost) {
    struct buf bytes = {0};
    struct placement_role_copy copy;
    placement_role_copy_encode(&bytes, lost, NOW_TS, 0);
    cr_assert(placement_role_copy_decode(slice_from_buf(&bytes), &copy));
    placement_role_copy_adopt(&state, &copy);
    buf_done(&bytes);
}

static void adopt(const struct placement_history *lost) {
    adopt_state(&(struct placement_state){.history = *lost});
}

static struct placement_history standby_at(uint64_t moment_ts) {
    return (struct placement_history){
        .permitted_ts = 5,
        .restore_phase = 10,
        .role = {.role = CLUSTER_STANDBY, .backup_id = 9, .moment_ts = moment_ts}};
}

Test(placement_role_copy, the_later_phase_wins) {
    const struct placement_history standby = standby_at(20);
    const struct placement_history replaced = {.permitted_ts = 5,
                                               .restore_phase = NOW_TS,
                                               .role = {.role = CLUSTER_DEMOTED, .backup_id = 9},
                                               .successor = 7};
    adopt(&standby);
    cr_assert_eq(state.history.role.role, CLUSTER_STANDBY);
    adopt(&replaced);
    adopt(&standby);
    cr_assert(state.history.role.role == CLUSTER_DEMOTED && state.history.successor == 7);
    cr_assert_gt(state.timestamp_bound, NOW_TS);
}

Test(placement_role_copy, a_past_backup_and_a_reopening_come_back) {
    const struct placement_promotion promotion = {9, 7};
    struct placement_history lost = {.permitted_ts = 5, .role.backup_id = CONTROL_UNNAMED_BACKUP};
    state.range_version = PLACEMENT_SINCE_DRILLS;
    adopt(&lost);
    cr_assert_eq(state.history.role.backup_id, CONTROL_UNNAMED_BACKUP);
    lost.restore_phase = NOW_TS;
    placement_reopenings_add(&lost.reopenings, promotion);
    adopt(&lost);
    cr_assert(placement_reopenings_has(&state.history.reopenings, promotion));
}

Test(placement_role_copy, the_moment_rises_until_a_follower_has_spoken) {
    const struct placement_history copies[] = {standby_at(20), standby_at(30), standby_at(40)};
    adopt(&copies[1]);
    adopt(&copies[0]);
    cr_assert_eq(state.history.role.moment_ts, 30);
    cr_assert_eq(state.history.role.begun_ts, state.timestamp_bound, "it may have begun any");
    state.history.role.beats = 1;
    adopt(&copies[2]);
    cr_assert_eq(state.history.role.moment_ts, 30);
}

static uint64_t note_after_adopting(enum history_hold_state hold_state, uint64_t noted_ts) {
    struct buf note = {0};
    backup_note_encode(&note, &(struct backup_note){.ts = noted_ts, .place = 7});
    struct history_hold hold = {.name = TEXT("backup/1"),
                                .kind = HISTORY_HOLD_CONTINUOUS_BACKUP,
                                .ts = 8,
                                .note = slice_from_buf(&note),
                                .generation = 3,
                                .state = hold_state};
    adopt(&(struct placement_history){.permitted_ts = 5, .holds = &hold, .hold_count = 1});
    buf_done(&note);
    const struct backup_note kept =
        backup_note_decode(placement_history_find(&state.history, hold.name)->note);
    cr_assert_eq(kept.place, 7);
    return kept.ts;
}

Test(placement_role_copy, a_running_backup_keeps_its_hold_and_a_broken_one_stays_broken) {
    cr_assert_eq(note_after_adopting(HISTORY_HOLD_ACTIVE, 9), 9, "its agent has long stopped");
    cr_assert_eq(note_after_adopting(HISTORY_HOLD_ACTIVE, NOW_TS - TS_OF_MS(5000)), NOW_TS);
    cr_assert(state.timestamp_bound > NOW_TS && state.history.last_generation == 3);
    cr_assert_eq(note_after_adopting(HISTORY_HOLD_RELEASED, 10), 10);
    cr_assert_eq(note_after_adopting(HISTORY_HOLD_ACTIVE, NOW_TS), 10);
}

static void set(struct placement_state *at, const char *name, const char *value, uint64_t ts) {
    const struct placement_command command = {
        .kind = PLACEMENT_SETTING_SET, .setting = {slice_from_text(name), slice_from_text(value)}};
    cr_assert_eq(placement_options_set(&at->options, command.setting.key, command.setting.value),
                 STATUS_OK);
    cr_assert(placement_stamps_follow(&at->stamps, &command, ts));
}

static bool has(const char *name, const char *value) {
    return slice_equal(placement_options_get(&state.options, slice_from_text(name)),
                       slice_from_text(value));
}

/* A node that was away undoes no later change, and one change hides no other. */
Test(placement_role_copy, the_later_value_of_each_setting_wins) {
    struct placement_state lost = {.range_version = CLUSTER_VERSION_NEWEST};
    set(&state, "retention", "10m", 10);
    set(&state, "request-window", "20m", 20);
    set(&lost, "retention", "30d", 30);
    set(&lost, "request-window", "", 40);
    set(&lost, "safeguards", "off", 50);
    set(&state, "safeguards", "on", 60);
    adopt_state(&lost);
    cr_assert(has("retention", "30d") && has("request-window", "") && has("safeguards", "on"));
    set(&state, "retention", "1h", 70);
    adopt_state(&lost);
    cr_assert(has("retention", "1h"));
    placement_state_done(&lost);
}

static struct history_hold *adopt_feed(uint64_t ts, uint32_t cluster_version) {
    struct history_hold feed = {.name = TEXT("feed/a"),
                                .kind = HISTORY_HOLD_FEED,
                                .ts = ts,
                                .progress_ts = ts,
                                .generation = 3};
    adopt_state(
        &(struct placement_state){.range_version = cluster_version,
                                  .history = {.permitted_ts = 5, .holds = &feed, .hold_count = 1}});
    return placement_history_find(&state.history, feed.name);
}

Test(placement_role_copy, a_feed_gets_its_latest_position_and_a_dropped_one_stays_away) {
    cr_assert_null(adopt_feed(20, PLACEMENT_SINCE_ROLE_COPIES));
    cr_assert_eq(adopt_feed(20, CLUSTER_VERSION_NEWEST)->ts, 20);
    cr_assert_eq(adopt_feed(30, CLUSTER_VERSION_NEWEST)->ts, 30);
    struct history_hold *feed = adopt_feed(20, CLUSTER_VERSION_NEWEST);
    cr_assert_eq(feed->ts, 30);
    const struct placement_command drop = {.kind = PLACEMENT_CONTROL,
                                           .control.request.op = CONTROL_DROP};
    placement_history_erase(&state.history, feed);
    cr_assert(placement_stamps_follow(&state.stamps, &drop, NOW_TS));
    cr_assert_null(adopt_feed(30, CLUSTER_VERSION_NEWEST));
}

/* Whichever of the two nodes registers first. */
Test(placement_role_copy, a_dropped_backup_stays_dropped) {
    struct history_hold hold = {.name = TEXT("backup/1"),
                                .kind = HISTORY_HOLD_BACKUP,
                                .owner = 8,
                                .ts = 8,
                                .generation = 3};
    const struct placement_state stale = {
        .range_version = CLUSTER_VERSION_NEWEST,
        .history = {.permitted_ts = 5, .holds = &hold, .hold_count = 1}};
    struct placement_state fresh = {.range_version = CLUSTER_VERSION_NEWEST, .stamps.drop = 7};
    state.range_version = CLUSTER_VERSION_NEWEST;
    adopt_state(&stale);
    adopt_state(&fresh);
    cr_assert_eq(state.history.hold_count, 1, "it began after that drop");
    fresh.stamps.drop = 9;
    adopt_state(&fresh);
    cr_assert_eq(state.history.hold_count, 0);
    adopt_state(&stale);
    cr_assert_eq(state.history.hold_count, 0);
}

/* Without its name, its next run would begin at the present. */
Test(placement_role_copy, a_feed_whose_history_is_gone_has_expired) {
    state.history.permitted_ts = 25;
    cr_assert_eq(adopt_feed(20, CLUSTER_VERSION_NEWEST)->state, HISTORY_HOLD_EXPIRED);
}

/* Adopting asserts that the history stays valid. */
Test(placement_role_copy, damaged_bytes_are_refused_or_harmless) {
    struct history_hold holds[] = {
        {.name = TEXT("backup/1"),
         .kind = HISTORY_HOLD_CONTINUOUS_BACKUP,
         .ts = 8,
         .generation = 3},
        {.name = TEXT("feed/a"), .kind = HISTORY_HOLD_FEED, .ts = 9, .generation = 4}};
    struct placement_state lost = {.history = standby_at(20)};
    lost.history.holds = holds;
    lost.history.hold_count = 2;
    struct prng prng;
    prng_init(&prng, 1);
    uint32_t refused = 0;
    for (int i = 0; i < 5000; i++) {
        struct buf bytes = {0};
        struct placement_role_copy copy;
        lost.history.reopenings.count = (uint32_t)prng_below(&prng, 3);
        lost.range_version = i % 2 ? CLUSTER_VERSION_NEWEST : PLACEMENT_SINCE_ROLE_COPIES;
        placement_role_copy_encode(&bytes, &lost, NOW_TS, 0);
        bytes.data[prng_below(&prng, bytes.len)] = (uint8_t)prng_below(&prng, 160);
        if (placement_role_copy_decode(slice_from_buf(&bytes), &copy))
            placement_role_copy_adopt(&state, &copy);
        else
            refused++;
        buf_done(&bytes);
    }
    cr_assert(refused > 0 && refused < 5000);
}
