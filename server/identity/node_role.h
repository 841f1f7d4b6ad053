/* A node's durable copy of its cluster's role (placement/state/role_copy.h). A thread of its own
 * writes it, so that a slow disk keeps no heartbeat or client waiting. Written from cluster version
 * 8 on.
 *
 *   family meta, key 0x00 ‖ 'o'
 *   value  the copy, as placement has sent it */
#ifndef FLOTILLA_CMD_NODE_ROLE_H
#define FLOTILLA_CMD_NODE_ROLE_H

#include "rpc/placement/placement_client.h"
#include "storage/engine.h"

struct node_role;

/* Leaves `ret_copy` empty if the directory has none. IO, with a sentence. */
enum status node_role_load(struct storage_engine *engine, struct buf *error,
                           struct buf *ret_copy) MUST_CHECK;

/* Tells `placement` of each copy that has become durable. Both must outlive it. */
struct node_role *node_role_new(struct storage_engine *engine, struct placement_client *placement);
/* Waits for the last copy. NULL is fine. */
void node_role_free(struct node_role *role);
/* Returns at once. A copy that still waits is replaced. */
void node_role_store(struct node_role *role, struct slice copy);

#endif
