#include "tests/placement/plan/plan_cases.h"

#include <stdio.h>

struct cluster given;

static void describe_node(struct plan_node *node, char letter) {
    node->alive = !strchr("alx", letter);
    node->unfit = letter == 'f';
    node->ailment = letter == 's' ? PLAN_SLOW_DISK : letter == 'F' ? PLAN_FULL : PLAN_FIT;
    if (letter == 'l') node->silent_ms = given.view.settings.replace_after_ms;
    if (letter == 'n') node->started_ms_ago = 0;
    if (letter == 'd') node->state = PLAN_NODE_DRAINING;
    if (letter == 'r' || letter == 'x') node->state = PLAN_NODE_REMOVING;
    if (letter == 'o') node->available_bytes = node->capacity_bytes / 25;
}

void give(enum plan_scheduler scheduler, const char *nodes, const char *ranges) {
    uint32_t range_count = 1;
    for (const char *at = ranges; *at; at++)
        range_count += *at == ' ';
    given_done();
    cluster_begin(&given, (uint32_t)strlen(nodes), range_count, 0);
    given.rules[0].replicas = 3;
    given.view.now_ms = 1000000000;
    given.view.settings.paused = ~(1u << scheduler);
    for (uint32_t i = 0; nodes[i]; i++)
        describe_node(&given.nodes[i], nodes[i]);
    for (struct plan_range *range = given.ranges; *ranges; ranges++) {
        if (*ranges == ' ') {
            range++;
        } else if (*ranges == '\'' || *ranges == '*') {
            range->replicas[range->replica_count - 1].role =
                *ranges == '*' ? PLAN_CHANGING : PLAN_LEARNER;
        } else {
            range->replicas[range->replica_count++].node =
                *ranges == '0' ? PLAN_NOWHERE : (uint32_t)(*ranges - '1');
            range->leader = range->replicas[0].node;
        }
    }
}

void give_zones(const char *zones) {
    for (uint32_t i = 0; zones[i]; i++)
        given.nodes[i].places[0] = (uint32_t)(zones[i] - '0');
    given.rules[0].spread_over = 1;
}

void given_done(void) {
    if (given.planner) cluster_end(&given);
}

const char *given_operators(void) {
    static char text[256];
    struct buf out = {0};
    const struct plan_operator *operator_;
    for (uint64_t cursor = 0; (operator_ = planner_next(given.planner, &cursor));) {
        buf_printf(&out, "%s%d:", out.len ? " " : "", (int)operator_->range_id);
        for (uint32_t i = operator_->at; i < operator_->step_count; i++) {
            const struct plan_step *step = &operator_->steps[i];
            if (step->to)
                buf_printf(&out, "%c%d", step->kind == PLAN_STEP_LEAD ? '>' : '+', (int)step->to);
            if (step->from) buf_printf(&out, "-%d", (int)step->from);
            if (step->kind == PLAN_STEP_MERGE) buf_printf(&out, "M");
            if (step->kind == PLAN_STEP_SPLIT) buf_printf(&out, "S");
        }
    }
    (void)snprintf(text, sizeof(text), "%.*s", (int)out.len, out.len ? (const char *)out.data : "");
    buf_done(&out);
    return text;
}

const char *planned(void) {
    cluster_round(&given);
    return given_operators();
}

uint32_t given_problems(void) {
    uint32_t count, total;
    (void)planner_problems(given.planner, &count, &total);
    return total;
}
