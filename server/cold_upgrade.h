/* A cluster below CLUSTER_VERSION_OLDEST is migrated with no way back, and its old servers cannot
 * take part (placement/driver/migration.c). These checks keep one restart with a new binary from
 * doing that to a cluster that still runs.
 *
 * Each blocks for up to three seconds. A server that does not answer counts as stopped. MISMATCH:
 * `error` names an old server, and the ways out. */
#ifndef FLOTILLA_SERVER_COLD_UPGRADE_H
#define FLOTILLA_SERVER_COLD_UPGRADE_H

#include "base/slice.h"
#include "base/status.h"
#include "storage/engine.h"

struct rpc_health;

/* Makes the server tell those who check that it is not old. */
void cold_upgrade_announce(struct rpc_health *health);

/* For a member of placement: if its state is below that version, asks the servers that it lists. */
enum status cold_upgrade_check_cluster(struct storage_engine *engine, struct buf *error) MUST_CHECK;

/* Each is a `before_conversion` of storage/rocksdb/rocksdb_engine.h, for a directory of release
 * 0.0.1. They ask in plaintext, which is all that the release speaks. A node's `ctx` is the text of
 * placement's addresses, comma-separated. */
enum status cold_upgrade_before_member_converts(void *ctx, struct storage_engine *engine,
                                                struct buf *error) MUST_CHECK;
enum status cold_upgrade_before_node_converts(void *ctx, struct storage_engine *engine,
                                              struct buf *error) MUST_CHECK;

/* Appends why a server stops, and the ways out, to follow "..., and ". */
void cold_upgrade_explain(struct buf *out);

#endif
