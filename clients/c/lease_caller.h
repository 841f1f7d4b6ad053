/* Calls on leases and holds that block. Each is repeated until it is answered, at the routers in
 * turn (rpc/link/unary_caller.h) or at the client's own. The functions of flotilla.h and the
 * commands of cmd/leases/ are both made of it.
 *
 * Threads: the client's. */
#ifndef FLOTILLA_CLIENTS_C_LEASE_CALLER_H
#define FLOTILLA_CLIENTS_C_LEASE_CALLER_H

#include "clients/c/client.h"
#include "rpc/kv/lease_client.h"

struct lease_lock_request;

struct library_lease_caller {
    /* ---- set by the owner, and borrowed ---- */
    struct library_client *client;
    struct rpc_loop *loop;
    const char *addresses; /* of routers; unused if the client has its own */
    /* ---- of the last call, until the next ---- */
    const struct kv_lease_answer *answer; /* if it was OK */
    struct buf text;                      /* if not: why */
    bool in_doubt;                        /* an attempt without an answer may have been done */
    bool met_standby;                     /* INVALID: for REASON_STANDBY */
    bool was_ended;                       /* INVALID: for REASON_ENDED */
    /* ---- its own ---- */
    struct arena arena;
    struct rpc_unary_caller *routers; /* NULL: none has been asked yet */
};

struct library_lease_call {
    struct lease_request request; /* a command must have a request id, or `once` */
    uint64_t timeout_us;          /* of all attempts */
    bool despite_interruption;    /* a clean-up at a router */
    /* In place of `request`. Its wait comes on top of the time, and only the first attempt waits.
     */
    const struct lease_lock_request *lock;
};

/* OK, INVALID, DENIED or UNAVAILABLE. */
enum router_code library_lease_call(struct library_lease_caller *caller,
                                    const struct library_lease_call *call);
/* Replaces `addresses`. A call that is under way goes on there. */
void library_lease_caller_move(struct library_lease_caller *caller, const char *addresses);
void library_lease_caller_done(struct library_lease_caller *caller); /* before the loop is freed */

#endif
