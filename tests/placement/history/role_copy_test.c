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

static void adopt(const struct placement_history *lost) {
    struct buf bytes = {0};
    struct placement_role_copy copy;
    placement_role_copy_encode(&bytes, lost, NOW_TS, 0);
    cr_assert(placement_role_copy_decode(slice_from_buf(&bytes), &copy));
    placement_role_copy_adopt(&state, &copy);
    buf_done(&bytes);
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
    state.range_version = feature_version(FEATURE_DRILLS);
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

/* Adopting asserts that the history stays valid. */
Test(placement_role_copy, damaged_bytes_are_refused_or_harmless) {
    struct history_hold hold = {
        .name = TEXT("backup/1"), .kind = HISTORY_HOLD_CONTINUOUS_BACKUP, .ts = 8, .generation = 3};
    struct placement_history lost = standby_at(20);
    lost.holds = &hold;
    lost.hold_count = 1;
    struct prng prng;
    prng_init(&prng, 1);
    uint32_t refused = 0;
    for (int i = 0; i < 5000; i++) {
        struct buf bytes = {0};
        struct placement_role_copy copy;
        lost.reopenings.count = (uint32_t)prng_below(&prng, 3);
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
