#include "layers/console/routers.h"

#include <stdio.h>

#include "base/address.h"
#include "base/memory.h"
#include "layers/console/history.h"

#define NAME_BYTES_MAX 64u

struct console_router {
    char host[NAME_BYTES_MAX + 1], address[ADDRESS_BYTES_MAX + 1], version[NAME_BYTES_MAX + 1];
    char reached_at[ADDRESS_BYTES_MAX + 1];
    uint64_t heard_us;
    bool serves, insecure;
    uint64_t uptime_ms, streams;
    uint64_t certificate_expiry_s;                            /* UINT64_MAX: not known */
    uint64_t memory_bytes, write_p99_us, client_write_p99_us; /* UINT64_MAX: not known */
    double processors, calls_per_s, writes_per_s;
};

/* ---- hearing ---- */

static double per_s(double count, const struct rpc_router_counts *counts) {
    return count * 1e6 / (double)counts->elapsed_us;
}

/* A router that listens on a wildcard is reached on the host from which it reports. */
static void find_way(const struct rpc_router_report *report, struct console_router *router) {
    struct address told;
    const bool is_wildcard =
        !address_parse(slice_from_text(report->address), ADDRESS_TO_DIAL, &told) &&
        (slice_equal(told.host, SLICE_LITERAL("0.0.0.0")) ||
         slice_equal(told.host, SLICE_LITERAL("::")));
    if (is_wildcard && report->peer_host && report->peer_host[0])
        (void)snprintf(router->reached_at, sizeof(router->reached_at), "%s:%u", report->peer_host,
                       told.port);
    else
        memcpy(router->reached_at, router->address, sizeof(router->address));
}

static struct console_router router_of(const struct rpc_router_report *report, uint64_t now_us) {
    const struct rpc_router_counts *counts = &report->counts;
    double writes = 0;
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        writes += (double)counts->write_latency[i];
    struct console_router router = {
        .heard_us = now_us,
        .serves = report->serves,
        .insecure = report->insecure,
        .uptime_ms = report->uptime_ms,
        .streams = report->streams,
        .certificate_expiry_s =
            report->certificate_expiry_s ? report->certificate_expiry_s : UINT64_MAX,
        .memory_bytes = report->memory_bytes ? report->memory_bytes : UINT64_MAX,
        .write_p99_us = console_latency_quantile(counts->write_latency, 0.99),
        .client_write_p99_us = console_latency_quantile(report->client_writes.latency, 0.99),
        .processors = per_s((double)counts->processor_us / 1e6, counts),
        .calls_per_s = per_s((double)counts->calls, counts),
        .writes_per_s = per_s(writes, counts),
    };
    /* A text that is too long is cut. */
    (void)snprintf(router.host, sizeof(router.host), "%s", report->host);
    (void)snprintf(router.address, sizeof(router.address), "%s", report->address);
    (void)snprintf(router.version, sizeof(router.version), "%s", report->version);
    find_way(report, &router);
    return router;
}

static int compare_names(const struct console_router *a, const struct console_router *b) {
    int order = strcmp(a->host, b->host);
    return order ? order : strcmp(a->address, b->address);
}

/* Where the router is, or belongs. */
static uint32_t place_of(const struct console_routers *routers,
                         const struct console_router *router) {
    uint32_t low = 0, high = routers->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (compare_names(routers->by_name[middle], router) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static void drop(struct console_routers *routers, uint32_t at) {
    struct console_router **all = routers->by_name;
    struct console_router *dropped = all[at];
    memmove(all + at, all + at + 1, (--routers->count - at) * sizeof(*all));
    memory_free(dropped);
}

static void drop_longest_silent(struct console_routers *routers) {
    struct console_router **all = routers->by_name;
    uint32_t at = 0;
    for (uint32_t i = 1; i < routers->count; i++)
        if (all[i]->heard_us < all[at]->heard_us) at = i;
    drop(routers, at);
}

void console_routers_hear(struct console_routers *routers, const struct rpc_router_report *report,
                          uint64_t now_us) {
    const struct console_router router = router_of(report, now_us);
    struct console_router **all = routers->by_name;
    uint32_t at = place_of(routers, &router);
    const bool is_known = at < routers->count && compare_names(all[at], &router) == 0;
    if (report->has_stopped) {
        if (is_known) drop(routers, at);
        return;
    }
    if (!is_known) {
        if (routers->count == CONSOLE_ROUTERS_MAX) drop_longest_silent(routers);
        at = place_of(routers, &router);
        memmove(all + at + 1, all + at, (routers->count++ - at) * sizeof(*all));
        all[at] = MEMORY_NEW(struct console_router);
    }
    *all[at] = router;
}

void console_routers_done(struct console_routers *routers) {
    while (routers->count > 0)
        memory_free(routers->by_name[--routers->count]);
}

/* ---- the view ---- */

static void add_activity(const struct console_router *router, cJSON *object) {
    json_add_bool(object, "serves", router->serves);
    json_add_bool(object, "insecure", router->insecure);
    json_add_u64(object, "uptime_ms", router->uptime_ms);
    json_add_u64(object, "streams", router->streams);
    json_add_known(object, "memory_bytes", router->memory_bytes);
    json_add_decimal(object, "processors", router->processors, 3);
    json_add_decimal(object, "calls_per_s", router->calls_per_s, 1);
    json_add_decimal(object, "writes_per_s", router->writes_per_s, 1);
    json_add_known(object, "write_p99_us", router->write_p99_us);
    json_add_known(object, "client_write_p99_us", router->client_write_p99_us);
}

static void add_router(const struct console_router *router, uint64_t silent_us, cJSON *object) {
    json_add_escaped(object, "host", slice_from_text(router->host));
    json_add_escaped(object, "address", slice_from_text(router->address));
    json_add_escaped(object, "reached_at", slice_from_text(router->reached_at));
    json_add_escaped(object, "version", slice_from_text(router->version));
    json_add_u64(object, "seen_ms_ago", silent_us / 1000);
    json_add_known(object, "certificate_expiry_s", router->certificate_expiry_s);
    if (silent_us < CONSOLE_ROUTER_SILENT_US)
        add_activity(router, json_add_object(object, "activity"));
    else
        json_add_null(object, "activity");
}

void console_add_routers(const struct console_routers *routers, struct placement_page page,
                         uint64_t now_us, cJSON *object) {
    cJSON *list = json_add_array(object, "routers");
    uint64_t total = 0;
    for (uint32_t i = 0; i < routers->count; i++) {
        uint64_t silent_us = now_us - routers->by_name[i]->heard_us;
        if (silent_us >= CONSOLE_ROUTER_FORGOTTEN_US) continue;
        if (placement_page_has(page, total++))
            add_router(routers->by_name[i], silent_us, json_add_object(list, NULL));
    }
    json_add_u64(object, "total", total);
}
