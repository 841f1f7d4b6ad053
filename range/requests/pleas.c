/* A node passes pleas (range/protocol/plea.h) from the router of a light party to those of heavy
 * ones. They are advice, so workers that race for the two words do no harm. */
#include <stdatomic.h>

#include "range/protocol/plea.h"
#include "range/requests/internal.h"

static uint64_t plea_age_us(const struct range_worker *worker) {
    uint64_t heard_us = atomic_load(&worker->store->plea_us);
    return worker->now_us > heard_us ? worker->now_us - heard_us : 0;
}

bool range_pleas_are_fresh(const struct range_worker *worker) {
    return atomic_load(&worker->store->plea) != 0 && plea_age_us(worker) < RANGE_PLEA_FRESH_US;
}

bool range_pleas_take(struct range_worker *worker, struct range_client *client,
                      const struct range_request *request) {
    struct range_store *store = worker->store;
    if (request->range_id != RANGE_PLEA_RANGE_ID || !range_plea_is_packed(request->call_id))
        return false;
    uint64_t kept = atomic_load(&store->plea);
    if (range_plea_replaces(range_plea_unpack(request->call_id), range_plea_unpack(kept),
                            plea_age_us(worker))) {
        atomic_store(&store->plea, request->call_id);
        atomic_store(&store->plea_us, worker->now_us);
    } else if (range_pleas_are_fresh(worker)) {
        range_refuse(worker, client, atomic_load(&store->plea), RANGE_REPLY_NO_RANGE);
    }
    return true;
}
