#include "placement/report/isolated.h"

#include <inttypes.h>

#include "base/table.h"
#include "placement/driver.h"
#include "placement/report/advice.h"
#include "placement/service/node_names.h"

static bool range_begins_at(const struct placement_spans *spans, struct slice key) {
    const uint32_t at = placement_spans_at(spans, key);
    return at < spans->count &&
           slice_equal(slice_from_buf(&spans->pieces[at]->descriptor.start), key);
}

/* As of the planner's last round; NULL if that has not seen the present prefixes. */
static const struct plan_isolated *progress_of(const struct placement_driver *driver, uint32_t at) {
    if (!driver->planning.planner) return NULL;
    return planner_isolated(driver->planning.planner,
                            placement_isolations_stamp(&driver->state.options.isolations), at + 1);
}

static bool is_split_off(const struct placement_driver *driver, uint32_t at) {
    const struct placement_isolation *isolation = &driver->state.options.isolations.items[at];
    return range_begins_at(&driver->view.spans, slice_from_buf(&isolation->prefix)) &&
           range_begins_at(&driver->view.spans, slice_from_buf(&isolation->end));
}

static bool is_done(const struct placement_driver *driver, uint32_t at) {
    const struct plan_isolated *progress = progress_of(driver, at);
    return progress && progress->node_id && progress->leaders_to_move == 0 &&
           is_split_off(driver, at);
}

bool placement_is_dedicated(const struct placement_driver *driver, struct slice key) {
    const uint32_t number = placement_isolations_number(&driver->state.options.isolations, key);
    return number > 0 && is_done(driver, number - 1);
}

static bool is_unmet(const struct placement_driver *driver, uint32_t at) {
    const struct plan_isolated *progress = progress_of(driver, at);
    return progress && progress->obstacle != PLAN_ISOLATED_UNHINDERED && !is_done(driver, at);
}

static void say_obstacle(const struct plan_isolated *progress, struct buf *what,
                         struct buf *advice) {
    switch (progress->obstacle) {
    case PLAN_ISOLATED_TOO_FEW_NODES:
        buf_printf(what, "too few nodes are in service to dedicate one to it");
        buf_printf(advice, "each isolated prefix needs a node, and all other ranges one more: "
                           "add a node, or bring one back");
        return;
    case PLAN_ISOLATED_NO_PLACE:
        buf_printf(what, "no suitable node can take over range %" PRIu64, progress->stuck_range_id);
        buf_printf(advice,
                   "bring back or add a node that its rule allows: `flotilla admin nodes` shows "
                   "which are drained or down");
        return;
    case PLAN_ISOLATED_PAUSED:
        buf_printf(what, "the scheduler rules is paused");
        buf_printf(advice, "`flotilla admin schedulers resume rules` ends the pause");
        return;
    case PLAN_ISOLATED_UNHINDERED:
        return;
    }
}

static void say_progress(const struct placement_driver *driver, uint32_t at, struct buf *text) {
    const struct plan_isolated *progress = progress_of(driver, at);
    if (!progress) {
        buf_printf(text, "waits for placement's next round of planning");
    } else if (!is_split_off(driver, at)) {
        buf_printf(text, "waits for the splits at its ends");
    } else if (!progress->node_id) {
        buf_printf(text, "waits for a leader on a node that can be dedicated to it");
    } else if (progress->leaders_to_move > 0) {
        buf_printf(text, "node %s is dedicated to it; %u %s yet to move",
                   placement_state_word(&driver->state, progress->node_id).text,
                   progress->leaders_to_move,
                   progress->leaders_to_move == 1 ? "leader has" : "leaders have");
    } else {
        buf_printf(text, "range %" PRIu64, progress->range_id);
        if (progress->range_count > 1) buf_printf(text, " and %u more", progress->range_count - 1);
        buf_printf(text, ", led by node %s, which leads nothing else",
                   placement_state_word(&driver->state, progress->node_id).text);
    }
}

static void answer_prefix(const struct placement_driver *driver, uint32_t at, cJSON *object,
                          struct buf *lines) {
    const struct slice prefix = slice_from_buf(&driver->state.options.isolations.items[at].prefix);
    const struct plan_isolated *progress = progress_of(driver, at);
    const char *state = is_done(driver, at) ? "isolated" : "pending";
    struct buf text = {0};
    struct buf advice = {0};
    if (is_unmet(driver, at)) {
        state = "unmet";
        say_obstacle(progress, &text, &advice);
        buf_printf(&text, "; %s", buf_text(&advice));
    } else {
        say_progress(driver, at, &text);
    }
    json_add_escaped(object, "prefix", prefix);
    json_add_text(object, "state", state);
    json_add_u64(object, "range", progress ? progress->range_id : 0);
    json_add_u64(object, "node", progress ? progress->node_id : 0);
    json_add_text(object, "text", buf_text(&text));
    buf_printf(lines, "prefix ");
    table_quote(prefix, lines);
    buf_printf(lines, " is %s: %s\n", is_done(driver, at) ? "isolated" : "to be isolated",
               buf_text(&text));
    buf_done(&text);
    buf_done(&advice);
}

void placement_answer_isolated(const struct placement_driver *driver,
                               struct placement_answer *answer) {
    cJSON *list = json_add_array(answer->json, "isolated");
    for (uint32_t at = 0; at < driver->state.options.isolations.count; at++)
        answer_prefix(driver, at, json_add_object(list, NULL), answer->lines);
}

/* By the prefix's number, since the console shows notes to viewers who may see no keys. */
static void say_shortfall(const struct placement_driver *driver, uint32_t at,
                          struct placement_advice *note) {
    const struct plan_isolated *progress = progress_of(driver, at);
    const uint32_t count = driver->state.options.isolations.count;
    if (is_unmet(driver, at)) {
        buf_printf(&note->what, "isolated prefix %u of %u shares its leader's node, because ",
                   at + 1, count);
        say_obstacle(progress, &note->what, &note->advice);
        return;
    }
    if (progress && progress->node_id && is_split_off(driver, at)) {
        note->node_id = progress->node_id;
        buf_printf(&note->what,
                   "is not dedicated to isolated prefix %u of %u now: %u %s yet to move", at + 1,
                   count, progress->leaders_to_move,
                   progress->leaders_to_move == 1 ? "leader has" : "leaders have");
    } else {
        buf_printf(&note->what, "isolated prefix %u of %u ", at + 1, count);
        say_progress(driver, at, &note->what);
    }
    buf_printf(&note->advice, "placement goes on by itself, but a node that has just started takes "
                              "no leaders until the setting leaders-after has passed");
}

void placement_advise_on_isolated(const struct placement_driver *driver, cJSON *list) {
    for (uint32_t at = 0; at < driver->state.options.isolations.count; at++) {
        if (is_done(driver, at)) continue;
        struct placement_advice note = {.kind = PLACEMENT_KIND_NOT_ISOLATED};
        say_shortfall(driver, at, &note);
        buf_printf(&note.advice, "; `flotilla admin rules get` lists the prefixes");
        placement_advice_add_take(list, &note);
    }
}
