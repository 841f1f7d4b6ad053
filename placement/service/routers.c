/* Hearing which routers there are (placement/router_poll.h). */
#include "placement/router_poll.h"

#include "placement/driver.h"

void placement_driver_hear_poll(struct placement_driver *driver, struct placement_caller caller,
                                const struct placement_ranges_query *query) {
    const struct placement_poll poll = placement_poll_of(query);
    /* Only a node needs no addresses, and an old one is known from its registration. */
    if (query->without_nodes && poll.newest_version == 0) return;
    placement_routers_hear(&driver->view.routers, caller, poll, driver->now_us);
}

void placement_driver_name_router(struct placement_driver *driver, struct slice connection,
                                  const struct placement_router_role *role) {
    placement_routers_name(&driver->view.routers, connection, role);
}

/* Any router may take a hold for a long scan. Only a job moves one that is its own. */
void placement_driver_name_job(struct placement_driver *driver, struct slice connection,
                               const struct control_request *request) {
    struct placement_router_role role = {.kind = PLACEMENT_ROUTER_OF_STANDBY};
    if (request->op != CONTROL_FOLLOW) {
        if (request->op != CONTROL_MOVE) return;
        const struct history_hold *hold =
            placement_history_find(&driver->state.history, request->hold.name);
        if (!hold || history_hold_is_of_scan(hold)) return;
        role.kind =
            hold->kind == HISTORY_HOLD_FEED ? PLACEMENT_ROUTER_OF_FEED : PLACEMENT_ROUTER_OF_BACKUP;
        role.program = hold->name;
    }
    placement_routers_name(&driver->view.routers, connection, &role);
}
