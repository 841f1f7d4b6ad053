#include "placement/report/advice.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "base/config/quantity.h"
#include "base/control/backup_note.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "placement/plan/sizes.h"
#include "placement/plan/view.h"
#include "placement/report/admin_ranges.h"
#include "placement/report/holds.h"
#include "placement/service/node_names.h"
#include "placement/service/service.h"

#define KEYS_NAMED_MAX 4U
#define RULES_NAMED_MAX 8U
/* With fewer places, one of them has a majority of the replicas. */
#define PLACES_MIN 3U
/* A backup is late after so many of its longest pauses, and this margin. */
#define BACKUP_LATE_PAUSES UINT64_C(3)
#define BACKUP_LATE_MARGIN_MS 60000U
/* An agent that was stopped in order has this long to return, as from a reboot. */
#define BACKUP_STOPPED_MS_MAX 300000U
#define TEXT_OF(slice) (int)(slice).len, (const char *)(slice).data

void placement_advice_add_take(cJSON *list, struct placement_advice *note) {
    cJSON *object = json_add_object(list, NULL);
    json_add_text(object, "kind", placement_kind_name(note->kind));
    json_add_u64(object, "node", note->node_id);
    json_add_escaped(object, "what", slice_from_buf(&note->what));
    json_add_escaped(object, "advice", slice_from_buf(&note->advice));
    if (!placement_kind_is_note(note->kind)) json_add_bool(object, "unhealthy", true);
    buf_done(&note->what);
    buf_done(&note->advice);
}

/* ---- labels ---- */

struct locations {
    const struct placement_state *state;
    const struct plan_view *view; /* nodes and rules */
    struct placement_settings settings;
    cJSON *list;
};

struct some_nodes {
    uint32_t count;
    uint64_t first_id;
};

static void count_node(struct some_nodes *nodes, uint64_t node_id) {
    if (nodes->count++ == 0) nodes->first_id = node_id;
}

static void say_nodes(const struct locations *locations, struct some_nodes nodes,
                      struct buf *text) {
    buf_printf(text, "node %s", placement_state_word(locations->state, nodes.first_id).text);
    if (nodes.count > 1) buf_printf(text, " and %u more", nodes.count - 1);
}

static bool stays(const struct placement_node *node) {
    return node->state == PLACEMENT_NODE_UP || node->state == PLACEMENT_NODE_DRAINING;
}

static struct slice key_of(struct slice label) {
    size_t len = 0;
    while (len < label.len && label.data[len] != '=')
        len++;
    return slice_make(label.data, len);
}

static bool is_level(const struct placement_settings *settings, struct slice key) {
    for (uint32_t i = 0; i < settings->values.levels; i++)
        if (slice_equal(settings->levels[i], key)) return true;
    return false;
}

static bool is_in_use(const struct plan_view *view, uint32_t level) {
    for (uint32_t i = 0; i < view->node_count; i++)
        if (view->nodes[i].places[level] != 0) return true;
    return false;
}

static void say_levels(const struct placement_settings *settings, struct buf *text) {
    for (uint32_t i = 0; i < settings->values.levels; i++)
        buf_printf(text, "%s%.*s", i > 0 ? "," : "", TEXT_OF(settings->levels[i]));
}

/* Only then is it clear where another level belongs. */
static bool has_only_hosts(const struct locations *locations) {
    for (uint32_t i = 0; i < locations->settings.values.levels; i++)
        if (!slice_equal(locations->settings.levels[i], PLACEMENT_HOST_LEVEL) &&
            is_in_use(locations->view, i))
            return false;
    return true;
}

/* It can stand in a command without quotes. */
static bool is_plain(struct slice key) {
    for (size_t i = 0; i < key.len; i++)
        if (!isalnum(key.data[i]) && (i == 0 || !strchr("-_./", key.data[i]))) return false;
    return true;
}

struct ignored_key {
    struct slice key;
    struct some_nodes nodes;
};

static void note_ignored_key(const struct locations *locations, const struct ignored_key *ignored) {
    struct placement_advice note = {.kind = PLACEMENT_KIND_LABELS};
    buf_printf(&note.what, "the label %.*s of ", TEXT_OF(ignored->key));
    say_nodes(locations, ignored->nodes, &note.what);
    buf_printf(&note.what, " has no effect, because the setting levels is ");
    say_levels(&locations->settings, &note.what);
    buf_printf(&note.advice, "if it names a location, correct the nodes' --labels, or ");
    if (has_only_hosts(locations) && is_plain(ignored->key))
        buf_printf(&note.advice, "run `flotilla admin settings set levels %.*s%s`",
                   TEXT_OF(ignored->key),
                   slice_equal(ignored->key, PLACEMENT_HOST_LEVEL) ? "" : ",host");
    else
        buf_printf(&note.advice, "put it into that setting, which lists the widest level first");
    placement_advice_add_take(locations->list, &note);
}

static void check_keys(const struct locations *locations) {
    struct ignored_key ignored[KEYS_NAMED_MAX] = {0};
    for (uint32_t i = 0; i < locations->state->node_count; i++) {
        const struct placement_node *node = &locations->state->nodes[i];
        for (struct slice rest = slice_from_buf(&node->labels); stays(node) && rest.len > 0;) {
            const struct slice key = key_of(slice_next_item(&rest));
            if (is_level(&locations->settings, key)) continue;
            for (uint32_t j = 0; j < KEYS_NAMED_MAX; j++) {
                if (ignored[j].nodes.count > 0 && !slice_equal(ignored[j].key, key)) continue;
                ignored[j].key = key;
                count_node(&ignored[j].nodes, node->node_id);
                break;
            }
        }
    }
    for (uint32_t i = 0; i < KEYS_NAMED_MAX && ignored[i].nodes.count > 0; i++)
        note_ignored_key(locations, &ignored[i]);
}

static int compare_without_case(const void *left, const void *right) {
    const struct slice *a = left;
    const struct slice *b = right;
    if (a->len != b->len) return a->len < b->len ? -1 : 1;
    return strncasecmp((const char *)a->data, (const char *)b->data, a->len);
}

static void check_spellings(cJSON *list, struct slice key, struct slice *values, uint32_t count) {
    qsort(values, count, sizeof(values[0]), compare_without_case);
    for (uint32_t i = 1; i < count; i++) {
        if (compare_without_case(&values[i - 1], &values[i]) != 0 ||
            slice_equal(values[i - 1], values[i]))
            continue;
        struct placement_advice note = {.kind = PLACEMENT_KIND_LABELS};
        buf_printf(&note.what, "%.*s=%.*s and %.*s=%.*s count as two locations", TEXT_OF(key),
                   TEXT_OF(values[i - 1]), TEXT_OF(key), TEXT_OF(values[i]));
        buf_printf(&note.advice, "if they are one, correct the nodes' --labels, which `flotilla "
                                 "admin nodes` lists");
        placement_advice_add_take(list, &note);
        return;
    }
}

static void check_level(const struct locations *locations, struct slice key) {
    const struct placement_state *state = locations->state;
    struct slice *values = memory_alloc((state->node_count + 1) * sizeof(values[0]));
    uint32_t count = 0;
    struct some_nodes lacking = {0};
    for (uint32_t i = 0; i < state->node_count; i++) {
        if (!stays(&state->nodes[i])) continue;
        const struct slice value = placement_label(slice_from_buf(&state->nodes[i].labels), key);
        if (value.len > 0)
            values[count++] = value;
        else
            count_node(&lacking, state->nodes[i].node_id);
    }
    check_spellings(locations->list, key, values, count);
    memory_free(values);
    if (lacking.count == 0 || slice_equal(key, PLACEMENT_HOST_LEVEL)) return;
    struct placement_advice note = {.kind = PLACEMENT_KIND_LABELS};
    if (count > 0) {
        buf_printf(&note.what, "the label %.*s is missing on ", TEXT_OF(key));
        say_nodes(locations, lacking, &note.what);
        buf_printf(&note.what, ", so replicas may share a location, or be spread unevenly");
        buf_printf(&note.advice, "give it to all nodes or to none; `flotilla admin nodes` lists "
                                 "their labels");
    } else if (placement_options_get(&state->options, SLICE_LITERAL("levels")).len > 0) {
        buf_printf(&note.what, "the level %.*s has no effect, because no node has that label",
                   TEXT_OF(key));
        buf_printf(&note.advice, "correct the setting levels, or the nodes' --labels");
    }
    if (note.what.len > 0) placement_advice_add_take(locations->list, &note);
}

/* ---- rules ---- */

static bool has_node_to_lead(const struct plan_view *view, const struct plan_rule *rule) {
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_node *node = &view->nodes[i];
        if (node->state != PLAN_NODE_REMOVING &&
            plan_is_in(node, rule->leader_level, rule->leader_place) &&
            (rule->followers_only || plan_is_in(node, rule->replicas_level, rule->replicas_place)))
            return true;
    }
    return false;
}

/* Over which the rule can spread its replicas, up to PLACES_MIN. */
static uint32_t count_places(const struct plan_view *view, const struct plan_rule *rule) {
    const uint32_t *seen[PLACES_MIN];
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->node_count && count < PLACES_MIN; i++) {
        const struct plan_node *node = &view->nodes[i];
        bool is_new =
            plan_is_in(node, rule->replicas_level, rule->replicas_place) ||
            (rule->followers_only && plan_is_in(node, rule->leader_level, rule->leader_place));
        for (uint32_t j = 0; is_new && j < count; j++)
            is_new = memcmp(seen[j], node->places, rule->spread_over * sizeof(uint32_t)) != 0;
        if (is_new && node->state != PLAN_NODE_REMOVING) seen[count++] = node->places;
    }
    return count;
}

/* Appends the rule's first flaw, if it has any. */
static void say_flaw(const struct locations *locations, const struct placement_rule *rule,
                     const struct plan_rule *planned, struct buf *text) {
    const struct plan_view *view = locations->view;
    const struct slice words[] = {rule->replicas_in, rule->leader_in, rule->spread_over};
    for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++) {
        if (words[i].len == 0 || is_level(&locations->settings, key_of(words[i]))) continue;
        buf_printf(text, "names %.*s, which has no effect, because the setting levels is ",
                   TEXT_OF(words[i]));
        say_levels(&locations->settings, text);
        return;
    }
    const uint32_t needed = planned->replicas - planned->followers_only;
    const uint32_t lacking = plan_rule_shortage(view, planned);
    if (lacking > 0) {
        buf_printf(text, "cannot be met: it needs %u nodes", needed);
        if (rule->replicas_in.len > 0) buf_printf(text, " with %.*s", TEXT_OF(rule->replicas_in));
        buf_printf(text, ", and the cluster has %u", needed - lacking);
    } else if (rule->leader_in.len > 0 && !has_node_to_lead(view, planned)) {
        buf_printf(text, "cannot be met: no node that it allows has %.*s for the leader",
                   TEXT_OF(rule->leader_in));
    } else if (rule->spread_over.len > 0 &&
               count_places(view, planned) < min_u64(rule->replicas, PLACES_MIN)) {
        buf_printf(text,
                   "cannot be met: its nodes have fewer than %u values of %.*s to spread over",
                   PLACES_MIN, TEXT_OF(rule->spread_over));
    }
}

static void check_rules(const struct locations *locations) {
    const struct placement_option_set *options = &locations->state->options;
    struct buf flaw = {0};
    uint32_t named = 0;
    for (uint32_t i = 0; i < options->rule_count && named < RULES_NAMED_MAX; i++) {
        const struct placement_rule *rule = &options->rules[i].rule;
        buf_clear(&flaw);
        say_flaw(locations, rule, &locations->view->rules[i + 1], &flaw);
        if (flaw.len == 0) continue;
        struct placement_advice note = {.kind = PLACEMENT_KIND_RULE_UNMET};
        /* By its number, since the console shows notes to viewers who may see no keys. */
        buf_printf(&note.what, "rule %u of %u %s", i + 1, options->rule_count, buf_text(&flaw));
        buf_printf(&note.advice, "add or label nodes, or correct the rule; `flotilla admin rules "
                                 "get` lists the rules in order");
        placement_advice_add_take(locations->list, &note);
        named++;
    }
    buf_done(&flaw);
}

void placement_advise_on_locations(struct placement_driver *driver, cJSON *list) {
    struct placement_survey survey = placement_ranges_survey(driver);
    struct locations locations = {.state = &driver->state, .view = &survey.view, .list = list};
    placement_settings_read(&driver->state.options, &driver->config.settings, &locations.settings);
    check_keys(&locations);
    for (uint32_t i = 0; i < locations.settings.values.levels; i++)
        check_level(&locations, locations.settings.levels[i]);
    check_rules(&locations);
    placement_survey_done(&survey);
}

/* ---- disks and pauses ---- */

void placement_advise_on_disks(struct placement_driver *driver, cJSON *list) {
    const struct plan_view *view = &driver->planning.survey.view;
    const uint64_t range_bytes = view->settings.range_bytes;
    const struct plan_node *smallest = NULL;
    uint32_t count = 0;
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_node *node = &view->nodes[i];
        if (node->state == PLAN_NODE_REMOVING ||
            !plan_is_disk_too_small(node->capacity_bytes, range_bytes))
            continue;
        count++;
        if (!smallest || node->capacity_bytes < smallest->capacity_bytes) smallest = node;
    }
    if (!smallest) return;
    struct placement_advice note = {.kind = PLACEMENT_KIND_DISK_SMALL,
                                    .node_id = smallest->node_id};
    buf_printf(&note.what, "has a disk of %" PRIu64 "MiB, which is too small for ranges of ",
               smallest->capacity_bytes >> 20);
    quantity_append_bytes(&note.what, range_bytes);
    if (count > 1) buf_printf(&note.what, "; %u disks are too small in all", count);
    buf_printf(&note.advice, "it may lack space for a replica's snapshot; give it at least ");
    quantity_append_bytes(&note.advice, PLAN_RANGES_PER_DISK_MIN * range_bytes);
    buf_printf(&note.advice, ", remove the node, or lower the setting " SETTING_RANGE_SIZE);
    placement_advice_add_take(list, &note);
}

/* One note for the schedulers whose pauses end together. */
void placement_advise_on_pauses(struct placement_driver *driver, cJSON *list) {
    const struct placement_pauses pauses = placement_driver_pauses(driver);
    for (uint32_t left = pauses.schedulers & PLACEMENT_ALL_SCHEDULERS; left != 0;) {
        const uint64_t until_ms = pauses.until_ms[__builtin_ctz(left)];
        uint32_t together = 0;
        for (uint32_t i = 0; i < PLAN_SCHEDULERS; i++)
            if (pauses.until_ms[i] == until_ms) together |= left & 1U << i;
        left &= ~together;
        struct buf names = {0};
        struct placement_advice note = {.kind = PLACEMENT_KIND_SCHEDULER_PAUSED};
        if (together == PLACEMENT_ALL_SCHEDULERS) {
            buf_printf(&names, "all");
            buf_printf(&note.what, "all schedulers are paused");
        } else {
            const bool is_one = __builtin_popcount(together) == 1;
            placement_schedulers_print(together, &names);
            buf_printf(&note.what, "the %s %s %s paused", is_one ? "scheduler" : "schedulers",
                       buf_text(&names), is_one ? "is" : "are");
        }
        placement_pause_say_rest(until_ms, placement_driver_wall_ms(driver), &note.what);
        if (together >> PLAN_REPAIR & 1) {
            note.kind = PLACEMENT_KIND_REPAIR_PAUSED;
            buf_printf(&note.what, ", so no lost replica is replaced");
        }
        buf_printf(&note.advice, "`flotilla admin schedulers resume %s` ends the pause",
                   buf_text(&names));
        placement_advice_add_take(list, &note);
        buf_done(&names);
    }
}

/* ---- backups ---- */

/* Nothing tells the pace of a first copy, or of an agent of a release up to 0.5.0. Those are late
 * only once their hold has expired. */
static bool is_late(const struct placement_holds *holds, const struct history_hold *hold) {
    if (hold->state != HISTORY_HOLD_ACTIVE) return hold->state == HISTORY_HOLD_EXPIRED;
    const struct backup_note note = backup_note_decode(hold->note);
    if (hold->progress_ts == 0 || note.place == 0) return false;
    const uint64_t allowed_ms = note.pause_ms > 0
                                    ? (BACKUP_LATE_PAUSES * note.pause_ms) + BACKUP_LATE_MARGIN_MS
                                    : BACKUP_STOPPED_MS_MAX;
    return placement_holds_age_ms(holds, hold->progress_ts) > allowed_ms;
}

void placement_advise_on_backups(const struct placement_holds *holds, cJSON *list) {
    for (uint32_t i = 0; i < holds->count; i++) {
        const struct history_hold *hold = &holds->items[i];
        if (hold->kind != HISTORY_HOLD_CONTINUOUS_BACKUP || !is_late(holds, hold)) continue;
        struct placement_advice note = {.kind = PLACEMENT_KIND_BACKUP_BEHIND};
        /* Without the lag, since a reader dates a finding by how long its text has stood. */
        buf_printf(&note.what, "the continuous backup %.*s has stopped, or is far behind",
                   TEXT_OF(hold->name));
        buf_printf(&note.advice,
                   "check its process, its log and its target; if it is retired, run `flotilla "
                   "admin holds drop %.*s`",
                   TEXT_OF(hold->name));
        placement_advice_add_take(list, &note);
    }
}
