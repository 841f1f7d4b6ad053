/* The view of who waits for whose lock, as the nodes told it in the collector's last round. */
#ifndef FLOTILLA_CONSOLE_CONTENTION_H
#define FLOTILLA_CONSOLE_CONTENTION_H

#include "layers/console/collector.h"
#include "placement/report/inspect.h"
#include "rpc/node/blockers.h"

/* `blockers` is zeroed, and needs rpc_blockers_done. */
void console_find_blockers(const struct console_collector *collector,
                           const struct rpc_viewer *viewer, struct rpc_blockers *blockers);
/* Adds total, waiting, nodes_missing, blockers and waits (docs/console/api.md), the
 * longest wait first. */
void console_add_contention(const struct console_collector *collector,
                            const struct rpc_viewer *viewer, struct placement_page page,
                            cJSON *object);

#endif
