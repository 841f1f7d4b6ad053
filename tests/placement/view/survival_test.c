/* What the cluster is said to survive, against a model that tries every loss in every world that
 * fits the labels. */
#include <stdio.h>

#include "base/prng.h"
#include "placement/report/survival_print.h"
#include "tests/placement/harness/tables.h"

#define NODES 6U
#define SERVERS (NODES + 5U)
#define RANGES 3U
#define ZONES 4U /* from 1 on; the last has no label */

/* Server i has the id i + 1. The last group is placement. */
static struct {
    struct placement_server servers[SERVERS];
    char labels[SERVERS][32], addresses[SERVERS][32];
    uint32_t zones[SERVERS]; /* 0: unknown */
    uint32_t hosts[SERVERS];
    struct placement_descriptor groups[RANGES + 1];
} world;

static struct placement_survival survival;
static struct buf lines;
static cJSON *json;

static void teardown(void) {
    placement_survival_done(&survival);
    buf_done(&lines);
    cJSON_Delete(json);
}

TestSuite(placement_survival, .fini = teardown);

static void draw_group(struct prng *prng, struct placement_descriptor *group, uint32_t first,
                       uint32_t among) {
    const uint32_t offset = prng_below(prng, 2) ? 0 : (uint32_t)prng_below(prng, among);
    const bool is_joint = prng_below(prng, 5) == 0;
    group->replica_count = (uint32_t)prng_between(prng, prng_below(prng, 9) == 0 ? 1 : 3, 5);
    for (uint32_t i = 0; i < group->replica_count; i++) {
        struct placement_replica *replica = &group->replicas[i];
        replica->node_id = first + (offset + i) % among + 1;
        replica->role = i == 3 && prng_below(prng, 2) ? PLACEMENT_LEARNER : PLACEMENT_VOTER;
        if (is_joint && i > 1)
            replica->role = (enum placement_role)prng_between(prng, 1, PLACEMENT_VOTER_DEMOTING);
    }
}

static uint32_t zone_of_host(uint32_t host) {
    uint32_t zones = 0;
    for (uint32_t i = 0; i < NODES; i++)
        if (world.hosts[i] == host) zones |= 1U << world.zones[i];
    return __builtin_popcount(zones) == 1 ? (uint32_t)__builtin_ctz(zones) : 0;
}

static void draw_world(struct prng *prng) {
    memset(&world, 0, sizeof(world));
    for (uint32_t i = 0; i < SERVERS; i++) {
        world.hosts[i] = 1 + (prng_below(prng, 6) ? i % NODES : (uint32_t)prng_below(prng, 8));
        if (i >= NODES)
            world.zones[i] = zone_of_host(world.hosts[i]);
        else
            world.zones[i] = i == 0 || prng_below(prng, 6) ? 1 + i % 3 : prng_below(prng, ZONES);
        if (i < NODES)
            (void)snprintf(world.labels[i], 32, "%s=%u", world.zones[i] ? "zone" : "az",
                           world.zones[i]);
        (void)snprintf(world.addresses[i], 32, "h%u:%u", world.hosts[i], 7000 + i);
        world.servers[i] = (struct placement_server){
            i + 1, prng_below(prng, 15) > 0, slice_from_text(world.addresses[i]),
            slice_from_text(world.labels[i]), PLACEMENT_LEARNER};
    }
    for (uint32_t i = 0; i < RANGES; i++)
        draw_group(prng, &world.groups[i], 0, NODES);
    if (prng_below(prng, 20) == 0) world.groups[0].replicas[0].node_id = 99; /* forgotten */
    struct placement_descriptor *members = &world.groups[RANGES];
    draw_group(prng, members, NODES, SERVERS - NODES);
    for (uint32_t i = 0; i < members->replica_count; i++)
        world.servers[members->replicas[i].node_id - 1].role = members->replicas[i].role;
}

static cJSON *item(const cJSON *object, const char *name) {
    return cJSON_GetObjectItemCaseSensitive(object, name);
}

/* Returns the levels. */
static const cJSON *ask(uint32_t members) {
    const struct placement_settings settings = {
        .values.levels = 3, .levels = {TEXT("region"), TEXT("zone"), TEXT("host")}};
    for (uint32_t count = 0; count < 2; count++) { /* the second reuses the domains */
        placement_survival_begin(
            &survival, &(struct placement_servers){world.servers, NODES, members, &settings});
        for (uint32_t i = 0; i < RANGES; i++)
            placement_survival_count(&survival, &world.groups[i]);
    }
    cJSON_Delete(json);
    json = json_object();
    buf_clear(&lines);
    placement_answer_survival(&survival, &(struct placement_answer){&lines, json});
    return item(item(json, "survival"), "levels");
}

/* ---- the model ---- */

static bool works(uint32_t group, const uint32_t *places, uint32_t lost) {
    int old_margin = 0;
    int new_margin = 0;
    for (uint32_t i = 0; i < world.groups[group].replica_count; i++) {
        const struct placement_replica *replica = &world.groups[group].replicas[i];
        const uint64_t at = replica->node_id - 1;
        const int vote = at < SERVERS && world.servers[at].is_live && places[at] != lost ? 1 : -1;
        if (replica->role == PLACEMENT_VOTER || replica->role >= PLACEMENT_VOTER_OUTGOING)
            old_margin += vote;
        if (replica->role == PLACEMENT_VOTER || replica->role == PLACEMENT_VOTER_INCOMING)
            new_margin += vote;
    }
    return old_margin > 0 && new_margin > 0;
}

static bool survives_each(const uint32_t *places, uint32_t first, uint32_t last) {
    for (uint32_t lost = first; lost <= last; lost++)
        for (uint32_t group = 0; group <= RANGES; group++)
            if (!works(group, places, lost)) return false;
    return true;
}

/* Counts the worlds that do not survive each zone's loss, and those that do. */
static void try_worlds(uint32_t *zones, uint32_t server, uint32_t counts[2]) {
    while (server < SERVERS && zones[server] != 0)
        server++;
    if (server == SERVERS) {
        counts[survives_each(zones, 1, ZONES)]++;
        return;
    }
    for (zones[server] = 1; zones[server] <= ZONES; zones[server]++)
        try_worlds(zones, server + 1, counts);
    zones[server] = 0;
}

static void expect_losses(const cJSON *level, const char *prefix, const uint32_t *places,
                          uint32_t first, uint32_t last) {
    int total = 0;
    for (uint32_t lost = first; lost <= last; lost++) {
        int ranges = 0;
        for (uint32_t i = 0; i < RANGES; i++)
            ranges += works(i, places, UINT32_MAX) && !works(i, places, lost);
        const bool stops_placement = !works(RANGES, places, lost);
        if (ranges == 0 && !stops_placement) continue;
        total++;
        char expected[96];
        (void)snprintf(expected, sizeof(expected), "\"%s%u\",\"ranges\":%d,\"placement\":%s",
                       prefix, lost, ranges, stops_placement ? "true" : "false");
        char *said = cJSON_PrintUnformatted(level);
        cr_assert(strstr(said, expected), "%s lacks %s", said, expected);
        cJSON_free(said);
    }
    cr_assert_eq(cJSON_GetArraySize(item(level, "losses")), total);
}

static void expect_exact(const cJSON *level, const char *prefix, const uint32_t *places,
                         uint32_t first, uint32_t last) {
    expect_losses(level, prefix, places, first, last);
    cr_assert(cJSON_IsBool(item(level, "survives")));
    cr_assert_eq(cJSON_IsTrue(item(level, "survives")) != 0, survives_each(places, first, last));
}

Test(placement_survival, every_statement_holds_in_every_world_that_fits_the_labels) {
    static const uint32_t ids[SERVERS] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11};
    uint32_t verdicts[3] = {0};
    for (uint32_t seed = 1; seed <= 4000; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        draw_world(&prng);
        if (!works(RANGES, ids, 0)) continue; /* no leader would answer */
        const cJSON *levels = ask(SERVERS - NODES);
        const cJSON *said = item(cJSON_GetArrayItem(levels, 0), "survives");
        uint32_t worlds[2] = {0};
        try_worlds(world.zones, 0, worlds);
        cr_assert_eq(cJSON_IsTrue(said) != 0, worlds[false] == 0, "seed %u", seed);
        cr_assert_eq(strstr(buf_text(&lines), "  the loss of any one zone") != NULL,
                     worlds[false] == 0, "seed %u", seed);
        cr_assert(!cJSON_IsFalse(said) || worlds[true] == 0, "seed %u", seed);
        verdicts[cJSON_IsNull(said) ? 2 : worlds[false] == 0]++;
        expect_losses(cJSON_GetArrayItem(levels, 0), "zone=", world.zones, 1, ZONES);
        expect_exact(cJSON_GetArrayItem(levels, 1), "host=h", world.hosts, 1, 8);
        expect_exact(cJSON_GetArrayItem(levels, 2), "node ", ids, 1, NODES);
        expect_exact(cJSON_GetArrayItem(levels, 3), "member ", ids, NODES + 1, SERVERS);
    }
    for (size_t i = 0; i < COUNT(verdicts); i++)
        cr_assert_gt(verdicts[i], 20, "verdict %zu is too rare to be tested", i);
}

/* Zone a of one region is not zone a of another, but a missing region proves no difference. */
Test(placement_survival, a_zone_is_named_within_its_region_if_all_nodes_have_one) {
    for (uint32_t i = 0; i <= NODES; i++) {
        (void)snprintf(world.labels[i], 32, "region=%u,zone=a", i);
        world.servers[i] =
            (struct placement_server){.id = i + 1,
                                      .is_live = true,
                                      .role = PLACEMENT_VOTER,
                                      .labels = slice_from_text(i < NODES ? world.labels[i] : "")};
    }
    for (uint32_t i = 0; i < RANGES; i++)
        world.groups[i] = (struct placement_descriptor){.replica_count = 3,
                                                        .replicas = {{1, 1, PLACEMENT_VOTER},
                                                                     {2, 2, PLACEMENT_VOTER},
                                                                     {3, 3, PLACEMENT_VOTER}}};
    ask(1);
    cr_assert(strstr(buf_text(&lines), "any one zone, but placement does not"));
    world.servers[0].labels = TEXT("zone=a");
    ask(1);
    cr_assert(strstr(buf_text(&lines), "the loss of one region may stop ranges"));
    cr_assert(strstr(buf_text(&lines), "the loss of zone=a stops 3 of 3 ranges"));
}
