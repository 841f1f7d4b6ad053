#include "placement/plan/heat.h"

#include <math.h>

#include "base/memory.h"

/* How slowly the smoothed load follows: a burst of seconds moves nothing. */
#define SMOOTH_MS 120000.0
/* Ranges that vanish in a row by merges, and are looked past to find the next one. */
#define LOOK_AHEAD 64u
/* A new leader takes ten seconds to find the hot key again. */
#define HOT_KEY_MS 60000u
/* With fewer requests no key is hot, whatever was reported before the range went quiet. */
#define HOT_KEY_PER_S_MIN 10.0
/* A long period lasts so many times merge-after: a day by default, so it sees a nightly job. */
#define LONG_PERIOD_FACTOR 144U
#define SATURATED_CPU_PERCENT 80U

void plan_heats_done(struct plan_heats *heats) {
    memory_free(heats->rows);
    memory_free(heats->spare);
    *heats = (struct plan_heats){0};
}

static void make_room(struct plan_heats *heats, uint32_t count) {
    if (count <= heats->cap) return;
    heats->cap = count + count / 4;
    heats->rows = memory_realloc(heats->rows, heats->cap * sizeof(heats->rows[0]));
    heats->spare = memory_realloc(heats->spare, heats->cap * sizeof(heats->spare[0]));
}

double plan_heat_peak(const struct plan_heat *heat) {
    return heat->peak_now > heat->peak_before ? heat->peak_now : heat->peak_before;
}

double plan_heat_long_peak(const struct plan_heat *heat) {
    return fmax(heat->long_peak_now, heat->long_peak_before);
}

static double writes_of(const struct plan_range *range) {
    return (double)range->writes_per_s + range->extra_writes_per_s;
}

static double reads_of(const struct plan_range *range) {
    return (double)range->reads_per_s + range->extra_reads_per_s;
}

static void follow(struct plan_heat *heat, const struct plan_range *range, double weight,
                   bool new_period) {
    double load = writes_of(range) + reads_of(range);
    heat->writes_per_s += weight * (writes_of(range) - heat->writes_per_s);
    heat->reads_per_s += weight * (reads_of(range) - heat->reads_per_s);
    if (new_period) {
        heat->peak_before = heat->peak_now;
        heat->peak_now = 0;
    }
    if (load > heat->peak_now) heat->peak_now = load;
}

static void follow_hot_key(struct plan_heat *heat, const struct plan_range *range,
                           uint64_t now_ms) {
    bool was_hot = heat->hot_key;
    if (range->hot_key && writes_of(range) + reads_of(range) >= HOT_KEY_PER_S_MIN)
        heat->hot_key_until_ms = now_ms + HOT_KEY_MS;
    heat->hot_key = now_ms < heat->hot_key_until_ms;
    if (was_hot || !heat->hot_key) return;
    /* Its node has watched it for long enough, and a range that was just split off has no past. */
    heat->writes_per_s = writes_of(range);
    heat->reads_per_s = reads_of(range);
}

static bool is_saturated(const struct plan_view *view, const struct plan_range *range) {
    return range->kept_whole && range->leader != PLAN_NOWHERE &&
           (range->worker_saturated ||
            view->nodes[range->leader].cpu_percent >= SATURATED_CPU_PERCENT);
}

static void follow_saturation(struct plan_heat *heat, const struct plan_view *view,
                              const struct plan_range *range, uint64_t elapsed_ms) {
    if (heat->span_ms < view->now_ms && is_saturated(view, range))
        heat->saturated_ms += elapsed_ms;
    else
        heat->saturated_ms = 0;
}

static void follow_span(struct plan_heat *heat, const struct plan_range *range, uint64_t now_ms) {
    if (heat->span_version != range->span_version) heat->span_ms = now_ms;
    heat->span_version = range->span_version;
    heat->long_peak_now = fmax(heat->long_peak_now, writes_of(range) + reads_of(range));
}

static void add_long_peaks(struct plan_heat *heat, const struct plan_heat *from, uint32_t count) {
    for (uint32_t i = 0; i < count; i++) {
        heat->long_peak_now += from[i].long_peak_now;
        heat->long_peak_before += from[i].long_peak_before;
    }
}

static void begin_long_period(struct plan_heats *heats, uint64_t now_ms) {
    heats->long_period_ms = now_ms;
    for (uint32_t i = 0; i < heats->count; i++) {
        heats->rows[i].long_peak_before = heats->rows[i].long_peak_now;
        heats->rows[i].long_peak_now = 0;
    }
}

/* Ranges keep their order from view to view: what is new was split off, what is gone was merged. So
 * one walk along both finds every range without a table. */
void plan_heats_update(struct plan_heats *heats, const struct plan_view *view) {
    double elapsed_ms = (double)(view->now_ms - heats->updated_ms);
    bool new_period = view->now_ms - heats->period_ms >= view->settings.merge_after_ms / 2;
    uint32_t old = 0;
    make_room(heats, view->range_count);
    if (view->now_ms - heats->long_period_ms >= LONG_PERIOD_FACTOR * view->settings.merge_after_ms)
        begin_long_period(heats, view->now_ms);
    for (uint32_t i = 0; i < view->range_count; i++) {
        const struct plan_range *range = &view->ranges[i];
        uint32_t found = old;
        while (found < heats->count && found < old + LOOK_AHEAD &&
               heats->rows[found].range_id != range->range_id)
            found++;
        if (found < heats->count && heats->rows[found].range_id == range->range_id) {
            if (i > 0) add_long_peaks(&heats->spare[i - 1], &heats->rows[old], found - old);
            heats->spare[i] = heats->rows[found];
            old = found + 1;
            follow(&heats->spare[i], range, elapsed_ms / (elapsed_ms + SMOOTH_MS), new_period);
        } else {
            heats->spare[i] = (struct plan_heat){
                .range_id = range->range_id,
                .since_ms = view->now_ms,
                .span_ms = view->now_ms,
                .writes_per_s = writes_of(range),
                .reads_per_s = reads_of(range),
                .peak_now = writes_of(range) + reads_of(range),
            };
            if (old > 0) add_long_peaks(&heats->spare[i], &heats->rows[old - 1], 1);
        }
        follow_span(&heats->spare[i], range, view->now_ms);
        follow_hot_key(&heats->spare[i], range, view->now_ms);
        follow_saturation(&heats->spare[i], view, range, view->now_ms - heats->updated_ms);
    }
    if (view->range_count > 0 && old < heats->count)
        add_long_peaks(&heats->spare[view->range_count - 1], &heats->rows[old], heats->count - old);
    struct plan_heat *rows = heats->rows;
    heats->rows = heats->spare;
    heats->spare = rows;
    heats->count = view->range_count;
    heats->updated_ms = view->now_ms;
    if (new_period) heats->period_ms = view->now_ms;
}
