#include "layers/backup/agent/scan.h"

#include "base/numbers.h"

/* Under a rate limit, so that it is met evenly and not in bursts. */
#define PAGES_PER_S 10U

static uint32_t page_bytes_of(const struct backup_agent_config *config) {
    uint32_t most = limit_or_max(config->page_bytes, RANGE_REPLY_BYTES_MAX);
    if (!config->bytes_per_s) return most;
    return (uint32_t)min_u64(most, config->bytes_per_s / PAGES_PER_S + 1);
}

void agent_scan_start(struct agent_scan *scan, const struct backup_coverage *coverage, bool brief) {
    struct agent_state *state = scan->batches->state;
    bool is_base = coverage->after_ts == 0;
    const struct router_export_config config = {.start = coverage->begin,
                                                .end = coverage->end,
                                                .after = coverage->after_ts,
                                                .until = coverage->until_ts,
                                                .newest_only = is_base,
                                                .records = true,
                                                .page_bytes = page_bytes_of(&state->config)};
    scan->export = router_export_new(state->config.router, &config);
    buf_assign(&scan->begin, coverage->begin);
    buf_assign(&scan->end, coverage->end);
    buf_assign(&scan->last_key, coverage->begin);
    scan->after_ts = coverage->after_ts;
    scan->until_ts = coverage->until_ts;
    scan->brief = brief;
    scan->seal_at_us = state->now_us + state->config.cut_us;
    state->report.took_base |= is_base;
}

static void end_export(struct agent_scan *scan) {
    if (scan->export) router_export_free(scan->export);
    scan->export = NULL;
    scan->has_page = false;
}

void agent_scan_done(struct agent_scan *scan) {
    end_export(scan);
    backup_piece_writer_free(scan->writer);
    agent_batch_free(scan->batch);
    buf_done(&scan->begin);
    buf_done(&scan->end);
    buf_done(&scan->last_key);
    buf_done(&scan->trouble);
    *scan = (struct agent_scan){.batches = scan->batches};
}

static void end_piece(struct agent_scan *scan, struct slice end) {
    const struct backup_coverage coverage = {slice_from_buf(&scan->begin), end, scan->after_ts,
                                             scan->until_ts};
    if (!scan->batch) scan->batch = agent_batch_new(scan->batches);
    agent_batch_add_take(scan->batch, scan->writer, &coverage);
    scan->writer = NULL;
}

/* This piece and the next both cover the last key. */
static void end_piece_within_key(struct agent_scan *scan) {
    buf_append_byte(&scan->last_key, 0);
    end_piece(scan, slice_from_buf(&scan->last_key));
    scan->last_key.len--;
    buf_assign(&scan->begin, slice_from_buf(&scan->last_key));
}

static void seal_before(struct agent_scan *scan, struct slice key) {
    end_piece(scan, key);
    agent_batch_seal_take(scan->batch, 0);
    scan->batch = NULL;
    buf_assign(&scan->begin, key);
    buf_assign(&scan->last_key, key);
}

static bool is_full(const struct agent_scan *scan) {
    return scan->writer && backup_piece_writer_piece(scan->writer)->row_bytes >=
                               scan->batches->state->config.piece_bytes;
}

/* Ends the piece before the next row, which has this key, if that is due. False: there is no room,
 * or the scan is over. `may_pause`: the page has been worth reading, so a brief scan may end. */
static bool come_to(struct agent_scan *scan, struct slice key, bool may_pause) {
    struct agent_state *state = scan->batches->state;
    bool late = may_pause && state->now_us >= scan->seal_at_us;
    if (!late && !scan->batch && !is_full(scan)) return true;
    if (!agent_batches_have_room(scan->batches)) return false;
    if (slice_equal(key, slice_from_buf(&scan->last_key))) {
        if (is_full(scan)) end_piece_within_key(scan);
        return true;
    }
    seal_before(scan, key);
    if (!scan->brief) scan->seal_at_us = state->now_us + state->config.cut_us;
    if (late && scan->brief) end_export(scan);
    return scan->export != NULL;
}

static void add_row(struct agent_scan *scan, const struct range_export_row *row) {
    struct agent_state *state = scan->batches->state;
    if (!scan->writer) scan->writer = backup_piece_writer_new(state->config.archive);
    backup_piece_writer_add(scan->writer, row);
    buf_assign(&scan->last_key, row->key);
    state->report.rows++;
}

/* False: as for come_to. */
static bool write_page(struct agent_scan *scan) {
    struct decoder rest = scan->rows;
    struct range_export_row row;
    while (range_export_row_decode(&rest, &row)) {
        if (!come_to(scan, row.key, slice_equal(row.key, scan->next_key))) return false;
        add_row(scan, &row);
        scan->rows = rest;
    }
    if (scan->next_key.len > 0 && !come_to(scan, scan->next_key, true)) return false;
    scan->has_page = false;
    return true;
}

/* The page is written in the next turn, after the request for the next page has left. */
static void take_page(struct agent_scan *scan, const struct router_export_result *page) {
    struct agent_state *state = scan->batches->state;
    scan->has_page = true;
    scan->rows = decoder_make(page->rows);
    scan->next_key = page->next_key;
    state->report.row_bytes += page->rows.len;
    if (state->config.bytes_per_s)
        state->read_at_us = state->now_us + page->rows.len * 1000000 / state->config.bytes_per_s;
    agent_wake_at(state, state->now_us);
}

static void poll_export(struct agent_scan *scan) {
    struct agent_state *state = scan->batches->state;
    struct router_export_result result;
    switch (router_export_poll(scan->export, state->now_us, &result)) {
    case ROUTER_EXPORT_WAITING:
        buf_assign(&scan->trouble, result.why);
        if (result.why.len > 0) state->report.trouble = buf_text(&scan->trouble);
        agent_wake_at(state, result.due_us);
        break;
    case ROUTER_EXPORT_PAGE:
        take_page(scan, &result);
        break;
    case ROUTER_EXPORT_DONE:
        seal_before(scan, slice_from_buf(&scan->end));
        end_export(scan);
        break;
    case ROUTER_EXPORT_FAILED:
        state->report.denied = result.denied;
        if (result.broken)
            state->met_break = true;
        else if (result.compacted && (scan->after_ts || state->config.shares) &&
                 agent_is_single_full(state))
            state->forgotten = true;
        else if (result.compacted)
            agent_lose_history(state, "the cluster has forgotten history that the backup needs");
        else
            agent_fail(state, STATUS_INVALID, result.why);
        break;
    }
}

void agent_scan_tick(struct agent_scan *scan) {
    if (scan->has_page && !write_page(scan)) return;
    if (agent_batches_have_room(scan->batches) &&
        agent_is_due(scan->batches->state, scan->batches->state->read_at_us))
        poll_export(scan);
}
