#include <math.h>
#include <stdlib.h>

#include "base/memory.h"
#include "placement/plan/round.h"

#define DISK_FRACTION 0.80
/* Below this a node's load is no reason to do anything. */
#define LOAD_FLOOR_PER_S 500.0
/* Nodes that hold next to nothing are not uneven by a few kilobytes: the count of replicas decides.
 */
#define BYTES_FLOOR (64.0 * 1024 * 1024)

/* A node that may have replicas of a rule's ranges. `part`: how many of a range, on average. */
struct member {
    uint32_t node;
    uint32_t places[PLAN_LEVELS_MAX];
    double high, part, leads;
};

/* One part of what is filled: a place with its members, or a node. */
struct vessel {
    const struct member *members; /* NULL: a node */
    uint32_t count;
    double weight, room; /* of a node; how much fits into a place */
    double low, high, amount;
};

/* What is in it when every node is filled up to `level`, or to its own limit. */
static double amount_at(const struct vessel *vessel, double level) {
    double sum = vessel->members ? 0 : level * vessel->weight;
    for (uint32_t i = 0; vessel->members && i < vessel->count; i++)
        sum += fmin(level, vessel->members[i].high);
    return fmin(fmax(sum, vessel->low), vessel->high);
}

/* Distributes `total`, which is 1 for each node at most, so that all nodes get the same as far as
 * limits allow. */
static void fill(struct vessel *vessels, uint32_t count, double total) {
    double bottom = 0, top = 1;
    for (uint32_t step = 0; step < 50; step++) {
        double level = (bottom + top) / 2, sum = 0;
        for (uint32_t i = 0; i < count; i++)
            sum += vessels[i].amount = amount_at(&vessels[i], level);
        if (sum < total)
            bottom = level;
        else
            top = level;
    }
}

static int compare_places(const void *left, const void *right) {
    const struct member *a = left, *b = right;
    for (uint32_t i = 0; i < PLAN_LEVELS_MAX; i++)
        if (a->places[i] != b->places[i]) return a->places[i] < b->places[i] ? -1 : 1;
    return a->node < b->node ? -1 : a->node > b->node;
}

static void share_among_nodes(struct member *members, uint32_t count, double total) {
    struct vessel *vessels = memory_zalloc(count * sizeof(vessels[0]));
    for (uint32_t i = 0; i < count; i++)
        vessels[i] = (struct vessel){.weight = 1, .high = members[i].high};
    fill(vessels, count, total);
    for (uint32_t i = 0; i < count; i++)
        members[i].part = vessels[i].amount;
    memory_free(vessels);
}

/* How many replicas of one range a place may have, and must. */
struct bounds {
    double low, high;
};

/* Bounds of a place's parts, with room for `total` in all. */
static void bound(struct vessel *vessels, uint32_t count, struct bounds bounds, double total) {
    double low = floor(bounds.low / count), high = ceil(bounds.high / count), room = 0;
    for (;; high++) {
        room = 0;
        for (uint32_t i = 0; i < count; i++) {
            vessels[i].high = fmin(high, vessels[i].room);
            vessels[i].low = fmin(low, vessels[i].high);
            room += vessels[i].high;
        }
        if (room >= total || high >= PLAN_REPLICAS_MAX) return;
    }
}

/* `members` are in one place of the levels before `level`. */
static void share_among_places(struct member *members, uint32_t count, uint32_t level,
                               uint32_t levels, double total, struct bounds bounds) {
    if (level == levels) {
        share_among_nodes(members, count, total);
        return;
    }
    struct vessel *vessels = memory_zalloc(count * sizeof(vessels[0]));
    uint32_t places = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0 && members[i].places[level] != members[i - 1].places[level]) places++;
        if (vessels[places].count++ == 0) vessels[places].members = &members[i];
        vessels[places].room += members[i].high;
    }
    places++;
    bound(vessels, places, bounds, total);
    fill(vessels, places, total);
    for (uint32_t place = 0; place < places; place++) {
        const struct vessel *vessel = &vessels[place];
        share_among_places(members, vessel->count, level + 1, levels, vessel->amount,
                           (struct bounds){vessel->low, vessel->high});
        members += vessel->count;
    }
    memory_free(vessels);
}

/* Leaders are shared by weight among those that may lead, each of which has to have a replica. */
static void share_leaders(const struct plan_round *round, const struct plan_rule *rule,
                          struct member *members, uint32_t count) {
    struct vessel *vessels = memory_zalloc(count * sizeof(vessels[0]));
    for (uint32_t i = 0; i < count; i++) {
        const struct plan_tally *tally = &round->tallies[members[i].node];
        bool wanted = rule->leader_level == 0 ||
                      members[i].places[rule->leader_level - 1] == rule->leader_place;
        if (wanted && tally->leads && !tally->dedicated)
            vessels[i] = (struct vessel){.weight = tally->weight, .high = members[i].part};
    }
    fill(vessels, count, 1);
    for (uint32_t i = 0; i < count; i++)
        members[i].leads = vessels[i].amount;
    memory_free(vessels);
}

/* ---- sums over a rule's ranges ---- */

struct sums {
    double ranges, replicas, bytes, led, leader_load, replica_load;
};

static struct sums *sum_rules(const struct plan_round *round) {
    const struct plan_view *view = round->view;
    struct sums *sums = memory_zalloc(view->rule_count * sizeof(sums[0]));
    for (uint32_t i = 0; i < view->range_count; i++) {
        const struct plan_range *range = &view->ranges[i];
        const struct plan_heat *heat = &round->heats[i];
        struct sums *row = &sums[range->rule];
        row->ranges += 1;
        row->replicas += range->replica_count;
        row->bytes += (double)range->bytes * range->replica_count;
        row->replica_load += heat->writes_per_s * range->replica_count;
        if (range->leader == PLAN_NOWHERE || plan_dedicated_node(round, i) != PLAN_NOWHERE)
            continue;
        row->led += 1;
        row->leader_load += heat->writes_per_s + heat->reads_per_s;
    }
    return sums;
}

/* The part of a rule's ranges for which the node's disk has room, after the rules before. */
static double disk_part(const struct plan_round *round, uint32_t node, const struct sums *sums) {
    const struct plan_node *row = &round->view->nodes[node];
    const struct plan_tally *tally = &round->tallies[node];
    if (row->capacity_bytes == 0 || sums->bytes <= 0) return 1;
    double used = (double)row->capacity_bytes - (double)row->available_bytes;
    double others = fmax(used - tally->present_bytes, 0);
    double room =
        DISK_FRACTION * (double)row->capacity_bytes - others - tally->due[PLAN_MEASURE_BYTES];
    return fmin(fmax(room / (sums->bytes / sums->replicas * sums->ranges), 0), 1);
}

static void add_share(struct plan_round *round, const struct member *member, double replicas,
                      const struct sums *sums) {
    double *due = round->tallies[member->node].due, part = member->part / replicas;
    due[PLAN_MEASURE_REPLICAS] += part * sums->replicas;
    due[PLAN_MEASURE_BYTES] += part * sums->bytes;
    due[PLAN_MEASURE_LEADERS] += member->leads * sums->led;
    due[PLAN_MEASURE_LOAD] += part * sums->replica_load + member->leads * sums->leader_load;
}

/* When all disks together are too small, there is no share that spares them. */
static void lift_limits(struct member *members, uint32_t count, double replicas) {
    double room = 0;
    for (uint32_t i = 0; i < count; i++)
        room += members[i].high;
    for (uint32_t i = 0; i < count && room < replicas; i++)
        members[i].high = 1;
}

/* Which replicas of a rule's ranges are shared out. */
enum pool { POOL_ALL, POOL_LEADERS, POOL_FOLLOWERS };

static bool is_in_pool(const struct plan_node *node, const struct plan_rule *rule, enum pool pool) {
    bool home = plan_is_in(node, rule->replicas_level, rule->replicas_place);
    if (pool != POOL_LEADERS) return home;
    return !home && plan_is_in(node, rule->leader_level, rule->leader_place);
}

/* False: it has no node. */
static bool share_pool(struct plan_round *round, const struct plan_rule *rule, enum pool pool,
                       const struct sums *sums) {
    const struct plan_view *view = round->view;
    struct member *members = memory_zalloc((view->node_count + 1) * sizeof(members[0]));
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_node *node = &view->nodes[i];
        if (!round->tallies[i].stays || !is_in_pool(node, rule, pool)) continue;
        members[count] = (struct member){.node = i, .high = disk_part(round, i, sums)};
        memcpy(members[count++].places, node->places, sizeof(node->places));
    }
    if (count > 0) {
        double replicas =
            pool == POOL_LEADERS ? 1 : fmin(rule->replicas - (pool == POOL_FOLLOWERS), count);
        lift_limits(members, count, replicas);
        qsort(members, count, sizeof(members[0]), compare_places);
        share_among_places(members, count, 0, rule->spread_over, replicas,
                           (struct bounds){replicas, replicas});
        if (pool != POOL_FOLLOWERS) share_leaders(round, rule, members, count);
        for (uint32_t i = 0; i < count; i++)
            add_share(round, &members[i], pool == POOL_ALL ? replicas : rule->replicas, sums);
    }
    memory_free(members);
    return count > 0;
}

static void share_rule(struct plan_round *round, uint32_t rule_index, const struct sums *sums) {
    const struct plan_rule *rule = &round->view->rules[rule_index];
    bool apart = rule->followers_only && share_pool(round, rule, POOL_LEADERS, sums);
    (void)share_pool(round, rule, apart ? POOL_FOLLOWERS : POOL_ALL,
                     sums); /* else nobody is due any */
}

/* The leader of a hot key is due fewer leaders: a quarter when that key alone is its share of the
 * load. Otherwise the count of leaders would hold the other ranges there. */
static void make_room_for_hot_keys(struct plan_round *round) {
    double before = 0, after = 0;
    for (uint32_t i = 0; i < round->view->node_count; i++) {
        struct plan_tally *tally = &round->tallies[i];
        double strain = 1 + tally->hot_key_load / fmax(tally->due[PLAN_MEASURE_LOAD], 1);
        before += tally->due[PLAN_MEASURE_LEADERS];
        tally->due[PLAN_MEASURE_LEADERS] /= strain * strain;
        after += tally->due[PLAN_MEASURE_LEADERS];
    }
    for (uint32_t i = 0; i < round->view->node_count && after > 0; i++)
        round->tallies[i].due[PLAN_MEASURE_LEADERS] *= before / after;
}

/* Distances are measured in what a node is due; one that is due next to nothing by a fifth of what
 * others are, so that a single replica there is no emergency. */
static void set_scales(struct plan_round *round) {
    for (uint32_t measure = 0; measure < PLAN_MEASURES; measure++) {
        double sum = 0, nodes = 0;
        for (uint32_t i = 0; i < round->view->node_count; i++) {
            sum += round->tallies[i].due[measure];
            nodes += round->tallies[i].due[measure] > 0;
        }
        double least = nodes > 0 ? sum / nodes / 5 : 1;
        if (measure == PLAN_MEASURE_LOAD) least = fmax(least, LOAD_FLOOR_PER_S);
        if (measure == PLAN_MEASURE_BYTES) least = fmax(least, BYTES_FLOOR);
        for (uint32_t i = 0; i < round->view->node_count; i++)
            round->tallies[i].scale[measure] = fmax(fmax(round->tallies[i].due[measure], least), 1);
    }
}

/* The least weight is 1, so that `fill` can fill every node up. */
static void weigh_nodes(struct plan_round *round) {
    const struct plan_view *view = round->view;
    const double mean_millis = plan_mean_processor_millis(view);
    double least = INFINITY;
    for (uint32_t i = 0; i < view->node_count; i++) {
        round->tallies[i].weight = plan_weight(&view->nodes[i], mean_millis);
        least = fmin(least, round->tallies[i].weight);
    }
    for (uint32_t i = 0; i < view->node_count; i++)
        round->tallies[i].weight /= least;
}

static void share_isolated(struct plan_round *round) {
    for (uint32_t i = 0; round->view->isolated_count > 0 && i < round->view->range_count; i++) {
        const uint32_t node = plan_dedicated_node(round, i);
        if (node == PLAN_NOWHERE || round->view->ranges[i].leader == PLAN_NOWHERE) continue;
        double *due = round->tallies[node].due;
        due[PLAN_MEASURE_LEADERS] += 1;
        due[PLAN_MEASURE_LOAD] += round->heats[i].writes_per_s + round->heats[i].reads_per_s;
    }
}

void plan_share(struct plan_round *round) {
    weigh_nodes(round);
    struct sums *sums = sum_rules(round);
    for (uint32_t i = 0; i < round->view->rule_count; i++)
        if (sums[i].ranges > 0) share_rule(round, i, &sums[i]);
    memory_free(sums);
    make_room_for_hot_keys(round);
    share_isolated(round);
    set_scales(round);
}
