/* The routers that have reported to this member. A router has no id, so its machine and its address
 * name it. Zeroed: none has reported. Not thread-safe. */
#ifndef FLOTILLA_CONSOLE_ROUTERS_H
#define FLOTILLA_CONSOLE_ROUTERS_H

#include "placement/report/inspect.h"
#include "rpc/placement/router_report.h"

#define CONSOLE_ROUTERS_MAX 1024u /* one more displaces the one that has been silent longest */
#define CONSOLE_ROUTER_SILENT_US 4000000u
#define CONSOLE_ROUTERS_FIND_LEADER_US 3000000U /* to notice a new leader, and report to it */
#define CONSOLE_ROUTER_FORGOTTEN_US 600000000u

struct console_routers {
    uint32_t count;
    struct console_router *by_name[CONSOLE_ROUTERS_MAX]; /* owned; sorted */
};

void console_routers_hear(struct console_routers *routers, const struct rpc_router_report *report,
                          uint64_t now_us);
/* Adds total and routers (docs/console/api.md). */
void console_add_routers(const struct console_routers *routers, struct placement_page page,
                         uint64_t now_us, cJSON *object);
void console_routers_done(struct console_routers *routers);

#endif
