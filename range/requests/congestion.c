/* A node passes congestion signals from the router of a light tenant to those of heavy ones. They
 * are advice, so workers that race for the two words do no harm. */
#include "range/protocol/congestion.h"

#include <stdatomic.h>

#include "range/requests/internal.h"

static void tell(struct range_worker *worker, struct range_client *client,
                 const struct range_request *request, uint64_t signal) {
    const struct range_reply reply = {
        .call_id = request->call_id, .kind = RANGE_SIGNAL, .signal = signal};
    if (request->kind == RANGE_SIGNAL)
        range_client_reply(worker, client, &reply);
    else
        range_refuse(worker, client, signal, RANGE_REPLY_NO_RANGE);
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
    struct range_store *store = worker->store;
    bool is_get = request->kind != RANGE_SIGNAL;
    uint64_t signal = is_get ? request->call_id : request->signal;
    if (is_get && (request->range_id != RANGE_SIGNAL_RANGE_ID || !range_signal_is_packed(signal)))
        return false;
    signal = range_signal_pack(range_signal_unpack(signal)); /* it may be told as a call id */
    uint64_t kept = atomic_load(&store->signal);
    bool replaces = range_signal_replaces(range_signal_unpack(signal), range_signal_unpack(kept),
                                          signal_age_us(worker));
    if (replaces) {
        atomic_store(&store->signal, signal);
        atomic_store(&store->signal_us, worker->now_us);
    }
    if (!is_get && range_overload_node_waits_for_disk(worker))
        tell(worker, client, request, RANGE_SIGNAL_SLOW_DISK);
    else if (!replaces && range_is_congested(worker))
        tell(worker, client, request, kept);
    return true;
}
