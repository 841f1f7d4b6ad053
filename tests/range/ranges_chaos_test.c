/* Ranges are split and merged at random while their replicas come and go, nodes sleep and die:
 * afterwards every key has one range, and what was acknowledged is in it, once. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/log.h"
#include "range/limits.h"
#include "tests/range/harness/cluster.h"
#include "tests/seeds.h"

#define SECOND 1000000u
#define KEYS 12u
#define WRITES_MAX 300u

static void quiet(void) {
    log_set_level(LOG_NONE);
}

TestSuite(range_ranges_chaos, .init = quiet, .timeout = 280);

struct chaos {
    struct cluster *cluster;
    struct prng *prng;
    uint64_t nodes;
    uint32_t writes;
    uint32_t written[WRITES_MAX]; /* the key of each */
    bool moves;                   /* replicas are moved, too */
};

static struct slice key_of(uint32_t number) {
    static char names[KEYS][8];
    (void)snprintf(names[number], sizeof(names[0]), "k%02u", number);
    return slice_from_text(names[number]);
}

/* ---- who has a key ---- */

struct holder {
    struct slice key;
    struct range_descriptor newest;
};

static void match_holder(void *ctx, const struct range_status *status) {
    struct holder *holder = ctx;
    const struct range_epoch *now = &status->descriptor->epoch, *known = &holder->newest.epoch;
    if (!range_descriptor_contains(status->descriptor, holder->key)) return;
    if (now->span_version > known->span_version ||
        (now->span_version == known->span_version && now->conf_version > known->conf_version))
        range_descriptor_copy(&holder->newest, status->descriptor);
}

/* As far as the live replicas know. */
static struct range_descriptor find_holder(const struct chaos *chaos, struct slice key) {
    struct holder holder = {.key = key};
    for (uint64_t node = 1; node <= chaos->nodes; node++)
        if (cluster_store(chaos->cluster, node))
            range_store_status(cluster_store(chaos->cluster, node), match_holder, &holder);
    return holder.newest;
}

static uint64_t any_node(const struct chaos *chaos) {
    return prng_between(chaos->prng, 1, chaos->nodes);
}

/* Fire and forget. */
static void send_to_holder(const struct chaos *chaos, struct slice key,
                           struct range_request *request) {
    struct range_descriptor holder = find_holder(chaos, key);
    if (holder.range_id != 0) {
        uint64_t leader = cluster_leader(chaos->cluster, holder.range_id);
        request->range_id = holder.range_id;
        request->epoch = holder.epoch;
        request->timeout_us = SECOND;
        if (request->kind == RANGE_MERGE) request->split_key = slice_from_buf(&holder.end);
        (void)cluster_send(chaos->cluster, leader ? leader : any_node(chaos), request);
    }
    range_descriptor_done(&holder);
}

/* ---- what is done ---- */

static struct buf numbered_add(const struct chaos *chaos, uint32_t number) {
    char id[16];
    (void)snprintf(id, sizeof(id), "add-%u", number); /* cannot be cut: 16 bytes hold it */
    return cluster_add(key_of(chaos->written[number]), 1, slice_from_text(id));
}

static void write_some(struct chaos *chaos) {
    for (uint64_t n = prng_below(chaos->prng, 12); n > 0 && chaos->writes < WRITES_MAX; n--) {
        uint32_t key = (uint32_t)prng_below(chaos->prng, KEYS);
        chaos->written[chaos->writes] = key;
        struct buf command = numbered_add(chaos, chaos->writes++);
        struct range_request request = {.kind = RANGE_WRITE, .command = slice_from_buf(&command)};
        send_to_holder(chaos, key_of(key), &request);
        buf_done(&command);
    }
}

static void cut_or_join(const struct chaos *chaos) {
    struct slice key = key_of((uint32_t)prng_below(chaos->prng, KEYS));
    struct range_request request = {.kind = prng_below(chaos->prng, 3) ? RANGE_MERGE : RANGE_SPLIT,
                                    .split_key = key};
    send_to_holder(chaos, key, &request);
}

static void move_someone(const struct chaos *chaos) {
    struct slice key = key_of((uint32_t)prng_below(chaos->prng, KEYS));
    struct range_descriptor holder = find_holder(chaos, key);
    uint64_t node = any_node(chaos);
    const struct range_replica_ref *replica = range_descriptor_on_node(&holder, node);
    struct range_replica_change change = {RANGE_ADD_LEARNER, node};
    if (replica) change.kind = replica->role == RANGE_LEARNER ? RANGE_PROMOTE : RANGE_REMOVE;
    struct range_request request = {
        .kind = RANGE_CHANGE_REPLICAS, .change_count = 1, .changes = &change};
    send_to_holder(chaos, key, &request);
    range_descriptor_done(&holder);
}

static void hurt_something(const struct chaos *chaos) {
    struct cluster *cluster = chaos->cluster;
    uint64_t node = any_node(chaos);
    bool up = cluster_is_up(cluster, node);
    switch (prng_below(chaos->prng, 8)) {
    case 0:
        if (up) cluster_kill(cluster, node);
        break;
    case 1:
        if (up) cluster_crash(cluster, node);
        break;
    case 2:
    case 3:
        cluster_isolate(cluster, node, true);
        break;
    case 4:
        cluster_pause(cluster, node, true);
        break;
    case 5:
        cluster_heal(cluster);
        break;
    default:
        if (!up) cluster_start(cluster, node);
        break;
    }
}

static void make_peace(const struct chaos *chaos) {
    cluster_heal(chaos->cluster);
    cluster_set_loss(chaos->cluster, 0, 0);
    for (uint64_t node = 1; node <= chaos->nodes; node++)
        if (!cluster_is_up(chaos->cluster, node)) cluster_start(chaos->cluster, node);
}

/* ---- what has to be true ---- */

static void expect_every_write_once(const struct chaos *chaos) {
    int64_t sums[KEYS] = {0};
    for (uint32_t i = 0; i < chaos->writes; i++) {
        struct range_descriptor holder = find_holder(chaos, key_of(chaos->written[i]));
        struct buf command = numbered_add(chaos, i);
        struct txn_outcome outcome =
            cluster_write(chaos->cluster, holder.range_id, slice_from_buf(&command));
        cr_assert_eq(outcome.result, TXN_DONE);
        sums[chaos->written[i]]++;
        buf_done(&command);
        range_descriptor_done(&holder);
    }
    for (uint32_t key = 0; key < KEYS; key++) {
        struct range_descriptor holder = find_holder(chaos, key_of(key));
        cr_assert_eq(cluster_read_number(chaos->cluster, holder.range_id, key_of(key)), sums[key]);
        range_descriptor_done(&holder);
    }
}

static void restart_all(const struct chaos *chaos) {
    for (uint64_t node = 1; node <= chaos->nodes; node++) {
        cluster_kill(chaos->cluster, node);
        cluster_start(chaos->cluster, node);
    }
}

static void run(uint64_t seed) {
    struct cluster_config config = cluster_config_default(seed);
    config.nodes = seed % 3 == 0 ? 4 : 3;
    config.replicas = 3;
    config.drop_per_mille = seed % 2 ? 20 : 0;
    config.duplicate_per_mille = 10;
    config.log_entries_kept = config.log_compact_step = config.log_snapshot_entries =
        seed % 5 ? 4 : 1000;
    config.workers = 1 + (uint32_t)(seed % 4);
    config.sync_us = 500;
    struct chaos chaos = {.cluster = cluster_new(&config), .nodes = config.nodes};
    chaos.prng = cluster_prng(chaos.cluster);
    chaos.moves = seed % 3 == 0;
    cr_assert_neq(cluster_wait_leader(chaos.cluster, 1), 0);
    for (int i = 0; i < 100; i++) {
        write_some(&chaos);
        cut_or_join(&chaos);
        if (chaos.moves && prng_below(chaos.prng, 4) == 0) move_someone(&chaos);
        if (prng_below(chaos.prng, 6) == 0) hurt_something(&chaos);
        if (prng_below(chaos.prng, 10) == 0) make_peace(&chaos);
        cluster_run_us(chaos.cluster, prng_between(chaos.prng, 200, SECOND / 5));
    }
    make_peace(&chaos);
    cluster_run_us(chaos.cluster, SECOND); /* whoever asked for something has given up */
    cr_assert(cluster_converge(chaos.cluster, 30 * SECOND), "seed %lu", (unsigned long)seed);
    expect_every_write_once(&chaos);
    cr_assert(cluster_converge(chaos.cluster, 10 * SECOND), "seed %lu", (unsigned long)seed);
    restart_all(&chaos);
    cr_assert(cluster_converge(chaos.cluster, 10 * SECOND), "seed %lu", (unsigned long)seed);
    cluster_free(chaos.cluster);
}

/* To look further: FLOTILLA_CHAOS_SEED=1000 FLOTILLA_CHAOS_SEEDS=500 before the test program. */
Test(range_ranges_chaos, ranges_are_cut_and_joined_under_faults) {
    const char *from = getenv("FLOTILLA_CHAOS_SEED"), *count = getenv("FLOTILLA_CHAOS_SEEDS");
    uint64_t first = from ? strtoull(from, NULL, 10) : 1;
    uint64_t seeds = count ? strtoull(count, NULL, 10) : seeds_of(20);
    for (uint64_t seed = first; seed < first + seeds; seed++)
        run(seed);
}
