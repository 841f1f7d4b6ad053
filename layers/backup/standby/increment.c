/* The steps that send an increment to the ranges of a standby, under the state's `begun_ts`:
 *
 *   APPLY  the rows of the state's plan
 *   FENCE  nothing, to every range, which voids all earlier increments
 *   UNDO   removes the rows that the ranges have above the moment
 *   SEAL   the last entry of a standby, in every range; it begins a new history, except after a
 *          planned switch
 *
 * The rows are cut where the router believes ranges to end, so that the ranges work side by side.
 * Where it is wrong, the sender goes on from range to range. */
#include "base/memory.h"
#include "layers/backup/archive/runs.h"
#include "layers/backup/restore/layers.h"
#include "layers/backup/restore/sender.h"
#include "layers/backup/standby/steps.h"

#define CALLS_MAX 32U

struct backup_increment {
    struct backup_restoring *state;
    enum step step;
    struct backup_sender sender;
    struct backup_answers answers;
    bool begins_history, is_sent;
    /* ---- APPLY ---- */
    struct backup_layers layers;
    struct backup_merge *merge;
    /* ---- UNDO ---- */
    struct router_export *export;
    struct decoder page;
    bool has_lost_history;
    /* The rows of the next call. Without rows, `first` is the key of the next range. */
    struct buf batch, first, last, range_end;
    uint64_t ask_us; /* for the range map */
};

static struct backup_increment *increment_new(struct backup_restoring *state, enum step step,
                                              uint64_t after_ts) {
    struct backup_increment *increment = MEMORY_NEW(struct backup_increment);
    *increment = (struct backup_increment){state, step, .page = decoder_make(SLICE_EMPTY)};
    backup_sender_init(&increment->sender, state);
    backup_layers_init(&increment->layers, state);
    const struct router_export_config later = {
        .after = after_ts, .until = state->begun_ts, .records = true, .in_promotion = true};
    if (step == APPLY) backup_layers_start(&increment->layers);
    if (step == UNDO) increment->export = router_export_new(state->config.router, &later);
    return increment;
}

void backup_increment_free(struct backup_increment *increment) {
    if (!increment) return;
    backup_sender_done(&increment->sender);
    backup_merge_free(increment->merge);
    backup_layers_done(&increment->layers);
    router_export_free(increment->export);
    buf_done(&increment->answers.reached);
    buf_done(&increment->batch);
    buf_done(&increment->first);
    buf_done(&increment->last);
    buf_done(&increment->range_end);
    memory_free(increment);
}

static void send(struct backup_increment *increment, struct slice end) {
    const struct backup_send call = {.op = ROUTER_IMPORT,
                                     .start = slice_from_buf(&increment->first),
                                     .end = end,
                                     .rows = slice_from_buf(&increment->batch),
                                     .seals = increment->begins_history,
                                     .removes = increment->step == UNDO,
                                     .answers = &increment->answers};
    backup_sender_add(&increment->sender, &call);
}

/* Sets `range_end` for the range of `first`. False: the router does not know it yet. */
static bool find_range(struct backup_increment *increment) {
    const struct backup_restoring *state = increment->state;
    const struct slice key = slice_from_buf(&increment->first);
    const struct range_descriptor *range =
        router_range_of(state->config.router, key, &(uint64_t){0});
    buf_assign(&increment->range_end, range ? slice_from_buf(&range->end) : SLICE_EMPTY);
    if (range || state->now_us < increment->ask_us) return range != NULL;
    increment->ask_us = state->now_us + state->config.retry_us;
    router_ask_for_range(state->config.router, key);
    return false;
}

/* ---- with rows ---- */

/* A range refuses the export once a promotion has sealed it. That one has undone everything. */
static enum backup_read next_to_undo(struct backup_increment *increment,
                                     struct range_export_row *ret_row) {
    while (!range_export_row_decode(&increment->page, ret_row)) {
        struct router_export_result result;
        enum router_export_state progress =
            backup_restoring_poll(increment->state, increment->export, &result);
        if (progress == ROUTER_EXPORT_WAITING) return BACKUP_READ_WAIT;
        if (progress == ROUTER_EXPORT_DONE || (progress == ROUTER_EXPORT_FAILED && result.broken))
            return BACKUP_READ_END;
        if (progress == ROUTER_EXPORT_FAILED && result.compacted > 0) {
            increment->has_lost_history = true;
            return BACKUP_READ_FAILED;
        }
        if (progress == ROUTER_EXPORT_FAILED) {
            backup_restoring_fail_with(increment->state, STATUS_COMPACTED, result.why);
            return BACKUP_READ_FAILED;
        }
        increment->page = decoder_make(result.rows);
    }
    return BACKUP_READ_ROW;
}

static enum backup_read next_row(struct backup_increment *increment,
                                 struct range_export_row *ret_row) {
    if (increment->step == UNDO) return next_to_undo(increment, ret_row);
    if (!increment->merge && !backup_layers_reduce(&increment->layers)) return BACKUP_READ_WAIT;
    if (!increment->merge) increment->merge = backup_layers_read(&increment->layers, SLICE_EMPTY);
    return backup_merge_next(increment->merge, ret_row);
}

static void send_batch(struct backup_increment *increment) {
    if (increment->batch.len == 0) return;
    buf_append_byte(&increment->last, 0);
    send(increment, slice_from_buf(&increment->last));
    buf_clear(&increment->batch);
}

static void add_row(struct backup_increment *increment, const struct range_export_row *row) {
    struct backup_restore_report *report = &increment->state->report;
    if (increment->batch.len >= increment->state->config.batch_bytes ||
        !backup_is_before_end(row->key, slice_from_buf(&increment->range_end)))
        send_batch(increment);
    if (increment->batch.len == 0) {
        buf_assign(&increment->first, row->key);
        (void)find_range(increment); /* otherwise the sender finds it */
    }
    buf_assign(&increment->last, row->key);
    range_export_row_encode(&increment->batch, row);
    report->keys++;
    report->row_bytes += row->key.len + row->value.len;
}

static void send_rows(struct backup_increment *increment) {
    struct range_export_row row;
    enum backup_read read = BACKUP_READ_ROW;
    while (increment->sender.count < CALLS_MAX &&
           (read = next_row(increment, &row)) == BACKUP_READ_ROW)
        add_row(increment, &row);
    increment->is_sent = read == BACKUP_READ_END;
    if (increment->is_sent) send_batch(increment);
}

/* ---- to every range ---- */

static void send_everywhere(struct backup_increment *increment) {
    while (increment->sender.count < CALLS_MAX && !increment->is_sent) {
        if (!find_range(increment)) {
            backup_restoring_wait(increment->state, increment->ask_us, SLICE_EMPTY);
            return;
        }
        send(increment, slice_from_buf(&increment->range_end));
        buf_assign(&increment->first, slice_from_buf(&increment->range_end));
        increment->is_sent = increment->first.len == 0;
    }
}

/* A rival that has finished the promotion lets the history go, and placement will say so. */
static enum step after_lost_history(struct backup_standby *standby) {
    if (standby->has_lost_history)
        return refuse(standby, STATUS_COMPACTED,
                      "the history after the standby's moment is no longer retained");
    standby->has_lost_history = true;
    return CLOSE;
}

enum step backup_increment_step(struct backup_standby *standby) {
    static const enum step successors[] = {
        [APPLY] = PUBLISH, [FENCE] = UNDO, [UNDO] = SEAL, [SEAL] = FINISH};
    const enum step step = standby->step;
    if (!standby->increment)
        standby->increment = increment_new(&standby->state, step, standby->own.moment_ts);
    struct backup_increment *increment = standby->increment;
    increment->begins_history = step == SEAL && !standby->report.continues_history;
    /* A range has a later timestamp, so a part was void, and all needs a new one. */
    if (increment->answers.worst != RANGE_IMPORT_DONE) return step == APPLY ? BEGIN : CLOSE;
    if (!increment->is_sent)
        (step == APPLY || step == UNDO ? send_rows : send_everywhere)(increment);
    if (increment->has_lost_history) return after_lost_history(standby);
    if (increment->is_sent && increment->sender.count == 0) return successors[step];
    backup_sender_tick(&increment->sender);
    return step;
}
