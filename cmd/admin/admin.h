/* The parts of `flotilla admin` that have a file of their own. */
#ifndef FLOTILLA_CMD_ADMIN_H
#define FLOTILLA_CMD_ADMIN_H

#include "base/config/config.h"
#include "base/json.h"
#include "base/slice.h"
#include "placement/state/members.h"
#include "program/common.h"
#include "program/confirm.h"
#include "rpc/grpc/loop.h"
#include "rpc/node/node_status.h"
#include "rpc/router/router_runtime.h"

/* Entries of option tables whose struct has the fields `placement` and `common`. */
#define ADMIN_PLACEMENT(type)                                                             \
    OPTION_OF(type, "placement", CONFIG_ADDRESSES, placement, "127.0.0.1:7001", "", 0, 0, \
              "addresses of placement's members, comma-separated")
#define ADMIN_JSON(type)                                          \
    OPTION_OF(type, "json", CONFIG_BOOL, json, "false", "", 0, 0, \
              "print one line of JSON instead of text")
#define ADMIN_WATCH(type)                                           \
    OPTION_OF(type, "watch", CONFIG_BOOL, watch, "false", "", 0, 0, \
              "print again every second, until Ctrl-C")

/* A router for one command's requests. INVALID with a sentence: an address is unreadable. */
enum status admin_router_new(struct rpc_loop *loop, const char *placement,
                             struct placement_client *client, uint64_t timeout_us,
                             struct buf *error, struct router_runtime **ret_runtime) MUST_CHECK;

/* What one node knows (admin_status_node.c). `address`: where it was asked. `object`: its JSON,
 * with its limits. */
void admin_print_node(const struct rpc_node_status *node, const char *address, const cJSON *object,
                      struct buf *out);
void admin_add_node(cJSON *object, const struct rpc_node_status *node);
/* admin_status_limits.c. The first adds them to a node's JSON, on which the others work. */
void admin_add_limits(cJSON *object, const struct rpc_node_status *node);
void admin_blame_lock_for_limits(cJSON *object);
/* A line is printed for each limit that was reached `within_ms`. `node`: its name or id. */
void admin_print_limits(const cJSON *object, const char *node, uint64_t within_ms, struct buf *out);
/* admin_status_clients.c. Adds a node's busiest clients to its JSON. */
void admin_add_clients(cJSON *object, const struct rpc_node_status *node);
/* Sums those of all nodes into `status`, and appends the first few for people to `lines`. */
void admin_sum_clients(cJSON *status, struct buf *lines);

/* admin_security.c: the part of `flotilla admin status` that says who accepts plaintext and when
 * certificates expire.
 *
 * In JSON: insecure (any server that answered accepts plaintext), and, when asked over TLS,
 * certificates: [{address, insecure, expiry_s (Unix time)}]; only the address of a silent server.
 *
 * Threads: the loop's, outside of a turn. */

/* Notes in `status` a server that is to be asked. */
void admin_security_add(cJSON *status, struct slice address);
/* Likewise for the routers that placement knows. Those that have reported their expiry are not
 * asked. A line says so if placement does not list them. */
void admin_security_add_routers(struct rpc_loop *loop, const char *placement, uint64_t timeout_us,
                                cJSON *status, struct buf *lines);
/* Asks them all at once, completes `status`, and appends the same for people to `lines`. */
void admin_security_report(struct rpc_loop *loop, uint64_t timeout_us, cJSON *status,
                           struct buf *lines);

#endif
