#include "placement/view/survey.h"

#include "base/address.h"
#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "placement/plan/view.h"

/* A range that nobody has led for so long has lost its majority, or will not find its leader by
 * being waited for. */
#define UNLED_US 10000000u

_Static_assert(PLAN_REPLICAS_MAX == PLACEMENT_REPLICAS_MAX, "a range fits into the planner's");
_Static_assert(PLAN_PARTNERS_MAX == PLACEMENT_PARTNERS_MAX, "and so do its partners");
_Static_assert(PLAN_ISOLATED_MAX == PLACEMENT_ISOLATIONS_MAX, "and the isolated prefixes");

void placement_survey_done(struct placement_survey *survey) {
    memory_free(survey->nodes);
    memory_free(survey->ranges);
    memory_free(survey->rules);
    arena_done(&survey->borders);
    buf_done(&survey->cursor);
    *survey = (struct placement_survey){0};
}

/* ---- places ---- */

/* The planner only asks whether two are the same: a fingerprint of the name needs no table. 0 is
 * kept for what is not said. */
static uint32_t place_of(struct slice name) {
    return name.len ? (uint32_t)checksum64(name) | 1 : 0;
}

/* Who says nothing of its host is on the one that its address names. */
static struct slice label_of(const struct placement_node *node, struct slice level) {
    struct slice value = placement_label(slice_from_buf(&node->labels), level);
    struct address address;
    if (value.len || !slice_equal(level, SLICE_LITERAL("host")) ||
        address_parse(slice_from_buf(&node->address), ADDRESS_TO_DIAL, &address))
        return value;
    return address.host;
}

bool placement_survey_place(const struct placement_settings *settings, struct slice label,
                            uint32_t *ret_level, uint32_t *ret_place) {
    for (uint32_t i = 0; i < settings->values.levels; i++) {
        struct slice place = placement_label(label, settings->levels[i]);
        if (!place.len) continue;
        *ret_level = i + 1;
        *ret_place = place_of(place);
        return true;
    }
    return false;
}

/* ---- nodes ---- */

static void take_node(struct placement_survey *survey, const struct placement_node *node,
                      const struct placement_view_node *seen,
                      const struct placement_settings *settings, uint64_t now_us,
                      uint64_t silence_us) {
    struct plan_node *row = &survey->nodes[survey->view.node_count++];
    *row = (struct plan_node){
        .node_id = node->node_id,
        .state = node->state == PLACEMENT_NODE_DRAINING   ? PLAN_NODE_DRAINING
                 : node->state == PLACEMENT_NODE_REMOVING ? PLAN_NODE_REMOVING
                                                          : PLAN_NODE_UP,
        .alive = !seen->left && now_us < seen->seen_us + silence_us,
        .unfit = seen->set_back,
        .silent_ms = (now_us - seen->seen_us) / 1000,
        .capacity_bytes = seen->figures.capacity_bytes,
        .available_bytes = seen->figures.available_bytes,
        .workers = seen->figures.workers,
        .split_operations_per_s = seen->figures.split_operations_per_s,
        .idle_workers = seen->figures.idle_workers,
        .cpu_percent = seen->figures.cpu_percent,
        .processor_millis = seen->figures.processor_millis,
        .weight_millis = node->weight_millis,
        .started_ms_ago = seen->started_us ? (now_us - seen->started_us) / 1000 : UINT64_MAX,
    };
    if (node->name.len > 0)
        memcpy(row->name, node->name.data, min_u64(node->name.len, PLAN_NAME_BYTES_MAX));
    for (uint32_t i = 0; i < settings->values.levels; i++)
        row->places[i] = place_of(label_of(node, settings->levels[i]));
    if (row->alive && !seen->complete) survey->missing_node = node->node_id;
}

static void take_nodes(struct placement_survey *survey, const struct placement_state *state,
                       struct placement_view *view, const struct placement_settings *settings,
                       uint64_t now_us, uint64_t silence_us) {
    MEMORY_RESERVE(survey->nodes, survey->node_cap, state->node_count);
    survey->view.node_count = 0;
    survey->missing_node = 0;
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state != PLACEMENT_NODE_GONE)
            take_node(survey, node, placement_view_node(view, node->node_id), settings, now_us,
                      silence_us);
        else if (survey->orphans)
            survey->nodes[survey->view.node_count++] =
                (struct plan_node){.node_id = node->node_id, .state = PLAN_NODE_REMOVING};
    }
}

/* ---- rules ---- */

/* Levels from 1 on; all of them when it names none. */
static uint32_t level_named(const struct placement_settings *settings, struct slice name) {
    for (uint32_t i = 0; i < settings->values.levels; i++)
        if (slice_equal(settings->levels[i], name)) return i + 1;
    return settings->values.levels;
}

/* The cluster's own rows lie behind all keys. They stay where the rule of the last keys wants them,
 * but may need more replicas: their ranges then get a rule of their own, behind all others. */
static void add_rule_of_own_rows(struct placement_survey *survey,
                                 const struct placement_state *state) {
    const struct placement_option_set *options = &state->options;
    uint32_t count = options->rule_count;
    bool is_ruled = count > 0 && options->rules[count - 1].rule.end.len == 0;
    struct plan_rule rule = survey->rules[is_ruled ? count : 0];
    uint32_t replicas = placement_options_replicas_max(options, state->replication_factor);
    if (rule.replicas == replicas) return;
    rule.replicas = replicas;
    rule.of_own_rows = true;
    survey->rules[survey->view.rule_count++] = rule;
}

static void take_rules(struct placement_survey *survey, const struct placement_state *state,
                       const struct placement_settings *settings) {
    const struct placement_option_set *options = &state->options;
    uint32_t count = options->rule_count + 1;
    survey->rules = memory_realloc(survey->rules, (count + 1) * sizeof(survey->rules[0]));
    survey->rules[0] = (struct plan_rule){.replicas = state->replication_factor,
                                          .spread_over = settings->values.levels};
    for (uint32_t i = 0; i < options->rule_count; i++) {
        const struct placement_rule *rule = &options->rules[i].rule;
        struct plan_rule *row = &survey->rules[i + 1];
        *row = (struct plan_rule){.replicas = rule->replicas,
                                  .spread_over = level_named(settings, rule->spread_over)};
        /* A level that is not in use any more asks for nothing. */
        (void)placement_survey_place(settings, rule->replicas_in, &row->replicas_level,
                                     &row->replicas_place);
        (void)placement_survey_place(settings, rule->leader_in, &row->leader_level,
                                     &row->leader_place);
        row->followers_only = rule->followers_only && row->leader_level != 0;
    }
    survey->view.rule_count = count;
    survey->view.isolated_count = options->isolations.count;
    survey->view.isolated_stamp = placement_isolations_stamp(&options->isolations);
    add_rule_of_own_rows(survey, state);
}

static uint32_t rule_of(const struct placement_state *state,
                        const struct placement_descriptor *descriptor) {
    const struct placement_option_set *options = &state->options;
    struct slice start = slice_from_buf(&descriptor->start);
    const struct placement_rule *rule = placement_options_rule(options, start);
    uint32_t replicas = placement_options_replicas(options, state->replication_factor, start,
                                                   slice_from_buf(&descriptor->end));
    if (replicas != (rule ? rule->replicas : state->replication_factor))
        return options->rule_count + 1;
    if (!rule) return 0;
    return (uint32_t)(CONTAINER_OF(rule, const struct placement_kept_rule, rule) - options->rules) +
           1;
}

/* ---- ranges ---- */

static enum plan_role role_of(const struct placement_replica *replica, bool known) {
    if (!known) return PLAN_CHANGING;
    if (replica->role == PLACEMENT_VOTER) return PLAN_VOTER;
    return replica->role == PLACEMENT_LEARNER ? PLAN_LEARNER : PLAN_CHANGING;
}

static bool is_birth_key(const struct placement_state *state, struct slice key) {
    uint32_t low = 0;
    uint32_t high = state->range_count;
    while (low < high) {
        uint32_t middle = low + ((high - low) / 2);
        int order = slice_compare(slice_from_buf(&state->ranges[middle].descriptor.start), key);
        if (order == 0) return true;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

bool placement_survey_range(const struct placement_survey *survey,
                            const struct placement_state *state,
                            const struct placement_view_range *range,
                            const struct placement_descriptor *descriptor, struct plan_range *row) {
    bool known = !placement_epoch_newer(range->newest_epoch, range->epoch);
    uint32_t leader =
        range->leader_node ? plan_node_index(&survey->view, range->leader_node) : PLAN_NOWHERE;
    if (leader != PLAN_NOWHERE && !survey->nodes[leader].alive) leader = PLAN_NOWHERE;
    *row = (struct plan_range){
        .range_id = descriptor->range_id,
        .conf_version = descriptor->epoch.conf_version,
        .span_version = descriptor->epoch.span_version,
        .bytes = range->data_bytes,
        .log_bytes = range->log_bytes,
        .writes_per_s = range->writes_per_s,
        .reads_per_s = range->reads_per_s,
        .extra_writes_per_s = range->extra_writes_per_s,
        .extra_reads_per_s = range->extra_reads_per_s,
        .hot_key = range->hot_key,
        .kept_whole = range->kept_whole,
        .worker_saturated = range->worker_saturated,
        .merge_bytes_max = range->merge_bytes_max,
        .begins_at_birth_key = is_birth_key(state, slice_from_buf(&descriptor->start)),
        .split_kept =
            placement_kept_splits_rest_ms(&state->options.splits,
                                          slice_from_buf(&descriptor->start), survey->wall_ms) > 0,
        .damaged = range->compared.damaged_ms != 0,
        .rule = rule_of(state, descriptor),
        .isolated = placement_isolations_number(&state->options.isolations,
                                                slice_from_buf(&descriptor->start)),
        .border = placement_options_border(&state->options, slice_from_buf(&descriptor->start),
                                           slice_from_buf(&descriptor->end)),
        .leader = leader,
        .replica_count = descriptor->replica_count,
    };
    for (uint32_t i = 0; i < descriptor->replica_count; i++)
        row->replicas[i] = (struct plan_replica){
            .node = plan_node_index(&survey->view, descriptor->replicas[i].node_id),
            .role = role_of(&descriptor->replicas[i], known && !descriptor->joint),
        };
    placement_partners_list(&range->partners, survey->view.now_ms * 1000, row->partners);
    return known && leader != PLAN_NOWHERE;
}

static void note_replicas(struct placement_survey *survey, const struct placement_state *state,
                          const struct plan_range *row) {
    uint32_t live = 0;
    for (uint32_t i = 0; i < row->replica_count; i++) {
        uint32_t at = row->replicas[i].node;
        /* After orphans were seen, the survey has all nodes of the state, in the same order. */
        if (at == PLAN_NOWHERE ||
            (survey->orphans && state->nodes[at].state == PLACEMENT_NODE_GONE))
            survey->found.orphans = true;
        else
            live += row->replicas[i].role != PLAN_LEARNER && survey->nodes[at].alive;
    }
    if (row->leader == PLAN_NOWHERE) survey->found.unled = true;
    if (live < survey->rules[row->rule].replicas) survey->found.under_replicated = true;
}

/* A range whose right half was split off and is yet to be told of may have several pieces. */
static void take_range(struct placement_survey *survey, const struct placement_state *state,
                       const struct placement_view *view,
                       const struct placement_descriptor *descriptor) {
    struct placement_view_range *range = placement_view_range(view, descriptor->range_id);
    ASSERT(range);
    if (range->surveyed == survey->number) return;
    range->surveyed = survey->number;
    MEMORY_RESERVE(survey->ranges, survey->range_cap, survey->view.range_count + 1);
    struct plan_range *row = &survey->ranges[survey->view.range_count++];
    if (!placement_survey_range(survey, state, range, descriptor, row))
        survey->found.unknown = true;
    if (row->border.len > 0) row->border = arena_copy(&survey->borders, row->border);
    note_replicas(survey, state, row);
    survey->found.current +=
        placement_view_count_current(view, range, survey->began_us, survey->silence_us);
}

/* By counting: the view has forgotten who holds replicas of ranges that were merged away. Counts
 * of different slices add up only if no replica has come, gone or changed in between. */
static bool are_all_current(const struct placement_survey *survey, struct placement_view *view) {
    if (survey->orphans) return false; /* after a restore their node may still come back */
    if (survey->epoch_changes != view->epoch_changes) return false;
    uint64_t replicas = 0;
    for (uint32_t i = 0; i < survey->view.node_count; i++) {
        if (!survey->nodes[i].alive) return false;
        replicas += placement_view_node(view, survey->nodes[i].node_id)->figures.replica_count;
    }
    return replicas == survey->found.current;
}

void placement_survey_nodes(struct placement_survey *survey, const struct placement_state *state,
                            struct placement_view *view, const struct placement_settings *settings,
                            uint64_t now_us, uint64_t silence_us) {
    take_nodes(survey, state, view, settings, now_us, silence_us);
    take_rules(survey, state, settings);
    survey->view.nodes = survey->nodes;
    survey->view.rules = survey->rules;
}

/* Growing would copy the rows of the survey before, all at once. */
static void make_room(struct placement_survey *survey, uint32_t range_count) {
    if (range_count + range_count / 8 <= survey->range_cap) return;
    memory_free(survey->ranges);
    survey->range_cap = 2 * range_count;
    survey->ranges = memory_alloc(survey->range_cap * sizeof(survey->ranges[0]));
}

void placement_survey_begin(struct placement_survey *survey, const struct placement_survey *last,
                            const struct placement_state *state, struct placement_view *view,
                            const struct placement_settings *settings, uint64_t now_us,
                            uint64_t silence_us) {
    /* The one that `survey` held may be newer than `last`: it was given up half-way. */
    uint64_t elapsed_ms = now_us / 1000 - max_u64(survey->view.now_ms, last->view.now_ms);
    survey->number = max_u64(survey->number, last->number) + 1;
    survey->settled = last->settled;
    survey->reported_us = last->reported_us;
    survey->orphans = last->orphans;
    survey->began_us = now_us;
    survey->silence_us = silence_us;
    survey->registered = state->node_count;
    survey->epoch_changes = view->epoch_changes;
    survey->found = (struct placement_survey_findings){0};
    survey->view = (struct plan_view){.now_ms = now_us / 1000, .settings = settings->values};
    survey->view.merge_bytes_set =
        placement_options_get(&state->options, SLICE_LITERAL("merge-below")).len > 0;
    buf_clear(&survey->cursor);
    arena_reset(&survey->borders);
    make_room(survey, view->spans.count);
    placement_survey_nodes(survey, state, view, settings, now_us, silence_us);
    placement_symptoms_judge(survey, view, elapsed_ms);
}

static void conclude(struct placement_survey *survey, const struct placement_state *state,
                     struct placement_view *view) {
    bool reported = state->born && !survey->missing_node, all_known = !survey->found.unknown;
    if (!reported)
        survey->reported_us = 0;
    else if (!survey->reported_us)
        survey->reported_us = survey->began_us;
    if (reported && (all_known || survey->began_us - survey->reported_us >= UNLED_US))
        survey->settled = true;
    survey->view.complete = reported && survey->settled;
    survey->orphans = survey->found.orphans;
    survey->all_current = reported && all_known && are_all_current(survey, view);
    survey->view.ranges = survey->ranges;
}

bool placement_survey_more(struct placement_survey *survey, const struct placement_state *state,
                           struct placement_view *view, uint32_t ranges_max) {
    struct placement_slice slice = placement_spans_slice(&view->spans, &survey->cursor, ranges_max);
    for (uint32_t at = slice.first; at < slice.end; at++)
        take_range(survey, state, view, &view->spans.pieces[at]->descriptor);
    if (slice.end < view->spans.count) return true;
    conclude(survey, state, view);
    return false;
}
