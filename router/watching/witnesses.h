/* A round that asks the nodes which also hold the other replicas needs no probes, and so saves a
 * round trip. Each worker that it asks *witnesses* the terms of its replicas, and each leader
 * *claims* the round's timestamp. The router then applies rule C3 of range/read/closing.c itself.
 *
 * The round's timestamp must have been issued before its requests leave. The round's questions are
 * its *places*, numbered from 0, and its nodes are numbered likewise. */
#ifndef FLOTILLA_ROUTER_WITNESSES_H
#define FLOTILLA_ROUTER_WITNESSES_H

#include "range/protocol/close_message.h"

#define ROUTER_WITNESS_NODES_MAX 3u

struct witnessed_place {
    struct range_close_standing claim; /* the leader's; its term is 0 if no claim is open */
    struct range_close_standing seen[ROUTER_WITNESS_NODES_MAX];
};

/* Takes in a reply from `node` to the questions from place `first` on. The reply has a standing for
 * each of the places. */
void router_witnesses_hear(struct witnessed_place *places, uint32_t node, uint32_t first,
                           const struct range_close_reply *reply);
/* True once for a claim, when a majority of its voters has been seen in no higher term. */
bool router_witnesses_settle(struct witnessed_place *place);

#endif
