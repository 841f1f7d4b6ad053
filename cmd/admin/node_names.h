/* Nodes by their names, in what admin's commands print and in what they are given. For the loop's
 * thread, outside of a turn. */
#ifndef FLOTILLA_CMD_ADMIN_NODE_NAMES_H
#define FLOTILLA_CMD_ADMIN_NODE_NAMES_H

#include "cmd/admin/admin_ask.h"
#include "program/maintenance.h"

/* Zeroed: no node has a name. */
struct admin_node_names {
    struct placement_report nodes;
};

/* Leaves the asker's last answer as it is. If placement does not answer, nodes keep their ids. */
void admin_node_names_load(struct admin_node_names *names, const struct admin_asker *asker);
/* The same for a session that has not failed. */
void admin_node_names_load_for(struct admin_node_names *names, struct maintenance *session);
void admin_node_names_done(struct admin_node_names *names);

/* "db3", or "3" if the node has no name. */
struct placement_node_word admin_node_word(const struct admin_node_names *names, uint64_t node_id);
/* Turns each "node 3" into "node db3". Servers of every release write their sentences with ids. The
 * text must hold no keys. */
void admin_name_nodes(const struct admin_node_names *names, struct buf *text);

/* `*servers` is the value of an option: addresses, or names or ids of nodes, comma-separated.
 * Replaces it by addresses. Placement is asked only if there is a name or an id. False: the reason
 * was said. */
bool admin_resolve_servers(struct admin_asker *asker, const char *option,
                           char **servers) MUST_CHECK;
/* The same for the option --node of a command that has no asker. If that has asked placement, it
 * also loads `ret_names`, unless that is NULL. */
bool admin_resolve_servers_at(const char *command, const char *placement, uint64_t timeout_ms,
                              char **servers, struct admin_node_names *ret_names) MUST_CHECK;

#endif
