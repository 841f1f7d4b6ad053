/* What a server checks or does before it serves, file by file. */
#ifndef FLOTILLA_SERVER_STARTUP_H
#define FLOTILLA_SERVER_STARTUP_H

#include <stdbool.h>

#include "base/slice.h"
#include "base/status.h"
#include "placement/state/backup.h"
#include "rpc/grpc/loop.h"
#include "server/identity/member_identity.h"
#include "storage/engine.h"

/* advertise.c: the address at which a process is to be found by others: --listen, unless
 * --advertise says otherwise. */

/* "0.0.0.0:7101", "[::]:7101": every address of this machine, and none that others can dial. */
bool advertise_is_wildcard(const char *address);
/* INVALID: nobody could reach `who` ("this node") at what they would be told; `error` says so. */
enum status advertise_check(const char *listen, const char *advertise, const char *who,
                            struct buf *error) MUST_CHECK;
/* The same for a node's --advertise-client, which may be empty. */
enum status advertise_check_client(const char *advertise, bool serves_clients,
                                   struct buf *error) MUST_CHECK;

/* placement_join.c: `flotilla placement --join`: how a fresh data directory becomes a member's. */

/* Asks the members at `contacts` (host:port, comma-separated) for an id, for as long as it takes,
 * and fills in `identity`, which is not written. Runs the loop meanwhile. SHUTDOWN: somebody has
 * stopped it; anything else is a refusal for good, and `error` says why. */
enum status placement_join_cluster(struct rpc_loop *loop, const char *contacts,
                                   struct member_identity *identity, struct buf *error) MUST_CHECK;

/* placement_backup.c: `flotilla placement --backup` and `--restore`: the file, and the way to the
 * running members. Both print what they did, as text or JSON. On failure `error` says why and what
 * to do. */

/* Asks the members at `addresses`. Replaces the file atomically; durable on return. */
enum status placement_backup_save(const char *addresses, const char *path, bool json,
                                  struct buf *error) MUST_CHECK;
/* Into a zeroed backup, whose state the caller frees also after a failure. */
enum status placement_backup_load(const char *path, struct placement_backup *backup,
                                  struct buf *error) MUST_CHECK;
/* Makes an empty engine the directory of the only member, in one durable write. */
enum status placement_backup_install(struct placement_backup *backup, struct storage_engine *engine,
                                     uint64_t margin_ms, bool json, struct buf *error) MUST_CHECK;

#endif
