/* An activity as `flotilla admin activity` shows it.
 *
 * JSON: {id, kind (transaction, lock, watch, scan), state (idle, active, waiting, committing),
 *        client: {user, address, name}, server, server_address, age_ms, idle_ms, key_count,
 *        keys: [{key} or {start, end}]} */
#ifndef FLOTILLA_CMD_ADMIN_ACTIVITY_PRINT_H
#define FLOTILLA_CMD_ADMIN_ACTIVITY_PRINT_H

#include "base/table.h"
#include "cmd/admin/activity_servers.h"

const char *activity_kind_name(enum rpc_activity_kind kind);
struct table activity_table(void);
void activity_add_row(struct table *table, const struct rpc_activity_listed *activity);
/* Returns the object that it has added. */
cJSON *activity_add_json(cJSON *list, const struct activity_server *server,
                         const struct rpc_activity_listed *activity);

#endif
