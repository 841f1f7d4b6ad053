/* One frame of `flotilla top`, as lines of text. */
#ifndef FLOTILLA_CMD_TOP_FRAME_H
#define FLOTILLA_CMD_TOP_FRAME_H

#include "base/json.h"

struct top_style {
    bool colour;
    uint32_t nodes_max; /* that are listed */
};

/* `figures` has answers of the console (docs/console.md) as overview, nodes, ranges and heat_map.
 * All but the first may be missing. */
void top_print_frame(const cJSON *figures, struct top_style style, struct buf *out);

#endif
