/* The shared leases that a router has granted, and may still give to keys. Private to
 * router/expiring/. */
#ifndef FLOTILLA_ROUTER_EXPIRING_POOL_H
#define FLOTILLA_ROUTER_EXPIRING_POOL_H

#include "base/containers/list.h"
#include "router/expiring/expiring.h"

/* A write's use of one lease. */
struct router_lease_use {
    struct list_node link; /* while it waits for the grant */
    /* Called once. `failure` is NULL if the lease was granted. */
    void (*granted)(struct router_lease_use *use, const struct router_reply *failure);
    int64_t id;
};

/* What a key asks of its lease. */
struct router_lease_wish {
    struct slice user;
    uint64_t ttl_ms;
    uint64_t deadline_us; /* of its write */
};

/* The time to live of the leases for such a key. Keys for which it is the same can share one. */
uint64_t router_pool_lease_ttl_ms(uint64_t key_ttl_ms);
/* Sets `use->id` to a lease that ends no sooner than the key's ttl from now, and calls `granted`
 * by the deadline, possibly before this returns. */
void router_pool_take(struct router *router, const struct router_lease_wish *wish,
                      struct router_lease_use *use);
/* That lease, which was taken for such a wish, has turned out to be gone. */
void router_pool_forget(struct router *router, const struct router_lease_wish *wish, int64_t id);

#endif
