/* Ranges that commit together are led on one node, where their parts share a timestamp request,
 * frames and syncs.
 *
 * 1. A set is held if some node may lead all of it and has room for its load. Balancing leaves held
 *    ranges alone, and evens out the nodes with the others.
 * 2. Room does not depend on who leads what, so balancing cannot make a set fit or cease to.
 * 3. A set moves as a whole, like a hot key: only to where sets and hot keys have clearly less
 *    load.
 * 4. A held set pins its replicas to its leader's node. So where other nodes could take some,
 *    a node that is short of CPU time holds none. */
#include <inttypes.h>
#include <math.h>

#include "base/memory.h"
#include "placement/plan/imbalance.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/sets.h"
#include "placement/plan/target.h"

/* A set may bring its node so many times its share of the load. Leading all writes of a cluster of
 * three makes 1.5, and all reads 3. A set that is together stays so up to the second figure. */
#define STRAIN_MAX 1.6
#define STRAIN_TOGETHER_MAX 1.9
/* A node's share counts as at least so many requests per s. */
#define SHARE_PER_S_MIN 1000.0
/* Of its CPU time, with the whole set: a node gathers it up to the first figure, and keeps it up to
 * the second. */
#define CPU_PERCENT_MAX 70U
#define CPU_PERCENT_TOGETHER_MAX 80U
/* What moving a set has to gain: parts of its own load and of its neighbours', and requests per s.
 */
#define MARGIN_OF_SET 0.25
#define MARGIN_OF_OTHERS 0.1
#define MARGIN_PER_S 100.0

/* A node that could lead a set. */
struct host {
    uint32_t node;
    uint32_t led;  /* ranges of the set that it leads */
    double others; /* the load of its other sets and its hot keys */
    bool awaited;  /* a transfer of this scheduler is on its way there */
};

struct hosts {
    uint32_t count;
    struct host items[PLAN_REPLICAS_MAX];
    double load; /* of leading the set */
};

static bool is_being_gathered(const struct plan_round *round, uint32_t range) {
    const struct plan_operator *operator_ =
        planner_operator(round->planner, round->view->ranges[range].range_id);
    return operator_ && operator_->scheduler == PLAN_COLOCATE;
}

/* A node that has just started takes no leaders from one that has settled. */
static bool may_lead(const struct plan_round *round, uint32_t range, uint32_t node) {
    const struct plan_range *row = &round->view->ranges[range];
    const struct plan_replica *replica = plan_replica_at(row, node);
    if (!replica || replica->role == PLAN_LEARNER || !round->tallies[node].reliable) return false;
    if (plan_dedicated_node(round, range) != PLAN_NOWHERE) return false;
    if (!plan_is_wanted_leader(round, range, node)) return false;
    return round->tallies[node].leads || row->leader == PLAN_NOWHERE ||
           !round->tallies[row->leader].leads;
}

/* The node applies all writes of the set in any case, and some node leads its busiest range. */
static bool has_room(const struct plan_round *round, const struct plan_set *set,
                     const struct host *host, double load) {
    double writes = 0, busiest = 0;
    for (uint32_t i = 0; i < set->count; i++) {
        writes += round->heats[set->ranges[i]].writes_per_s;
        busiest = fmax(busiest, plan_leader_load(round, set->ranges[i]));
    }
    double share = fmax(round->tallies[host->node].due[PLAN_MEASURE_LOAD], SHARE_PER_S_MIN);
    double strain = (writes + load) / fmax(share, writes + busiest);
    return strain <= (host->led == set->count ? STRAIN_TOGETHER_MAX : STRAIN_MAX);
}

static bool has_spare_nodes(const struct plan_view *view, const struct plan_set *set) {
    const uint32_t replicas = view->rules[view->ranges[set->ranges[0]].rule].replicas;
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->node_count && count <= replicas; i++)
        count += view->nodes[i].alive && view->nodes[i].state != PLAN_NODE_REMOVING;
    return count > replicas;
}

/* The range's part of its leader's CPU time. That includes what followers do too, so it errs on the
 * high side. */
static double cpu_percent_of(const struct plan_round *round, uint32_t range) {
    const uint32_t leader = round->view->ranges[range].leader;
    const double load = plan_leader_load(round, range) + round->heats[range].writes_per_s;
    if (leader == PLAN_NOWHERE || load <= 0) return 0;
    return round->view->nodes[leader].cpu_percent * load /
           fmax(round->tallies[leader].has[PLAN_MEASURE_LOAD], load);
}

/* What the node would take over counts, or a set that saturates any leader would go round its idle
 * followers. */
static bool has_cpu_time(const struct plan_round *round, const struct plan_set *set,
                         const struct host *host) {
    double percent = round->view->nodes[host->node].cpu_percent;
    if (!has_spare_nodes(round->view, set)) return true;
    if (host->led == set->count) return percent <= CPU_PERCENT_TOGETHER_MAX;
    for (uint32_t i = 0; i < set->count; i++)
        if (round->view->ranges[set->ranges[i]].leader != host->node)
            percent += cpu_percent_of(round, set->ranges[i]);
    return percent <= CPU_PERCENT_MAX;
}

static void consider(const struct plan_round *round, const struct plan_set *set, uint32_t node,
                     struct hosts *hosts) {
    struct host host = {.node = node, .others = plan_pinned_load(round, node)};
    for (uint32_t i = 0; i < set->count; i++) {
        if (!may_lead(round, set->ranges[i], node)) return;
        if (plan_operators_next_leader(round->planner, round->view, set->ranges[i]) != node)
            continue;
        host.led++;
        host.others -= plan_leader_load(round, set->ranges[i]);
        host.awaited |= is_being_gathered(round, set->ranges[i]);
    }
    if (has_room(round, set, &host, hosts->load) && has_cpu_time(round, set, &host))
        hosts->items[hosts->count++] = host;
}

/* Their `others` are right only once the set is held. */
static struct hosts find_hosts(const struct plan_round *round, const struct plan_set *set) {
    const struct plan_range *first = &round->view->ranges[set->ranges[0]];
    struct hosts hosts = {0};
    for (uint32_t i = 0; i < set->count; i++)
        hosts.load += plan_leader_load(round, set->ranges[i]);
    for (uint32_t i = 0; i < first->replica_count; i++)
        if (first->replicas[i].node != PLAN_NOWHERE)
            consider(round, set, first->replicas[i].node, &hosts);
    return hosts;
}

static void hold(struct plan_round *round, const struct plan_set *set) {
    for (uint32_t i = 0; i < set->count; i++) {
        uint32_t range = set->ranges[i],
                 node = plan_operators_next_leader(round->planner, round->view, range);
        if (node != PLAN_NOWHERE) {
            round->tallies[node].hot_key_load -= plan_hot_key_load(round, range);
            round->tallies[node].held_load += plan_leader_load(round, range);
        }
        round->held[range] = true;
    }
    round->held_count += set->count;
}

/* The host that needs the fewest transfers, unless another has clearly less to do. */
static uint32_t choose(const struct hosts *hosts) {
    const struct host *nearest = &hosts->items[0], *idlest = nearest;
    for (uint32_t i = 0; i < hosts->count; i++) {
        const struct host *host = &hosts->items[i];
        if (host->awaited) return host->node;
        if (host->led > nearest->led ||
            (host->led == nearest->led && host->others < nearest->others))
            nearest = host;
        if (host->others < idlest->others) idlest = host;
    }
    double margin = MARGIN_OF_SET * hosts->load + MARGIN_OF_OTHERS * nearest->others + MARGIN_PER_S;
    return idlest->others + margin < nearest->others ? idlest->node : nearest->node;
}

static void gather(struct plan_round *round, const struct plan_set *set) {
    const struct plan_view *view = round->view;
    struct hosts hosts = find_hosts(round, set);
    if (hosts.count == 0) return; /* the transfers of other sets have changed the estimates */
    uint32_t to = choose(&hosts);
    for (uint32_t i = 0; i < set->count; i++) {
        uint32_t range = set->ranges[i];
        if (view->ranges[range].leader == to || !plan_range_free(round, range)) continue;
        if (!plan_transfer(round, PLAN_COLOCATE, range, to,
                           "it is one of %" PRIu32
                           " ranges that commit together, with range %" PRIu64
                           "; node %s has the capacity to lead them",
                           set->count, view->ranges[set->ranges[i == 0]].range_id,
                           plan_word(round->view, view->nodes[to].node_id).text))
            return;
    }
}

void plan_colocate(struct plan_round *round) {
    if (plan_paused(round, PLAN_COLOCATE)) return;
    uint32_t count;
    struct plan_set *sets = plan_sets_find(round->view, &count);
    for (uint32_t i = 0; i < count; i++)
        if (find_hosts(round, &sets[i]).count > 0) hold(round, &sets[i]);
    for (uint32_t i = 0; i < count; i++)
        if (round->held[sets[i].ranges[0]]) gather(round, &sets[i]);
    memory_free(sets);
}
