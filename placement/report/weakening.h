/* What a change of a rule, of labels, of a setting or of limits gives up. The admin commands
 * show it. They fill the layout from placement's answers, which may be of any release.
 * Nothing here reads the state, a clock or a socket. */
#ifndef FLOTILLA_PLACEMENT_REPORT_WEAKENING_H
#define FLOTILLA_PLACEMENT_REPORT_WEAKENING_H

#include "base/access/access_limits.h"
#include "placement/state/options.h"

/* What decides where replicas lie. All of it is borrowed. */
struct placement_layout {
    const struct placement_rule *rules; /* ascending by start, without overlap */
    size_t rule_count;
    uint32_t replication_factor;
    struct slice levels;        /* the setting's value in force */
    const struct slice *labels; /* of each node */
    size_t node_count;
};

/* Begins as zeros. The caller frees `sentences`. */
struct placement_weakening {
    struct buf sentences; /* one a line, without a full stop; empty: nothing is weakened */
    bool endangers_data;  /* so the change needs consent */
    bool drops_a_part;    /* the new whole lacks a part that the old one had */
};

struct placement_text_change {
    struct slice was, will_be;
};

/* The rule that begins at this key; NULL: none. */
const struct placement_rule *placement_layout_rule_at(const struct placement_layout *layout,
                                                      struct slice start);
/* The rule that covers all keys of `rule`, and more; NULL: none. */
const struct placement_rule *placement_layout_rule_around(const struct placement_layout *layout,
                                                          const struct placement_rule *rule);
/* The most replicas that a key in the span of `rule` is to have today. Always odd. */
uint32_t placement_layout_replicas_in(const struct placement_layout *layout,
                                      const struct placement_rule *rule);
/* Appends `["a", "b"): 5 replicas, led in zone=a`. */
void placement_say_rule(const struct placement_rule *rule, struct buf *text);

/* INVALID, with a sentence: the change of the setting `levels` drops a level that the rule names.
 * An empty value is the default. */
enum status placement_check_levels(const struct placement_rule *rule,
                                   struct placement_text_change levels, struct buf *why) MUST_CHECK;

/* Each adds to `weakening`. A change that placement will refuse for its span or its form weakens
 * nothing. */

/* `rule` replaces the one at its start, or deletes it with 0 replicas. Reads the layout's rules,
 * factor, levels and labels. */
void placement_weigh_rule(const struct placement_layout *layout, const struct placement_rule *rule,
                          struct placement_weakening *weakening);
/* `rule` takes its keys from the rule around it. */
void placement_weigh_rule_within(const struct placement_layout *layout,
                                 const struct placement_rule *rule,
                                 struct placement_weakening *weakening);
/* Of one node. Reads the layout's rules and levels. */
void placement_weigh_labels(const struct placement_layout *layout,
                            struct placement_text_change labels,
                            struct placement_weakening *weakening);
/* An empty value is the default; a new one is the least that a node's flag may say, if the setting
 * has such a flag. For `levels` it reads the layout's labels. */
void placement_weigh_setting(const struct placement_layout *layout, struct slice key,
                             struct placement_text_change value,
                             struct placement_weakening *weakening);
void placement_weigh_limits(struct access_limits was, struct access_limits will_be,
                            struct placement_weakening *weakening);

#endif
