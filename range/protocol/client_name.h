/* The client for which a router asks, as it travels in a request (request.h):
 *
 *   user ‖ address ‖ name, each as varint length, bytes
 *
 * It is only shown to operators. Nothing is decided by it. */
#ifndef FLOTILLA_RANGE_PROTOCOL_CLIENT_NAME_H
#define FLOTILLA_RANGE_PROTOCOL_CLIENT_NAME_H

#include "base/access/caller.h"
#include "base/containers/arena.h"

#define RANGE_CLIENT_NAME_BYTES_MAX sizeof(struct caller)

/* In the arena. Empty if nothing is known of the caller. */
struct slice range_client_name_encode(const struct caller *caller, struct arena *arena);
/* Takes any bytes. Those that are no such name give a zeroed caller. */
struct caller range_client_name_decode(struct slice encoded);

#endif
