#include "placement/report/survival_print.h"

#define LOSSES_NAMED_MAX 8U

/* The worst comes last. */
enum outlook { SURVIVES, IN_DOUBT, STOPS };

struct verdict {
    enum outlook ranges, placement;
    uint32_t loss_count;
    const struct placement_domain *worst[LOSSES_NAMED_MAX];
};

/* No range takes a write without placement. */
static bool is_worse(const struct placement_domain *a, const struct placement_domain *b) {
    return a->stops_placement != b->stops_placement ? a->stops_placement : a->ranges > b->ranges;
}

static void add_loss(struct verdict *verdict, const struct placement_domain *loss) {
    verdict->loss_count++;
    if (loss->ranges > 0) verdict->ranges = STOPS;
    if (loss->stops_placement) verdict->placement = STOPS;
    for (uint32_t i = 0; loss && i < LOSSES_NAMED_MAX; i++) {
        const struct placement_domain *other = verdict->worst[i];
        if (other && !is_worse(loss, other)) continue;
        verdict->worst[i] = loss;
        loss = other;
    }
}

/* A group that needs one server also needs that server's domain, whichever that is. */
static struct verdict judge(const struct placement_survival *survival,
                            const struct placement_level *level) {
    const struct placement_level *nodes = &survival->levels[survival->level_count - 2];
    const struct placement_level *members = &survival->levels[survival->level_count - 1];
    struct verdict verdict = {0};
    if (level->may_stop_ranges) verdict.ranges = nodes->may_stop_ranges ? STOPS : IN_DOUBT;
    if (survival->ranges_stopped > 0) verdict.ranges = STOPS;
    if (level->may_stop_placement)
        verdict.placement = members->may_stop_placement ? STOPS : IN_DOUBT;
    for (uint32_t i = 0; i < level->domain_count; i++)
        if (level->domains[i].ranges > 0 || level->domains[i].stops_placement)
            add_loss(&verdict, &level->domains[i]);
    return verdict;
}

/* ---- words ---- */

static void say_summary(const struct placement_survival *survival, struct buf *text) {
    const char *names[PLAN_LEVELS_MAX + 2];
    uint32_t count = 0;
    if (survival->ranges_stopped > 0) {
        buf_printf(text, "nothing more: %u of %u ranges already lack a live majority",
                   survival->ranges_stopped, survival->ranges);
        return;
    }
    for (uint32_t i = 0; i < survival->level_count; i++) {
        const struct placement_level *level = &survival->levels[i];
        if (level->may_stop_ranges || level->may_stop_placement) continue;
        names[count++] = i + 1 == survival->level_count ? "member of placement" : level->name;
    }
    buf_printf(text, "%s",
               count > 0 ? "the loss of any one " : "not every loss of a single server");
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0) buf_printf(text, "%s", i + 1 == count ? " or " : ", ");
        buf_printf(text, "%s", names[i]);
    }
}

static void say_worst_loss(const struct verdict *verdict, uint32_t range_count, struct buf *text) {
    const struct placement_domain *worst = verdict->worst[0];
    buf_printf(text, "the loss of %s stops ", worst->name);
    if (worst->ranges > 0)
        buf_printf(text, "%u of %u ranges%s", worst->ranges, range_count,
                   worst->stops_placement ? " and " : "");
    if (worst->stops_placement) buf_printf(text, "placement, and so all writes");
    if (verdict->loss_count == 1) return;
    buf_printf(text, "; the cluster also needs %s", verdict->worst[1]->name);
    if (verdict->loss_count > 2) buf_printf(text, " and %u more", verdict->loss_count - 2);
}

/* Appends nothing if no loss at this level would do further harm. */
static void say_risk(const struct placement_survival *survival, const struct placement_level *level,
                     const struct verdict *verdict, struct buf *text) {
    const char *name = level->name;
    if (verdict->loss_count > 0) {
        say_worst_loss(verdict, survival->ranges, text);
    } else if (level->may_stop_ranges) {
        buf_printf(text, "the loss of one %s may stop ranges, since some nodes lack that label",
                   name);
    } else if (level->may_stop_placement && verdict->ranges == SURVIVES) {
        buf_printf(text, "the ranges survive the loss of any one %s, but placement ", name);
        if (verdict->placement == STOPS)
            buf_printf(text, "does not");
        else
            buf_printf(text, "may not: a member's %s is known only from nodes on its host", name);
    }
}

/* ---- JSON ---- */

static void add_outlook(cJSON *object, const char *name, enum outlook outlook) {
    if (outlook == IN_DOUBT)
        json_add_null(object, name);
    else
        json_add_bool(object, name, outlook == SURVIVES);
}

static void add_level(cJSON *object, const char *name, const struct verdict *verdict) {
    json_add_escaped(object, "level", slice_from_text(name));
    add_outlook(object, "survives",
                verdict->ranges > verdict->placement ? verdict->ranges : verdict->placement);
    add_outlook(object, "ranges_survive", verdict->ranges);
    add_outlook(object, "placement_survives", verdict->placement);
    json_add_u64(object, "losses_total", verdict->loss_count);
    cJSON *losses = json_add_array(object, "losses");
    for (uint32_t i = 0; i < LOSSES_NAMED_MAX && verdict->worst[i]; i++) {
        cJSON *loss = json_add_object(losses, NULL);
        json_add_escaped(loss, "name", slice_from_text(verdict->worst[i]->name));
        json_add_u64(loss, "ranges", verdict->worst[i]->ranges);
        json_add_bool(loss, "placement", verdict->worst[i]->stops_placement);
    }
}

void placement_answer_survival(const struct placement_survival *survival,
                               struct placement_answer *answer) {
    cJSON *object = json_add_object(answer->json, "survival");
    struct buf text = {0};
    if (survival)
        say_summary(survival, &text);
    else
        buf_printf(&text, "unknown until a leader of placement has counted the live replicas");
    json_add_bool(object, "known", survival != NULL);
    json_add_escaped(object, "summary", slice_from_buf(&text));
    buf_printf(answer->lines, "Survives:    %s\n", buf_text(&text));
    cJSON *risks = json_add_array(object, "risks");
    cJSON *levels = json_add_array(object, "levels");
    for (uint32_t i = 0; survival && i < survival->level_count; i++) {
        const struct placement_level *level = &survival->levels[i];
        const struct verdict verdict = judge(survival, level);
        add_level(json_add_object(levels, NULL), level->name, &verdict);
        buf_clear(&text);
        say_risk(survival, level, &verdict, &text);
        if (text.len == 0) continue;
        json_add_escaped(risks, NULL, slice_from_buf(&text));
        buf_printf(answer->lines, "At risk:     %s\n", buf_text(&text));
    }
    buf_done(&text);
}
