#include "layers/console/history.h"

#include "base/assert.h"

/* How many columns of a tier make one of the next. */
static const uint32_t joined_columns[CONSOLE_TIERS - 1] = {10, 6, 12};

void console_column_done(struct console_column *column) {
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        key_counts_done(&column->keys[kind]);
    console_node_samples_done(&column->nodes);
    *column = (struct console_column){0};
}

void console_history_done(struct console_history *history) {
    for (uint32_t level = 0; level < CONSOLE_TIERS; level++)
        for (uint32_t i = 0; i < CONSOLE_TIER_COLUMNS; i++)
            console_column_done(&history->tiers[level].ring[i]);
}

/* `age` 1 is the newest. */
static const struct console_column *column_at(const struct console_tier *tier, uint32_t age) {
    return &tier->ring[(tier->count - age) % CONSOLE_TIER_COLUMNS];
}

const struct console_column *console_history_newest(const struct console_history *history) {
    return history->tiers[0].count > 0 ? column_at(&history->tiers[0], 1) : NULL;
}

/* ---- adding ---- */

static void absorb(struct console_column *wide, const struct console_column *column) {
    wide->end_ms = column->end_ms;
    wide->told_ms += column->told_ms;
    if (column->nodes_missing > wide->nodes_missing) wide->nodes_missing = column->nodes_missing;
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++) {
        wide->operations[kind] += column->operations[kind];
        key_counts_add_all(&wide->keys[kind], &column->keys[kind], 1);
    }
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++) {
        wide->write_latency[i] += column->write_latency[i];
        wide->client_write_latency[i] += column->client_write_latency[i];
    }
    for (uint32_t i = 0; i < column->nodes.count; i++)
        console_node_samples_add(&wide->nodes, &column->nodes.items[i]);
}

static void push(struct console_history *history, uint32_t level, struct console_column *column);

static void join_pending(struct console_history *history, uint32_t level) {
    struct console_tier *tier = &history->tiers[level];
    if (tier->pending == 0) return;
    struct console_column wide = {.begin_ms = column_at(tier, tier->pending)->begin_ms};
    for (; tier->pending > 0; tier->pending--)
        absorb(&wide, column_at(tier, tier->pending));
    push(history, level + 1, &wide);
}

static void push(struct console_history *history, uint32_t level, struct console_column *column) {
    struct console_tier *tier = &history->tiers[level];
    struct console_column *slot = &tier->ring[tier->count++ % CONSOLE_TIER_COLUMNS];
    for (int kind = 0; kind < RANGE_OPERATIONS; kind++)
        key_counts_shrink(&column->keys[kind], kind == RANGE_CONFLICTS
                                                   ? CONSOLE_COLUMN_CONFLICTS_MAX
                                                   : CONSOLE_COLUMN_KEYS_MAX);
    console_node_samples_join(&column->nodes);
    console_column_done(slot);
    *slot = *column;
    *column = (struct console_column){0};
    if (level + 1 < CONSOLE_TIERS && ++tier->pending == joined_columns[level])
        join_pending(history, level);
}

/* No column spans a gap: time in which nobody looked must not pass for time without load. */
void console_history_add_take(struct console_history *history, struct console_column *column) {
    const struct console_column *newest = console_history_newest(history);
    ASSERT_CMP(column->begin_ms, <, column->end_ms);
    if (newest) ASSERT_CMP(newest->end_ms, <=, column->begin_ms);
    if (newest && newest->end_ms < column->begin_ms)
        for (uint32_t level = 0; level + 1 < CONSOLE_TIERS; level++)
            join_pending(history, level);
    push(history, 0, column);
}

/* ---- reading ---- */

static bool reaches(const struct console_tier *tier, uint64_t from_ms) {
    return tier->count <= CONSOLE_TIER_COLUMNS ||
           column_at(tier, CONSOLE_TIER_COLUMNS)->begin_ms <= from_ms;
}

static void select_newest(const struct console_tier *tier, uint64_t count,
                          struct console_period period, struct console_selection *selection) {
    uint32_t age = count < CONSOLE_TIER_COLUMNS ? (uint32_t)count : CONSOLE_TIER_COLUMNS;
    for (; age > 0; age--) {
        const struct console_column *column = column_at(tier, age);
        if (column->end_ms <= period.from_ms || column->begin_ms >= period.to_ms) continue;
        ASSERT_CMP(selection->count, <, CONSOLE_SELECTED_MAX);
        selection->columns[selection->count++] = column;
    }
}

void console_history_select(const struct console_history *history, struct console_period period,
                            struct console_selection *ret_selection) {
    const struct console_tier *tiers = history->tiers;
    uint32_t level = 0;
    while (level + 1 < CONSOLE_TIERS && !reaches(&tiers[level], period.from_ms))
        level++;
    ret_selection->count = 0;
    select_newest(&tiers[level], tiers[level].count, period, ret_selection);
    while (level-- > 0)
        select_newest(&tiers[level], tiers[level].pending, period, ret_selection);
}

uint64_t console_latency_quantile(const uint64_t buckets[METRIC_HISTOGRAM_BUCKETS],
                                  double quantile) {
    double total = 0, below = 0;
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        total += (double)buckets[i];
    for (uint32_t i = 0; total > 0 && i < METRIC_HISTOGRAM_BUCKETS; i++) {
        below += (double)buckets[i];
        if (below >= quantile * total) return metric_bucket_bound(i);
    }
    return UINT64_MAX;
}
