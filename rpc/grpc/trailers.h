/* The trailers that carry a failure's reason and pause beside gRPC's code and text:
 *
 *   flotilla-reason           a name of base/reason.h; with every failure that a server sends
 *   flotilla-retry-after-us   decimal; only if there is a pause */
#ifndef FLOTILLA_RPC_GRPC_TRAILERS_H
#define FLOTILLA_RPC_GRPC_TRAILERS_H

#include <grpc/grpc.h>

#include "rpc/grpc/status.h"

struct rpc_trailers {
    grpc_slice text;
    size_t count;
    grpc_metadata items[2];
};

/* The operation that sends `status`. It borrows `trailers` until its batch has been started. */
grpc_op rpc_trailers_init(struct rpc_trailers *trailers, const struct rpc_status *status);
void rpc_trailers_done(struct rpc_trailers *trailers);
/* An HTTP status without grpc-status is a proxy's word, and says nothing about the call. The core
 * guesses a code from it; this makes that UNAVAILABLE. It may replace `text`, also to give it the
 * same words with every version of the core. */
void rpc_trailers_settle(grpc_status_code *code, grpc_slice *text,
                         const grpc_metadata_array *trailers);
/* The status that a client has received. It borrows `text`. */
struct rpc_status rpc_trailers_read(grpc_status_code code, const grpc_slice *text,
                                    const grpc_metadata_array *trailers);

#endif
