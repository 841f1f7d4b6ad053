/* What concerns all the lines of a write together. */
#include "router/coordinator/transaction.h"
#include "router/coordinator/wait/queue.h"

bool coordinator_sleep_begins(struct coordinator_client *client) {
    struct coordinator_sleep *sleep = &client->sleep;
    const bool was_parked = client->state == WRITE_PARKED;
    if (was_parked) coordinator_write_enter(client, WRITE_ROUTING);
    ASSERT_CMP(client->state, ==, WRITE_ROUTING);
    if (sleep->for_retry.line)
        coordinator_lock_join_lasting(client, sleep->for_retry.line->by_name.key);
    if (coordinator_sleep_is_due(client)) {
        coordinator_sleep_park(client, coordinator_sleep_end_us(sleep));
    } else if (was_parked && router_part_is_late_after_lock(router_call_part(client->call), 0)) {
        coordinator_client_stop_waiting(client); /* nobody must wait for its deadline */
        coordinator_sleep_park(client, UINT64_MAX);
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
