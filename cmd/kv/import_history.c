/* A ledger is copied only from a checked export, and only where it has no rows yet. Its marker
 * holds a checksum of those rows, so only the same export can go on. The marker's version names the
 * copy, and each write guards it, so no write lands once the ledger is open. */
#include "cmd/kv/import_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/containers/list.h"
#include "base/numbers.h"
#include "clients/c/client.h"
#include "cmd/moment.h"

#define COMMAND "import"
#define PAUSE_MS_MIN 50U
#define UNTOLD_WAIT_MS 1000U
#define TEXT(slice) (int)(slice).len, (const char *)(slice).data

struct copied_ledger {
    struct bytesmap_node node; /* its key is the prefix, where the marker lies */
    uint64_t checksum;
    bool has_skipped_rows, has_rows_left;
    uint64_t copy; /* 0: there is no marker */
};

struct marker_text {
    char text[sizeof("import ") + 16];
};

static struct marker_text marker_of(const struct copied_ledger *ledger) {
    struct marker_text marker;
    snprintf(marker.text, sizeof(marker.text), "import %016" PRIx64, ledger->checksum);
    return marker;
}

/* Empty: the key lies in no ledger. */
static struct slice prefix_of(struct slice key) {
    struct slice name;
    if (!ledger_of_key(key, &name)) return SLICE_EMPTY;
    return slice_make(key.data, (size_t)(name.data - key.data) + name.len + 1);
}

static struct copied_ledger *ledger_of(struct bytesmap_node *node) {
    return node ? CONTAINER_OF(node, struct copied_ledger, node) : NULL;
}

static struct copied_ledger *find_ledger(const struct import_history *history, struct slice key) {
    const struct slice prefix = prefix_of(key);
    return prefix.len > 0 ? ledger_of(bytesmap_get(&history->ledgers, prefix)) : NULL;
}

static struct copied_ledger *next_ledger(const struct import_history *history,
                                         const struct copied_ledger *ledger) {
    return ledger_of(bytesmap_next(&history->ledgers, ledger ? &ledger->node : NULL));
}

void import_history_note(struct import_history *history, const struct ledger_copy_row *row,
                         bool is_skipped) {
    const enum ledger_copy_kind kind = ledger_copy_kind_of(row);
    struct copied_ledger *ledger = find_ledger(history, row->key);
    history->newest_moment = max_u64(history->newest_moment, ledger_copy_moment(row));
    history->has_marker_row |= kind == LEDGER_COPY_MARKER;
    if (!ledger && kind != LEDGER_COPY_BOOKS) return;
    if (!ledger) {
        ledger = arena_alloc(&history->arena, sizeof(*ledger));
        *ledger = (struct copied_ledger){0};
        bytesmap_put(&history->ledgers, &ledger->node,
                     arena_copy(&history->arena, prefix_of(row->key)));
    }
    ledger->checksum = checksum64_seeded(row->key, ledger->checksum + row->version);
    ledger->has_skipped_rows |= is_skipped;
    ledger->has_rows_left |= !is_skipped;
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

/* ---- markers ---- */

/* Sets `copy` if the marker is this export's. */
static int find_marker(struct import_history *history, struct copied_ledger *ledger) {
    struct kv_found found = {0};
    const struct marker_text own = marker_of(ledger);
    const int exit_code = kv_find(history->session, ledger->node.key, &found);
    if (slice_equal(slice_from_buf(&found.value), slice_from_text(own.text)))
        ledger->copy = found.version;
    buf_done(&found.value);
    return exit_code;
}

struct emptiness {
    bool has_rows;
    uint64_t as_of;
};

static bool on_first_row(void *ctx, const struct router_reply *reply) {
    *(struct emptiness *)ctx = (struct emptiness){reply->row_count > 0, reply->as_of};
    return reply->row_count == 0;
}

/* Finds out whether the copy of a ledger can begin or go on. If it `begins`, it has a marker then.
 */
static int claim_ledger(struct import_history *history, struct copied_ledger *ledger, bool begins) {
    const struct ledger_span span = ledger_span_of(&history->arena, ledger->node.key);
    struct router_request scan = {.op = ROUTER_SCAN,
                                  .at = RANGE_AT_NOW,
                                  .keys_only = true,
                                  .start = span.start,
                                  .end = span.end};
    struct emptiness found = {0};
    int exit_code = find_marker(history, ledger);
    if (exit_code != CMD_OK || ledger->copy > 0) return exit_code;
    exit_code = kv_scan(history->session, &scan, 1, on_first_row, &found);
    if (exit_code != CMD_OK) return exit_code;
    if (!found.has_rows && ledger->has_skipped_rows) {
        common_complain_text(COMMAND, "no copy of %.*s has begun here; leave out --from-line",
                             TEXT(span.start));
        return CMD_FAILED;
    }
    if (!found.has_rows && !begins) return CMD_OK;
    const struct marker_text marker = marker_of(ledger);
    struct txn_guard empty = {
        .kind = TXN_GUARD_UNCHANGED, .key = span.start, .end = span.end, .version = found.as_of};
    struct txn_op put = {
        .kind = TXN_OP_PUT, .key = span.start, .value = slice_from_text(marker.text)};
    const struct txn_command write = {
        .guard_count = 1, .guards = &empty, .op_count = 1, .ops = &put};
    if (!found.has_rows) exit_code = kv_decide(history->session, COMMAND, write, &ledger->copy);
    if (exit_code != CMD_OK || ledger->copy > 0) return exit_code;
    common_complain_text(
        COMMAND,
        "the ledger %.*s has rows here already. If an earlier run of this import "
        "has finished, there is nothing to do; `flotilla ledger check` tells whether "
        "the ledger is whole. A copy needs an empty prefix: to replace the ledger "
        "and lose all its transfers here, export it, and then delete it with "
        "`flotilla delete-span`",
        TEXT(span.start));
    return CMD_FAILED;
}

static int claim_ledgers(struct import_history *history, bool begins) {
    int exit_code = CMD_OK;
    for (struct copied_ledger *ledger = next_ledger(history, NULL); ledger && exit_code == CMD_OK;
         ledger = next_ledger(history, ledger))
        if (ledger->has_rows_left) exit_code = claim_ledger(history, ledger, begins);
    return exit_code;
}

/* All that can refuse an export comes before the first marker. */
static int begin(struct import_history *history) {
    history->has_begun = true;
    if (history->has_marker_row) {
        common_complain_text(COMMAND,
                             "%s has a ledger that was half copied at the source; let that copy "
                             "finish, and export it again",
                             history->name);
        return CMD_FAILED;
    }
    int exit_code = next_ledger(history, NULL) ? need_moved_entries(history) : CMD_OK;
    if (exit_code == CMD_OK) exit_code = claim_ledgers(history, false);
    if (exit_code == CMD_OK) exit_code = await_moment(history, history->newest_moment);
    return exit_code == CMD_OK ? claim_ledgers(history, true) : exit_code;
}

static int open_ledger(struct import_history *history, struct copied_ledger *ledger) {
    const int exit_code = ledger->copy > 0 ? CMD_OK : find_marker(history, ledger);
    if (exit_code != CMD_OK || ledger->copy == 0) return exit_code;
    struct txn_guard own = {
        .kind = TXN_GUARD_VERSION, .key = ledger->node.key, .version = ledger->copy};
    struct txn_op removal = {.kind = TXN_OP_DELETE, .key = ledger->node.key};
    const struct txn_command write = {
        .guard_count = 1, .guards = &own, .op_count = 1, .ops = &removal};
    uint64_t commit_ts; /* 0: another run of this import was faster */
    return kv_decide(history->session, COMMAND, write, &commit_ts);
}

int import_history_finish(struct import_history *history) {
    int exit_code = CMD_OK;
    for (struct copied_ledger *ledger = next_ledger(history, NULL); ledger && exit_code == CMD_OK;
         ledger = next_ledger(history, ledger))
        exit_code = open_ledger(history, ledger);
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

static void guard_marker(struct txn_command *write, const struct copied_ledger *ledger) {
    if (write->guard_count > 0 && write->guards[write->guard_count - 1].version == ledger->copy)
        return;
    write->guards[write->guard_count++] = (struct txn_guard){
        .kind = TXN_GUARD_VERSION, .key = ledger->node.key, .version = ledger->copy};
}

static int admit_row(struct import_history *history, const struct ledger_copy_row *row,
                     enum ledger_copy_kind kind, const struct copied_ledger *ledger) {
    if (!ledger && (kind == LEDGER_COPY_BOOKS || kind == LEDGER_COPY_MARKER)) {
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
                           const uint64_t *versions, struct arena *arena) {
    int exit_code = history->has_begun ? CMD_OK : begin(history);
    for (uint32_t i = 0; exit_code == CMD_OK && i < write->op_count; i++) {
        struct txn_op *put = &write->ops[i];
        const struct ledger_copy_row row = {put->key, put->value, versions[i]};
        const enum ledger_copy_kind kind = ledger_copy_kind_of(&row);
        const struct copied_ledger *ledger = find_ledger(history, put->key);
        exit_code = admit_row(history, &row, kind, ledger);
        if (ledger) guard_marker(write, ledger);
        if (takes_moved_entries(history))
            put->value = ledger_copy_value(arena, &row, ledger ? ledger->copy : 0);
        history->rewritten += kind == LEDGER_COPY_REWRITTEN ||
                              (kind == LEDGER_COPY_ADDED && !takes_moved_entries(history));
    }
    return exit_code;
}

void import_history_done(struct import_history *history) {
    bytesmap_done(&history->ledgers);
    arena_done(&history->arena);
}
