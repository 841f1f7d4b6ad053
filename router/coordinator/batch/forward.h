/* Writes that this router forwards to a batching proxy (proxy.c), which offer.h has chosen.
 *
 * Invariants:
 * 1. Only a write's first attempt is forwarded, after its admission. It keeps its permits here.
 * 2. It has a request id, whose outcome the proxy records. So this router may repeat it.
 * 3. It is `uncertain` from then on, unless it was never sent or the proxy has returned it.
 * 4. Only outcomes come from the proxy. Every failure that a client receives is this router's own.
 *
 * Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_FORWARD_H
#define FLOTILLA_ROUTER_COORDINATOR_FORWARD_H

#include "router/coordinator/batch/offer.h"

struct coordinator_client;

struct coordinator_forwards {
    struct router_offers offers;
    struct list_node queued, sent; /* writes */
    struct idmap by_id;            /* those that are sent */
    uint64_t decided_sent_us;      /* when the latest one was sent that a proxy has decided */
    struct buf frame;              /* scratch */
};

/* Of a write; zeroed at first. */
struct coordinator_forward {
    /* It is made once, before the first attempt. */
    enum {
        FORWARD_NEW,
        FORWARD_UNFIT, /* it can join no batch; with the two below it counts in the load */
        FORWARD_KEPT,
        FORWARD_CHOSEN,
    } choice;
    bool was_given_up; /* the proxy may still make it */
    struct list_node link;
    struct idmap_node by_id;
    struct router_alarm alarm; /* when the proxy counts as silent */
    uint64_t node_id, sent_us;
};

void coordinator_forwards_init(struct coordinator_forwards *forwards, struct router *router);
void coordinator_forwards_done(struct coordinator_forwards *forwards); /* no write is left */
/* Before each attempt. True: the write is forwarded, and is answered or becomes ready again. */
bool coordinator_forward(struct coordinator_client *client, const struct txn_command *command);
/* The call is over. Returns what its client receives, which may point to `storage`. */
struct router_reply coordinator_forward_end(struct coordinator_client *client,
                                            const struct router_reply *reply,
                                            struct txn_outcome *storage);

#endif
