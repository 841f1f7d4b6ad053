/* The part of `flotilla admin status` that says who loads the cluster most. */
#ifndef FLOTILLA_CMD_ADMIN_STATUS_CLIENTS_H
#define FLOTILLA_CMD_ADMIN_STATUS_CLIENTS_H

#include "base/json.h"
#include "rpc/node/node_status.h"

/* To the JSON of one node. */
void admin_add_clients(cJSON *object, const struct rpc_node_status *node);
/* Sums those of all nodes into `status`, and appends the first few for people to `lines`. */
void admin_sum_clients(cJSON *status, struct buf *lines);

#endif
