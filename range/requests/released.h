/* What routers of release 0.2.0 get from ranges that have a reserved key as a bound.
 *
 * They cannot decode such a bound. So they are told nothing of a range that begins at one, and the
 * range that ends at the first one is shown to them without an end. A range keeps its start for
 * life, so it never passes from one kind to the other. Placement shows them the same map
 * (placement/service/released_map.c).
 *
 * They therefore ask the last range that they see for rows that it does not have. It must refuse,
 * since "absent" or a short scan would be a wrong answer. */
#ifndef FLOTILLA_RANGE_REQUESTS_RELEASED_H
#define FLOTILLA_RANGE_REQUESTS_RELEASED_H

#include "range/requests/requests.h"

/* False: the request comes from such a router, reaches beyond what it can see, and is refused. It
 * uses the worker's arena. */
bool range_released_check(const struct range_replica *replica, struct range_client *client,
                          const struct range_request *request);

/* The memory of a reply that is rewritten. It borrows from the original. */
struct range_released_reply {
    struct range_reply reply;
    struct range_descriptor descriptor, sibling;
};

/* The reply as the session may see it: `reply` itself, or one in `storage`. */
const struct range_reply *range_released_show(const struct range_session *session,
                                              const struct range_reply *reply,
                                              struct range_released_reply *storage);

#endif
