/* What placement knows of the whole cluster, as gauges for /metrics (`flotilla_cluster_*`).
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_CMD_CLUSTER_METRICS_H
#define FLOTILLA_CMD_CLUSTER_METRICS_H

#include "placement/placement.h"
#include "range/drain.h"

/* Appends nothing unless this member leads: the others hear no heartbeats. It walks all ranges. */
void cluster_metrics_render(struct placement_driver *driver, uint64_t now_us, struct buf *out);
/* The one finding that only the leaders of ranges see: a follower that is behind. For any node. */
void cluster_metrics_render_lags(struct range_store *store, struct buf *out);

#endif
