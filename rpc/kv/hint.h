/* A hint tells a client which node leads the range of its call (`Hint` in kv.proto). It is advice:
 * whichever server gets a call checks it, and forwards it if need be.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_KV_HINT_H
#define FLOTILLA_RPC_KV_HINT_H

#include "router/router.h"

/* The slices are borrowed. */
struct kv_hint {
    struct slice start, end; /* an empty end: to the last key */
    uint64_t cluster_id, node_id;
    struct slice address; /* that the node advertises for clients; empty: none */
};

/* The key whose leader should get the request; borrowed from it. False: the request is best served
 * where the client is connected already. */
bool kv_hint_key(const struct router_request *request, struct slice *ret_key);

#endif
