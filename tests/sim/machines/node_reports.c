/* Which replicas a heartbeat names, as in rpc/placement/placement_heartbeat.c: all in a complete
 * round, else those that changed or are gone. A round may take several heartbeats. After a
 * heartbeat without an answer a complete round begins. */
#include "range/activity.h"
#include "range/fitness.h"
#include "tests/sim/world.h"

struct report_list {
    const struct sim_config *config;
    struct sim_reports *reports;
    struct sim_body *body;
};

static void copy_descriptor(struct placement_descriptor *into,
                            const struct range_descriptor *from) {
    into->range_id = from->range_id;
    buf_assign(&into->start, slice_from_buf(&from->start));
    buf_assign(&into->end, slice_from_buf(&from->end));
    into->epoch = (struct placement_epoch){from->epoch.conf_version, from->epoch.span_version};
    into->joint = from->joint;
    into->next_replica_id = from->next_replica_id;
    into->replica_count = from->replica_count;
    for (uint32_t i = 0; i < from->replica_count; i++)
        into->replicas[i] =
            (struct placement_replica){.replica_id = from->replicas[i].replica_id,
                                       .node_id = from->replicas[i].node_id,
                                       .role = (enum placement_role)from->replicas[i].role};
}

static struct sim_reported *find(struct sim_reports *reports, uint64_t range_id) {
    for (uint32_t i = 0; i < reports->count; i++)
        if (reports->replicas[i].last.range_id == range_id) return &reports->replicas[i];
    return NULL;
}

static struct sim_reported *find_or_add(struct sim_reports *reports, uint64_t range_id) {
    struct sim_reported *reported = find(reports, range_id);
    if (reported) return reported;
    ASSERT_CMP(reports->count, <, SIM_RANGES_MAX);
    reported = &reports->replicas[reports->count++];
    *reported = (struct sim_reported){.last.range_id = range_id};
    return reported;
}

static bool same_epoch(struct placement_epoch a, struct placement_epoch b) {
    return a.conf_version == b.conf_version && a.span_version == b.span_version;
}

static bool has_changed(const struct placement_replica_report *last,
                        const struct placement_replica_report *report) {
    return last->replica_id != report->replica_id || last->term != report->term ||
           last->leads != report->leads || last->applied_index != report->applied_index ||
           !same_epoch(last->epoch, report->epoch);
}

/* Where all rounds are complete, placement has to ask for every descriptor. */
static bool must_describe(const struct report_list *list, const struct sim_reported *reported,
                          struct placement_epoch epoch) {
    static const struct placement_epoch birth = {1, 1};
    if (reported->wanted) return true;
    return list->config->partial_rounds > 0 && !same_epoch(epoch, birth) &&
           (list->reports->describes || !same_epoch(epoch, reported->described));
}

/* The size of the node's disk is not told. */
static void add_figures(struct placement_store_figures *figures,
                        const struct placement_replica_report *report) {
    figures->replica_count++;
    figures->leader_count += report->leads ? 1 : 0;
    figures->data_bytes += report->data_bytes;
    figures->writes_per_s += report->writes_per_s;
    figures->reads_per_s += report->reads_per_s;
}

static void report_range(void *ctx, const struct range_status *status) {
    const struct report_list *list = ctx;
    struct sim_reports *reports = list->reports;
    struct sim_body *body = list->body;
    struct placement_replica_report report = {
        .range_id = status->descriptor->range_id,
        .replica_id = status->replica_id,
        .epoch = {status->descriptor->epoch.conf_version, status->descriptor->epoch.span_version},
        .term = status->term,
        .leads = status->leads,
        .applied_index = status->applied_index,
        .data_bytes = status->approximate_bytes,
        .writes_per_s = status->writes_per_s,
        .reads_per_s = status->reads_per_s,
        .extra_writes_per_s = status->extra_writes_per_s,
        .extra_reads_per_s = status->extra_reads_per_s,
        .hot_key = status->hot_key,
        .oversized = status->oversized,
        .kept_whole = status->kept_whole,
        .worker_saturated = status->worker_saturated,
        .merge_bytes_max = status->merge_bytes_max,
    };
    memcpy(report.partners, status->partners, sizeof(report.partners));
    struct sim_reported *reported = find_or_add(reports, report.range_id);
    reported->seen_beat = reports->beat;
    add_figures(&body->figures, &report);
    bool describes = report.leads && must_describe(list, reported, report.epoch);
    if (reported->reported_beat >= reports->round_beat) return;
    if (!reports->complete && !describes && !has_changed(&reported->last, &report)) return;
    if (body->report_count == list->config->reports_max) {
        body->more = true;
        return;
    }
    reported->reported_beat = reports->beat;
    reported->last = report;
    if (describes) {
        copy_descriptor(&body->lists->descriptors[body->report_count], status->descriptor);
        report.descriptor = &body->lists->descriptors[body->report_count];
        reported->described = report.epoch;
        reported->wanted = false;
    }
    body->lists->reports[body->report_count++] = report;
}

static void report_gone(struct sim_reports *reports, struct sim_body *body) {
    for (uint32_t i = reports->count; i-- > 0;) {
        if (reports->replicas[i].seen_beat == reports->beat) continue;
        body->lists->gone[body->gone_count++] = reports->replicas[i].last.range_id;
        reports->replicas[i] = reports->replicas[--reports->count];
    }
}

static void add_symptoms(struct range_store *store, struct placement_store_figures *figures) {
    struct range_symptoms symptoms;
    range_store_symptoms(store, &symptoms);
    figures->service = symptoms.service;
    figures->full = symptoms.full;
    figures->link_count = symptoms.link_count;
    for (uint32_t i = 0; i < symptoms.link_count; i++)
        figures->links[i] =
            (struct placement_link){symptoms.links[i].node_id, symptoms.links[i].late_s};
}

static void begin_round(struct sim_reports *reports, const struct sim_config *config) {
    reports->round_beat = reports->beat;
    reports->describes = !reports->acknowledged;
    reports->complete = !reports->acknowledged || reports->until_complete == 0;
    reports->until_complete =
        reports->complete ? config->partial_rounds : reports->until_complete - 1;
}

void sim_reports_fill(struct sim_node *node, struct sim_body *heartbeat) {
    struct sim_reports *reports = &node->reports;
    struct report_list list = {&node->host.sim->config, reports, heartbeat};
    heartbeat->beat = ++reports->beat;
    if (!reports->round_beat || !reports->acknowledged) begin_round(reports, list.config);
    reports->acknowledged = false;
    heartbeat->complete = reports->complete;
    heartbeat->part = (uint32_t)(reports->beat - reports->round_beat);
    range_store_status(node->store, report_range, &list);
    report_gone(reports, heartbeat);
    heartbeat->figures.stalls = range_store_stalls(node->store);
    add_symptoms(node->store, &heartbeat->figures);
    heartbeat->figures.workers = range_store_worker_count(node->store);
    heartbeat->figures.split_operations_per_s = range_store_split_operations_per_s(node->store);
    if (!heartbeat->more) reports->round_beat = 0;
}

bool sim_reports_answered(struct sim_node *node, const struct sim_body *answer) {
    struct sim_reports *reports = &node->reports;
    for (uint32_t i = 0; i < answer->wanted_count; i++) {
        struct sim_reported *reported = find(reports, answer->lists->wanted[i]);
        if (reported) reported->wanted = true;
    }
    if (answer->beat != reports->beat) return false;
    reports->acknowledged = !answer->want_complete;
    return reports->round_beat != 0;
}
