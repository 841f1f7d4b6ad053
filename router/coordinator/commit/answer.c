/* What the end of an attempt means for its client: an answer, a failure, or another attempt. */
#include <inttypes.h>

#include "router/coordinator/batch/batch.h"
#include "router/coordinator/commit/commit.h"
#include "router/metrics.h"

void coordinator_client_detach(struct coordinator_client *client) {
    ASSERT_CMP(client->state, ==, WRITE_COMMITTING);
    coordinator_heartbeat_stop(client->transaction);
    client->transaction->client = NULL;
    client->transaction = NULL;
    coordinator_member_leave(client);
    router_admit_release(client->call);
}

void coordinator_client_prewritten(const struct participant *participant,
                                   const struct router_call *prewrite,
                                   const struct router_reply *reply) {
    const struct router_transaction *transaction = participant->transaction;
    struct router_coordinator *coordinator = transaction->coordinator;
    if (reply->code == ROUTER_OK) {
        router_admit_hear(prewrite, reply->outcome->result,
                          transaction->batch ? transaction->participant_count : 0);
        coordinator->batch_queues.node_queue_us =
            router_admit_queue_us(coordinator->router, prewrite->last_node_id);
    }
    if (transaction->client)
        router_admit_return(transaction->client->call, prewrite->last_range_id);
    for (uint32_t i = 0; transaction->batch && i < participant->share_count; i++) {
        struct coordinator_client *client =
            transaction->batch->clients[participant->shares[i].member];
        if (client) router_admit_return(client->call, prewrite->last_range_id);
    }
}

void coordinator_client_abandon(struct router_transaction *transaction) {
    struct coordinator_client *client = transaction->client;
    coordinator_heartbeat_stop(transaction);
    if (transaction->batch) coordinator_batch_abandon(transaction);
    if (!client) return;
    coordinator_client_detach(client);
    coordinator_write_enter(client, WRITE_IN_DOUBT);
    coordinator_client_stop_waiting(client);
}

/* The write is over: the next in line may go. Returns the call, for the caller to end. */
static struct router_call *dismiss(struct coordinator_client *client) {
    coordinator_client_detach(client);
    coordinator_write_enter(client, WRITE_ROUTING);
    coordinator_key_leave(client);
    return client->call;
}

void coordinator_client_answer(struct router_transaction *transaction) {
    struct coordinator_client *client = transaction->client;
    if (transaction->batch) coordinator_batch_answer(transaction);
    if (!client) return;
    if (transaction->outcome) {
        router_call_part(client->call)->uncertain = client->was_uncertain;
        router_call_answer(dismiss(client), transaction->outcome);
    } else if (transaction->commit_ts > 0 && !client->call->has_request_id) {
        router_call_abandon(dismiss(client),
                            SLICE_LITERAL("the write was done, and its results were lost"));
    }
}

/* The write fails if a stalled range is still silent. A withdrawn question is no reason to. */
static void blame_stalled_range(struct router_transaction *transaction) {
    const struct participant *stalled = NULL;
    for (uint32_t i = 0; i < transaction->participant_count && !stalled; i++)
        if (transaction->participants[i].stalled) stalled = &transaction->participants[i];
    if (!stalled) transaction->failed = ROUTER_OK;
    if (!stalled || transaction->failed != ROUTER_OK) return;
    const struct route *route = coordinator_route(stalled);
    transaction->failed = ROUTER_UNAVAILABLE;
    if (route)
        buf_printf(&transaction->why, "range %" PRIu64, route->descriptor.range_id);
    else
        buf_printf(&transaction->why, "a range");
    buf_printf(&transaction->why, " does not answer (see `flotilla admin status`)");
}

/* After a commit whose results were lost, the next attempt finds them in the request's record. */
void coordinator_client_give_back(struct router_transaction *transaction) {
    struct coordinator_client *client = transaction->client;
    if (transaction->batch) coordinator_batch_give_back(transaction);
    if (!client) return;
    struct router_part *part = router_call_part(client->call);
    part->uncertain = client->was_uncertain || transaction->commit_ts > 0;
    if (transaction->state == COORDINATOR_AWAITING_RANGE) blame_stalled_range(transaction);
    if (transaction->failed != ROUTER_OK && !part->uncertain) {
        /* The first prewrite to run out of time may have been one at a healthy range. */
        if (transaction->failed == ROUTER_TIMEOUT || transaction->failed == ROUTER_UNAVAILABLE)
            (void)client->call->router->blame(client->call,
                                              &transaction->why); /* else the text stays */
        client->call->retry_after_us = ROUTER_RETRY_AFTER_US;
        router_call_fail(dismiss(client), transaction->failed, slice_from_buf(&transaction->why));
        return;
    }
    coordinator_client_detach(client);
    coordinator_write_enter(client, WRITE_ROUTING);
    metric_add(&metric_router_transactions_retried_total, 1);
    router_part_back_off(part);
    coordinator_claims_join(client);
}
