/* The chain of manifests: fencing, opening, and pruning. */
#include "tests/layers/backup/archive/fixture.h"

TestSuite(backup_chain, .init = fixture_init, .fini = fixture_done);

Test(backup_chain, a_claim_fences_the_writer_before) {
    struct backup_archive *first = new_writer();
    add(first, 0, 10);
    struct backup_archive *second = new_writer();
    cr_assert_eq(list_piece(first, store_piece(first, cover("", "", 10, 30))), STATUS_LOCKED);
    add(second, 10, 20);
    expect_windows("10-20");
}

Test(backup_chain, a_writer_stays_fenced_when_pruning_frees_its_next_number) {
    struct backup_archive *sleeper = new_writer();
    add(sleeper, 0, 10);
    add(new_writer(), 0, 20);
    prune(20);
    cr_assert_null(memory_objects_find(store, backup_manifest_name(3).text));
    cr_assert_eq(list_piece(sleeper, store_piece(sleeper, cover("", "", 10, 30))), STATUS_LOCKED);
    expect_windows("20-20");
    prune(20);
    cr_assert_eq(store->count, 3, "the base, its manifest and the retirement");
}

Test(backup_chain, of_two_claims_at_once_only_one_can_append) {
    for (uint64_t seed = 0; seed < seeds_of(50); seed++) {
        fixture_restart(seed);
        store->faults = (struct memory_faults){0.1, 0.1, 0.1, .delay_us_max = 200000};
        struct backup_archive *rivals[] = {new_archive(), new_archive()};
        struct answer claims[2] = {0};
        for (int i = 0; i < 2; i++)
            backup_archive_claim_for(rivals[i], &(struct backup_claim){CLUSTER_ID}, on_answer,
                                     &claims[i]);
        for (int i = 0; i < 2; i++)
            wait_for(&claims[i]);
        int appended = 0;
        for (int i = 0; i < 2; i++)
            appended +=
                claims[i].status == STATUS_OK &&
                list_piece(rivals[i], (struct backup_piece){cover("", "", 0, 9)}) == STATUS_OK;
        cr_assert_eq(appended, 1);
    }
}

Test(backup_chain, refuses_another_cluster) {
    add(new_writer(), 0, 10);
    cr_assert_eq(
        AWAIT(backup_archive_claim_for, new_archive(), &(struct backup_claim){CLUSTER_ID + 1}),
        STATUS_MISMATCH);
    expect_text(answer.error, "another cluster");
    cr_assert_eq(store->count, 3);
}

Test(backup_chain, a_writer_notices_an_emptied_target) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    while (store->count > 0)
        memory_objects_erase(store, store->items[0].name);
    cr_assert_eq(list_piece(writer, store_piece(writer, cover("", "", 10, 20))), STATUS_CORRUPTION);
    expect_text(answer.error, "manifest/000000000002 is missing");
}

Test(backup_chain, a_full_target_leaves_nothing_that_looks_complete) {
    struct backup_archive *writer = new_writer();
    struct backup_piece piece = store_piece(writer, cover("", "", 0, 10));
    store->faults.full = true;
    cr_assert_eq(list_piece(writer, piece), STATUS_NO_SPACE);
    expect_windows("");
    store->faults.full = false;
    MUST(backup_archive_claim_for, writer, &(struct backup_claim){CLUSTER_ID});
    add(writer, 0, 20);
    expect_windows("20-20");
}

Test(backup_chain, refuses_a_manifest_from_a_copy_that_has_diverged) {
    add(new_writer(), 0, 10);
    new_writer();
    struct backup_name name = backup_manifest_name(3);
    struct buf other = buf_from_slice(slice_from_buf(memory_objects_find(store, name.text)));
    memory_objects_erase(store, name.text);
    add(new_writer(), 10, 20);
    memory_objects_set(store, name.text, slice_from_buf(&other));
    buf_done(&other);
    cr_assert_eq(verify(), STATUS_CORRUPTION);
    expect_text(answer.error, "manifest/000000000004 does not follow");
}

Test(backup_chain, does_not_believe_a_summary_over_the_pieces) {
    config.summary_every = 1;
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    add(writer, 10, 20);
    writer->catalog.runs[1].coverage.until_ts = 30;
    add(writer, 30, 40);
    expect_windows("10-40");
    struct backup_plan plan;
    cr_assert_eq(AWAIT(backup_archive_plan_intact, new_archive(), 35, NULL, &plan),
                 STATUS_CORRUPTION);
    cr_assert_eq(verify(), STATUS_CORRUPTION);
}

Test(backup_chain, opens_a_long_chain_with_few_calls) {
    config.summary_every = 16;
    struct backup_archive *writer = new_writer();
    for (uint64_t ts = 0; ts < 5000; ts++)
        cr_assert_eq(list_piece(writer, (struct backup_piece){cover("", "", ts, ts + 1)}),
                     STATUS_OK);
    store->calls_made = 0;
    expect_windows("1-5000");
    cr_assert_leq(store->calls_made, 20);
}

static void expect_placement(uint64_t ts, const char *expected) {
    struct backup_plan plan;
    MUST(backup_archive_plan_intact, new_archive(), ts, NULL, &plan);
    cr_assert_str_eq(buf_text(&plan.placement), expected);
    backup_plan_done(&plan);
}

Test(backup_chain, a_moment_has_the_placement_of_its_time_also_after_pruning) {
    config.summary_every = 100;
    struct backup_archive *writer = new_writer();
    struct backup_piece piece = {cover("", "", 0, 10)};
    struct backup_addition addition = {&piece, 1, 5, SLICE_LITERAL("old users")};
    MUST(backup_archive_append, writer, &addition);
    add(writer, 0, 20);
    add(writer, 20, 30);
    piece.coverage = cover("", "", 30, 40);
    addition.placement = SLICE_LITERAL("new users");
    MUST(backup_archive_append, writer, &addition);
    cr_assert_eq(prune(20).manifests, 2);
    expect_placement(30, "old users");
    expect_placement(31, "new users");
}

/* For the last moment, reading begins at a manifest that has only an addition. */
Test(backup_chain, a_moment_has_the_additions_to_placement_of_its_time) {
    const struct {
        struct backup_coverage coverage;
        struct slice placement;
    } steps[] = {
        {cover("", "m", 0, 10), SLICE_LITERAL("users")},
        {cover("m", "", 0, 10), SLICE_LITERAL("\0a")},
        {cover("", "", 10, 20), SLICE_LITERAL("\0b")},
        {cover("", "m", 0, 20), SLICE_LITERAL("\0c")},
        {cover("", "", 20, 30), SLICE_LITERAL("\0d")},
    };
    config.summary_every = 100;
    struct backup_archive *writer = new_writer();
    for (size_t i = 0; i < sizeof(steps) / sizeof(steps[0]); i++) {
        struct backup_piece piece = {steps[i].coverage};
        struct backup_addition addition = {&piece, 1, 5, steps[i].placement};
        MUST(backup_archive_append, writer, &addition);
    }
    const struct buf *last = memory_objects_find(store, backup_manifest_name(6).text);
    cr_assert_eq(last->data[8], 2, "a format that release 0.3.0 refuses");
    struct backup_plan plan;
    MUST(backup_archive_plan_intact, new_archive(), 10, NULL, &plan);
    cr_assert(slice_equal(slice_from_buf(&plan.placement), SLICE_LITERAL("users\0a")));
    backup_plan_done(&plan);
    MUST(backup_archive_plan_intact, new_archive(), 30, NULL, &plan);
    cr_assert(slice_equal(slice_from_buf(&plan.placement), SLICE_LITERAL("users\0a\0b\0c\0d")));
    backup_plan_done(&plan);
}

/* Bases at 10 and 30, and increments up to 40. */
static struct backup_archive *two_generations(void) {
    struct backup_archive *writer = new_writer();
    add(writer, 0, 10);
    add(writer, 10, 20);
    add(writer, 20, 30);
    add(writer, 0, 30);
    add(writer, 30, 40);
    return writer;
}

Test(backup_chain, prune_keeps_the_base_of_the_oldest_promised_moment) {
    struct backup_archive *writer = two_generations();
    cr_assert_eq(prune(29).manifests, 0);
    expect_windows("10-40");
    struct backup_prune pruned = prune(1000);
    cr_assert(pruned.pieces == 3 && pruned.oldest_ts == 30);
    add(writer, 40, 50);
    expect_windows("30-50");
}

Test(backup_chain, prune_removes_only_the_orphans_of_fenced_writers) {
    const char *foreign[] = {"piece/.notes", "piece/notes", "manifest/.notes", "manifest/notes"};
    store->faults.page_names = 1;
    for (int i = 0; i < 4; i++)
        memory_objects_set(store, foreign[i], SLICE_LITERAL("x"));
    struct backup_piece orphan = store_piece(two_generations(), cover("", "", 40, 50));
    struct backup_archive *writer = new_writer();
    struct backup_piece pending = store_piece(writer, cover("", "", 40, 50));

    size_t count = store->count;
    struct backup_prune dry = {40, .dry_run = true};
    MUST(backup_archive_prune, new_archive(), &dry);
    cr_assert_eq(store->count, count);
    struct backup_prune real = prune(40);
    cr_assert(real.orphans == 1 && dry.orphans == 1 && real.bytes == dry.bytes);
    cr_assert_null(memory_objects_find(store, name_of(orphan).text));
    for (int i = 0; i < 4; i++)
        cr_assert(memory_objects_find(store, foreign[i]));
    cr_assert_eq(list_piece(writer, pending), STATUS_OK);
    cr_assert_eq(verify(), STATUS_OK);
}

Test(backup_chain, prune_keeps_everything_if_a_piece_to_keep_is_missing) {
    struct backup_name lost = add(two_generations(), 0, 50);
    memory_objects_erase(store, lost.text);
    size_t count = store->count;
    struct backup_prune pruned = {50};
    cr_assert_eq(AWAIT(backup_archive_prune, new_archive(), &pruned), STATUS_CORRUPTION);
    expect_text(answer.error, lost.text);
    cr_assert_eq(store->count, count);
}

Test(backup_chain, a_prune_may_be_killed_at_any_step) {
    struct answer pruning = {0};
    for (uint64_t turns = 0; !pruning.done; turns++) {
        fixture_restart(1);
        two_generations();
        store->faults.delay_us_max = 1000;
        struct backup_archive *pruner = new_archive();
        struct backup_prune pruned = {40};
        backup_archive_prune(pruner, &pruned, on_answer, &pruning);
        for (uint64_t i = 0; i < turns; i++)
            turn();
        kill_archive(pruner);
        cr_assert_eq(verify(), STATUS_OK, "%s", answer.error);
        prune(40);
        cr_assert_eq(store->count, 5, "two pieces, their manifests and the retirement");
    }
}

Test(backup_chain, verify_is_not_misled_by_a_prune_beside_it) {
    for (uint64_t turns = 0; turns < 60; turns++) {
        fixture_restart(turns);
        two_generations();
        store->faults.delay_us_max = 1000;
        struct answer pruning = {0};
        struct backup_prune pruned = {40};
        backup_archive_prune(new_archive(), &pruned, on_answer, &pruning);
        for (uint64_t i = 0; i < turns; i++)
            turn();
        cr_assert_eq(verify(), STATUS_OK, "%s", answer.error);
        cr_assert_eq(wait_for(&pruning), STATUS_OK);
    }
}

static void on_stored(void *ctx, const struct backup_object_result *result) {
    on_answer(ctx, result->status, "");
}

Test(backup_chain, a_piece_that_is_pruned_between_two_attempts_is_stored_again) {
    const struct slice bytes = SLICE_LITERAL("rows");
    struct answer stored = {0};
    memory_objects_set(store, "piece/a", bytes); /* by an attempt whose answer was lost */
    config.objects->put(config.objects, "piece/a", bytes, on_stored, &stored);
    while (store->calls_made < 2)
        cr_assert(turn());
    memory_objects_erase(store, "piece/a");
    cr_assert_eq(wait_for(&stored), STATUS_OK);
    cr_assert_not_null(memory_objects_find(store, "piece/a"));
}

/* The prune has freed the number that the sleeper takes next. */
Test(backup_chain, a_sharer_that_slept_through_a_prune_lists_nothing) {
    add(new_writer(), 0, 10);
    const struct backup_claim claim = {CLUSTER_ID, .full_ts = 20, .shares = true};
    struct backup_archive *busy = new_archive(), *sleeper = new_archive();
    MUST(backup_archive_claim_for, busy, &claim);
    MUST(backup_archive_claim_for, sleeper, &claim);
    struct backup_piece late = store_piece(sleeper, cover("", "", 0, 20));
    add(busy, 10, 20);
    add(busy, 0, 20);
    cr_assert_eq(prune(20).pieces, 2);
    cr_assert_eq(list_piece(sleeper, late), STATUS_LOCKED);
    cr_assert_eq(verify(), STATUS_OK);
}
