/* What a cluster can be told while it runs: one table of settings, with their bounds and defaults.
 * Replicated as text (options.h); the member that leads reads it anew for each round of planning.
 */
#ifndef FLOTILLA_PLACEMENT_SETTINGS_H
#define FLOTILLA_PLACEMENT_SETTINGS_H

#include "placement/plan/plan.h"
#include "placement/state/options.h"

#define PLACEMENT_KEEP_LEAD_KEY "keep-lead"
#define PLACEMENT_SPREAD_KEY "spread-leases"

struct placement_settings {
    struct plan_settings plan;
    uint64_t follow_writers_after_ms; /* 0: placement's lead does not follow them */
    uint32_t keep_lead;               /* nor does it while this member leads; 0: none */
    uint32_t level_count;
    struct slice levels[PLAN_LEVELS_MAX]; /* keys of labels, the widest place first */
};

/* One setting, for people. Slices borrow from the options, or are static. */
struct placement_setting_row {
    const char *key, *help;
    const char *fallback; /* what counts when it is not set */
    struct slice value;   /* empty: not set */
};

/* "10s", "500ms", "5m", "2h"; false: it is none. At most a year. */
bool placement_parse_duration(struct slice text, uint64_t *ret_ms);

/* What counts where nothing is set: of this process's command line. */
struct placement_setting_defaults {
    uint64_t replace_after_ms;
    uint64_t merge_after_ms, balance_interval_ms; /* 0: as plan_settings_defaults says */
    uint32_t paused;                              /* as in struct plan_settings */
};

/* "all", "none", or names of schedulers, comma-separated. */
bool placement_parse_schedulers(struct slice text, uint32_t *ret_paused);

void placement_settings_read(const struct placement_option_set *options,
                             const struct placement_setting_defaults *defaults,
                             struct placement_settings *ret_settings);
/* Whether ranges may be split at reserved keys. */
bool placement_settings_spreading(const struct placement_option_set *options);
/* Whether the setting may have the value; empty always may. NOT_FOUND: there is no such setting;
 * INVALID. `text` says what may be. */
enum status placement_settings_check(struct slice key, struct slice value,
                                     struct buf *text) MUST_CHECK;
/* Row `at` of the table. False: there is none. */
bool placement_settings_row(const struct placement_option_set *options, uint32_t at,
                            struct placement_setting_row *ret_row);

/* What a setting may be. */
void placement_settings_say(struct slice key, struct buf *text);
/* As placement_parse_schedulers reads it. */
void placement_schedulers_print(uint32_t paused, struct buf *out);

#endif
