#include "layers/backup/restore/unfinished.h"

#include <inttypes.h>

#include "storage/moment_text.h"
#include "storage/mvcc.h"
#include "txn/reserved.h"

#define LETTER 'R'
#define NAME_BYTES 11U
#define FORMAT 1U
#define LIFETIME_TS ((UINT64_C(24) * 3600 * 1000) << MVCC_TS_COUNTER_BITS)
#define RENEWAL_US (UINT64_C(600) * 1000000)
#define UNGUARDED_RENEWAL_US UINT64_C(1000000) /* only by that does a run notice its successor */

#define WAY_OUT                                                                             \
    "add --abandon to give it up; its keys then stay, unless you delete them first or add " \
    "--overwrite"

struct record {
    uint8_t existing;
    uint64_t moment_ts, source, at_checksum, run_id;
};

/* ---- bytes ---- */

static void assign_key(struct buf *key, const struct backup_restore_config *config) {
    uint8_t name[NAME_BYTES] = {LETTER};
    uint64_t checksum = checksum64(config->into);
    for (size_t i = 1; i < NAME_BYTES; i++, checksum >>= 7)
        name[i] = (uint8_t)(checksum | 0x80U);
    buf_assign(key, txn_reserved_prefix());
    buf_append(key, slice_make(name, sizeof name));
}

static void encode_record(struct buf *out, const struct record *record) {
    encode_u8(out, FORMAT);
    encode_u8(out, record->existing);
    encode_u64(out, record->moment_ts);
    encode_u64(out, record->source);
    encode_u64(out, record->at_checksum);
    encode_u64(out, record->run_id);
}

static bool decode_record(struct slice bytes, struct record *record) {
    struct decoder in = decoder_make(bytes);
    const uint8_t format = decode_u8(&in);
    record->existing = decode_u8(&in);
    record->moment_ts = decode_u64(&in);
    record->source = decode_u64(&in);
    record->at_checksum = decode_u64(&in);
    record->run_id = decode_u64(&in);
    return decoder_finished(&in) && format == FORMAT && record->moment_ts > 0 &&
           record->existing <= BACKUP_EXISTING_KEEP;
}

static uint64_t source_of(const struct backup_restore_config *config) {
    const uint64_t backup_id = backup_archive_catalog(config->archive)->backup_id;
    return checksum64_seeded(config->prefix, backup_id ^ config->is_of_tuple);
}

/* ---- recalling ---- */

static void send_value(struct backup_unfinished *unfinished, struct slice value) {
    backup_sender_add(unfinished->sender,
                      &(struct backup_send){.op = ROUTER_WRITE, .is_record = true, .rows = value});
}

/* An age names another moment each time, so the same words count as the same moment. */
static bool asks_for(const struct backup_restore_config *config, const struct record *record) {
    return !config->at.last_ts ||
           (config->at_text.len > 0 && checksum64(config->at_text) == record->at_checksum) ||
           (config->at.first_ts <= record->moment_ts && record->moment_ts <= config->at.last_ts);
}

static void continue_run(struct backup_unfinished *unfinished, const struct record *record) {
    struct backup_restoring *state = unfinished->sender->state;
    struct backup_restore_config *config = &state->config;
    config->at = (struct backup_window){record->moment_ts, record->moment_ts};
    state->report.continued_ts = record->moment_ts;
    /* A run that refuses existing keys stores the record only after it has found none. */
    if (config->existing != BACKUP_EXISTING_REFUSE)
        unfinished->existing = (enum backup_existing)record->existing;
    unfinished->at_checksum = record->at_checksum;
    /* The destination was empty when the first run began. */
    if (config->existing == BACKUP_EXISTING_REFUSE && record->existing == BACKUP_EXISTING_REFUSE)
        config->existing = BACKUP_EXISTING_KEEP;
}

static void judge(struct backup_unfinished *unfinished) {
    struct backup_restoring *state = unfinished->sender->state;
    struct record record;
    if (!decode_record(slice_from_buf(&state->record.value), &record))
        backup_restoring_fail(state, STATUS_UNSUPPORTED,
                              "a later release has left a restore into this prefix unfinished. "
                              "Finish it with that release, or " WAY_OUT);
    else if (record.source != source_of(&state->config))
        backup_restoring_fail(state, STATUS_EXISTS,
                              "a restore of another backup or --prefix into this prefix is "
                              "unfinished (as of %s). Run that command again, or " WAY_OUT,
                              moment_format(record.moment_ts).text);
    else if (!asks_for(&state->config, &record))
        backup_restoring_fail(state, STATUS_EXISTS,
                              "a restore of another moment into this prefix is unfinished (as of "
                              "%s). Finish it with --at %" PRIu64 ", or " WAY_OUT,
                              moment_format(record.moment_ts).text, record.moment_ts);
    else
        continue_run(unfinished, &record);
}

bool backup_unfinished_recall(struct backup_unfinished *unfinished) {
    struct backup_restoring *state = unfinished->sender->state;
    const struct backup_restore_config *config = &state->config;
    if (unfinished->stage == BACKUP_RECORD_UNREAD) {
        unfinished->existing = config->existing;
        unfinished->at_checksum = checksum64(config->at_text);
        assign_key(&state->record.key, config);
        backup_sender_add(unfinished->sender,
                          &(struct backup_send){.op = ROUTER_GET, .is_record = true});
        unfinished->stage = BACKUP_RECORD_READING;
    }
    if (unfinished->sender->count > 0) return false;
    /* A record that binds nobody stays until this run stores its own, since it may be refused. */
    if (unfinished->stage == BACKUP_RECORD_READING && state->record.value.len > 0 &&
        !config->abandons && state->record.age_ts < LIFETIME_TS)
        judge(unfinished);
    unfinished->stage = BACKUP_RECORD_RECALLED;
    return !state->report.over;
}

/* ---- writing ---- */

static void store(struct backup_unfinished *unfinished) {
    const struct backup_restoring *state = unfinished->sender->state;
    struct buf value = {0};
    encode_record(&value, &(struct record){.existing = (uint8_t)unfinished->existing,
                                           .moment_ts = state->report.at_ts,
                                           .source = source_of(&state->config),
                                           .at_checksum = unfinished->at_checksum,
                                           .run_id = state->config.entropy[0]});
    send_value(unfinished, slice_from_buf(&value));
    unfinished->stored_us = state->now_us;
    buf_done(&value);
}

bool backup_unfinished_store(struct backup_unfinished *unfinished) {
    if (unfinished->stage == BACKUP_RECORD_UNREAD) return true;
    if (unfinished->stage == BACKUP_RECORD_RECALLED) {
        store(unfinished);
        unfinished->stage = BACKUP_RECORD_STORING;
        return false;
    }
    unfinished->stage = BACKUP_RECORD_STORED;
    unfinished->sender->state->report.is_recorded = true;
    return true;
}

void backup_unfinished_renew(struct backup_unfinished *unfinished) {
    const struct backup_sender *sender = unfinished->sender;
    const uint64_t pause_us = backup_sender_guards_all(sender) ? RENEWAL_US : UNGUARDED_RENEWAL_US;
    if (unfinished->stage == BACKUP_RECORD_STORED &&
        sender->state->now_us >= unfinished->stored_us + pause_us)
        store(unfinished);
}

bool backup_unfinished_delete(struct backup_unfinished *unfinished) {
    if (unfinished->stage != BACKUP_RECORD_STORED) return true;
    send_value(unfinished, SLICE_EMPTY);
    unfinished->stage = BACKUP_RECORD_DELETING;
    return false;
}
