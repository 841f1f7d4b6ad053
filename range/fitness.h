/* What a node tells placement about its fitness, and what placement tells it about everybody's
 * (placement/plan/fitness.h judges). Any thread. */
#ifndef FLOTILLA_RANGE_FITNESS_H
#define FLOTILLA_RANGE_FITNESS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/control/service.h"
#include "range/protocol/unfit_nodes.h"

struct range_store;

#define RANGE_LINKS_MAX 32u     /* in a report; of more peers it has a sample */
#define RANGE_LINK_WINDOW_S 12u /* over which a link is judged */
/* A verdict that placement has not repeated for so long is forgotten. */
#define RANGE_VERDICT_US 30000000u

struct range_link {
    uint64_t node_id;
    /* Seconds of the window in which its beats paused for an election time-out, or were held up on
     * the way (node/fitness.c). One pause counts for two seconds at most, however long it is. */
    uint32_t late_s;
};

struct range_symptoms {
    bool full; /* the disk is down to its reserve (range_store_set_room) */
    uint32_t link_count;
    struct range_link links[RANGE_LINKS_MAX]; /* of the peers heard within the window */
    struct service_symptoms service;
};

void range_store_symptoms(struct range_store *store, struct range_symptoms *ret_symptoms);

/* Replaces the last verdict. range/peers/unfit.c says what follows. */
void range_store_set_verdict(struct range_store *store, const struct range_unfit_nodes *verdict);

#endif
