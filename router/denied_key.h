/* For a user's own router, whose map has only the keys that the user may list
 * (base/access/access_bounds.h). */
#ifndef FLOTILLA_ROUTER_DENIED_KEY_H
#define FLOTILLA_ROUTER_DENIED_KEY_H

#include "router/router.h"

/* Placement will not say which range has this key. The calls that wait for that end as DENIED. */
void router_deny_key(struct router *router, struct slice key, struct slice text, uint64_t now_us);

#endif
