#include "backup/restore/history.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"

#define WRITE_MARKERS_MAX 1000U
#define SCANS_MAX 64U
#define WAITING "the backup has history that is ahead of the cluster's clock"

/* Empty: the key lies in no ledger. */
static struct slice ledger_prefix_of(struct slice key) {
    struct slice name;
    if (!ledger_of_key(key, &name)) return SLICE_EMPTY;
    return slice_make(key.data, (size_t)(name.data - key.data) + name.len + 1);
}

static bool is_restored_whole(const struct backup_history *history,
                              const struct backup_ledger *ledger) {
    return ledger->prefix.len >= history->sender->state->config.into.len;
}

/* Rows without a marker are a ledger in use, which the restore repairs and must not close. */
static bool gets_marker(const struct backup_history *history, const struct backup_ledger *ledger) {
    return is_restored_whole(history, ledger) && ledger->first_key != BACKUP_KEY_BEHIND_START;
}

static void note_ledger(struct backup_history *history, struct slice prefix) {
    const size_t count = history->ledger_count;
    if (count > 0 && slice_equal(prefix, slice_from_buf(&history->ledgers[count - 1].prefix)))
        return;
    MEMORY_RESERVE(history->ledgers, history->ledger_cap, count + 1);
    history->ledgers[history->ledger_count++] = (struct backup_ledger){buf_from_slice(prefix)};
}

/* In the second reading, which has the rows of the first. */
static bool is_copied_in(struct backup_history *history, struct slice prefix) {
    while (history->current < history->ledger_count &&
           !slice_equal(prefix, slice_from_buf(&history->ledgers[history->current].prefix)))
        history->current++;
    ASSERT(history->current < history->ledger_count);
    return gets_marker(history, &history->ledgers[history->current]);
}

static void rehearse(struct backup_history *history, const struct ledger_copy_row *row,
                     struct slice ledger) {
    struct backup_restoring *state = history->sender->state;
    const enum ledger_copy_kind kind = ledger_copy_kind_of(row);
    const bool takes_moved = router_has(state->config.router, FEATURE_MOVED_ENTRIES);
    history->newest_moment = max_u64(history->newest_moment, ledger_copy_moment(row));
    state->report.rewritten_entries +=
        kind == LEDGER_COPY_REWRITTEN || (kind == LEDGER_COPY_ADDED && !takes_moved);
    if (kind == LEDGER_COPY_MARKER)
        backup_restoring_fail(state, STATUS_INVALID,
                              "the prefix has a ledger that was half copied at that moment; "
                              "choose another with --at");
    if ((kind == LEDGER_COPY_BOOKS || kind == LEDGER_COPY_MOVED) && !takes_moved)
        backup_restoring_fail(state, STATUS_UNSUPPORTED,
                              "the prefix has a ledger, or imported or opening entries, which need "
                              "cluster version %u; finish the upgrade first",
                              feature_version(FEATURE_MOVED_ENTRIES));
    if (ledger.len > 0) note_ledger(history, ledger);
}

void backup_history_take(struct backup_history *history, struct range_export_row *row,
                         struct slice new_key) {
    const struct backup_restoring *state = history->sender->state;
    if (row->kind != RANGE_EXPORT_PUT) return;
    struct ledger_copy_row copied = {row->key, row->value, row->ts};
    const struct slice ledger = ledger_prefix_of(new_key);
    const bool has_marker = state->report.begun && ledger.len > 0 && is_copied_in(history, ledger);
    const uint64_t copy = has_marker ? state->config.entropy[1] >> 1 | 1U : 0;
    copied.version = ledger_copy_source_take(&history->source, &copied);
    if (!state->report.begun) rehearse(history, &copied, ledger);
    arena_reset(&history->arena);
    if (router_has(state->config.router, FEATURE_MOVED_ENTRIES))
        row->value = ledger_copy_value(&history->arena, &copied, copy);
}

static void send_markers(struct backup_history *history, bool removes) {
    struct decoder in = decoder_make(slice_from_buf(&history->markers));
    struct range_export_row row;
    while (decoder_left(&in) > 0) {
        const size_t start = history->markers.len - decoder_left(&in);
        for (uint32_t count = 0; count < WRITE_MARKERS_MAX; count++)
            if (!range_export_row_decode(&in, &row)) break;
        ASSERT(!in.failed);
        const size_t end = history->markers.len - decoder_left(&in);
        const struct backup_send write = {
            .op = ROUTER_WRITE,
            .rows = slice_make(history->markers.data + start, end - start),
            .is_unconditional = true,
            .removes = removes};
        backup_sender_add(history->sender, &write);
        history->marking = history->sender->made;
    }
}

static void ask_time(struct backup_history *history) {
    const struct slice into = history->sender->state->config.into;
    struct buf end = buf_from_slice(into);
    buf_append_byte(&end, 0);
    const struct backup_send scan = {
        .op = ROUTER_SCAN, .start = into, .end = slice_from_buf(&end), .is_unconditional = true};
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

static void look_for_ledgers(struct backup_history *history) {
    struct buf end = {0};
    for (uint32_t i = 0; i < SCANS_MAX && history->asked_count < history->ledger_count; i++) {
        struct backup_ledger *ledger = &history->ledgers[history->asked_count++];
        struct backup_send scan = {.op = ROUTER_SCAN,
                                   .start = slice_from_buf(&ledger->prefix),
                                   .first_key = &ledger->first_key};
        if (buf_assign_prefix_end(&end, scan.start)) scan.end = slice_from_buf(&end);
        backup_sender_add(history->sender, &scan);
    }
    buf_done(&end);
}

/* False: the restore has failed. */
static bool choose_markers(struct backup_history *history) {
    for (size_t i = 0; i < history->ledger_count; i++) {
        const struct backup_ledger *ledger = &history->ledgers[i];
        if (!is_restored_whole(history, ledger) && ledger->first_key == BACKUP_NO_KEY) {
            backup_restoring_fail(history->sender->state, STATUS_INVALID,
                                  "the prefix is only a part of a ledger that the cluster lacks, "
                                  "and would book transfers twice; restore all of it, with "
                                  "--prefix @ledger:NAME/");
            return false;
        }
        const struct range_export_row put = {.kind = RANGE_EXPORT_PUT,
                                             .key = slice_from_buf(&ledger->prefix),
                                             .ts = 1,
                                             .value = SLICE_LITERAL("restore")};
        if (gets_marker(history, ledger)) range_export_row_encode(&history->markers, &put);
    }
    return true;
}

bool backup_history_begin(struct backup_history *history) {
    if (history->newest_moment > history->sender->state->cluster_ts) {
        await_clock(history);
        return false;
    }
    if (history->asked_count < history->ledger_count) {
        look_for_ledgers(history);
        return false;
    }
    if (!choose_markers(history)) return false;
    ledger_copy_source_done(&history->source);
    send_markers(history, false);
    return true;
}

bool backup_history_is_ready(const struct backup_history *history) {
    return history->marking == 0 || backup_sender_passed(history->sender, history->marking);
}

bool backup_history_finish(struct backup_history *history) {
    const bool has_markers = history->markers.len > 0;
    send_markers(history, true);
    buf_clear(&history->markers);
    return !has_markers;
}

void backup_history_done(struct backup_history *history) {
    ledger_copy_source_done(&history->source);
    arena_done(&history->arena);
    buf_done(&history->markers);
    for (size_t i = 0; i < history->ledger_count; i++)
        buf_done(&history->ledgers[i].prefix);
    memory_free(history->ledgers);
}
