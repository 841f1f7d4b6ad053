/* The cluster's load over the last day, as columns of time.
 *
 * A column counts operations by key and knows nothing of ranges. So splits and merges leave it
 * alone, and its size does not depend on the number of ranges. The older columns are, the wider:
 * each tier joins some columns of the one before.
 *
 *   tier  a column, when rounds take a second   reaches back
 *   0     1 s                                   2 min
 *   1     10 s                                  20 min
 *   2     1 min                                 2 h
 *   3     12 min                                24 h
 *
 * Times are milliseconds of the steady clock. A zeroed history is empty. Not thread-safe. */
#ifndef FLOTILLA_CONSOLE_HISTORY_H
#define FLOTILLA_CONSOLE_HISTORY_H

#include "base/json.h"
#include "base/telemetry/metrics.h"
#include "layers/console/node_history.h"
#include "placement/report/inspect.h"
#include "range/activity.h"
#include "rpc/security/viewer.h"

#define CONSOLE_TIERS 4u
#define CONSOLE_TIER_COLUMNS 128u
#define CONSOLE_COLUMN_KEYS_MAX 256u     /* of reads, and of writes */
#define CONSOLE_COLUMN_CONFLICTS_MAX 64u /* so all keys take 38 MB at most */
/* Those of one tier, and the newer ones that are not part of it yet. */
#define CONSOLE_SELECTED_MAX (CONSOLE_TIER_COLUMNS + 32u)

struct console_column {
    uint64_t begin_ms, end_ms;
    uint32_t nodes_missing; /* that told nothing; of a wide column, the most at one time */
    uint64_t told_ms;       /* of its time, that of which any node has told */
    double operations[RANGE_OPERATIONS];
    struct key_counts keys[RANGE_OPERATIONS]; /* owned; sorted once the column is in a history */
    uint64_t write_latency[METRIC_HISTOGRAM_BUCKETS];        /* at the leaders */
    uint64_t client_write_latency[METRIC_HISTOGRAM_BUCKETS]; /* rpc/grpc/server/timing.h */
    struct console_node_samples nodes; /* owned; joined once the column is in a history */
};

struct console_history {
    struct console_tier {
        uint64_t count;   /* columns ever; the ring has the newest */
        uint32_t pending; /* the newest ones, which the next tier does not have yet */
        struct console_column ring[CONSOLE_TIER_COLUMNS];
    } tiers[CONSOLE_TIERS];
};

struct console_period {
    uint64_t from_ms, to_ms;
};

struct console_selection {
    uint32_t count;
    const struct console_column *columns[CONSOLE_SELECTED_MAX]; /* the oldest first */
};

void console_column_done(struct console_column *column);
void console_history_done(struct console_history *history);
/* It must not begin before the last one ended. Leaves `column` zeroed. */
void console_history_add_take(struct console_history *history, struct console_column *column);
const struct console_column *console_history_newest(const struct console_history *history);
/* The narrowest columns that there are of the period, each moment in one of them at most. Borrowed
 * until the next column is added. */
void console_history_select(const struct console_history *history, struct console_period period,
                            struct console_selection *ret_selection);

/* In us, at most a quarter too high. UINT64_MAX: there were no writes. */
uint64_t console_latency_quantile(const uint64_t buckets[METRIC_HISTOGRAM_BUCKETS],
                                  double quantile);

/* labels.c: the prefix that each key counts under. It is the key's group, unless the key itself or
 * a longer prefix stands out from its siblings. */

/* `keys` are sorted. `ret_lens` gets the length of each one's label. */
void console_label_keys(const struct key_counts *keys, uint8_t *ret_lens);
/* Whether longer keys that begin with this label may count under it. */
bool console_label_is_prefix(struct slice label);

/* heat_map.c: columns of the history as a heat map: the keys that were used, in rows of equally
 * many. A key that is much hotter than the others has a row of its own. Unless the ranges are
 * many, no row crosses from one range into the next. */

#define CONSOLE_HEAT_ROWS_MIN 32u
#define CONSOLE_HEAT_ROWS_MAX 128u

struct console_heat_query {
    struct rpc_viewer viewer; /* keys that it does not see are left out */
    enum range_operation kind;
    struct slice first, last; /* keys, both included; `last` empty: to the end */
    uint32_t rows_max;
    uint64_t wall_offset_ms; /* makes Unix time of the history's */
    /* As placement_inspect_keys. */
    struct placement_whereabouts (*locate)(const void *ctx, struct slice key, bool is_prefix);
    const void *ctx;
};

/* Adds restricted, operations, rows, hottest and columns (docs/console/api.md). Sorts the
 * keys of all columns: 41,000 at most. */
void console_heat_map(const struct console_selection *selection,
                      const struct console_heat_query *query, cJSON *object);
/* Adds only restricted, operations, hottest and the times of the columns. */
void console_hottest_keys(const struct console_selection *selection,
                          const struct console_heat_query *query, cJSON *object);

#endif
