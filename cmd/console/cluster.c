#include "cmd/console/cluster.h"

#include "base/assert.h"
#include "base/telemetry/process.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/common.h"
#include "placement/report/status_print.h"
#include "placement/state/members.h"
#include "rpc/metrics.h"

/* A status serves for so many times as long as it took to make, and for half a second at least. */
#define SERVES_TIMES 50u
#define SERVES_US_MIN 500000u
/* After a longer pause nobody knows whether a finding has held all the time. */
#define WATCH_PAUSE_US_MAX 10000000u
/* Rounds of the largest cluster take less. */
#define LOAD_AGE_MS_MAX 20000u

void console_status_done(struct console_status *status) {
    cJSON_Delete(status->json);
    cJSON_Delete(status->last.findings);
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
static bool is_outdated(const struct console_node *node, const cJSON *object, uint64_t now_us) {
    return cJSON_IsTrue(admin_item(object, "down")) && admin_item(object, "seen_ms_ago") &&
           (now_us - node->heard_us) / 1000 >= admin_number(object, "seen_ms_ago");
}

/* `answers` and `problem` are what the judgement reads. */
static void complete_node(const struct console_node *node, uint64_t now_us, cJSON *object) {
    enum console_hearing hearing =
        node && !is_outdated(node, object, now_us) ? node->hearing : CONSOLE_NOT_ASKED;
    if (hearing == CONSOLE_NOT_ASKED)
        json_add_null(object, "answers");
    else
        json_add_bool(object, "answers", hearing != CONSOLE_SILENT);
    json_add_escaped_or_null(object, "problem",
                             node ? slice_from_buf(&node->problem) : SLICE_EMPTY);
    if (hearing == CONSOLE_TOLD)
        add_figures(&node->figures, json_add_object(object, "activity"));
    else
        json_add_null(object, "activity");
}

static void complete_nodes(const struct console_collector *collector, uint64_t now_us,
                           cJSON *status) {
    bool insecure = atomic_load(&metric_rpc_insecure.value) != 0;
    bool any_size = false;
    uint64_t count = 0, alive = 0, data_bytes = 0;
    cJSON *node;
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        complete_node(console_collector_node(collector, admin_number(node, "id")), now_us, node);
        insecure = insecure || cJSON_IsTrue(admin_item(admin_item(node, "activity"), "insecure"));
        count++;
        alive += cJSON_IsTrue(admin_item(node, "alive")) != 0;
        any_size = any_size || admin_item(node, "data_bytes");
        data_bytes += admin_number(node, "data_bytes");
    }
    json_add_bool(status, "insecure", insecure);
    json_add_u64(status, "node_count", count);
    json_add_u64(status, "nodes_alive", alive);
    json_add_known(status, "data_bytes", any_size ? data_bytes : UINT64_MAX);
}

static void add_members(struct placement_driver *driver, uint64_t now_us, cJSON *status) {
    struct placement_member_list list;
    cJSON *members = json_add_array(status, "members");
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
    admin_count_members(status, &list);
}

static void add_newest_load(const struct console_history *history, uint64_t now_us, cJSON *status) {
    const struct console_column *column = console_history_newest(history);
    if (column && column->end_ms + LOAD_AGE_MS_MAX > now_us / 1000)
        console_add_load(column, json_add_object(status, "load"));
    else
        json_add_null(status, "load");
}

/* As `flotilla admin status` gets it, which is what the judgement reads. */
static cJSON *placement_status_json(struct placement_driver *driver, uint64_t now_us) {
    struct placement_status status;
    struct buf text = {0};
    placement_driver_status(driver, now_us, &status);
    placement_status_print_json(&status, &text);
    cJSON *json = cJSON_ParseWithLength((const char *)text.data, text.len);
    if (!json) fatal("out of memory");
    json_add_u64(json, "range_count", status.range_count);
    buf_done(&text);
    return json;
}

void console_status_renew(struct console_status *status, const struct console_collector *collector,
                          uint64_t now_us) {
    struct buf lines = {0};
    bool leads = placement_driver_is_current(collector->driver, now_us);
    if (now_us < status->until_us && leads == status->made_leading) return;
    uint64_t before_us = process_thread_us();
    if (now_us > status->until_us + WATCH_PAUSE_US_MAX) console_status_done(status);
    cJSON_Delete(status->json);
    status->json = placement_status_json(collector->driver, now_us);
    complete_nodes(collector, now_us, status->json);
    add_members(collector->driver, now_us, status->json);
    if (leads)
        placement_inspect_availability(collector->driver,
                                       json_add_object(status->json, "availability"));
    else
        json_add_null(status->json, "availability");
    add_newest_load(&collector->history, now_us, status->json);
    admin_judge_health(status->json, now_us / 1000, &status->last, &lines);
    uint64_t serves_us = SERVES_TIMES * (process_thread_us() - before_us);
    status->made_leading = leads;
    status->made_us = now_us;
    status->until_us = now_us + (serves_us > SERVES_US_MIN ? serves_us : SERVES_US_MIN);
    buf_done(&lines);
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
}

void console_add_nodes(const struct console_status *status, uint64_t node_id,
                       struct placement_page page, cJSON *object) {
    static const char *const names[] = {
        "id",       "name",    "address",        "labels",     "version",    "state",
        "alive",    "down",    "seen_ms_ago",    "answers",    "problem",    "problems",
        "replicas", "leaders", "behind_entries", "data_bytes", "disk_bytes", "disk_free_bytes",
        "activity", "unfit",   "unfit_ms",       NULL};
    cJSON *list = json_add_array(object, "nodes");
    const cJSON *node;
    uint64_t count = 0;
    cJSON_ArrayForEach(node, admin_item(status->json, "nodes")) {
        if (node_id && admin_number(node, "id") != node_id) continue;
        if (placement_page_has(page, count)) refer_to(node, names, json_add_object(list, NULL));
        count++;
    }
    json_add_u64(object, "total", count);
}
