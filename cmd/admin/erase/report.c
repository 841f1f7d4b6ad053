/* What an erasure has found, and what it cannot know.
 *
 *   {prefix, as_of, outcome: "gone" or "incomplete", purged_nodes: [node],
 *   remains: [{kind, nodes: [node], count, name (null: none), text}],
 *   not_checked: [{kind, name (null: none), text}]}
 *
 * `count` is the highest of any one node. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "cmd/admin/admin_ask.h"
#include "cmd/admin/erase/erase.h"
#include "layers/ledger/rows/keys.h"
#include "program/common.h"

struct place {
    const char *kind, *text;
};

struct report {
    const struct range_eraser *eraser;
    const struct admin_node_names *names;
    cJSON *remains, *not_checked;
    struct buf remains_lines, not_checked_lines;
};

static const struct place counted[RANGE_ERASER_COUNTS] = {
    [STORAGE_ERASE_LIVE] = {"live_keys", "Keys under the prefix have values, and nothing live is "
                                         "erased. Delete them, and erase again."},
    [STORAGE_ERASE_RESERVED] =
        {"reserved_rows",
         "The prefix occurs in holds, leases or records of idempotency keys. "
         "Find its holds in `flotilla hold list`, and end each with `flotilla hold release`; if a "
         "counter is gone, put 0 there first and delete it afterwards. `flotilla lease revoke` "
         "ends a lease. The name of a key that got a ttl before cluster version 11 stays until "
         "the ttl has passed. Records go after the request window. Then erase again."},
    [STORAGE_ERASE_LATER] = {"later_writes",
                             "Keys under the prefix were written or deleted after "
                             "the erasure's version. Erase again, without --as-of."},
    [STORAGE_ERASE_HISTORY] = {"history", "Deleted or overwritten values have not expired. A "
                                          "history hold, a lock, a restore or a range without a "
                                          "leader keeps them, and so does a retention of 0."},
    [STORAGE_ERASE_NOTED] = {"first_values",
                             "The first values of live keys stay for the request window, since "
                             "their rows recognize retries. Erase with --wait-for-records."},
    [STORAGE_ERASE_RECORDS] =
        {"request_records", "Records that recognize retries stay for the request window. Some have "
                            "keys and sums of the prefix. Every result that was stored with an "
                            "idempotency key counts too, since any of them may have the data; a "
                            "history hold keeps those longer. Erase with --wait-for-records, or "
                            "after the window with this erasure's version as --as-of."},
    [STORAGE_ERASE_LOCKS] = {"locks", "The prefix occurs in locks of open transactions. Erase "
                                      "again when they have ended."},
    [STORAGE_ERASE_FORGETTABLE] = {"expired_rows",
                                   "Rows have expired, but are still in tables. Erase again."},
    [RANGE_ERASER_COUNT_LOGS] =
        {"lagging_replicas",
         "Replicas lag, or keep their logs for one that does. See `flotilla admin "
         "status`, and erase again."},
    [RANGE_ERASER_COUNT_SUMMARIES] = {"summaries",
                                      "Ranges still list deleted keys for their watches. See "
                                      "`flotilla admin status`, and erase again."},
    [RANGE_ERASER_COUNT_BOUNDS] =
        {"range_bounds",
         "Ranges begin or end at keys under the prefix. `flotilla admin ranges` shows "
         "them, and `flotilla admin range merge` removes a bound."},
    [RANGE_ERASER_COUNT_REMOVED_BOUNDS] =
        {"former_bounds", "Records of moved or merged replicas have bounds under the prefix. "
                          "They go after about three hours with all nodes up. Erase then."},
};

static const struct place unknown[] = {
    {"backups", "Backups, exports and copies of data directories keep what they have."},
    {"feeds", "Feeds and watchers have passed the data on."},
    {"standby", "A standby has its own files: erase there too, once it has the deletion."},
    {"ledgers", "Other keys may hold the same data, such as a ledger's transfers and the entries "
                "of the other accounts."},
    {"audit_logs", "Audit logs may name keys, and this prefix. So may logs with --log-user-keys."},
    {"placement", "Placement's files may keep keys at which ranges once began."},
    {"disks", "File systems and SSDs may keep the blocks of deleted files. Nodes that were "
              "forgotten keep their directories."},
};

/* Leaves the line open. */
static cJSON *add_place(cJSON *list, struct buf *lines, struct place place, struct slice name) {
    cJSON *object = json_add_object(list, NULL);
    json_add_text(object, "kind", place.kind);
    json_add_escaped_or_null(object, "name", name);
    json_add_escaped(object, "text", slice_from_text(place.text));
    buf_printf(lines, "  %s", place.kind);
    if (name.len > 0) buf_append_byte(lines, ' ');
    json_append_escaped(lines, name);
    return object;
}

/* Returns its list of nodes, which is empty. */
static cJSON *add_remain(struct report *report, struct place place, struct slice name) {
    cJSON *object = add_place(report->remains, &report->remains_lines, place, name);
    buf_printf(&report->remains_lines, ": %s\n", place.text);
    json_add_u64(object, "count", 1);
    return json_add_array(object, "nodes");
}

static void add_not_checked(struct report *report, struct place place, struct slice name) {
    add_place(report->not_checked, &report->not_checked_lines, place, name);
    buf_printf(&report->not_checked_lines, ": %s\n", place.text);
}

static bool needs_no_quotes(struct slice word) {
    for (size_t i = 0; i < word.len; i++)
        if (!isalnum(word.data[i]) && !strchr(i > 0 ? "-_./:@" : "_./:@", word.data[i]))
            return false;
    return true;
}

/* False: the prefix covers no ledger's rows. */
static bool advise_redaction(struct slice prefix, struct buf *text) {
    const struct slice root = SLICE_LITERAL(ACCESS_LEDGER_PREFIX);
    struct arena arena = {0};
    struct ledger_key key;
    if (!slice_has_prefix(prefix, root) && !slice_has_prefix(root, prefix)) return false;
    buf_printf(text,
               "Keys under the prefix have values, and nothing live is erased. Those "
               "under " ACCESS_LEDGER_PREFIX " must stay, or the books are damaged. To remove the "
               "users' data of an account and its transfers, ");
    if (ledger_key_decode(&arena, prefix, &key) && key.account.len > 0 &&
        needs_no_quotes(key.ledger) && needs_no_quotes(key.account))
        buf_printf(text, "run `flotilla ledger redact %s %s`", arena_copy_text(&arena, key.ledger),
                   arena_copy_text(&arena, key.account));
    else
        buf_printf(text, "see `flotilla ledger redact --help`");
    buf_printf(text, ". Erasing the whole ledger's prefix then removes the old values, although it "
                     "still lists its live keys.");
    arena_done(&arena);
    return true;
}

static void add_counted(struct report *report, unsigned what) {
    const struct range_eraser *eraser = report->eraser;
    struct buf *lines = &report->remains_lines;
    uint64_t most = 0;
    for (size_t i = 0; i < eraser->node_count; i++)
        most = max_u64(most, range_eraser_count(eraser, &eraser->nodes[i], what));
    if (most == 0) return;
    struct place place = counted[what];
    struct buf advice = {0};
    if (what == STORAGE_ERASE_LIVE && advise_redaction(eraser->config.prefix, &advice))
        place.text = buf_text(&advice);
    cJSON *object = add_place(report->remains, lines, place, SLICE_EMPTY);
    json_add_u64(object, "count", most);
    cJSON *nodes = json_add_array(object, "nodes");
    for (size_t i = 0; i < eraser->node_count; i++) {
        const uint64_t count = range_eraser_count(eraser, &eraser->nodes[i], what);
        if (count == 0) continue;
        buf_printf(lines, "%s%" PRIu64 " on node %s", nodes->child ? ", " : " (", count,
                   admin_node_word(report->names, eraser->nodes[i].node_id).text);
        json_add_u64(nodes, NULL, eraser->nodes[i].node_id);
    }
    buf_printf(lines, "): %s\n", place.text);
    buf_done(&advice);
}

static void add_nodes(struct report *report) {
    for (size_t i = 0; i < report->eraser->node_count; i++) {
        const struct range_eraser_node *node = &report->eraser->nodes[i];
        struct buf text = {0};
        if (node->purged && node->failure.len == 0) continue;
        if (node->failure.len > 0)
            buf_append(&text, slice_from_buf(&node->failure));
        else
            buf_printf(&text, "node %s: its files were not rewritten",
                       admin_node_word(report->names, node->node_id).text);
        buf_printf(&text, "%s It may have all of the data. %s",
                   text.data[text.len - 1] == '?' ? "" : ".",
                   node->lacks_room ? "Free some space there or add a node, and erase again."
                                    : "Erase again when every node serves.");
        cJSON *nodes = add_remain(report, (struct place){"node", buf_text(&text)}, SLICE_EMPTY);
        json_add_u64(nodes, NULL, node->node_id);
        buf_done(&text);
    }
}

static void add_holds(struct report *report) {
    static const struct place held = {
        "history_hold",
        "It keeps the deleted data. If `flotilla admin activity --kind snapshot` lists a snapshot, "
        "end that with `flotilla admin activity end ID`. Let a backup, feed or scan go on, or "
        "remove its hold with `flotilla admin holds drop`. Then erase again."};
    static const struct place backup = {"backup", "This backup has copied the cluster."};
    static const struct place feed = {"feed", "This feed may have sent the data."};
    struct history_hold holds[HISTORY_HOLDS_MAX];
    const struct control_reply reply = range_eraser_holds(report->eraser, holds);
    for (uint32_t i = 0; i < reply.hold_count; i++) {
        const struct history_hold *hold = &holds[i];
        if (range_eraser_is_held_by(report->eraser, hold)) add_remain(report, held, hold->name);
        if (!history_hold_is_of_scan(hold))
            add_not_checked(report, hold->kind == HISTORY_HOLD_FEED ? feed : backup, hold->name);
    }
}

static void add_unseen_results(struct report *report) {
    static const struct place later = {
        "later_results", "Results that were stored with idempotency keys after --as-of may have "
                         "the data, if the keys still existed then."};
    if (report->eraser->config.ts < report->eraser->began_ts)
        add_not_checked(report, later, SLICE_EMPTY);
}

static void add_places(struct report *report) {
    static const struct place logs = {
        "raft_logs", "The Raft logs were not cut, since that needs every replica. Erase again."};
    static const struct place moved = {
        "moved_ranges", "Ranges of the prefix kept moving or splitting meanwhile. Erase again."};
    add_nodes(report);
    add_holds(report);
    add_unseen_results(report);
    if (!report->eraser->tidied) add_remain(report, logs, SLICE_EMPTY);
    if (report->eraser->moved) add_remain(report, moved, SLICE_EMPTY);
    for (unsigned what = 0; what < RANGE_ERASER_COUNTS; what++)
        add_counted(report, what);
    for (size_t i = 0; i < sizeof(unknown) / sizeof(unknown[0]); i++)
        add_not_checked(report, unknown[i], SLICE_EMPTY);
}

static void print_lines(const struct report *report, size_t purged, struct key_form form) {
    const bool gone = !report->remains->child;
    struct buf lines = {0};
    buf_printf(&lines, "%s: ", gone ? "gone" : "incomplete");
    if (form.tuple)
        key_form_quote(form, report->eraser->config.prefix, &lines);
    else
        json_append_escaped(&lines, report->eraser->config.prefix);
    buf_printf(&lines, "\nRewrote the files of %zu of %zu nodes, for version %" PRIu64 ".\n",
               purged, report->eraser->node_count, report->eraser->config.ts);
    buf_printf(&lines, "%s\n",
               gone ? "Their tables and logs hold no key or value under the prefix."
                    : "Still there:");
    buf_append(&lines, slice_from_buf(&report->remains_lines));
    buf_printf(&lines, "Not checked:\n");
    buf_append(&lines, slice_from_buf(&report->not_checked_lines));
    admin_print_wrapped(&lines);
    buf_done(&lines);
}

void erase_report(const struct range_eraser *eraser, const struct admin_node_names *names,
                  bool json, struct key_form form) {
    cJSON *object = json_object();
    json_add_bytes(object, "prefix", eraser->config.prefix, form.hex);
    json_add_u64(object, "as_of", eraser->config.ts);
    cJSON *purged = json_add_array(object, "purged_nodes");
    for (size_t i = 0; i < eraser->node_count; i++)
        if (eraser->nodes[i].purged) json_add_u64(purged, NULL, eraser->nodes[i].node_id);
    struct report report = {
        .eraser = eraser, .names = names, .remains = json_add_array(object, "remains")};
    report.not_checked = json_add_array(object, "not_checked");
    add_places(&report);
    const bool gone = range_eraser_is_gone(eraser);
    ASSERT(gone == !report.remains->child);
    json_add_text(object, "outcome", gone ? "gone" : "incomplete");
    if (json) {
        common_print_json_take(object);
    } else {
        print_lines(&report, (size_t)cJSON_GetArraySize(purged), form);
        cJSON_Delete(object);
    }
    buf_done(&report.remains_lines);
    buf_done(&report.not_checked_lines);
}
