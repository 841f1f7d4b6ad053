/* A node's part of the views of data. Placement may read no rows, so its leader passes each query
 * to a node (data_relay.h), which reads in the viewer's name (layers/console/reading/views.h).
 * Threads: the loop thread. */
#ifndef FLOTILLA_CONSOLE_DATA_H
#define FLOTILLA_CONSOLE_DATA_H

#include "rpc/placement/console_service.h"

/* To a server that has not started yet, and that will have the service of rpc/kv/kv_service.h. */
void console_data_serve(struct rpc_server *server);

#endif
