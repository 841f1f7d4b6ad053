#include "placement/plan/fitness.h"

#include "base/numbers.h"

#define STEP_MS_MAX 2000u /* a pause of placement itself proves nothing about a node */
/* A node that is silent for so long is simply away, and leaves its place in the minority. */
#define AWAY_MS 10000u
#define FIRST_RELATIVE PLAN_SLOW_DISK

/* A symptom counts from `least` on, and from `times_median` times the median on. It upholds a
 * verdict from `upholds` on. Up to `light_work`, work is no excuse. */
static const struct {
    uint32_t least, upholds, times_median, lasts_ms, light_work;
    bool zero_is_unknown;
} bounds[PLAN_AILMENTS] = {
    [PLAN_SLOW_DISK] = {.least = 20000,
                        .upholds = 20000,
                        .times_median = 5,
                        .lasts_ms = 3500,
                        .zero_is_unknown = true},
    /* Its window has waited already. */
    [PLAN_BAD_LINK] = {.least = 4, .upholds = 4, .times_median = 4, .lasts_ms = 1000},
    /* A node that has started catches up first. */
    [PLAN_LAG] = {.least = 2000, .upholds = 2000, .times_median = 10, .lasts_ms = 10000},
    /* At 50%, its writers get a thirty-second of the rate at which a backlog begins. */
    [PLAN_BACKLOG] =
        {.least = 50, .upholds = 1, .times_median = 5, .lasts_ms = 6000, .light_work = 1024},
    [PLAN_SLOW_READS] = {.least = 10000,
                         .upholds = 5000,
                         .times_median = 10,
                         .lasts_ms = 8000,
                         .light_work = 8192,
                         .zero_is_unknown = true},
    [PLAN_SLOW_SERVICE] = {.least = 50000,
                           .upholds = 10000,
                           .times_median = 10,
                           .lasts_ms = 10000,
                           .light_work = 50,
                           .zero_is_unknown = true},
};

/* The nodes of one judgement. */
struct cohort {
    const struct plan_node *nodes;
    struct plan_fitness *const *fitness;
    uint32_t count;
};

static const struct plan_ailment_words words[PLAN_AILMENTS] = {
    [PLAN_FIT] = {"", "", ""},
    [PLAN_FULL] = {"full", "its disk is down to its reserve", "free space, or add a node"},
    [PLAN_SLOW_DISK] = {"slow-disk", "its disk is much slower than the others'",
                        "check the disk, or remove the node"},
    [PLAN_BAD_LINK] = {"bad-link", "its messages to or from most peers are often late",
                       "check its network, and whether its machine is overloaded"},
    [PLAN_LAG] = {"lag", "it applies its logs much later than the others",
                  "check its processors and its disk"},
    [PLAN_BACKLOG] = {"compaction-backlog", "its compactions are far behind the others'",
                      "check the throughput of its disk, and its processors"},
    [PLAN_SLOW_READS] = {"slow-reads", "its reads from disk are much slower than the others'",
                         "check the disk, or remove the node"},
    [PLAN_SLOW_SERVICE] = {"slow-service",
                           "its requests wait much longer than at equally busy nodes",
                           "check what else runs on its machine, and whether it swaps"},
};

const struct plan_ailment_words *plan_ailment_words(enum plan_ailment ailment) {
    return &words[ailment];
}

/* Whether the symptom is far worse than the median of the living nodes with that much work. It is
 * the upper median, so that fewer than half of them can stand out. */
static bool stands_out(const struct cohort *cohort, enum plan_ailment ailment, uint32_t symptom,
                       uint32_t work_min) {
    uint32_t known = 0;
    uint32_t far_better = 0;
    for (uint32_t i = 0; i < cohort->count; i++) {
        const uint64_t value = cohort->fitness[i]->symptoms[ailment];
        if (!cohort->nodes[i].alive || cohort->fitness[i]->work[ailment] < work_min) continue;
        if (value == 0 && bounds[ailment].zero_is_unknown) continue;
        known++;
        far_better += value * bounds[ailment].times_median <= symptom;
    }
    return far_better > known / 2;
}

static bool is_evidence(const struct cohort *cohort, const struct plan_fitness *fitness,
                        enum plan_ailment ailment) {
    const uint32_t symptom = fitness->symptoms[ailment];
    const uint32_t work = fitness->work[ailment];
    if (symptom < bounds[ailment].least) return false;
    if (ailment == PLAN_SLOW_READS && fitness->disk_wait_us < bounds[ailment].least) return false;
    /* The followers of a hot range apply all its writes, and so may use half its leader's CPU. */
    const uint32_t comparable = ailment == PLAN_SLOW_SERVICE ? work - (work / 10) : work / 2;
    return stands_out(cohort, ailment, symptom, work > bounds[ailment].light_work ? comparable : 0);
}

static bool still_ails(const struct cohort *cohort, const struct plan_fitness *fitness) {
    const enum plan_ailment ailment = fitness->condemned;
    return ailment && fitness->symptoms[ailment] >= bounds[ailment].upholds &&
           stands_out(cohort, ailment, fitness->symptoms[ailment], 0);
}

/* Returns the first ailment whose symptom has lasted, or FIT. */
static enum plan_ailment weigh(const struct cohort *cohort, struct plan_fitness *fitness,
                               uint32_t step_ms) {
    enum plan_ailment proven = PLAN_FIT;
    fitness->calm_ms = (uint32_t)min_u64(fitness->calm_ms + step_ms, PLAN_RELAPSE_MS);
    if (still_ails(cohort, fitness)) fitness->calm_ms = 0;
    for (enum plan_ailment i = FIRST_RELATIVE; i < PLAN_AILMENTS; i++) {
        uint32_t *evidence_ms = &fitness->evidence_ms[i];
        if (!is_evidence(cohort, fitness, i)) {
            *evidence_ms -= (uint32_t)min_u64(*evidence_ms, step_ms);
            continue;
        }
        *evidence_ms = (uint32_t)min_u64(*evidence_ms + step_ms, bounds[i].lasts_ms);
        if (fitness->condemned) fitness->calm_ms = 0;
        if (!proven && *evidence_ms == bounds[i].lasts_ms) proven = i;
    }
    return proven;
}

static void condemn(struct plan_fitness *fitness, enum plan_ailment ailment) {
    bool relapse = fitness->acquit_ms > 0 && fitness->calm_ms < PLAN_RELAPSE_MS;
    fitness->acquit_ms = relapse ? 2 * fitness->acquit_ms : PLAN_ACQUIT_MS;
    if (fitness->acquit_ms > PLAN_ACQUIT_MS_MAX) fitness->acquit_ms = PLAN_ACQUIT_MS_MAX;
    fitness->condemned = ailment;
    fitness->calm_ms = 0;
}

static bool is_away(const struct plan_node *node) {
    return !node->alive && node->silent_ms >= AWAY_MS;
}

/* Gives the full their verdict, and then those condemned before, while they stay a minority.
 * Returns how many are unfit. */
static uint32_t uphold(struct plan_node *nodes, struct plan_fitness *const *fitness,
                       uint32_t count) {
    uint32_t unfit = 0;
    for (uint32_t i = 0; i < count; i++) {
        bool full = fitness[i]->symptoms[PLAN_FULL] > 0 && !is_away(&nodes[i]);
        nodes[i].ailment = full ? PLAN_FULL : PLAN_FIT;
        unfit += full;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (nodes[i].ailment || !fitness[i]->condemned || is_away(&nodes[i])) continue;
        if (2 * (unfit + 1) >= count) break;
        nodes[i].ailment = fitness[i]->condemned;
        unfit++;
    }
    return unfit;
}

void plan_fitness_judge(struct plan_node *nodes, struct plan_fitness *const *fitness,
                        uint32_t count, uint64_t elapsed_ms) {
    const struct cohort cohort = {nodes, fitness, count};
    uint32_t unfit = uphold(nodes, fitness, count);
    for (uint32_t i = 0; i < count; i++) {
        struct plan_fitness *its = fitness[i];
        if (!nodes[i].alive) continue;
        enum plan_ailment proven = weigh(&cohort, its, (uint32_t)min_u64(elapsed_ms, STEP_MS_MAX));
        if (its->condemned && proven) {
            /* A known cause is not given up for the want of one. */
            if (proven != PLAN_SLOW_SERVICE || !still_ails(&cohort, its)) its->condemned = proven;
        } else if (its->condemned && its->calm_ms >= its->acquit_ms) {
            its->condemned = PLAN_FIT;
        } else if (proven && !nodes[i].ailment && 2 * (unfit + 1) < count) {
            condemn(its, proven);
            unfit++;
        }
    }
    (void)uphold(nodes, fitness, count); /* nobody needs the count any more */
}
