/* What `flotilla admin` prints, but for status (status_print.c). The JSON of each:
 *
 *   nodes       {nodes: [as in status], complete (the counts are: every node has reported)};
 *               a forgotten one has id, name, state only; of one node also quorum_needs,
 *               isolation_needs and ranges_without_leader (counts of its ranges),
 *               the fields of majority.h and waits.h, and, if too few nodes would
 *               remain without it, shortage: {range (the worst off), replicas, by_rule, nodes (that
 *               could hold one), nodes_away (others that are down, drained or being removed)}
 *   operators   {operators: [{id, range, scheduler, reason, step, steps: [{kind, to_node, from_node
 *               (0: none)}], ms, outcome (null: under way), why, and while under way waits_for and
 *               blocked (by more than its own work)}], total}
 *   schedulers  {schedulers: [{name, paused, resumes_in_ms (null: not by itself)}]}
 *   settings    {settings: [{key, value (null: not set), default, help, allowed, read_by}]};
 *               a retention that is not set also has longest_on_nodes, once a node has reported
 *   rules       {rules: [{start, end, replicas, spread_over, replicas_in, followers_in,
 *               leader_in}], advice (advice.h)}
 *
 * Keys of ranges are text in which any byte but printable ASCII, and the backslash, is \xHH. */
#include "placement/report/admin_print.h"

#include <inttypes.h>

#include "base/config/quantity.h"
#include "base/numbers.h"
#include "base/table.h"
#include "placement/driver.h"
#include "placement/plan/view.h"
#include "placement/report/admin_ranges.h"
#include "placement/report/advice.h"
#include "placement/report/inspect.h"
#include "placement/report/majority.h"
#include "placement/report/status_print.h"
#include "placement/report/waits.h"
#include "placement/service/node_names.h"
#include "placement/service/service.h"

/* Of those that ended, when all are asked for. */
#define ENDED_SHOWN 20u

/* ---- nodes ---- */

static void answer_forgotten(const struct placement_node *node, cJSON *nodes, struct buf *lines) {
    cJSON *object = json_add_object(nodes, NULL);
    json_add_u64(object, "id", node->node_id);
    json_add_escaped(object, "name", placement_node_name(node));
    json_add_text(object, "state", placement_node_state_name(node->state));
    buf_printf(lines, "node %s is forgotten: neither it nor its data directory can rejoin\n",
               placement_node_word(node->node_id, slice_from_buf(&node->name)).text);
}

static void answer_skipped(uint64_t node_id, cJSON *nodes, struct buf *lines) {
    cJSON *object = json_add_object(nodes, NULL);
    json_add_u64(object, "id", node_id);
    json_add_text(object, "name", "");
    json_add_text(object, "state", "unknown");
    buf_printf(lines, "no node %" PRIu64 " has registered since placement was restored\n", node_id);
}

/* Ranges that have a quorum only with this node, because others are away or may stop. */
static uint32_t count_dependent(const struct plan_view *view, uint64_t node_id) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->range_count; i++) {
        const struct plan_range *range = &view->ranges[i];
        uint32_t voters = 0, live = 0, leaving = 0;
        bool here = false;
        for (uint32_t j = 0; j < range->replica_count; j++) {
            uint32_t node = range->replicas[j].node;
            if (range->replicas[j].role == PLAN_LEARNER) continue;
            voters++;
            if (node == PLAN_NOWHERE || !view->nodes[node].alive) continue;
            live++;
            if (view->nodes[node].node_id == node_id)
                here = true;
            else
                leaving += view->nodes[node].state != PLAN_NODE_UP;
        }
        const uint32_t staying = live - leaving;
        count += here && live > voters / 2 && staying < voters && staying <= voters / 2 + 1;
    }
    return count;
}

static uint32_t count_unled(const struct placement_status *status, uint64_t node_id) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < status->range_count; i++)
        count += !status->ranges[i].leader_node &&
                 placement_descriptor_on_node(status->ranges[i].descriptor, node_id);
    return count;
}

static uint32_t count_others_away(const struct plan_view *view, uint32_t node) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->node_count; i++)
        count += i != node && (!view->nodes[i].alive || view->nodes[i].state != PLAN_NODE_UP);
    return count;
}

/* Not by the planner's last round: a node or a rule that was added a moment ago must count. */
static void add_shortage(struct placement_driver *driver, uint64_t node_id, cJSON *json) {
    const struct placement_spans *spans = &driver->view.spans;
    struct placement_survey survey = placement_ranges_survey(driver);
    uint32_t node = plan_node_index(&survey.view, node_id), most = 0;
    struct plan_range worst = {0};
    for (uint32_t i = 0; node != PLAN_NOWHERE && i < spans->count; i++) {
        struct plan_range row = placement_range_row(driver, &survey, &spans->pieces[i]->descriptor);
        uint32_t lacking = plan_shortage_without(&survey.view, &row, node);
        if (lacking <= most) continue;
        most = lacking;
        worst = row;
    }
    if (most > 0) {
        cJSON *object = json_add_object(json, "shortage");
        json_add_u64(object, "range", worst.range_id);
        json_add_u64(object, "replicas", survey.rules[worst.rule].replicas);
        json_add_bool(object, "by_rule", worst.rule != 0);
        json_add_u64(object, "nodes", survey.rules[worst.rule].replicas - most);
        json_add_u64(object, "nodes_away", count_others_away(&survey.view, node));
    }
    placement_survey_done(&survey);
}

/* Then its problems, which are of the last round, are those of a drain that has ended. */
static bool is_just_undrained(const struct plan_view *view, const struct placement_node *node) {
    for (uint32_t i = 0; i < view->node_count; i++)
        if (view->nodes[i].node_id == node->node_id)
            return node->state == PLACEMENT_NODE_UP && view->nodes[i].state != PLAN_NODE_UP;
    return false;
}

void placement_answer_nodes(struct placement_driver *driver, struct slice only,
                            struct placement_answer *answer) {
    struct placement_status status;
    cJSON *nodes = json_add_array(answer->json, "nodes");
    const struct placement_node *node = placement_state_find_node(&driver->state, only);
    placement_driver_status(driver, driver->now_us, &status);
    json_add_bool(answer->json, "complete", status.complete);
    if (node)
        json_add_u64(answer->json, "quorum_needs",
                     count_dependent(&driver->planning.survey.view, node->node_id));
    if (node)
        json_add_u64(answer->json, "isolation_needs",
                     placement_count_isolated_by(driver, node->node_id));
    if (node && node->state == PLACEMENT_NODE_GONE) answer_forgotten(node, nodes, answer->lines);
    uint64_t skipped = placement_state_find_skipped(&driver->state, only);
    if (skipped) answer_skipped(skipped, nodes, answer->lines);
    if (node) {
        json_add_u64(answer->json, "ranges_without_leader", count_unled(&status, node->node_id));
        add_shortage(driver, node->node_id, answer->json);
        placement_add_node_waits(driver, &status, node, answer->json);
        placement_majority_add_json(&status, node->node_id, answer->json);
    }
    if (only.len) {
        while (status.node_count && (!node || status.nodes->node_id != node->node_id)) {
            status.nodes++;
            status.node_count--;
        }
        status.node_count = status.node_count > 0;
    }
    if (node && is_just_undrained(&driver->planning.survey.view, node)) status.problem_count = 0;
    placement_status_print_nodes(&status, answer->lines);
    for (uint32_t i = 0; i < status.node_count; i++)
        placement_status_add_node(&status, &status.nodes[i], nodes);
}

/* ---- operators ---- */

static const char *const kinds[] = {
    [PLAN_STEP_MOVE] = "move",
    [PLAN_STEP_LEAD] = "lead",
    [PLAN_STEP_SPLIT] = "split",
    [PLAN_STEP_MERGE] = "merge",
};

static void print_step(const struct placement_state *state, const struct plan_step *step,
                       struct buf *lines) {
    buf_printf(lines, "%s", kinds[step->kind]);
    if (step->from)
        buf_printf(lines, " from node %s", placement_state_word(state, step->from).text);
    if (step->to)
        buf_printf(lines, " %s node %s", step->from ? "to" : "on",
                   placement_state_word(state, step->to).text);
}

static cJSON *answer_operator(const struct placement_driver *driver,
                              const struct plan_operator *operator_, const struct plan_ended *ended,
                              cJSON *list, struct buf *lines) {
    uint64_t now_ms = ended ? ended->ended_ms : driver->now_us / 1000;
    uint64_t ms = now_ms > operator_->began_ms ? now_ms - operator_->began_ms : 0;
    cJSON *object = json_add_object(list, NULL);
    json_add_u64(object, "id", operator_->operator_id);
    json_add_u64(object, "range", operator_->range_id);
    json_add_text(object, "scheduler", plan_scheduler_name(operator_->scheduler));
    json_add_text(object, "reason", operator_->reason);
    json_add_u64(object, "step", operator_->at + 1);
    cJSON *steps = json_add_array(object, "steps");
    buf_printf(lines, "%" PRIu64 "  range %" PRIu64 ": ", operator_->operator_id,
               operator_->range_id);
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        cJSON *step = json_add_object(steps, NULL);
        json_add_text(step, "kind", kinds[operator_->steps[i].kind]);
        json_add_u64(step, "to_node", operator_->steps[i].to);
        json_add_u64(step, "from_node", operator_->steps[i].from);
        if (i) buf_printf(lines, ", then ");
        print_step(&driver->state, &operator_->steps[i], lines);
    }
    json_add_u64(object, "ms", ms);
    buf_printf(lines, "; %s: %s; ", plan_scheduler_name(operator_->scheduler), operator_->reason);
    if (ended) {
        json_add_text(object, "outcome", plan_end_name(ended->end));
        json_add_text(object, "why", ended->why);
        buf_printf(lines, "%s after %" PRIu64 ".%01" PRIu64 " s%s%s\n", plan_end_name(ended->end),
                   ms / 1000, ms % 1000 / 100, ended->why[0] ? ": " : "", ended->why);
    } else {
        json_add_null(object, "outcome");
        json_add_null(object, "why");
        buf_printf(lines, "step %u of %u, for %" PRIu64 ".%01" PRIu64 " s\n", operator_->at + 1,
                   operator_->step_count, ms / 1000, ms % 1000 / 100);
    }
    return object;
}

static void answer_wait(const struct placement_driver *driver,
                        const struct plan_operator *operator_, cJSON *object, struct buf *lines) {
    struct buf text = {0};
    json_add_bool(object, "blocked", placement_say_operator_wait(driver, operator_, &text));
    json_add_text(object, "waits_for", buf_text(&text));
    buf_printf(lines, "  waits for %s\n", buf_text(&text));
    buf_done(&text);
}

void placement_answer_operators(struct placement_driver *driver, uint64_t operator_id,
                                struct placement_answer *answer) {
    const struct planner *planner = driver->planning.planner;
    const struct plan_operator *operator_;
    const struct plan_ended *ended;
    uint64_t cursor = 0;
    cJSON *list = json_add_array(answer->json, "operators");
    json_add_u64(answer->json, "total", planner_operator_count(planner));
    if (!operator_id) buf_printf(answer->lines, "%u under way\n", planner_operator_count(planner));
    while ((operator_ = planner_next(planner, &cursor))) {
        if (operator_id && operator_->operator_id != operator_id) continue;
        cJSON *object = answer_operator(driver, operator_, NULL, list, answer->lines);
        answer_wait(driver, operator_, object, answer->lines);
    }
    cursor = 0;
    while ((ended = planner_ended(planner, &cursor)))
        if (operator_id ? ended->operator_.operator_id == operator_id : cursor <= ENDED_SHOWN)
            answer_operator(driver, &ended->operator_, ended, list, answer->lines);
}

void placement_inspect_operators(const struct placement_driver *driver, struct placement_page page,
                                 cJSON *object) {
    const struct planner *planner = driver->planning.planner;
    const struct plan_operator *operator_;
    const struct plan_ended *ended;
    struct buf lines = {0};
    uint64_t count = 0;
    cJSON *list = json_add_array(object, "operators");
    for (uint64_t cursor = 0; (operator_ = planner_next(planner, &cursor)); count++)
        if (placement_page_has(page, count)) answer_operator(driver, operator_, NULL, list, &lines);
    json_add_u64(object, "under_way", count);
    for (uint64_t cursor = 0; (ended = planner_ended(planner, &cursor)); count++)
        if (placement_page_has(page, count))
            answer_operator(driver, &ended->operator_, ended, list, &lines);
    json_add_u64(object, "total", count);
    buf_done(&lines);
}

/* ---- schedulers and settings ---- */

void placement_answer_schedulers(struct placement_driver *driver, struct placement_answer *answer) {
    const struct placement_pauses pauses = placement_driver_pauses(driver);
    const uint64_t now_ms = placement_driver_wall_ms(driver);
    cJSON *list = json_add_array(answer->json, "schedulers");
    for (int i = PLAN_BY_HAND + 1; i < PLAN_SCHEDULERS; i++) {
        bool paused = pauses.schedulers >> i & 1;
        const uint64_t until_ms = pauses.until_ms[i];
        const char *name = plan_scheduler_name((enum plan_scheduler)i);
        cJSON *object = json_add_object(list, NULL);
        json_add_text(object, "name", name);
        json_add_bool(object, "paused", paused);
        json_add_known(object, "resumes_in_ms",
                       until_ms ? until_ms - min_u64(now_ms, until_ms) : UINT64_MAX);
        buf_printf(answer->lines, "%-17s %s", name, paused ? "paused" : "running");
        placement_pause_say_rest(until_ms, now_ms, answer->lines);
        buf_append_byte(answer->lines, '\n');
    }
}

/* Without the setting, each node goes by its own flag. A node that does not know the cluster's
 * version yet reports neither its retention nor its workers. */
static void add_longest_retention(struct placement_driver *driver, cJSON *object) {
    uint64_t longest_ms = 0;
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        if (driver->state.nodes[i].state == PLACEMENT_NODE_GONE) continue;
        const struct placement_view_node *node =
            placement_view_node(&driver->view, driver->state.nodes[i].node_id);
        if (node->figures.workers > 0)
            longest_ms = max_u64(longest_ms, node->retention_ms ? node->retention_ms : UINT64_MAX);
    }
    if (longest_ms == 0) return;
    struct buf text = {0};
    quantity_append_ms(&text, longest_ms == UINT64_MAX ? 0 : longest_ms);
    json_add_text(object, "longest_on_nodes", buf_text(&text));
    buf_done(&text);
}

static void answer_setting(struct placement_driver *driver, const struct setting_row *setting,
                           cJSON *object, struct buf *lines) {
    struct slice value =
        placement_settings_stored(&driver->state.options, slice_from_text(setting->name));
    struct buf fallback = {0}, allowed = {0};
    struct buf names = {0};
    /* Without the ends of pauses, so that the value can be set again. */
    if (setting->kind == SETTING_SCHEDULERS && value.len > 0 &&
        memchr(value.data, '@', value.len)) {
        placement_schedulers_print(placement_driver_pauses(driver).schedulers, &names);
        value = slice_from_buf(&names);
    }
    if (setting->flag)
        buf_printf(&fallback, "as --%s says", setting->flag);
    else if (strcmp(setting->name, SETTING_RANGE_SIZE) == 0)
        buf_append(&fallback, placement_settings_chosen_size(&driver->state.options));
    else
        buf_printf(&fallback, "%s", setting->fallback);
    placement_settings_say(setting, &allowed);
    json_add_text(object, "key", setting->name);
    json_add_escaped_or_null(object, "value", value);
    json_add_text(object, "default", buf_text(&fallback));
    json_add_text(object, "help", setting->help);
    json_add_text(object, "allowed", buf_text(&allowed));
    json_add_text(object, "read_by", setting->for_nodes ? "nodes" : "placement");
    if (value.len == 0 && strcmp(setting->name, "retention") == 0)
        add_longest_retention(driver, object);
    buf_printf(lines, "%-17s ", setting->name);
    if (!value.len && strcmp(setting->name, "paused") == 0)
        placement_schedulers_print(driver->config.settings.paused, lines);
    else if (!value.len && strcmp(setting->name, "replace-after") == 0)
        quantity_append_ms(lines, driver->config.settings.replace_after_ms);
    else
        buf_append(lines, value.len ? value : slice_from_buf(&fallback));
    buf_printf(lines, "%s  %s\n", value.len ? "" : " (default)", setting->help);
    buf_done(&fallback);
    buf_done(&allowed);
    buf_done(&names);
}

void placement_answer_settings(struct placement_driver *driver, struct slice only,
                               struct placement_answer *answer) {
    cJSON *list = json_add_array(answer->json, "settings");
    for (size_t i = 0; setting_row(i); i++)
        if (!only.len || setting_row(i) == setting_named(only))
            answer_setting(driver, setting_row(i), json_add_object(list, NULL), answer->lines);
}

/* ---- rules ---- */

static void print_word(const char *name, struct slice value, struct buf *lines) {
    if (value.len) buf_printf(lines, ", %s %.*s", name, (int)value.len, (const char *)value.data);
}

void placement_answer_rules(struct placement_driver *driver, struct placement_answer *answer) {
    const struct placement_option_set *options = &driver->state.options;
    cJSON *list = json_add_array(answer->json, "rules");
    for (uint32_t i = 0; i < options->rule_count; i++) {
        const struct placement_rule *rule = &options->rules[i].rule;
        cJSON *object = json_add_object(list, NULL);
        json_add_escaped(object, "start", rule->start);
        json_add_escaped(object, "end", rule->end);
        json_add_u64(object, "replicas", rule->replicas);
        json_add_escaped(object, "spread_over", rule->spread_over);
        json_add_escaped(object, "replicas_in",
                         rule->followers_only ? SLICE_EMPTY : rule->replicas_in);
        json_add_escaped(object, "followers_in",
                         rule->followers_only ? rule->replicas_in : SLICE_EMPTY);
        json_add_escaped(object, "leader_in", rule->leader_in);
        buf_printf(answer->lines, "[");
        table_quote(rule->start, answer->lines);
        buf_printf(answer->lines, ", ");
        table_quote(rule->end, answer->lines);
        buf_printf(answer->lines, "): %u replicas", rule->replicas);
        print_word("spread over", rule->spread_over, answer->lines);
        print_word(rule->followers_only ? "followers in" : "all in", rule->replicas_in,
                   answer->lines);
        print_word("led in", rule->leader_in, answer->lines);
        buf_printf(answer->lines, "\n");
    }
    placement_advise_on_locations(driver, json_add_array(answer->json, "advice"));
    buf_printf(answer->lines, "everything else: %u replicas\n", driver->state.replication_factor);
    uint32_t most = placement_options_replicas_max(options, driver->state.replication_factor);
    if (most != driver->state.replication_factor)
        buf_printf(answer->lines, "leases, holds and idempotency keys: %u replicas\n", most);
}
