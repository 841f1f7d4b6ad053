#include "layers/ledger/copier/claim.h"

#define BATCH_BYTES (1U << 20)
#define SCRATCH_BYTES 256U
#define STAMPS_PER_WRITE 32U /* or all that a page has; early writes stop the traffic sooner */

/* ---- looking ---- */

/* A plain pause, or a recovery's, must work when the entry's range does not. */
static bool consults_entry(const struct ledger_claim *claim) {
    const struct ledger_copier_config *config = &claim->link->config;
    if (config->task == LEDGER_TASK_PAUSE) return config->may_be_empty && !config->marks_torn;
    return config->task != LEDGER_TASK_DISCARD;
}

/* The marker, and perhaps the entry, at one snapshot. NULL: not yet. */
static const struct range_row *get_rows(struct ledger_claim *claim) {
    struct router_pager *pager = &claim->link->pager;
    if (!consults_entry(claim)) return ledger_link_get(claim->link, claim->span.start);
    struct arena scratch = {.block_bytes = SCRATCH_BYTES};
    const struct slice keys[] = {claim->span.start, ledger_catalog_key(&scratch, claim->ledger)};
    const struct router_request get = {.op = ROUTER_GET,
                                       .read_mode = RANGE_READ_AT,
                                       .at = RANGE_AT_NOW,
                                       .key_count = 2,
                                       .keys = keys};
    const bool is_answered = router_pager_poll(pager, get);
    arena_done(&scratch);
    return is_answered ? pager->page.rows : NULL;
}

static bool fail_for_entry(struct ledger_claim *claim, const char *fault) {
    struct buf text = {0};
    buf_printf(&text, "the catalog entry of the ledger %.*s %s; use the newest release",
               LEDGER_SLICE(claim->ledger), fault);
    ledger_link_fail(claim->link, slice_from_buf(&text));
    buf_done(&text);
    return false;
}

static bool take_entry(struct ledger_claim *claim, const struct range_row *row) {
    return ledger_catalog_decode(&claim->entry_arena, row->value, row->version, &claim->entry) ||
           fail_for_entry(claim, "has an unknown format");
}

static bool take_traces(struct ledger_claim *claim, const struct range_row *row) {
    const struct slice before = ledger_catalog_field(&claim->entry, LEDGER_CATALOG_TRACES);
    claim->entry_arena.block_bytes = SCRATCH_BYTES;
    if (!take_entry(claim, row)) return false;
    claim->are_traces_changed =
        !slice_equal(before, ledger_catalog_field(&claim->entry, LEDGER_CATALOG_TRACES));
    claim->traces = ledger_traces_of(&claim->entry_arena, &claim->entry);
    claim->has_entry = row->version > 0;
    return true;
}

bool ledger_claim_look(struct ledger_claim *claim) {
    const struct range_row *row = get_rows(claim);
    if (!row) return false;
    claim->found = row->version > 0 ? ledger_marker_decode(row->value) : (struct ledger_marker){0};
    claim->found_version = row->version;
    claim->found_at = claim->link->pager.page.as_of;
    return !consults_entry(claim) || take_traces(claim, &row[1]);
}

/* ---- writing ---- */

static uint64_t now_us(const struct ledger_claim *claim) {
    const struct router_port *port = &claim->link->config.port;
    return port->now_us(port->ctx);
}

static bool fail_for_refusal(struct ledger_claim *claim, const struct txn_outcome *outcome) {
    struct buf text = {0};
    if (outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD)
        buf_printf(&text,
                   "another command has changed the ledger %.*s meanwhile; wait for that to end, "
                   "and then run it again",
                   LEDGER_SLICE(claim->ledger));
    else
        buf_printf(&text, "the cluster has refused a write to the ledger %.*s: %s",
                   LEDGER_SLICE(claim->ledger), txn_result_text(outcome->result));
    ledger_link_fail(claim->link, slice_from_buf(&text));
    buf_done(&text);
    return false;
}

/* A refusal ends the run, unless only the entry has changed: others write its other fields. */
static bool commit(struct ledger_claim *claim, struct txn_command command) {
    ASSERT(command.guard_count > 0 && slice_equal(command.guards->key, claim->span.start));
    const struct txn_outcome *outcome = ledger_link_write(claim->link, command);
    if (!outcome || outcome->result == TXN_DONE) return outcome != NULL;
    if (outcome->result == TXN_REFUSED_GUARD && claim->is_entry_read && command.guard_count == 2 &&
        outcome->index == 1) {
        claim->is_entry_read = false;
        claim->link->report.due_us = now_us(claim);
        return false;
    }
    return fail_for_refusal(claim, outcome);
}

/* ---- the marker ---- */

static struct txn_guard own_marker(const struct ledger_claim *claim) {
    ASSERT_CMP(claim->version, >, 0);
    return (struct txn_guard){
        .kind = TXN_GUARD_VERSION, .key = claim->span.start, .version = claim->version};
}

/* A load's marker is renewed without saying so (rows/marker.h). */
static bool promises_renewals(enum ledger_marker_kind kind) {
    return kind != LEDGER_MARKER_PAUSED && kind != LEDGER_MARKER_LOAD &&
           kind != LEDGER_MARKER_UNKNOWN;
}

/* A marker that leads to other books, or to none, ends the tear. */
static bool is_torn(const struct ledger_claim *claim, enum ledger_marker_kind kind) {
    const struct ledger_copier_config *config = &claim->link->config;
    if (!ledger_marker_leaves_whole(kind) && kind != LEDGER_MARKER_DISCARD) return false;
    if (claim->regains_tear && kind == LEDGER_MARKER_PAUSED) return true;
    if (config->marks_torn) return true;
    return claim->version > 0 ? claim->written.is_torn : claim->found.is_torn;
}

/* The traces change only together with the marker, so those of the last look still hold. */
static bool read_entry(struct ledger_claim *claim) {
    if (claim->is_entry_read) return true;
    const struct range_row *rows = get_rows(claim);
    claim->is_entry_read = rows && take_entry(claim, &rows[1]);
    return claim->is_entry_read;
}

/* A run with a source brings accounts, so it makes an entry even without traces. */
static bool add_traces(struct ledger_claim *claim, struct arena *scratch,
                       const struct ledger_traces *traces, struct txn_command *command) {
    if (!read_entry(claim)) return false;
    struct ledger_catalog_entry entry = claim->entry;
    if (!ledger_traces_store(scratch, traces, &entry))
        return fail_for_entry(claim, "is full of unknown fields");
    const bool is_missing = entry.version == 0 && claim->link->config.task >= LEDGER_TASK_IMPORT;
    if (!is_missing && slice_equal(entry.fields, claim->entry.fields)) return true;
    command->guards[command->guard_count++] = ledger_catalog_guard(scratch, claim->ledger, &entry);
    command->ops[command->op_count++] = ledger_catalog_put(scratch, claim->ledger, &entry);
    return true;
}

static bool write_marker(struct ledger_claim *claim, struct txn_guard guard,
                         struct ledger_marker marker, const struct ledger_traces *traces) {
    const bool opens = marker.kind == LEDGER_MARKER_NONE;
    struct arena scratch = {.block_bytes = SCRATCH_BYTES};
    struct txn_guard guards[2] = {guard};
    struct txn_op ops[2] = {{.kind = opens ? TXN_OP_DELETE : TXN_OP_PUT, .key = claim->span.start}};
    struct txn_command command = {.guard_count = 1, .guards = guards, .op_count = 1, .ops = ops};
    marker.is_renewed = promises_renewals(marker.kind);
    marker.is_torn = is_torn(claim, marker.kind);
    if (!opens) ops->value = ledger_marker_encode(&scratch, &marker);
    const bool has_traces = traces && consults_entry(claim);
    const bool is_done =
        (!has_traces || add_traces(claim, &scratch, traces, &command)) && commit(claim, command);
    arena_done(&scratch);
    if (!is_done) return false;
    if (has_traces) claim->is_entry_read = false;
    claim->version = opens ? 0 : claim->link->pager.outcome.commit_ts;
    claim->written = marker;
    claim->written_us = now_us(claim);
    return true;
}

/* A guard on the marker's absence would let a late write pass after another run has ended. */
bool ledger_claim_take(struct ledger_claim *claim, struct ledger_marker marker, bool is_bare,
                       const struct ledger_traces *traces) {
    struct arena *arena = &claim->arena;
    struct txn_guard unchanged = {
        .kind = TXN_GUARD_UNCHANGED, .key = claim->span.start, .version = claim->found_at};
    if (is_bare) unchanged.end = ledger_section(arena, claim->ledger, LEDGER_ROW_DIRECTORY);
    claim->link->report.has_begun = true;
    const bool is_done = write_marker(claim, unchanged, marker, traces);
    arena_reset(arena);
    if (!is_done) return false;
    claim->stamp = claim->version;
    return true;
}

bool ledger_claim_change(struct ledger_claim *claim, struct ledger_marker marker,
                         const struct ledger_traces *traces) {
    return write_marker(claim, own_marker(claim), marker, traces);
}

uint64_t ledger_claim_renewal_us(const struct ledger_claim *claim) {
    const enum ledger_marker_kind kind = claim->written.kind;
    if (kind == LEDGER_MARKER_NONE || kind == LEDGER_MARKER_PAUSED) return UINT64_MAX;
    return claim->written_us + LEDGER_MARKER_RENEWAL_US;
}

bool ledger_claims_renew(struct ledger_claim *const *claims, uint32_t count) {
    struct arena scratch = {0};
    struct txn_command command = {.guard_count = count, .op_count = count};
    command.guards = ARENA_NEW_ARRAY(&scratch, struct txn_guard, count);
    command.ops = ARENA_NEW_ARRAY(&scratch, struct txn_op, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct slice value = ledger_marker_encode(&scratch, &claims[i]->written);
        command.guards[i] = own_marker(claims[i]);
        command.ops[i] = (struct txn_op){TXN_OP_PUT, .key = claims[i]->span.start, .value = value};
    }
    const struct txn_outcome *outcome = ledger_link_write(claims[0]->link, command);
    arena_done(&scratch);
    if (!outcome) return false;
    if (outcome->result != TXN_DONE)
        return fail_for_refusal(claims[outcome->index < count ? outcome->index : 0], outcome);
    for (uint32_t i = 0; i < count; i++) {
        claims[i]->version = outcome->commit_ts;
        claims[i]->written_us = now_us(claims[i]);
    }
    return true;
}

bool ledger_claim_confirm_open(struct ledger_claim *claim) {
    struct txn_guard absent = {.kind = TXN_GUARD_ABSENT, .key = claim->span.start};
    return commit(claim, (struct txn_command){.guard_count = 1, .guards = &absent});
}

/* ---- other rows ---- */

bool ledger_claim_write_entry(struct ledger_claim *claim, struct txn_guard guard,
                              struct txn_op put) {
    struct txn_guard guards[] = {own_marker(claim), guard};
    return commit(claim, (struct txn_command){
                             .guard_count = 2, .guards = guards, .op_count = 1, .ops = &put});
}

void ledger_claim_add(struct ledger_claim *claim, struct txn_op op) {
    struct txn_command *batch = &claim->batch;
    const uint32_t rows_max = claim->link->config.batch_rows;
    ASSERT(op.key.len > claim->span.start.len && slice_has_prefix(op.key, claim->span.start));
    ASSERT_CMP(batch->op_count, <, rows_max);
    if (batch->op_count == 0) {
        batch->ops = ARENA_NEW_ARRAY(&claim->arena, struct txn_op, rows_max);
        batch->guards = ARENA_NEW_ARRAY(&claim->arena, struct txn_guard, rows_max + 1);
        batch->guard_count = 1; /* the marker's, which may be renewed before the flush */
    }
    op.key = arena_copy(&claim->arena, op.key);
    op.value = arena_copy(&claim->arena, op.value);
    batch->ops[batch->op_count++] = op;
}

bool ledger_claim_flush(struct ledger_claim *claim) {
    if (claim->batch.op_count > 0) {
        claim->batch.guards[0] = own_marker(claim);
        if (!commit(claim, claim->batch)) return false;
        claim->flushed_at = claim->link->pager.outcome.commit_ts;
    }
    claim->batch = (struct txn_command){0};
    arena_reset(&claim->arena);
    return true;
}

bool ledger_claim_make_room(struct ledger_claim *claim) {
    return (claim->batch.op_count < claim->link->config.batch_rows &&
            claim->arena.used_bytes < BATCH_BYTES) ||
           ledger_claim_flush(claim);
}

/* Terms that cannot be read pass no guard as they are. The version is guarded, so that the stamp
 * never undoes a change. */
void ledger_claim_stamp(struct ledger_claim *claim, const struct range_row *row) {
    struct txn_command *batch = &claim->batch;
    struct ledger_terms terms;
    if (!ledger_terms_decode(row->value, &terms)) return;
    terms.copy = claim->stamp;
    ledger_claim_add(claim, (struct txn_op){.kind = TXN_OP_PUT,
                                            .key = row->key,
                                            .value = ledger_terms_encode(&claim->arena, &terms)});
    batch->guards[batch->guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_VERSION,
                           .key = batch->ops[batch->op_count - 1].key,
                           .version = row->version};
}

/* Under the marker no call changes terms, so any snapshot since then will do. That of the last
 * write meets no newer transfer's lock, and never grows old. */
static bool flush_stamps(struct ledger_claim *claim, struct router_cursor *accounts) {
    const bool is_due =
        accounts->taken == accounts->count && claim->batch.op_count >= STAMPS_PER_WRITE;
    if (!(is_due ? ledger_claim_flush(claim) : ledger_claim_make_room(claim))) return false;
    accounts->at = claim->link->pager.outcome.commit_ts;
    ASSERT_CMP(accounts->at, >=, claim->version);
    return true;
}

/* It does not trust the directory, which may be damaged. */
bool ledger_claim_fence(struct ledger_claim *claim, struct router_cursor *accounts) {
    const size_t prefix_len = claim->span.start.len;
    const struct range_row *row;
    while (flush_stamps(claim, accounts) &&
           router_cursor_peek(accounts, &claim->link->pager, &row)) {
        if (!row) return ledger_claim_flush(claim);
        accounts->taken++;
        const uint8_t *slash = memchr(row->key.data + prefix_len, '/', row->key.len - prefix_len);
        if (!slash) continue;
        const struct slice group = slice_make(row->key.data, (size_t)(slash + 1 - row->key.data));
        if (group.len == row->key.len) ledger_claim_stamp(claim, row);
        if (accounts->taken == accounts->count)
            router_cursor_skip(accounts, ledger_span_of(&claim->arena, group).end);
    }
    return false;
}

bool ledger_claim_erase(struct ledger_claim *claim, struct router_cursor *rows) {
    const struct range_row *row;
    while (ledger_claim_make_room(claim) && router_cursor_peek(rows, &claim->link->pager, &row)) {
        if (!row) return ledger_claim_flush(claim);
        rows->taken++;
        ledger_claim_add(claim, (struct txn_op){.kind = TXN_OP_DELETE, .key = row->key});
        claim->link->report.rows_deleted++;
    }
    return false;
}

void ledger_claim_done(struct ledger_claim *claim) {
    arena_done(&claim->arena);
    claim->arena = (struct arena){0};
    claim->batch = (struct txn_command){0};
}

void ledger_claim_free_traces(struct ledger_claim *claim) {
    arena_done(&claim->entry_arena);
}
