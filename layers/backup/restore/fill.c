#include "layers/backup/restore/fill.h"

#include "base/memory.h"
#include "layers/backup/restore/span.h"

#define SPANS_MAX 6U
#define RECORD_BATCHES_MAX 3U
#define PASS_RETRIES 4U /* pauses of `retry_us` before the next pass */

struct closed_span {
    struct backup_span *span;
    uint64_t last_call;                /* of the sender: the span's records are among those */
    struct buf range_start, range_end; /* as it was found */
    bool ends_range;
};

enum step { FIND_RANGE, AWAIT_RANGE, MERGE, END_PASS };

struct backup_fill {
    struct backup_restoring *state;
    struct backup_layers *layers;
    struct backup_sender *sender;
    enum step step;
    /* ---- of the pass over all ranges ---- */
    struct backup_merge *merge;          /* NULL until a range is to be filled */
    uint64_t pass_us;                    /* it begins no sooner */
    struct backup_answers found, others; /* for the next range; for claims and seals */
    uint64_t renewal_us;
    /* ---- of the range that is being merged ---- */
    struct buf range_start, range_end;
    struct backup_span *open;
    struct buf open_start, last_key;
    struct closed_span spans[SPANS_MAX]; /* oldest first */
    uint32_t span_count;
    /* The records of one key may exceed any memory, so they are sent as they come. */
    struct buf records, records_start;
    struct backup_answers batches;
};

/* ---- rows ---- */

static void send_records(struct backup_fill *fill) {
    if (fill->records.len == 0) return;
    struct buf end = buf_from_slice(slice_from_buf(&fill->last_key));
    buf_append_byte(&end, 0);
    const struct backup_send import = {.op = ROUTER_IMPORT,
                                       .start = slice_from_buf(&fill->records_start),
                                       .end = slice_from_buf(&end),
                                       .rows = slice_from_buf(&fill->records),
                                       .answers = &fill->batches};
    backup_sender_add(fill->sender, &import);
    buf_clear(&fill->records);
    buf_done(&end);
}

static void close_span(struct backup_fill *fill, struct slice end, bool ends_range) {
    send_records(fill);
    backup_span_close(fill->open, slice_from_buf(&fill->open_start), end);
    fill->spans[fill->span_count++] =
        (struct closed_span){.span = fill->open,
                             .last_call = fill->sender->made,
                             .range_start = buf_from_slice(slice_from_buf(&fill->range_start)),
                             .range_end = buf_from_slice(slice_from_buf(&fill->range_end)),
                             .ends_range = ends_range};
    fill->open = backup_span_new(fill->sender);
    buf_assign(&fill->open_start, end);
    backup_restoring_wait(fill->state, fill->state->now_us, SLICE_EMPTY);
}

static void take_row(struct backup_fill *fill, const struct range_export_row *row) {
    const struct backup_restore_config *config = &fill->state->config;
    if (backup_span_bytes(fill->open) >= config->check_bytes &&
        !slice_equal(row->key, slice_from_buf(&fill->last_key)))
        close_span(fill, row->key, false);
    backup_span_add(fill->open, row);
    if (row->kind == RANGE_EXPORT_RECORD) {
        if (fill->records.len + row->key.len + row->value.len > config->batch_bytes)
            send_records(fill);
        if (fill->records.len == 0) buf_assign(&fill->records_start, row->key);
        range_export_row_encode(&fill->records, row);
    }
    buf_assign(&fill->last_key, row->key);
}

/* ---- ranges ---- */

/* Without rows, an import tells where a range ends. That of a claimant claims it too. */
static void claim(struct backup_fill *fill, const struct buf *start, const struct buf *end) {
    backup_sender_add(fill->sender, &(struct backup_send){.op = ROUTER_IMPORT,
                                                          .start = slice_from_buf(start),
                                                          .end = slice_from_buf(end),
                                                          .answers = &fill->others});
}

static void renew_claims(struct backup_fill *fill) {
    struct backup_restoring *state = fill->state;
    if (!state->claimant) return;
    if (state->now_us >= fill->renewal_us && fill->others.open <= 2 * SPANS_MAX) {
        fill->renewal_us = state->now_us + (RANGE_IMPORT_CLAIM_US / 3);
        for (uint32_t i = 0; i < fill->span_count; i++)
            if (fill->spans[i].ends_range)
                claim(fill, &fill->spans[i].range_start, &fill->spans[i].range_end);
        if (fill->step == MERGE) claim(fill, &fill->range_start, &fill->range_end);
    }
    if (state->now_us < fill->renewal_us)
        backup_restoring_wait(state, fill->renewal_us, SLICE_EMPTY);
}

static enum step leave_range(struct backup_fill *fill) {
    buf_assign(&fill->range_start, slice_from_buf(&fill->range_end));
    return fill->range_end.len > 0 ? FIND_RANGE : END_PASS;
}

static enum step step_find_range(struct backup_fill *fill) {
    if (fill->state->now_us < fill->pass_us) {
        backup_restoring_wait(fill->state, fill->pass_us, SLICE_EMPTY);
        return FIND_RANGE;
    }
    fill->found.worst = RANGE_IMPORT_DONE;
    backup_sender_add(fill->sender,
                      &(struct backup_send){.op = ROUTER_IMPORT,
                                            .start = slice_from_buf(&fill->range_start),
                                            .one_range = true,
                                            .answers = &fill->found});
    return AWAIT_RANGE;
}

static enum step step_await_range(struct backup_fill *fill) {
    const struct slice start = slice_from_buf(&fill->range_start);
    if (fill->found.open > 0) return AWAIT_RANGE;
    buf_assign(&fill->range_end, slice_from_buf(&fill->found.reached));
    if (fill->found.worst == RANGE_IMPORT_TAKEN) fill->others.worst = RANGE_IMPORT_TAKEN;
    if (fill->found.worst != RANGE_IMPORT_DONE) {
        fill->state->report.ranges_passed += fill->pass_us == 0;
        return leave_range(fill);
    }
    if (!fill->merge) fill->merge = backup_layers_read(fill->layers, start);
    backup_merge_limit(fill->merge, start, slice_from_buf(&fill->range_end));
    buf_assign(&fill->open_start, start);
    return MERGE;
}

static enum step step_merge(struct backup_fill *fill) {
    while (fill->span_count < SPANS_MAX && fill->batches.open < RECORD_BATCHES_MAX) {
        struct range_export_row row;
        enum backup_read read = backup_merge_next(fill->merge, &row);
        if (read == BACKUP_READ_END) {
            close_span(fill, slice_from_buf(&fill->range_end), true);
            return leave_range(fill);
        }
        if (read != BACKUP_READ_ROW) break;
        take_row(fill, &row);
    }
    return MERGE;
}

static bool is_idle(const struct backup_fill *fill) {
    return fill->span_count == 0 && fill->sender->count == 0;
}

/* A range that another process had, or that refused its seal, needs another look. */
static enum step step_end_pass(struct backup_fill *fill) {
    struct backup_restoring *state = fill->state;
    if (!is_idle(fill) || fill->others.worst != RANGE_IMPORT_TAKEN) return END_PASS;
    backup_merge_free(fill->merge);
    fill->merge = NULL;
    fill->others.worst = RANGE_IMPORT_DONE;
    fill->pass_us = state->now_us + ((uint64_t)PASS_RETRIES * state->config.retry_us);
    return FIND_RANGE;
}

/* ---- spans ---- */

static void drop_first(struct backup_fill *fill) {
    backup_span_free(fill->spans[0].span);
    buf_done(&fill->spans[0].range_start);
    buf_done(&fill->spans[0].range_end);
    memmove(fill->spans, fill->spans + 1, --fill->span_count * sizeof(fill->spans[0]));
}

/* In their order, so that a range is complete with its last span. */
static void retire_spans(struct backup_fill *fill) {
    for (uint32_t i = 1; i < fill->span_count; i++)
        (void)backup_span_poll(fill->spans[i].span); /* it is asked again when it is the first */
    const struct closed_span *first = &fill->spans[0];
    while (fill->span_count > 0 && backup_span_poll(first->span) &&
           backup_sender_passed(fill->sender, first->last_call)) {
        const struct backup_send seal = {.op = ROUTER_IMPORT,
                                         .start = slice_from_buf(&first->range_start),
                                         .end = slice_from_buf(&first->range_end),
                                         .seals = true,
                                         .answers = &fill->others};
        if (first->ends_range && fill->state->claimant) backup_sender_add(fill->sender, &seal);
        fill->state->report.ranges_passed += first->ends_range && fill->pass_us == 0;
        drop_first(fill);
    }
}

bool backup_fill_poll(struct backup_fill *fill) {
    static enum step (*const steps[])(struct backup_fill *) = {[FIND_RANGE] = step_find_range,
                                                               [AWAIT_RANGE] = step_await_range,
                                                               [MERGE] = step_merge,
                                                               [END_PASS] = step_end_pass};
    retire_spans(fill);
    renew_claims(fill);
    for (enum step next; (next = steps[fill->step](fill)) != fill->step;)
        fill->step = next;
    return fill->step == END_PASS && is_idle(fill);
}

struct backup_fill *backup_fill_new(struct backup_layers *layers, struct backup_sender *sender) {
    struct backup_fill *fill = MEMORY_NEW(struct backup_fill);
    *fill = (struct backup_fill){.state = sender->state,
                                 .layers = layers,
                                 .sender = sender,
                                 .open = backup_span_new(sender)};
    return fill;
}

void backup_fill_free(struct backup_fill *fill) {
    if (!fill) return;
    while (fill->span_count > 0)
        drop_first(fill);
    backup_span_free(fill->open);
    backup_merge_free(fill->merge);
    struct buf *const bufs[] = {
        &fill->range_start,   &fill->range_end,      &fill->open_start,
        &fill->last_key,      &fill->records,        &fill->records_start,
        &fill->found.reached, &fill->others.reached, &fill->batches.reached};
    for (size_t i = 0; i < sizeof bufs / sizeof bufs[0]; i++)
        buf_done(bufs[i]);
    memory_free(fill);
}
