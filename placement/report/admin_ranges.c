/* The JSON of a page:
 *
 *   {ranges: [{id, start, end, leader_node (0: unknown), leader_term, conf_version, span_version,
 *              joint, nodes: [id], roles: [name], bytes, log_bytes, writes_per_s, reads_per_s
 *              (null without a leader), hot_key, kept_whole, problem (null: none),
 *              severity (0: none), split_kept_ms (for how much longer no scheduler merges at its
 *              start; 0: one may),
 *              damaged, oversized, compared_ms_ago (null: never), availability, live: [bool]}],
 *    next (the start of the next page in hexadecimal; absent on the last)} */
#include "placement/report/admin_ranges.h"

#include "base/prng.h"
#include "placement/plan/exposure.h"
#include "placement/plan/view.h"
#include "placement/report/bounds.h"
#include "placement/report/majority.h"
#include "placement/report/status_print.h"
#include "placement/service/service.h"
#include "placement/view/damage.h"

#define PAGE_RANGES_MAX 500u
#define PAGE_KEY_BYTES_MAX (64u << 10)
/* Of a range and a node: whether replicas need share a place is found by trying every node. */
#define ISOLATION_PAIRS_MAX 1000000u

/* The worst comes last. */
enum problem {
    PROBLEM_NONE,
    PROBLEM_LEADER_MISPLACED,
    PROBLEM_OVER_REPLICATED,
    PROBLEM_REPLICA_MISPLACED,
    PROBLEM_NOT_ISOLATED,
    PROBLEM_UNDER_REPLICATED,
    PROBLEM_NO_LEADER,
    PROBLEM_NO_QUORUM,
    PROBLEM_DAMAGED,
};

static const char *const problem_texts[] = {
    [PROBLEM_LEADER_MISPLACED] = "its leader is not where its rule requires",
    [PROBLEM_OVER_REPLICATED] = "more voters than its rule requires",
    [PROBLEM_REPLICA_MISPLACED] = "a replica is not where its rule requires",
    [PROBLEM_NOT_ISOLATED] = "replicas share a location although they could be spread out",
    [PROBLEM_UNDER_REPLICATED] = "fewer live voters than its rule requires",
    [PROBLEM_NO_LEADER] = "no leader is known",
    [PROBLEM_NO_QUORUM] = "no majority of its voters is alive",
    [PROBLEM_DAMAGED] = "its replicas differ, or one cannot be read",
};

/* ---- places ---- */

static bool is_usable(const struct plan_node *node) {
    return node->alive && !node->unfit && !node->ailment && node->state == PLAN_NODE_UP;
}

static bool votes(const struct plan_replica *replica) {
    return replica->role != PLAN_LEARNER && replica->node != PLAN_NOWHERE;
}

static bool may_take(const struct plan_view *view, const struct plan_range *range,
                     const struct plan_replica *replica, uint32_t node) {
    return is_usable(&view->nodes[node]) && !plan_replica_at(range, node) &&
           plan_rule_allows(view, range, node, replica->node);
}

/* How much the replica would share with the other voters if it were on `node`. */
static uint32_t crowding(const struct plan_view *view, const struct plan_range *range,
                         const struct plan_replica *replica, uint32_t node) {
    uint32_t sum = 0;
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (&range->replicas[i] != replica && votes(&range->replicas[i]))
            sum += plan_shared_places(&view->nodes[node], &view->nodes[range->replicas[i].node],
                                      view->rules[range->rule].spread_over);
    return sum;
}

static bool has_better_place(const struct plan_view *view, const struct plan_range *range,
                             const struct plan_replica *replica) {
    uint32_t now = crowding(view, range, replica, replica->node);
    for (uint32_t node = 0; now > 0 && node < view->node_count; node++)
        if (may_take(view, range, replica, node) && crowding(view, range, replica, node) < now &&
            !plan_move_exposes(view, range, node, replica->node))
            return true;
    return false;
}

static bool has_only_worse_places(const struct plan_view *view, const struct plan_range *range,
                                  const struct plan_replica *replica) {
    uint32_t now = crowding(view, range, replica, replica->node);
    bool any = false;
    for (uint32_t node = 0; node < view->node_count; node++) {
        if (!may_take(view, range, replica, node)) continue;
        if (crowding(view, range, replica, node) <= now) return false;
        any = true;
    }
    return any;
}

uint32_t placement_count_isolated_by(const struct placement_driver *driver, uint64_t node_id) {
    const struct plan_view *view = &driver->planning.survey.view;
    uint32_t node = plan_node_index(view, node_id), count = 0;
    for (uint32_t i = 0; i < view->range_count; i++) {
        const struct plan_replica *replica = plan_replica_at(&view->ranges[i], node);
        count +=
            replica && votes(replica) && has_only_worse_places(view, &view->ranges[i], replica);
    }
    return count;
}

static bool is_live(const struct plan_view *view, const struct plan_replica *replica) {
    return replica->node != PLAN_NOWHERE && view->nodes[replica->node].alive &&
           !view->nodes[replica->node].unfit;
}

enum placement_availability
placement_range_availability(const struct plan_view *view, const struct plan_range *row,
                             const struct placement_descriptor *descriptor) {
    bool live[PLACEMENT_REPLICAS_MAX] = {0};
    uint32_t live_voters = 0;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        live[i] = is_live(view, &row->replicas[i]);
        live_voters += live[i] && descriptor->replicas[i].role != PLACEMENT_LEARNER;
    }
    if (!placement_has_majority(descriptor, live)) return PLACEMENT_NO_MAJORITY;
    if (row->leader == PLAN_NOWHERE) return PLACEMENT_NO_LEADER;
    return live_voters < view->rules[row->rule].replicas ? PLACEMENT_UNDER_REPLICATED
                                                         : PLACEMENT_AVAILABLE;
}

static enum problem problem_of(const struct plan_view *view, const struct plan_range *range,
                               const struct placement_descriptor *descriptor,
                               bool minds_isolation) {
    const struct plan_rule *rule = &view->rules[range->rule];
    enum placement_availability availability =
        placement_range_availability(view, range, descriptor);
    uint32_t voters = 0;
    bool misplaced = false, crowded = false;
    for (uint32_t i = 0; i < range->replica_count; i++) {
        const struct plan_replica *replica = &range->replicas[i];
        voters += replica->role != PLAN_LEARNER;
        if (!votes(replica)) continue;
        misplaced = misplaced || !plan_rule_allows(view, range, replica->node, replica->node);
        crowded = crowded || (minds_isolation && has_better_place(view, range, replica));
    }
    if (range->damaged) return PROBLEM_DAMAGED;
    if (availability == PLACEMENT_NO_MAJORITY) return PROBLEM_NO_QUORUM;
    if (availability == PLACEMENT_NO_LEADER) return PROBLEM_NO_LEADER;
    if (availability == PLACEMENT_UNDER_REPLICATED) return PROBLEM_UNDER_REPLICATED;
    if (crowded) return PROBLEM_NOT_ISOLATED;
    if (misplaced) return PROBLEM_REPLICA_MISPLACED;
    if (voters > rule->replicas) return PROBLEM_OVER_REPLICATED;
    return plan_is_in(&view->nodes[range->leader], rule->leader_level, rule->leader_place)
               ? PROBLEM_NONE
               : PROBLEM_LEADER_MISPLACED;
}

/* ---- the list ---- */

void placement_add_replicas(const struct placement_descriptor *descriptor, cJSON *object) {
    static const char *const names[] = {
        [PLACEMENT_VOTER] = "voter",
        [PLACEMENT_LEARNER] = "learner",
        [PLACEMENT_VOTER_INCOMING] = "voter-incoming",
        [PLACEMENT_VOTER_OUTGOING] = "voter-outgoing",
        [PLACEMENT_VOTER_DEMOTING] = "voter-demoting",
    };
    cJSON *nodes = json_add_array(object, "nodes"), *roles = json_add_array(object, "roles");
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        json_add_u64(nodes, NULL, descriptor->replicas[i].node_id);
        json_add_text(roles, NULL, names[descriptor->replicas[i].role]);
    }
}

static void add_descriptor(cJSON *object, const struct access_lister *lister,
                           const struct placement_descriptor *descriptor) {
    struct arena arena = {0};
    const struct access_bounds bounds = placement_bounds_of(lister, descriptor, &arena);
    json_add_u64(object, "id", descriptor->range_id);
    json_add_escaped(object, "start", bounds.start);
    json_add_escaped(object, "end", bounds.end);
    arena_done(&arena);
    json_add_u64(object, "conf_version", descriptor->epoch.conf_version);
    json_add_u64(object, "span_version", descriptor->epoch.span_version);
    json_add_bool(object, "joint", descriptor->joint);
    placement_add_replicas(descriptor, object);
}

void placement_add_availability(const struct plan_view *view, const struct plan_range *row,
                                const struct placement_descriptor *descriptor, cJSON *object) {
    static const char *const names[] = {
        [PLACEMENT_AVAILABLE] = "available",
        [PLACEMENT_UNDER_REPLICATED] = "under-replicated",
        [PLACEMENT_NO_LEADER] = "no leader",
        [PLACEMENT_NO_MAJORITY] = "no majority",
    };
    json_add_text(object, "availability",
                  names[placement_range_availability(view, row, descriptor)]);
    cJSON *live = json_add_array(object, "live");
    for (uint32_t i = 0; i < row->replica_count; i++)
        json_add_bool(live, NULL, is_live(view, &row->replicas[i]));
}

static void add_figures(cJSON *object, const struct plan_view *view, const struct plan_range *row,
                        const struct placement_descriptor *descriptor) {
    bool led = row->leader != PLAN_NOWHERE;
    enum problem problem = problem_of(view, row, descriptor, true);
    json_add_u64(object, "leader_node", led ? view->nodes[row->leader].node_id : 0);
    json_add_known(object, "bytes", led ? row->bytes : UINT64_MAX);
    json_add_known(object, "log_bytes", led ? row->log_bytes : UINT64_MAX);
    json_add_known(object, "writes_per_s", led ? row->writes_per_s : UINT64_MAX);
    json_add_known(object, "reads_per_s", led ? row->reads_per_s : UINT64_MAX);
    json_add_bool(object, "hot_key", led && row->hot_key);
    json_add_bool(object, "kept_whole", led && row->kept_whole);
    json_add_text(object, "problem", problem == PROBLEM_NONE ? NULL : problem_texts[problem]);
    json_add_u64(object, "severity", problem);
    placement_add_availability(view, row, descriptor, object);
}

struct placement_survey placement_ranges_survey(struct placement_driver *driver) {
    struct placement_settings settings;
    struct placement_survey survey = {.wall_ms = placement_driver_wall_ms(driver)};
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    placement_survey_nodes(&survey, &driver->state, &driver->view, &settings, driver->now_us,
                           driver->config.silence_ms * 1000);
    return survey;
}

struct plan_range placement_range_row(const struct placement_driver *driver,
                                      const struct placement_survey *survey,
                                      const struct placement_descriptor *descriptor) {
    struct plan_range row;
    /* What is not known is shown as such. */
    (void)placement_survey_range(survey, &driver->state,
                                 placement_view_range(&driver->view, descriptor->range_id),
                                 descriptor, &row);
    return row;
}

uint32_t placement_range_severity(const struct plan_view *view, const struct plan_range *row,
                                  const struct placement_descriptor *descriptor,
                                  uint32_t row_count) {
    return problem_of(view, row, descriptor,
                      (uint64_t)row_count * view->node_count <= ISOLATION_PAIRS_MAX);
}

void placement_add_range(const struct placement_driver *driver, const struct access_lister *lister,
                         const struct placement_survey *survey,
                         const struct placement_descriptor *descriptor, cJSON *list) {
    struct plan_range row = placement_range_row(driver, survey, descriptor);
    cJSON *object = json_add_object(list, NULL);
    add_descriptor(object, lister, descriptor);
    const struct placement_view_range *range =
        placement_view_range(&driver->view, descriptor->range_id);
    json_add_u64(object, "leader_term", range->leader_term);
    json_add_bool(object, "damaged", row.damaged);
    json_add_bool(object, "oversized", range->oversized);
    json_add_u64(object, "split_kept_ms",
                 placement_kept_splits_rest_ms(&driver->state.options.splits,
                                               slice_from_buf(&descriptor->start),
                                               survey->wall_ms));
    json_add_known(
        object, "compared_ms_ago",
        placement_damage_ms_ago(range->compared.at_ms, placement_driver_timestamp_ms(driver)));
    add_figures(object, &survey->view, &row, descriptor);
}

void placement_answer_ranges(struct placement_driver *driver, const struct access_lister *lister,
                             struct slice start, struct placement_answer *answer) {
    const struct placement_spans *spans = &driver->view.spans;
    struct placement_survey survey = placement_ranges_survey(driver);
    cJSON *list = json_add_array(answer->json, "ranges");
    uint32_t count = 0;
    size_t key_bytes = 0;
    for (uint32_t at = placement_spans_at(spans, start); at < spans->count; at++, count++) {
        const struct placement_descriptor *descriptor = &spans->pieces[at]->descriptor;
        if (count == PAGE_RANGES_MAX || key_bytes >= PAGE_KEY_BYTES_MAX) {
            struct arena arena = {0};
            json_add_hex(answer->json, "next",
                         placement_bounds_of(lister, descriptor, &arena).start);
            arena_done(&arena);
            break;
        }
        placement_add_range(driver, lister, &survey, descriptor, list);
        key_bytes += descriptor->start.len + descriptor->end.len;
    }
    buf_printf(answer->lines, "%u ranges\n", count);
    placement_survey_done(&survey);
}

/* ---- scattering ---- */

/* Each candidate is as likely as the node that has the replica now (reservoir sampling). */
static uint32_t draw_node(const struct plan_view *view, const struct plan_range *range,
                          const struct plan_replica *replica, struct prng *prng) {
    uint32_t chosen = replica->node, candidates = 1;
    uint32_t now = crowding(view, range, replica, replica->node);
    for (uint32_t node = 0; node < view->node_count; node++) {
        if (!may_take(view, range, replica, node) || crowding(view, range, replica, node) > now ||
            plan_move_exposes(view, range, node, replica->node))
            continue;
        if (prng_below(prng, ++candidates) == 0) chosen = node;
    }
    return chosen;
}

uint32_t placement_scatter(const struct plan_view *view, const struct plan_range *range,
                           uint64_t seed, struct plan_step ret_steps[PLAN_STEPS_MAX]) {
    const struct plan_rule *rule = &view->rules[range->rule];
    struct plan_range after = *range;
    struct prng prng;
    uint32_t count = 0, candidates = 0;
    uint64_t leader = 0;
    prng_init(&prng, seed);
    for (uint32_t i = 0; i < after.replica_count; i++) {
        struct plan_replica *replica = &after.replicas[i];
        if (!votes(replica)) continue;
        const struct plan_node *from = &view->nodes[replica->node];
        bool pinned =
            rule->leader_level && plan_is_in(from, rule->leader_level, rule->leader_place);
        uint32_t to = draw_node(view, &after, replica, &prng);
        if (!pinned && !plan_replica_at(range, to) && count + 1 < PLAN_STEPS_MAX) {
            ret_steps[count++] = (struct plan_step){
                .kind = PLAN_STEP_MOVE, .to = view->nodes[to].node_id, .from = from->node_id};
            replica->node = to;
        }
        const struct plan_node *node = &view->nodes[replica->node];
        if (is_usable(node) && plan_is_in(node, rule->leader_level, rule->leader_place) &&
            prng_below(&prng, ++candidates) == 0)
            leader = node->node_id;
    }
    if (!leader) return 0;
    ret_steps[count++] = (struct plan_step){.kind = PLAN_STEP_LEAD, .to = leader};
    return count;
}
