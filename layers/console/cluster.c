#include "layers/console/cluster.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "base/telemetry/process.h"
#include "layers/console/contention.h"
#include "placement/report/outlook.h"
#include "placement/report/status_print.h"
#include "placement/state/members.h"
#include "program/common.h"
#include "rpc/metrics.h"
#include "rpc/security/viewer.h"

/* A status serves for so many times as long as it took to make, and for half a second at least. */
#define SERVES_TIMES 50u
#define SERVES_US_MIN 500000u
/* After a longer pause nobody knows whether a finding has held all the time. */
#define WATCH_PAUSE_US_MAX 10000000u
/* Rounds of the largest cluster take less. */
#define CLIENT_LATENCY_MS 9000U /* before the newest round */
#define LOAD_AGE_MS_MAX 20000u

void console_status_done(struct console_status *status) {
    cJSON_Delete(status->json);
    placement_report_done(&status->report);
    placement_health_done(&status->health);
    *status = (struct console_status){0};
}

static void add_rate(cJSON *object, const char *name, const struct console_column *column,
                     enum range_operation kind) {
    if (column->told_ms == 0)
        json_add_null(object, name);
    else
        json_add_decimal(object, name, 1000 * column->operations[kind] / (double)column->told_ms,
                         1);
}

void console_add_load(const struct console_column *column, cJSON *object) {
    add_rate(object, "writes_per_s", column, RANGE_WRITES);
    add_rate(object, "reads_per_s", column, RANGE_READS);
    json_add_known(object, "write_p50_us", console_latency_quantile(column->write_latency, 0.5));
    json_add_known(object, "write_p99_us", console_latency_quantile(column->write_latency, 0.99));
    json_add_known(object, "client_write_p50_us",
                   console_latency_quantile(column->client_write_latency, 0.5));
    json_add_known(object, "client_write_p99_us",
                   console_latency_quantile(column->client_write_latency, 0.99));
    json_add_u64(object, "nodes_missing", column->nodes_missing);
}

/* ---- making a status ---- */

static void add_figures(const struct console_node_figures *figures, cJSON *object) {
    json_add_bool(object, "insecure", figures->insecure);
    json_add_known(object, "memory_bytes",
                   figures->memory_bytes ? figures->memory_bytes : UINT64_MAX);
    json_add_decimal(object, "processors", figures->processors, 3);
    json_add_decimal(object, "writes_per_s", figures->per_s[RANGE_WRITES], 1);
    json_add_decimal(object, "reads_per_s", figures->per_s[RANGE_READS], 1);
    json_add_known(object, "write_p99_us", figures->write_p99_us);
}

/* What a node said before its good-bye does not show that it still runs. */
static bool is_outdated(const struct console_node *node,
                        const struct placement_report_node *reported, uint64_t now_us) {
    return reported->down && reported->seen_ms_ago.known &&
           (now_us - node->heard_us) / 1000 >= reported->seen_ms_ago.value;
}

/* Adds what the collector knows of a node to its report and its JSON. `node` NULL: nothing is
 * known. Returns whether the node has said that it accepts plaintext. */
static bool complete_node(const struct console_node *node, uint64_t now_us,
                          struct placement_report_node *reported, cJSON *object) {
    enum console_hearing hearing =
        node && !is_outdated(node, reported, now_us) ? node->hearing : CONSOLE_NOT_ASKED;
    reported->probe.answers = hearing == CONSOLE_TOLD;
    reported->probe.has_problem = node && node->problem.len > 0;
    if (hearing == CONSOLE_NOT_ASKED)
        json_add_null(object, "answers");
    else
        json_add_bool(object, "answers", reported->probe.answers);
    json_add_escaped_or_null(object, "problem",
                             node ? slice_from_buf(&node->problem) : SLICE_EMPTY);
    if (hearing == CONSOLE_TOLD)
        add_figures(&node->figures, json_add_object(object, "activity"));
    else
        json_add_null(object, "activity");
    return hearing == CONSOLE_TOLD && node->figures.insecure;
}

static cJSON *first_node_json(const struct console_status *status) {
    return cJSON_GetObjectItemCaseSensitive(status->json, "nodes")->child;
}

static void complete_nodes(const struct console_collector *collector, uint64_t now_us,
                           struct console_status *status) {
    bool insecure = atomic_load(&metric_rpc_insecure.value) != 0;
    bool any_size = false;
    uint64_t alive = 0, data_bytes = 0;
    cJSON *object = first_node_json(status);
    for (size_t i = 0; i < status->report.node_count; i++) {
        struct placement_report_node *node = &status->report.nodes[i];
        if (complete_node(console_collector_node(collector, node->id), now_us, node, object))
            insecure = true;
        alive += node->alive;
        any_size = any_size || node->data_bytes.known;
        data_bytes += node->data_bytes.value;
        object = object->next;
    }
    json_add_bool(status->json, "insecure", insecure);
    json_add_u64(status->json, "node_count", status->report.node_count);
    json_add_u64(status->json, "nodes_alive", alive);
    json_add_known(status->json, "data_bytes", any_size ? data_bytes : UINT64_MAX);
}

static void add_members(struct placement_driver *driver, uint64_t now_us,
                        struct console_status *status) {
    struct placement_member_list list;
    cJSON *members = json_add_array(status->json, "members");
    placement_driver_members(driver, now_us, &list);
    for (uint32_t i = 0; i < list.count; i++) {
        const struct placement_member_status *member = &list.members[i];
        cJSON *object = json_add_object(members, NULL);
        json_add_u64(object, "id", member->member_id);
        json_add_escaped(object, "address", member->address);
        json_add_bool(object, "voter", member->voter);
        json_add_bool(object, "leads", member->leads);
        if (list.serves)
            json_add_bool(object, "alive", member->alive);
        else
            json_add_null(object, "alive");
    }
    placement_report_count_members(&status->report, &list, status->json);
}

/* While a lock holds up the clients, few of their writes end, and most rounds have none. */
static void widen_client_latency(const struct console_history *history,
                                 struct console_column *newest) {
    uint64_t end_ms = newest->begin_ms;
    const struct console_period before = {end_ms - min_u64(end_ms, CLIENT_LATENCY_MS), end_ms};
    struct console_selection selection;
    console_history_select(history, before, &selection);
    for (uint32_t i = 0; i < selection.count; i++)
        for (uint32_t bucket = 0; bucket < METRIC_HISTOGRAM_BUCKETS; bucket++)
            newest->client_write_latency[bucket] +=
                selection.columns[i]->client_write_latency[bucket];
}

static void add_newest_load(const struct console_history *history, uint64_t now_us, cJSON *status) {
    const struct console_column *column = console_history_newest(history);
    if (!column || column->end_ms + LOAD_AGE_MS_MAX <= now_us / 1000) {
        json_add_null(status, "load");
        return;
    }
    struct console_column shown = *column; /* borrows what that owns */
    widen_client_latency(history, &shown);
    console_add_load(&shown, json_add_object(status, "load"));
}

/* Replaces the JSON and the report by placement's status, as `flotilla admin status` gets it. */
static void take_status(struct placement_driver *driver, uint64_t now_us,
                        struct console_status *status) {
    struct placement_status told;
    placement_driver_status(driver, now_us, &told);
    cJSON_Delete(status->json);
    status->json = placement_status_json(&told);
    struct buf lines = {0};
    placement_add_outlook(driver, &told, &lines, status->json);
    buf_done(&lines);
    placement_report_decode_status(&status->report, status->json);
    json_add_u64(status->json, "range_count", told.range_count);
}

/* All viewers share the status, so it is made for one who sees no keys. */
static void judge(const struct console_collector *collector, uint64_t now_us,
                  struct console_status *status) {
    struct rpc_blockers blockers = {0};
    console_find_blockers(collector, &(struct rpc_viewer){.user = ""}, &blockers);
    for (size_t i = 0; i < status->report.node_count; i++) {
        struct placement_report_node *node = &status->report.nodes[i];
        const char *advice =
            node->stall_count > 0 ? rpc_blockers_advise(&blockers, node->id) : NULL;
        if (advice)
            node->probe.blocker = arena_copy_text(&status->report.arena, slice_from_text(advice));
    }
    rpc_blockers_done(&blockers);
    placement_health_judge(&status->health, &status->report, now_us / 1000);
}

void console_status_renew(struct console_status *status, const struct console_collector *collector,
                          uint64_t now_us) {
    bool leads = placement_driver_is_current(collector->driver, now_us);
    if (now_us < status->until_us && leads == status->made_leading) return;
    uint64_t before_us = process_thread_us();
    if (now_us > status->until_us + WATCH_PAUSE_US_MAX) console_status_done(status);
    take_status(collector->driver, now_us, status);
    complete_nodes(collector, now_us, status);
    add_members(collector->driver, now_us, status);
    placement_inspect_node_names(collector->driver, json_add_array(status->json, "node_names"));
    if (leads)
        placement_inspect_availability(collector->driver,
                                       json_add_object(status->json, "availability"));
    else
        json_add_null(status->json, "availability");
    add_newest_load(&collector->history, now_us, status->json);
    judge(collector, now_us, status);
    placement_health_add_json(&status->health, status->json);
    uint64_t serves_us = SERVES_TIMES * (process_thread_us() - before_us);
    status->made_leading = leads;
    status->made_us = now_us;
    status->until_us = now_us + (serves_us > SERVES_US_MIN ? serves_us : SERVES_US_MIN);
}

/* ---- views ---- */

/* The result borrows from the status. */
static void refer_to(const cJSON *from, const char *const *names, cJSON *into) {
    for (; *names; names++)
        if (!cJSON_AddItemReferenceToObject(into, *names,
                                            cJSON_GetObjectItemCaseSensitive(from, *names)))
            fatal("the status lacks %s, or memory ran out", *names);
}

void console_add_overview(const struct console_status *status, cJSON *object) {
    static const char *const names[] = {"cluster_id",
                                        "healthy",
                                        "findings",
                                        "notes",
                                        "insecure",
                                        "born",
                                        "replication_factor",
                                        "members",
                                        "node_count",
                                        "node_names",
                                        "nodes_alive",
                                        "range_count",
                                        "ranges_without_leader",
                                        "ranges_under_replicated",
                                        "availability",
                                        "data_bytes",
                                        "operators",
                                        "problems",
                                        "backup_age_ms",
                                        "holds",
                                        "load",
                                        NULL};
    json_add_text(object, "version", common_version());
    refer_to(status->json, names, object);
    static const char *const survival[] = {"known", "summary", "risks", NULL};
    refer_to(cJSON_GetObjectItemCaseSensitive(status->json, "survival"), survival,
             json_add_object(object, "survival"));
}

void console_add_nodes(const struct console_status *status, uint64_t node_id,
                       struct placement_page page, cJSON *object) {
    static const char *const names[] = {
        "id",       "name",    "address",        "labels",     "version",    "state",
        "alive",    "down",    "seen_ms_ago",    "answers",    "problem",    "problems",
        "replicas", "leaders", "behind_entries", "data_bytes", "disk_bytes", "disk_free_bytes",
        "activity", "unfit",   "unfit_ms",       NULL};
    cJSON *list = json_add_array(object, "nodes");
    const cJSON *node = first_node_json(status);
    uint64_t count = 0;
    for (size_t i = 0; i < status->report.node_count; i++, node = node->next) {
        if (node_id && status->report.nodes[i].id != node_id) continue;
        if (placement_page_has(page, count)) refer_to(node, names, json_add_object(list, NULL));
        count++;
    }
    json_add_u64(object, "total", count);
}
