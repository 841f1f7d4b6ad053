/* What the console shares with `flotilla admin contention`. */
#ifndef FLOTILLA_CMD_ADMIN_ADMIN_CONTENTION_H
#define FLOTILLA_CMD_ADMIN_ADMIN_CONTENTION_H

#include "base/json.h"
#include "range/contention.h"

/* Adds one object to the array `waits`. The caller has redacted the wait. */
void admin_contention_add_json(uint64_t node_id, const struct range_contention *wait, cJSON *waits);

#endif
