/* Batch queues: where writes that span ranges wait for each other, to go as a batch (batch.h).
 *
 * Writes of one user and priority share a queue if they overwrite no hot key, or if their most
 * contended key is the same. Most reserved keys do not count. While a queue is not contended, its
 * writes commit unbatched and at once. In a contended one, those that come while a batch is under
 * way form the next.
 *
 * Waiting saves work and decides nothing. Each waiting write is a call, which bounds their number.
 * Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_BATCH_QUEUE_H
#define FLOTILLA_ROUTER_COORDINATOR_BATCH_QUEUE_H

#include "router/coordinator/batch/unbatched.h"
#include "router/coordinator/batch/width.h"
#include "router/coordinator/wait/wait.h"
#include "router/core/core.h"

struct router_batch_queues {
    struct router *router;
    const struct coordinator_wait_queues *turns; /* of unbatched writes (wait/keys.c) */
    struct bytesmap by_name;
    struct list_node due;        /* queues whose next batch begins at the next flush */
    uint64_t closed_until_us;    /* a range has refused a batch as invalid */
    uint64_t contended_until_us; /* the latest of any queue */
    uint64_t node_queue_us;      /* that prewrites have lately spent in a node's queue */
    uint32_t waiting;            /* in all queues */
    struct buf name;             /* scratch */
    struct router_key_heat heat;
    struct router_width width;
    uint64_t members; /* of all its batches so far */
};

/* It lives while it has writes, or is contended. */
struct router_batch_queue {
    struct bytesmap_node by_name;
    struct list_node in_due;
    struct router_batch_queues *queues;
    struct router_alarm alarm;
    struct slice key; /* for which its writes contend; empty: they overwrite no hot one */
    bool is_sequence; /* it has the first attempts of one sequence (router_request), and no key */
    struct list_node places;  /* of the writes that wait */
    uint32_t writes, waiting; /* all of them; those in the queue */
    /* Only the newest flush is waited for, so one that is stuck holds the queue up once. */
    uint64_t flush, flushed_us;
    uint32_t under_way;
    uint32_t room;    /* the members with which its last batch would have been full */
    bool left_behind; /* it had no room for the ranges of the writes that wait */
    bool sparse;      /* its last batch had more ranges than members; set by that batch */
    /* The next flush is put off until then, or until so many writes wait. */
    uint64_t held_until_us;
    uint32_t expected;
    uint64_t contended_until_us;
    uint64_t proxies_until;  /* the first flush after those with forwarded writes */
    uint8_t priority;        /* of its writes, as in their ages */
    uint64_t mixed_until_us; /* one of another priority has wanted its key */
    uint8_t name[];
};

/* Of a write; zeroed at first. */
struct router_batch_queue_place {
    struct router_batch_queue *queue; /* NULL: it is in none */
    struct list_node in_queue;
    bool waits;
    uint64_t flush; /* with which it is under way; 0: none */
};

void router_batch_queues_init(struct router_batch_queues *queues, struct router *router,
                              const struct coordinator_wait_queues *turns);
void router_batch_queues_done(struct router_batch_queues *queues); /* no write is left */
/* Whether a member's operation makes its batch wait for the key. A put of an absent key does not.
 */
bool router_batch_queue_takes_turns(const struct txn_command *command, const struct txn_op *op);
/* A guess, before a new write is routed, whether it will wait in a queue. */
bool router_batch_queues_may_take(const struct router_batch_queues *queues,
                                  const struct txn_command *command);
/* NO_CAUSE: the write waits. Else it commits unbatched now, and leaves after that attempt. */
enum router_unbatched_cause router_batch_queue_enter(struct router_batch_queues *queues,
                                                     struct router_batch_queue_place *place,
                                                     const struct router_call *call,
                                                     const struct txn_command *command);
/* Likewise for a forwarded write. It is one of many, so it always waits. False: it cannot. */
bool router_batch_queue_enter_forwarded(struct router_batch_queues *queues,
                                        struct router_batch_queue_place *place,
                                        const struct router_call *call,
                                        const struct txn_command *command);
/* The write waits for the next flush, in the queue of its sequence. False: it cannot be a member.
 */
bool router_batch_queue_enter_sequence(struct router_batch_queues *queues,
                                       struct router_batch_queue_place *place,
                                       const struct router_call *call,
                                       const struct txn_command *command, uint64_t sequence);
/* Whether writes of that sequence wait there. */
bool router_batch_queues_have_sequence(struct router_batch_queues *queues,
                                       const struct router_call *call, uint64_t sequence);
/* For a new write of one range: the queue in which it would wait if it spanned ranges, provided
 * that batches take turns at its key. With only escrow adds and inserts: provided that the next
 * batch is flushed within DELAY_ESCROW_JOIN_US. Else NULL. */
struct router_batch_queue *router_batch_queues_find_flushing(struct router_batch_queues *queues,
                                                             struct router_call *call);
void router_batch_queue_join(struct router_batch_queue *queue,
                             struct router_batch_queue_place *place);
void router_batch_queue_leave(struct router_batch_queue_place *place); /* if it is in one */
/* Its batch has left it out, so nobody waits for it. */
void router_batch_queue_settle(struct router_batch_queue_place *place);
/* At the front. No batch is flushed before the pause is over. */
void router_batch_queue_wait_again(struct router_batch_queue_place *place, uint64_t pause_us);
/* Its batch is about to be answered. The next one waits a little for those clients' next writes. */
void router_batch_queue_expect_return(const struct router_batch_queue_place *place);

/* Begins the next flush of a queue that is due; NULL: none is. */
struct router_batch_queue *router_batch_queues_flush(struct router_batch_queues *queues);
/* The first write that waits joins that flush; NULL: none waits. */
struct router_batch_queue_place *router_batch_queue_take_next(struct router_batch_queue *queue);
/* The batch is too wide for the writes that still wait. They would gain nothing by waiting. */
void router_batch_queue_flush_again(struct router_batch_queue *queue);

#endif
