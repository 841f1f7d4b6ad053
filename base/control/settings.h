/* The settings of a cluster, which an operator changes while it runs. Placement replicates them as
 * text, and sends those for nodes as one list with every answer to a heartbeat.
 *
 * To add a setting, give it a row here and a help text in settings.c, and read its field: in
 * placement from placement_settings_read or the planner's view, on a node from
 * range_store_settings. Then run `./dev reference`. */
#ifndef FLOTILLA_BASE_CONTROL_SETTINGS_H
#define FLOTILLA_BASE_CONTROL_SETTINGS_H

#include "base/slice.h"
#include "base/status.h"

#define SETTING_LEVELS_MAX 4U
#define SETTING_YEAR_MS (UINT64_C(365) * 86400 * 1000)

/* What rows share with flags and with the code that treats a setting specially. */
#define SETTING_KEEP_LEAD "keep-lead"
#define SETTING_RANGE_SIZE "range-size"
#define SETTING_LARGE_POLICY "large-policy"
#define SETTING_LEDGER_BAR "ledger-bar"
#define SETTING_SAFEGUARDS "safeguards"
#define SETTING_SPREAD_LEASES "spread-leases"
#define SETTING_REPLACE_AFTER_DEFAULT "10m"
#define SETTING_RETENTION_S_DEFAULT "600"
#define SETTING_RETENTION_MS_MIN 600000U
#define SETTING_RETENTION_MS_MAX (100 * SETTING_YEAR_MS)
#define SETTING_REQUEST_WINDOW_S_DEFAULT "86400"
#define SETTING_REQUEST_WINDOW_MS_MIN 1200000U
#define SETTING_REQUEST_WINDOW_MS_MAX 86400000U

/* The field and its kind, and then the members of a struct setting_row. Ascending by name. */
#define SETTINGS(X)                                                                               \
    X(balance_interval_ms, DURATION, "balance-interval", "4s", 0, SETTING_YEAR_MS)                \
    X(follow_writers_after_ms, DURATION, "follow-writers-after", "30s", 0, SETTING_YEAR_MS)       \
    X(idle_lock_timeout_ms, LIFETIME, "idle-lock-timeout", "0s", 1000, 300000, .for_nodes = true) \
    X(keep_lead, COUNT, SETTING_KEEP_LEAD, "0", 0, UINT32_MAX)                                    \
    X(large_policy, SWITCH, SETTING_LARGE_POLICY, "off", 0, 1)                                    \
    X(leaders_after_ms, DURATION, "leaders-after", "30s", 0, SETTING_YEAR_MS)                     \
    X(ledger_bar, COUNT, SETTING_LEDGER_BAR, "0", 0, UINT32_MAX, .for_nodes = true)               \
    X(levels, LEVELS, "levels", "region,zone,rack,host", 0, SETTING_LEVELS_MAX)                   \
    X(merge_after_ms, DURATION, "merge-after", "10m", 1000, SETTING_YEAR_MS)                      \
    X(merge_bytes, BYTES, "merge-below", "20MiB", 0, UINT64_C(1) << 40)                           \
    X(moves_max, COUNT, "moves", "64", 1, 4096)                                                   \
    X(node_moves_max, COUNT, "node-moves", "4", 1, 1024)                                          \
    X(operator_ms, DURATION, "operator-timeout", "10m", 1000, SETTING_YEAR_MS)                    \
    X(paused, SCHEDULERS, "paused", "none", .flag = "paused")                                     \
    X(range_bytes, BYTES, SETTING_RANGE_SIZE, "128MiB", 65536, UINT64_C(1) << 40,                 \
      .for_nodes = true)                                                                          \
    X(replace_after_ms, DURATION, "replace-after", SETTING_REPLACE_AFTER_DEFAULT, 1000,           \
      SETTING_YEAR_MS, .flag = "replace-after")                                                   \
    X(request_window_ms, DURATION, "request-window", SETTING_REQUEST_WINDOW_S_DEFAULT "s",        \
      SETTING_REQUEST_WINDOW_MS_MIN, SETTING_REQUEST_WINDOW_MS_MAX, .flag = "request-window-s",   \
      .for_nodes = true)                                                                          \
    X(retention_ms, LIFETIME, "retention", SETTING_RETENTION_S_DEFAULT "s",                       \
      SETTING_RETENTION_MS_MIN, SETTING_RETENTION_MS_MAX, .flag = "retention-s",                  \
      .for_nodes = true)                                                                          \
    X(safeguards, SWITCH, SETTING_SAFEGUARDS, "on", 1, 1, .for_nodes = true)                      \
    X(spread_leases, SWITCH, SETTING_SPREAD_LEASES, "off", 0, 1, .for_nodes = true)               \
    X(transfers_max, COUNT, "transfers", "64", 1, 4096)

/* Each kind with the type of its field. */
enum setting_kind {
    SETTING_COUNT,
    SETTING_DURATION,
    SETTING_LIFETIME, /* a duration, or 0 for one without an end */
    SETTING_BYTES,
    SETTING_SWITCH,
    SETTING_LEVELS,     /* keys of labels; the field has their number */
    SETTING_SCHEDULERS, /* a bit for each enum plan_scheduler; only placement reads it */
};
#define SETTING_TYPE_COUNT uint32_t
#define SETTING_TYPE_DURATION uint64_t
#define SETTING_TYPE_LIFETIME uint64_t
#define SETTING_TYPE_BYTES uint64_t
#define SETTING_TYPE_SWITCH bool
#define SETTING_TYPE_LEVELS uint32_t
#define SETTING_TYPE_SCHEDULERS uint32_t

struct setting_row {
    enum setting_kind kind;
    const char *name;
    const char *fallback; /* the default, written like any value */
    uint64_t minimum, maximum;
    const char *help;
    const char *flag; /* that takes the default's place in the process that reads it; or NULL */
    bool for_nodes;   /* otherwise only placement reads it */
};

#define SETTING_FIELD(field, kind, ...) SETTING_TYPE_##kind field;
struct cluster_settings {
    SETTINGS(SETTING_FIELD)
};

/* NULL: there is no such row. */
const struct setting_row *setting_row(size_t index);
const struct setting_row *setting_named(struct slice name);
/* False: the text is not of the row's kind, or outside its bounds. */
bool setting_parse(const struct setting_row *setting, struct slice text, uint64_t *ret_value);

struct cluster_settings settings_defaults(void);
/* A name or a value that this program does not understand changes nothing. */
void settings_set(struct cluster_settings *settings, struct slice name, struct slice value);

/* list := (name, value: varint length ‖ text, each)* */
void settings_list_add(struct buf *list, struct slice name, struct slice value);
void settings_set_list(struct cluster_settings *settings, struct slice list);

#endif
