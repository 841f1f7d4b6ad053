/* 1. One replay is under way at a time, and is polled until it ends.
 * 2. It has at most one watch, and reads pieces only once that watch has ended.
 * 3. An ended replay leaves no piece open, since the next one may have another span. */
#include "layers/backup/restore/replay.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "layers/backup/archive/later.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/runs.h"
#include "layers/backup/archive/upkeep.h"
#include "layers/backup/restore/call.h"
#include "router/watch.h"

#define READERS_MAX 16U /* a piece may take several round trips to an object store */
#define READ_BYTES (128U << 10)
#define TICK_ROWS 20000U
#define SILENCE_US 10000000U

/* What an earlier ledger's replay has seen of a piece: it has no key in [from, next). So with many
 * ledgers, each reads only the pieces that concern it. An empty `next` is no end. */
struct blank {
    struct buf from, next;
};

struct reading {
    struct backup_piece_reader *reader; /* NULL: the place is free */
    size_t piece;
};

struct backup_replay {
    struct backup_restoring *state;
    struct backup_call call; /* that lists the pieces */
    struct backup_later later;
    struct blank *blanks; /* for each piece; NULL: they are not listed yet */
    /* ---- of the replay under way ---- */
    struct ledger_replay *asked; /* NULL: there is none */
    struct router_watch *watch;
    bool is_watched;           /* to its end, or it is over */
    uint64_t after, compacted; /* where it began; not 0: where the next one can */
    uint64_t turn_us, heard_us;
    size_t next_piece;
    struct reading readings[READERS_MAX];
};

static const struct backup_catalog *catalog_of(const struct backup_replay *replay) {
    return backup_archive_catalog(replay->state->config.archive);
}

/* ---- the cluster ---- */

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct backup_replay *replay = ctx;
    replay->heard_us = 0;
    for (const struct range_event *event = events; event < events + count; event++)
        if (event->version <= replay->asked->until)
            replay->asked->take(
                replay->asked,
                &(struct ledger_event){event->key, event->value, event->version, event->deleted});
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct backup_replay *replay = ctx;
    replay->is_watched |= version >= replay->asked->until;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct backup_replay *replay = ctx;
    replay->asked->has_gap |= !replay->is_watched;
    if (!replay->is_watched) replay->compacted = compacted;
    replay->is_watched = true;
}

static void on_denied(void *ctx, struct slice why) {
    on_over(ctx, 0, why);
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    ((struct backup_replay *)ctx)->turn_us = at_us;
}

static void begin_watch(struct backup_replay *replay, uint64_t after) {
    static const struct router_watch_events events = {.changed = on_changed,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .denied = on_denied,
                                                      .wake_at = on_wake_at};
    const struct ledger_replay *asked = replay->asked;
    const struct router_interval span = {asked->span.start, asked->span.end};
    ASSERT(!replay->watch); /* invariant 2 */
    replay->after = after;
    replay->compacted = 0;
    replay->is_watched = after >= asked->until;
    if (replay->is_watched) return;
    replay->watch =
        router_watch_new(replay->state->config.router, &span, 1, after, false, &events, replay);
    router_watch_hurry(replay->watch, asked->until);
    replay->turn_us = replay->heard_us = 0;
}

static bool poll_watch(struct backup_replay *replay) {
    struct backup_restoring *state = replay->state;
    if (!replay->is_watched && state->now_us >= replay->turn_us) {
        replay->turn_us = UINT64_MAX;
        router_watch_turn(replay->watch, state->now_us);
    }
    if (replay->is_watched) {
        router_watch_free(replay->watch);
        replay->watch = NULL;
        if (replay->compacted <= replay->after) return true;
        begin_watch(replay, replay->compacted);
        backup_restoring_wait(state, state->now_us, SLICE_EMPTY);
        return false;
    }
    if (replay->heard_us == 0) replay->heard_us = state->now_us;
    const bool is_silent = state->now_us - replay->heard_us > SILENCE_US;
    backup_restoring_wait(state, min_u64(replay->turn_us, state->now_us + state->config.retry_us),
                          is_silent ? SLICE_LITERAL("a range does not report its changes")
                                    : SLICE_EMPTY);
    return false;
}

/* ---- the backup ---- */

/* The moment itself needs no later file. So neither later damage, which `backup verify` advises an
 * older moment for, nor a refused read with consent bars it. */
static void take_failure(struct backup_replay *replay, enum status status, struct slice why) {
    replay->asked->has_gap = true;
    if (backup_is_damage(status) || replay->state->config.accepts_damage) return;
    backup_restoring_fail(replay->state, status,
                          "%.*s. That file is later than the moment, and is read only to find "
                          "deleted transfers; to restore without it, give --accept-damage",
                          (int)why.len, (const char *)why.data);
}

static bool list_pieces(struct backup_replay *replay) {
    struct backup_restoring *state = replay->state;
    if (replay->blanks) return true;
    if (backup_call_begins(&replay->call)) {
        replay->later = (struct backup_later){
            state->config.prefix, slice_from_buf(&state->prefix_end), state->report.at_ts};
        backup_archive_list_later(state->config.archive, &replay->later, backup_call_answer,
                                  &replay->call);
    }
    if (replay->call.stage != BACKUP_CALL_ANSWERED) return false;
    if (replay->call.status != STATUS_OK) {
        replay->later.has_gap = true;
        take_failure(replay, replay->call.status, slice_from_buf(&replay->call.text));
        if (replay->state->report.over) return false;
    }
    replay->blanks = memory_zalloc((replay->later.piece_count + 1) * sizeof(struct blank));
    return true;
}

static bool may_have_rows(const struct backup_replay *replay, size_t piece) {
    const struct ledger_span span = replay->asked->span;
    const struct backup_coverage *coverage = &replay->later.pieces[piece].coverage;
    const struct blank *blank = &replay->blanks[piece];
    if (!backup_is_before_end(span.start, coverage->end) ||
        !backup_is_before_end(coverage->begin, span.end))
        return false;
    return blank->from.len == 0 || slice_compare(span.start, slice_from_buf(&blank->from)) < 0 ||
           (blank->next.len > 0 && slice_compare(slice_from_buf(&blank->next), span.end) < 0);
}

/* False: no piece is left. */
static bool open_next(struct backup_replay *replay, struct reading *reading) {
    const struct backup_read_options options = {replay->asked->span.start, READ_BYTES};
    while (replay->next_piece < replay->later.piece_count) {
        reading->piece = replay->next_piece++;
        if (!may_have_rows(replay, reading->piece)) continue;
        reading->reader = backup_piece_reader_new(replay->state->config.archive,
                                                  &replay->later.pieces[reading->piece], &options);
        return true;
    }
    return false;
}

static void tell_row(struct ledger_replay *asked, const struct backup_piece *piece,
                     const struct range_export_row *row) {
    struct ledger_event event = {row->key, .version = row->ts,
                                 .is_deletion = row->kind == RANGE_EXPORT_DELETION};
    if (row->kind == RANGE_EXPORT_RECORD || row->ts <= asked->after) return;
    if (backup_is_base(&piece->coverage)) event.kept_until = piece->coverage.until_ts;
    if (event.is_deletion || range_export_row_user_value(row, &event.value))
        asked->take(asked, &event);
    else
        asked->has_gap = true;
}

/* True: the piece is finished. */
static bool read_piece(struct backup_replay *replay, struct reading *reading, uint32_t *rows_left) {
    const struct ledger_span span = replay->asked->span;
    struct range_export_row row;
    for (; *rows_left > 0; --*rows_left) {
        const enum backup_read read = backup_piece_reader_next(reading->reader, &row);
        if (read == BACKUP_READ_WAIT) return false;
        if (read == BACKUP_READ_ROW && slice_compare(row.key, span.end) < 0) {
            tell_row(replay->asked, &replay->later.pieces[reading->piece], &row);
            continue;
        }
        if (read == BACKUP_READ_FAILED) {
            take_failure(replay, backup_piece_reader_status(reading->reader),
                         slice_from_text(backup_piece_reader_error(reading->reader)));
        } else {
            struct blank *blank = &replay->blanks[reading->piece];
            buf_assign(&blank->from, span.end);
            buf_assign(&blank->next, read == BACKUP_READ_ROW ? row.key : SLICE_EMPTY);
        }
        backup_piece_reader_free(reading->reader);
        reading->reader = NULL;
        return true;
    }
    backup_restoring_wait(replay->state, replay->state->now_us, SLICE_EMPTY);
    return false;
}

static bool read_pieces(struct backup_replay *replay) {
    uint32_t rows_left = TICK_ROWS;
    bool is_done = true;
    ASSERT(replay->is_watched && !replay->watch); /* invariant 2 */
    for (size_t i = 0; i < READERS_MAX; i++) {
        struct reading *reading = &replay->readings[i];
        while (reading->reader || open_next(replay, reading))
            if (!read_piece(replay, reading, &rows_left)) break;
        is_done &= !reading->reader;
    }
    return is_done;
}

/* ---- the history ---- */

/* The cluster comes first, since it forgets. A failure ends the restore. */
static enum ledger_read poll_replay(void *ctx, struct ledger_replay *asked, struct buf *error) {
    struct backup_replay *replay = ctx;
    ASSERT(!replay->asked || replay->asked == asked); /* invariant 1 */
    if (!replay->asked) {
        for (size_t i = 0; i < READERS_MAX; i++)
            ASSERT(!replay->readings[i].reader); /* invariant 3 */
        replay->asked = asked;
        replay->next_piece = 0;
        begin_watch(replay,
                    max_u64(asked->after, backup_catalog_newest_moment(catalog_of(replay))));
    }
    if (!poll_watch(replay) || !list_pieces(replay) || !read_pieces(replay) ||
        replay->state->report.over)
        return LEDGER_READ_WAIT;
    asked->has_gap |= replay->later.has_gap;
    replay->asked = NULL;
    return LEDGER_READ_END;
}

static uint64_t last_moment(void *ctx, uint64_t moment) {
    struct backup_windows windows = backup_catalog_windows(catalog_of(ctx));
    uint64_t ts = 0;
    for (size_t i = 0; i < windows.count && windows.items[i].first_ts <= moment; i++)
        ts = min_u64(windows.items[i].last_ts, moment);
    memory_free(windows.items);
    return ts;
}

struct ledger_row_history backup_replay_history(struct backup_replay *replay) {
    return (struct ledger_row_history){replay, poll_replay, last_moment};
}

struct backup_replay *backup_replay_new(struct backup_restoring *state) {
    struct backup_replay *replay = MEMORY_NEW(struct backup_replay);
    replay->state = replay->call.state = state;
    return replay;
}

void backup_replay_free(struct backup_replay *replay) {
    if (!replay) return;
    router_watch_free(replay->watch);
    for (size_t i = 0; i < READERS_MAX; i++)
        backup_piece_reader_free(replay->readings[i].reader);
    for (size_t i = 0; replay->blanks && i < replay->later.piece_count; i++) {
        buf_done(&replay->blanks[i].from);
        buf_done(&replay->blanks[i].next);
    }
    memory_free(replay->blanks);
    backup_later_done(&replay->later);
    backup_call_done(&replay->call);
    memory_free(replay);
}
