/* For the owner of a router who is about to stop driving it. Threads: the router's. */
#ifndef FLOTILLA_RANGE_ROUTER_LINGER_H
#define FLOTILLA_RANGE_ROUTER_LINGER_H

#include "range/router/router.h"

/* Begins the clean-up that waits for a later request to travel with; router_flush sends it.
 * True: no read, write or clean-up is under way, so no lock waits for this router. */
bool router_drain(struct router *router, uint64_t now_us);

#endif
