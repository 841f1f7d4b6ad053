/* A restore cuts tuples between their groups, and a large group inside too. */
#include "layers/backup/restore/splits.h"

#include <criterion/criterion.h>

#include "base/memory.h"

#define KEY SLICE_LITERAL
#define PIECES 4

Test(backup_splits, a_group_of_tuples_is_cut_at_its_border_first) {
    const struct slice begins[PIECES] = {KEY(""), KEY("\2i\0\2A\0\x15\1"), KEY("\2i\0\2A\0\x15\2"),
                                         KEY("\2i\0\2B\0\x15\1")};
    const struct slice cuts[PIECES - 1] = {KEY("\2i\0\2A\0"), begins[2], KEY("\2i\0\2B\0")};
    struct backup_piece pieces[PIECES] = {0};
    for (size_t i = 0; i < PIECES; i++) {
        pieces[i].coverage.begin = begins[i];
        pieces[i].row_bytes = 100;
    }
    const struct backup_splits splits =
        backup_splits_choose(&(struct backup_plan){.pieces = pieces, .piece_count = PIECES}, 100);
    cr_assert_eq(splits.count, PIECES - 1);
    for (size_t i = 0; i < splits.count; i++)
        cr_expect(slice_equal(splits.keys[i], cuts[i]), "cut %zu", i);
    memory_free(splits.keys);
}
