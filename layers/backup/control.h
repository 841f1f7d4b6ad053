/* The port to placement: timestamps, history holds, placement's backup and the state of a restore.
 * base/control/control.h describes the requests.
 *
 * Everything happens on one thread. Several calls may be under way, and they complete in any order.
 * A call is one attempt, in bounded time: repeat it while control_may_pass(reply->status). */
#ifndef FLOTILLA_BACKUP_CONTROL_H
#define FLOTILLA_BACKUP_CONTROL_H

#include "base/control/control.h"

/* An implementation has this as its first member. */
struct backup_control {
    /* Copies the request. Calls back once, never from inside the call. The callback may make new
     * calls and cancel others, but must not free the port. */
    void (*call)(struct backup_control *self, const struct control_request *request,
                 control_done_fn *done, void *ctx);
    /* No call that was made with `ctx` calls back any more. It may still take effect. */
    void (*cancel)(struct backup_control *self, void *ctx);
};

#endif
