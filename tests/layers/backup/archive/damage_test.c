/* Damage costs only the moments that no intact objects give. */
#include "tests/layers/backup/archive/fixture.h"

TestSuite(backup_damage, .init = fixture_init, .fini = fixture_done);

static void flip(struct backup_name name) {
    memory_objects_find(store, name.text)->data[20] ^= 1;
}

static enum status plan_intact(uint64_t ts) {
    struct backup_plan plan = {0};
    struct backup_plan_check check = {0};
    enum status status = AWAIT(backup_archive_plan_intact, new_archive(), ts, &check, &plan);
    backup_plan_done(&plan);
    buf_done(&check.found.problems);
    return status;
}

static void expect_spared(uint64_t ts) {
    cr_assert_eq(verify(), STATUS_CORRUPTION);
    cr_assert_eq(verified.spared_ts, ts);
    cr_assert_eq(plan_intact(ts), STATUS_OK, "%s", answer.error);
    cr_assert_neq(plan_intact(ts + 1), STATUS_OK);
}

Test(backup_damage, prune_removes_nothing_until_the_replacement_is_intact) {
    struct backup_archive *writer = new_writer();
    flip(add(writer, 0, 5));
    add(writer, 0, 10);
    struct backup_name kept[2];
    kept[0] = add(writer, 0, 20);
    kept[1] = add(writer, 20, 30);
    size_t count = store->count;
    for (int i = 0; i < 2; i++) {
        struct backup_prune pruned = {21};
        flip(kept[i]);
        cr_assert_eq(AWAIT(backup_archive_prune, new_archive(), &pruned), STATUS_CORRUPTION);
        expect_text(answer.error, kept[i].text);
        cr_assert_eq(store->count, count);
        flip(kept[i]);
    }
    cr_assert_eq(prune(21).pieces, 2);
}

static void damage_first_of(struct backup_coverage first, struct backup_coverage second) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    struct backup_piece pieces[] = {store_piece(writer, first), store_piece(writer, second)};
    struct backup_addition addition = {pieces, 2};
    MUST(backup_archive_append, writer, &addition);
    flip(name_of(pieces[0]));
}

Test(backup_damage, one_part_of_an_increment_does_not_stand_in_for_another) {
    damage_first_of(cover("", "", 10, 15), cover("", "", 10, 20));
    expect_spared(10);
}

Test(backup_damage, one_part_of_a_key_does_not_stand_in_for_another) {
    damage_first_of(cover("k", "l", 0, 20), cover("", "", 0, 20));
    expect_spared(10);
}

Test(backup_damage, an_old_manifest_costs_only_the_moments_up_to_the_next_base) {
    config.summary_every = 1;
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    add(writer, 10, 20);
    add(writer, 20, 30);
    add(writer, 30, 40);
    flip(backup_manifest_name(4));
    expect_spared(20);
    add(writer, 0, 40);
    expect_spared(40);
}

static void expect_no_verdict(struct backup_name unreadable, uint64_t ts) {
    struct backup_archive *reader = new_archive();
    struct backup_plan plan = {0};
    struct backup_plan_check check = {0};
    MUST(backup_archive_open, reader);
    store->faults.unreadable = unreadable.text;
    cr_assert_eq(AWAIT(backup_archive_plan_intact, reader, ts, &check, &plan), STATUS_IO);
    cr_assert_eq(check.found.problem_count, 0);
    cr_assert_eq(AWAIT(backup_archive_verify, reader, &verified), STATUS_IO);
    expect_text(answer.error, unreadable.text);
    cr_assert(verified.problem_count == 0 && verified.spared_ts == 0);
    store->faults.unreadable = NULL;
}

Test(backup_damage, an_unreadable_piece_is_no_damage_until_it_is_removed) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    const struct backup_name changes = add(writer, 10, 20);
    expect_no_verdict(changes, 20);
    memory_objects_erase(store, changes.text);
    expect_spared(10);
}

Test(backup_damage, a_target_that_is_gone_is_not_tried_piece_by_piece) {
    struct backup_archive *writer = new_writer();
    for (uint64_t ts = 0; ts < 100; ts++)
        add(writer, ts, ts + 1);
    struct answer verifying = {0};
    backup_archive_verify(writer, &verified, on_answer, &verifying);
    while (verified.pieces == 0)
        cr_assert(turn());
    store->faults.unreadable = "";
    cr_assert_eq(wait_for(&verifying), STATUS_IO);
    cr_assert(verified.problem_count == 0 && verified.spared_ts == 0);
}

/* Manifest 1 is the claim, 2 and 5 have bases, and 7 is the newest. */
static struct backup_archive *seven_manifests(uint32_t summary_every) {
    fixture_restart(1);
    config.summary_every = summary_every;
    config.passes_damage = false;
    struct backup_archive *writer = new_writer();
    for (uint64_t ts = 0; ts < 50; ts += 10) {
        if (ts == 30) add(writer, 0, ts);
        add(writer, ts, ts + 10);
    }
    config.passes_damage = true;
    return writer;
}

Test(backup_damage, any_set_of_damaged_manifests_spares_what_the_others_give) {
    static const uint64_t reach[] = {0, 0, 10, 20, 30, 30, 40, 50};
    for (uint32_t bits = 2; bits < 256; bits++) {
        seven_manifests(bits & 1 ? 3 : 100);
        uint64_t spared_ts = 0;
        bool based = false;
        for (uint32_t number = 1; number <= 7; number++) {
            const bool damaged = bits >> number & 1;
            if (damaged) flip(backup_manifest_name(number));
            based = !damaged && (based || number == 2 || number == 5);
            if (based) spared_ts = reach[number];
        }
        if (spared_ts == 0) {
            cr_assert_eq(verify(), STATUS_CORRUPTION);
            cr_assert_neq(plan_intact(10), STATUS_OK);
            continue;
        }
        expect_spared(spared_ts);
        cr_assert_eq(verified.problem_count, (uint64_t)__builtin_popcount(bits >> 1));
        struct backup_archive *reader = new_archive();
        MUST(backup_archive_open, reader);
        cr_assert_eq(backup_archive_may_hide_newer(reader),
                     backup_catalog_newest_moment(&reader->catalog) < 50);
    }
}

Test(backup_damage, a_reader_follows_a_writer_that_has_not_noticed_the_damage) {
    struct backup_archive *writer = seven_manifests(100);
    memory_objects_erase(store, backup_manifest_name(3).text);
    expect_windows("10-10 30-50");
    struct backup_archive *reader = new_archive();
    MUST(backup_archive_open, reader);
    add(writer, 50, 60);
    cr_assert_eq(AWAIT(backup_archive_verify, reader, &verified), STATUS_CORRUPTION);
    cr_assert_eq(verified.spared_ts, 60);
}

Test(backup_damage, an_unreadable_manifest_is_no_damage) {
    for (uint64_t number = 1; number <= 7; number++) {
        seven_manifests(100);
        const struct backup_name name = backup_manifest_name(number);
        store->faults.unreadable = name.text;
        cr_assert_eq(AWAIT(backup_archive_open, new_archive()), STATUS_IO);
        cr_assert_null(strstr(answer.error, "moment"), "%s", answer.error);
        store->faults.unreadable = NULL;
    }
    expect_no_verdict(backup_manifest_name(6), 50);
}
