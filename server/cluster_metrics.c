#include "server/cluster_metrics.h"

#include <inttypes.h>

#include "base/telemetry/prometheus.h"
#include "placement/plan/plan.h"
#include "placement/report/health.h"
#include "placement/report/outlook.h"
#include "placement/report/status_print.h"

#define FINDINGS_GAUGE "flotilla_cluster_findings"
#define FINDINGS_HELP "findings and notes of the status, by their kind and node"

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

/* The id, and the word that commands print. A name is printable ASCII. Both are empty for id 0. */
static void render_node_labels(const struct placement_status *status, uint64_t node_id,
                               struct buf *out) {
    if (node_id == 0) {
        buf_printf(out, "node=\"\",node_name=\"\"");
        return;
    }
    const struct placement_node_word word = placement_status_word(status, node_id);
    buf_printf(out, "node=\"%" PRIu64 "\",node_name=\"", node_id);
    for (const char *at = word.text; *at; at++) {
        if (*at == '"' || *at == '\\') buf_append_byte(out, '\\');
        buf_append_byte(out, (uint8_t)*at);
    }
    buf_append_byte(out, '"');
}

static void render_nodes(const struct placement_status *status, struct buf *out) {
    const char *name = "flotilla_cluster_node_up";
    prometheus_describe(out, name, "gauge",
                        "1 if the node is up, 0 if it is silent or has stopped");
    for (uint32_t i = 0; i < status->node_count; i++) {
        buf_printf(out, "%s{", name);
        render_node_labels(status, status->nodes[i].node_id, out);
        buf_printf(out, "} %d\n", !status->nodes[i].down);
    }
}

static void render_fitness(const struct placement_status *status, struct buf *out) {
    const char *name = "flotilla_cluster_node_unfit";
    prometheus_describe(out, name, "gauge",
                        "1 if the node is unfit to lead; the reason is empty if it is fit");
    for (uint32_t i = 0; i < status->node_count; i++) {
        const enum plan_ailment ailment = (enum plan_ailment)status->nodes[i].ailment;
        buf_printf(out, "%s{", name);
        render_node_labels(status, status->nodes[i].node_id, out);
        buf_printf(out, ",reason=\"%s\"} %d\n", plan_ailment_words(ailment)->name,
                   ailment != PLAN_FIT);
    }
}

/* A node has a series only while it has such a finding. The series without a node is always there,
 * unless placement cannot see the kind: 0 would then be no news. */
static void render_findings_of(const struct placement_status *status,
                               const struct placement_health *health, uint64_t node_id,
                               struct buf *out) {
    uint32_t counts[PLACEMENT_KINDS] = {0};
    const struct placement_findings *lists[] = {&health->findings, &health->notes};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++)
        for (size_t j = 0; j < lists[i]->count; j++)
            counts[lists[i]->items[j].kind] += lists[i]->items[j].node_id == node_id;
    for (enum placement_kind kind = 0; kind < PLACEMENT_KINDS; kind++) {
        if (counts[kind] == 0 && (node_id != 0 || placement_kind_is_probed(kind))) continue;
        buf_printf(out, FINDINGS_GAUGE "{kind=\"%s\",level=\"%s\",", placement_kind_name(kind),
                   placement_kind_is_note(kind) ? "note" : "finding");
        render_node_labels(status, node_id, out);
        buf_printf(out, "} %" PRIu32 "\n", counts[kind]);
    }
}

static void render_findings(const struct placement_status *status,
                            const struct placement_health *health, struct buf *out) {
    prometheus_describe(out, FINDINGS_GAUGE, "gauge", FINDINGS_HELP);
    render_findings_of(status, health, 0, out);
    for (uint32_t i = 0; i < status->node_count; i++)
        render_findings_of(status, health, status->nodes[i].node_id, out);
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
    struct placement_health health = {0};
    placement_judge_unprobed(driver, now_us, &health);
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
    render_findings(&status, &health, out);
    placement_health_done(&health);
}

/* A node does not know the others' names. The alert takes them from flotilla_cluster_node_up. */
void cluster_metrics_render_lags(struct range_store *store, struct buf *out) {
    struct range_lags lags = range_store_lags(store);
    bool is_described = false;
    for (uint32_t i = 0; i < lags.count; i++) {
        if (lags.items[i].lagging == 0) continue;
        if (!is_described) prometheus_describe(out, FINDINGS_GAUGE, "gauge", FINDINGS_HELP);
        is_described = true;
        buf_printf(out, FINDINGS_GAUGE "{kind=\"%s\",level=\"finding\",node=\"%" PRIu64 "\"} 1\n",
                   placement_kind_name(PLACEMENT_KIND_NODE_BEHIND), lags.items[i].node_id);
    }
    range_lags_done(&lags);
}
