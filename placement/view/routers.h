/* The routers that matter to an upgrade, as their polls have told the leading member
 * (placement/router_poll.h). Volatile. A router that knows the newest version is not kept, so the
 * list is empty once an upgrade is over. */
#ifndef FLOTILLA_PLACEMENT_VIEW_ROUTERS_H
#define FLOTILLA_PLACEMENT_VIEW_ROUTERS_H

#include "base/control/features.h"
#include "placement/router_poll.h"

#define PLACEMENT_ROUTERS_MAX 1024U
#define PLACEMENT_ROUTER_TEXT_BYTES 128U /* a longer text is cut */
/* Every live router polls within this time, even if it has to find a new leader first. */
#define PLACEMENT_ROUTER_SILENCE_US 3000000U

struct placement_router {
    uint64_t heard_us;
    uint32_t newest_version, known_version; /* 0: it does not say */
    enum placement_router_kind kind;
    char connection[PLACEMENT_ROUTER_TEXT_BYTES], user[PLACEMENT_ROUTER_TEXT_BYTES];
    char address[PLACEMENT_ROUTER_TEXT_BYTES], program[PLACEMENT_ROUTER_TEXT_BYTES];
};

/* Zeroed, it is empty. */
struct placement_routers {
    struct placement_router *items; /* owned; in no order */
    uint32_t count, cap;
    uint64_t asked_us; /* a request to finalize has waited for polls since then; 0: none */
};

static inline bool placement_router_is_old(const struct placement_router *router) {
    return router->newest_version < CLUSTER_VERSION_NEWEST;
}

/* In a full list, an old router takes the place of one that is not, and any other is left out. */
void placement_routers_hear(struct placement_routers *routers, struct placement_caller caller,
                            struct placement_poll poll, uint64_t now_us);
void placement_routers_name(struct placement_routers *routers, struct slice connection,
                            const struct placement_router_role *role);
void placement_routers_forget_silent(struct placement_routers *routers, uint64_t now_us);
void placement_routers_done(struct placement_routers *routers);

#endif
