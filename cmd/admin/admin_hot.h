/* What `flotilla admin hot` adds to its list of ranges: the hottest keys, as `flotilla top` has
 * them from the console's heat map. The loop's thread, outside of a turn.
 *
 * JSON: keys: {problem (null: none; else the rest is absent), ms (that the figures cover),
 *              nodes_missing (the most at one time), restricted (to keys that the caller may read),
 *              writes, reads: [{key, tuple, rest (without its keys that count apart), count, per_s,
 *              share, range and ranges (that hold a part of this prefix), leader_node (0: unknown),
 *              leader_name (or null), isolated}]} */
#ifndef FLOTILLA_CMD_ADMIN_HOT_H
#define FLOTILLA_CMD_ADMIN_HOT_H

#include "cmd/top/asker.h"

/* Selects keys by their range. NULL selects all. */
struct admin_hot_filter {
    bool (*wants)(const void *ctx, uint64_t range_id);
    const void *ctx;
};

/* Each asks placement. If that fails, the answer says why. */
void admin_hot_print_keys(struct top_asker *asker, struct admin_hot_filter filter, struct buf *out);
void admin_hot_add_keys(struct top_asker *asker, struct admin_hot_filter filter, cJSON *parent);
/* For `admin contention`: the keys with the most conflicts, in both forms. The JSON is conflicts:
 * {problem, ms, nodes_missing, restricted, keys}, as above. There is no text without conflicts. */
void admin_hot_report_conflicts(struct top_asker *asker, struct buf *out, cJSON *parent);

#endif
