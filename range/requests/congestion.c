/* A node passes congestion signals from the router of a light tenant to those of heavy ones. They
 * are advice, so workers that race for the two words do no harm. */
#include "range/protocol/congestion.h"

#include <stdatomic.h>

#include "range/requests/internal.h"

static void tell(struct range_worker *worker, struct range_client *client,
                 const struct range_request *request, uint64_t signal) {
    const struct range_reply reply = {
        .call_id = request->call_id, .kind = RANGE_SIGNAL, .signal = signal};
    range_client_reply(worker, client, &reply);
}

static uint64_t signal_age_us(const struct range_worker *worker) {
    uint64_t heard_us = atomic_load(&worker->store->signal_us);
    return worker->now_us > heard_us ? worker->now_us - heard_us : 0;
}

bool range_is_congested(const struct range_worker *worker) {
    return atomic_load(&worker->store->signal) != 0 &&
           signal_age_us(worker) < RANGE_SIGNAL_FRESH_US;
}

bool range_congestion_take(struct range_worker *worker, struct range_client *client,
                           const struct range_request *request) {
    if (request->kind != RANGE_SIGNAL) return false;
    struct range_store *store = worker->store;
    uint64_t signal = range_signal_pack(range_signal_unpack(request->signal)); /* sets the mark */
    uint64_t kept = atomic_load(&store->signal);
    bool replaces = range_signal_replaces(range_signal_unpack(signal), range_signal_unpack(kept),
                                          signal_age_us(worker));
    if (replaces) {
        atomic_store(&store->signal, signal);
        atomic_store(&store->signal_us, worker->now_us);
    }
    if (range_overload_node_waits_for_disk(worker))
        tell(worker, client, request, RANGE_SIGNAL_SLOW_DISK);
    else if (!replaces && range_is_congested(worker))
        tell(worker, client, request, kept);
    return true;
}
