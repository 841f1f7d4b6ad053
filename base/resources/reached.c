#include "base/resources/reached.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/telemetry/metrics.h"

struct record {
    const char *name, *what, *way_out;
    struct metric count;
    _Atomic uint64_t last_ms, next_log_ms; /* monotonic */
};

#define RECORD(upper, name_, what_, way_out_)            \
    {.name = #name_,                                     \
     .what = (what_),                                    \
     .way_out = (way_out_),                              \
     .count = {.name = "limit_" #name_ "_reached_total", \
               .unit = "times",                          \
               .help = "how often " what_,               \
               .kind = METRIC_COUNTER}},

static struct record records[LIMIT_COUNT] = {LIMITS(RECORD)};

static uint64_t now_ms(void) {
    return clock_monotonic_us(clock_system()) / 1000;
}

void limit_reached_by(enum limit limit, struct slice user) {
    struct record *record = &records[limit];
    uint64_t at_ms = now_ms();
    uint64_t due_ms = atomic_load(&record->next_log_ms);
    atomic_store_explicit(&record->last_ms, at_ms, memory_order_relaxed);
    metric_add(&record->count, 1);
    if (at_ms < due_ms || !atomic_compare_exchange_strong(&record->next_log_ms, &due_ms,
                                                          at_ms + LIMIT_LOG_INTERVAL_MS))
        return;
    log_warn("limit_reached", "limit=%s%s%s count=%" PRId64 " what=\"%s\" way_out=\"%s\"",
             record->name, user.len > 0 ? " user=" : "", user.len > 0 ? log_bytes(user) : "",
             atomic_load(&record->count.value), record->what, record->way_out);
}

void limit_reached(enum limit limit) {
    limit_reached_by(limit, SLICE_EMPTY);
}

struct limit_report limit_report(enum limit limit) {
    const struct record *record = &records[limit];
    uint64_t count = (uint64_t)atomic_load(&record->count.value);
    uint64_t last_ms = atomic_load(&record->last_ms);
    return (struct limit_report){.name = record->name,
                                 .what = record->what,
                                 .way_out = record->way_out,
                                 .count = count,
                                 .ago_ms = now_ms() - last_ms};
}

void limit_metrics_register(void) {
    for (size_t i = 0; i < LIMIT_COUNT; i++)
        metrics_register(&records[i].count);
}
