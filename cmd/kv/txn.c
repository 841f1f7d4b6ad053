/* `flotilla txn`: one transaction of the C library, a statement per line of standard input.
 *
 * Until the commit a signal ends the process, which rolls back. During the commit signals are
 * blocked: its outcome is told, or how to learn it. */
#include <ctype.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "base/config/config_text.h"
#include "base/hex.h"
#include "base/text/line_reader.h"
#include "clients/c/flotilla.h"
#include "cmd/commands.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/kv.h"
#include "cmd/kv/mismatch.h"
#include "cmd/kv/span.h"
#include "cmd/kv/write_parts.h"
#include "program/output.h"
#include "program/signals.h"
#include "program/stop_deadline.h"

#define GO_ON (-1) /* instead of an exit code */
#define SAVEPOINTS_MAX 100u
/* Room for the largest value in hexadecimal, with its key. */
#define LINE_BYTES_MAX (3u * TXN_VALUE_BYTES_MAX)
#define WORD_SHOWN_BYTES 40u

struct txn_options {
    struct common_options common;
    char *router, *priority, *request_id, *request_id_hex, *status, *at;
    char *idempotency_key, *scope, *fingerprint;
    uint64_t timeout_ms, deadline_ms;
    struct key_form form;
    bool snapshot_isolation, read_only, same_steps, may_damage_ledgers, settle, keep_ttl;
};

#define OPTION(...) OPTION_OF(struct txn_options, __VA_ARGS__)

static const struct config_option txn_option_table[] = {
    OPTION("snapshot-isolation", CONFIG_BOOL, snapshot_isolation, "false", "", 0, 0,
           "detect conflicts only on keys that are written or locked, not on all that were read"),
    OPTION("read-only", CONFIG_BOOL, read_only, "false", "", 0, 0,
           "allow no writes, and any number of reads"),
    OPTION("at", CONFIG_TEXT, at, "0", "", 0, 0,
           "run read-only at this version, time (2026-12-26 14:05) or age (-5m)"),
    OPTION("request-id", CONFIG_TEXT, request_id, "", "", 0, 0,
           "at most one run with this id commits; generated if empty"),
    OPTION("request-id-hex", CONFIG_TEXT, request_id_hex, "", "", 0, 0,
           "in place of --request-id, which --hex does not decode: the id in hexadecimal"),
    OPTION("idempotency-key", CONFIG_TEXT, idempotency_key, "", "", 0, 0,
           "in place of --request-id: a repeat gets the first outcome and its result"),
    OPTION("scope", CONFIG_TEXT, scope, "", "", 0, 0,
           "with --idempotency-key: a key, preferably one that is written, where the outcome is "
           "kept; faster, but with no result, and under another scope the idempotency key is new",
           .flag_only = true),
    OPTION("fingerprint", CONFIG_TEXT, fingerprint, "", "", 0, 0, KV_FINGERPRINT_HELP),
    OPTION("same-steps", CONFIG_BOOL, same_steps, "false", "", 0, 0, KV_SAME_STEPS_HELP),
    OPTION("settle", CONFIG_BOOL, settle, "false", "", 0, 0,
           "run nothing, but settle the transaction of --request-id: it is committed, or never "
           "will be. To settle a write, repeat it",
           .flag_only = true),
    OPTION("status", CONFIG_TEXT, status, "", "", 0, 0,
           "run nothing, but look for a commit of --request-id at this anchor key; without one "
           "there, exit with 2"),
    OPTION("keep-ttl", CONFIG_BOOL, keep_ttl, "false", "", 0, 0,
           "keys and counters that exist keep their deadlines or leases, or stay permanent; a ttl "
           "then applies only to new ones",
           .flag_only = true),
    KV_PRIORITY(struct txn_options),
    OPTION("may-damage-ledgers", CONFIG_BOOL, may_damage_ledgers, "false", "", 0, 0,
           KV_CONSENT_HELP, .flag_only = true),
    OPTION("hex", CONFIG_BOOL, form.hex, "false", "", 0, 0,
           "read and print keys and values in hexadecimal"),
    KEY_FORM_OPTIONS(struct txn_options, form),
    CLIENT_ROUTER_OPTION(offsetof(struct txn_options, router)),
    OPTION("timeout-ms", CONFIG_U64, timeout_ms, "5000", "ms", 1, 3600000,
           "time limit for each request to the cluster; a wait for a lock has only --deadline-ms"),
    OPTION("deadline-ms", CONFIG_U64, deadline_ms, "300000", "ms", 1, 300000,
           "time limit for the whole transaction"),
    SECURITY_OPTIONS(offsetof(struct txn_options, common.security)),
    LOG_LEVEL_OPTION(offsetof(struct txn_options, common.log_level), "error",
                     "the lowest level to log"),
};

#define STATEMENTS                                                                            \
    "get KEY..., lock KEY... (get for update), scan [START END], scan --prefix PREFIX, "      \
    "scan --to-last-key START, "                                                              \
    "lock-scan (a scan that keeps writers out), snapshot-get and snapshot-scan (which cause " \
    "no conflict), put KEY VALUE, insert KEY VALUE, delete KEY, "                             \
    "clear START END, clear-prefix PREFIX, add " WRITE_PARTS_ADD ", "                         \
    "max KEY N, min KEY N, confirm ID [AMOUNT] and release ID (of a hold), "                  \
    "ttl DURATION and ttl off (for the puts and inserts that follow; a counter takes "        \
    "[ttl DURATION] [keep-ttl] behind its number), keep-ttl on and keep-ttl off (as "         \
    "--keep-ttl, for the writes that follow), savepoint, "                                    \
    "undo (roll back to the last savepoint and release it), result TEXT (stored under "       \
    "--idempotency-key), commit, rollback"

static const struct config_table txn_table = {
    .command = "txn",
    .synopsis =
        "Runs one transaction, read from standard input with one statement per line: " STATEMENTS
        ". Keys and values are written as for `flotilla write`. Reads print a key, a tab and a "
        "value; a key that has no value is printed alone. If the input ends without commit, the "
        "transaction is rolled back. No statement may follow commit or rollback, and unless the "
        "input is a terminal, the command exits when that ends. Exit codes: 0 committed, or rolled "
        "back on request, 1 not committed (a conflict, a refusal, no commit or statements behind "
        "it), 2 usage error, 3 not committed in time, 4 outcome unknown (the message says how to "
        "find out), or statements arrived after the commit, 5 permission denied.",
    .examples = "  printf 'get limit\\nadd used 5\\ncommit\\n' | flotilla txn\n"
                "  flotilla txn --request-id order-4711 --settle\n"
                "  flotilla txn --request-id-hex 027500ff --settle\n",
    TABLE_OPTIONS(txn_option_table),
};

struct shell {
    const struct txn_options *options;
    struct flotilla *db;
    struct flotilla_txn *txn;
    struct line_reader input;
    bool has_committed;
    struct buf request_id, scope, anchor; /* the bytes of their flags; empty: none */
    uint64_t savepoints[SAVEPOINTS_MAX];
    uint32_t savepoint_count;
    uint64_t ttl_ms;  /* of the puts and inserts that follow; 0: none */
    bool keeps_ttl;   /* of the writes that follow */
    struct buf error; /* of the statement's notation */
    char where[32];   /* "line 7: " while a statement other than commit runs; else empty */
};

static struct flotilla_bytes bytes_of(struct slice slice) {
    return (struct flotilla_bytes){slice.data, slice.len};
}

/* As a flag that can be pasted into a shell. */
static void append_id_flag(struct buf *text, struct slice id) {
    bool is_plain = true;
    for (size_t i = 0; i < id.len; i++)
        if (!isprint(id.data[i]) || strchr("'\\", id.data[i])) is_plain = false;
    buf_printf(text, "--request-id%s '", is_plain ? "" : "-hex");
    kv_append_word(text, id, !is_plain);
    buf_append_byte(text, '\'');
}

static int say_unknown(const struct shell *shell) {
    const struct flotilla_report *report = flotilla_last(shell->db);
    if (shell->options->idempotency_key[0]) {
        common_complain_text("txn",
                             "unknown whether it is committed: %s. Run it again with "
                             "--idempotency-key '%s'%s to find out",
                             report->text, shell->options->idempotency_key,
                             shell->scope.len > 0 ? " and the same --scope" : "");
        return CMD_UNKNOWN;
    }
    struct buf text = {0};
    buf_printf(&text,
               "unknown whether it is committed: %s. Run it again under its request id, or resolve "
               "it with flotilla txn ",
               report->text);
    append_id_flag(&text, slice_make(report->request_id.data, report->request_id.len));
    if (shell->anchor.len > 0) {
        buf_printf(&text, " --hex --status ");
        kv_append_word(&text, slice_from_buf(&shell->anchor), true);
    } else {
        buf_printf(&text, " --settle");
    }
    common_complain("txn", &text);
    buf_done(&text);
    return CMD_UNKNOWN;
}

static int check(const struct shell *shell, enum flotilla_code code) {
    if (code == FLOTILLA_OK) return GO_ON;
    if (code == FLOTILLA_UNKNOWN) return say_unknown(shell);
    common_complain_text(
        "txn", "%s%s%s%s", shell->where, shell->txn ? "this attempt is not committed: " : "",
        flotilla_last(shell->db)->text, code == FLOTILLA_DEADLINE ? " (--deadline-ms)" : "");
    if (flotilla_last(shell->db)->refusal == FLOTILLA_REFUSAL_MISMATCH)
        common_complain_text("txn", KV_ADVICE_ON_MISMATCH);
    if (code == FLOTILLA_DENIED) return CMD_DENIED;
    if (flotilla_last(shell->db)->ended) return CMD_FAILED;
    if (code == FLOTILLA_INVALID || code == FLOTILLA_TOO_LARGE) return CMD_USAGE;
    return code == FLOTILLA_UNAVAILABLE || code == FLOTILLA_DEADLINE ? CMD_UNAVAILABLE : CMD_FAILED;
}

static void print_line_take(struct buf *line) {
    buf_append_byte(line, '\n');
    (void)output_data(slice_from_buf(line), OUTPUT_LINES); /* ferror tells */
    buf_done(line);
}

static int say_outcome(const struct shell *shell, enum flotilla_code code) {
    const struct flotilla_report *report = flotilla_last(shell->db);
    if (code != FLOTILLA_OK) return check(shell, code);
    struct buf line = {0};
    const char *key = shell->options->idempotency_key;
    const struct router_once_reply told = {.result =
                                               slice_make(report->result.data, report->result.len),
                                           .steps_differed = report->steps_differed};
    kv_append_result(&line, &told);
    buf_printf(&line, "committed%s: version %" PRIu64 ", %s ",
               kv_decided_by(report->replayed, &told), report->version,
               key[0] ? "idempotency key" : "request id");
    if (shell->options->request_id_hex[0])
        buf_printf(&line, "%s (hexadecimal)", shell->options->request_id_hex);
    else
        output_append_id(&line, key[0] ? key : (const char *)report->request_id.data);
    print_line_take(&line);
    return CMD_OK;
}

/* ---- statements ---- */

static bool print_row(void *ctx, const struct flotilla_row *row) {
    const struct shell *shell = ctx;
    struct buf out = {0};
    kv_append_key(&out, slice_make(row->key.data, row->key.len), shell->options->form);
    if (row->found) buf_append_byte(&out, '\t');
    kv_append_word(&out, slice_make(row->value.data, row->value.len), shell->options->form.hex);
    print_line_take(&out);
    return true;
}

static bool is(const char *word, const char *name) {
    return strcmp(word, name) == 0;
}

/* The request id begins with the first key, and is printed as one word, to be pasted. So if the key
 * is no such word, a look at the report keeps the random id. */
static void keep_id_plain(const struct shell *shell, struct slice key) {
    for (size_t i = 0; i < key.len; i++) {
        if (isalnum(key.data[i]) || (i > 0 && key.data[i] && strchr("/_.:-", key.data[i])))
            continue;
        (void)flotilla_last(shell->db); /* only the look counts */
        return;
    }
}

static int get(struct shell *shell, const char *word, struct write_parts *parts) {
    uint32_t count = parts->command.op_count;
    struct flotilla_row *rows = ARENA_NEW_ARRAY(&parts->arena, struct flotilla_row, count + 1);
    for (uint32_t i = 0; i < count; i++)
        rows[i].key = bytes_of(parts->command.ops[i].key);
    if (count > 0) keep_id_plain(shell, parts->command.ops[0].key);
    enum flotilla_code code =
        is(word, "lock")  ? flotilla_txn_get_for_update(shell->txn, rows, count)
        : is(word, "get") ? flotilla_txn_get(shell->txn, rows, count)
                          : flotilla_txn_get_snapshot(shell->txn, rows, count);
    for (uint32_t i = 0; code == FLOTILLA_OK && i < count; i++)
        print_row(shell, &rows[i]);
    return check(shell, code);
}

static int refuse(struct shell *shell, const char *text) {
    buf_printf(&shell->error, "%s", text);
    return CMD_USAGE;
}

/* Keys may begin with dashes, so only the flags of `flotilla scan` count as such. Returns the name
 * of the one that the text begins with, or NULL. */
static const char *leading_flag(const char *text) {
    if (strncmp(text, "--", 2) != 0) return NULL;
    struct slice name = slice_make(text + 2, strcspn(text + 2, " \t="));
    const struct config_table *table = command_scan.table;
    for (size_t i = 0; i < table->option_count; i++)
        if (slice_equal(name, slice_from_text(table->options[i].name)))
            return table->options[i].name;
    return NULL;
}

static int scan(struct shell *shell, const char *word, char *text, struct write_parts *parts) {
    static const char usage[] =
        "usage: scan [START END], scan --prefix PREFIX, or scan --to-last-key START; it has no "
        "other flags, and a key that looks like one needs quotes";
    text += strspn(text, " \t");
    const char *flag = leading_flag(text);
    struct flotilla_interval interval = {.prefix = flag && is(flag, "prefix")};
    if (flag && !interval.prefix && !is(flag, "to-last-key")) return refuse(shell, usage);
    if (flag) text += strlen("--") + strlen(flag);
    if (interval.prefix && *text == '=') text++;
    const struct config_list_item item = {.option = "scan", .text = text};
    if (write_parts_parse_keys(&item, shell->options->form, parts, &shell->error) != STATUS_OK)
        return CMD_USAGE;
    const struct txn_command *keys = &parts->command;
    if (flag ? keys->op_count != 1 : keys->op_count > 2) return refuse(shell, usage);
    if (keys->op_count == 2 && slice_equal(keys->ops[1].key, SLICE_LITERAL("--to-last-key")))
        return refuse(shell, usage);
    if (keys->op_count > 0) interval.start = bytes_of(keys->ops[0].key);
    if (keys->op_count > 1) interval.end = bytes_of(keys->ops[1].key);
    if (!flag && interval.start.len > 0 && interval.end.len == 0)
        return refuse(shell, SPAN_ADVICE_ON_OPEN_END);
    if (keys->op_count > 0) keep_id_plain(shell, keys->ops[0].key);
    if (interval.prefix && key_form_is_tuple(shell->options->form, keys->ops[0].key)) {
        struct buf end = {0};
        key_form_prefix_end(shell->options->form, keys->ops[0].key, &end);
        interval.end = bytes_of(arena_copy(&parts->arena, slice_from_buf(&end)));
        interval.prefix = false;
        buf_done(&end);
    }
    const struct flotilla_txn_scan_options options = {.size = sizeof(options),
                                                      .snapshot = is(word, "snapshot-scan"),
                                                      .lock = is(word, "lock-scan")};
    return check(shell, flotilla_txn_scan_with(shell->txn, &interval, &options, print_row, shell));
}

static const char *text_of(struct write_parts *parts, txn_amount amount) {
    const struct txn_value value = {.is_number = true, .number = amount};
    return arena_copy_text(&parts->arena, txn_value_bytes(&value, &parts->arena));
}

static enum flotilla_code add(struct flotilla_txn *txn, struct write_parts *parts,
                              const struct flotilla_expiry *expiry) {
    const struct txn_op *op = parts->command.ops;
    const struct flotilla_add_options options = {.size = sizeof(options),
                                                 .minimum = text_of(parts, op->minimum),
                                                 .maximum = text_of(parts, op->maximum),
                                                 .journal = op->journal,
                                                 .wide = op->wide,
                                                 .must_exist = op->must_exist,
                                                 .note = bytes_of(op->value),
                                                 .expiry = expiry};
    return flotilla_txn_add_with(txn, bytes_of(op->key), text_of(parts, op->delta), &options);
}

static enum flotilla_code end_hold(struct flotilla_txn *txn, struct write_parts *parts) {
    const struct router_hold_end *end = parts->ends.items;
    if (end->release) return flotilla_txn_release(txn, end->id);
    return flotilla_txn_confirm(txn, end->id,
                                end->keeps_amount ? text_of(parts, end->keep_amount) : NULL);
}

static struct flotilla_expiry expiry_of(const struct shell *shell, struct txn_op op) {
    if (txn_op_traits(op.kind)->operand == TXN_OPERAND_VALUE) op.ttl_ms = shell->ttl_ms;
    if (shell->keeps_ttl) (void)write_parts_keep_ttl(&op); /* other statements do without */
    return (struct flotilla_expiry){.ttl_ms = op.ttl_ms, .keep_ttl = op.keeps_ttl};
}

static enum flotilla_code write_op(const struct shell *shell, struct write_parts *parts) {
    struct flotilla_txn *txn = shell->txn;
    if (parts->ends.count > 0) return end_hold(txn, parts);
    const struct txn_op *op = parts->command.ops;
    const struct flotilla_expiry expiry = expiry_of(shell, *op);
    struct flotilla_bytes key = bytes_of(op->key), value = bytes_of(op->value);
    switch (op->kind) {
    case TXN_OP_PUT:
        return flotilla_txn_put_with_expiry(txn, key, value, &expiry);
    case TXN_OP_INSERT:
        return flotilla_txn_insert_with_expiry(txn, key, value, &expiry);
    case TXN_OP_DELETE:
        return flotilla_txn_delete(txn, key);
    case TXN_OP_CLEAR:
        return flotilla_txn_clear(txn, &(struct flotilla_interval){.start = key, .end = value}, 0);
    case TXN_OP_ADD:
        return add(txn, parts, &expiry);
    case TXN_OP_MAX:
        return flotilla_txn_max_with_expiry(txn, key, op->number, &expiry);
    case TXN_OP_MIN:
        return flotilla_txn_min_with_expiry(txn, key, op->number, &expiry);
    }
    return FLOTILLA_INVALID;
}

static int refuse_word(struct shell *shell, const char *word) {
    buf_printf(&shell->error, "'");
    kv_append_word(&shell->error, slice_make(word, strnlen(word, WORD_SHOWN_BYTES)), false);
    return refuse(shell, "' is not a statement; the statements are " STATEMENTS);
}

static void interrupt(void *db) {
    flotilla_interrupt(db);
}

static bool has_line_ready(const struct line_reader *input) {
    const struct slice ahead = line_reader_ahead(input);
    struct pollfd readable = {.fd = input->fd, .events = POLLIN};
    return input->ended || (ahead.len > 0 && memchr(ahead.data, '\n', ahead.len)) ||
           poll(&readable, 1, 0) > 0;
}

/* Skips blank lines and comments. Returns the number of the line behind them, or 0 if there is
 * none. Unless it `waits`, only what has arrived counts. */
static uint64_t find_further_statement(struct line_reader *input, bool waits) {
    struct buf ignored = {0}; /* a line that cannot be read counts as a statement */
    enum status status = STATUS_BUSY;
    uint64_t found = 0;
    while (found == 0 && status != STATUS_NOT_FOUND &&
           ((waits && !signals_pending()) || has_line_ready(input))) {
        const uint64_t number = input->number + 1;
        struct slice line;
        status = line_reader_next(input, &ignored, &line);
        if (status == STATUS_OK) {
            line = config_text_trim(line);
            if (line.len > 0 && line.data[0] != '#') found = number;
        } else if (status != STATUS_BUSY && status != STATUS_NOT_FOUND) {
            found = number;
        }
    }
    buf_done(&ignored);
    return found;
}

static int refuse_further_statement(const struct shell *shell, uint64_t line) {
    common_complain_text("txn",
                         "%s; line %" PRIu64 " and those after it were not run, because they "
                         "follow its end. Give each transaction its own `flotilla txn`",
                         shell->has_committed ? "the transaction is committed, so do not repeat it"
                                              : "the transaction is rolled back",
                         line);
    return shell->has_committed ? CMD_UNKNOWN : CMD_FAILED; /* the latter says "not committed" */
}

/* A signal must not keep the outcome from being told, even if that is only "unknown". */
static int commit(struct shell *shell) {
    const uint64_t further = find_further_statement(&shell->input, false);
    if (further > 0) return refuse_further_statement(shell, further);
    signals_block();
    stop_deadline_on_patience_over(interrupt, shell->db);
    const enum flotilla_code code = flotilla_commit(shell->txn);
    stop_deadline_on_patience_over(NULL, NULL);
    shell->has_committed = code == FLOTILLA_OK;
    return say_outcome(shell, code);
}

static int control(struct shell *shell, const char *word, const char *rest) {
    if (!is(word, "rollback") && !is(word, "commit") && !is(word, "savepoint") && !is(word, "undo"))
        return refuse_word(shell, word);
    if (rest[strspn(rest, " \t")]) return refuse(shell, "this statement takes no arguments");
    if (is(word, "rollback")) return CMD_OK;
    if (is(word, "commit")) {
        shell->where[0] = 0;
        return commit(shell);
    }
    if (is(word, "savepoint")) {
        if (shell->savepoint_count == SAVEPOINTS_MAX)
            return refuse(shell, "at most 100 savepoints can be open at a time");
        shell->savepoints[shell->savepoint_count++] = flotilla_txn_savepoint(shell->txn);
        return GO_ON;
    }
    if (shell->savepoint_count == 0) return refuse(shell, "undo needs a savepoint before it");
    return check(
        shell, flotilla_txn_roll_back_to(shell->txn, shell->savepoints[--shell->savepoint_count]));
}

static int set_ttl(struct shell *shell, const char *text) {
    shell->ttl_ms = 0;
    if (is(text, "off") || write_parts_parse_ttl(text, &shell->ttl_ms, &shell->error)) return GO_ON;
    return refuse(shell, "; or write ttl off");
}

static int set_keep_ttl(struct shell *shell, const char *text) {
    shell->keeps_ttl = is(text, "on");
    if (shell->keeps_ttl || is(text, "off")) return GO_ON;
    return refuse(shell, "write keep-ttl on, or keep-ttl off");
}

static int run_statement(struct shell *shell, char *line, size_t len) {
    if (strlen(line) < len) return refuse(shell, "a statement has a zero byte; use --hex");
    char *word = line + strspn(line, " \t"), *rest = word + strcspn(word, " \t");
    if (*word == 0 || *word == '#') return GO_ON;
    if (*rest) *rest++ = 0;
    struct config_list_item item = {.option = word, .text = rest};
    struct write_parts parts = {0};
    const struct key_form form = shell->options->form;
    int code = CMD_USAGE;
    if (is(word, "scan") || is(word, "lock-scan") || is(word, "snapshot-scan")) {
        code = scan(shell, word, rest, &parts);
    } else if (is(word, "ttl")) {
        code = set_ttl(shell, rest);
    } else if (is(word, "keep-ttl")) {
        code = set_keep_ttl(shell, rest);
    } else if (is(word, "result")) {
        code = check(shell, flotilla_txn_set_result(shell->txn, flotilla_text(rest)));
    } else if (is(word, "get") || is(word, "lock") || is(word, "snapshot-get")) {
        if (write_parts_parse_keys(&item, form, &parts, &shell->error) == STATUS_OK)
            code = get(shell, word, &parts);
    } else if (!write_parts_kind(slice_from_text(word)) && !write_parts_ends_hold(word)) {
        code = control(shell, word, rest);
    } else if (write_parts_parse_statement(&item, form, &parts, &shell->error) == STATUS_OK) {
        if (parts.input) *parts.input = SLICE_LITERAL("-"); /* standard input is taken */
        if (parts.command.op_count > 0) keep_id_plain(shell, parts.command.ops[0].key);
        code = check(shell, write_op(shell, &parts));
    }
    write_parts_done(&parts);
    return code;
}

/* The commit has not waited for the end of the input, whose writer may wait for the outcome.
 * Signals may still be blocked, and one only ends this wait. */
static int await_end_of_input(struct shell *shell) {
    const uint64_t further = find_further_statement(&shell->input, !isatty(shell->input.fd));
    return further > 0 ? refuse_further_statement(shell, further) : CMD_OK;
}

/* The exit code, or GO_ON if the input has ended before the transaction. */
static int run_lines(struct shell *shell) {
    struct line_reader *reader = &shell->input;
    struct buf text = {0};
    int code = GO_ON;
    while (code == GO_ON && !ferror(stdout)) {
        struct slice line;
        snprintf(shell->where, sizeof(shell->where), "line %" PRIu64 ": ", reader->number + 1);
        enum status status = line_reader_next(reader, &shell->error, &line);
        if (status == STATUS_NOT_FOUND) break;
        if (status == STATUS_OK) {
            buf_assign(&text, line);
            code = run_statement(shell, buf_text(&text), line.len);
            (void)fflush(stdout); /* ferror tells */
        } else if (status != STATUS_BUSY) {
            code = status == STATUS_IO ? CMD_FAILED : CMD_USAGE;
        }
    }
    buf_done(&text);
    return code;
}

static int run_transaction(struct shell *shell) {
    const struct txn_options *given = shell->options;
    enum txn_priority priority = kv_priority_named(given->priority);
    uint64_t at = 0;
    if (!is(given->at, "0") && !is(given->at, "now") &&
        !kv_parse_moment("txn", "--at", given->at, &at))
        return CMD_USAGE;
    int probed = kv_probe_router("txn", given->router);
    if (probed != CMD_OK) return probed;
    const struct flotilla_txn_options options = {
        .size = sizeof(options),
        .request_id = bytes_of(slice_from_buf(&shell->request_id)),
        .timeout_ms = (uint32_t)given->deadline_ms,
        .step_timeout_ms = (uint32_t)given->timeout_ms,
        .snapshot_isolation = given->snapshot_isolation,
        .priority = (enum flotilla_priority)priority,
        .read_only = given->read_only || is(given->at, "now"),
        .at = at,
        .idempotency_key = flotilla_text(given->idempotency_key),
        .fingerprint = flotilla_text(given->fingerprint),
        .scope = bytes_of(slice_from_buf(&shell->scope)),
        .same_steps = given->same_steps,
        .may_damage_ledgers = given->may_damage_ledgers};
    shell->input = (struct line_reader){.fd = STDIN_FILENO, .line_bytes_max = LINE_BYTES_MAX};
    shell->txn = flotilla_begin(shell->db, &options);
    int code = run_lines(shell);
    flotilla_txn_free(shell->txn);
    if (code == CMD_OK) code = await_end_of_input(shell);
    line_reader_done(&shell->input);
    if (code != GO_ON) return code;
    common_complain_text("txn", "rolled back: %s",
                         !ferror(stdout) ? "the input ended without commit"
                                         : "cannot write to standard output");
    return CMD_FAILED;
}

/* ---- the status of a request ---- */

/* As libraries and this program print a byte: \x00, \u0000 or \u{0}. */
static bool has_escape(const char *text) {
    for (const char *at = strchr(text, '\\'); at; at = strchr(at + 1, '\\'))
        if ((at[1] == 'x' || at[1] == 'u') && (isxdigit((uint8_t)at[2]) || at[2] == '{'))
            return true;
    return false;
}

/* "Not committed" is true of any id that was never used, so it would pass for the answer about the
 * id that was meant. Returns why the flags may name another request than that, or NULL. */
static const char *likely_slip(const struct txn_options *options) {
    const bool is_decoded = options->form.hex || options->form.tuple || options->form.escaped;
    if (is_decoded && options->request_id[0])
        return "--hex, --tuple and --escaped do not decode --request-id";
    if (has_escape(options->request_id)) return "escapes in --request-id are not decoded";
    return NULL;
}

static int settle_transaction(struct shell *shell) {
    const struct slice id = slice_from_buf(&shell->request_id);
    enum flotilla_code code =
        flotilla_status_of_txn(shell->db, bytes_of(id), (uint32_t)shell->options->timeout_ms);
    if (code != FLOTILLA_ABORTED) return say_outcome(shell, code);
    const char *slip = likely_slip(shell->options);
    if (!slip) {
        buf_printf(&shell->error,
                   "no transaction of this user has committed under this id in the request-window "
                   "(24 hours by default), and none will: the id is used up. This says nothing "
                   "about a write, such as `put` or `write`, or about an idempotency key. To "
                   "settle one of those, repeat its command unchanged");
        return CMD_FAILED;
    }
    buf_printf(&shell->error,
               "your transaction may be committed, since these flags seem to name another: %s. "
               "Give the id with --request-id-hex. If you did mean it as it is, ask with --settle "
               "--request-id-hex ",
               slip);
    kv_append_word(&shell->error, id, true);
    return CMD_USAGE;
}

/* A bare anchor may be the wrong key, so this never answers "not committed". */
static int find_commit(struct shell *shell) {
    const struct slice id = slice_from_buf(&shell->request_id);
    enum flotilla_code code =
        flotilla_status(shell->db, bytes_of(id), bytes_of(slice_from_buf(&shell->anchor)),
                        (uint32_t)shell->options->timeout_ms);
    /* The refusal of a malformed question names its id, unlike that of a bare anchor. */
    if (code != FLOTILLA_INVALID || flotilla_last(shell->db)->request_id.len > 0)
        return say_outcome(shell, code);
    buf_printf(&shell->error,
               "the request may be committed, though not at the key of --status. To settle a "
               "write, repeat it with its request id. For a transaction, ask with --settle ");
    append_id_flag(&shell->error, id);
    return CMD_USAGE;
}

static int run_status(struct shell *shell) {
    const struct txn_options *options = shell->options;
    if (options->idempotency_key[0] || options->scope[0])
        return refuse(shell,
                      "--settle and --status know no idempotency keys; run the transaction again");
    if (shell->request_id.len == 0) return refuse(shell, "give the --request-id to ask about");
    if (kv_probe_router("txn", options->router) != CMD_OK) {
        common_complain_text("txn", "the outcome is still unknown: check --router, and ask again");
        return CMD_UNKNOWN; /* CMD_UNAVAILABLE would say "not committed" */
    }
    return options->settle ? settle_transaction(shell) : find_commit(shell);
}

/* ---- the command ---- */

/* False: the shell's error says what is wrong. */
static bool decode(struct shell *shell, const char *what, const char *text, bool hex,
                   struct buf *ret_bytes) {
    if (!hex) {
        buf_append(ret_bytes, slice_from_text(text));
        return true;
    }
    if (hex_parse(slice_from_text(text), ret_bytes)) return true;
    buf_printf(&shell->error, "%s is not hexadecimal (pairs of 0-9 and a-f)", what);
    return false;
}

static int run(struct shell *shell, const struct command_args *args) {
    const struct txn_options *given = shell->options;
    const bool id_is_hex = given->request_id_hex[0] != 0;
    if (common_is_given_empty(args, "--request-id-hex"))
        return refuse(shell, "--request-id-hex is empty; give it a value, or leave it out");
    if (id_is_hex && given->request_id[0])
        return refuse(shell, "give either --request-id or --request-id-hex");
    if (!decode(shell, "--request-id-hex", id_is_hex ? given->request_id_hex : given->request_id,
                id_is_hex, &shell->request_id) ||
        !key_form_read(given->form, "txn", "the key of --scope", given->scope, &shell->scope) ||
        !key_form_read(given->form, "txn", "the key of --status", given->status, &shell->anchor))
        return CMD_USAGE;
    if (given->settle && given->status[0]) return refuse(shell, "give either --settle or --status");
    return given->settle || given->status[0] ? run_status(shell) : run_transaction(shell);
}

/* Under a given id or key, a run that was not served says nothing about earlier ones. */
static int allow_for_earlier_runs(const struct txn_options *options, int code) {
    if (!options->request_id_hex[0] || (code != CMD_UNAVAILABLE && code != CMD_DENIED))
        return common_allow_for_earlier_runs(&txn_table, options, code);
    common_complain_text(
        "txn",
        "unknown whether an earlier run is committed. Remove the cause, and run "
        "it again with --request-id-hex %s to find out; it is never committed twice",
        options->request_id_hex);
    return CMD_UNKNOWN;
}

static int cmd_txn(const struct command_args *args) {
    struct txn_options options = {0};
    if (!kv_check_key_flag(args)) return CMD_USAGE;
    int load = common_load(&txn_table, args, &options, &options.common);
    if (load != COMMON_GO_ON) return load;
    struct shell shell = {.options = &options, .keeps_ttl = options.keep_ttl};
    shell.db = security_connect(options.router, &shell.error);
    signals_unblock();
    int code = shell.db ? run(&shell, args) : CMD_UNAVAILABLE;
    if (shell.error.len > 0)
        common_complain_text("txn", "%s%.*s", shell.where, (int)shell.error.len,
                             (const char *)shell.error.data);
    code = allow_for_earlier_runs(&options, code);
    buf_done(&shell.request_id);
    buf_done(&shell.scope);
    buf_done(&shell.anchor);
    buf_done(&shell.error);
    flotilla_close(shell.db);
    config_free_values(&txn_table, &options);
    return code;
}

const struct command command_txn = {
    .name = "txn",
    .help = "run a transaction from standard input",
    .run = cmd_txn,
    .table = &txn_table,
};
