#include "cmd/kv/import_history.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "clients/c/retry.h"
#include "cmd/ledger/watched_history.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/marker.h"
#include "txn/journal/entry.h"
#include "txn/safeguards.h"

#define COMMAND "import"
#define PAUSE_MS_MIN 50U
#define UNTOLD_WAIT_MS 1000U
#define JUDGED_AT_ONCE 250U /* entries; their transfers' records must fit into one answer */

void import_history_note(void *ctx, const struct row_reader *reader) {
    struct import_history *history = ctx;
    const struct ledger_copy_row row = {slice_from_buf(&reader->row.key),
                                        slice_from_buf(&reader->row.value), reader->row.version};
    history->newest_moment = max_u64(history->newest_moment, ledger_copy_moment(&row));
    if (!import_history_ignores(&(struct txn_op){.key = row.key, .value = row.value}))
        history->is_in_export = true;
    export_ledgers_note(&history->ledgers, reader);
}

/* ---- the cluster's clock ---- */

static int pause_until(struct import_history *history, uint64_t moment, uint64_t wait_ms) {
    const uint64_t wait_s = (wait_ms + 999) / 1000;
    if (wait_ms > LEDGER_COPY_WAIT_MS_MAX) {
        common_complain_text(COMMAND,
                             "%s has history of %s, which is %" PRIu64 " s ahead of this cluster's "
                             "clock, and an import waits for at most %u s; correct this cluster's "
                             "clock if it is behind, or else import after that time",
                             history->name, moment_format(moment).text, wait_s,
                             LEDGER_COPY_WAIT_MS_MAX / 1000);
        return CMD_FAILED;
    }
    if (wait_ms > UNTOLD_WAIT_MS)
        common_complain_text(COMMAND, "the source's clock was ahead; waiting %" PRIu64 " s",
                             wait_s);
    if (library_client_pause(kv_library(history->session), max_u64(wait_ms, PAUSE_MS_MIN) * 1000))
        return CMD_OK;
    common_complain_text(COMMAND, "interrupted");
    return CMD_UNAVAILABLE;
}

static int await_moment(struct import_history *history, uint64_t moment) {
    while (moment > history->cluster.reached_ts) {
        int exit_code = kv_ask_facts(history->session, COMMAND, &history->cluster);
        if (exit_code != CMD_OK) return exit_code;
        const uint64_t wait_ms = ledger_copy_wait_ms(moment, history->cluster.reached_ts);
        if (wait_ms > 0) exit_code = pause_until(history, moment, wait_ms);
        if (exit_code != CMD_OK) return exit_code;
    }
    return CMD_OK;
}

/* ---- ledgers ---- */

static int copy_ledgers(struct import_history *history) {
    history->copying = (struct kv_copying){history->session, COMMAND};
    const uint64_t as_of = history->ledgers.check->as_of;
    const struct ledger_copier_config config = {.task = LEDGER_TASK_IMPORT,
                                                .source = export_ledgers_source(&history->ledgers),
                                                .history = ledger_watched_history(history->session),
                                                .moment =
                                                    as_of > 0 ? as_of : history->newest_moment,
                                                .accepts_damage = history->accepts_damage};
    kv_copying_start(&history->copying, config);
    for (const struct export_ledger *each = history->ledgers.first; each; each = each->next) {
        enum ledger_earlier earlier = LEDGER_EARLIER_UNKNOWN;
        if (each->first_line < history->from_line) earlier = LEDGER_EARLIER_BEGUN;
        if (each->last_line < history->from_line) earlier = LEDGER_EARLIER_WRITTEN;
        ledger_copier_add(history->copying.copier, each->node.key, earlier);
    }
    return kv_copying_run(&history->copying, LEDGER_STAGE_WRITE);
}

static int begin(struct import_history *history) {
    const struct export_ledgers *ledgers = &history->ledgers;
    history->has_begun = true;
    if (ledgers->repeated.len > 0) {
        common_complain_text(COMMAND, "%s has the ledger %.*s twice; import one export of it",
                             history->name, (int)ledgers->repeated.len,
                             (const char *)ledgers->repeated.data);
        return CMD_FAILED;
    }
    const int exit_code = await_moment(history, history->newest_moment);
    return exit_code == CMD_OK && ledgers->first ? copy_ledgers(history) : exit_code;
}

bool import_history_has_written(const struct import_history *history) {
    return history->copying.copier && ledger_copier_report(history->copying.copier)->has_begun;
}

int import_history_finish(struct import_history *history) {
    int exit_code = history->has_begun ? CMD_OK : begin(history);
    if (exit_code == CMD_OK && history->copying.copier)
        exit_code = kv_copying_run(&history->copying, LEDGER_STAGE_OPEN);
    if (history->rewritten == 0) return exit_code;
    common_complain_text(COMMAND,
                         "journal entries that arrive marked as rewritten: %" PRIu64
                         "; at the source they were rewritten or followed by a gap, or the input "
                         "lacks their versions, as exports of release 0.4.0 do",
                         history->rewritten);
    return exit_code;
}

/* ---- archives of ledgers ---- */

/* Some entries of one ledger. */
struct returning {
    struct arena *arena;
    struct slice marker;
    uint32_t count;
    struct ledger_copy_row entries[JUDGED_AT_ONCE];
    struct ledger_copy_row witnesses[JUDGED_AT_ONCE][LEDGER_WITNESSES];
    enum ledger_witness which; /* is being read */
    uint64_t at;
    struct ledger_marker pause; /* what the marker says; NONE: there is none */
    int exit_code;
};

/* Empty: the put is no entry of a ledger. */
static struct slice marker_of_entry(const struct txn_op *put) {
    const struct ledger_copy_row row = {put->key, put->value};
    struct slice name;
    if (!ledger_of_key(put->key, &name) || ledger_copy_kind_of(&row) == LEDGER_COPY_OTHER)
        return SLICE_EMPTY;
    return slice_make(put->key.data, sizeof(ACCESS_LEDGER_PREFIX) + name.len);
}

static void on_witnesses(void *ctx, const struct router_reply *reply) {
    struct returning *group = ctx;
    if (reply->code != ROUTER_OK) {
        group->exit_code = kv_exit_code(reply->code);
        if (reply->code != ROUTER_DENIED)
            common_complain_text(COMMAND, "cannot compare entries with their ledger: %.*s",
                                 (int)reply->text.len, (const char *)reply->text.data);
        return;
    }
    ASSERT_CMP(reply->row_count, ==, group->count + 1);
    group->at = reply->as_of;
    const struct range_row *marker = &reply->rows[group->count];
    if (marker->version > 0) group->pause = ledger_marker_decode(marker->value);
    for (uint32_t i = 0; i < group->count; i++) {
        struct ledger_copy_row *witness = &group->witnesses[i][group->which];
        witness->value = arena_copy(group->arena, reply->rows[i].value);
        witness->version = reply->rows[i].version;
    }
}

static void read_witnesses(const struct import_history *history, struct returning *group) {
    struct slice keys[JUDGED_AT_ONCE + 1];
    keys[group->count] = group->marker;
    for (; group->which < LEDGER_WITNESSES && group->exit_code == CMD_OK; group->which++) {
        const struct router_request get = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = group->at,
                                           .key_count = group->count + 1,
                                           .keys = keys};
        for (uint32_t i = 0; i < group->count; i++) {
            keys[i] = ledger_copy_witness(group->arena, &group->entries[i], group->witnesses[i],
                                          group->which);
            group->witnesses[i][group->which].key = keys[i];
        }
        library_read(kv_library(history->session), &get,
                     kv_session_options(history->session)->timeout_ms * 1000, on_witnesses, group);
    }
}

/* A file has a journal's oldest entries first, and the later sums include one that does not fit. */
static bool fits(struct import_history *history, const struct returning *group, uint32_t i) {
    const struct slice counter = txn_journal_counter_of(group->entries[i].key);
    if (!slice_equal(counter, slice_from_buf(&history->misfit)) &&
        ledger_copy_fits(group->arena, &group->entries[i], group->witnesses[i]))
        return true;
    buf_assign(&history->misfit, counter);
    history->misfits++;
    return false;
}

static int refuse_paused(const struct import_history *history, const struct returning *group) {
    struct slice ledger;
    struct buf text = {0};
    const bool is_of_ledger = ledger_of_key(group->entries[0].key, &ledger);
    ASSERT(is_of_ledger);
    buf_printf(&text, "%s has entries that cannot return now: ", history->name);
    ledger_marker_explain(&text, ledger, &group->pause);
    common_complain(COMMAND, &text);
    buf_done(&text);
    return CMD_FAILED;
}

/* Appends the entries that fit, with consent, and a guard against a pause or a repair meanwhile.
 * Those of a user who may not read the ledger stay raw writes. */
static int admit_group(struct import_history *history, struct returning *group,
                       struct txn_command *write) {
    read_witnesses(history, group);
    const bool is_read = group->exit_code == CMD_OK;
    const bool is_judged = is_read && history->ledgers.check->passed &&
                           !kv_session_options(history->session)->may_damage_ledgers;
    if (!is_read && group->exit_code != CMD_DENIED) return group->exit_code;
    if (group->pause.kind != LEDGER_MARKER_NONE &&
        !export_ledgers_find(&history->ledgers, group->marker))
        return refuse_paused(history, group);
    if (is_read)
        write->guards[write->guard_count++] = (struct txn_guard){
            .kind = TXN_GUARD_UNCHANGED, .key = group->marker, .version = group->at};
    for (uint32_t i = 0; i < group->count; i++) {
        struct txn_op put = {TXN_OP_PUT, .key = group->entries[i].key,
                             .value = group->entries[i].value};
        if (is_judged && !fits(history, group, i)) continue;
        if (is_judged) txn_op_consent(&put);
        write->ops[write->op_count++] = put;
    }
    return CMD_OK;
}

static int admit_archived(struct import_history *history, struct txn_command *write,
                          struct arena *arena) {
    const struct txn_op *put = write->ops;
    const struct txn_op *const end = put + write->op_count;
    int exit_code = CMD_OK;
    write->op_count = 0;
    while (put < end && exit_code == CMD_OK) {
        const struct slice marker = marker_of_entry(put);
        if (marker.len == 0) {
            write->ops[write->op_count++] = *put++;
            continue;
        }
        struct returning group = {arena, marker, .at = RANGE_AT_NOW};
        for (;
             put < end && group.count < JUDGED_AT_ONCE && slice_equal(marker_of_entry(put), marker);
             put++)
            group.entries[group.count++] = (struct ledger_copy_row){put->key, put->value};
        exit_code = admit_group(history, &group, write);
    }
    /* Each run's guards differ, so its write is another request. */
    if (write->guard_count > 0) {
        const struct library_request_id fresh = library_request_id_new();
        write->request_id = arena_copy(arena, slice_from_text(fresh.text));
    }
    return exit_code;
}

/* ---- rows ---- */

static int admit_row(struct import_history *history, const struct ledger_copy_row *row,
                     enum ledger_copy_kind kind) {
    if (kind == LEDGER_COPY_BOOKS || kind == LEDGER_COPY_MARKER) {
        common_complain_text(COMMAND,
                             "%s has rows of a ledger, but no header and trailer to prove that "
                             "they are complete; import a whole export of them",
                             history->name);
        return CMD_FAILED;
    }
    return await_moment(history, ledger_copy_moment(row));
}

bool import_history_ignores(const struct txn_op *put) {
    const struct ledger_copy_row row = {put->key, put->value};
    struct slice name;
    return !ledger_of_key(put->key, &name) && ledger_copy_kind_of(&row) == LEDGER_COPY_OTHER;
}

int import_history_prepare(struct import_history *history, struct txn_command *write,
                           const struct import_origin *origins, struct arena *arena) {
    int exit_code = history->has_begun ? CMD_OK : begin(history);
    if (exit_code == CMD_OK && history->copying.copier)
        exit_code = kv_copying_renew(&history->copying, LEDGER_STAGE_WRITE);
    const uint32_t count = write->op_count;
    write->op_count = 0;
    for (uint32_t i = 0; exit_code == CMD_OK && i < count; i++) {
        struct txn_op put = write->ops[i];
        const struct ledger_copy_row row = {put.key, put.value, origins[i].version};
        const struct export_ledger *copied = export_ledgers_find(&history->ledgers, put.key);
        if (copied && copied->first_line <= origins[i].line && origins[i].line <= copied->last_line)
            continue;
        const enum ledger_copy_kind kind = ledger_copy_kind_of(&row);
        exit_code = admit_row(history, &row, kind);
        put.value = ledger_copy_value(arena, &row, 0);
        history->rewritten += kind == LEDGER_COPY_REWRITTEN;
        write->ops[write->op_count++] = put;
    }
    return exit_code == CMD_OK ? admit_archived(history, write, arena) : exit_code;
}

void import_history_done(struct import_history *history) {
    ledger_copier_free(history->copying.copier);
    buf_done(&history->misfit);
    export_ledgers_done(&history->ledgers);
}
