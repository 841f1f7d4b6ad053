#include "layers/backup/agent/pass.h"

#include "base/numbers.h"

/* An agent that works seals a batch in one interval, and lists it in the next. */
#define STALLED_INTERVALS 3U

static struct agent_state *state_of(const struct agent_pass *pass) {
    return pass->batches->state;
}

static const struct backup_catalog *catalog_of(const struct agent_pass *pass) {
    return backup_archive_catalog(state_of(pass)->config.archive);
}

void agent_pass_start(struct agent_pass *pass, const struct agent_goal *goal) {
    pass->running = true;
    agent_spans_init(&pass->spans, goal, catalog_of(pass));
    for (size_t i = 0; i < AGENT_LANES; i++)
        pass->lanes[i] = (struct agent_lane){pass, .scan.batches = pass->batches};
}

void agent_pass_done(struct agent_pass *pass) {
    for (struct agent_lane *lane = pass->lanes; lane < pass->lanes + AGENT_LANES; lane++) {
        if (lane->stage == AGENT_LANE_RESERVING)
            backup_archive_cancel_reserving(state_of(pass)->config.archive, lane);
        agent_scan_done(&lane->scan);
    }
    agent_spans_done(&pass->spans);
    *pass = (struct agent_pass){pass->batches};
}

/* ---- lanes ---- */

static void free_lane(struct agent_lane *lane) {
    lane->stage = AGENT_LANE_FREE;
    lane->pass->spans_done++;
}

static void on_reserved(void *ctx, const struct backup_object_result *result) {
    struct agent_lane *lane = ctx;
    lane->stage = AGENT_LANE_READING;
    if (result->status == STATUS_EXISTS)
        free_lane(lane);
    else if (result->status != STATUS_OK)
        agent_fail(state_of(lane->pass), result->status, slice_from_text(result->error));
}

static void reserve(struct agent_lane *lane) {
    struct buf task = buf_from_slice(lane->span.range_start);
    encode_u64(&task, lane->span.coverage.after_ts);
    encode_u64(&task, lane->pass->round);
    lane->stage = AGENT_LANE_RESERVING;
    backup_archive_reserve(state_of(lane->pass)->config.archive, slice_from_buf(&task), on_reserved,
                           lane);
    buf_done(&task);
}

/* Returns whether any lane has a span. */
static bool fill_lanes(struct agent_pass *pass) {
    uint64_t busy_nodes[AGENT_LANES];
    size_t count = 0;
    for (struct agent_lane *lane = pass->lanes; lane < pass->lanes + AGENT_LANES; lane++)
        if (lane->stage != AGENT_LANE_FREE) busy_nodes[count++] = lane->span.node_id;
    for (struct agent_lane *lane = pass->lanes; lane < pass->lanes + AGENT_LANES; lane++) {
        if (lane->stage != AGENT_LANE_FREE) continue;
        if (!agent_spans_take(&pass->spans, busy_nodes, count, &lane->span)) break;
        busy_nodes[count++] = lane->span.node_id;
        lane->stage = AGENT_LANE_READING;
        if (state_of(pass)->config.shares) reserve(lane);
    }
    return count > 0;
}

static void read_lane(struct agent_lane *lane, uint64_t until_ts) {
    struct agent_spans *spans = &lane->pass->spans;
    struct backup_coverage *left = &lane->span.coverage;
    /* Bases alone are taken beside the following, where each brief scan lets the hold move on. */
    bool brief = state_of(lane->pass)->config.continuous && !spans->goal.increments;
    while (lane->stage == AGENT_LANE_READING) {
        left->until_ts = until_ts;
        if (!lane->scan.export) agent_scan_start(&lane->scan, left, brief);
        agent_scan_tick(&lane->scan);
        if (lane->scan.export) return;
        left->begin = arena_copy(&spans->chains.keys, slice_from_buf(&lane->scan.begin));
        if (slice_equal(left->begin, left->end)) free_lane(lane);
    }
}

/* Returns whether a lane has become free. */
static bool read_lanes(struct agent_pass *pass, uint64_t until_ts) {
    const struct backup_agent_report *report = &state_of(pass)->report;
    size_t first = pass->first_lane, spans_done = pass->spans_done;
    for (size_t i = first; i < first + AGENT_LANES; i++) {
        uint64_t row_bytes = report->row_bytes;
        read_lane(&pass->lanes[i % AGENT_LANES], until_ts);
        if (report->row_bytes > row_bytes) pass->first_lane = (i + 1) % AGENT_LANES;
    }
    return pass->spans_done > spans_done;
}

/* ---- the pass ---- */

static void await_others(struct agent_pass *pass) {
    struct agent_state *state = state_of(pass);
    const struct agent_goal goal = pass->spans.goal;
    if (pass->seen_manifest != catalog_of(pass)->last_manifest || pass->batches->first) {
        pass->seen_manifest = catalog_of(pass)->last_manifest;
        pass->stalled_at_us = state->now_us + STALLED_INTERVALS * state->config.cut_us;
        if (agent_goal_is_met(&goal, catalog_of(pass))) agent_pass_done(pass);
    } else if (agent_is_due(state, pass->stalled_at_us)) {
        uint64_t round = pass->round + 1;
        agent_pass_done(pass);
        agent_pass_start(pass, &goal);
        pass->round = round;
        agent_wake_at(state, state->now_us);
    }
}

void agent_pass_tick(struct agent_pass *pass, uint64_t until_ts) {
    struct agent_state *state = state_of(pass);
    if (!pass->running) return;
    agent_spans_extend(&pass->spans, state);
    do
        pass->reading = fill_lanes(pass);
    while (read_lanes(pass, until_ts));
    state->report.spans_done = pass->spans_done;
    /* A later round takes over from dead agents, and only then learns how much they have left. */
    state->report.span_count = pass->spans.goal.bases && pass->round == 0 ? pass->spans.count : 0;
    state->report.awaits_others = state->config.shares && pass->spans.goal.bases &&
                                  !pass->reading && pass->spans.complete && !pass->batches->first;
    if (pass->reading || !pass->spans.complete) return;
    if (state->config.shares)
        await_others(pass);
    else
        agent_pass_done(pass);
}

uint64_t agent_pass_needed_ts(const struct agent_pass *pass) {
    uint64_t ts = UINT64_MAX;
    for (size_t i = 0; i < AGENT_LANES; i++) {
        const struct agent_scan *scan = &pass->lanes[i].scan;
        if (scan->export) ts = min_u64(ts, scan->after_ts ? scan->after_ts : scan->until_ts);
    }
    return ts;
}
