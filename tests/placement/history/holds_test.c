/* No node is ever permitted to forget what a granted hold keeps, and no hold keeps it for ever. */
#include <stdio.h>

#include "base/control/backup_note.h"
#include "placement/state/backup.h"
#include "tests/placement/history/fixture.h"

TestSuite(placement_holds, .init = fixture_begin, .fini = fixture_end);

static struct history_hold feed(const char *name) {
    return (struct history_hold){
        .name = slice_from_text(name), .kind = HISTORY_HOLD_FEED, .owner = 1};
}

static struct history_hold acquire(struct history_hold hold) {
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
    hold.ts = reply.holds[0].ts;
    hold.generation = reply.holds[0].generation;
    return hold;
}

Test(placement_holds, without_holds_the_permitted_point_delays_no_node) {
    uint64_t permitted_ts = beat_for_ms(2000);
    cr_assert_geq(permitted_ts, now_ts() - TS_OF_MS(RETENTION_MS));
    cr_assert_lt(permitted_ts, now_ts() - TS_OF_MS(RETENTION_MS / 2));
}

Test(placement_holds, the_setting_counts_more_than_the_retention_that_nodes_report) {
    struct result result;
    beat_for_ms(1000);
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                .key = SLICE_LITERAL("retention"),
                                                .value = SLICE_LITERAL("1h")},
               &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    uint64_t permitted_ts = beat_for_ms(200);
    cr_assert_eq(beat_for_ms(2000), permitted_ts);
}

Test(placement_holds, the_permitted_point_follows_the_oldest_hold_across_a_crash) {
    struct history_hold older = acquire(feed("b"));
    beat_for_ms(500);
    struct history_hold newer = acquire(feed("a"));
    crash_all();
    cr_assert_eq(beat_for_ms(2000), older.ts);
    older.ts = now_ts();
    cr_assert_eq(on_hold(CONTROL_MOVE, older), STATUS_OK);
    cr_assert_eq(beat_for_ms(2000), newer.ts);
    cr_assert_eq(on_hold(CONTROL_RELEASE, newer), STATUS_OK);
    cr_assert_eq(on_hold(CONTROL_RELEASE, newer), STATUS_OK);
    cr_assert_eq(beat_for_ms(2000), older.ts);
    cr_assert_eq(on_hold(CONTROL_DROP, feed("b")), STATUS_OK);
    cr_assert_gt(beat_for_ms(200), older.ts);
    cr_assert_eq(on_hold(CONTROL_MOVE, older), STATUS_NOT_FOUND);
}

Test(placement_holds, a_hold_is_judged_by_a_point_that_is_still_in_the_log) {
    struct history_hold hold = feed("a");
    hold.ts = beat_for_ms(2000); /* the last heartbeats have proposed the next one */
    cr_assert_eq(driver->state.history.permitted_ts, hold.ts);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_COMPACTED);
    hold.ts = reply.facts.permitted_ts;
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
}

Test(placement_holds, a_new_owner_inherits_the_position_and_fences_the_old_one) {
    struct history_hold first = acquire(feed("a")), second = feed("a");
    cr_assert_eq(acquire(feed("a")).generation, first.generation, "a retry is no new owner");
    struct history_hold late = first;
    first.ts = first.progress_ts = now_ts();
    first.note = TEXT("scanned");
    cr_assert_eq(on_hold(CONTROL_MOVE, first), STATUS_OK);
    cr_assert_eq(on_hold(CONTROL_MOVE, late), STATUS_OK);
    second.owner = 2;
    cr_assert_eq(acquire(second).ts, first.ts);
    cr_assert(reply.holds[0].progress_ts == first.ts && reads(reply.holds[0].note, "scanned"));
    for (enum control_op op = CONTROL_MOVE; op <= CONTROL_DROP; op++)
        cr_assert_eq(on_hold(op, first), STATUS_MISMATCH);
    cr_assert_eq(on_hold(CONTROL_DROP, feed("a")), STATUS_OK);
    acquire(second);
    cr_assert_eq(on_hold(CONTROL_MOVE, first), STATUS_MISMATCH);
}

Test(placement_holds, a_late_request_does_not_lower_the_note_of_a_backup) {
    struct history_hold hold = feed("a");
    hold.kind = HISTORY_HOLD_BACKUP;
    hold = acquire(hold);
    hold.note = TEXT("2");
    cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_OK);
    hold.note = TEXT("1");
    cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_OK);
    cr_assert(reads(reply.holds[0].note, "2"));
}

Test(placement_holds, only_moving_keeps_a_hold_from_expiring) {
    struct history_hold stuck = feed("stuck"), moving = feed("moving");
    stuck.lifetime_ms = moving.lifetime_ms = 14000;
    moving = acquire(moving);
    for (; stuck.owner <= 3; stuck.owner++) {
        stuck = acquire(stuck);
        cr_assert_eq(on_hold(CONTROL_MOVE, stuck), STATUS_OK);
        moving.ts = now_ts();
        cr_assert_eq(on_hold(CONTROL_MOVE, moving), STATUS_OK);
        beat_for_ms(5000);
    }
    cr_assert_gt(beat_for_ms(200), stuck.ts);
    cr_assert_eq(on_hold(CONTROL_MOVE, moving), STATUS_OK);
    cr_assert_eq(on_hold(CONTROL_MOVE, stuck), STATUS_COMPACTED);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed("stuck")), STATUS_COMPACTED, "it must not skip");
    stuck.ts = now_ts();
    cr_assert_eq(on_hold(CONTROL_MOVE, acquire(stuck)), STATUS_OK);
}

static bool awaits_copies_of_manifest(struct history_hold hold) {
    struct buf note = {0};
    backup_note_encode(&note, &(struct backup_note){.ts = now_ts()});
    hold.note = slice_from_buf(&note);
    cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_OK);
    buf_done(&note);
    return reply.awaits_copies;
}

Test(placement_holds, a_backup_waits_for_copies_when_it_is_new_and_after_a_long_silence) {
    beat_for_ms(1000);
    const struct history_hold hold = acquire((struct history_hold){
        .name = TEXT("backup/1"), .kind = HISTORY_HOLD_CONTINUOUS_BACKUP, .owner = now_ts()});
    cr_assert(awaits_copies_of_manifest(hold));
    beat_for_ms(1000);
    cr_assert_not(awaits_copies_of_manifest(hold));
    beat_for_ms(61000);
    cr_assert(awaits_copies_of_manifest(hold));
    beat_for_ms(1000);
    cr_assert_not(awaits_copies_of_manifest(hold));
}

Test(placement_holds, a_new_feed_outlives_its_wait_for_nodes_that_have_just_died) {
    const uint64_t heartbeat_ms = driver->config.node_heartbeat_ms;
    beat_for_ms(heartbeat_ms);
    struct history_hold hold = feed("a");
    hold.lifetime_ms = heartbeat_ms;
    hold = acquire(hold);
    for (uint64_t ms = 0; ms <= driver->config.silence_ms; ms += heartbeat_ms) {
        cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_OK);
        cr_assert(reply.awaits_copies || ms == driver->config.silence_ms);
        group_run(&group, heartbeat_ms * 1000);
        cr_assert_eq(call_heartbeat((struct placement_heartbeat_request){.node_id = 1}).status,
                     STATUS_OK);
        group_settle(&group);
    }
    cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_OK);
    cr_assert_not(reply.awaits_copies);
    beat_for_ms(heartbeat_ms + 200);
    cr_assert_eq(on_hold(CONTROL_MOVE, hold), STATUS_COMPACTED);
}

Test(placement_holds, only_a_finished_backup_makes_room_in_a_full_table) {
    char name[16];
    for (uint32_t i = 0; i < HISTORY_HOLDS_MAX; i++) {
        cr_assert_gt(snprintf(name, sizeof(name), "h%u", i), 0);
        struct history_hold hold = feed(name);
        if (i > 0) hold.kind = HISTORY_HOLD_BACKUP;
        hold = acquire(hold);
        if (i < 2) cr_assert_eq(on_hold(CONTROL_RELEASE, hold), STATUS_OK);
    }
    acquire(feed("a"));
    cr_assert_null(placement_history_find(&driver->state.history, TEXT("h1")));
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed("b")), STATUS_TOO_LARGE);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed("h2")), STATUS_EXISTS);
}

Test(placement_holds, a_placement_from_an_old_backup_keeps_its_holds_and_repeats_no_generation) {
    struct placement_backup backup = {0};
    struct buf error = {0};
    uint64_t held_ts = acquire(feed("a")).ts, member_id;
    cr_assert_eq(control((struct control_request){.op = CONTROL_BACKUP}), STATUS_OK);
    cr_assert_eq(placement_backup_decode(reply.backup, &backup, &error), STATUS_OK);
    const struct placement_restore later = {.wall_ms =
                                                group.wall_ms + 2 * HISTORY_HOLD_LIFETIME_MS};
    struct storage_engine *engine = memory_engine_new();
    struct storage_batch *batch = storage_batch_new(engine);
    cr_assert_eq(placement_backup_restore(&backup, &later, engine, batch, &error, &member_id),
                 STATUS_OK);
    uint64_t bound = backup.state.timestamp_bound;
    placement_history_permit(&backup.state.history, (struct placement_permit){bound, bound});
    cr_assert_eq(backup.state.history.permitted_ts, held_ts);
    cr_assert_geq(backup.state.history.last_generation, acquire(feed("b")).generation);
    placement_state_done(&backup.state);
    storage_batch_free(batch);
    storage_close(engine);
}

Test(placement_holds, bad_requests_stay_out_of_the_log) {
    struct history_hold bad[] = {feed("a"), feed("a"), feed("a"),   feed("a"),
                                 feed("a"), feed(""),  feed("a\"b")};
    bad[0].name = letters(HISTORY_HOLD_NAME_BYTES_MAX + 1);
    bad[1].note = letters(HISTORY_HOLD_NOTE_BYTES_MAX + 1);
    bad[2].ts = now_ts() + TS_OF_MS(1000);
    bad[3].owner = 0;
    bad[4].lifetime_ms = HISTORY_HOLD_LIFETIME_MS_MAX + 1;
    uint64_t before = last_index();
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(on_hold(CONTROL_ACQUIRE, bad[i]), STATUS_INVALID, "%zu", i);
    cr_assert_eq(last_index(), before);
    driver = follower(0)->driver;
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed("a")), STATUS_NOT_LEADER);
}

Test(placement_holds, the_status_tells_the_newest_backup_and_each_feed) {
    const char *const names[] = {"old", "new", "orders"};
    for (size_t i = 0; i < COUNT(names); i++) {
        struct history_hold hold = feed(names[i]);
        if (i < 2) hold.kind = HISTORY_HOLD_BACKUP;
        hold.progress_ts = now_ts();
        acquire(hold);
        beat_for_ms(1000);
    }
    struct placement_status status = group_status(&group);
    struct buf text = {0};
    placement_status_print(&status, &text);
    cr_assert(
        strstr(buf_text(&text), "moment is 2.0 s old\nFeed:        orders is behind by 1.0 s"),
        "%s", buf_text(&text));
    buf_done(&text);
}

static struct history_hold feed_of(const char *tenant, const char *name) {
    struct history_hold hold = feed(name);
    hold.tenant = slice_from_text(tenant);
    return hold;
}

Test(placement_holds, a_tenant_gains_nothing_by_creeping_also_across_a_crash) {
    struct history_hold hold = feed_of("tess", "a");
    hold.lifetime_ms = 60000;
    hold = acquire(hold);
    crash_all();
    cr_assert_eq(on_hold(CONTROL_DROP, feed_of("tom", "a")), STATUS_NOT_FOUND);
    enum status status = STATUS_OK;
    for (int i = 0; i < 20 && status == STATUS_OK; i++) {
        beat_for_ms(5000);
        hold.ts++;
        status = on_hold(CONTROL_MOVE, hold);
    }
    cr_assert_eq(status, STATUS_COMPACTED);
    cr_assert_gt(beat_for_ms(200), hold.ts);
}

static struct history_hold scan_of(const char *user) {
    beat_for_ms(1000);
    struct history_hold hold = feed_of(user, HISTORY_HOLD_SCAN_PREFIX "a");
    hold.kind = HISTORY_HOLD_BACKUP;
    hold.ts = now_ts();
    return hold;
}

Test(placement_holds, a_scan_is_held_from_when_it_gets_old_until_it_is_idle) {
    const struct history_hold hold = scan_of("tess");
    cr_assert(on_hold(CONTROL_ACQUIRE, hold) == STATUS_OK && reply.hold_count == 0);
    beat_for_ms(RETENTION_MS / 4);
    for (int i = 0; i < 2; i++) {
        cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
        crash_all();
        cr_assert_eq(beat_for_ms(HISTORY_HOLD_SCAN_IDLE_MS * 2 / 3), hold.ts);
    }
    cr_assert_gt(beat_for_ms(HISTORY_HOLD_SCAN_IDLE_MS / 2), hold.ts);
    cr_assert(on_hold(CONTROL_LIST, feed("a")) == STATUS_OK && reply.hold_count == 0);
}

Test(placement_holds, a_scan_that_has_ended_is_held_briefly_unless_it_goes_on) {
    const struct history_hold hold = scan_of("tess");
    struct history_hold ended = hold;
    ended.progress_ts = hold.ts;
    beat_for_ms(RETENTION_MS / 4);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, ended), STATUS_OK);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
    cr_assert_leq(beat_for_ms(RETENTION_MS + 2 * PLACEMENT_SCAN_END_MS), hold.ts);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, ended), STATUS_OK);
    crash_all();
    cr_assert_leq(beat_for_ms(PLACEMENT_SCAN_END_MS / 2), hold.ts);
    cr_assert_gt(beat_for_ms(PLACEMENT_SCAN_END_MS), hold.ts);
    cr_assert(on_hold(CONTROL_LIST, feed("a")) == STATUS_OK && reply.hold_count == 0);
}

Test(placement_holds, scans_keep_no_feed_out) {
    struct history_hold scan = scan_of("tess");
    char name[16];
    char user[16];
    beat_for_ms(RETENTION_MS / 4);
    for (uint32_t i = 0; i <= HISTORY_HOLDS_OF_ALL_TENANTS_MAX; i++) {
        snprintf(name, sizeof(name), HISTORY_HOLD_SCAN_PREFIX "%u", i);
        snprintf(user, sizeof(user), "u%u", i / HISTORY_HOLDS_OF_TENANT_MAX);
        scan.name = slice_from_text(name);
        scan.tenant = slice_from_text(user);
        cr_assert_eq(on_hold(CONTROL_ACQUIRE, scan), STATUS_OK);
        cr_assert_eq(reply.hold_count, i < HISTORY_HOLDS_OF_ALL_TENANTS_MAX);
    }
    acquire(feed_of("u0", "a"));
    for (uint32_t i = 1; i < HISTORY_HOLDS_MAX; i++) {
        snprintf(name, sizeof(name), "f%u", i);
        acquire(feed(name));
    }
}

Test(placement_holds, tenants_leave_room_for_others) {
    for (uint32_t i = 0; i < HISTORY_HOLDS_OF_ALL_TENANTS_MAX; i++) {
        char name[16];
        snprintf(name, sizeof(name), "f%u", i);
        acquire(feed_of(name, name));
    }
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, feed_of("tess", "a")), STATUS_TOO_LARGE);
    acquire(feed("a"));
}

/* ---- outages ---- */

#define MINUTE_MS UINT64_C(60000)

static void switch_off_for_ms(uint64_t ms) {
    group.wall_ms += ms;
    crash_all();
    for (int round = 0; round < 2; round++) {
        for (uint64_t node = 1; node <= 3; node++)
            call_heartbeat(
                (struct placement_heartbeat_request){.node_id = node, .wall_ms = group.wall_ms});
        group_run(&group, 100000);
    }
    cr_assert_geq(now_ts(), TS_OF_MS(group.wall_ms));
}

static uint32_t active_holds(void) {
    uint32_t count = 0;
    cr_assert_eq(on_hold(CONTROL_LIST, feed("a")), STATUS_OK);
    for (uint32_t i = 0; i < reply.hold_count; i++)
        count += reply.holds[i].state == HISTORY_HOLD_ACTIVE;
    return count;
}

/* An administrator's and a tenant's, for two minutes. It restarts their feeds, if they exist. */
static void run_two_feeds(void) {
    struct history_hold holds[] = {feed("a"), feed_of("tess", "b")};
    for (size_t i = 0; i < 2; i++) {
        holds[i].lifetime_ms = 2 * MINUTE_MS;
        acquire(holds[i]);
    }
    beat_for_ms(300);
}

Test(placement_holds, outages_do_not_count_against_a_hold) {
    run_two_feeds();
    switch_off_for_ms(2 * HISTORY_HOLD_LIFETIME_MS);
    run_two_feeds();
    group_run(&group, 3 * MINUTE_MS * 1000); /* placement runs, but no node does */
    beat_for_ms(MINUTE_MS / 2);
    crash_all();
    run_two_feeds();
    cr_assert_eq(active_holds(), 2);
    beat_for_ms(MINUTE_MS * 2 / 3);
    cr_assert_eq(active_holds(), 0);
}

Test(placement_holds, a_hold_expires_on_time_although_placement_keeps_restarting) {
    run_two_feeds();
    for (int i = 0; i < 12; i++) {
        switch_off_for_ms(MINUTE_MS / 6);
        beat_for_ms(300);
    }
    cr_assert_eq(active_holds(), 0);
}

Test(placement_holds, a_hold_expires_although_the_cluster_is_mostly_off) {
    run_two_feeds();
    for (int i = 0; i < 5; i++)
        switch_off_for_ms(60 * MINUTE_MS);
    cr_assert_eq(active_holds(), 0);
}

Test(placement_holds, outages_count_in_a_log_of_version_8) {
    set_back_version(8);
    run_two_feeds();
    const uint64_t later_ts = now_ts() + TS_OF_MS(3 * MINUTE_MS);
    commit_command((struct placement_command){.kind = PLACEMENT_PERMIT, .permit = {later_ts, 1}});
    cr_assert_eq(active_holds(), 0);
}

static void tell_of_scan(struct history_hold hold, const char *router, bool has_ended) {
    hold.note = slice_from_text(router);
    hold.progress_ts = has_ended ? hold.ts : 0;
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, hold), STATUS_OK);
}

Test(placement_holds, a_shared_hold_ends_with_the_scans_of_the_last_router) {
    const struct history_hold hold = scan_of("tess");
    beat_for_ms(RETENTION_MS / 4);
    tell_of_scan(hold, "router-1", false);
    tell_of_scan(hold, "router-2", false);
    tell_of_scan(hold, "router-1", true);
    crash_all();
    beat_for_ms(PLACEMENT_SCAN_END_MS / 2);
    tell_of_scan(hold, "", true); /* a router of the last release */
    cr_assert_eq(beat_for_ms(MINUTE_MS), hold.ts);
    tell_of_scan(hold, "router-2", true);
    cr_assert_gt(beat_for_ms(PLACEMENT_SCAN_END_MS + RETENTION_MS), hold.ts);
}

/* ---- snapshots ---- */

static enum status hold_snapshot(struct history_hold hold) {
    return control((struct control_request){.op = CONTROL_ACQUIRE, .hold = hold, .must_hold = 1});
}

Test(placement_holds, a_snapshot_is_held_at_once_and_up_to_its_limit) {
    const struct history_hold hold = scan_of("tess");
    cr_assert(hold_snapshot(hold) == STATUS_OK && reply.hold_count == 1);
    cr_assert_leq(beat_for_ms(4 * RETENTION_MS), hold.ts);
    switch_off_for_ms(HISTORY_HOLD_LIFETIME_MS);
    cr_assert_gt(beat_for_ms(RETENTION_MS), hold.ts);
    cr_assert_eq(hold_snapshot(hold), STATUS_INVALID);
}

Test(placement_holds, only_an_ended_snapshot_of_the_same_user_gives_way) {
    struct history_hold hold = scan_of("tess");
    char name[16];
    for (uint32_t i = 0; i <= HISTORY_HOLDS_OF_TENANT_MAX; i++) {
        snprintf(name, sizeof(name), HISTORY_HOLD_SCAN_PREFIX "%u", i);
        hold.name = slice_from_text(name);
        cr_assert_eq(hold_snapshot(hold),
                     i < HISTORY_HOLDS_OF_TENANT_MAX ? STATUS_OK : STATUS_TOO_LARGE);
    }
    struct history_hold ended = hold;
    ended.progress_ts = hold.ts;
    ended.name = TEXT(HISTORY_HOLD_SCAN_PREFIX "other");
    ended.tenant = TEXT("otto");
    cr_assert_eq(hold_snapshot(ended), STATUS_OK);
    ended.name = TEXT(HISTORY_HOLD_SCAN_PREFIX "0");
    ended.tenant = hold.tenant;
    cr_assert_eq(on_hold(CONTROL_ACQUIRE, ended), STATUS_OK);
    cr_assert_eq(hold_snapshot(hold), STATUS_TOO_LARGE, "0.7.0 would not apply it alike");
    commit_command((struct placement_command){
        .kind = PLACEMENT_FINALIZE, .cluster_version = feature_version(FEATURE_HELD_SNAPSHOTS)});
    beat_for_ms(RETENTION_MS / 2);
    cr_assert(on_hold(CONTROL_ACQUIRE, hold) == STATUS_OK && reply.hold_count == 1, "a long scan");
    hold.name = ended.name;
    cr_assert_eq(hold_snapshot(hold), STATUS_TOO_LARGE);
    cr_assert_eq(on_hold(CONTROL_LIST, feed("a")), STATUS_OK);
    cr_assert_eq(reply.hold_count, HISTORY_HOLDS_OF_TENANT_MAX + 1);
}
