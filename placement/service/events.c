#include "placement/service/events.h"

#include <inttypes.h>

#include "base/json.h"
#include "base/memory.h"
#include "base/tuple.h"
#include "placement/driver.h"
#include "placement/service/node_names.h"
#include "placement/service/service.h"

#define KEY_BYTES_SHOWN 64u
/* An election or a split leaves a range without a known leader for a moment: that is no event. */
#define ALARM_MS_MIN 1500u

static void event_done(struct placement_event *event) {
    buf_done(&event->text);
    buf_done(&event->work);
}

void placement_events_done(struct placement_events *events) {
    for (uint32_t i = 0; events->ring && i < PLACEMENT_EVENTS_MAX; i++)
        event_done(&events->ring[i]);
    memory_free(events->ring);
}

/* Takes the event's buffers, and the place of the oldest. The caller prints into the result. */
static struct buf *add(struct placement_driver *driver, struct placement_event event) {
    struct placement_events *events = &driver->events;
    if (!events->ring) events->ring = memory_zalloc(PLACEMENT_EVENTS_MAX * sizeof(event));
    struct placement_event *slot = &events->ring[events->count++ % PLACEMENT_EVENTS_MAX];
    event_done(slot);
    *slot = event;
    slot->at_us = driver->now_us;
    return &slot->text;
}

void placement_event_leader(struct placement_driver *driver, uint64_t member_id) {
    struct buf *text =
        add(driver, (struct placement_event){.kind = "placement_leader", .warning = !member_id});
    if (member_id)
        buf_printf(text, "member %" PRIu64 " leads placement", member_id);
    else
        buf_printf(text, "member %" PRIu64 " knows no leader of placement",
                   driver->config.member_id);
}

void placement_event_lead_moved(struct placement_driver *driver, struct slice reason) {
    json_append_escaped(add(driver, (struct placement_event){.kind = "placement_lead_moved"}),
                        reason);
}

/* ---- words ---- */

/* `quote` stands around a key that is not a tuple. */
static void say_key(const struct buf *key, const char *quote, struct buf *text) {
    const bool cut = key->len > KEY_BYTES_SHOWN;
    const struct slice shown = slice_make(key->data, cut ? KEY_BYTES_SHOWN : key->len);
    if (tuple_is_likely(shown)) {
        tuple_format(text, shown);
        if (cut) buf_printf(text, "...");
        return;
    }
    buf_printf(text, "%s", quote);
    json_append_escaped(text, shown);
    buf_printf(text, "%s%s", cut ? "..." : "", quote);
}

/* Notes in the event where the keys stand in `text`. */
static void say_range(const struct placement_descriptor *range, struct placement_event *event,
                      struct buf *text) {
    buf_printf(text, "range %" PRIu64, range->range_id);
    event->keys_at = text->len;
    buf_printf(text, " [");
    say_key(&range->start, "\"", text);
    buf_printf(text, ", ");
    say_key(&range->end, "\"", text);
    buf_printf(text, ")");
    event->keys_len = text->len - event->keys_at;
}

static void say_node(const struct placement_driver *driver, uint64_t node_id, struct buf *text) {
    buf_printf(text, "node ");
    json_append_escaped(text, slice_from_text(placement_state_word(&driver->state, node_id).text));
}

/* ---- operators ---- */

static const char *verb_of(const struct plan_step *step) {
    switch (step->kind) {
    case PLAN_STEP_MOVE:
        if (!step->to) return "remove the replica";
        return step->from ? "move a replica" : "add a replica";
    case PLAN_STEP_LEAD:
        return "move the lead";
    case PLAN_STEP_SPLIT:
        return "split it";
    case PLAN_STEP_MERGE:
        break;
    }
    return "merge it with the next range";
}

static void say_step(const struct placement_driver *driver, const struct plan_step *step,
                     struct buf *text) {
    buf_printf(text, "%s", verb_of(step));
    if (step->from) {
        buf_printf(text, " from ");
        say_node(driver, step->from, text);
    }
    if (step->to) {
        buf_printf(text, " to ");
        say_node(driver, step->to, text);
    }
}

/* NULL: the map does not have the range. */
static const struct placement_descriptor *descriptor_of(const struct placement_view *view,
                                                        const struct placement_view_range *range) {
    if (!range || range->piece_count == 0) return NULL;
    uint32_t at = placement_spans_at(&view->spans, slice_from_buf(&range->start));
    for (; at < view->spans.count; at++)
        if (view->spans.pieces[at]->descriptor.range_id == range->by_id.id)
            return &view->spans.pieces[at]->descriptor;
    return NULL;
}

/* Fills in what the operator moves where, by the range as it is now. */
static void describe_work(const struct placement_driver *driver,
                          const struct plan_operator *operator_, struct placement_event *event) {
    const struct placement_view_range *range =
        placement_view_range(&driver->view, operator_->range_id);
    const struct placement_descriptor *descriptor = descriptor_of(&driver->view, range);
    if (descriptor)
        say_range(descriptor, event, &event->work);
    else
        buf_printf(&event->work, "range %" PRIu64, operator_->range_id);
    uint64_t leader = range ? range->leader_node : 0;
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        struct plan_step step = operator_->steps[i];
        if (step.kind == PLAN_STEP_LEAD) {
            step.from = leader == step.to ? 0 : leader;
            leader = step.to;
        } else if (step.from == leader) {
            leader = 0; /* The range chooses who follows a leader that leaves. */
        }
        buf_printf(&event->work, "%s", i == 0 ? ": " : ", then ");
        say_step(driver, &step, &event->work);
        if (i > 0) continue;
        event->from_node = step.from;
        event->to_node = step.to;
    }
}

/* NULL: the ring has dropped it, or the operator ended before its beginning was noted. */
static const struct placement_event *find_beginning(const struct placement_events *events,
                                                    uint64_t operator_id) {
    for (uint64_t i = 0; i < events->count && i < PLACEMENT_EVENTS_MAX; i++) {
        const struct placement_event *event =
            &events->ring[(events->count - 1 - i) % PLACEMENT_EVENTS_MAX];
        if (event->operator_id == operator_id) return event;
    }
    return NULL;
}

void placement_event_operator(struct placement_driver *driver,
                              const struct plan_operator *operator_,
                              const struct plan_ended *ended) {
    struct placement_event event = {
        .kind = ended ? "operator_ended" : "operator_begun",
        .warning = ended && (ended->end == PLAN_LATE || ended->end == PLAN_REFUSED),
        .range_id = operator_->range_id,
        .operator_id = operator_->operator_id,
    };
    const struct placement_event *begun =
        ended ? find_beginning(&driver->events, operator_->operator_id) : NULL;
    if (begun) {
        event.from_node = begun->from_node;
        event.to_node = begun->to_node;
        event.keys_at = begun->keys_at - begun->work_at;
        event.keys_len = begun->keys_len;
        buf_assign(&event.work, slice_from_buf(&begun->work));
    } else {
        describe_work(driver, operator_, &event);
    }
    buf_printf(&event.text, "operator %" PRIu64 " (%s) %s on ", operator_->operator_id,
               plan_scheduler_name(operator_->scheduler), ended ? "ended" : "began");
    event.work_at = event.text.len;
    event.keys_at += event.work_at;
    buf_append(&event.text, slice_from_buf(&event.work));
    if (ended)
        buf_printf(&event.text, "; %s%s%s", plan_end_name(ended->end), ended->why[0] ? ", " : "",
                   ended->why);
    else
        buf_printf(&event.text, "; %s", operator_->reason);
    (void)add(driver, event); /* its text is complete */
}

/* ---- ranges ---- */

static void tell_split(struct placement_driver *driver, uint64_t range_id,
                       const struct placement_descriptor *right) {
    struct placement_event event = {
        .kind = "split", .range_id = range_id, .other_range_id = right->range_id};
    buf_printf(&event.text, "range %" PRIu64 " was split off range %" PRIu64, right->range_id,
               range_id);
    event.keys_at = event.text.len;
    buf_printf(&event.text, " at ");
    say_key(&right->start, "", &event.text);
    event.keys_len = event.text.len - event.keys_at;
    (void)add(driver, event); /* its text is complete */
}

static void tell_merge(struct placement_driver *driver, const struct placement_descriptor *right,
                       uint64_t range_id) {
    struct placement_event event = {
        .kind = "merge", .range_id = range_id, .other_range_id = right->range_id};
    say_range(right, &event, &event.text);
    buf_printf(add(driver, event), " was merged into range %" PRIu64, range_id);
}

static bool ends_later(const struct buf *end, const struct buf *other) {
    return other->len > 0 &&
           (end->len == 0 || slice_compare(slice_from_buf(end), slice_from_buf(other)) > 0);
}

/* A new range that begins within another was split off it; one that has grown has absorbed. */
static void compare_with_map(struct placement_driver *driver,
                             const struct placement_descriptor *told) {
    const struct placement_spans *spans = &driver->view.spans;
    uint32_t at = placement_spans_at(spans, slice_from_buf(&told->start));
    if (at == spans->count) return;
    const struct placement_descriptor *known = &spans->pieces[at]->descriptor;
    if (told->epoch.span_version <= known->epoch.span_version) return;
    if (told->range_id != known->range_id)
        tell_split(driver, known->range_id, told);
    else if (ends_later(&told->end, &known->end) && at + 1 < spans->count)
        tell_merge(driver, &spans->pieces[at + 1]->descriptor, told->range_id);
}

/* A new leader begins with the map of the cluster's birth: what it learns at first is old. */
void placement_events_of_heartbeat(struct placement_driver *driver,
                                   const struct placement_heartbeat_request *request) {
    for (uint32_t i = 0; driver->planning.survey.settled && i < request->report_count; i++)
        if (request->reports[i].descriptor)
            compare_with_map(driver, request->reports[i].descriptor);
}

/* ---- nodes and alarms ---- */

static void tell_node(struct placement_driver *driver, struct placement_event event,
                      const char *what) {
    const struct placement_node *node = placement_state_node(&driver->state, event.node_id);
    struct buf *text = add(driver, event);
    say_node(driver, event.node_id, text);
    if (node->name.len == 0) {
        buf_printf(text, " (");
        json_append_escaped(text, slice_from_buf(&node->address));
        buf_printf(text, ")");
    }
    buf_printf(text, " %s", what);
}

void placement_event_node_started(struct placement_driver *driver, uint64_t node_id) {
    placement_view_node(&driver->view, node_id)->told_down = false;
    tell_node(driver, (struct placement_event){.kind = "node_up", .node_id = node_id},
              "has started");
}

static void follow_node(struct placement_driver *driver, const struct plan_node *node) {
    static const char *const states[] = {[PLAN_NODE_UP] = "is in service again",
                                         [PLAN_NODE_DRAINING] = "is being drained",
                                         [PLAN_NODE_REMOVING] = "is being removed"};
    struct placement_view_node *seen = placement_view_node(&driver->view, node->node_id);
    struct placement_event down = {.kind = "node_down", .warning = true, .node_id = node->node_id};
    struct placement_event up = {.kind = "node_up", .node_id = node->node_id};
    struct placement_event state = {.kind = "node_state", .node_id = node->node_id};
    if (!node->alive && !seen->told_down)
        tell_node(driver, down, seen->left ? "has stopped" : "is silent");
    if (node->alive && seen->told_down) tell_node(driver, up, "is reachable again");
    if (node->state != seen->told_state) tell_node(driver, state, states[node->state]);
    seen->told_down = !node->alive;
    seen->told_state = (uint8_t)node->state;
}

static void follow_alarm(struct placement_driver *driver, enum placement_alarm alarm) {
    static const char *const texts[PLACEMENT_ALARMS][2] = {
        [PLACEMENT_ALARM_NO_LEADER] = {"every range has a leader again",
                                       "ranges have no known leader"},
        [PLACEMENT_ALARM_UNDER_REPLICATED] = {"no range is under-replicated any more",
                                              "ranges are under-replicated"},
        [PLACEMENT_ALARM_PROBLEMS] = {"nothing blocks placement any more",
                                      "problems hold placement up"},
        [PLACEMENT_ALARM_CLOCK] = {"placement's clock is trusted again",
                                   "placement's clock is ahead"},
        [PLACEMENT_ALARM_MEMBER] = {"every member of placement is reachable again",
                                    "a member of placement is silent"},
    };
    uint64_t since_us = driver->planning.alarms_us[alarm];
    bool holds = since_us != 0;
    if (holds == driver->events.alarms[alarm]) return;
    if (holds && placement_alarm_ms(driver, since_us) < ALARM_MS_MIN) return;
    driver->events.alarms[alarm] = holds;
    struct placement_event event = {.kind = holds ? "alarm" : "alarm_over", .warning = holds};
    buf_printf(add(driver, event), "%s", texts[alarm][holds]);
}

void placement_events_of_nodes(struct placement_driver *driver) {
    const struct plan_view *view = &driver->planning.survey.view;
    for (uint32_t i = 0; i < view->node_count; i++)
        follow_node(driver, &view->nodes[i]);
}

void placement_events_of_alarms(struct placement_driver *driver) {
    for (int alarm = 0; alarm < PLACEMENT_ALARMS; alarm++)
        follow_alarm(driver, (enum placement_alarm)alarm);
}
