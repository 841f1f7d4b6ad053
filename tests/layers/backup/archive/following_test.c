/* What a standby and its switch keep at the target: a handover, roll calls and bookmarks. */
#include "base/control/features.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/archive/names.h"
#include "tests/layers/backup/archive/fixture.h"

#define STANDBY_ID 5

TestSuite(backup_following, .init = fixture_init, .fini = fixture_done);

static const struct backup_handover mark = {.switch_id = 3, .last_ts = 10};
static const struct backup_handover cancel = {.switch_id = 3};
static const struct backup_handover planned = {.last_ts = 10, .closed_by = STANDBY_ID};

static enum status hand_over(struct backup_handover step) {
    struct backup_archive *archive = new_archive();
    const enum status status = AWAIT(backup_archive_hand_over, archive, &step);
    kill_archive(archive);
    return status;
}

static struct backup_handover stored(void) {
    struct backup_archive *archive = new_archive();
    MUST(backup_archive_open, archive);
    const struct backup_handover handover = backup_archive_catalog(archive)->handover;
    kill_archive(archive);
    return handover;
}

Test(backup_following, a_switch_is_either_cancelled_or_promoted) {
    for (uint64_t seed = 0; seed < seeds_of(50); seed++) {
        fixture_restart(seed);
        add(new_writer(), 0, 10);
        cr_assert_eq(hand_over(mark), STATUS_OK);
        store->faults = (struct memory_faults){0.1, 0.1, 0.1, .delay_us_max = 200000};
        struct answer cancelled = {0};
        struct answer promoted = {0};
        backup_archive_hand_over(new_archive(), &cancel, on_answer, &cancelled);
        backup_archive_hand_over(new_archive(), &planned, on_answer, &promoted);
        const bool is_cancelled = wait_for(&cancelled) == STATUS_OK;
        cr_assert_eq(wait_for(&promoted), is_cancelled ? STATUS_NOT_FOUND : STATUS_OK);
        cr_assert(is_cancelled || cancelled.status == STATUS_LOCKED);
        cr_assert_eq(stored().closed_by, is_cancelled ? 0 : STANDBY_ID);
    }
}

Test(backup_following, a_late_step_undoes_no_later_one) {
    add(new_writer(), 0, 10);
    cr_assert_eq(hand_over(cancel), STATUS_OK);
    cr_assert_eq(hand_over(mark), STATUS_MISMATCH);
    cr_assert_eq(hand_over((struct backup_handover){4, 10}), STATUS_OK);
    cr_assert_eq(hand_over(cancel), STATUS_MISMATCH);
    cr_assert_eq(stored().last_ts, 10);
}

Test(backup_following, a_standby_that_lacks_the_last_write_closes_no_backup) {
    add(new_writer(), 0, 10);
    cr_assert_eq(hand_over(mark), STATUS_OK);
    cr_assert_eq(hand_over((struct backup_handover){.last_ts = 9, .closed_by = STANDBY_ID}),
                 STATUS_NOT_FOUND);
    cr_assert_eq(hand_over(cancel), STATUS_OK);
}

static bool is_answered_at(struct backup_roll_call *call, uint64_t moment_ts) {
    struct backup_archive *archive = new_archive();
    struct backup_roll_call reply = {.ts = moment_ts, .kept_ts = moment_ts - 5};
    MUST(backup_archive_call_roll, archive, call);
    MUST(backup_archive_answer_roll_call, archive, &reply);
    MUST(backup_archive_call_roll, archive, call);
    kill_archive(archive);
    return call->is_answered;
}

Test(backup_following, only_a_follower_that_has_its_moment_answers_a_roll_call) {
    struct backup_roll_call left = {.ts = 10};
    struct backup_roll_call call = {.ts = 20};
    cr_assert_not(is_answered_at(&left, 9));
    cr_assert_not(is_answered_at(&call, 10), "that answers only the call that was left");
    cr_assert_not(is_answered_at(&call, 19));
    cr_assert(is_answered_at(&call, 20));
    cr_assert_eq(call.kept_ts, 15);
}

Test(backup_following, a_listing_that_trails_is_no_damage_and_hides_nothing) {
    for (uint64_t unlisted = 1; unlisted < 12; unlisted++) {
        fixture_restart(unlisted);
        store->faults.unlisted_puts = unlisted;
        struct backup_archive *writer = new_writer();
        add(writer, 0, 5);
        add(writer, 0, 10);
        add(writer, 10, 20);
        struct backup_archive *reader = new_archive();
        MUST(backup_archive_open, reader);
        cr_assert_eq(backup_catalog_newest_moment(backup_archive_catalog(reader)), 20);
        add(writer, 20, 30);
        MUST(backup_archive_open, reader);
        cr_assert_eq(backup_catalog_newest_moment(backup_archive_catalog(reader)), 30);
        (void)prune(30); /* it fails the test unless it succeeds */
    }
}

static size_t listed_bookmarks(void) {
    size_t count = 0;
    for (size_t i = 0; i < store->count; i++)
        count += backup_bookmark_name_parse(store->items[i].name).ts > 0;
    return count;
}

Test(backup_following, a_bookmark_stays_until_a_listing_has_the_next) {
    struct backup_archive *archive = new_archive();
    store->faults.unlisted_puts = 1;
    MUST(backup_archive_set_bookmark, archive, STANDBY_ID, 10, 8, true);
    MUST(backup_archive_set_bookmark, archive, STANDBY_ID, 20, 8, true);
    cr_assert_eq(listed_bookmarks(), 2);
    store->faults.unlisted_puts = 0;
    MUST(backup_archive_set_bookmark, archive, STANDBY_ID, 30, 8, true);
    cr_assert_eq(listed_bookmarks(), 1);
}

/* Only a cancellation by force lets the primary write behind its mark. */
Test(backup_following, new_changes_take_the_mark_back) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    cr_assert_eq(hand_over(mark), STATUS_OK);
    cr_assert_eq(list_piece(writer, (struct backup_piece){cover("", "", 10, 20)}), STATUS_OK);
    add(writer, 0, 20);
    cr_assert_eq(stored().last_ts, 10);
    add(writer, 20, 30);
    cr_assert_eq(hand_over(planned), STATUS_NOT_FOUND);
}

Test(backup_following, a_closed_backup_stays_closed_through_a_prune) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 5);
    add(writer, 0, 10);
    cr_assert_eq(hand_over(mark), STATUS_OK);
    cr_assert_eq(hand_over(planned), STATUS_OK);
    cr_assert_eq(list_piece(writer, (struct backup_piece){cover("", "", 10, 20)}), STATUS_LOCKED);
    cr_assert_gt(prune(10).manifests, 0);
    cr_assert_eq(AWAIT(backup_archive_claim_for, new_archive(), &(struct backup_claim){CLUSTER_ID}),
                 STATUS_LOCKED);
    cr_assert_eq(hand_over((struct backup_handover){.closed_by = STANDBY_ID + 1}), STATUS_LOCKED);
    const struct backup_handover kept = stored();
    cr_assert(kept.switch_id == 3 && kept.last_ts == 10 && kept.closed_by == STANDBY_ID);
}

Test(backup_following, a_manifest_keeps_each_field_of_its_tail) {
    for (unsigned set = 0; set < 16; set++) {
        const struct backup_manifest manifest = {.head = {.number = 1,
                                                          .writer = 1,
                                                          .first = 1,
                                                          .summary = 1,
                                                          .stored_ts = set & 8,
                                                          .handover = {set & 1, set & 2, set & 4}}};
        struct backup_manifest decoded = {0};
        struct buf body = {0};
        backup_manifest_encode(&manifest, &body);
        cr_assert(backup_manifest_decode(slice_from_buf(&body), &decoded));
        cr_assert_arr_eq(&decoded.head.handover, &manifest.head.handover,
                         sizeof(struct backup_handover));
        cr_assert_eq(decoded.head.stored_ts, manifest.head.stored_ts);
        backup_manifest_done(&decoded);
        buf_done(&body);
    }
}

static void set_bookmark(uint64_t ts, bool replaces) {
    MUST(backup_archive_set_bookmark, new_archive(), STANDBY_ID, ts, 8, replaces);
}

Test(backup_following, a_prune_keeps_what_the_oldest_bookmark_needs_up_to_its_bound) {
    struct backup_archive *writer = new_writer();
    for (uint64_t ts = 10; ts <= 40; ts += 10) {
        if (ts > 10) add(writer, ts - 10, ts);
        add(writer, 0, ts);
    }
    set_bookmark(10, true);
    set_bookmark(30, false);
    cr_assert_eq(prune(40).standby_ts, 10);
    expect_windows("10-40");
    set_bookmark(20, true);
    prune(40);
    expect_windows("20-40");
    struct backup_prune bounded = {.keep_ts = 40, .standbys_from_ts = 25};
    MUST(backup_archive_prune, new_archive(), &bounded);
    cr_assert_eq(bounded.overrun_ts, 20);
    expect_windows("30-40");
    set_bookmark(40, true);
    prune(40);
    expect_windows("40-40");
}

static uint64_t standby_behind(uint64_t since_ts) {
    struct backup_census census = {0};
    MUST(backup_archive_take_census, new_archive(), since_ts, &census);
    cr_assert_eq(census.version, census.cluster_id ? 8 : CLUSTER_VERSION_NEWEST);
    return census.cluster_id;
}

Test(backup_following, a_census_goes_by_the_newest_bookmark_of_each_live_standby) {
    store->faults.page_names = 1;
    cr_assert_eq(standby_behind(0), 0);
    set_bookmark(10, true);
    MUST(backup_archive_set_bookmark, new_archive(), STANDBY_ID + 1, 30, CLUSTER_VERSION_NEWEST,
         true);
    cr_assert_eq(standby_behind(10), STANDBY_ID);
    cr_assert_eq(standby_behind(11), 0, "it is gone");
    MUST(backup_archive_set_bookmark, new_archive(), STANDBY_ID, 20, CLUSTER_VERSION_NEWEST, false);
    cr_assert_eq(standby_behind(0), 0);
    store->faults.unreadable = BACKUP_BOOKMARK_FOLDER;
    cr_assert_neq(standby_behind(0), 0);
}
