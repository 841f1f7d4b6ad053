/* The views of the cluster as a whole and of its nodes: placement's status, completed by what the
 * nodes told the collector, and judged as `flotilla admin status` judges it. */
#ifndef FLOTILLA_CONSOLE_CLUSTER_H
#define FLOTILLA_CONSOLE_CLUSTER_H

#include "layers/console/collector.h"
#include "placement/report/health.h"
#include "placement/report/inspect.h"

/* A status walks all ranges, so one serves for a while. Zeroed: there is none. */
struct console_status {
    cJSON *json;                    /* owned; the views borrow from it */
    struct placement_report report; /* the same, with the nodes in the same order */
    uint64_t made_us, until_us;
    bool made_leading;
    struct placement_health health;
};

void console_status_done(struct console_status *status);
/* Makes a new one unless the last still serves. None serves beyond a gain or loss of the lead. */
void console_status_renew(struct console_status *status, const struct console_collector *collector,
                          uint64_t now_us);

void console_add_overview(const struct console_status *status, cJSON *object);
/* `node_id` 0: all of them. */
void console_add_nodes(const struct console_status *status, uint64_t node_id,
                       struct placement_page page, cJSON *object);
/* writes_per_s, reads_per_s, write_p50_us, write_p99_us, nodes_missing */
void console_add_load(const struct console_column *column, cJSON *object);

#endif
