#include "placement/report/majority.h"

#include <stdlib.h>

/* A new leader of placement begins with the descriptors of the cluster's birth, which may list
 * nodes that were retired long ago. Ranges get this long to report newer ones. */
#define FIRST_REPORT_MS 10000U

struct node_set {
    uint64_t ids[PLACEMENT_NODES_MAX];
    uint32_t count;
};

static void add_once(struct node_set *set, uint64_t node_id) {
    for (uint32_t i = 0; i < set->count; i++)
        if (set->ids[i] == node_id) return;
    if (set->count < PLACEMENT_NODES_MAX) set->ids[set->count++] = node_id;
}

static int compare_id(const void *id, const void *node) {
    uint64_t wanted = *(const uint64_t *)id;
    uint64_t found = ((const struct placement_node_status *)node)->node_id;
    return (wanted > found) - (wanted < found);
}

/* NULL: it is forgotten. */
static const struct placement_node_status *find_node(const struct placement_status *status,
                                                     uint64_t node_id) {
    if (status->node_count == 0) return NULL;
    return bsearch(&node_id, status->nodes, status->node_count, sizeof(*status->nodes), compare_id);
}

static bool is_missing(const struct placement_status *status, uint64_t node_id) {
    const struct placement_node_status *node = find_node(status, node_id);
    return !node || node->down || node->set_back;
}

/* A joint configuration has an old and a new half. In any other, the two are the same. */
static bool votes_in(const struct placement_replica *replica, bool new_half) {
    if (replica->role == PLACEMENT_LEARNER) return false;
    return replica->role == PLACEMENT_VOTER ||
           (replica->role == PLACEMENT_VOTER_INCOMING) == new_half;
}

static bool half_has_majority(const struct placement_descriptor *descriptor, const bool *live,
                              bool new_half) {
    uint32_t voters = 0;
    uint32_t live_voters = 0;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        if (!votes_in(&descriptor->replicas[i], new_half)) continue;
        voters++;
        live_voters += live[i];
    }
    return live_voters > voters / 2;
}

bool placement_has_majority(const struct placement_descriptor *descriptor, const bool *live) {
    return half_has_majority(descriptor, live, false) && half_has_majority(descriptor, live, true);
}

/* A range that unsafe recovery has given a leader reports its new replicas a moment later. */
static bool is_recovered(const struct placement_status *status,
                         const struct placement_range_entry *range) {
    for (uint32_t i = 0; i < range->descriptor->replica_count; i++) {
        uint64_t node_id = range->descriptor->replicas[i].node_id;
        if (is_missing(status, node_id) && find_node(status, node_id)) return false;
    }
    return !is_missing(status, range->leader_node);
}

static bool has_lost_majority(const struct placement_status *status,
                              const struct placement_range_entry *range) {
    if (range->leader_term == 0 && status->leader_ms < FIRST_REPORT_MS) return false;
    if (is_recovered(status, range)) return false;
    bool live[PLACEMENT_REPLICAS_MAX] = {0};
    for (uint32_t i = 0; i < range->descriptor->replica_count; i++)
        live[i] = !is_missing(status, range->descriptor->replicas[i].node_id);
    return !placement_has_majority(range->descriptor, live);
}

static bool lists(const struct placement_descriptor *descriptor, uint64_t node_id) {
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        if (descriptor->replicas[i].node_id == node_id) return true;
    return false;
}

static uint32_t count_ranges(const struct placement_status *status, uint64_t node_id,
                             struct node_set *missing) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < status->range_count - status->ranges_left_out; i++) {
        const struct placement_descriptor *descriptor = status->ranges[i].descriptor;
        if (node_id != 0 && !lists(descriptor, node_id)) continue;
        if (!has_lost_majority(status, &status->ranges[i])) continue;
        count++;
        for (uint32_t j = 0; j < descriptor->replica_count; j++)
            if (is_missing(status, descriptor->replicas[j].node_id))
                add_once(missing, descriptor->replicas[j].node_id);
    }
    return count;
}

void placement_majority_add_json(const struct placement_status *status, uint64_t node_id,
                                 cJSON *object) {
    struct node_set missing = {0};
    for (uint32_t i = 0; status->serves && i < status->node_count; i++)
        if (is_missing(status, status->nodes[i].node_id))
            add_once(&missing, status->nodes[i].node_id);
    json_add_u64(object, "ranges_without_majority",
                 status->serves ? count_ranges(status, node_id, &missing) : 0);
    cJSON *list = json_add_array(object, "missing_nodes");
    for (uint32_t i = 0; i < missing.count; i++)
        json_add_u64(list, NULL, missing.ids[i]);
}
