/* Metrics by the conventions of Prometheus: names, units and buckets. */
#include "base/telemetry/prometheus.h"

#include <criterion/criterion.h>

#include "base/telemetry/metrics.h"

#define OVEN_METRICS(X)                                     \
    X(oven_loaves_total, COUNTER, "loaves", "loaves baked") \
    X(oven_idle_us_total, COUNTER, "us", "time unused")     \
    X(oven_age_ms, GAUGE, "ms", "time since it was lit")    \
    X(oven_check_due_s, GAUGE, "s", "Unix time")            \
    X(oven_status, GAUGE, "", "ends like a unit")           \
    X(oven_bake_us, HISTOGRAM, "us", "one loaf")
#define OVEN_FAMILIES(X) X(oven_tray_us, HISTOGRAM, "us", "one loaf, by tray", "tray", 4)

METRICS_DECLARE(OVEN_METRICS)
METRIC_FAMILIES_DECLARE(OVEN_FAMILIES)
void oven_metrics_register(void);
void oven_families_register(void);
METRICS_DEFINE(oven, OVEN_METRICS)
METRIC_FAMILIES_DEFINE(oven, OVEN_FAMILIES)

static void set_up(void) {
    oven_metrics_register();
    oven_families_register();
}

TestSuite(prometheus, .init = set_up);

static unsigned times_rendered(const char *wanted) {
    struct buf text = {0};
    unsigned count = 0;
    prometheus_render_registry(&text);
    buf_append_byte(&text, 0);
    for (const char *at = (const char *)text.data; (at = strstr(at, wanted)); at++)
        count++;
    buf_done(&text);
    return count;
}

#define EXPECT_LINE(line) cr_expect_eq(times_rendered("\n" line "\n"), 1, "%s", line)

Test(prometheus, times_become_seconds) {
    metric_add(&metric_oven_loaves_total, INT64_MAX);
    metric_add(&metric_oven_idle_us_total, 1500001);
    metric_set(&metric_oven_age_ms, -250);
    metric_set(&metric_oven_check_due_s, 1800000001);
    EXPECT_LINE("flotilla_oven_loaves_total 9223372036854775807");
    EXPECT_LINE("# TYPE flotilla_oven_idle_seconds_total counter");
    EXPECT_LINE("flotilla_oven_idle_seconds_total 1.500001");
    EXPECT_LINE("flotilla_oven_age_seconds -0.25");
    EXPECT_LINE("flotilla_oven_check_due_seconds 1800000001");
    EXPECT_LINE("flotilla_oven_status 0");
}

Test(prometheus, buckets_are_cumulative_and_always_the_same) {
    unsigned of_empty = times_rendered("flotilla_oven_bake_seconds_bucket");
    const uint64_t values_us[] = {0, 1023, 1024, 3600000000};
    for (size_t i = 0; i < 4; i++)
        metric_observe(&metric_oven_bake_us, values_us[i]);
    cr_expect_eq(times_rendered("flotilla_oven_bake_seconds_bucket"), of_empty);
    EXPECT_LINE("flotilla_oven_bake_seconds_bucket{le=\"3.2e-05\"} 1");
    EXPECT_LINE("flotilla_oven_bake_seconds_bucket{le=\"0.001024\"} 2");
    EXPECT_LINE("flotilla_oven_bake_seconds_bucket{le=\"0.002048\"} 3");
    EXPECT_LINE("flotilla_oven_bake_seconds_bucket{le=\"33.554432\"} 3");
    EXPECT_LINE("flotilla_oven_bake_seconds_bucket{le=\"+Inf\"} 4");
    EXPECT_LINE("flotilla_oven_bake_seconds_sum 3600.002047");
    EXPECT_LINE("flotilla_oven_bake_seconds_count 4");
}

Test(prometheus, a_family_is_described_once) {
    metric_observe(metric_family_member(&family_oven_tray_us, 7), 100);
    metric_observe(metric_family_member(&family_oven_tray_us, 9), 100);
    EXPECT_LINE("# TYPE flotilla_oven_tray_seconds histogram");
    EXPECT_LINE("flotilla_oven_tray_seconds_bucket{tray=\"7\",le=\"+Inf\"} 1");
    cr_expect_eq(times_rendered("flotilla_oven_tray_seconds_count{"), 2);
}
