/* The last process of a node's directory that placement has accepted. It tells the directory from
 * its copies (docs/internals/recovery.md). Written from cluster version 7 on.
 *
 *   family meta, key 0x00 ‖ 'l'
 *   value  version u8 (1) ‖ incarnation u64 ‖ advertised address */
#ifndef FLOTILLA_CMD_NODE_PREDECESSOR_H
#define FLOTILLA_CMD_NODE_PREDECESSOR_H

#include "rpc/placement/placement_client.h"
#include "storage/engine.h"

/* Sets identity->predecessor, and looks for another process of this node at its address and at
 * `advertise` (may be empty). It runs the loop, and must come before the node listens. With a
 * sentence: MISMATCH: there is one; CORRUPTION, IO. */
enum status node_predecessor_check(struct storage_engine *engine, struct rpc_loop *loop,
                                   const char *advertise, struct placement_identity *identity,
                                   struct buf *error) MUST_CHECK;
/* Records this process for the next start. Durable on return. */
enum status node_predecessor_save(struct storage_engine *engine, uint64_t incarnation,
                                  const char *address) MUST_CHECK;
/* Keeps the recorded process, if there is one, but not its address. Durable on return. */
enum status node_predecessor_forget_address(struct storage_engine *engine) MUST_CHECK;

#endif
