#include "layers/backup/agent/spans.h"

#include "base/memory.h"
#include "layers/backup/archive/runs.h"

#define NOTHING UINT64_MAX
/* Each span that is passed over leaves a gap in the catalog for a while. */
#define LOOKAHEAD_SPANS 128U

/* The `after_ts` of the piece that the chain lacks, or NOTHING. */
static uint64_t lack_of(const struct agent_goal *goal, const struct backup_chain *chain) {
    if (goal->spans_damage && (!chain->base_ts || chain->reach_ts < goal->reach_ts))
        return goal->reach_ts;
    if (!chain->base_ts || chain->reach_ts < goal->reach_ts || chain->base_ts < goal->renewed_ts)
        return goal->bases ? 0 : NOTHING;
    return goal->increments && chain->reach_ts < goal->level_ts ? chain->reach_ts : NOTHING;
}

bool agent_goal_is_met(const struct agent_goal *goal, const struct backup_catalog *catalog) {
    struct backup_chains chains = backup_catalog_chains(catalog, UINT64_MAX);
    bool met = true;
    for (size_t i = 0; i < chains.count; i++)
        met &= lack_of(goal, &chains.items[i]) == NOTHING;
    backup_chains_done(&chains);
    return met;
}

void agent_spans_init(struct agent_spans *spans, const struct agent_goal *goal,
                      const struct backup_catalog *catalog) {
    *spans = (struct agent_spans){*goal, backup_catalog_chains(catalog, UINT64_MAX)};
    if (backup_chains_oldest_base(&spans->chains) >= goal->overdue_ts) spans->goal.renewed_ts = 0;
}

void agent_spans_done(struct agent_spans *spans) {
    backup_chains_done(&spans->chains);
    memory_free(spans->items);
    *spans = (struct agent_spans){0};
}

/* False: the range is not known yet. */
static bool end_with_range(struct agent_spans *spans, struct agent_state *state,
                           struct agent_span *span) {
    struct router *router = state->config.router;
    const struct range_descriptor *range = router_range_of(router, spans->next_key, &span->node_id);
    if (range) {
        span->range_start = arena_copy(&spans->chains.keys, slice_from_buf(&range->start));
        span->coverage.end = arena_copy(&spans->chains.keys, slice_from_buf(&range->end));
        spans->ask_at_us = 0;
        return true;
    }
    if (spans->ask_at_us) state->report.trouble = "placement does not answer with the range map";
    if (state->now_us >= spans->ask_at_us) {
        spans->ask_at_us = state->now_us + state->config.retry_us;
        router_ask_for_range(router, spans->next_key);
    }
    agent_wake_at(state, spans->ask_at_us);
    return false;
}

/* Changes are few, so a lone agent does not cut them into a piece for each range. */
void agent_spans_extend(struct agent_spans *spans, struct agent_state *state) {
    while (!spans->complete) {
        const struct backup_chain *chain = backup_chains_find(&spans->chains, spans->next_key);
        uint64_t lack = lack_of(&spans->goal, chain);
        struct agent_span span = {.coverage = {.begin = spans->next_key, .after_ts = lack}};
        struct slice *end = &span.coverage.end;
        bool is_cut = lack == 0 || (lack != NOTHING && state->config.shares);
        if (is_cut && !end_with_range(spans, state, &span)) return;
        for (; chain->end.len > 0 && backup_is_before_end(chain->end, *end); chain++)
            if (lack_of(&spans->goal, chain + 1) != lack) *end = chain->end;
        spans->next_key = *end;
        spans->complete = end->len == 0;
        if (lack == NOTHING) continue;
        MEMORY_RESERVE(spans->items, spans->cap, spans->count + 1);
        spans->items[spans->count++] = span;
    }
}

bool agent_spans_take(struct agent_spans *spans, const uint64_t *busy_nodes, size_t busy_count,
                      struct agent_span *ret_span) {
    for (size_t i = spans->open_idx; i < spans->count && i < spans->open_idx + LOOKAHEAD_SPANS;
         i++) {
        struct agent_span *span = &spans->items[i];
        bool free = !span->taken;
        for (size_t j = 0; j < busy_count; j++)
            free &= busy_nodes[j] != span->node_id;
        if (!free) continue;
        span->taken = true;
        *ret_span = *span;
        while (spans->open_idx < spans->count && spans->items[spans->open_idx].taken)
            spans->open_idx++;
        return true;
    }
    return false;
}
