#include "placement/report/weakening.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/table.h"
#include "placement/report/amend.h"
#include "placement/state/settings.h"
#include "placement/state/state.h"

#define TEXT(slice) (int)(slice).len, (const char *)(slice).data

/* [start, end); an empty end is no end. */
struct span {
    struct slice start, end;
};

/* ---- spans ---- */

static bool is_before_end(struct slice key, struct slice end) {
    return end.len == 0 || slice_compare(key, end) < 0;
}

static bool ends_earlier(const struct placement_rule *a, const struct placement_rule *b) {
    return a->end.len > 0 && is_before_end(a->end, b->end);
}

static bool overlap(const struct placement_rule *a, const struct placement_rule *b) {
    return is_before_end(a->start, b->end) && is_before_end(b->start, a->end);
}

static struct span span_of(const struct placement_rule *rule) {
    return (struct span){rule->start, rule->end};
}

static void say_span(struct span span, struct buf *text) {
    buf_printf(text, "[");
    table_quote(span.start, text);
    buf_printf(text, ", ");
    table_quote(span.end, text);
    buf_printf(text, ")");
}

/* ---- the layout ---- */

const struct placement_rule *placement_layout_rule_at(const struct placement_layout *layout,
                                                      struct slice start) {
    for (size_t i = 0; i < layout->rule_count; i++)
        if (slice_equal(layout->rules[i].start, start)) return &layout->rules[i];
    return NULL;
}

const struct placement_rule *placement_layout_rule_around(const struct placement_layout *layout,
                                                          const struct placement_rule *rule) {
    for (size_t i = 0; i < layout->rule_count; i++) {
        const struct placement_rule *other = &layout->rules[i];
        const int order = slice_compare(other->start, rule->start);
        if (order <= 0 && overlap(rule, other) && !ends_earlier(other, rule) &&
            (order < 0 || ends_earlier(rule, other)))
            return other;
    }
    return NULL;
}

uint32_t placement_layout_replicas_in(const struct placement_layout *layout,
                                      const struct placement_rule *rule) {
    ASSERT_CMP(layout->replication_factor, >, 0);
    struct slice ruled_until = rule->start;
    bool has_gap = false, reaches_end = false;
    uint32_t most = 0;
    for (size_t i = 0; i < layout->rule_count; i++) {
        const struct placement_rule *other = &layout->rules[i];
        if (!overlap(rule, other)) continue;
        if (other->replicas > most) most = other->replicas;
        if (slice_compare(ruled_until, other->start) < 0) has_gap = true;
        ruled_until = other->end;
        reaches_end = !ends_earlier(other, rule);
    }
    if ((has_gap || !reaches_end) && layout->replication_factor > most)
        most = layout->replication_factor;
    return most | 1;
}

void placement_say_rule(const struct placement_rule *rule, struct buf *text) {
    say_span(span_of(rule), text);
    buf_printf(text, ": %u replicas", rule->replicas);
    if (rule->spread_over.len > 0) buf_printf(text, ", spread over %.*s", TEXT(rule->spread_over));
    if (rule->replicas_in.len > 0)
        buf_printf(text, ", %s in %.*s", rule->followers_only ? "followers" : "all",
                   TEXT(rule->replicas_in));
    if (rule->leader_in.len > 0) buf_printf(text, ", led in %.*s", TEXT(rule->leader_in));
}

/* ---- rules ---- */

/* Begins a sentence with the words and the span. The caller ends it. */
static struct buf *endanger(struct placement_weakening *weakening, const char *words,
                            struct span span) {
    weakening->endangers_data = true;
    buf_printf(&weakening->sentences, "%s ", words);
    say_span(span, &weakening->sentences);
    return &weakening->sentences;
}

/* Whether the levels have both, and `level` comes before `other`. */
static bool is_wider(struct slice levels, struct slice level, struct slice other) {
    while (levels.len > 0)
        if (slice_equal(slice_next_item(&levels), level)) return placement_list_has(levels, other);
    return false;
}

static bool keeps_leader_in(const struct placement_rule *rule, struct slice label) {
    return slice_equal(rule->leader_in, label) ||
           (!rule->followers_only && slice_equal(rule->replicas_in, label));
}

static bool keeps_replicas(const struct placement_rule *was, const struct placement_rule *will_be) {
    if (was->replicas_in.len == 0) return true;
    return slice_equal(was->replicas_in, will_be->replicas_in) &&
           (was->followers_only || keeps_leader_in(will_be, was->replicas_in));
}

static bool is_in_use(const struct placement_layout *layout, struct slice level) {
    for (size_t i = 0; i < layout->node_count; i++)
        if (placement_label(layout->labels[i], level).len > 0) return true;
    return slice_equal(level, SLICE_LITERAL("host"));
}

/* Whether the nodes have so many different values of the level. */
static bool has_places(const struct placement_layout *layout, struct slice level, uint32_t count) {
    struct slice seen[PLACEMENT_REPLICAS_MAX];
    uint32_t found = 0;
    for (size_t i = 0; i < layout->node_count && found < count && found < PLACEMENT_REPLICAS_MAX;
         i++) {
        const struct slice value = placement_label(layout->labels[i], level);
        bool is_new = value.len > 0;
        for (uint32_t j = 0; is_new && j < found; j++)
            is_new = !slice_equal(seen[j], value);
        if (is_new) seen[found++] = value;
    }
    return found == count;
}

/* The level that replicas may share under the new rule, but not under the old; empty: none. A rule
 * that names no level spreads over all. */
static struct slice level_given_up(const struct placement_layout *layout,
                                   const struct placement_rule *was,
                                   const struct placement_rule *will_be) {
    if (was->spread_over.len > 0)
        return is_wider(layout->levels, will_be->spread_over, was->spread_over) ? was->spread_over
                                                                                : SLICE_EMPTY;
    if (has_places(layout, will_be->spread_over, will_be->replicas)) return SLICE_EMPTY;
    for (struct slice rest = layout->levels; rest.len > 0;) {
        const struct slice level = slice_next_item(&rest);
        if (is_wider(layout->levels, will_be->spread_over, level) && is_in_use(layout, level))
            return level;
    }
    return SLICE_EMPTY;
}

/* The keys of `span` pass from one rule to another. */
static void weigh_span(const struct placement_layout *layout, struct span span,
                       const struct placement_rule *was, const struct placement_rule *will_be,
                       struct placement_weakening *weakening) {
    if (will_be->replicas < was->replicas)
        buf_printf(endanger(weakening, "the keys", span), " go from %u replicas to %u\n",
                   was->replicas, will_be->replicas);
    if (!keeps_replicas(was, will_be))
        buf_printf(endanger(weakening, "replicas of the keys", span), " may leave %.*s\n",
                   TEXT(was->replicas_in));
    if (was->leader_in.len > 0 && !keeps_leader_in(will_be, was->leader_in))
        buf_printf(endanger(weakening, "the leaders of the keys", span), " may leave %.*s\n",
                   TEXT(was->leader_in));
    const struct slice level = level_given_up(layout, was, will_be);
    if (level.len > 0)
        buf_printf(endanger(weakening, "replicas of the keys", span), " may share a %.*s\n",
                   TEXT(level));
}

static bool is_refused(const struct placement_layout *layout, const struct placement_rule *rule) {
    if (!is_before_end(rule->start, rule->end)) return true;
    if (rule->replicas == 0) return !placement_layout_rule_at(layout, rule->start);
    for (size_t i = 0; i < layout->rule_count; i++)
        if (overlap(rule, &layout->rules[i]) && !slice_equal(rule->start, layout->rules[i].start))
            return true;
    return rule->replicas % 2 == 0;
}

static bool is_dropped(struct slice was, struct slice will_be) {
    return was.len > 0 && will_be.len == 0;
}

/* Rules do not overlap, so only the old rule's keys and keys without a rule are concerned. */
void placement_weigh_rule(const struct placement_layout *layout, const struct placement_rule *rule,
                          struct placement_weakening *weakening) {
    const struct placement_rule none = {.replicas = layout->replication_factor};
    const struct placement_rule *old = placement_layout_rule_at(layout, rule->start);
    if (is_refused(layout, rule)) return;
    if (rule->replicas == 0) {
        weigh_span(layout, span_of(old), old, &none, weakening);
        return;
    }
    if (!old) {
        weigh_span(layout, span_of(rule), &none, rule, weakening);
        return;
    }
    weigh_span(layout, span_of(ends_earlier(rule, old) ? rule : old), old, rule, weakening);
    if (ends_earlier(rule, old))
        weigh_span(layout, (struct span){rule->end, old->end}, old, &none, weakening);
    if (ends_earlier(old, rule))
        weigh_span(layout, (struct span){old->end, rule->end}, &none, rule, weakening);
    weakening->drops_a_part = is_dropped(old->replicas_in, rule->replicas_in) ||
                              is_dropped(old->leader_in, rule->leader_in);
}

void placement_weigh_rule_within(const struct placement_layout *layout,
                                 const struct placement_rule *rule,
                                 struct placement_weakening *weakening) {
    weigh_span(layout, span_of(rule), placement_layout_rule_around(layout, rule), rule, weakening);
}

/* ---- labels ---- */

/* The first rule that names the label; NULL: none. */
static const struct placement_rule *rule_naming(const struct placement_layout *layout,
                                                struct slice key, struct slice value) {
    for (size_t i = 0; value.len > 0 && i < layout->rule_count; i++) {
        const struct placement_rule *rule = &layout->rules[i];
        if (slice_equal(placement_label(rule->replicas_in, key), value) ||
            slice_equal(placement_label(rule->leader_in, key), value))
            return rule;
    }
    return NULL;
}

static void weigh_label(const struct placement_layout *layout, struct slice key,
                        struct placement_text_change value, struct placement_weakening *weakening) {
    if (slice_equal(value.was, value.will_be)) return;
    const struct placement_rule *left = rule_naming(layout, key, value.was);
    const struct placement_rule *joined = rule_naming(layout, key, value.will_be);
    if (left)
        buf_printf(endanger(weakening, "the rule of", span_of(left)),
                   " relies on %.*s=%.*s, which the node loses\n", TEXT(key), TEXT(value.was));
    if (joined)
        buf_printf(endanger(weakening, "the keys", span_of(joined)),
                   " belong in %.*s=%.*s, and may move to this node, which was in %.*s=%.*s\n",
                   TEXT(key), TEXT(value.will_be), TEXT(key), TEXT(value.was));
    if (value.will_be.len > 0) return;
    weakening->drops_a_part = true;
    if (!placement_list_has(layout->levels, key)) return;
    weakening->endangers_data = true;
    buf_printf(&weakening->sentences,
               "placement no longer knows the node's %.*s, so replicas may share one\n", TEXT(key));
}

void placement_weigh_labels(const struct placement_layout *layout,
                            struct placement_text_change labels,
                            struct placement_weakening *weakening) {
    struct buf why = {0};
    const bool is_valid = placement_check_labels(labels.will_be, &why) == STATUS_OK;
    buf_done(&why);
    for (struct slice rest = labels.was; is_valid && rest.len > 0;) {
        const struct slice key = placement_label_key(slice_next_item(&rest));
        const struct placement_text_change value = {placement_label(labels.was, key),
                                                    placement_label(labels.will_be, key)};
        weigh_label(layout, key, value, weakening);
    }
}

/* ---- settings ---- */

static bool names_level(const struct placement_rule *rule, struct slice level) {
    return slice_equal(rule->spread_over, level) ||
           placement_label(rule->replicas_in, level).len > 0 ||
           placement_label(rule->leader_in, level).len > 0;
}

enum status placement_check_levels(const struct placement_rule *rule,
                                   struct placement_text_change levels, struct buf *why) {
    const struct slice fallback = slice_from_text(setting_named(SLICE_LITERAL("levels"))->fallback);
    const struct slice kept = levels.will_be.len > 0 ? levels.will_be : fallback;
    for (struct slice rest = levels.was.len > 0 ? levels.was : fallback; rest.len > 0;) {
        const struct slice level = slice_next_item(&rest);
        if (placement_list_has(kept, level) || !names_level(rule, level)) continue;
        buf_printf(why, "the rule of ");
        say_span(span_of(rule), why);
        buf_printf(why,
                   " names the level %.*s, and would not hold without it: keep that level, or "
                   "change the rule first with `flotilla admin rules set`",
                   TEXT(level));
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

/* A node without the label `host` is on the host of its address. */
static void weigh_lost_level(const struct placement_layout *layout, struct slice level,
                             struct placement_weakening *weakening) {
    weakening->drops_a_part = true;
    if (!is_in_use(layout, level)) return;
    weakening->endangers_data = true;
    buf_printf(&weakening->sentences, "replicas may share a %.*s\n", TEXT(level));
}

static void weigh_levels(const struct placement_layout *layout, struct placement_text_change levels,
                         struct placement_weakening *weakening) {
    for (struct slice rest = levels.was; rest.len > 0;) {
        const struct slice level = slice_next_item(&rest);
        if (!placement_list_has(levels.will_be, level)) weigh_lost_level(layout, level, weakening);
    }
}

static void weigh_pauses(struct placement_text_change names,
                         struct placement_weakening *weakening) {
    const uint32_t was = placement_pauses_decode(names.was, 0).schedulers;
    const uint32_t will_be = placement_pauses_decode(names.will_be, 0).schedulers;
    const uint32_t begun = will_be & ~was, ended = was & ~will_be;
    if (begun & (1U << PLAN_REPAIR))
        buf_printf(&weakening->sentences, "lost replicas are no longer replaced\n");
    if (begun & (1U << PLAN_RULES))
        buf_printf(&weakening->sentences, "replicas no longer move to where their rules want\n");
    if (ended == 0 || will_be == 0) return;
    weakening->drops_a_part = true;
    buf_printf(&weakening->sentences, "this also resumes ");
    placement_schedulers_print(ended, &weakening->sentences);
    buf_printf(&weakening->sentences, "\n");
}

/* An empty `will_be` leaves it to each node's flag, which may say as little as the setting can. */
static bool is_lowered(const struct setting_row *setting, struct placement_text_change value) {
    uint64_t was, will_be = setting->minimum;
    if (!setting_parse(setting, value.was, &was) ||
        (value.will_be.len > 0 && !setting_parse(setting, value.will_be, &will_be)))
        return false;
    if (setting->kind == SETTING_LIFETIME && (was == 0 || will_be == 0)) return will_be != 0;
    return will_be < was;
}

static void weigh_amount(const struct setting_row *setting, struct placement_text_change value,
                         struct placement_weakening *weakening) {
    static const struct {
        const char *name, *sentence;
        bool endangers_data;
    } protections[] = {
        {"retention", "older versions may be deleted for good", true},
        {"request-window", "a late retry may be applied twice", true},
    };
    for (size_t i = 0; i < sizeof(protections) / sizeof(protections[0]); i++) {
        if (strcmp(setting->name, protections[i].name) != 0 || !is_lowered(setting, value))
            continue;
        weakening->endangers_data |= protections[i].endangers_data;
        buf_printf(&weakening->sentences, "%s\n", protections[i].sentence);
    }
}

void placement_weigh_setting(const struct placement_layout *layout, struct slice key,
                             struct placement_text_change value,
                             struct placement_weakening *weakening) {
    struct buf why = {0};
    const bool is_valid = placement_settings_check(key, value.will_be, &why) == STATUS_OK;
    buf_done(&why);
    if (!is_valid || slice_equal(value.was, value.will_be)) return;
    const struct setting_row *setting = setting_named(key);
    const bool is_left_to_nodes = setting->flag && setting->for_nodes;
    if (value.was.len == 0) value.was = slice_from_text(setting->fallback);
    if (value.will_be.len == 0 && !is_left_to_nodes)
        value.will_be = slice_from_text(setting->fallback);
    if (setting->kind == SETTING_LEVELS)
        weigh_levels(layout, value, weakening);
    else if (setting->kind == SETTING_SCHEDULERS)
        weigh_pauses(value, weakening);
    else
        weigh_amount(setting, value, weakening);
}

/* ---- limits ---- */

static void lose_limit(const char *unit, uint64_t per_s, struct placement_weakening *weakening) {
    buf_printf(&weakening->sentences, "the user loses the limit of %" PRIu64 " %s/s\n", per_s,
               unit);
}

void placement_weigh_limits(struct access_limits was, struct access_limits will_be,
                            struct placement_weakening *weakening) {
    if (was.requests_per_s > 0 && will_be.requests_per_s == 0)
        lose_limit("requests", was.requests_per_s, weakening);
    if (was.bytes_per_s > 0 && will_be.bytes_per_s == 0)
        lose_limit("bytes", was.bytes_per_s, weakening);
    weakening->drops_a_part =
        weakening->sentences.len > 0 && (will_be.requests_per_s > 0 || will_be.bytes_per_s > 0);
}
