#include "base/telemetry/prometheus.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/telemetry/metrics_registry.h"

#define PREFIX "flotilla_"
/* Upper bounds of buckets are the powers of two between these: for microseconds, 32 us to 34 s. */
#define BOUND_MIN (UINT64_C(1) << 5)
#define BOUND_MAX (UINT64_C(1) << 25)

/* A metric as it is shown. */
struct exposed {
    const struct metric *metric;
    struct buf name;
    double per_base_unit; /* so many of the metric's units make one */
};

static bool cut_suffix(struct slice *name, const char *suffix) {
    size_t len = strlen(suffix);
    if (name->len < len || memcmp(name->data + name->len - len, suffix, len) != 0) return false;
    name->len -= len;
    return true;
}

static struct exposed expose(const struct metric *metric) {
    static const struct {
        const char *suffix;
        double per_second;
    } times[] = {{"_us", 1e6}, {"_ms", 1e3}, {"_s", 1}};
    struct exposed exposed = {.metric = metric, .per_base_unit = 1};
    struct slice stem = slice_from_text(metric->name);
    const char *total = cut_suffix(&stem, "_total") ? "_total" : "", *unit = "";
    for (size_t i = 0; i < sizeof(times) / sizeof(times[0]) && !unit[0]; i++) {
        if (!cut_suffix(&stem, times[i].suffix)) continue;
        unit = "_seconds";
        exposed.per_base_unit = times[i].per_second;
    }
    buf_printf(&exposed.name, PREFIX "%.*s%s%s", (int)stem.len, (const char *)stem.data, unit,
               total);
    return exposed;
}

static void append_number(struct buf *out, int64_t value, double per_base_unit) {
    if (per_base_unit == 1)
        buf_printf(out, "%" PRId64, value);
    else
        buf_printf(out, "%.15g", (double)value / per_base_unit);
}

static void render_sample(const struct exposed *exposed, const char *suffix, int64_t value,
                          double per_base_unit, struct buf *out) {
    buf_printf(out, "%s%s", (const char *)exposed->name.data, suffix);
    metric_append_labels(exposed->metric, NULL, out);
    buf_append_byte(out, ' ');
    append_number(out, value, per_base_unit);
    buf_append_byte(out, '\n');
}

/* `bound` 0: the last bucket. */
static void render_bucket(const struct exposed *exposed, uint64_t bound, uint64_t count,
                          struct buf *out) {
    char le[32] = "+Inf";
    if (bound) /* It fits. */
        (void)snprintf(le, sizeof(le), "%.15g", (double)bound / exposed->per_base_unit);
    buf_printf(out, "%s_bucket", (const char *)exposed->name.data);
    metric_append_labels(exposed->metric, le, out);
    buf_printf(out, " %" PRIu64 "\n", count);
}

/* Times are recorded in whole units, rounded down: what counts as 63 us was below 64. Returns the
 * count, which so equals the last bucket although others record meanwhile. */
static uint64_t render_buckets(const struct exposed *exposed, struct buf *out) {
    uint64_t count = 0, bound = BOUND_MIN;
    for (unsigned i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++) {
        count += atomic_load_explicit(&exposed->metric->buckets[i], memory_order_relaxed);
        if (bound > BOUND_MAX || metric_bucket_bound(i) != bound - 1) continue;
        render_bucket(exposed, bound, count, out);
        bound *= 2;
    }
    render_bucket(exposed, 0, count, out);
    return count;
}

static void render_samples(const struct exposed *exposed, struct buf *out) {
    int64_t value = atomic_load_explicit(&exposed->metric->value, memory_order_relaxed);
    if (exposed->metric->kind != METRIC_HISTOGRAM) {
        render_sample(exposed, "", value, exposed->per_base_unit, out);
        return;
    }
    uint64_t count = render_buckets(exposed, out);
    render_sample(exposed, "_sum", value, exposed->per_base_unit, out);
    render_sample(exposed, "_count", (int64_t)count, 1, out);
}

void prometheus_describe(struct buf *out, const char *name, const char *type, const char *help) {
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

void prometheus_render_registry(struct buf *out) {
    static const char *const types[] = {
        [METRIC_COUNTER] = "counter", [METRIC_GAUGE] = "gauge", [METRIC_HISTOGRAM] = "histogram"};
    const char *described = ""; /* the members of a family follow each other */
    for (const struct metric *metric = metrics_registry_first(); metric; metric = metric->next) {
        if (!metric_is_shown(metric)) continue;
        struct exposed exposed = expose(metric);
        if (strcmp(described, metric->name) != 0)
            prometheus_describe(out, (const char *)exposed.name.data, types[metric->kind],
                                metric->help);
        described = metric->name;
        render_samples(&exposed, out);
        buf_done(&exposed.name);
    }
}
