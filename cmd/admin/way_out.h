/* What `flotilla admin` asks the nodes themselves about full disks and replicas that are behind.
 *
 * In the JSON of a status, each node that answers has disk_at_reserve, and followers_lagging and
 * followers_unconfirmed (range/drain.h): [{node, ranges}] of the ranges that it leads. */
#ifndef FLOTILLA_CMD_ADMIN_WAY_OUT_H
#define FLOTILLA_CMD_ADMIN_WAY_OUT_H

#include "cmd/admin/admin_ask.h"
#include "placement/report/report.h"
#include "rpc/node/node_status.h"

void admin_add_way_out(cJSON *object, const struct rpc_node_status *node);
/* Marks the nodes of `status` that `leader` reports as lagging or unconfirmed followers. */
void admin_mark_followers(struct placement_report *status, const struct rpc_node_status *leader);

/* Whether every range keeps a quorum of caught-up voters without that node. If not, or if that is
 * not known, a sentence is appended to `why`. It blocks for a few seconds at most, and leaves the
 * asker's last answer as it is. */
bool admin_may_stop_node(const struct admin_asker *asker, uint64_t node_id, struct buf *why);

#endif
