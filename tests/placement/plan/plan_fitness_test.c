/* The judgement of how nodes serve: who is unfit, who is merely busy, and when a verdict ends. */
#include "placement/plan/fitness.h"

#include <criterion/criterion.h>

#include "base/prng.h"

#define NODES 7U
#define HOUR_S 3600U

/* Typical figures. `mild` is too little to condemn, and `heavy` is more than light work. */
static const struct kind {
    enum plan_ailment ailment;
    uint32_t good, mild, bad, heavy, lasts_s;
} kinds[] = {
    {PLAN_BACKLOG, 0, 20, 90, 50000, 6},
    {PLAN_SLOW_READS, 200, 7000, 30000, 40000, 8},
    {PLAN_SLOW_SERVICE, 300, 20000, 200000, 900, 10},
};

static struct plan_node nodes[NODES];
static struct plan_fitness fitness[NODES];

#define FOR_EACH_KIND(kind) \
    for (const struct kind *kind = kinds; kind < kinds + sizeof(kinds) / sizeof(kinds[0]); (kind)++)

static void set(const struct kind *kind, uint32_t node, uint32_t symptom, uint32_t work) {
    fitness[node].symptoms[kind->ailment] = symptom;
    fitness[node].work[kind->ailment] = work;
    fitness[node].disk_wait_us = symptom;
}

static void begin(const struct kind *kind, uint32_t work) {
    for (uint32_t i = 0; i < NODES; i++) {
        nodes[i] = (struct plan_node){.node_id = i + 1, .alive = true};
        fitness[i] = (struct plan_fitness){0};
        set(kind, i, kind->good, work);
    }
}

/* Returns the bits of the nodes that are unfit after one more second. */
static uint32_t judge(void) {
    struct plan_fitness *rows[NODES];
    uint32_t unfit = 0;
    for (uint32_t i = 0; i < NODES; i++)
        rows[i] = &fitness[i];
    plan_fitness_judge(nodes, rows, NODES, 1000);
    for (uint32_t i = 0; i < NODES; i++)
        unfit |= (uint32_t)(nodes[i].ailment != PLAN_FIT) << i;
    return unfit;
}

static void expect_for(uint32_t seconds, uint32_t unfit) {
    for (uint32_t second = 0; second < seconds; second++)
        cr_assert_eq(judge(), unfit, "in second %u of %u", second, seconds);
}

static void condemn_first(const struct kind *kind) {
    begin(kind, kind->heavy);
    set(kind, 0, kind->bad, kind->heavy);
    expect_for(kind->lasts_s - 1, 0);
    expect_for(1, 1);
    cr_assert_eq(nodes[0].ailment, kind->ailment);
}

Test(plan_fitness, a_hot_leader_is_not_compared_with_its_followers) {
    const struct kind *service = &kinds[2];
    begin(service, 600);
    set(service, 0, service->bad, 1000);
    expect_for(60, 0);
}

Test(plan_fitness, a_verdict_lasts_without_clients_and_ends_with_its_cause) {
    FOR_EACH_KIND(kind) {
        condemn_first(kind);
        set(kind, 0, kind->mild, 0);
        fitness[0].disk_wait_us = 0;
        expect_for(HOUR_S, 1);
        set(kind, 0, kind->good, 0);
        expect_for(PLAN_ACQUIT_MS / 1000 - 1, 1);
        expect_for(HOUR_S, 0);
    }
}

Test(plan_fitness, a_mild_or_a_short_symptom_condemns_nobody) {
    FOR_EACH_KIND(kind) {
        begin(kind, kind->heavy);
        set(kind, 1, kind->mild, kind->heavy);
        for (uint32_t second = 0; second < HOUR_S; second++) {
            set(kind, 0, second % 10 < 5 ? kind->bad : kind->good, kind->heavy);
            expect_for(1, 0);
        }
    }
}

/* The leader of a hot range, or all its replicas, while the other nodes have little to do. */
Test(plan_fitness, the_busiest_nodes_are_not_ill) {
    FOR_EACH_KIND(kind) {
        begin(kind, kind->heavy / 3);
        for (uint32_t node = 0; node < 3; node++) {
            set(kind, node, kind->bad, kind->heavy);
            expect_for(HOUR_S, 0);
        }
    }
}

Test(plan_fitness, a_replica_is_ill_beside_others_with_the_same_work) {
    FOR_EACH_KIND(kind) {
        begin(kind, 0);
        for (uint32_t node = 0; node < 3; node++)
            set(kind, node, node == 0 ? kind->bad : kind->good, kind->heavy);
        expect_for(kind->lasts_s - 1, 0);
        expect_for(HOUR_S, 1);
    }
}

Test(plan_fitness, slow_reads_that_no_client_waits_for_condemn_nobody) {
    begin(&kinds[1], 0);
    fitness[0].symptoms[PLAN_SLOW_READS] = kinds[1].bad;
    expect_for(HOUR_S, 0);
    fitness[0].disk_wait_us = kinds[1].bad;
    expect_for(kinds[1].lasts_s - 1, 0);
    expect_for(1, 1);
}

Test(plan_fitness, a_cluster_that_is_slow_everywhere_evicts_nobody) {
    struct prng prng;
    prng_init(&prng, 1);
    FOR_EACH_KIND(kind) {
        begin(kind, kind->heavy);
        for (uint32_t second = 0; second < HOUR_S; second++) {
            for (uint32_t i = 0; i < NODES; i++)
                set(kind, i, (uint32_t)prng_between(&prng, kind->bad / 8, kind->bad), kind->heavy);
            expect_for(1, 0);
        }
    }
}

Test(plan_fitness, a_verdict_ends_when_the_others_are_as_slow) {
    FOR_EACH_KIND(kind) {
        condemn_first(kind);
        for (uint32_t i = 1; i < NODES; i++)
            set(kind, i, kind->bad, kind->heavy);
        expect_for(PLAN_ACQUIT_MS / 1000 - 1, 1);
        expect_for(HOUR_S, 0);
    }
}

Test(plan_fitness, nodes_with_different_ailments_stay_a_minority_together) {
    begin(&kinds[0], 0);
    for (uint32_t i = 0; i < NODES; i++)
        FOR_EACH_KIND(kind)
    set(kind, i, kind == &kinds[i % 3] ? kind->bad : kind->good, 0);
    for (uint32_t second = 0; second < HOUR_S; second++)
        cr_assert_lt(2U * (unsigned)__builtin_popcount(judge()), NODES);
    cr_assert_eq(__builtin_popcount(judge()), NODES / 2);
}

Test(plan_fitness, a_known_cause_is_named_before_slow_service) {
    condemn_first(&kinds[1]);
    for (uint32_t i = 0; i < NODES; i++)
        set(&kinds[2], i, i == 0 ? kinds[2].bad : kinds[2].good, 0);
    fitness[0].disk_wait_us = 0;
    expect_for(HOUR_S, 1);
    cr_assert_eq(nodes[0].ailment, PLAN_SLOW_READS);
}
