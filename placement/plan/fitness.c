#include "placement/plan/fitness.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"

#define STEP_MS_MAX 2000u /* a pause of placement itself proves nothing about a node */
/* A node that is silent for so long is simply away, and leaves its place in the minority. */
#define AWAY_MS 10000u
#define FIRST_RELATIVE PLAN_SLOW_DISK

/* A symptom counts from `least` on, and from `times_median` times the median on. */
static const struct {
    uint32_t least, times_median, lasts_ms;
    bool zero_is_unknown;
} bounds[PLAN_AILMENTS] = {
    [PLAN_SLOW_DISK] = {20000, 5, 3500, true},
    [PLAN_BAD_LINK] = {4, 4, 1000, false}, /* its window has waited already */
    [PLAN_LAG] = {2000, 10, 10000, false}, /* a node that has started catches up first */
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
};

const struct plan_ailment_words *plan_ailment_words(enum plan_ailment ailment) {
    return &words[ailment];
}

static int compare_u32(const void *left, const void *right) {
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    return a < b ? -1 : a > b;
}

/* The upper one, so that fewer than half of the nodes are above it. */
static uint64_t median(const struct plan_node *nodes, struct plan_fitness *const *fitness,
                       uint32_t count, enum plan_ailment ailment) {
    uint32_t *values = memory_zalloc((count + 1) * sizeof(values[0])), known = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t value = fitness[i]->symptoms[ailment];
        if (nodes[i].alive && (value > 0 || !bounds[ailment].zero_is_unknown))
            values[known++] = value;
    }
    qsort(values, known, sizeof(values[0]), compare_u32);
    uint32_t middle = values[known / 2];
    memory_free(values);
    return middle;
}

/* Returns the first ailment whose symptom has lasted, or FIT. */
static enum plan_ailment weigh(struct plan_fitness *fitness, const uint64_t *medians,
                               uint32_t step_ms) {
    enum plan_ailment proven = PLAN_FIT;
    fitness->calm_ms = (uint32_t)min_u64(fitness->calm_ms + step_ms, PLAN_RELAPSE_MS);
    for (enum plan_ailment i = FIRST_RELATIVE; i < PLAN_AILMENTS; i++) {
        uint32_t *evidence_ms = &fitness->evidence_ms[i];
        if (fitness->symptoms[i] < max_u64(bounds[i].least, bounds[i].times_median * medians[i])) {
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
    uint64_t medians[PLAN_AILMENTS] = {0};
    for (enum plan_ailment i = FIRST_RELATIVE; i < PLAN_AILMENTS; i++)
        medians[i] = median(nodes, fitness, count, i);
    uint32_t unfit = uphold(nodes, fitness, count);
    for (uint32_t i = 0; i < count; i++) {
        struct plan_fitness *its = fitness[i];
        if (!nodes[i].alive) continue;
        enum plan_ailment proven = weigh(its, medians, (uint32_t)min_u64(elapsed_ms, STEP_MS_MAX));
        if (its->condemned && proven) {
            its->condemned = proven;
        } else if (its->condemned && its->calm_ms >= its->acquit_ms) {
            its->condemned = PLAN_FIT;
        } else if (proven && !nodes[i].ailment && 2 * (unfit + 1) < count) {
            condemn(its, proven);
            unfit++;
        }
    }
    (void)uphold(nodes, fitness, count); /* nobody needs the count any more */
}
