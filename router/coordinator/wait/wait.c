/* What concerns all the queues of a write together. */
#include "router/coordinator/internal.h"
#include "router/coordinator/wait/queue.h"

bool coordinator_wait_parks(struct coordinator_client *client) {
    struct coordinator_wait *wait = &client->wait;
    const bool was_parked = client->state == WRITE_PARKED;
    if (was_parked) coordinator_write_enter(client, WRITE_ROUTING);
    ASSERT_CMP(client->state, ==, WRITE_ROUTING);
    if (wait->for_retry.queue)
        coordinator_lock_join_lasting(client, wait->for_retry.queue->by_name.key);
    if (coordinator_wait_is_due(client)) {
        coordinator_wait_park(client, coordinator_wait_end_us(wait));
    } else if (was_parked && router_part_is_late_after_lock(router_call_part(client->call), 0)) {
        coordinator_client_stop_waiting(client); /* nobody must wait for its deadline */
        coordinator_wait_park(client, UINT64_MAX);
    } else {
        coordinator_lock_leave(client);
    }
    return client->state == WRITE_PARKED;
}

void coordinator_client_stop_waiting(struct coordinator_client *client) {
    coordinator_key_leave(client);
    coordinator_claims_leave(client);
    coordinator_lock_leave(client);
    coordinator_retry_leave(client);
}
