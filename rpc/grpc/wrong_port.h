/* The text of UNIMPLEMENTED for a caller that has dialled the wrong kind of server. Any thread. */
#ifndef FLOTILLA_RPC_GRPC_WRONG_PORT_H
#define FLOTILLA_RPC_GRPC_WRONG_PORT_H

#include "base/slice.h"

/* The bit of the API that a service, such as "flotilla.v1.Node", belongs to. 0: that service does
 * not tell one kind of server from another. */
unsigned rpc_api_of_service(struct slice service);
/* Appends whose port this is, and which address the caller of `path` needs. `served` has the bits
 * of the port's services. False: the port may be the right one, and nothing was appended. */
bool rpc_explain_wrong_port(struct buf *out, unsigned served, struct slice path);

#endif
