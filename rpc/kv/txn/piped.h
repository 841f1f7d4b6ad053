/* The transactions of one Pipe (TransactCall in kv.proto). Each is a session (session.h), and takes
 * a place of the pipe's account while it is open. Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_TXN_PIPED_H
#define FLOTILLA_RPC_KV_TXN_PIPED_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "rpc/kv/txn/session.h"

struct txn_pipe;

struct txn_pipe_events {
    kv_piped_fn *reply;                     /* with the `ctx` of its call */
    kv_piped_fn *beat;                      /* likewise, any number of times before that */
    void (*emptied)(struct txn_pipe *pipe); /* its last open transaction has ended */
};

/* Embedded in its Pipe. */
struct txn_pipe {
    struct txn_sessions *sessions;
    struct rpc_stream *stream;
    const struct txn_pipe_events *events;
    struct idmap by_number; /* those that are open, and those in `untold` */
    struct list_node open;
    /* Those that have ended between two calls, the oldest first. Each keeps its outcome for the
     * next call, until ACCOUNT_TRANSACTIONS_MAX more have come. */
    struct list_node untold;
    uint32_t untold_count;
    bool is_stopping; /* set by the owner: no more begin */
};

void txn_pipe_init(struct txn_pipe *pipe, struct txn_sessions *sessions, struct rpc_stream *stream,
                   const struct txn_pipe_events *events);
/* The stream is over. It rolls back, and gives each unanswered call a reply that nobody reads. */
void txn_pipe_done(struct txn_pipe *pipe);
/* The call is borrowed. It gets one reply, possibly at once. */
void txn_pipe_take(struct txn_pipe *pipe, const Flotilla__V1__TransactCall *call, void *ctx);

#endif
