/* Every entry point of the router runs between these two. Private to router/ itself. */
#ifndef FLOTILLA_ROUTER_ENTRY_H
#define FLOTILLA_ROUTER_ENTRY_H

#include "router/router.h"

/* Sets the time. False: a client's callback has called, from inside another entry point. */
bool router_enter(struct router *router, uint64_t now_us);
/* The outermost entry point dispatches what is ready, and fires the timers that are due. */
void router_leave(struct router *router, bool outermost);

#endif
