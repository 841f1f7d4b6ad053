/* The verdict for people and for programs. */
#include "placement/report/health.h"

static void print_what(const struct placement_finding *finding, struct buf *lines) {
    if (finding->node_name) buf_printf(lines, "node %s ", finding->node_name);
    buf_printf(lines, "%s", finding->what);
}

void placement_health_print(const struct placement_health *health, struct buf *lines) {
    for (size_t i = 0; i < health->findings.count; i++) {
        const struct placement_finding *finding = &health->findings.items[i];
        buf_printf(lines, "NOT HEALTHY: ");
        print_what(finding, lines);
        if (finding->since_ms_ago.known)
            buf_printf(lines, ", for %s%.1f s", finding->since_at_least ? "at least " : "",
                       (double)finding->since_ms_ago.value / 1000);
        else
            buf_printf(lines, ", for an unknown time (--watch counts from now)");
        buf_printf(lines, "\n  what to do: %s\n", finding->advice);
    }
    for (size_t i = 0; i < health->notes.count; i++) {
        buf_printf(lines, "NOTE: ");
        print_what(&health->notes.items[i], lines);
        buf_printf(lines, "\n  %s\n", health->notes.items[i].advice);
    }
    if (health->healthy) buf_printf(lines, "healthy\n");
}

static cJSON *add_finding(const struct placement_finding *finding, cJSON *list) {
    cJSON *object = json_add_object(list, NULL);
    json_add_text(object, "kind", placement_kind_name(finding->kind));
    json_add_u64(object, "node", finding->node_id);
    json_add_text(object, "what", finding->what);
    json_add_text(object, "advice", finding->advice);
    return object;
}

void placement_health_add_json(const struct placement_health *health, cJSON *object) {
    cJSON *findings = json_add_array(object, "findings");
    for (size_t i = 0; i < health->findings.count; i++) {
        const struct placement_finding *finding = &health->findings.items[i];
        cJSON *item = add_finding(finding, findings);
        json_add_u64(item, "since_ms_ago", finding->since_ms_ago.value);
        json_add_bool(item, "since_at_least", finding->since_at_least);
    }
    cJSON *notes = json_add_array(object, "notes");
    for (size_t i = 0; i < health->notes.count; i++)
        add_finding(&health->notes.items[i], notes);
    json_add_bool(object, "healthy", health->healthy);
}
