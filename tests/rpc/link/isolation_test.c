/* When a server counts as cut off, whom it asks before, and how often it sends clients away. */
#include <criterion/criterion.h>

#include "base/prng.h"
#include "rpc/link/isolation.h"

static struct isolation isolation;

static struct isolation_step silence(uint32_t others) {
    return isolation_step(&isolation, (struct isolation_look){.others = others});
}

static uint32_t looks_until_dismissal(uint32_t others) {
    uint32_t looks = 1;
    while (!silence(others).dismiss)
        cr_assert_lt(looks++, 100);
    return looks;
}

Test(rpc_isolation, dismisses_after_five_looks_and_then_every_five) {
    cr_assert_eq(looks_until_dismissal(3), 5);
    cr_assert_eq(looks_until_dismissal(3), 5);
    cr_assert(isolation.is_cut_off);
}

Test(rpc_isolation, a_large_cluster_takes_few_more_looks) {
    cr_assert_eq(looks_until_dismissal(1000), 9);
}

Test(rpc_isolation, a_cluster_of_one_is_never_cut_off) {
    for (int i = 0; i < 100; i++) {
        const struct isolation_step step = silence(0);
        cr_assert(!step.dismiss && step.ask == 0 && !isolation.is_cut_off);
    }
}

/* What the rules of isolation.h speak of, counted from outside. */
struct history {
    uint32_t asked, patient_looks; /* since the last answer */
    uint32_t since_dismissal;
};

static void check_step(struct history *history, struct isolation_look look,
                       struct isolation_step step) {
    history->since_dismissal++;
    if (look.heard) history->asked = history->patient_looks = 0;
    if (look.heard || look.is_late) cr_assert(step.ask == 0 && !step.dismiss);
    if (look.heard) cr_assert(!isolation.is_cut_off);
    if (history->asked == 0) cr_assert_leq(step.ask, ISOLATION_FIRST_ASKED);
    if (history->asked >= look.others && !look.is_late) history->patient_looks++;
    history->asked += step.ask;
    if (isolation.is_cut_off) cr_assert_geq(history->patient_looks, ISOLATION_PATIENCE_LOOKS);
    if (!step.dismiss) return;
    cr_assert(isolation.is_cut_off);
    cr_assert_geq(history->since_dismissal, ISOLATION_DISMISS_LOOKS);
    history->since_dismissal = 0;
}

Test(rpc_isolation, keeps_its_rules_in_random_histories) {
    uint32_t dismissals = 0;
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct prng prng;
        struct history history = {0};
        prng_init(&prng, seed);
        isolation = (struct isolation){0};
        uint32_t others = (uint32_t)prng_between(&prng, 1, 100);
        for (int i = 0; i < 200; i++) {
            const struct isolation_look look = {.heard = prng_between(&prng, 0, 9) == 0,
                                                .is_late = prng_between(&prng, 0, 4) == 0,
                                                .others = others};
            const struct isolation_step step = isolation_step(&isolation, look);
            check_step(&history, look, step);
            dismissals += step.dismiss;
        }
    }
    cr_assert_gt(dismissals, 200);
}
