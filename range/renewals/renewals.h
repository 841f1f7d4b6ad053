/* A leader's notes of the leases that it has renewed without a write
 * (range/protocol/renew_message.h). */
#ifndef FLOTILLA_RANGE_RENEWALS_H
#define FLOTILLA_RANGE_RENEWALS_H

#include "range/core/core.h"

struct range_client;

/* Answers a RENEW that may be served as a linearizable read. Returns the steps that it took. */
uint64_t range_renewals_serve(struct range_replica *replica, struct range_client *client,
                              const struct range_request *request);

/* The key has got a version, or has gained or lost a lock. */
void range_renewals_key_changed(struct range_replica *replica, struct slice key);

/* Routers derive a lease's time left from the version of its timer. So in a dated reply without
 * meta, a marked timer gets the time of its last renewal as its version. `keys` are those of a GET,
 * and NULL for a SCAN. `replica` is NULL if it has left the worker. A restore counts as a renewal.
 */
void range_renewals_show(struct range_worker *worker, const struct range_replica *replica,
                         const struct slice *keys, struct range_reply *reply);

/* The replica has begun to lead, or has gained keys: others may have renewed leases until now. */
void range_renewals_begin(struct range_replica *replica);
void range_renewals_forget(struct range_replica *replica);

#endif
