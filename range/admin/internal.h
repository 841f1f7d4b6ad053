/* The state of admin/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_ADMIN_INTERNAL_H
#define FLOTILLA_RANGE_ADMIN_INTERNAL_H

#include "range/admin/admin.h"

/* ---- change.c ---- */

/* Of a replica. */
struct range_replica_changes {
    struct list_node requests; /* struct range_pending: in the log, asked for by clients */
    uint64_t index;            /* of the last one proposed by the present leadership; 0: none */
    uint64_t leave_retry_us;   /* joint: it should have been left by then */
};

/* ---- membership.c ---- */

#define RANGE_MEMBERSHIP_VERSION 1u

struct range_membership {
    uint64_t conf_version;
    uint32_t joining_count;
    struct {
        uint64_t replica_id, node_id;
    } joining[RANGE_REPLICAS_MAX];
};

void range_membership_encode(struct buf *out, const struct range_membership *membership);

/* The change that a request asks for. INVALID, with a text: it does not follow from the descriptor,
 * in which no change may be under way. The context of ret_change is the caller's to set. */
enum status range_membership_plan(const struct range_descriptor *descriptor,
                                  const struct range_replica_change *changes, uint32_t count,
                                  struct buf *text, struct raft_conf_change *ret_change,
                                  struct range_membership *ret_membership) MUST_CHECK;

/* Turns the descriptor into the one after the change. False, nothing changed: the change is none,
 * because it was made for another configuration or does not follow from this one; the same on every
 * replica. `membership` is NULL for leaving a joint configuration. */
bool range_membership_advance(struct range_descriptor *descriptor,
                              const struct raft_conf_change *change,
                              const struct range_membership *membership);

/* ---- orders.c ---- */

/* Of a replica. */
struct range_replica_orders {
    struct range_standing_order *standing; /* NULL: none */
};

/* Of a worker. */
struct range_worker_orders {
    struct list_node standing; /* struct range_standing_order */
};

/* Of a store: what its node is yet to tell placement. */
struct range_order_reports {
    pthread_mutex_t lock;
    uint32_t refusal_count;
    struct range_refusal refusals[RANGE_REFUSALS_MAX];
    _Atomic uint64_t ended; /* range_store_orders_ended */
};

#endif
