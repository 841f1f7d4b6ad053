#include "backup/restore/fill.h"

#include "base/memory.h"
#include "range/protocol/import_message.h"
#include "router/export.h"

#define IMPORTS_MAX 3U
#define IMPORT_SLACK_BYTES 64U /* the headers of an import and of one row */
#define SPANS_MAX 4U

struct span {
    struct buf start, end;
    uint64_t keys, records, bytes;
    uint64_t merged_hash, found_hash;
    uint64_t last_call; /* of the sender, when the span was complete */
    struct router_export *export;
};

struct backup_fill {
    struct backup_restoring *state;
    struct backup_layers *layers;
    struct backup_sender *sender;
    /* ---- of the pass, which runs from a key to the end or to the first difference ---- */
    bool imports;
    bool failed_before;         /* the last pass found a difference in what it had imported */
    uint64_t records_end;       /* older records are imported, but left out of the hashes */
    struct backup_merge *merge; /* NULL while the ranges are asked for their expiry */
    bool merged;
    struct span open;             /* it gets the merged rows */
    struct span spans[SPANS_MAX]; /* complete, and not yet compared; oldest first */
    uint32_t span_count;
    struct buf batch, batch_start, last_key;
};

static uint64_t hash_of(const struct backup_fill *fill, const struct range_export_row *row) {
    if (row->kind == RANGE_EXPORT_RECORD && row->ts < fill->records_end) return 0;
    uint64_t hash = checksum64_seeded(row->key, row->ts) + row->kind;
    if (row->id.len > 0) hash = checksum64_seeded(row->id, hash);
    return checksum64_seeded(row->value, hash);
}

/* ---- passes ---- */

static void span_done(struct span *span) {
    router_export_free(span->export);
    buf_done(&span->start);
    buf_done(&span->end);
    *span = (struct span){0};
}

static void drop_pass(struct backup_fill *fill) {
    while (fill->span_count > 0)
        span_done(&fill->spans[--fill->span_count]);
    span_done(&fill->open);
    backup_merge_free(fill->merge);
    fill->merge = NULL;
    fill->merged = false;
    buf_clear(&fill->batch);
}

/* Exports omit expired records. An import without rows tells which those are. */
static void prepare_pass(struct backup_fill *fill, struct slice from) {
    struct buf start = buf_from_slice(from);
    drop_pass(fill);
    fill->open.start = start;
    backup_sender_add(fill->sender,
                      &(struct backup_send){.op = ROUTER_IMPORT, .start = slice_from_buf(&start)});
}

/* A node that has restarted may raise an expiry before it hears of the restore. Nothing else
 * excuses a difference. */
static void begin_pass(struct backup_fill *fill) {
    struct slice from = slice_from_buf(&fill->open.start);
    if (fill->failed_before && fill->records_end == fill->sender->records_end) {
        backup_restoring_fail(
            fill->state, STATUS_MISMATCH,
            "the cluster's rows differ from the backup's, probably because a client wrote just "
            "before the restore closed the cluster. It stays closed, and another run will not "
            "help: restore into a new cluster, and keep clients away from it");
        return;
    }
    fill->records_end = fill->sender->records_end;
    fill->merge = backup_layers_read(fill->layers, from);
}

/* ---- importing ---- */

static void send_batch(struct backup_fill *fill) {
    if (fill->batch.len == 0) return;
    struct buf end = buf_from_slice(slice_from_buf(&fill->last_key));
    buf_append_byte(&end, 0);
    const struct backup_send import = {.op = ROUTER_IMPORT,
                                       .start = slice_from_buf(&fill->batch_start),
                                       .end = slice_from_buf(&end),
                                       .rows = slice_from_buf(&fill->batch)};
    backup_sender_add(fill->sender, &import);
    buf_clear(&fill->batch);
    buf_done(&end);
}

static void complete_span(struct backup_fill *fill, struct slice end) {
    send_batch(fill);
    fill->open.end = buf_from_slice(end);
    fill->open.last_call = fill->sender->made;
    fill->spans[fill->span_count++] = fill->open;
    fill->open = (struct span){.start = buf_from_slice(end)};
}

/* A span ends with a batch where it can, since a few rows more would be a table of their own. */
static bool is_full(const struct backup_fill *fill) {
    uint64_t check_bytes = fill->state->config.check_bytes;
    return fill->open.bytes >= (fill->batch.len == 0 ? check_bytes : 2 * check_bytes);
}

static void take_row(struct backup_fill *fill, const struct range_export_row *row) {
    const struct backup_restore_config *config = &fill->state->config;
    struct span *span = &fill->open;
    if (is_full(fill) && row->key.len <= TXN_KEY_BYTES_MAX &&
        !slice_equal(row->key, slice_from_buf(&fill->last_key)))
        complete_span(fill, row->key);
    size_t bytes = row->key.len + row->id.len + row->value.len;
    if (fill->batch.len + bytes + IMPORT_SLACK_BYTES > RANGE_IMPORT_BYTES_MAX) send_batch(fill);
    buf_assign(&fill->last_key, row->key);
    span->merged_hash += hash_of(fill, row);
    span->records += row->kind == RANGE_EXPORT_RECORD;
    span->keys += row->kind != RANGE_EXPORT_RECORD;
    span->bytes += bytes;
    if (!fill->imports) return;
    if (fill->batch.len == 0) buf_assign(&fill->batch_start, row->key);
    range_export_row_encode(&fill->batch, row);
    if (fill->batch.len >= config->batch_bytes) send_batch(fill);
}

static void merge_some(struct backup_fill *fill) {
    while (!fill->merged && fill->span_count < SPANS_MAX && fill->sender->count < IMPORTS_MAX) {
        struct range_export_row row;
        enum backup_read read = backup_merge_next(fill->merge, &row);
        fill->merged = read == BACKUP_READ_END;
        if (fill->merged) complete_span(fill, SLICE_EMPTY);
        if (read != BACKUP_READ_ROW) return;
        take_row(fill, &row);
    }
}

/* ---- comparing ---- */

/* True: `found_hash` is complete. */
static bool read_back(struct backup_fill *fill, struct span *span) {
    struct backup_restoring *state = fill->state;
    if (!backup_sender_passed(fill->sender, span->last_call)) return false;
    const struct router_export_config config = {.start = slice_from_buf(&span->start),
                                                .end = slice_from_buf(&span->end),
                                                .until = state->begun_ts,
                                                .newest_only = true,
                                                .records = true};
    if (!span->export) span->export = router_export_new(state->config.router, &config);
    struct router_export_result page;
    enum router_export_state progress;
    while ((progress = backup_restoring_poll(state, span->export, &page)) == ROUTER_EXPORT_PAGE) {
        struct decoder rows = decoder_make(page.rows);
        struct range_export_row row;
        while (range_export_row_decode(&rows, &row))
            span->found_hash += hash_of(fill, &row);
    }
    if (page.compacted > 0)
        backup_restoring_fail(state, STATUS_LOCKED, "another run of this restore has overtaken it");
    return progress == ROUTER_EXPORT_DONE;
}

/* A leader cuts its log only when it applies an entry, so a full range gets one without rows. */
static void let_logs_go(struct backup_fill *fill, const struct span *span) {
    const struct backup_send nothing = {.op = ROUTER_IMPORT,
                                        .start = slice_from_buf(&span->start),
                                        .end = slice_from_buf(&span->end)};
    backup_sender_add(fill->sender, &nothing);
}

static void judge_first(struct backup_fill *fill) {
    struct backup_restore_report *report = &fill->state->report;
    struct span *span = &fill->spans[0];
    if (span->found_hash != span->merged_hash) {
        fill->failed_before = fill->imports;
        fill->imports = true;
        prepare_pass(fill, slice_from_buf(&span->start));
        return;
    }
    report->keys += span->keys;
    report->records += span->records;
    report->row_bytes += span->bytes;
    if (fill->imports)
        let_logs_go(fill, span);
    else
        report->kept_bytes += span->bytes;
    span_done(span);
    memmove(span, span + 1, --fill->span_count * sizeof *span);
    fill->state->due_us = fill->state->now_us; /* there is room for another span */
}

bool backup_fill_poll(struct backup_fill *fill) {
    if (!fill->merge && fill->sender->count == 0) begin_pass(fill);
    if (!fill->merge) return false;
    merge_some(fill);
    for (uint32_t i = fill->span_count; i-- > 0;)
        if (read_back(fill, &fill->spans[i]) && i == 0) judge_first(fill);
    return fill->merged && fill->span_count == 0;
}

struct backup_fill *backup_fill_new(struct backup_layers *layers, struct backup_sender *sender,
                                    bool resumes) {
    struct backup_fill *fill = MEMORY_NEW(struct backup_fill);
    *fill = (struct backup_fill){
        .state = sender->state, .layers = layers, .sender = sender, .imports = !resumes};
    prepare_pass(fill, SLICE_EMPTY);
    return fill;
}

void backup_fill_free(struct backup_fill *fill) {
    if (!fill) return;
    drop_pass(fill);
    buf_done(&fill->batch);
    buf_done(&fill->batch_start);
    buf_done(&fill->last_key);
    memory_free(fill);
}
