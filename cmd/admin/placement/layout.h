/* Reads the parts of a layout (placement/report/weakening.h) from placement, with questions that
 * every release answers. The layout borrows from `arena`. False: the asker's text says why. */
#ifndef FLOTILLA_CMD_ADMIN_PLACEMENT_LAYOUT_H
#define FLOTILLA_CMD_ADMIN_PLACEMENT_LAYOUT_H

#include "cmd/admin/admin_ask.h"
#include "placement/report/weakening.h"

/* The rules and the levels. */
bool admin_layout_read_rules(struct admin_asker *asker, struct arena *arena,
                             struct placement_layout *layout) MUST_CHECK;
bool admin_layout_read_labels(struct admin_asker *asker, struct arena *arena,
                              struct placement_layout *layout) MUST_CHECK;
bool admin_layout_read_factor(struct admin_asker *asker,
                              struct placement_layout *layout) MUST_CHECK;

/* The bytes of a member that json_add_escaped has written. */
struct slice admin_unescaped(struct arena *arena, const cJSON *object, const char *name);

#endif
