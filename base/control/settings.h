/* The settings of a cluster, which an operator changes while it runs. Placement replicates them as
 * text, and sends those for nodes as one list with every answer to a heartbeat.
 *
 * To add a setting, give it a row, and read its field: in placement from placement_settings_read or
 * the planner's view, on a node from range_store_settings. Then run `./dev reference`. */
#ifndef FLOTILLA_BASE_CONTROL_SETTINGS_H
#define FLOTILLA_BASE_CONTROL_SETTINGS_H

#include "base/control/features.h"

#define SETTING_LEVELS_MAX 4U
#define SETTING_YEAR_MS (UINT64_C(365) * 86400 * 1000)

/* What rows share with flags and with the code that treats a setting specially. */
#define SETTING_KEEP_LEAD "keep-lead"
#define SETTING_RANGE_SIZE "range-size"
#define SETTING_LARGE_POLICY "large-policy"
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
    X(balance_interval_ms, DURATION, "balance-interval", "4s", 0, SETTING_YEAR_MS,                \
      .help = "balancing sends a node at most one replica per this interval; 0s: no limit")       \
    X(follow_writers_after_ms, DURATION, "follow-writers-after", "30s", 0, SETTING_YEAR_MS,       \
      .help = "placement's lead moves to a member that was nearer to the writers this long; 0s: " \
              "never")                                                                            \
    X(keep_lead, COUNT, SETTING_KEEP_LEAD, "0", 0, UINT32_MAX,                                    \
      .help = "the member that keeps placement's lead, as `members transfer-leader` sets it; 0: " \
              "none")                                                                             \
    X(large_policy, SWITCH, SETTING_LARGE_POLICY, "off", 0, 1, .feature = FEATURE_POLICY_PARTS,   \
      .help = "let users and roles grow past 512 KiB; routers of 0.3.0 and older then refuse "    \
              "their users")                                                                      \
    X(leaders_after_ms, DURATION, "leaders-after", "30s", 0, SETTING_YEAR_MS,                     \
      .help = "a node gets no leaderships for this long after it starts, in case it stops again") \
    X(levels, LEVELS, "levels", "region,zone,rack,host", 0, SETTING_LEVELS_MAX,                   \
      .help = "labels that give a node's location, widest first; replicas are spread over them")  \
    X(merge_after_ms, DURATION, "merge-after", "10m", 1000, SETTING_YEAR_MS,                      \
      .help = "a range counts as cold after it has been nearly idle for this long")               \
    X(merge_bytes, BYTES, "merge-below", "20MiB", 0, UINT64_C(1) << 40,                           \
      .help = "merge two adjacent cold ranges that together are smaller than this; 0: never")     \
    X(moves_max, COUNT, "moves", "64", 1, 4096,                                                   \
      .help = "most replica moves at a time in the whole cluster")                                \
    X(node_moves_max, COUNT, "node-moves", "4", 1, 1024,                                          \
      .help = "most replica moves at a time to or from one node")                                 \
    X(operator_ms, DURATION, "operator-timeout", "10m", 1000, SETTING_YEAR_MS,                    \
      .help = "abandon an operator that takes longer than this")                                  \
    X(paused, SCHEDULERS, "paused", "none", .flag = "paused",                                     \
      .help = "schedulers that start no operators")                                               \
    X(range_bytes, BYTES, SETTING_RANGE_SIZE, "128MiB", 65536, UINT64_C(1) << 40,                 \
      .for_nodes = true, .feature = FEATURE_NODE_SETTINGS,                                        \
      .help = "ranges split at this size, except on nodes with --split-bytes; placement doubles " \
              "it, up to 512MiB, when the data exceeds 1,024 times this size")                    \
    X(replace_after_ms, DURATION, "replace-after", SETTING_REPLACE_AFTER_DEFAULT, 1000,           \
      SETTING_YEAR_MS, .flag = "replace-after",                                                   \
      .help = "replace the replicas of a node that has been silent for this long")                \
    X(request_window_ms, DURATION, "request-window", SETTING_REQUEST_WINDOW_S_DEFAULT "s",        \
      SETTING_REQUEST_WINDOW_MS_MIN, SETTING_REQUEST_WINDOW_MS_MAX, .flag = "request-window-s",   \
      .for_nodes = true, .feature = FEATURE_NODE_SETTINGS,                                        \
      .help = "how long request ids, idempotency keys and the ends of holds are remembered; a "   \
              "write that is retried later may be applied twice")                                 \
    X(retention_ms, LIFETIME, "retention", SETTING_RETENTION_S_DEFAULT "s",                       \
      SETTING_RETENTION_MS_MIN, SETTING_RETENTION_MS_MAX, .flag = "retention-s",                  \
      .for_nodes = true, .feature = FEATURE_NODE_SETTINGS,                                        \
      .help = "how long to keep versions after they are replaced or deleted; 0s: forever")        \
    X(spread_leases, SWITCH, SETTING_SPREAD_LEASES, "off", 0, 1, .for_nodes = true,               \
      .feature = FEATURE_SPREAD_LEASES,                                                           \
      .help = "split the rows of leases and holds; programs of 0.2.0 can then neither use nor "   \
              "back them up")                                                                     \
    X(transfers_max, COUNT, "transfers", "64", 1, 4096, .help = "most leader transfers at a time")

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
    const char *flag;     /* that takes the default's place in the process that reads it; or NULL */
    bool for_nodes;       /* otherwise only placement reads it */
    enum feature feature; /* that the cluster needs before it can be set */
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
