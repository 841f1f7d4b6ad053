/* What the queues of all kinds share (wait.h). Private to router/coordinator/wait/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_WAIT_QUEUE_H
#define FLOTILLA_ROUTER_COORDINATOR_WAIT_QUEUE_H

#include "router/coordinator/wait/wait.h"

#define WAIT_ARENA_BLOCK_BYTES 512U

/* Embedded in the queues of each kind. */
struct wait_queue {
    struct bytesmap_node by_name;
    struct bytesmap *table; /* NULL: it is closed, and newcomers form another queue */
    struct router_coordinator *coordinator;
    struct arena arena;
    struct list_node blocked, awake; /* places */
    uint32_t blocked_count, awake_count;
    /* ---- what will wake them (wait.h, invariant 3) ---- */
    bool is_asking; /* a request is under way */
    struct router_alarm alarm;
};

/* Pauses the write until that time, or until just after its deadline. */
void coordinator_wait_park(struct coordinator_client *client, uint64_t until_us);
uint64_t coordinator_wait_end_us(const struct coordinator_wait *wait);     /* 0: it is awake */
void coordinator_wait_look_again(const struct coordinator_client *client); /* if it is parked */
/* Its turn has come, so its back-off ends. */
void coordinator_wait_hurry(struct coordinator_client *client);

/* None of these sends or answers anything. */
void wait_queue_init(struct wait_queue *queue, struct router_coordinator *coordinator,
                     struct bytesmap *table, struct slice name);
void wait_queue_close(struct wait_queue *queue);
void wait_queue_done(struct wait_queue *queue); /* its writes wake, and are in it no more */
void wait_queue_wake_first(struct wait_queue *queue);
/* Wakes all, and ends their back-off: it is their turn. */
void wait_queue_hurry_all(struct wait_queue *queue);
/* Tells operators who waits. The claim borrows from the arena. */
void wait_queue_describe(const struct wait_queue *queue, struct arena *arena,
                         struct range_claim *claim);
void wait_place_take(struct wait_place *place, struct wait_queue *queue,
                     struct coordinator_client *client);
/* The queue may miss the write's turn, so the write tries again after a pause that grows. */
void wait_place_doubt(struct wait_place *place);
void wait_place_leave(struct wait_place *place); /* if it is in a queue */

static inline struct wait_place *wait_place_of(const struct list_node *link) {
    return CONTAINER_OF(link, struct wait_place, link);
}

#endif
