/* What placement wants of a range: to be carried out by its leader, step by step, with the
 * functions that a person's requests use.
 *
 *   taken      by the replica that leads; a newer operator's takes the place of an older one's
 *   looked at  a few times a second: what is missing is proposed or begun, and looked at again
 *   reached    nothing is missing; it stays so, or is looked after, while the order is repeated
 *   refused    it cannot be done, or others have stood in its way for too long: placement is told
 *   dropped    the replica leads no more, or placement has not repeated the order for a while
 *
 * Nothing of it is kept on disk, and nothing but the range itself says how far it has come. */
#ifndef FLOTILLA_RANGE_ORDERS_H
#define FLOTILLA_RANGE_ORDERS_H

#include "base/containers/list.h"
#include "base/slice.h"
#include "range/store.h"
#include <pthread.h>
#include <stdatomic.h>

struct range_replica;
struct range_worker;
struct range_standing_order;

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

void range_orders_init(struct range_order_reports *reports);
void range_orders_done(struct range_order_reports *reports);

void range_orders_take(struct range_worker *worker, struct range_order order);
void range_orders_tick(struct range_worker *worker);
/* The replica goes to another worker, and its order with it. */
void range_orders_move(struct range_replica *replica, struct range_worker *to);
/* The replica takes part in nothing any more. */
void range_orders_forget(struct range_replica *replica);

#endif
