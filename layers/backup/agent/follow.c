#include "layers/backup/agent/follow.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "router/watch.h"

#define STALLED_US 20000000U
#define EMPTY_CUTS_BEFORE_REST 10U

/* The changes in (after_ts, until_ts]. */
struct interval {
    uint64_t after_ts, until_ts;
    struct buf rows; /* those that are in no piece yet */
    size_t row_count;
    struct agent_batch *batch;
};

struct agent_follow {
    struct agent_state *state;
    struct agent_batches *batches;
    struct router_watch *watch;
    struct interval closing; /* zeroed between cuts */
    struct interval open;    /* its `until_ts` rises with its rows */
    uint64_t progress_ts, progress_us;
    uint64_t turn_at_us;
    uint64_t cut_us;     /* when the last cut began */
    uint64_t rest_us;    /* the pause before an empty cut; 0: it is the usual one */
    uint32_t empty_cuts; /* in a row */
};

/* ---- the watch's events ---- */

static size_t fuller_bytes(const struct agent_follow *follow) {
    return max_u64(follow->closing.rows.len, follow->open.rows.len);
}

static bool on_rows(void *ctx, struct slice rows) {
    struct agent_follow *follow = ctx;
    /* The margin is for answers that were under way when the watch was held. */
    if (fuller_bytes(follow) / 2 >= follow->state->config.piece_bytes) return false;
    struct decoder in = decoder_make(rows);
    struct range_export_row row;
    while (range_export_row_decode(&in, &row)) {
        ASSERT(row.ts > follow->progress_ts);
        struct interval *interval =
            row.ts > follow->open.after_ts ? &follow->open : &follow->closing;
        range_export_row_encode(&interval->rows, &row);
        interval->row_count++;
        interval->until_ts = max_u64(interval->until_ts, row.ts);
        follow->state->report.rows++;
    }
    ASSERT(!in.failed);
    if (rows.len > 0) follow->rest_us = follow->empty_cuts = 0;
    follow->state->report.row_bytes += rows.len;
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct agent_follow *follow = ctx;
    follow->progress_ts = version;
    follow->progress_us = follow->state->now_us;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct agent_follow *follow = ctx;
    if (compacted)
        agent_lose_history(follow->state, "the cluster has forgotten changes that were not stored");
    else
        agent_fail(follow->state, STATUS_UNAVAILABLE, why);
}

static void on_broken(void *ctx, uint64_t compacted, struct slice why) {
    struct agent_follow *follow = ctx;
    follow->state->met_break = true;
}

static void on_denied(void *ctx, struct slice why) {
    struct agent_follow *follow = ctx;
    follow->state->report.denied = true;
    agent_fail(follow->state, STATUS_INVALID, why);
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct agent_follow *follow = ctx;
    follow->turn_at_us = at_us;
}

/* ---- pieces and cuts ---- */

static int compare_rows(const void *a, const void *b) {
    return range_export_row_compare(a, b);
}

static struct backup_piece_writer *write_sorted(const struct interval *interval,
                                                struct backup_archive *archive) {
    if (interval->row_count == 0) return NULL;
    struct range_export_row *rows = memory_alloc(interval->row_count * sizeof *rows);
    struct decoder in = decoder_make(slice_from_buf(&interval->rows));
    for (size_t i = 0; i < interval->row_count; i++)
        ASSERT(range_export_row_decode(&in, &rows[i]));
    qsort(rows, interval->row_count, sizeof *rows, compare_rows);
    struct backup_piece_writer *writer = backup_piece_writer_new(archive);
    for (size_t i = 0; i < interval->row_count; i++)
        backup_piece_writer_add(writer, &rows[i]);
    memory_free(rows);
    return writer;
}

static void store_piece(const struct agent_follow *follow, struct interval *interval) {
    const struct backup_coverage coverage = {.after_ts = interval->after_ts,
                                             .until_ts = interval->until_ts};
    agent_batch_add_take(interval->batch, write_sorted(interval, follow->state->config.archive),
                         &coverage);
    buf_done(&interval->rows);
    interval->row_count = 0;
}

static void store_if_full(const struct agent_follow *follow, struct interval *interval) {
    if (interval->rows.len >= follow->state->config.piece_bytes &&
        agent_batches_have_room(follow->batches))
        store_piece(follow, interval);
}

static void open_interval(struct agent_follow *follow, uint64_t after_ts) {
    follow->open = (struct interval){
        .after_ts = after_ts, .until_ts = after_ts, .batch = agent_batch_new(follow->batches)};
}

/* A row that comes later starts the count again. */
static void count_empty_cut(struct agent_follow *follow) {
    const uint64_t usual_us = follow->state->config.cut_us;
    if (follow->empty_cuts < EMPTY_CUTS_BEFORE_REST) {
        follow->empty_cuts++;
        return;
    }
    const uint64_t most_us = agent_longest_pause_us(follow->state);
    follow->rest_us = min_u64(2 * max_u64(follow->rest_us, usual_us), most_us);
}

static void begin_cut(struct agent_follow *follow, uint64_t wanted_ts) {
    struct agent_state *state = follow->state;
    uint64_t cut_ts = max_u64(max_u64(follow->open.until_ts, follow->progress_ts), wanted_ts);
    if (follow->closing.batch || cut_ts == follow->open.after_ts) return;
    const uint64_t due_us = follow->cut_us + max_u64(state->config.cut_us, follow->rest_us);
    if (wanted_ts <= follow->open.after_ts && !agent_is_due(state, due_us)) return;
    follow->cut_us = state->now_us;
    count_empty_cut(follow);
    follow->closing = follow->open;
    follow->closing.until_ts = cut_ts;
    open_interval(follow, cut_ts);
    router_watch_hurry(follow->watch, cut_ts);
}

static void finish_cut(struct agent_follow *follow) {
    struct interval *closing = &follow->closing;
    if (!closing->batch || follow->progress_ts < closing->until_ts) return;
    if (!agent_batches_have_room(follow->batches)) return;
    store_piece(follow, closing);
    agent_batch_seal_take(closing->batch, closing->until_ts);
    *closing = (struct interval){0};
    agent_wake_at(follow->state, follow->state->now_us); /* the next cut may be due */
}

/* ---- the owner's calls ---- */

struct agent_follow *agent_follow_new(struct agent_batches *batches, uint64_t after_ts) {
    static const struct router_watch_events events = {.exported = on_rows,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .broken = on_broken,
                                                      .denied = on_denied,
                                                      .wake_at = on_wake_at};
    static const struct router_interval all_keys;
    struct agent_state *state = batches->state;
    struct agent_follow *follow = MEMORY_NEW(struct agent_follow);
    *follow = (struct agent_follow){.state = state,
                                    .batches = batches,
                                    .progress_ts = after_ts,
                                    .progress_us = state->now_us,
                                    .cut_us = state->now_us};
    open_interval(follow, after_ts);
    follow->watch =
        router_watch_new(state->config.router, &all_keys, 1, after_ts, false, &events, follow);
    return follow;
}

void agent_follow_free(struct agent_follow *follow) {
    if (!follow) return;
    router_watch_free(follow->watch);
    agent_batch_free(follow->closing.batch);
    agent_batch_free(follow->open.batch);
    buf_done(&follow->closing.rows);
    buf_done(&follow->open.rows);
    memory_free(follow);
}

void agent_follow_tick(struct agent_follow *follow, uint64_t wanted_ts) {
    struct agent_state *state = follow->state;
    if (state->now_us >= follow->turn_at_us) {
        follow->turn_at_us = UINT64_MAX;
        router_watch_turn(follow->watch, state->now_us);
    }
    begin_cut(follow, wanted_ts);
    finish_cut(follow);
    store_if_full(follow, &follow->closing);
    store_if_full(follow, &follow->open);
    bool held = fuller_bytes(follow) >= state->config.piece_bytes;
    router_watch_hold(follow->watch, held);
    agent_wake_at(state, follow->turn_at_us);
    if (held) follow->progress_us = state->now_us;
    if (state->now_us - follow->progress_us > STALLED_US)
        state->report.trouble = "a range does not report its changes; see `flotilla admin status`";
}

void agent_follow_rouse(struct agent_follow *follow, uint64_t ts) {
    if (ts > follow->open.after_ts) follow->rest_us = follow->empty_cuts = 0;
}

bool agent_follow_rests(const struct agent_follow *follow) {
    return follow->rest_us > follow->state->config.cut_us;
}

uint64_t agent_follow_cut_ts(const struct agent_follow *follow) {
    return follow->closing.batch ? follow->closing.after_ts : follow->open.after_ts;
}
