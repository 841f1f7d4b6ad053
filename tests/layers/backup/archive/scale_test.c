/* A backup of a terabyte, without its rows. */
#include <stdio.h>

#include "tests/layers/backup/archive/fixture.h"

#define PIECES 65536U
#define MANIFEST_PIECES 256U
#define SHUFFLED 128U /* neighbours that come in any order */

TestSuite(backup_scale, .init = fixture_init, .fini = fixture_done);

/* Returns the most runs that the catalog has had. */
static size_t list_copy(struct backup_archive *writer, uint64_t ts) {
    static char bounds[PIECES + 1][8];
    size_t most = 0;
    for (unsigned i = 1; i < PIECES; i++)
        (void)snprintf(bounds[i], sizeof bounds[i], "%05u", i); /* fits */
    for (unsigned first = 0; first < PIECES; first += MANIFEST_PIECES) {
        struct backup_piece pieces[MANIFEST_PIECES];
        for (unsigned i = 0; i < MANIFEST_PIECES; i++) {
            unsigned late = first + i + SHUFFLED / 2; /* so that manifests end amid the disorder */
            unsigned idx = (late - late % SHUFFLED + late * 37 % SHUFFLED) % PIECES;
            pieces[i] =
                (struct backup_piece){.coverage = cover(bounds[idx], bounds[idx + 1], 0, ts),
                                      .rows = 1,
                                      .bytes = 16 << 20,
                                      .writer = writer->writer};
            backup_archive_random(writer, pieces[i].id, sizeof pieces[i].id);
        }
        const struct backup_addition addition = {pieces, MANIFEST_PIECES};
        MUST(backup_archive_append, writer, &addition);
        if (writer->catalog.run_count > most) most = writer->catalog.run_count;
    }
    return most;
}

/* The cost of each manifest, summary and sweep follows the number of runs. */
Test(backup_scale, a_copy_is_one_run_and_its_plan_has_every_piece) {
    config.summary_every = 0;
    struct backup_archive *writer = new_writer();
    cr_assert_leq(list_copy(writer, 10), SHUFFLED);
    cr_assert_leq(list_copy(writer, 20), SHUFFLED);
    expect_windows("10-10 20-20");

    struct backup_archive *reader = new_archive();
    struct backup_plan plan = {0};
    MUST(backup_archive_plan_intact, reader, 20, NULL, &plan);
    cr_assert_eq(reader->catalog.run_count, 2);
    cr_assert_eq(reader->catalog.runs[1].pieces, PIECES);
    cr_assert_eq(reader->catalog.runs[1].bytes, UINT64_C(1) << 40);
    cr_assert_eq(plan.piece_count, PIECES);
    cr_assert_eq(plan.chains.count, 1);
    backup_plan_done(&plan);
}

Test(backup_scale, verify_gets_through_the_loss_of_every_piece) {
    config.summary_every = 0;
    list_copy(new_writer(), 10);
    cr_assert_eq(verify(), STATUS_CORRUPTION);
    cr_assert_eq(verified.problem_count, PIECES);
    cr_assert_eq(verified.total_bytes, UINT64_C(1) << 40);
}
