/* Stand-ins for the loop's clock and timers, for rpc/grpc/client.h's unary calls, and for the
 * login. Nobody is dialled, and time passes only when the test says so. The loop is NULL. */
#ifndef FLOTILLA_TESTS_RPC_FAKE_CALLS_H
#define FLOTILLA_TESTS_RPC_FAKE_CALLS_H

#include "rpc/grpc/client.h"
#include "rpc/security/login/login.h"

#define FAKE_CALLS_MAX 1024U

struct fake_call {
    struct rpc_client *client; /* NULL: it has ended */
    enum rpc_code code;        /* with which it has */
    char address[16], request[16];
    uint64_t began_us, deadline_us;
    struct rpc_timer timer; /* ends it at the deadline */
    rpc_response_fn *done;
    void *ctx;
};

struct fake_calls {
    uint64_t now_us;
    struct fake_call calls[FAKE_CALLS_MAX]; /* in the order in which they were made */
    uint32_t count;
    uint32_t dialled, closed;       /* connections */
    uint32_t timer_count;           /* that are started */
    uint64_t token, rejected_token; /* generations */
    enum rpc_token_verdict token_verdict;
};

extern struct fake_calls fake;

/* An OK echoes the request. */
void fake_call_end(struct fake_call *call, struct rpc_status status);
/* Fires the next timer, if that is due by `until_us`. */
bool fake_calls_step(uint64_t until_us);
void fake_calls_pass(uint64_t us);

#endif
