/* What placement makes of the cluster's settings (base/control/settings.h). They are replicated as
 * text (options.h), and the member that leads reads them anew whenever it needs one. */
#ifndef FLOTILLA_PLACEMENT_SETTINGS_H
#define FLOTILLA_PLACEMENT_SETTINGS_H

#include "base/control/cohesive_size.h"
#include "placement/plan/plan.h"
#include "placement/state/options.h"
#include "placement/state/pauses.h"

/* Not among the settings for people: the size that placement has chosen (plan/sizes.h). It takes
 * the place of the default of range-size. */
#define PLACEMENT_CHOSEN_SIZE_KEY SLICE_LITERAL("chosen-range-size")
/* Nor is this: the nodes that are judged unfit (service/verdicts.c). */
#define PLACEMENT_VERDICTS_KEY SLICE_LITERAL("unfit-nodes")

struct placement_settings {
    struct cluster_settings values;
    struct slice levels[PLAN_LEVELS_MAX]; /* `values.levels` keys of labels, the widest first */
};

/* `defaults` count where nothing is set. The levels borrow from the options. */
void placement_settings_read(const struct placement_option_set *options,
                             const struct cluster_settings *defaults,
                             struct placement_settings *ret_settings);
/* What range-size is unless a person sets it. Borrows from the options. */
struct slice placement_settings_chosen_size(const struct placement_option_set *options);
/* The same for ranges whose keys commit together. */
struct slice placement_settings_cohesive_size(const struct placement_option_set *options);
/* The value that a person has set, or empty. The "off" that an older release has stored for a
 * switch that is always on counts as not set. Borrows from the options. */
struct slice placement_settings_stored(const struct placement_option_set *options,
                                       struct slice key);
/* Whether the leader sets this switch to "on" unless a person has set it. A new default would not
 * do: `large-policy` decides how entries apply, so members of two releases would diverge. */
bool placement_settings_is_turned_on(struct slice key);
/* Appends those that are set and for nodes. */
void placement_settings_list(const struct placement_option_set *options, struct buf *list);
/* Whether the setting may have the value; empty always may. NOT_FOUND: there is no such setting;
 * INVALID. `text` says what may be. */
enum status placement_settings_check(struct slice key, struct slice value,
                                     struct buf *text) MUST_CHECK;
/* Appends what a value may be, such as "on or off". */
void placement_settings_say(const struct setting_row *setting, struct buf *text);

#endif
