/* Placement does not look up a key that its asker may not know of, so the calls that wait for that
 * key's range are refused. */
#include "router/core/routes.h"

/* A refusal frees all parts of its call, and others of them may wait here too. */
void router_on_denied_key(struct router *router, struct slice key, struct slice text) {
    struct list_node denied;
    list_init(&denied);
    LIST_FOR_EACH_SAFE (link, &router->unrouted) {
        const struct router_lack lack =
            router_part_lack(CONTAINER_OF(link, struct router_part, link));
        if (lack.kind == ROUTER_LACKS_RANGE || !slice_equal(lack.key, key)) continue;
        list_remove(link);
        list_push_back(&denied, link);
    }
    while (!list_empty(&denied))
        router_part_refuse(CONTAINER_OF(denied.next, struct router_part, link), ROUTER_DENIED,
                           text);
}
