#include "layers/backup/restore/prefix.h"

#include <inttypes.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prefix.h"
#include "layers/backup/archive/runs.h"
#include "layers/backup/restore/history.h"
#include "layers/backup/restore/ledgers.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

/* Small, because the cluster has other clients. */
#define WRITES_MAX 2U
#define WRITE_KEYS_MAX 1000U

struct backup_prefix {
    struct backup_restoring *state;
    struct backup_layers *layers;
    struct backup_sender *sender;
    struct backup_unfinished *unfinished;
    struct backup_merge *merge; /* NULL: all is sent */
    struct buf key, batch;
    uint32_t batch_keys;
    uint64_t overdue_ms; /* a key with an earlier deadline is left out; the ranges expire others */
    struct backup_history history;
    struct backup_ledgers ledgers;
    bool has_other_rows; /* than those of ledgers */
    bool has_looked_again;
};

/* An increment covers all keys, so it says little about the prefix. */
static uint64_t bytes_of_bases(const struct backup_restoring *state) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < state->plan.piece_count; i++) {
        const struct backup_coverage *coverage = &state->plan.pieces[i].coverage;
        if (backup_is_base(coverage) && backup_is_before_end(state->config.prefix, coverage->end) &&
            backup_is_before_end(coverage->begin, slice_from_buf(&state->prefix_end)))
            bytes += state->plan.pieces[i].row_bytes;
    }
    return bytes;
}

/* A time that has passed, unless both the cluster's clock and this process's are ahead. */
static uint64_t passed_ms(const struct backup_restoring *state) {
    const uint64_t ms = state->cluster_ts >> MVCC_TS_COUNTER_BITS;
    return state->config.wall_ms > 0 ? min_u64(ms, state->config.wall_ms) : ms;
}

/* The copier judges a single whole ledger, since it can go on with its own copy. */
static void demand_emptiness(struct backup_prefix *prefix) {
    const struct backup_restoring *state = prefix->state;
    struct backup_send scan = {.op = ROUTER_SCAN, .start = state->config.into};
    if (state->ledger_part.len > 0)
        scan.start = state->ledger_part;
    else if (ledger_of_key(scan.start, &(struct slice){0}))
        return;
    prefix_assign_end(&prefix->key, scan.start,
                      state->config.is_of_tuple && prefix_is_tuple(scan.start));
    scan.end = slice_from_buf(&prefix->key);
    backup_sender_add(prefix->sender, &scan);
}

struct backup_prefix *backup_prefix_new(struct backup_layers *layers,
                                        struct backup_unfinished *unfinished) {
    struct backup_sender *sender = unfinished->sender;
    const struct backup_restore_config *config = &sender->state->config;
    struct backup_prefix *prefix = MEMORY_NEW(struct backup_prefix);
    *prefix = (struct backup_prefix){.state = sender->state,
                                     .layers = layers,
                                     .sender = sender,
                                     .unfinished = unfinished,
                                     .merge = backup_layers_read(layers, config->prefix),
                                     .history.sender = sender,
                                     .overdue_ms = passed_ms(sender->state),
                                     .ledgers = {sender->state, layers}};
    sender->state->report.expected_bytes = bytes_of_bases(sender->state);
    if (config->existing == BACKUP_EXISTING_REFUSE) demand_emptiness(prefix);
    return prefix;
}

void backup_prefix_free(struct backup_prefix *prefix) {
    if (!prefix) return;
    backup_merge_free(prefix->merge);
    buf_done(&prefix->key);
    buf_done(&prefix->batch);
    backup_history_done(&prefix->history);
    backup_ledgers_done(&prefix->ledgers);
    memory_free(prefix);
}

static void send_batch(struct backup_prefix *prefix) {
    bool keeps = prefix->state->config.existing == BACKUP_EXISTING_KEEP;
    const struct backup_send write = {.op = keeps ? ROUTER_GET : ROUTER_WRITE,
                                      .rows = slice_from_buf(&prefix->batch)};
    if (prefix->batch_keys > 0) backup_sender_add(prefix->sender, &write);
    backup_unfinished_renew(prefix->unfinished);
    buf_clear(&prefix->batch);
    prefix->batch_keys = 0;
}

static bool is_overdue(const struct backup_prefix *prefix, const struct range_export_row *row) {
    const uint64_t deadline_ms = range_export_row_deadline_ms(row);
    return deadline_ms > 0 && deadline_ms < prefix->overdue_ms;
}

static void rehearse(struct backup_prefix *prefix, const struct range_export_row *row) {
    prefix->state->report.rehearsed_keys++;
    prefix->state->report.rehearsed_bytes += row->key.len + row->value.len;
    if (row->key.len > TXN_KEY_BYTES_MAX)
        backup_restoring_fail(prefix->state, STATUS_TOO_LARGE,
                              "a key would have %zu bytes, and the limit is %u; choose a shorter "
                              "prefix for --into",
                              row->key.len, TXN_KEY_BYTES_MAX);
    struct slice value;
    if (!range_export_row_user_value(row, &value))
        backup_restoring_fail(prefix->state, STATUS_UNSUPPORTED,
                              "the prefix has rows that this release cannot write; use the release "
                              "that made the backup");
    if (row->kind == RANGE_EXPORT_EXPIRING && !is_overdue(prefix, row) &&
        !feature_is_on(FEATURE_DEADLINES, router_cluster_version(prefix->state->config.router)))
        backup_restoring_fail(prefix->state, STATUS_UNSUPPORTED,
                              "the prefix has keys with a ttl, which need cluster version %u; "
                              "upgrade this cluster and finalize it first",
                              feature_version(FEATURE_DEADLINES));
}

static bool has_lease(const struct range_export_row *row) {
    struct decoder in = decoder_make(row->value);
    return row->kind == RANGE_EXPORT_TRACKED && mvcc_meta_decode(&in).lease != 0;
}

/* Counts the row in the report. */
static bool leave_out(struct backup_prefix *prefix, const struct range_export_row *row) {
    struct backup_restoring *state = prefix->state;
    const bool has_expired = is_overdue(prefix, row);
    const bool is_leased = has_lease(row);
    state->report.expired_keys += has_expired;
    state->report.leased_keys += is_leased;
    return has_expired || (is_leased && !state->config.makes_permanent);
}

static void take_row(struct backup_prefix *prefix, struct range_export_row row) {
    struct backup_restoring *state = prefix->state;
    size_t replaced = state->config.prefix.len;
    buf_assign(&prefix->key, state->config.into);
    buf_append(&prefix->key, slice_make(row.key.data + replaced, row.key.len - replaced));
    backup_history_take(&prefix->history, &row);
    row.key = slice_from_buf(&prefix->key);
    if (!state->report.begun) {
        rehearse(prefix, &row);
        prefix->has_other_rows |= !backup_ledgers_note(&prefix->ledgers, &row);
        return;
    }
    if (ledger_of_key(row.key, &(struct slice){0})) return;
    if (leave_out(prefix, &row)) {
        state->report.expected_bytes -= row.key.len + row.value.len;
        return;
    }
    range_export_row_encode(&prefix->batch, &row);
    state->report.keys++;
    state->report.row_bytes += row.key.len + row.value.len;
    if (++prefix->batch_keys == WRITE_KEYS_MAX || prefix->batch.len >= state->config.batch_bytes)
        send_batch(prefix);
}

static void fail_as_empty(struct backup_prefix *prefix) {
    const uint64_t dropped = backup_ledgers_dropped_moment(&prefix->ledgers);
    if (dropped > 0)
        backup_restoring_fail(prefix->state, STATUS_NOT_FOUND,
                              "the ledger had no rows at that moment, and was dropped; to undo the "
                              "drop, give --at %" PRIu64,
                              dropped);
    else if (prefix->ledgers.rows > 0)
        backup_restoring_fail(prefix->state, STATUS_NOT_FOUND,
                              "the ledger had no rows at that moment; if it was deleted, give --at "
                              "with a moment before that");
    else
        backup_restoring_fail(prefix->state, STATUS_NOT_FOUND,
                              "no key had this prefix at that moment; check --prefix and --at");
}

static void end_pass(struct backup_prefix *prefix) {
    struct backup_restoring *state = prefix->state;
    backup_merge_free(prefix->merge);
    prefix->merge = NULL;
    if (state->report.begun) {
        send_batch(prefix);
    } else if (state->report.rehearsed_bytes > 0) {
        state->report.expected_bytes = state->report.rehearsed_bytes;
    } else if (!backup_ledgers_note_absent(&prefix->ledgers)) {
        fail_as_empty(prefix);
    }
}

/* After the rehearsal, which has left its last key. A deleted ledger can still be paused. */
static bool has_only_marker(const struct backup_prefix *prefix) {
    struct slice name;
    return !prefix->has_other_rows && prefix->ledgers.rows == 1 &&
           ledger_of_key(slice_from_buf(&prefix->key), &name) &&
           prefix->key.len == sizeof(ACCESS_LEDGER_PREFIX) + name.len;
}

/* The record will say that the destination was empty, and the rehearsal may have been long. */
static bool record_moment(struct backup_prefix *prefix) {
    const struct backup_restoring *state = prefix->state;
    if (state->record.key.len > 0 && state->config.existing == BACKUP_EXISTING_REFUSE &&
        !prefix->has_looked_again)
        demand_emptiness(prefix);
    prefix->has_looked_again = true;
    return prefix->sender->count == 0 && backup_unfinished_store(prefix->unfinished);
}

/* Between the two readings. False: not yet. */
static bool begin_writing(struct backup_prefix *prefix) {
    struct backup_restoring *state = prefix->state;
    if (state->report.over || !backup_history_begin(&prefix->history)) return false;
    if (!backup_ledgers_poll(&prefix->ledgers, LEDGER_STAGE_JUDGE)) return false;
    if (state->report.rehearsed_bytes == 0 || has_only_marker(prefix)) {
        fail_as_empty(prefix);
        return false;
    }
    if (prefix->has_other_rows && !record_moment(prefix)) return false;
    state->report.begun = true;
    if (prefix->has_other_rows)
        prefix->merge = backup_layers_read(prefix->layers, state->config.prefix);
    return true;
}

bool backup_prefix_poll(struct backup_prefix *prefix) {
    if (!prefix->state->report.begun && prefix->sender->count > 0) return false; /* the scan */
    if (!prefix->merge && !prefix->state->report.begun && !begin_writing(prefix)) return false;
    if (prefix->state->report.begun && !backup_ledgers_poll(&prefix->ledgers, LEDGER_STAGE_WRITE))
        return false;
    while (prefix->merge && prefix->sender->count < WRITES_MAX) {
        struct range_export_row row;
        enum backup_read read = backup_merge_next(prefix->merge, &row);
        if (read == BACKUP_READ_END)
            end_pass(prefix);
        else if (read != BACKUP_READ_ROW)
            return false;
        else if (row.kind != RANGE_EXPORT_RECORD && !txn_key_is_reserved(row.key))
            take_row(prefix, row);
    }
    if (prefix->merge || prefix->sender->count > 0) return false;
    if (prefix->state->report.begun)
        return backup_ledgers_poll(&prefix->ledgers, LEDGER_STAGE_OPEN) &&
               backup_unfinished_delete(prefix->unfinished);
    backup_restoring_wait(prefix->state, prefix->state->now_us, SLICE_EMPTY);
    return false;
}
