/* Runs calls that block on a few threads, and completes them on the loop's thread, which is the
 * only one that may use these functions. The caller bounds the number of calls. */
#ifndef FLOTILLA_BACKUP_IO_BLOCKING_H
#define FLOTILLA_BACKUP_IO_BLOCKING_H

#include "rpc/grpc/loop.h"

#define BACKUP_BLOCKING_THREADS_MAX 8u

struct backup_blocking;

struct backup_blocking_call {
    /* On the thread with this index. It should return soon after `cancelled` is set. */
    void (*run)(struct backup_blocking_call *call, uint32_t thread_idx);
    /* On the loop's thread, exactly once, also for a cancelled call. It may free the call. */
    void (*done)(struct backup_blocking_call *call);
    void *owner;
    _Atomic bool cancelled;
    struct list_node node;
};

struct backup_blocking *backup_blocking_new(struct rpc_loop *loop, uint32_t thread_count);
/* Cancels all calls. Not from within `done`. */
void backup_blocking_free(struct backup_blocking *blocking);
void backup_blocking_submit(struct backup_blocking *blocking, struct backup_blocking_call *call);
/* Returns when none of the owner's calls is running or will run. */
void backup_blocking_cancel(struct backup_blocking *blocking, const void *owner);

#endif
