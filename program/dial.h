/* What a command needs before it calls a cluster. */
#ifndef FLOTILLA_PROGRAM_DIAL_H
#define FLOTILLA_PROGRAM_DIAL_H

#include "base/slice.h"
#include "rpc/grpc/loop.h"

/* The loop of a command, which logs only errors unless told otherwise. */
struct rpc_loop *dial_loop_new(void);

/* A command that waits patiently for an election must not wait so for a wrong address.
 *
 * True, with a sentence: each of placement's comma-separated addresses refuses a connection. One
 * that is silent, or cannot be resolved, does not refuse. It blocks to resolve and to connect. */
bool refused_by_placement(const char *addresses, struct buf *error);

#endif
