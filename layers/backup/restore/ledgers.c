#include "layers/backup/restore/ledgers.h"

#include "layers/ledger/rows/catalog_requests.h"

static struct slice behind(struct slice key, size_t len) {
    return slice_make(key.data + len, key.len - len);
}

void backup_ledgers_widen(struct backup_restoring *state) {
    struct backup_restore_config *config = &state->config;
    struct slice name;
    if (!ledger_of_key(config->into, &name)) return;
    const struct slice part = behind(config->into, sizeof(ACCESS_LEDGER_PREFIX) + name.len);
    if (part.len == 0) return;
    if (config->prefix.len <= part.len ||
        !slice_equal(behind(config->prefix, config->prefix.len - part.len), part)) {
        backup_restoring_fail(state, STATUS_INVALID,
                              "--into would put rows at another place inside a ledger, and so "
                              "damage it; choose a prefix of the form @ledger:NAME/");
        return;
    }
    state->ledger_part = config->into;
    config->prefix.len -= part.len;
    config->into.len -= part.len;
}

/* ---- the source ---- */

/* Many small ledgers share a block, so the merge goes on where it can. */
static void rewind_source(void *ctx, struct slice ledger) {
    struct backup_ledgers *ledgers = ctx;
    const struct backup_restore_config *config = &ledgers->state->config;
    struct arena arena = {.block_bytes = 256};
    buf_assign(&ledgers->key, config->prefix);
    buf_append(&ledgers->key, behind(ledger_prefix(&arena, ledger), config->into.len));
    const struct slice start = slice_from_buf(&ledgers->key);
    if (ledgers->end.len == 0 || slice_compare(start, slice_from_buf(&ledgers->end)) < 0) {
        backup_merge_free(ledgers->merge);
        ledgers->merge = backup_layers_read(ledgers->layers, start);
    }
    if (!buf_assign_prefix_end(&ledgers->end, start)) buf_clear(&ledgers->end);
    backup_merge_limit(ledgers->merge, start, slice_from_buf(&ledgers->end));
    ledger_copy_source_done(&ledgers->versions);
    arena_done(&arena);
}

static enum ledger_read read_source(void *ctx, struct buf *error, struct ledger_copy_row *ret_row) {
    struct backup_ledgers *ledgers = ctx;
    const struct backup_restore_config *config = &ledgers->state->config;
    struct range_export_row row;
    enum backup_read read;
    do
        read = backup_merge_next(ledgers->merge, &row);
    while (read == BACKUP_READ_ROW && row.kind == RANGE_EXPORT_RECORD);
    if (read == BACKUP_READ_END) return LEDGER_READ_END;
    if (read != BACKUP_READ_ROW) return LEDGER_READ_WAIT; /* a failure has ended the restore */
    buf_assign(&ledgers->key, config->into);
    buf_append(&ledgers->key, behind(row.key, config->prefix.len));
    *ret_row = (struct ledger_copy_row){.key = slice_from_buf(&ledgers->key), .version = row.ts};
    const bool is_readable = range_export_row_user_value(&row, &ret_row->value);
    ASSERT(is_readable); /* prefix.c has rehearsed it */
    ret_row->version = ledger_copy_source_take(&ledgers->versions, ret_row);
    return LEDGER_READ_ROW;
}

/* ---- the copier ---- */

static uint64_t now_us(void *ctx) {
    return ((const struct backup_restoring *)ctx)->now_us;
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    const struct backup_restoring *state = ctx;
    router_open_rows_submit(&ledger_catalog_rows, state->config.router, request, state->now_us,
                            done, done_ctx);
}

static struct ledger_copier *copier_new(struct backup_ledgers *ledgers) {
    struct backup_restoring *state = ledgers->state;
    const struct backup_restore_config *config = &state->config;
    const bool is_part = state->ledger_part.len > 0;
    if (config->is_same_cluster && slice_equal(config->prefix, config->into))
        ledgers->replay = backup_replay_new(state);
    return ledger_copier_new(&(struct ledger_copier_config){
        .task = LEDGER_TASK_RESTORE,
        .port = {state, submit, now_us},
        .cluster_version = router_cluster_version(config->router),
        .entropy = {config->entropy[0], ~config->entropy[1]}, /* not the sender's request ids */
        .source = {ledgers, rewind_source, read_source},
        .history = ledgers->replay ? backup_replay_history(ledgers->replay)
                                   : (struct ledger_row_history){0},
        .moment = state->report.at_ts,
        .may_repair = is_part || config->existing != BACKUP_EXISTING_REFUSE,
        .must_repair = is_part,
        .accepts_damage = config->accepts_damage,
        .left_out_count = config->left_out_count,
        .left_out = config->left_out,
        .note = config->note});
}

bool backup_ledgers_note(struct backup_ledgers *ledgers, const struct range_export_row *row) {
    struct slice name;
    if (!ledger_of_key(row->key, &name)) return false;
    ledgers->rows++;
    ledgers->bytes += row->key.len + row->value.len;
    if (slice_equal(name, slice_from_buf(&ledgers->last_name))) return true;
    if (!ledgers->copier) ledgers->copier = copier_new(ledgers);
    buf_assign(&ledgers->last_name, name);
    ledger_copier_add(ledgers->copier, name, LEDGER_EARLIER_UNKNOWN);
    return true;
}

bool backup_ledgers_note_absent(struct backup_ledgers *ledgers) {
    const struct backup_restore_config *config = &ledgers->state->config;
    struct slice name;
    ASSERT(!ledgers->copier);
    if (!slice_equal(config->prefix, config->into) || !ledger_of_key(config->into, &name))
        return false;
    ledgers->copier = copier_new(ledgers);
    ledger_copier_add(ledgers->copier, name, LEDGER_EARLIER_UNKNOWN);
    return true;
}

uint64_t backup_ledgers_dropped_moment(const struct backup_ledgers *ledgers) {
    return ledgers->copier ? ledger_copier_report(ledgers->copier)->dropped_moment : 0;
}

/* In proportion to the rows, of which a repair may have more than its source. */
static uint64_t bytes_passed(const struct backup_ledgers *ledgers) {
    const uint64_t rows = ledgers->written + ledgers->kept;
    return rows >= ledgers->rows ? ledgers->bytes : ledgers->bytes / ledgers->rows * rows;
}

static void count_rows(struct backup_ledgers *ledgers, const struct ledger_copier_report *copied) {
    struct backup_restore_report *report = &ledgers->state->report;
    report->keys += copied->rows_written - ledgers->written;
    report->existing_keys += copied->rows_kept - ledgers->kept;
    report->row_bytes -= bytes_passed(ledgers);
    ledgers->written = copied->rows_written;
    ledgers->kept = copied->rows_kept;
    report->row_bytes += bytes_passed(ledgers);
}

bool backup_ledgers_poll(struct backup_ledgers *ledgers, enum ledger_stage stage) {
    struct backup_restoring *state = ledgers->state;
    if (!ledgers->copier) return true;
    const bool is_done = ledger_copier_poll(ledgers->copier, stage);
    const struct ledger_copier_report *copied = ledger_copier_report(ledgers->copier);
    count_rows(ledgers, copied);
    backup_restoring_wait(state, copied->due_us,
                          copied->trouble ? slice_from_text(copied->trouble) : SLICE_EMPTY);
    if (copied->error) {
        state->report.denied = copied->is_denied;
        state->unfinished_ts = copied->begun_moment;
        backup_restoring_fail_with(state, STATUS_INVALID, slice_from_text(copied->error));
    }
    return is_done;
}

void backup_ledgers_done(struct backup_ledgers *ledgers) {
    backup_replay_free(ledgers->replay);
    ledger_copier_free(ledgers->copier);
    backup_merge_free(ledgers->merge);
    ledger_copy_source_done(&ledgers->versions);
    buf_done(&ledgers->last_name);
    buf_done(&ledgers->end);
    buf_done(&ledgers->key);
}
