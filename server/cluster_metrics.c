#include "server/cluster_metrics.h"

#include <inttypes.h>

#include "base/telemetry/prometheus.h"
#include "placement/plan/plan.h"
#include "placement/report/status_print.h"

static void render_ranges(const struct placement_status *status, struct buf *out) {
    const struct {
        const char *name, *help;
        uint32_t value;
    } gauges[] = {
        {"flotilla_cluster_restoring", "1 while a restore keeps clients out", status->restoring},
        {"flotilla_cluster_ranges", "ranges", status->range_count},
        {"flotilla_cluster_ranges_without_leader", "ranges without a known leader",
         status->ranges_without_leader},
        {"flotilla_cluster_ranges_under_replicated",
         "ranges with fewer voters on live nodes than the replication factor",
         status->ranges_under_replicated},
        {"flotilla_cluster_ranges_oversized",
         "ranges that have twice the range size and are not split", status->ranges_oversized},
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

static void render_fitness(const struct placement_status *status, struct buf *out) {
    const char *name = "flotilla_cluster_node_unfit";
    prometheus_describe(out, name, "gauge",
                        "1 if the node is unfit to lead; the reason is empty if it is fit");
    for (uint32_t i = 0; i < status->node_count; i++) {
        const enum plan_ailment ailment = (enum plan_ailment)status->nodes[i].ailment;
        buf_printf(out, "%s{node=\"%" PRIu64 "\",reason=\"%s\"} %d\n", name,
                   status->nodes[i].node_id, plan_ailment_words(ailment)->name,
                   ailment != PLAN_FIT);
    }
}

static void render_backup_age(const struct placement_holds *holds, struct buf *out) {
    const char *name = "flotilla_cluster_backup_age_seconds";
    uint64_t age_ms = placement_holds_backup_age_ms(holds);
    prometheus_describe(out, name, "gauge",
                        "age of the newest moment that any backup can restore; absent without one");
    if (age_ms != UINT64_MAX) buf_printf(out, "%s %.3f\n", name, (double)age_ms / 1000);
}

static void render_standby_lag(const struct placement_status *status, struct buf *out) {
    const char *name = "flotilla_cluster_standby_lag_seconds";
    prometheus_describe(out, name, "gauge", "age of a standby's moment; absent on a primary");
    if (status->role.role == CLUSTER_STANDBY)
        buf_printf(out, "%s %.3f\n", name, (double)status->standby_lag_ms / 1000);
}

static void render_standby_stall(const struct placement_status *status, struct buf *out) {
    const char *name = "flotilla_cluster_standby_stalled";
    prometheus_describe(out, name, "gauge",
                        "1 while no follower advances a standby; absent on a primary");
    if (status->role.role == CLUSTER_STANDBY)
        buf_printf(out, "%s %d\n", name, status->standby_stall.len > 0 || status->role.trouble[0]);
}

/* The name of a hold has no character that needs escaping. */
static void render_hold(const char *name, const struct history_hold *hold, double value,
                        struct buf *out) {
    buf_printf(out, "%s{name=\"%.*s\",kind=\"%s\"} %.3f\n", name, (int)hold->name.len,
               (const char *)hold->name.data, placement_hold_kind_name(hold), value);
}

static void render_lags(const struct placement_holds *holds, struct buf *out) {
    const char *name = "flotilla_cluster_hold_lag_seconds";
    prometheus_describe(out, name, "gauge", "how far a continuous backup or a feed is behind");
    for (uint32_t i = 0; i < holds->count; i++) {
        const struct history_hold *hold = &holds->items[i];
        if (hold->kind == HISTORY_HOLD_BACKUP || history_hold_is_dropped_feed(hold)) continue;
        uint64_t reached_ts = hold->progress_ts ? hold->progress_ts : hold->ts;
        render_hold(name, hold, (double)placement_holds_age_ms(holds, reached_ts) / 1000, out);
    }
}

static void render_lifetimes(const struct placement_holds *holds, struct buf *out) {
    const char *name = "flotilla_cluster_hold_idle_ratio";
    prometheus_describe(out, name, "gauge",
                        "time since a history hold moved, as a share of the time until it expires");
    for (uint32_t i = 0; i < holds->count; i++) {
        const struct history_hold *hold = &holds->items[i];
        if (hold->state != HISTORY_HOLD_ACTIVE) continue;
        uint64_t idle_ms = placement_holds_age_ms(holds, hold->moved_ts);
        render_hold(name, hold, (double)idle_ms / (double)hold->lifetime_ms, out);
    }
}

void cluster_metrics_render(struct placement_driver *driver, uint64_t now_us, struct buf *out) {
    if (!placement_driver_is_current(driver, now_us)) return;
    struct placement_status status;
    placement_driver_summary(driver, now_us, &status);
    render_ranges(&status, out);
    render_nodes(&status, out);
    render_fitness(&status, out);
    render_standby_lag(&status, out);
    render_standby_stall(&status, out);
    const struct placement_holds holds = placement_status_holds(&status);
    render_backup_age(&holds, out);
    render_lags(&holds, out);
    render_lifetimes(&holds, out);
}
