/* The node's own check of a user's request, whatever a router has checked before. */
#ifndef FLOTILLA_RANGE_AUTHORIZE_H
#define FLOTILLA_RANGE_AUTHORIZE_H

#include <pthread.h>

#include "range/store.h"

struct range_client;

struct range_authorizer {
    pthread_mutex_t lock;
    struct access_policy *policy; /* counted, under the lock; NULL: none is known yet */
};

void range_authorizer_init(struct range_authorizer *authorizer);
void range_authorizer_done(struct range_authorizer *authorizer);

/* By the newest policy. A read or write passes if neither it nor its session names a user. False:
 * it is answered. */
bool range_authorize(struct range_worker *worker, struct range_client *client,
                     const struct range_request *request);
/* A lock names keys of its whole transaction. So only those see it who may recover transactions. */
bool range_may_see_locks(struct range_worker *worker, const struct range_client *client);

#endif
