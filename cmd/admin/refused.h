/* A command that waits patiently for an election must not wait so for a wrong address. */
#ifndef FLOTILLA_CMD_REFUSED_H
#define FLOTILLA_CMD_REFUSED_H

#include "base/slice.h"

/* True, with a sentence: each of placement's comma-separated addresses refuses a connection. One
 * that is silent, or cannot be resolved, does not refuse. It blocks to resolve and to connect. */
bool refused_by_placement(const char *addresses, struct buf *error);

#endif
