/* Random coverages on a failing target, against the definition of a restorable moment. */
#include "base/numbers.h"
#include "tests/layers/backup/archive/fixture.h"

#define KEYS 3
#define TS_MAX 24

TestSuite(backup_model, .init = fixture_init, .fini = fixture_done);

static const char *const bounds[KEYS + 1] = {"", "b", "c", ""};

struct model {
    bool base[KEYS][TS_MAX + 1], change[KEYS][TS_MAX + 1];
};

static bool is_restorable(const struct model *model, uint64_t at) {
    for (size_t key = 0; key < KEYS; key++) {
        uint64_t ts = at;
        while (!model->base[key][ts] && model->change[key][ts])
            ts--;
        if (!model->base[key][ts]) return false;
    }
    return true;
}

static struct backup_coverage draw(struct prng *prng, struct model *model, uint64_t now) {
    bool is_base = prng_below(prng, 3) == 0, is_whole = !is_base && prng_below(prng, 2);
    size_t begin = is_whole ? 0 : prng_below(prng, KEYS);
    size_t end = is_whole ? KEYS : prng_between(prng, begin + 1, KEYS);
    uint64_t until = now - prng_below(prng, 3),
             after = is_base ? 0 : until - prng_between(prng, 1, 3);
    for (size_t key = begin; key < end; key++) {
        model->base[key][until] |= is_base;
        for (uint64_t ts = after + 1; !is_base && ts <= until; ts++)
            model->change[key][ts] = true;
    }
    return cover(bounds[begin], bounds[end], after, until);
}

/* If the key changed at every timestamp, the plan must want one base and each change after it. */
static void check_plan(const struct backup_plan *plan, struct slice key) {
    uint64_t base_ts = 0;
    bool wanted[TS_MAX + 1] = {0};
    for (size_t i = 0; i < plan->piece_count; i++) {
        const struct backup_piece *piece = &plan->pieces[i];
        const struct backup_coverage *has = &piece->coverage;
        if (slice_compare(key, has->begin) < 0 || !backup_is_before_end(key, has->end)) continue;
        for (uint64_t ts = has->after_ts + 1; ts <= has->until_ts; ts++) {
            if (!backup_plan_wants(plan, piece, key, ts)) continue;
            wanted[ts] |= !backup_is_base(has);
            if (!backup_is_base(has)) continue;
            cr_assert(base_ts == 0 || base_ts == has->until_ts);
            base_ts = has->until_ts;
        }
    }
    cr_assert(base_ts > 0 && base_ts <= plan->at_ts);
    for (uint64_t ts = 1; ts <= TS_MAX; ts++)
        cr_assert_eq(wanted[ts], ts > base_ts && ts <= plan->at_ts);
}

/* Returns how many moments are restorable. Those before `keep_ts` may have been pruned. */
static uint64_t check_moments(const struct model *model, uint64_t keep_ts) {
    struct backup_archive *archive = new_archive();
    MUST(backup_archive_open, archive);
    struct backup_windows windows = backup_catalog_windows(backup_archive_catalog(archive));
    uint64_t count = 0, newest = 0;
    for (uint64_t ts = 0; ts <= TS_MAX; ts++) {
        bool listed = backup_windows_contain(&windows, (struct backup_window){ts, ts});
        if (listed || ts >= keep_ts) cr_assert_eq(listed, is_restorable(model, ts));
        if (is_restorable(model, ts)) newest = ts;
        struct backup_plan plan = {0};
        cr_assert_eq(AWAIT(backup_archive_plan_intact, archive, ts, NULL, &plan),
                     listed ? STATUS_OK : STATUS_NOT_FOUND, "%s", answer.error);
        for (size_t key = 0; listed && key < KEYS; key++)
            check_plan(&plan, slice_from_text(bounds[key]));
        backup_plan_done(&plan);
        count += listed;
    }
    cr_assert_eq(backup_catalog_newest_moment(backup_archive_catalog(archive)), newest);
    memory_free(windows.items);
    return count;
}

Test(backup_model, moments_and_plans_match_before_and_after_pruning) {
    uint64_t before = 0, after = 0;
    for (uint64_t seed = 0; seed < seeds_of(100); seed++) {
        fixture_restart(seed);
        struct prng prng;
        prng_init(&prng, seed);
        config.summary_every = (uint32_t)prng_between(&prng, 1, 12);
        store->faults = (struct memory_faults){0.05, 0.05, 0.05, false, 200000, seed % 5};
        struct model model = {0};
        struct backup_archive *writer = new_writer();
        for (uint64_t now = 6; now <= TS_MAX; now++) {
            if (prng_below(&prng, 8) == 0) writer = new_writer();
            struct backup_piece pieces[4];
            struct backup_addition addition = {pieces, prng_between(&prng, 0, 4)};
            for (size_t i = 0; i < addition.piece_count; i++)
                pieces[i] = store_piece(writer, draw(&prng, &model, now));
            MUST(backup_archive_append, writer, &addition);
        }
        before += check_moments(&model, 0);
        uint64_t keep_ts = prng_below(&prng, TS_MAX + 5);
        prune(keep_ts);
        after += check_moments(&model, keep_ts);
        cr_assert_eq(verify(), STATUS_OK, "%s", answer.error);
        cr_assert_eq(verified.manifests + verified.pieces, store->count);
    }
    cr_assert(after > 0 && after < before);
}

/* Returns the newest moment. */
static uint64_t check_intact_moments(const struct model *intact, uint64_t from_ts) {
    struct backup_archive *archive = new_archive();
    uint64_t newest = 0;
    for (uint64_t ts = 1; ts <= TS_MAX; ts++)
        if (is_restorable(intact, ts)) newest = ts;
    for (uint64_t ts = min_u64(from_ts, newest); ts <= TS_MAX; ts++) {
        struct backup_plan plan = {0};
        struct backup_plan_check check = {0};
        bool planned = AWAIT(backup_archive_plan_intact, archive, ts, &check, &plan) == STATUS_OK;
        cr_assert_eq(planned, is_restorable(intact, ts), "%s", answer.error);
        for (size_t key = 0; planned && key < KEYS; key++)
            check_plan(&plan, slice_from_text(bounds[key]));
        backup_plan_done(&plan);
        buf_done(&check.found.problems);
    }
    return newest;
}

Test(backup_model, the_intact_pieces_give_all_their_moments_before_and_after_pruning) {
    for (uint64_t seed = 0; seed < seeds_of(30); seed++) {
        fixture_restart(seed);
        struct prng prng;
        prng_init(&prng, seed);
        struct model intact = {0}, lost = {0};
        struct backup_archive *writer = new_writer();
        for (uint64_t i = 18; i / 3 <= TS_MAX; i++) {
            bool damaged = i == 18 || prng_below(&prng, 5) == 0;
            struct backup_piece piece =
                store_piece(writer, draw(&prng, damaged ? &lost : &intact, i / 3));
            cr_assert_eq(list_piece(writer, piece), STATUS_OK);
            if (damaged) memory_objects_find(store, name_of(piece).text)->len--;
        }
        cr_assert_eq(verify(), STATUS_CORRUPTION);
        cr_assert_eq(verified.spared_ts, check_intact_moments(&intact, 1));
        struct backup_prune pruned = {prng_below(&prng, TS_MAX + 5)};
        enum status status = AWAIT(backup_archive_prune, writer, &pruned);
        check_intact_moments(&intact, status == STATUS_OK ? pruned.keep_ts : 1);
    }
}
