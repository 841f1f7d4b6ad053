#include "cmd/kv/import_history.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "clients/c/retry.h"
#include "cmd/moment.h"
#include "txn/safeguards.h"

#define COMMAND "import"
#define PAUSE_MS_MIN 50U
#define UNTOLD_WAIT_MS 1000U

void import_history_note(void *ctx, const struct row_reader *reader) {
    struct import_history *history = ctx;
    const struct ledger_copy_row row = {slice_from_buf(&reader->row.key),
                                        slice_from_buf(&reader->row.value), reader->row.version};
    history->newest_moment = max_u64(history->newest_moment, ledger_copy_moment(&row));
    export_ledgers_note(&history->ledgers, reader);
}

/* ---- the cluster's version and clock ---- */

static bool takes_moved_entries(const struct import_history *history) {
    return feature_is_on(FEATURE_MOVED_ENTRIES, history->cluster.version);
}

static int learn_version(struct import_history *history) {
    if (history->cluster.version > 0) return CMD_OK;
    return kv_ask_facts(history->session, COMMAND, &history->cluster);
}

static int need_moved_entries(struct import_history *history) {
    const int exit_code = learn_version(history);
    if (exit_code != CMD_OK || takes_moved_entries(history)) return exit_code;
    common_complain_text(COMMAND,
                         "%s has a ledger, or imported or opening entries, which need cluster "
                         "version %u; finish the upgrade first",
                         history->name, feature_version(FEATURE_MOVED_ENTRIES));
    return CMD_FAILED;
}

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

/* Servers of release 0.4.0 do not tell the time. */
static int await_moment(struct import_history *history, uint64_t moment) {
    if (history->cluster.version > 0 && history->cluster.reached_ts == 0) return CMD_OK;
    while (moment > history->cluster.reached_ts) {
        int exit_code = kv_ask_facts(history->session, COMMAND, &history->cluster);
        if (exit_code != CMD_OK || history->cluster.reached_ts == 0) return exit_code;
        const uint64_t wait_ms = ledger_copy_wait_ms(moment, history->cluster.reached_ts);
        if (wait_ms > 0) exit_code = pause_until(history, moment, wait_ms);
        if (exit_code != CMD_OK) return exit_code;
    }
    return CMD_OK;
}

/* ---- ledgers ---- */

static int copy_ledgers(struct import_history *history) {
    history->copying = (struct kv_copying){history->session, COMMAND};
    kv_copying_start(&history->copying, (struct ledger_copier_config){
                                            .task = LEDGER_TASK_IMPORT,
                                            .cluster_version = history->cluster.version,
                                            .source = export_ledgers_source(&history->ledgers),
                                            .accepts_damage = history->accepts_damage});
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
    int exit_code = ledgers->first ? need_moved_entries(history) : CMD_OK;
    if (exit_code == CMD_OK) exit_code = await_moment(history, history->newest_moment);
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
    common_complain_text(
        COMMAND, "journal entries that arrive marked as rewritten: %" PRIu64 "; %s",
        history->rewritten,
        history->cluster.version > 0 && !takes_moved_entries(history)
            ? "to keep their statements, finish this cluster's upgrade and import them again"
            : "at the source they were rewritten or followed by a gap, or the input lacks their "
              "versions, as exports of release 0.4.0 do");
    return exit_code;
}

/* ---- rows ---- */

static void on_marker(void *ctx, const struct router_reply *reply) {
    *(bool *)ctx = reply->code != ROUTER_DENIED;
}

/* A guard needs the permission `read`, but `write` is enough to bring an archive back. */
static bool may_guard(struct import_history *history, struct slice marker) {
    const struct router_request get = {.op = ROUTER_GET, .key_count = 1, .keys = &marker};
    if (!slice_equal(marker, slice_from_buf(&history->last_marker))) {
        buf_assign(&history->last_marker, marker);
        library_read(kv_library(history->session), &get,
                     kv_session_options(history->session)->timeout_ms * 1000, on_marker,
                     &history->may_read_marker);
    }
    return history->may_read_marker;
}

/* An archive's entry returns without consent, but not while another command has the ledger paused.
 */
static void admit_archived(struct import_history *history, struct txn_command *write,
                           struct txn_op *put) {
    struct slice name;
    if (!ledger_of_key(put->key, &name)) return;
    const struct slice marker = slice_make(put->key.data, sizeof(ACCESS_LEDGER_PREFIX) + name.len);
    if (feature_is_on(FEATURE_SAFEGUARDS, history->cluster.version) &&
        history->ledgers.check->passed)
        txn_op_consent(put);
    if (export_ledgers_find(&history->ledgers, put->key) || !may_guard(history, marker) ||
        (write->guard_count > 0 && slice_equal(write->guards[write->guard_count - 1].key, marker)))
        return;
    write->guards[write->guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = marker};
}

static int admit_row(struct import_history *history, const struct ledger_copy_row *row,
                     enum ledger_copy_kind kind) {
    if (kind == LEDGER_COPY_BOOKS || kind == LEDGER_COPY_MARKER) {
        common_complain_text(COMMAND,
                             "%s has rows of a ledger, but no header and trailer to prove that "
                             "they are complete; export them with --to FILE, or --to -",
                             history->name);
        return CMD_FAILED;
    }
    int exit_code = kind == LEDGER_COPY_ADDED ? learn_version(history) : CMD_OK;
    if (kind == LEDGER_COPY_MOVED) exit_code = need_moved_entries(history);
    return exit_code == CMD_OK ? await_moment(history, ledger_copy_moment(row)) : exit_code;
}

int import_history_prepare(struct import_history *history, struct txn_command *write,
                           const struct import_origin *origins, struct arena *arena) {
    int exit_code = history->has_begun ? CMD_OK : begin(history);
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
        if (kind != LEDGER_COPY_OTHER) admit_archived(history, write, &put);
        if (takes_moved_entries(history)) put.value = ledger_copy_value(arena, &row, 0);
        history->rewritten += kind == LEDGER_COPY_REWRITTEN ||
                              (kind == LEDGER_COPY_ADDED && !takes_moved_entries(history));
        write->ops[write->op_count++] = put;
    }
    return exit_code;
}

void import_history_done(struct import_history *history) {
    ledger_copier_free(history->copying.copier);
    buf_done(&history->last_marker);
    export_ledgers_done(&history->ledgers);
}
