/* Who a data directory belongs to: the record in the engine that names the cluster, the node, and
 * the directory itself, and counts its starts. Written before the node first asks placement for an
 * id, completed with the answer; after that each start changes the count and nothing else.
 *
 *   family meta, key 0x00 ‖ 'i'
 *   value  version u8 (3) ‖ cluster id u64 ‖ node id u64 ‖ uuid 16 bytes ‖ starts u64 ‖
 *          opened sequence u64 ‖ checksum64 of all before
 *
 * Ids are 0 until placement has answered. Version 1 (release d9f6cc8c) has neither starts nor the
 * opened sequence. Placement was told the time of the start instead (milliseconds), so the count
 * goes on from there. No release wrote version 2, and it is refused.
 *
 * Placement refuses a directory that ends before what its node had synced. Counting a start writes
 * to the engine, so a supervisor that starts a refused node again and again would raise the end of
 * an old copy until it passed. Therefore the end is noted at the first of these starts, and told
 * at each of them. */
#ifndef FLOTILLA_CMD_NODE_IDENTITY_H
#define FLOTILLA_CMD_NODE_IDENTITY_H

#include "rpc/placement/placement_client.h"
#include "server/identity/security_past.h"
#include "storage/engine.h"

/* NOT_FOUND: a fresh directory. MISMATCH: it holds data, but a node's it is not (a placement
 * member's, say). CORRUPTION, IO. `error` says what, except for NOT_FOUND. */
enum status node_identity_load(struct storage_engine *engine, struct buf *error,
                               struct placement_identity *ret_identity) MUST_CHECK;
/* How the directory has been served. Errors as above, but a fresh directory is none. */
enum status node_identity_past(struct storage_engine *engine, struct buf *error,
                               enum security_past *ret_past) MUST_CHECK;
/* What a start begins with: the record, or a new one for a fresh directory, with this start
 * counted and `past` beside it. Durable on return. Errors as above, and those of writing. */
enum status node_identity_start(struct storage_engine *engine, enum security_past past,
                                struct buf *error,
                                struct placement_identity *ret_identity) MUST_CHECK;
/* Placement has accepted the start. Durable on return. */
enum status node_identity_accepted(struct storage_engine *engine,
                                   struct placement_identity *identity) MUST_CHECK;
/* Durable on return. */
enum status node_identity_save(struct storage_engine *engine,
                               const struct placement_identity *identity) MUST_CHECK;

#endif
