/* Messages for replicas that are about to be born here.
 *
 * The leader of a split's right half speaks to its followers as soon as its own half exists; theirs
 * may come into being some disk writes later. What it said is kept, the last message of each range,
 * and given to the replica once it is there: otherwise it would have to be said again, a heartbeat
 * later, and the new range would stand still for so long. A message that nobody is born for within
 * a heartbeat interval is answered as one for a replica that has to begin with a snapshot
 * (stray.c); one that is born later than that says so itself (create.c). */
#include "range/replica/internal.h"

#include "base/memory.h"
#include "range/formats/raft_frame.h"

struct early_message {
    struct idmap_node by_range;
    struct list_node link; /* early.oldest */
    uint64_t from_node, since_us;
    struct buf message;
    struct range_raft_envelope envelope; /* its message borrows from the one above */
};

static void forget(struct range_worker *worker, struct early_message *early) {
    (void)idmap_remove(&worker->early->by_range, early->by_range.id); /* it is `early` */
    list_remove(&early->link);
    buf_done(&early->message);
    memory_free(early);
}

static struct early_message *find(const struct range_worker *worker, uint64_t range_id) {
    struct idmap_node *node = idmap_get(&worker->early->by_range, range_id);
    return node ? CONTAINER_OF(node, struct early_message, by_range) : NULL;
}

bool range_early_keep(struct range_worker *worker, uint64_t from_node,
                      const struct range_raft_envelope *envelope) {
    struct early_message *early = find(worker, envelope->range_id);
    if (envelope->message.len > RANGE_EARLY_BYTES_MAX) return false;
    if (!early) {
        if (worker->early->by_range.count >= RANGE_EARLY_MESSAGES_MAX) return false;
        early = MEMORY_NEW(struct early_message);
        early->since_us = worker->now_us;
        list_init(&early->link);
        list_push_back(&worker->early->oldest, &early->link);
        idmap_put(&worker->early->by_range, &early->by_range, envelope->range_id);
    }
    /* An append brings the replica further than the heartbeat behind it. */
    bool beat = envelope->message.data[0] == RAFT_MSG_HEARTBEAT;
    if (beat && early->message.len > 0) return true;
    early->from_node = from_node;
    buf_assign(&early->message, envelope->message);
    early->envelope = *envelope;
    early->envelope.message = slice_from_buf(&early->message);
    return true;
}

const struct range_raft_envelope *range_early_find(const struct range_worker *worker,
                                                   uint64_t range_id, uint64_t *ret_from_node) {
    const struct early_message *early = find(worker, range_id);
    if (!early) return NULL;
    *ret_from_node = early->from_node;
    return &early->envelope;
}

void range_early_drop(struct range_worker *worker, uint64_t range_id) {
    forget(worker, find(worker, range_id));
}

void range_early_tick(struct range_worker *worker) {
    const struct range_store_config *config = &worker->store->config;
    uint64_t patience_us = config->heartbeat_ticks * config->tick_us;
    while (!list_empty(&worker->early->oldest)) {
        struct early_message *early =
            CONTAINER_OF(worker->early->oldest.next, struct early_message, link);
        if (worker->now_us < early->since_us + patience_us) return;
        range_stray_answer_unborn(worker, early->from_node, &early->envelope);
        forget(worker, early);
    }
}

void range_early_free(struct range_worker *worker) {
    while (!list_empty(&worker->early->oldest))
        forget(worker, CONTAINER_OF(worker->early->oldest.next, struct early_message, link));
    idmap_done(&worker->early->by_range);
}
