/* How a client's write waits for contended keys. It stands in one of two kinds of queue
 * (txn/locks/wait_queue.h), never in both: the first of one might be waiting for it in the other.
 *
 * - After it met a transaction's lock, it takes turns with this router's other writes of that key,
 *   oldest first. Otherwise each would lock some parts, roll back, and obstruct the one that could
 *   commit. It holds no lock meanwhile. A write with guards never queues: its reads would grow old.
 * - After a lock for update refused it, it claims its keys in the queues of their leaders, while
 *   its attempts go on. Otherwise it would need all of them free at one moment, which steady
 *   holders never allow.
 *
 * Waiting saves work and decides nothing: locks do. */
#ifndef FLOTILLA_ROUTER_KEY_WAIT_H
#define FLOTILLA_ROUTER_KEY_WAIT_H

#include "base/prng.h"
#include "router/claims/lock_set.h"
#include "txn/locks/wait_queue.h"

/* Of a write; zeroed at first. It must have left its queue and dropped its claims when it ends. */
struct router_key_wait {
    struct txn_waiter waiter;           /* in router_key_waits.table, ranked by age */
    struct router_write_claims *claims; /* NULL: it has none */
    bool gave_way;                      /* to the holder of a lock for update */
};

/* Of a router, which fills in all but the table. */
struct router_key_waits {
    struct txn_wait_table table;
    struct router_port port; /* sends the claims */
    struct prng *prng;       /* draws their ids */
    /* The write's turn has come; it holds all its claims, if it has any. This must not submit. */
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

/* ---- claims at the leaders ---- */

struct router_refused_write {
    struct slice command; /* encoded */
    uint64_t age, begun_us;
    bool one_range;
    const struct account *account; /* names its client; may be NULL */
};

/* A lock for update has refused the write. */
void router_key_wait_claim(struct router_key_waits *waits, struct router_key_wait *wait,
                           const struct router_refused_write *write);
/* These two are for a write that has claims. */
void router_key_wait_note_attempt(struct router_key_wait *wait);
void router_key_wait_drop_claims(struct router_key_wait *wait);

#endif
