/* The view of who waits for whose lock, as the nodes told it in the collector's last round. */
#ifndef FLOTILLA_CONSOLE_CONTENTION_H
#define FLOTILLA_CONSOLE_CONTENTION_H

#include "console/collector.h"
#include "placement/report/inspect.h"

/* Adds total, waiting, nodes_missing and waits (docs/reference/console-api.md), the longest wait
 * first. */
void console_add_contention(const struct console_collector *collector,
                            const struct rpc_viewer *viewer, struct placement_page page,
                            cJSON *object);

#endif
