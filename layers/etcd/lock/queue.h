/* The queue behind a lock or an election, as clientv3 lays it out: each contender has the key
 * NAME/LEASE, with its lease in hexadecimal, and the key that was created first is at the head. */
#ifndef FLOTILLA_ETCD_LOCK_QUEUE_H
#define FLOTILLA_ETCD_LOCK_QUEUE_H

#include "base/assert.h"
#include "layers/etcd/lock/line.h"

typedef void queue_step_fn(struct etcd_lock_call *call);

enum queue_role {
    QUEUE_WRITER,    /* looks at no queue: Unlock, Proclaim, Resign, and any call at first */
    QUEUE_CONTENDER, /* has a key in the queue, and waits in a line: Lock, Campaign */
    QUEUE_OBSERVER,  /* reads the head, and may wait with a watch: Leader, Observe */
};

struct queue_entry {
    struct buf key, value;
    uint64_t version; /* 0: there is no such entry */
    struct mvcc_meta meta;
};

/* Lives until it is closed and its request to the router has ended. */
struct etcd_lock_call {
    struct etcd_caller caller;
    struct etcd_lock_lines *lines;
    enum { QUEUE_RUNNING, QUEUE_ENDED, QUEUE_CLOSED } state; /* only ever rises */
    struct arena arena;
    const void *request;
    uint64_t ts;              /* of the last read or write */
    bool refused;             /* the last write was */
    struct queue_entry own;   /* of a contender */
    struct queue_entry found; /* the head; for a contender, an entry before its own */
    uint64_t told_version;    /* of an observer: the head that it has sent */
    /* ---- queue.c's own ---- */
    enum queue_role role; /* set once, by queue_contend or queue_find_head */
    struct router_interval span;
    queue_step_fn *then;
    void (*on_reply)(struct etcd_lock_call *call,
                     const struct router_reply *reply); /* NULL: idle */
    bool is_admitted;           /* the router has answered a request of it */
    uint64_t entered_ts;        /* not 0: the own key is to be withdrawn when the call ends */
    struct line_waiter waiter;  /* of a contender */
    struct router_watch *watch; /* of an observer */
    uint64_t closed_us;         /* the caller's clock cannot be read afterwards */
    uint64_t changed_ts;        /* of the first change that ends the wait; 0: none has come */
};

void queue_end(struct etcd_lock_call *call, enum etcd_code code, const char *text);
/* Enters the queue, and calls `then` once `own` is at its head. */
void queue_contend(struct etcd_lock_call *call, struct slice name, int64_t lease,
                   struct slice value, queue_step_fn *then);
/* Calls `then` with the head in `found`. */
void queue_find_head(struct etcd_lock_call *call, struct slice name, queue_step_fn *then);
/* Within that `then`: does so again when the head may have changed. */
void queue_wait(struct etcd_lock_call *call);
/* One operation under at most one guard. Sets `refused`. */
void queue_write(struct etcd_lock_call *call, struct txn_guard *guard, struct txn_op op,
                 queue_step_fn *then);

#endif
