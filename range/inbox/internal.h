/* The state of inbox/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_INBOX_INTERNAL_H
#define FLOTILLA_RANGE_INBOX_INTERNAL_H

#include "range/inbox/inbox.h"

/* ---- inbox.c ---- */

#define RANGE_LANE_NODES MAILBOX_FIRST    /* of other nodes, and of this one's own parts */
#define RANGE_LANE_CLIENTS MAILBOX_SECOND /* RANGE_ITEM_REQUESTS */

static inline struct range_item *range_item_of(struct mailbox_item *link) {
    return (struct range_item *)(void *)((char *)link - offsetof(struct range_item, link));
}

/* ---- background.c ---- */

/* Of a store: the jobs that wait, in the order in which they came. */
struct range_background {
    pthread_mutex_t lock; /* of all below */
    pthread_cond_t changed;
    struct list_node jobs;
    bool stopped;
};

void range_background_stop(struct range_background *background);

#endif
