/* Requests that meet a key which is overdue, as after an election or when many keys are due at
 * once. Such a key is named by the range's next command. The request keeps nothing but its call id
 * here, and its router sends it again when that command has ended. */
#include "range/expiring/internal.h"

#include "base/memory.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

#define WAITERS_MAX 16384U /* of a range */

static bool is_overdue(const struct range_row *row, uint64_t now_ms) {
    return row->meta.deadline_ms > 0 && row->meta.deadline_ms + TXN_OVERDUE_MS <= now_ms;
}

/* What expires while a slow read is under way does not count, or that read would never end. */
bool range_overdue_is_shown(const struct range_store *store, const struct range_reply *reply) {
    if (reply->present_us == 0) return false;
    const uint64_t now_ms = range_time_least_ms(store, reply->present_us);
    for (uint32_t i = 0; i < reply->row_count; i++)
        if (is_overdue(&reply->rows[i], now_ms)) return true;
    return reply->first_to_expire && is_overdue(reply->first_to_expire, now_ms);
}

static void wait_for_command(struct range_replica *replica, struct range_session *session,
                             uint64_t call_id) {
    struct range_replica_expiring *own = replica->expiring;
    struct range_worker *worker = replica->worker;
    struct range_client *client = range_client_get(worker, session);
    metric_add(&metric_range_overdue_waits_total, 1);
    if (own->waiter_count == WAITERS_MAX) {
        range_refuse(worker, client, call_id, RANGE_REPLY_BUSY);
        range_client_put(worker, client);
        return;
    }
    MEMORY_RESERVE(own->waiters, own->waiter_cap, own->waiter_count + 1);
    own->waiters[own->waiter_count++] = (struct range_overdue_waiter){client, call_id};
    if (own->command) return;
    list_remove(&own->in_due);
    list_insert_before(worker->expiring->due.next, &own->in_due);
}

static bool can_commit(const struct range_replica *replica) {
    struct buf why = {0};
    const bool is_late = range_propose_oracle_late(replica->worker, &why);
    buf_done(&why);
    return !is_late && !replica->expiring->is_stuck;
}

/* ---- reads ---- */

/* True: the key can go. One that a split has taken away is for its new range to judge. */
static bool hasten(struct range_replica *replica, struct slice key, const struct range_row *row,
                   uint64_t now_ms) {
    if (!is_overdue(row, now_ms)) return false;
    if (!range_descriptor_contains(&replica->descriptor, key)) return true;
    if (range_expiring_is_held(replica, key, row->meta.deadline_ms)) return false;
    range_index_hasten(replica,
                       &(struct range_deadline){key, row->meta.deadline_ms, row->value.len});
    return true;
}

static bool hasten_all(struct range_replica *replica, const struct slice *keys,
                       const struct range_reply *reply) {
    const struct range_row *first = reply->first_to_expire;
    const uint64_t now_ms = range_time_least_ms(replica->worker->store, reply->present_us);
    bool any = first && hasten(replica, first->key, first, now_ms);
    for (uint32_t i = 0; i < reply->row_count; i++)
        any |= hasten(replica, keys ? keys[i] : reply->rows[i].key, &reply->rows[i], now_ms);
    return any;
}

void range_overdue_reply(struct range_worker *worker, struct range_replica *replica,
                         struct range_session *session, const struct slice *keys,
                         const struct range_reply *reply) {
    const bool is_late =
        range_overdue_is_shown(worker->store, reply) && range_expires_keys(worker->store);
    const bool leads = replica && replica->leads;
    if (is_late && leads && can_commit(replica) && hasten_all(replica, keys, reply)) {
        wait_for_command(replica, session, reply->call_id);
        return;
    }
    struct range_client *client = range_client_get(worker, session);
    if (is_late && !leads)
        range_refuse(worker, client, reply->call_id, RANGE_REPLY_AGAIN);
    else
        range_client_reply(worker, client, reply);
    range_client_put(worker, client);
}

/* ---- writes ---- */

void range_overdue_hold_command(struct range_pending *pending, struct slice detail) {
    struct range_replica *replica = pending->replica;
    if (!replica->leads) {
        range_pending_refuse(pending, RANGE_REPLY_NOT_LEADER);
        return;
    }
    for (struct decoder in = decoder_make(detail); decoder_left(&in) > 0;) {
        struct range_deadline met = {.key = decode_bytes(&in)};
        met.deadline_ms = decode_varint(&in);
        ASSERT(!in.failed); /* it was encoded here */
        range_index_hasten(replica, &met);
    }
    range_index_schedule(replica);
    if (replica->expiring->is_stuck || !range_expires_keys(replica->worker->store)) {
        range_pending_refuse(pending, RANGE_REPLY_BUSY);
        return;
    }
    wait_for_command(replica, pending->client->session, pending->call_id);
    range_pending_free(pending);
}
