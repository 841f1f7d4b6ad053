/* Damage costs only the moments that no intact objects give. */
#include "tests/backup/archive/fixture.h"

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

Test(backup_damage, an_unreadable_piece_is_damage) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    add(writer, 10, 20);
    const struct backup_name base = add(writer, 0, 20);
    store->faults.unreadable = base.text;
    expect_spared(20);
    expect_text(buf_text(&verified.problems), base.text);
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
    cr_assert_eq(wait_for(&verifying), STATUS_UNAVAILABLE);
    cr_assert(verified.problem_count < 30 && verified.spared_ts == 0);
}
