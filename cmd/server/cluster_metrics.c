#include "cmd/server/cluster_metrics.h"

#include <inttypes.h>

#include "base/telemetry/prometheus.h"

static void render_ranges(const struct placement_status *status, struct buf *out) {
    const struct {
        const char *name, *help;
        uint32_t value;
    } gauges[] = {
        {"flotilla_cluster_ranges", "ranges", status->range_count},
        {"flotilla_cluster_ranges_without_leader", "ranges without a known leader",
         status->ranges_without_leader},
        {"flotilla_cluster_ranges_under_replicated",
         "ranges with fewer voters on live nodes than the replication factor",
         status->ranges_under_replicated},
        {"flotilla_cluster_ranges_oversized",
         "ranges that have twice --split-bytes and are not cut", status->ranges_oversized},
        {"flotilla_cluster_ranges_damaged",
         "ranges whose replicas differ, or that have an unreadable replica",
         status->damage.damaged},
        {"flotilla_cluster_ranges_never_compared", "ranges whose replicas were never compared",
         status->damage.never_compared},
        {"flotilla_cluster_oldest_comparison_age_seconds",
         "time since the least recently checked range had its replicas compared",
         (uint32_t)(status->damage.oldest_ms_ago / 1000)},
    };
    for (size_t i = 0; i < sizeof(gauges) / sizeof(gauges[0]); i++) {
        prometheus_describe(out, gauges[i].name, "gauge", gauges[i].help);
        buf_printf(out, "%s %" PRIu32 "\n", gauges[i].name, gauges[i].value);
    }
}

static void render_nodes(const struct placement_status *status, struct buf *out) {
    const char *name = "flotilla_cluster_node_up";
    prometheus_describe(out, name, "gauge",
                        "1 if the node is up, 0 if it is silent or has stopped");
    for (uint32_t i = 0; i < status->node_count; i++)
        buf_printf(out, "%s{node=\"%" PRIu64 "\"} %d\n", name, status->nodes[i].node_id,
                   !status->nodes[i].down);
}

void cluster_metrics_render(struct placement_driver *driver, uint64_t now_us, struct buf *out) {
    if (!placement_driver_is_current(driver, now_us)) return;
    struct placement_status status;
    placement_driver_status(driver, now_us, &status);
    render_ranges(&status, out);
    render_nodes(&status, out);
}
