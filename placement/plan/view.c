#include "placement/plan/view.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/numbers.h"

/* More than all the replicas of a range that can share one place. */
#define ISOLATION_BASE (PLAN_REPLICAS_MAX + 1)
/* As the default of --log-bytes-kept. */
#define USUAL_LOG_BYTES_MIN (UINT64_C(32) << 20)
#define USUAL_LOG_DIVISOR 16U

uint32_t plan_node_index(const struct plan_view *view, uint64_t node_id) {
    uint32_t low = 0, high = view->node_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (view->nodes[middle].node_id < node_id)
            low = middle + 1;
        else
            high = middle;
    }
    return low < view->node_count && view->nodes[low].node_id == node_id ? low : PLAN_NOWHERE;
}

struct plan_word plan_word(const struct plan_view *view, uint64_t node_id) {
    const uint32_t node = plan_node_index(view, node_id);
    struct plan_word word;
    if (node != PLAN_NOWHERE && view->nodes[node].name[0])
        memcpy(word.text, view->nodes[node].name, sizeof(word.text));
    else
        (void)snprintf(word.text, sizeof(word.text), "%" PRIu64, node_id); /* it fits */
    return word;
}

const struct plan_replica *plan_replica_at(const struct plan_range *range, uint32_t node) {
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (range->replicas[i].node == node) return &range->replicas[i];
    return NULL;
}

double plan_mean_processor_millis(const struct plan_view *view) {
    double sum = 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        sum += view->nodes[i].processor_millis;
        count += view->nodes[i].processor_millis > 0;
    }
    return count > 0 ? sum / count : 0;
}

double plan_weight(const struct plan_node *node, double mean_processor_millis) {
    if (node->weight_millis > 0) return node->weight_millis / 1000.0;
    return node->processor_millis > 0 ? node->processor_millis / mean_processor_millis : 1;
}

bool plan_is_lost(const struct plan_view *view, const struct plan_node *node) {
    return node->unfit || (!node->alive && node->silent_ms >= view->settings.replace_after_ms);
}

bool plan_has_surplus(const struct plan_view *view, const struct plan_range *range) {
    uint32_t voters = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        voters += range->replicas[i].role == PLAN_VOTER;
    return range->border.len == 0 && voters > view->rules[range->rule].replicas;
}

/* A log that is kept for an absent or full node may be as large as the range. It is not copied, and
 * must not block the repair that ends it. */
uint64_t plan_new_replica_bytes(const struct plan_view *view, const struct plan_range *range) {
    const uint64_t usual_bytes = max_u64(USUAL_LOG_BYTES_MIN, range->bytes / USUAL_LOG_DIVISOR);
    for (uint32_t i = 0; range->log_bytes > usual_bytes && i < range->replica_count; i++) {
        const uint32_t node = range->replicas[i].node;
        if (node == PLAN_NOWHERE || !view->nodes[node].alive ||
            view->nodes[node].ailment == PLAN_FULL)
            return range->bytes + usual_bytes;
    }
    return range->bytes + range->log_bytes;
}

uint32_t plan_surely_shared_places(const struct plan_node *a, const struct plan_node *b,
                                   uint32_t levels) {
    uint32_t cost = 0, weight = 1;
    for (uint32_t i = 1; i < levels; i++)
        weight *= ISOLATION_BASE;
    for (uint32_t i = 0; i < levels && a->places[i] == b->places[i]; i++) {
        cost += weight;
        weight /= ISOLATION_BASE;
    }
    return cost;
}

uint32_t plan_shared_places(const struct plan_node *a, const struct plan_node *b, uint32_t levels) {
    uint32_t cost = 0;
    bool are_apart = false;
    bool is_label_missing = false;
    for (uint32_t i = 0; i < levels; i++) {
        cost *= ISOLATION_BASE;
        if (a->places[i] == b->places[i])
            cost += !are_apart && (!is_label_missing || a->places[i] != 0);
        else if (a->places[i] == 0 || b->places[i] == 0)
            is_label_missing = true;
        else
            are_apart = true;
    }
    return cost;
}

bool plan_is_in(const struct plan_node *node, uint32_t level, uint32_t place) {
    return level == 0 || node->places[level - 1] == place;
}

bool plan_rule_allows(const struct plan_view *view, const struct plan_range *range, uint32_t node,
                      uint32_t from) {
    const struct plan_rule *rule = &view->rules[range->rule];
    if (plan_is_in(&view->nodes[node], rule->replicas_level, rule->replicas_place)) return true;
    if (!rule->followers_only) return false;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        uint32_t other = range->replicas[i].node;
        if (other == from || other == PLAN_NOWHERE || range->replicas[i].role == PLAN_LEARNER)
            continue;
        if (plan_is_in(&view->nodes[other], rule->leader_level, rule->leader_place)) return false;
    }
    return plan_is_in(&view->nodes[node], rule->leader_level, rule->leader_place);
}

uint32_t plan_rule_shortage(const struct plan_view *view, const struct plan_rule *rule) {
    uint32_t lacking = rule->replicas - rule->followers_only;
    for (uint32_t i = 0; i < view->node_count && lacking > 0; i++)
        lacking -= view->nodes[i].state != PLAN_NODE_REMOVING &&
                   plan_is_in(&view->nodes[i], rule->replicas_level, rule->replicas_place);
    return lacking;
}

bool plan_is_outside_rule(const struct plan_view *view, const struct plan_range *range) {
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const uint32_t node = range->replicas[i].node;
        if (node == PLAN_NOWHERE || range->replicas[i].role != PLAN_VOTER) continue;
        /* A forgotten node has no labels in the view, and may have been inside. */
        if (!view->nodes[node].alive && view->nodes[node].state == PLAN_NODE_REMOVING) continue;
        if (!plan_rule_allows(view, range, node, node)) return true;
    }
    return false;
}

static bool answers(const struct plan_node *node) {
    return node->alive && !node->unfit;
}

static bool has_voter(const struct plan_range *range, uint32_t node) {
    const struct plan_replica *replica = plan_replica_at(range, node);
    return replica && replica->role != PLAN_LEARNER;
}

static bool could_take(const struct plan_view *view, const struct plan_range *range, uint32_t node,
                       uint32_t from) {
    return answers(&view->nodes[node]) && view->nodes[node].state == PLAN_NODE_UP &&
           plan_rule_allows(view, range, node, from);
}

/* A live replica moves only while all others answer (drain.c). Dead ones are replaced one by one,
 * whatever becomes of the other dead ones (repair.c). A drained node may stop at any moment. */
static bool keeps_voter(const struct plan_node *node, const struct plan_node *leaving) {
    if (!answers(leaving)) return answers(node) || node->state != PLAN_NODE_REMOVING;
    return answers(node) && node->state == PLAN_NODE_UP;
}

uint32_t plan_shortage_without(const struct plan_view *view, const struct plan_range *range,
                               uint32_t leaving) {
    if (!has_voter(range, leaving) && !could_take(view, range, leaving, PLAN_NOWHERE)) return 0;
    uint32_t lacking = view->rules[range->rule].replicas;
    for (uint32_t node = 0; node < view->node_count && lacking > 0; node++) {
        if (node == leaving) continue;
        lacking -= has_voter(range, node) ? keeps_voter(&view->nodes[node], &view->nodes[leaving])
                                          : could_take(view, range, node, leaving);
    }
    return lacking;
}
