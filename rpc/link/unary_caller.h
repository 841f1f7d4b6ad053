/* Repeats a unary call, at routers or nodes in turn, until it has a final answer or no time left.
 * The request must be safe to repeat. TLS and the login are the loop's.
 *
 * 1. An attempt has all the time that is left. After a failure the call backs off (backoff.h), and
 *    asks the next server.
 * 2. An attempt is overdue after the timeout divided by the number of servers. It goes on while the
 *    next server is asked too. The first final answer wins, and later calls begin at its server. A
 *    call has at most one attempt open at each server.
 * 3. Slowness adds no work. An attempt is not overdue while its server answers other calls, nor
 *    before twice the time that the last answers took.
 * 4. OK, INVALID_ARGUMENT, UNIMPLEMENTED and PERMISSION_DENIED are final. So is UNAUTHENTICATED,
 *    unless the login brings a new token.
 * 5. A write is in doubt if any attempt but the final one may have been done. Only
 *    REASON_NOT_WRITTEN and a token that was refused on arrival rule that out.
 * 6. Attempts that outlast their call are cancelled, unless other calls need their connection.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_LINK_UNARY_CALLER_H
#define FLOTILLA_RPC_LINK_UNARY_CALLER_H

#include "rpc/grpc/client.h"

struct rpc_unary_caller;

/* Valid during a callback. */
struct rpc_unary_outcome {
    struct rpc_status status; /* of the attempt that ended last */
    struct slice response;    /* of a final OK */
    bool is_final;            /* false: the time is over, or the call was cancelled */
    bool in_doubt;            /* then even a final refusal does not say that nothing was done */
};

struct rpc_unary_call {
    const char *method; /* static text */
    struct slice request;
    uint64_t timeout_us; /* of all attempts; 0: the call fails without being sent */
    bool writes;
    /* For leases. The call backs off less, and fails as soon as it has no time for a retry. Each
     * retry takes a new connection, which a balancer may lead to another server. */
    bool is_urgent;
    /* For a long poll, which the server holds for up to `wait_us`: what the first attempt sends in
     * place of `request`. The wait comes on top of the timeout. Empty for other calls. */
    struct slice long_poll;
    uint64_t wait_us;
    /* Optional. Sees the outcome of each attempt as rule 4 judges it, and returns whether it is
     * final for this method. CANCELLED never is. It must not use the caller. */
    bool (*is_final)(void *ctx, const struct rpc_unary_outcome *outcome);
    /* Comes exactly once, never before the submission returns, and may submit. */
    void (*done)(void *ctx, const struct rpc_unary_outcome *outcome);
    void *ctx;
};

/* The arguments of rpc_client_call for one attempt. */
struct rpc_unary_attempt {
    uint32_t server; /* its place among the addresses */
    bool is_alone;   /* no other attempt is open there */
    const char *method;
    struct slice request;
    uint64_t timeout_us;
    rpc_response_fn *done;
    void *ctx;
};

/* Makes the attempt by a cheaper way than a gRPC call of its own, or returns false. */
typedef bool rpc_unary_join_fn(void *ctx, const struct rpc_unary_attempt *attempt);

/* Copies the comma-separated addresses. It connects on first use. */
struct rpc_unary_caller *rpc_unary_caller_new(struct rpc_loop *loop, const char *addresses);
/* Offers each later attempt to `join`, unless that is NULL. The attempts that it takes must have
 * ended before the caller is moved or freed. */
void rpc_unary_caller_set_join(struct rpc_unary_caller *caller, rpc_unary_join_fn *join, void *ctx);
/* Cancels first. Not within a callback. NULL is fine. */
void rpc_unary_caller_free(struct rpc_unary_caller *caller);
/* Open attempts fail, and their calls go on at these addresses. Not within a callback. */
void rpc_unary_caller_move(struct rpc_unary_caller *caller, const char *addresses);
/* Ends all calls CANCELLED. Those callbacks must not submit. Not within a callback. */
void rpc_unary_caller_cancel(struct rpc_unary_caller *caller);
/* Copies the call and its bytes. The owner bounds the number of its calls. */
void rpc_unary_caller_submit(struct rpc_unary_caller *caller, const struct rpc_unary_call *given);

#endif
