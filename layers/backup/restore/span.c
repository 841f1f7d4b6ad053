/* The steps of a span, each of which returns the next one. `transitions` lists what may follow.
 *
 *   COMPARE  exports what the cluster has in the span, and compares its hash
 *   STAGE    sends the table to all replicas, part by part
 *   INSTALL  waits for the entry that installs the table
 *   IMPORT   sends the versions through the log
 *
 * 1. A step runs only when all earlier calls are answered. Only INSTALL begins with a call open.
 * 2. Only COMPARE has an export.
 * 3. A table has at most TABLE_ATTEMPTS, and none once versions have gone through the log.
 * 4. A table is installed, and imported versions are compared, only after all rows were sent. */
#include "layers/backup/restore/span.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "range/protocol/descriptor.h"

#define PART_BYTES (512U << 10) /* so that its copies stay in the processor's cache */
#define TABLE_ATTEMPTS 6U       /* with pauses that double */
#define SHUNNED_RETRIES 600U

enum step { COMPARE, STAGE, INSTALL, IMPORT, FILLED };

#define TO(step) (1U << (step))

static const unsigned transitions[FILLED] = {
    [COMPARE] = TO(STAGE) | TO(IMPORT) | TO(FILLED),
    [STAGE] = TO(INSTALL) | TO(COMPARE),
    [INSTALL] = TO(FILLED) | TO(COMPARE),
    [IMPORT] = TO(COMPARE),
};

struct backup_span {
    struct backup_restoring *state;
    struct backup_sender *sender;
    struct buf start, end;
    struct buf rows; /* the versions, encoded */
    size_t last_at;  /* where the last one begins */
    uint64_t keys, records, bytes;
    struct range_import_table table; /* its keys borrow from `rows` */
    enum step step;
    uint64_t due_us;
    uint32_t attempts; /* that a table has had */
    bool imported;
    /* ---- COMPARE ---- */
    struct router_export *export;
    bool newest_only; /* a seal has made the range forget its history */
    bool found_any;
    uint64_t found_hash;
    /* ---- the other steps ---- */
    uint64_t nodes[RANGE_REPLICAS_MAX];
    uint32_t node_count;
    size_t sent; /* of `rows` */
    struct backup_answers answers;
};

/* ---- comparing ---- */

/* Adds the span to the report. `was_kept`: the cluster had its versions already. */
static enum step report_filled(struct backup_span *span, bool was_kept) {
    struct backup_restore_report *report = &span->state->report;
    report->keys += span->keys;
    report->records += span->records;
    report->row_bytes += span->bytes;
    if (was_kept && span->keys > 0) report->kept_bytes += span->bytes;
    return FILLED;
}

/* Addresses the table to the replicas of its range, which the export has just shown the router.
 * False: the span cannot be staged there. */
static bool choose_replicas(struct backup_span *span) {
    struct backup_restoring *state = span->state;
    uint64_t leader_node = 0;
    const struct range_descriptor *range =
        router_range_of(state->config.router, slice_from_buf(&span->start), &leader_node);
    if (!range || !range_descriptor_contains(range, span->table.last_key)) return false;
    if (state->now_us < state->shunned_until_us &&
        range_descriptor_on_node(range, state->shunned_node))
        return false;
    const struct slice entropy = slice_make(state->config.entropy, 2 * sizeof(uint64_t));
    span->table.number = (uint32_t)checksum64_seeded(entropy, ++state->tables) | 1U;
    span->table.range_id = range->range_id;
    span->table.conf_version = range->epoch.conf_version;
    span->node_count = range->replica_count;
    for (uint32_t i = 0; i < range->replica_count; i++)
        span->nodes[i] = range->replicas[i].node_id;
    return true;
}

static enum step choose_after_comparing(struct backup_span *span) {
    if (span->found_hash == span->table.hash) return report_filled(span, !span->imported);
    if (span->imported) {
        backup_restoring_fail_as_used(span->state);
        return COMPARE;
    }
    bool may_stage = !span->found_any && span->attempts < TABLE_ATTEMPTS;
    return may_stage && choose_replicas(span) ? STAGE : IMPORT;
}

/* Hashes what the cluster has in the span. All history counts, since a client's deletion would hide
 * the version that is restored. */
static enum step step_compare(struct backup_span *span) {
    struct backup_restoring *state = span->state;
    const struct router_export_config config = {.start = slice_from_buf(&span->start),
                                                .end = slice_from_buf(&span->end),
                                                .until = state->begun_ts,
                                                .newest_only = span->newest_only};
    if (!span->export) {
        span->export = router_export_new(state->config.router, &config);
        span->found_hash = 0;
        span->found_any = false;
    }
    struct router_export_result page;
    enum router_export_state progress;
    while ((progress = backup_restoring_poll(state, span->export, &page)) == ROUTER_EXPORT_PAGE) {
        struct decoder rows = decoder_make(page.rows);
        struct range_export_row row;
        while (range_export_row_decode(&rows, &row)) {
            span->found_hash = range_import_hash(span->found_hash, &row);
            span->found_any = true;
        }
    }
    if (progress == ROUTER_EXPORT_WAITING || state->report.over) return COMPARE;
    router_export_free(span->export);
    span->export = NULL;
    if (progress == ROUTER_EXPORT_DONE) return choose_after_comparing(span);
    /* Of a shared restore's span, another process may have sealed only one of several ranges. */
    if (state->claimant && span->imported) return report_filled(span, true);
    if (state->claimant) return IMPORT;
    if (span->newest_only)
        backup_restoring_fail(state, STATUS_LOCKED, "another run of this restore has overtaken it");
    span->newest_only = true;
    backup_restoring_wait(state, state->now_us, SLICE_EMPTY);
    return COMPARE;
}

/* ---- sending ---- */

static struct backup_send import_of(struct backup_span *span) {
    return (struct backup_send){.op = ROUTER_IMPORT,
                                .start = slice_from_buf(&span->start),
                                .end = slice_from_buf(&span->end),
                                .answers = &span->answers};
}

/* Takes the next rows that fit into `bytes`, and at least one. */
static struct slice next_part(struct backup_span *span, size_t bytes) {
    const struct slice rest = slice_make(span->rows.data + span->sent, span->rows.len - span->sent);
    struct decoder in = decoder_make(rest);
    struct range_export_row row;
    size_t len = 0;
    while (range_export_row_decode(&in, &row) &&
           (len == 0 || rest.len - decoder_left(&in) <= bytes))
        len = rest.len - decoder_left(&in);
    span->sent += len;
    return slice_make(rest.data, len);
}

static enum step give_table_up(struct backup_span *span) {
    struct backup_restoring *state = span->state;
    span->due_us = state->now_us + ((uint64_t)state->config.retry_us << span->attempts);
    span->attempts = span->answers.timed_out ? TABLE_ATTEMPTS : span->attempts + 1;
    if (span->attempts == TABLE_ATTEMPTS && span->answers.failed_node) {
        state->shunned_node = span->answers.failed_node;
        state->shunned_until_us =
            state->now_us + ((uint64_t)state->config.retry_us * SHUNNED_RETRIES);
    }
    return COMPARE;
}

static enum step step_stage(struct backup_span *span) {
    if (span->answers.worst != RANGE_IMPORT_DONE || span->answers.failed_node)
        return give_table_up(span);
    struct backup_send send = import_of(span);
    send.one_range = true;
    send.table = span->table;
    if (span->sent == span->rows.len) {
        backup_sender_add(span->sender, &send);
        return INSTALL;
    }
    send.table.offset = span->sent;
    send.rows = next_part(span, min_u64(span->state->config.batch_bytes, PART_BYTES));
    for (uint32_t i = 0; i < span->node_count; i++) {
        send.to_node = span->nodes[i];
        backup_sender_add(span->sender, &send);
    }
    return STAGE;
}

/* Each replica reads the table back by itself. */
static enum step step_install(struct backup_span *span) {
    return span->answers.worst == RANGE_IMPORT_DONE ? report_filled(span, false)
                                                    : give_table_up(span);
}

static enum step step_import(struct backup_span *span) {
    span->imported = true;
    if (span->sent == span->rows.len) return COMPARE;
    struct backup_send send = import_of(span);
    send.rows = next_part(span, span->state->config.batch_bytes);
    backup_sender_add(span->sender, &send);
    return IMPORT;
}

/* ---- the owner's side ---- */

static void enter_step(struct backup_span *span, enum step next) {
    ASSERT(transitions[span->step] & TO(next));
    ASSERT(!span->export);                                                         /* invariant 2 */
    if (next == STAGE) ASSERT(span->attempts < TABLE_ATTEMPTS && !span->imported); /* invariant 3 */
    if (next == INSTALL || span->step == IMPORT)
        ASSERT_CMP(span->sent, ==, span->rows.len); /* invariant 4 */
    span->step = next;
    span->sent = 0;
    if (next == INSTALL) return;
    ASSERT_CMP(span->answers.open, ==, 0); /* invariant 1 */
    buf_done(&span->answers.reached);
    span->answers = (struct backup_answers){0};
}

bool backup_span_poll(struct backup_span *span) {
    static enum step (*const steps[FILLED])(struct backup_span *) = {[COMPARE] = step_compare,
                                                                     [STAGE] = step_stage,
                                                                     [INSTALL] = step_install,
                                                                     [IMPORT] = step_import};
    struct backup_restoring *state = span->state;
    while (span->step != FILLED && span->answers.open == 0 && state->now_us >= span->due_us) {
        enum step next = steps[span->step](span);
        if (next == span->step) break;
        enter_step(span, next);
    }
    if (state->now_us < span->due_us) backup_restoring_wait(state, span->due_us, SLICE_EMPTY);
    return span->step == FILLED;
}

void backup_span_add(struct backup_span *span, const struct range_export_row *row) {
    span->bytes += row->key.len + row->id.len + row->value.len;
    if (row->kind == RANGE_EXPORT_RECORD) {
        span->records++;
        return;
    }
    span->keys++;
    span->last_at = span->rows.len;
    span->table.hash = range_import_hash(span->table.hash, row);
    if (row->ts > span->table.newest_ts) span->table.newest_ts = row->ts;
    range_export_row_encode(&span->rows, row);
}

uint64_t backup_span_bytes(const struct backup_span *span) {
    return span->rows.len;
}

static struct slice key_at(const struct backup_span *span, size_t at) {
    struct decoder in = decoder_make(slice_from_buf(&span->rows));
    struct range_export_row row;
    (void)decode_fixed(&in, at);
    return range_export_row_decode(&in, &row) ? row.key : SLICE_EMPTY;
}

void backup_span_close(struct backup_span *span, struct slice start, struct slice end) {
    buf_assign(&span->start, start);
    buf_assign(&span->end, end);
    span->table.bytes = span->rows.len;
    span->table.is_plain = span->state->is_plain;
    span->table.first_key = key_at(span, 0);
    span->table.last_key = key_at(span, span->last_at);
}

struct backup_span *backup_span_new(struct backup_sender *sender) {
    struct backup_span *span = MEMORY_NEW(struct backup_span);
    *span = (struct backup_span){
        .state = sender->state, .sender = sender, .rows = sender->state->spare};
    sender->state->spare = (struct buf){0};
    return span;
}

void backup_span_free(struct backup_span *span) {
    if (!span) return;
    router_export_free(span->export);
    buf_done(&span->start);
    buf_done(&span->end);
    buf_done(&span->state->spare);
    span->state->spare = span->rows;
    buf_clear(&span->state->spare);
    buf_done(&span->answers.reached);
    memory_free(span);
}
