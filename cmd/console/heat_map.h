/* Columns of the history as a heat map: the keys that were used, in rows of equally many. A key
 * that is much hotter than the others has a row of its own. */
#ifndef FLOTILLA_CMD_CONSOLE_HEAT_MAP_H
#define FLOTILLA_CMD_CONSOLE_HEAT_MAP_H

#include "base/json.h"
#include "cmd/console/history.h"
#include "rpc/security/viewer.h"

#define CONSOLE_HEAT_ROWS_MIN 32u
#define CONSOLE_HEAT_ROWS_MAX 128u

struct console_heat_query {
    struct rpc_viewer viewer; /* keys that it does not see are left out */
    enum range_operation kind;
    struct slice first, last; /* keys, both included; `last` empty: to the end */
    uint32_t rows_max;
    uint64_t wall_offset_ms; /* makes Unix time of the history's */
};

/* Adds restricted, operations, rows, hottest and columns (docs/console.md). Sorts the keys of all
 * columns: 41,000 at most. */
void console_heat_map(const struct console_selection *selection,
                      const struct console_heat_query *query, cJSON *object);

#endif
