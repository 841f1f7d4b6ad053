/* The queue behind a lock or an election, as clientv3 lays it out: each contender has the key
 * NAME/LEASE, with its lease in hexadecimal, and the key that was created first is at the head.
 *
 * Every call is served as a stream, because only a stream learns that its client has given up.
 * Threads: the loop thread. */
#ifndef FLOTILLA_ETCD_SERVER_QUEUE_H
#define FLOTILLA_ETCD_SERVER_QUEUE_H

#include "etcd/server/call.h"

struct queue_call;
typedef void queue_step_fn(struct queue_call *call);

struct queue_method {
    const ProtobufCMessageDescriptor *type;
    queue_step_fn *begin; /* the request has come */
};

struct queue_entry {
    struct buf key, value;
    uint64_t version; /* 0: there is no such entry */
    struct mvcc_meta meta;
};

/* Lives until its stream has closed and its request to the router has ended. No step is taken once
 * the stream has closed. */
struct queue_call {
    struct gateway *gateway;
    const struct queue_method *method;
    struct rpc_stream *stream; /* NULL: closed */
    struct arena arena;
    const void *request;
    uint64_t ts;              /* of the last read or write */
    bool refused;             /* the last write was */
    struct queue_entry own;   /* of a contender */
    struct queue_entry found; /* the head; for a contender, the entry before its own */
    uint64_t told_version;    /* of an observer: the head that it has sent */
    /* ---- queue.c's own ---- */
    struct router_interval span;
    queue_step_fn *then;
    void (*on_reply)(struct queue_call *call, const struct router_reply *reply); /* NULL: idle */
    uint64_t entered_ts; /* not 0: the own key is to be withdrawn when the call ends */
    struct router_watch *watch;
    struct rpc_timer timer;
    uint64_t changed_ts; /* of the first change that ends the wait; 0: none has come */
};

void queue_open(struct gateway *gateway, struct rpc_stream *stream,
                const struct queue_method *method);
/* Enters the queue, and calls `then` once `own` is at its head. */
void queue_contend(struct queue_call *call, struct slice name, int64_t lease, struct slice value,
                   queue_step_fn *then);
/* Calls `then` with the head in `found`. */
void queue_find_head(struct queue_call *call, struct slice name, queue_step_fn *then);
/* Within that `then`: does so again when the head may have changed. */
void queue_wait(struct queue_call *call);
/* One operation under at most one guard. Sets `refused`. */
void queue_write(struct queue_call *call, struct txn_guard *guard, struct txn_op op,
                 queue_step_fn *then);

#endif
