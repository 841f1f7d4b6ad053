/* Keeps a rolling upgrade from release d9f6cc8c from becoming a trap. That release cannot work with
 * this one, and refuses a directory once this one has converted it. So before the conversion a
 * server asks the rest of its cluster, and stops if any of it still runs that release.
 *
 * Both functions are a `before_conversion` of storage/rocksdb/rocksdb_engine.h. They ask in
 * plaintext, which is all that the release speaks. MISMATCH: `error` names the process, and the
 * ways out. */
#ifndef FLOTILLA_CMD_COLD_UPGRADE_H
#define FLOTILLA_CMD_COLD_UPGRADE_H

#include "storage/engine.h"

/* Asks the nodes that placement's state lists. `ctx` is not used. */
enum status cold_upgrade_check_nodes(void *ctx, struct storage_engine *engine,
                                     struct buf *error) MUST_CHECK;
/* Asks placement. `ctx` is the text of its addresses, comma-separated. */
enum status cold_upgrade_check_placement(void *ctx, struct storage_engine *engine,
                                         struct buf *error) MUST_CHECK;

#endif
