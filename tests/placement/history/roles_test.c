/* The role of a cluster changes only for its newest owner, and a standby has its primary's users.
 */
#include <stdio.h>

#include "base/access/access_parts.h"
#include "layers/backup/restore/pages.h"
#include "tests/placement/harness/same_state.h"
#include "tests/placement/history/fixture.h"

#define BACKUP_ID 9U
#define COPY_ID 7U
#define PROMOTION_ID 8U

static const struct role_record promoter = {.owner = ROLE_OWNER_PROMOTES | 1U};

TestSuite(placement_roles, .init = fixture_begin, .fini = fixture_end);

/* Asks again until the nodes have heard. */
static enum status ask(enum control_op op, struct control_request request) {
    request.op = op;
    if (!request.role.backup_id) request.role.backup_id = BACKUP_ID;
    for (int i = 0; i < 3 && control(request) == STATUS_BUSY; i++)
        beat_for_ms(200);
    return reply.status;
}

static enum status tell(enum control_op op, struct role_record role) {
    return ask(op, (struct control_request){.restore_id = op == CONTROL_PROMOTE ? PROMOTION_ID : 0,
                                            .role = role});
}

static void become_standby(void) {
    const struct control_request copy = {.restore_id = COPY_ID,
                                         .role = {.owner = 1, .moment_ts = 10}};
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN, copy), STATUS_OK);
    cr_assert_eq(ask(CONTROL_FOLLOW, copy), STATUS_OK);
    cr_assert_eq(reply.role.role, CLUSTER_STANDBY);
}

Test(placement_roles, only_the_newest_follower_moves_the_moment_and_never_back) {
    become_standby();
    cr_assert_eq(tell(CONTROL_FOLLOW, (struct role_record){.owner = 3, .moment_ts = 20}),
                 STATUS_OK);
    cr_assert_eq(tell(CONTROL_FOLLOW, (struct role_record){.owner = 2, .moment_ts = 30}),
                 STATUS_LOCKED);
    cr_assert_eq(tell(CONTROL_FOLLOW, (struct role_record){.owner = 3, .moment_ts = 10}),
                 STATUS_OK);
    cr_assert(reply.role.moment_ts == 20 && reply.role.begun_ts == 20);
    cr_assert_eq(tell(CONTROL_PROMOTE, promoter), STATUS_OK);
    cr_assert_eq(tell(CONTROL_FOLLOW, (struct role_record){.owner = 4, .moment_ts = 30}),
                 STATUS_LOCKED);
    cr_assert_eq(tell(CONTROL_PROMOTE, (struct role_record){.owner = ROLE_OWNER_PROMOTES}),
                 STATUS_LOCKED);
    cr_assert_eq(reply.role.moment_ts, 20);
}

Test(placement_roles, the_record_survives_a_restart_and_a_snapshot) {
    const struct role_record told = {.owner = 2,
                                     .moment_ts = 20,
                                     .begun_ts = 30,
                                     .manifest = 4,
                                     .trouble = "a piece is damaged"};
    become_standby();
    cr_assert_eq(tell(CONTROL_FOLLOW, told), STATUS_OK);
    crash_all();
    cr_assert_eq(tell(CONTROL_ROLE, (struct role_record){0}), STATUS_OK);
    cr_assert(reply.role.begun_ts == 30 && reply.role.manifest == 4 && reply.role.beats == 2);
    cr_assert_str_eq(reply.role.trouble, told.trouble);
    assert_state_is_stored(&driver->state, driver->engine);
}

Test(placement_roles, the_end_of_a_second_copy_does_not_take_over) {
    become_standby();
    const struct control_request second = {.restore_id = COPY_ID,
                                           .role = {.owner = 2, .moment_ts = 10}};
    cr_assert_eq(ask(CONTROL_FOLLOW, second), STATUS_LOCKED);
    cr_assert_eq(reply.role.owner, 1);
}

Test(placement_roles, a_heartbeat_is_counted_and_changes_nothing_else) {
    become_standby();
    const struct role_record stop = {.owner = 2, .moment_ts = 20, .trouble = "a piece is damaged"};
    cr_assert_eq(tell(CONTROL_FOLLOW, stop), STATUS_OK);
    const uint64_t beats = reply.role.beats;
    cr_assert_eq(tell(CONTROL_FOLLOW, (struct role_record){.owner = 1}), STATUS_LOCKED);
    cr_assert_eq(tell(CONTROL_FOLLOW, (struct role_record){.owner = 2}), STATUS_OK);
    cr_assert(reply.role.beats == beats + 1 && reply.role.moment_ts == 20);
    cr_assert_str_eq(reply.role.trouble, stop.trouble);
}

Test(placement_roles, a_late_request_of_the_first_copy_closes_no_promoted_cluster) {
    become_standby();
    cr_assert_eq(tell(CONTROL_PROMOTE, promoter), STATUS_OK);
    cr_assert_eq(ask(CONTROL_RESTORE_FINISH, (struct control_request){.restore_id = PROMOTION_ID}),
                 STATUS_OK);
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN, (struct control_request){.restore_id = COPY_ID}),
                 STATUS_INVALID);
    cr_assert_eq(tell(CONTROL_PROMOTE, promoter), STATUS_MISMATCH);
    cr_assert_not(reply.facts.restoring);
}

Test(placement_roles, a_late_step_of_a_switch_undoes_no_later_one) {
    const struct role_record first = {.owner = now_ts()};
    cr_assert_eq(tell(CONTROL_DEMOTE, first), STATUS_OK);
    cr_assert_eq(tell(CONTROL_REINSTATE, first), STATUS_OK);
    cr_assert_eq(tell(CONTROL_DEMOTE, first), STATUS_MISMATCH);
    cr_assert_eq(reply.role.role, CLUSTER_PRIMARY);
    cr_assert_eq(tell(CONTROL_DEMOTE, (struct role_record){.owner = now_ts()}), STATUS_OK);
    cr_assert_eq(tell(CONTROL_REINSTATE, first), STATUS_MISMATCH);
    cr_assert_eq(reply.role.role, CLUSTER_DEMOTED);
}

static enum status replace(uint64_t owner) {
    return ask(CONTROL_DEMOTE, (struct control_request){.successor = 5, .role.owner = owner});
}

Test(placement_roles, a_late_cancellation_reopens_no_replaced_cluster) {
    const struct role_record first = {.owner = now_ts()};
    cr_assert_eq(tell(CONTROL_DEMOTE, first), STATUS_OK);
    const struct role_record replaced = {.owner = now_ts()};
    cr_assert_eq(replace(replaced.owner), STATUS_OK);
    cr_assert_eq(tell(CONTROL_REINSTATE, first), STATUS_MISMATCH);
    crash_all();
    cr_assert_eq(tell(CONTROL_ROLE, first), STATUS_OK);
    cr_assert_eq(placement_driver_phase(driver).successor, 5);
    assert_state_is_stored(&driver->state, driver->engine);
    cr_assert_eq(tell(CONTROL_REINSTATE, replaced), STATUS_OK);
    cr_assert_eq(placement_driver_phase(driver).successor, 0);
    cr_assert_eq(replace(replaced.owner), STATUS_MISMATCH);
}

Test(placement_roles, a_copy_takes_the_place_of_an_awaited_one_and_never_the_reverse) {
    const struct control_request awaited = {.restore_id = CONTROL_RESTORE_AWAITED};
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN, awaited), STATUS_OK);
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN, (struct control_request){.restore_id = COPY_ID}),
                 STATUS_OK);
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN, awaited), STATUS_EXISTS);
    cr_assert_eq(ask(CONTROL_RESTORE_CANCEL, awaited), STATUS_MISMATCH);
    become_standby();
}

/* ---- drills, reopenings, and who may close ---- */

static void migrate(void) {
    commit_command((struct placement_command){.kind = PLACEMENT_FINALIZE,
                                              .cluster_version = CLUSTER_VERSION_OLDEST});
}

static enum status close_for(struct placement_promotion promotion, bool is_delegated) {
    return ask(CONTROL_DEMOTE, (struct control_request){
                                   .is_delegated = is_delegated,
                                   .successor = promotion.successor,
                                   .role = {.backup_id = promotion.backup_id, .owner = now_ts()}});
}

static void close_and_reopen(struct placement_promotion promotion) {
    cr_assert_eq(close_for(promotion, false), STATUS_OK);
    cr_assert_eq(tell(CONTROL_REINSTATE, reply.role), STATUS_OK);
}

Test(placement_roles, reopenings_last_and_override_no_other_promotion) {
    const struct placement_promotion first = {BACKUP_ID, 5};
    const struct placement_promotion by_hand = {CONTROL_UNNAMED_BACKUP, 5};
    set_back_version(8);
    close_and_reopen(first); /* it is not recorded yet */
    migrate();
    close_and_reopen(by_hand); /* which proves no promotion */
    cr_assert_eq(close_for(first, false), STATUS_OK);
    close_and_reopen(by_hand);
    for (uint64_t i = 1; i < PLACEMENT_REOPENINGS_MAX; i++)
        close_and_reopen((struct placement_promotion){BACKUP_ID, 5 + i});
    assert_state_is_stored(&driver->state, driver->engine);
    crash_all();
    cr_assert_eq(close_for(first, false), STATUS_EXISTS);
    cr_assert_eq(reply.role.role, CLUSTER_PRIMARY);
    close_and_reopen(by_hand);
    const struct placement_promotion last = {BACKUP_ID + 1, 99};
    close_and_reopen(last);
    cr_assert_eq(close_for(last, false), STATUS_EXISTS);
}

/* `standby close` of 0.5.0 sends the same request as an agent would. */
Test(placement_roles, a_closing_by_hand_during_a_switch_overrides_no_later_promotion) {
    const struct placement_promotion promotion = {BACKUP_ID, 5};
    cr_assert_eq(tell(CONTROL_DEMOTE, (struct role_record){.owner = now_ts()}), STATUS_OK);
    close_and_reopen(promotion);
    cr_assert_eq(tell(CONTROL_DEMOTE, (struct role_record){.owner = now_ts()}), STATUS_OK);
    cr_assert_eq(close_for(promotion, true), STATUS_OK);
    close_and_reopen(promotion); /* the second request is the proof */
    cr_assert_eq(close_for(promotion, true), STATUS_EXISTS);
}

Test(placement_roles, a_closing_from_before_the_upgrade_overrides_no_later_promotion) {
    const struct placement_promotion promotion = {BACKUP_ID, 5};
    set_back_version(8);
    cr_assert_eq(close_for(promotion, false), STATUS_OK);
    migrate();
    cr_assert_eq(tell(CONTROL_REINSTATE, driver->state.history.role), STATUS_OK);
    cr_assert_eq(close_for(promotion, true), STATUS_OK);
}

static struct history_hold begin_continuous_backup(void) {
    const struct history_hold hold = {
        .name = TEXT("backup/1"), .kind = HISTORY_HOLD_CONTINUOUS_BACKUP, .owner = 1};
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
    return hold;
}

Test(placement_roles, an_agent_closes_only_a_cluster_that_has_had_a_continuous_backup) {
    const struct placement_promotion promotion = {BACKUP_ID, 5};
    cr_assert_eq(close_for(promotion, true), STATUS_INVALID);
    cr_assert_eq(on_hold(CONTROL_DROP, begin_continuous_backup()), STATUS_OK);
    cr_assert_eq(close_for(promotion, true), STATUS_OK);
}

Test(placement_roles, a_backup_from_before_the_upgrade_is_remembered) {
    set_back_version(8);
    const struct history_hold hold = begin_continuous_backup();
    cr_assert_eq(driver->state.history.role.backup_id, 0);
    migrate();
    assert_state_is_stored(&driver->state, driver->engine);
    cr_assert_eq(on_hold(CONTROL_DROP, hold), STATUS_OK);
    cr_assert_eq(tell(CONTROL_ROLE, (struct role_record){0}), STATUS_OK);
    cr_assert(reply.role.backup_id && reply.hold_count == 0);
}

static enum status drill(enum control_op op) {
    return ask(op, (struct control_request){.restore_id = CONTROL_RESTORE_DRILL,
                                            .role.owner = promoter.owner + 1});
}

Test(placement_roles, a_drill_takes_over_from_no_real_promotion) {
    become_standby();
    cr_assert_eq(tell(CONTROL_FOLLOW, promoter), STATUS_OK);
    cr_assert_eq(drill(CONTROL_PROMOTE), STATUS_LOCKED);
}

Test(placement_roles, released_routers_take_a_drill_for_an_emptied_cluster) {
    become_standby();
    cr_assert_eq(drill(CONTROL_PROMOTE), STATUS_OK);
    cr_assert_eq(drill(CONTROL_RESTORE_FINISH), STATUS_OK);
    (void)begin_continuous_backup();
    cr_assert_eq(tell(CONTROL_ROLE, (struct role_record){0}), STATUS_OK);
    cr_assert(!reply.role.backup_id && !reply.role.promoted_ts && reply.hold_count == 0);
}

/* ---- feeds across a switch ---- */

static struct buf back_up(void) {
    cr_assert_eq(control((struct control_request){.op = CONTROL_BACKUP}), STATUS_OK);
    return buf_from_slice(reply.backup);
}

static struct history_hold feed_at(const char *name, uint64_t ts) {
    return (struct history_hold){
        .name = slice_from_text(name), .kind = HISTORY_HOLD_FEED, .owner = 1, .ts = ts};
}

/* The cluster plays the primary, and then its standby, whose first copy lies between two feeds. */
static uint64_t hand_over_two_feeds(void) {
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed_at("feed/late", 0)), STATUS_OK);
    const uint64_t copy_ts = now_ts();
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed_at("feed/near", 0)), STATUS_OK);
    const uint64_t near_ts = reply.holds[0].ts;
    cr_assert_eq(tell(CONTROL_DEMOTE, (struct role_record){.owner = now_ts()}), STATUS_OK);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed_at("feed/near", 0)), STATUS_BUSY);
    struct buf backup = back_up();
    fixture_end();
    fixture_begin();
    const struct control_request copy = {.restore_id = COPY_ID,
                                         .role = {.owner = 1, .moment_ts = copy_ts}};
    cr_assert_eq(ask(CONTROL_RESTORE_BEGIN, copy), STATUS_OK);
    cr_assert_eq(ask(CONTROL_FOLLOW, copy), STATUS_OK);
    const struct control_request last = {.backup = slice_from_buf(&backup),
                                         .role = {.owner = 1, .moment_ts = near_ts}};
    cr_assert_eq(ask(CONTROL_FOLLOW, last), STATUS_OK);
    buf_done(&backup);
    return near_ts;
}

static void promote(bool is_planned, bool continues) {
    const struct role_record role = {.owner = promoter.owner, .is_planned = is_planned};
    const uint64_t before_ts = now_ts();
    cr_assert_eq(tell(CONTROL_PROMOTE, role), STATUS_OK);
    cr_assert_eq(reply.facts.now_ts < before_ts + TS_OF_MS(10000), is_planned, "the margin");
    const struct control_request finish = {.restore_id = PROMOTION_ID,
                                           .above_ts = continues ? reply.facts.now_ts : 0};
    cr_assert_eq(ask(CONTROL_RESTORE_FINISH, finish), STATUS_OK);
}

static bool is_dropped(const char *name) {
    return history_hold_is_dropped_feed(
        placement_history_find(&driver->state.history, slice_from_text(name)));
}

Test(placement_roles, a_planned_promotion_keeps_the_feeds_whose_history_it_has) {
    const uint64_t near_ts = hand_over_two_feeds();
    promote(true, true);
    assert_state_is_stored(&driver->state, driver->engine);
    cr_assert(is_dropped("feed/late"));
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed_at("feed/near", 0)), STATUS_OK);
    cr_assert_eq(reply.holds[0].ts, near_ts);
}

Test(placement_roles, a_promotion_that_begins_a_new_history_drops_the_feeds) {
    for (int is_planned = 0; is_planned < 2; is_planned++) {
        (void)hand_over_two_feeds();
        promote(is_planned, !is_planned);
        cr_assert(is_dropped("feed/late") && is_dropped("feed/near"));
        fixture_end();
        fixture_begin();
    }
}

/* ---- what a follower reports ---- */

static struct placement_status status_after(struct follower_report report) {
    report.is_given = true;
    const struct role_record role = {.owner = 1, .moment_ts = report.primary_ts};
    cr_assert_eq(ask(CONTROL_FOLLOW, (struct control_request){.role = role, .follower = report}),
                 STATUS_OK);
    struct placement_status status;
    placement_driver_status(driver, group.now_us, &status);
    return status;
}

Test(placement_roles, the_lag_is_true_whatever_the_primarys_clock_shows) {
    const uint64_t hour_ms = 3600000;
    become_standby();
    const uint64_t wall_ms = clock_wall_ms(driver->clock);
    const uint64_t clocks_ms[] = {wall_ms - hour_ms, wall_ms + hour_ms};
    for (size_t i = 0; i < 2; i++) {
        struct follower_report report = {
            .primary_ts = TS_OF_MS(clocks_ms[i]), .age_ms_min = 7000, .age_ms_max = 7100};
        (void)status_after(report);
        report.primary_ts++;
        const uint64_t lag_ms = status_after(report).standby_lag_ms;
        cr_assert(lag_ms >= 6900 && lag_ms <= 7300, "%lu", (unsigned long)lag_ms);
    }
}

Test(placement_roles, one_slow_upload_hides_no_lag) {
    become_standby();
    const uint64_t wall_ms = clock_wall_ms(driver->clock);
    (void)status_after((struct follower_report){
        .primary_ts = TS_OF_MS(wall_ms - 61000), .age_ms_min = 60900, .age_ms_max = 61100});
    const struct follower_report late = {.primary_ts = TS_OF_MS(wall_ms - 60000),
                                         .age_ms_max = 100};
    cr_assert_geq(status_after(late).standby_lag_ms, 60000);
}

Test(placement_roles, a_follower_that_stalls_or_falls_silent_is_reported) {
    become_standby();
    const struct follower_report stalled = {.stall = TEXT("the target is away")};
    cr_assert(slice_equal(status_after(stalled).standby_stall, stalled.stall));
    cr_assert_eq(status_after((struct follower_report){0}).standby_stall.len, 0);
    beat_for_ms(5200);
    struct placement_status status;
    placement_driver_status(driver, group.now_us, &status);
    cr_assert(slice_has_prefix(status.standby_stall, TEXT("no follower has been heard")));
}

/* ---- users and roles ---- */

static void change(struct access_change access) {
    commit_command((struct placement_command){.kind = PLACEMENT_ACCESS, .access = access});
}

/* Of more than a page. */
static void add_roles(void) {
    char role[16];
    char prefix[ACCESS_PREFIX_BYTES_MAX + 1];
    group.unchecked_entries_max = ACCESS_ROLE_GRANTS_MAX;
    for (unsigned i = 0; i < ACCESS_PAGE_BYTES / ACCESS_PREFIX_BYTES_MAX * 5 / 4; i++) {
        (void)snprintf(role, sizeof(role), "r%u", i / ACCESS_ROLE_GRANTS_MAX);
        (void)snprintf(prefix, sizeof(prefix), "%0*u", (int)ACCESS_PREFIX_BYTES_MAX, i);
        struct access_change access = {.kind = ACCESS_ROLE_ADD, .role = slice_from_text(role)};
        if (i % ACCESS_ROLE_GRANTS_MAX == 0) change(access);
        access.kind = ACCESS_ROLE_GRANT;
        access.prefix = slice_from_text(prefix);
        access.permissions = ACCESS_READ;
        change(access);
    }
    group.unchecked_entries_max = 0;
}

/* Returns how many pages it has taken. */
static unsigned follow_pages(struct backup_pages *pages, const struct buf *backup) {
    buf_clear(&pages->page);
    backup_pages_open(pages, slice_from_buf(backup));
    for (unsigned count = 1;; count++, backup_pages_turn(pages)) {
        const struct control_request page = {.more_parts = pages->next_part > 0,
                                             .backup = slice_from_buf(&pages->page),
                                             .role = {.owner = 1, .moment_ts = 10}};
        cr_assert_eq(ask(CONTROL_FOLLOW, page), STATUS_OK);
        if (pages->next_part == 0) return count;
    }
}

Test(placement_roles, a_standby_loses_the_users_that_its_primary_lacks) {
    commit_command((struct placement_command){.kind = PLACEMENT_SETTING_SET,
                                              .setting = {TEXT(SETTING_LARGE_POLICY), TEXT("on")}});
    change((struct access_change){.kind = ACCESS_USER_ADD, .user = TEXT("gone")});
    add_roles();
    struct buf before = back_up();
    change((struct access_change){.kind = ACCESS_USER_REMOVE, .user = TEXT("gone")});
    struct buf after = back_up();
    const uint64_t checksum = access_policy_summary(driver->state.policy).checksum;
    fixture_end();
    fixture_begin();
    change((struct access_change){.kind = ACCESS_USER_ADD, .user = TEXT("local")});
    become_standby();
    struct backup_pages pages = {.are_changes = true};
    cr_assert_gt(follow_pages(&pages, &before), 1);
    cr_assert(access_has_user(driver->state.policy, TEXT("gone")));
    cr_assert_not(access_has_user(driver->state.policy, TEXT("local")));
    cr_assert_eq(follow_pages(&pages, &after), 1);
    cr_assert_lt(pages.page.len, 1000, "only the part that has changed");
    assert_state_is_stored(&driver->state, driver->engine);
    crash_all();
    cr_assert_eq(access_policy_summary(driver->state.policy).checksum, checksum);
    backup_pages_done(&pages);
    buf_done(&before);
    buf_done(&after);
}
