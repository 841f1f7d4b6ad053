/* The calls of pipes enter a server in slices. A burst would otherwise take one long turn of the
 * loop, which also carries Raft's streams, and so cause elections.
 *
 * A message's first slice is taken at once. The rest is *parked*, and each later turn takes one
 * slice, of the pipes in turn. A pipe's calls keep their order.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_KV_INTAKE_H
#define FLOTILLA_RPC_KV_INTAKE_H

#include "base/slice.h"
#include "rpc/grpc/loop.h"

#define KV_INTAKE_SLICE_CALLS 256U
/* The first is smaller, so that workers begin early. Callers that share a pipe and wait for their
 * answers would else travel as one batch, which keeps only one thread busy at a time. */
#define KV_INTAKE_FIRST_SLICE_CALLS 64U
/* Of all pipes. Beyond that, a message is taken whole. */
#define KV_INTAKE_BYTES_MAX (16U << 20)

/* Of one pipe. Zeroed is ready for use. */
struct kv_parked {
    struct buf bytes; /* a PipeRequest; empty: nothing is parked */
    size_t taken;
    uint64_t since_us;
    struct list_node in_intake;
};

/* `calls` is a PipeRequest, unless the client has sent something else. */
typedef void kv_intake_take_fn(struct kv_parked *parked, struct slice calls, uint64_t waited_us);
/* Calls have been parked, or the last of them are gone. */
typedef void kv_intake_hold_fn(struct kv_parked *parked, bool held);

struct kv_intake {
    struct rpc_loop *loop;
    kv_intake_take_fn *take;
    kv_intake_hold_fn *hold;
    struct list_node parked;
    size_t bytes;
    struct rpc_timer timer;
    struct rpc_turn_hook hook;
};

void kv_intake_init(struct kv_intake *intake, struct rpc_loop *loop, kv_intake_take_fn *take,
                    kv_intake_hold_fn *hold);
void kv_intake_done(struct kv_intake *intake); /* nothing is parked */
void kv_intake_add(struct kv_intake *intake, struct kv_parked *parked, struct slice message);
void kv_intake_drop(struct kv_intake *intake, struct kv_parked *parked);

#endif
