#include "layers/backup/restore/history.h"

#include <inttypes.h>

#include "base/numbers.h"

#define WAITING "the backup has history that is ahead of the cluster's clock"

static void rehearse(struct backup_history *history, const struct ledger_copy_row *row) {
    struct backup_restoring *state = history->sender->state;
    history->newest_moment = max_u64(history->newest_moment, ledger_copy_moment(row));
    state->report.rewritten_entries += ledger_copy_kind_of(row) == LEDGER_COPY_REWRITTEN;
}

void backup_history_take(struct backup_history *history, struct range_export_row *row) {
    const struct backup_restoring *state = history->sender->state;
    if (row->kind != RANGE_EXPORT_PUT) return;
    struct ledger_copy_row copied = {row->key, row->value, row->ts};
    copied.version = ledger_copy_source_take(&history->source, &copied);
    if (!state->report.begun) rehearse(history, &copied);
    arena_reset(&history->arena);
    row->value = ledger_copy_value(&history->arena, &copied, 0);
}

static void ask_time(struct backup_history *history) {
    const struct slice into = history->sender->state->config.into;
    struct buf end = buf_from_slice(into);
    buf_append_byte(&end, 0);
    const struct backup_send scan = {
        .op = ROUTER_SCAN, .start = into, .end = slice_from_buf(&end), .asks_time = true};
    backup_sender_add(history->sender, &scan);
    history->has_asked_time = true;
    buf_done(&end);
}

static void await_clock(struct backup_history *history) {
    struct backup_restoring *state = history->sender->state;
    const uint64_t wait_ms = ledger_copy_wait_ms(history->newest_moment, state->cluster_ts);
    if (history->has_asked_time && wait_ms > LEDGER_COPY_WAIT_MS_MAX) {
        backup_restoring_fail(state, STATUS_INVALID,
                              WAITING
                              " by %" PRIu64 " s, and a restore of a prefix waits for at "
                              "most %u s; correct this cluster's clock if it is behind, or else "
                              "restore later",
                              wait_ms / 1000, LEDGER_COPY_WAIT_MS_MAX / 1000);
        return;
    }
    if (history->has_asked_time) history->ask_us = state->now_us + wait_ms * 1000;
    history->has_asked_time = false;
    if (state->now_us >= history->ask_us)
        ask_time(history);
    else
        backup_restoring_wait(state, history->ask_us, SLICE_LITERAL(WAITING));
}

bool backup_history_begin(struct backup_history *history) {
    if (history->newest_moment > history->sender->state->cluster_ts) {
        await_clock(history);
        return false;
    }
    ledger_copy_source_done(&history->source);
    return true;
}

void backup_history_done(struct backup_history *history) {
    ledger_copy_source_done(&history->source);
    arena_done(&history->arena);
}
