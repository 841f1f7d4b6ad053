/* Turns at contended keys. After a write has met a transaction's lock, it takes turns with this
 * router's other writes of that key, oldest first (txn/locks/wait_queue.h). Otherwise each would
 * lock some parts, roll back, and obstruct the one that could commit. It holds no lock meanwhile.
 * A write with guards never queues: its reads would grow old.
 *
 * Waiting saves work and decides nothing: locks do. */
#ifndef FLOTILLA_ROUTER_KEY_WAIT_H
#define FLOTILLA_ROUTER_KEY_WAIT_H

#include "txn/command.h"
#include "txn/locks/wait_queue.h"

/* Of a write; zeroed at first. It must have left its queue when it ends. */
struct router_key_wait {
    struct txn_waiter waiter; /* in router_key_waits.table, ranked by age */
};

/* Of a router, which fills in all but the table. */
struct router_key_waits {
    struct txn_wait_table table;
    /* The write's turn has come. This must not submit. */
    void (*wake)(struct router_key_wait *wait);
};

/* ---- turns within the router; `age` is the write's (txn/locks/priority.h) ---- */

/* Joins a queue that one of the command's keys has already, unless the write waits somewhere. */
void router_key_wait_join_any(struct router_key_waits *waits, struct router_key_wait *wait,
                              uint64_t age, const struct txn_command *command);
/* Likewise the queue of `key`, on which `command`, a part of the write, has met a lock. */
void router_key_wait_join(struct router_key_waits *waits, struct router_key_wait *wait,
                          uint64_t age, const struct txn_command *command, struct slice key);
/* Before an attempt over several ranges. False: the write must wait until it is woken. */
bool router_key_wait_take_turn(struct router_key_waits *waits, struct router_key_wait *wait,
                               uint64_t age, const struct txn_command *command);
void router_key_wait_leave(struct router_key_waits *waits, struct router_key_wait *wait);

#endif
