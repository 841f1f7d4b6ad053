/* `flotilla import`: rows (rows/row_reader.h) become writes, a batch at a time.
 *
 * 1. Batches are written in order, the next when one is done, with two exceptions for files. A
 *    stretch whose keys ascend would reach one range at a time, but repeats no key. So it is cut
 *    into stripes, and a batch of each is written at once. Unsorted batches are gathered into a
 *    piece (clients/c/piece.h), which is sorted and then written likewise. Wherever the import
 *    ends, all lines before some line are imported.
 * 2. Where a batch ends depends on its lines alone, and its request id is the import's with the
 *    number of its first line. So an import that goes on there with the same id sends the same
 *    write again, which is done once. The same holds for a piece and its batches. The id alone
 *    says whether there are pieces, because the earlier run may have had another kind of input,
 *    or a release without pieces.
 * 3. Nothing of an export with a header is written before all of it is checked. */
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/config_text.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "clients/c/piece.h"
#include "clients/c/retry.h"
#include "cmd/cli/progress.h"
#include "cmd/commands.h"
#include "cmd/kv/consent.h"
#include "cmd/kv/import_etcd.h"
#include "cmd/kv/import_history.h"
#include "cmd/rows/decrypt.h"
#include "cmd/rows/export_check.h"
#include "cmd/rows/key_repeats.h"

_Static_assert(2 * LIBRARY_BATCH_ROWS <= TXN_COMMAND_PARTS_MAX, "a batch is one write");
#define STRETCH_BATCHES_MAX 65536U
#define KEYS_REMEMBERED (1u << 22)
#define PIECES_ID_PREFIX "in_pieces_"
#define IMPORT_ID_BYTES_MAX (TXN_REQUEST_ID_BYTES_MAX - (sizeof("-18446744073709551615") - 1))
_Static_assert(sizeof(PIECES_ID_PREFIX) + sizeof(struct library_request_id) - 2 <=
                   IMPORT_ID_BYTES_MAX,
               "a generated id can be given to resume");

struct import_options {
    struct kv_options kv;
    uint64_t from_line, stripes, stripe_bytes;
    char *format, *encoding, *delimiter, *key_column, *value_column, *key_file;
    bool header, accept_damage;
    struct import_etcd_options etcd;
    uint32_t given; /* a bit for each of special_options */
    bool has_encoding_flag, has_key_flag;
};

enum input {
    INPUT_ROWS = 1,
    INPUT_DOCUMENTS = 2,
    INPUT_TABLE = 4,
    INPUT_ETCD = 8,
    INPUT_ETCD_LOGIN = 16
};
#define INPUT_FILE (INPUT_ROWS | INPUT_DOCUMENTS | INPUT_TABLE)

/* The options that only some inputs use. Others warn, since scripts may give them in vain. */
static const struct special_option {
    const char *name;
    unsigned inputs;
    const char *why_not;
} special_options[] = {
    {"router", INPUT_FILE, "--from-etcd writes through --placement"},
    {"format", INPUT_FILE, "--from-etcd reads no file"},
    {"encoding", INPUT_FILE, "--from-etcd reads no file"},
    {"key-file", INPUT_FILE, "--from-etcd reads no file"},
    {"delimiter", INPUT_TABLE, "the input is not CSV"},
    {"header", INPUT_TABLE, "the input is not CSV"},
    {"key-column", INPUT_DOCUMENTS | INPUT_TABLE, "the input has just keys and values"},
    {"value-column", INPUT_DOCUMENTS | INPUT_TABLE, "the input has just keys and values"},
    {"placement", INPUT_ETCD, "a file is written through --router"},
    {"etcd-cacert", INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-cert", INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-key", INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-user", INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-password-file", INPUT_ETCD_LOGIN, "it needs --from-etcd and --etcd-user"},
};
#define SPECIAL_OPTIONS (sizeof(special_options) / sizeof(special_options[0]))

/* The environment and the configuration file serve other commands too. */
static void note_given(void *target, const char *name, bool on_command_line) {
    struct import_options *options = target;
    if (on_command_line && strcmp(name, "encoding") == 0) options->has_encoding_flag = true;
    if (on_command_line && strcmp(name, "key-file") == 0) options->has_key_flag = true;
    for (size_t i = 0; on_command_line && i < SPECIAL_OPTIONS; i++)
        if (strcmp(name, special_options[i].name) == 0) options->given |= 1u << i;
}

static void warn_of_unused(const struct import_options *options, unsigned input) {
    for (size_t i = 0; i < SPECIAL_OPTIONS; i++) {
        const struct special_option *option = &special_options[i];
        if ((options->given >> i & 1) && !(option->inputs & input))
            common_complain_text("import", "--%s is ignored: %s", option->name, option->why_not);
    }
}

static const struct config_option import_option_table[] = {
    {"from-line", CONFIG_U64, offsetof(struct import_options, from_line), "1", "", 0, 0,
     "start at this line, to resume after a failure"},
    {"stripes", CONFIG_U64, offsetof(struct import_options, stripes), "8", "", 1,
     LIBRARY_WRITES_MAX, "write at up to this many places of a file at once"},
    {"stripe-bytes", CONFIG_U64, offsetof(struct import_options, stripe_bytes), "134217728",
     "bytes", 1, UINT64_C(1) << 40, "their distance in a sorted file; best the size of a range"},
    {"format", CONFIG_CHOICE, offsetof(struct import_options, format), "auto", "auto|jsonl|csv|tsv",
     0, 0, "jsonl, csv or tsv; auto detects it from the first line and the file name"},
    {"encoding", CONFIG_TEXT, offsetof(struct import_options, encoding), "", "", 0, 0,
     "convert text without a byte order mark from this encoding, a name of `iconv -l`; only as a "
     "flag"},
    {"delimiter", CONFIG_TEXT, offsetof(struct import_options, delimiter), "", "", 0, 0,
     "CSV: one character, or 'tab'; if empty, the one found in the header or first row"},
    {"key-column", CONFIG_TEXT, offsetof(struct import_options, key_column), "", "", 0, 0,
     "CSV column or JSON field with the keys; if empty, key or key_hex"},
    {"value-column", CONFIG_TEXT, offsetof(struct import_options, value_column), "", "", 0, 0,
     "CSV column or JSON field with the values; if empty, value or value_hex, or the whole JSON "
     "document"},
    {"header", CONFIG_BOOL, offsetof(struct import_options, header), "true", "", 0, 0,
     "CSV: the first line is a header; with --no-header it is a row of key and value"},
    {"accept-damage", CONFIG_BOOL, offsetof(struct import_options, accept_damage), "false", "", 0,
     0, "copy a ledger although its books were unsound at the source"},
    {"key-file", CONFIG_PATH, offsetof(struct import_options, key_file), "", "", 0, 0,
     "the file with the key that `ledger archive` has encrypted FILE with; only as a flag"},
    IMPORT_ETCD_OPTIONS(struct import_options),
    KV_REQUEST_ID(struct import_options),
    KV_CONSENT(struct import_options),
    KV_CONNECTION(struct import_options),
};

static const struct config_table import_table = {
    .command = "import",
    .synopsis =
        "Imports keys from FILE or standard input: JSON lines as `flotilla export` writes them, "
        "JSON documents by --key-column, or "
        "CSV or TSV with the columns key and value. A file from `export --to` is verified first, "
        "and nothing is imported unless it is intact. Journals and ledgers keep their statements; "
        "if "
        "the source's clock was ahead, the import waits for up to a minute. Rows are written in "
        "batches, so an import is "
        "not atomic; --timeout-ms applies to each batch. It stops at the first failure and prints "
        "the line to resume from. Progress goes to standard error. Exit codes: 0 all imported, 1 a "
        "line is invalid or a batch was refused, 2 usage error, 3 a batch timed out, 4 the outcome "
        "of a batch is unknown, 5 permission denied.",
    .examples = "  flotilla import all.jsonl\n"
                "  flotilla import limits.csv --key-column Account --value-column Limit\n"
                "  flotilla import orders.jsonl --key-column id\n"
                "  zcat issuers.jsonl.gz | flotilla import\n"
                "  flotilla import all.jsonl --from-line 52001\n"
                "  flotilla import --from-etcd 127.0.0.1:2379 --placement 127.0.0.1:7001\n"
                "  echo '{\"key\":\"greeting\",\"value\":\"hello\"}' | flotilla import\n",
    TABLE_OPTIONS(import_option_table),
    .operands = "[FILE]",
    .operands_offset = offsetof(struct import_options, kv.operands),
    .operands_max = 1,
    .given = note_given,
};

struct batch {
    struct import *import;
    uint64_t first_line, last_line;
    bool is_of_piece; /* then the lines are the piece's, and it has only some of them */
    char request_id[TXN_REQUEST_ID_BYTES_MAX + 1];
    struct txn_command command;
    uint32_t count;
    size_t bytes;
    struct arena arena; /* of the keys and values */
    struct txn_op ops[LIBRARY_BATCH_ROWS];
    struct import_origin origins[LIBRARY_BATCH_ROWS];
    struct txn_guard guards[LIBRARY_BATCH_ROWS];
};

struct import {
    struct kv_session *session;
    const struct import_options *options;
    struct row_reader_options reading;
    const char *name; /* of the input */
    char id[IMPORT_ID_BYTES_MAX + 1];
    struct row_reader reader;
    struct export_check check;
    struct import_history history;
    struct batch batches[LIBRARY_WRITES_MAX]; /* one for each stripe */
    struct progress progress;
    struct key_repeats keys;
    uint64_t counted_line; /* the keys up to this line are in `keys` */
    uint64_t next_line;    /* all before it are imported, or in the first batch */
    int batch_exit_code;
    bool refused;    /* the last batch was, so its request id is used up */
    bool has_warned; /* of a raw change to a ledger */
};

/* An id that was given is that of an earlier attempt, as far as anybody here knows. */
static bool follows_an_attempt(const struct import *import) {
    return import->options->kv.request_id[0] != 0;
}

/* ---- writing ---- */

static void batch_add(struct import *import, struct batch *batch) {
    const struct json_row *row = &import->reader.row;
    if (batch->count == 0) batch->first_line = import->reader.first_line;
    batch->origins[batch->count] = (struct import_origin){import->reader.first_line, row->version};
    batch->ops[batch->count++] =
        (struct txn_op){.kind = TXN_OP_PUT,
                        .key = arena_copy(&batch->arena, slice_from_buf(&row->key)),
                        .value = arena_copy(&batch->arena, slice_from_buf(&row->value))};
    batch->bytes += row->key.len + row->value.len;
    batch->last_line = import->reader.next_line - 1;
    if (batch->last_line <= import->counted_line) return;
    import->counted_line = batch->last_line;
    key_repeats_add(&import->keys, slice_from_buf(&row->key));
}

static bool batch_is_full(const struct batch *batch) {
    return batch->count == LIBRARY_BATCH_ROWS || batch->bytes >= LIBRARY_BATCH_BYTES;
}

static void batch_clear(struct batch *batch) {
    arena_reset(&batch->arena);
    batch->bytes = batch->count = 0;
    batch->is_of_piece = false;
}

static void batch_answered(void *ctx, const struct router_reply *reply) {
    const struct batch *batch = ctx;
    struct import *import = batch->import;
    bool decided = reply->code == ROUTER_OK;
    if (decided && reply->outcome->result == TXN_DONE) {
        import->progress.rows += batch->count;
        /* Before there are safeguards, the entries of an archive carry no consent either. */
        const bool may_be_archive =
            import->check.passed &&
            !feature_is_on(FEATURE_SAFEGUARDS, import->history.cluster.version);
        if (!import->has_warned && !may_be_archive)
            import->has_warned = kv_warn_if_raw("import", &batch->command);
        return;
    }
    if (import->batch_exit_code == CMD_UNKNOWN) return; /* that batch needs the id again */
    const int earlier_exit_code = import->batch_exit_code;
    bool unknown = reply->code == ROUTER_UNKNOWN || follows_an_attempt(import);
    import->refused = decided;
    import->batch_exit_code = decided   ? CMD_FAILED
                              : unknown ? CMD_UNKNOWN
                                        : kv_exit_code(reply->code);
    if (batch->is_of_piece && import->batch_exit_code == earlier_exit_code) return; /* said */
    struct slice why =
        decided ? slice_from_text(txn_result_text(reply->outcome->result)) : reply->text;
    if (decided && reply->outcome->result == TXN_REFUSED_GUARD)
        why = SLICE_LITERAL(
            "their ledger was paused meanwhile; `flotilla admin status` says if it still is");
    const char *outcome =
        unknown ? "unknown whether an earlier run imported them; this one did not" : "not done";
    if (reply->code == ROUTER_UNKNOWN) outcome = "unknown whether done";
    common_complain_text("import", "%s, %slines %" PRIu64 " to %" PRIu64 ": %s: %.*s", import->name,
                         batch->is_of_piece ? "some of the " : "", batch->first_line,
                         batch->last_line, decided ? "refused" : outcome, (int)why.len,
                         (const char *)why.data);
}

/* The exit code. After a failure `next_line` is the first batch's first. */
static int write_batches(struct import *import, uint32_t count) {
    struct library_write writes[LIBRARY_WRITES_MAX];
    uint32_t write_count = 0;
    for (uint32_t i = 0; i < count && import->batch_exit_code == CMD_OK; i++) {
        struct batch *batch = &import->batches[i];
        snprintf(batch->request_id, sizeof(batch->request_id), "%s%c%" PRIu64, import->id,
                 batch->is_of_piece ? '+' : '-', batch->origins[0].line);
        batch->import = import;
        batch->command = (struct txn_command){.request_id = slice_from_text(batch->request_id),
                                              .op_count = batch->count,
                                              .ops = batch->ops,
                                              .guards = batch->guards};
        import->batch_exit_code = import_history_prepare(&import->history, &batch->command,
                                                         batch->origins, &batch->arena);
        kv_consent_if_given(import->session, &batch->command);
        if (batch->command.op_count == 0) { /* all its rows are the copier's, or left out */
            if (import->batch_exit_code == CMD_OK) import->progress.rows += batch->count;
            continue;
        }
        writes[write_count++] =
            (struct library_write){.command = &batch->command,
                                   .timeout_us = import->options->kv.timeout_ms * 1000,
                                   .done = batch_answered,
                                   .ctx = batch};
    }
    const bool is_prepared = import->batch_exit_code == CMD_OK;
    if (is_prepared && write_count > 0)
        library_write_all(kv_library(import->session), writes, write_count);
    if (import->batch_exit_code != CMD_OK) import->next_line = import->batches[0].first_line;
    if (!is_prepared && import->progress.rows == 0) import->next_line = 1;
    for (uint32_t i = 0; i < count; i++)
        batch_clear(&import->batches[i]);
    return import->batch_exit_code;
}

/* ---- reading ---- */

static enum input input_of(const struct row_reader *reader) {
    if (reader->state == ROW_IN_TABLE) return INPUT_TABLE;
    return reader->state == ROW_IN_DOCUMENTS ? INPUT_DOCUMENTS : INPUT_ROWS;
}

/* OK: a line is taken, whatever it held. NOT_FOUND: the input has ended. SHUTDOWN: interrupted.
 * Else `error` says what is wrong with the reader's `first_line`. */
static enum status take_line(struct import *import, struct batch *batch, struct buf *error) {
    struct row_reader *reader = &import->reader;
    bool was_undecided = reader->state == ROW_UNDECIDED;
    enum status status;
    if (kv_signalled(import->session)) return STATUS_SHUTDOWN; /* skipping never waits */
    while ((status = row_reader_next(reader, error)) == STATUS_BUSY)
        if (kv_interrupted(import->session)) return STATUS_SHUTDOWN;
    if (reader->lines.converter) import->progress.total_bytes = 0; /* it counts converted bytes */
    if (status == STATUS_OK && reader->state == ROW_IN_EXPORT && !import->check.passed)
        status = export_check_run(&import->check, import->session, reader, error);
    if (status != STATUS_OK) return status;
    if (was_undecided && reader->state != ROW_UNDECIDED)
        warn_of_unused(import->options, input_of(reader));
    if (reader->table.notice[0])
        common_complain_text("import", "%s: %s", import->name, reader->table.notice);
    reader->table.notice[0] = 0;
    if (reader->has_row) batch_add(import, batch);
    return STATUS_OK;
}

static enum status take_batch(struct import *import, struct batch *batch, struct buf *error) {
    enum status status = STATUS_OK;
    while (status == STATUS_OK && !batch_is_full(batch))
        status = take_line(import, batch, error);
    return status;
}

/* 0 unless the input is a regular file. */
static uint64_t file_bytes(const struct import *import) {
    struct stat file;
    if (fstat(import->reader.lines.fd, &file) != 0 || !S_ISREG(file.st_mode)) return 0;
    return (uint64_t)file.st_size;
}

/* ---- sorted stretches ---- */

/* Full batches whose keys ascend. */
struct stretch {
    struct row_place *places; /* before each, and behind the last */
    size_t count, cap;
    uint64_t bytes;
};

static bool ascends(const struct batch *batch, struct buf *last_key) {
    for (uint32_t i = 0; i < batch->count; i++) {
        if (slice_compare(batch->ops[i].key, slice_from_buf(last_key)) <= 0) return false;
        buf_assign(last_key, batch->ops[i].key);
    }
    return true;
}

/* Reads ahead. Whatever ends the stretch is met again when the lines are imported. */
static void find_stretch(struct import *import, struct stretch *stretch) {
    const struct import_options *options = import->options;
    struct batch *batch = &import->batches[0];
    struct buf last_key = {0}, ignored = {0};
    for (;; stretch->count++) {
        MEMORY_RESERVE(stretch->places, stretch->cap, stretch->count + 1);
        stretch->places[stretch->count] = row_reader_place(&import->reader);
        stretch->bytes = import->reader.lines.taken_bytes - stretch->places[0].taken_bytes;
        bool goes_on = stretch->count < STRETCH_BATCHES_MAX &&
                       stretch->bytes < options->stripes * options->stripe_bytes &&
                       take_batch(import, batch, &ignored) == STATUS_OK &&
                       ascends(batch, &last_key);
        batch_clear(batch);
        if (!goes_on) break;
    }
    buf_done(&last_key);
    buf_done(&ignored);
}

/* As take_line. A batch that fails sets `batch_exit_code`. */
static enum status write_stretch(struct import *import, const struct stretch *stretch,
                                 struct buf *error) {
    const struct import_options *options = import->options;
    const uint64_t stripes =
        min_u64(max_u64(stretch->bytes / options->stripe_bytes, 1), options->stripes);
    const size_t rounds = (stretch->count + stripes - 1) / stripes;
    for (size_t round = 0; round < rounds; round++) {
        uint32_t count = 0;
        for (size_t i = round; i < stretch->count; i += rounds) {
            enum status status = row_reader_go_to(&import->reader, &stretch->places[i], error);
            if (status == STATUS_OK) status = take_batch(import, &import->batches[count++], error);
            if (status == STATUS_NOT_FOUND) buf_printf(error, "the file has changed meanwhile");
            if (status == STATUS_OK) continue;
            batch_clear(&import->batches[0]);
            return status == STATUS_NOT_FOUND ? STATUS_INVALID : status;
        }
        if (write_batches(import, count) != CMD_OK) return STATUS_OK;
        import->next_line = stretch->places[round + 1].next_line;
        import->progress.bytes =
            stretch->places[0].taken_bytes + stretch->bytes * (round + 1) / rounds;
        progress_show(&import->progress);
    }
    import->next_line = stretch->places[stretch->count].next_line;
    return row_reader_go_to(&import->reader, &stretch->places[stretch->count], error);
}

/* Between two batches. */
static enum status import_stretch(struct import *import, struct buf *error) {
    const struct import_options *options = import->options;
    if (options->stripes == 1 || import->reader.lines.converter ||
        file_bytes(import) < import->reader.lines.taken_bytes + 2 * options->stripe_bytes)
        return STATUS_OK;
    struct stretch stretch = {0};
    find_stretch(import, &stretch);
    enum status status = write_stretch(import, &stretch, error);
    memory_free(stretch.places);
    return status;
}

/* ---- unsorted pieces ---- */

/* The rows of journals and ledgers are judged in the order of their lines. */
static bool may_be_sorted(const struct batch *batch) {
    for (uint32_t i = 0; i < batch->count; i++)
        if (!import_history_ignores(&batch->ops[i])) return false;
    return true;
}

/* The rows of a pipe are not held back unasked, since its writer may be waiting to see them. */
static void choose_id(struct import *import) {
    const struct library_request_id fresh = library_request_id_new();
    if (follows_an_attempt(import))
        snprintf(import->id, sizeof(import->id), "%s", import->options->kv.request_id);
    else
        snprintf(import->id, sizeof(import->id), "%s%s",
                 file_bytes(import) > 0 ? PIECES_ID_PREFIX : "", fresh.text);
}

static bool begins_piece(const struct import *import, const struct batch *batch) {
    if (strncmp(import->id, PIECES_ID_PREFIX, strlen(PIECES_ID_PREFIX)) != 0) return false;
    struct buf last_key = {0};
    const bool is_sorted = ascends(batch, &last_key);
    buf_done(&last_key);
    return !is_sorted && !import->check.passed && may_be_sorted(batch);
}

struct piece {
    struct library_piece rows; /* numbered by their lines */
    uint64_t first_line, last_line;
    uint64_t start_bytes, end_bytes; /* in the input */
};

static void move_to_piece(struct import *import, struct batch *batch, struct piece *piece) {
    for (uint32_t i = 0; i < batch->count; i++)
        library_piece_add(&piece->rows,
                          &(struct library_piece_row){batch->ops[i].key, batch->ops[i].value,
                                                      batch->origins[i].line});
    piece->last_line = batch->last_line;
    piece->end_bytes = import->reader.lines.taken_bytes;
    batch_clear(batch);
}

static void fill_from_piece(struct batch *batch, const struct piece *piece, size_t index) {
    const struct library_piece_batch *cut = &piece->rows.batches[index];
    batch->is_of_piece = true;
    batch->first_line = piece->first_line;
    batch->last_line = piece->last_line;
    batch->count = cut->count;
    for (uint32_t i = 0; i < cut->count; i++) {
        const struct library_piece_row *row = &cut->rows[i];
        batch->ops[i] = (struct txn_op){.kind = TXN_OP_PUT, .key = row->key, .value = row->value};
        batch->origins[i] = (struct import_origin){.line = row->number};
    }
}

static void write_piece(struct import *import, struct piece *piece) {
    library_piece_cut(&piece->rows);
    const size_t rounds = library_piece_rounds(&piece->rows, import->options->stripes);
    for (size_t round = 0; round < rounds; round++) {
        uint32_t count = 0;
        for (size_t i = round; i < piece->rows.batch_count; i += rounds)
            fill_from_piece(&import->batches[count++], piece, i);
        if (write_batches(import, count) != CMD_OK) return;
        import->progress.bytes =
            piece->start_bytes + (piece->end_bytes - piece->start_bytes) * (round + 1) / rounds;
        progress_show(&import->progress);
    }
    import->progress.rows += piece->rows.superseded;
}

/* Begins with the first batch, which is full. Returns as take_line, and leaves the rows that it has
 * read behind the piece in the first batch. A batch that fails sets `batch_exit_code`. */
static enum status import_piece(struct import *import, struct buf *error) {
    struct batch *first = &import->batches[0];
    struct batch *next = MEMORY_NEW(struct batch);
    struct piece piece = {.first_line = first->first_line, .start_bytes = import->progress.bytes};
    enum status status = STATUS_OK;
    move_to_piece(import, first, &piece);
    while (!library_piece_is_full(&piece.rows) &&
           (status = take_line(import, next, error)) == STATUS_OK) {
        import->next_line = import->reader.next_line;
        if (!batch_is_full(next)) continue;
        if (!may_be_sorted(next)) break;
        move_to_piece(import, next, &piece);
    }
    if (status == STATUS_SHUTDOWN) {
        import->next_line = piece.first_line;
    } else {
        write_piece(import, &piece);
    }
    if (status == STATUS_SHUTDOWN || import->batch_exit_code != CMD_OK) batch_clear(next);
    arena_done(&first->arena);
    *first = *next;
    memory_free(next);
    library_piece_done(&piece.rows);
    return status;
}

/* ---- the whole input ---- */

/* The exit code of an input that has ended as take_line says. */
static int finish(struct import *import, enum status status, const struct buf *error) {
    const struct batch *batch = &import->batches[0];
    if (status == STATUS_SHUTDOWN || kv_input_is_cut_off(import->session)) {
        if (batch->count > 0) import->next_line = batch->first_line;
        common_complain_text("import", "interrupted");
        return follows_an_attempt(import) ? CMD_UNKNOWN : CMD_UNAVAILABLE;
    }
    int exit_code = batch->count > 0 ? write_batches(import, 1) : CMD_OK;
    if (exit_code != CMD_OK || status == STATUS_NOT_FOUND) return exit_code;
    common_complain_text("import", "%s, line %" PRIu64 ": %s", import->name,
                         import->reader.first_line, (const char *)error->data);
    return CMD_FAILED;
}

static int import_lines(struct import *import) {
    struct batch *batch = &import->batches[0];
    struct buf error = {0};
    enum status status = STATUS_OK;
    while (status == STATUS_OK && import->batch_exit_code == CMD_OK &&
           (status = take_line(import, batch, &error)) == STATUS_OK) {
        import->next_line = import->reader.next_line;
        import->progress.bytes = import->reader.lines.taken_bytes;
        if (batch_is_full(batch) && begins_piece(import, batch))
            status = import_piece(import, &error);
        if (batch_is_full(batch) && write_batches(import, 1) == CMD_OK)
            status = import_stretch(import, &error);
        if (import->batch_exit_code == CMD_OK) progress_show(&import->progress);
    }
    int exit_code = import->batch_exit_code;
    if (exit_code == CMD_OK) exit_code = finish(import, status, &error);
    buf_done(&error);
    return exit_code;
}

/* ---- the command ---- */

static void say_how_to_go_on(const struct import *import, int exit_code) {
    uint64_t from = import->options->from_line;
    uint64_t line = import->next_line > from ? import->next_line : from;
    bool unknown = exit_code == CMD_UNKNOWN || (follows_an_attempt(import) && !import->refused);
    if (import->progress.rows == 0 && !unknown && import_history_has_written(&import->history))
        common_complain_text("import",
                             "its ledgers stay closed until it has finished; run it again");
    else if (line <= 1 && import->progress.rows == 0 && !unknown && !follows_an_attempt(import))
        common_complain_text("import", "nothing is imported");
    else if (exit_code == CMD_FAILED && !unknown && !import->refused && import->progress.rows == 0)
        common_complain_text("import", "nothing is imported by this run");
    else
        common_complain_text(
            "import",
            "the lines before %" PRIu64 " are imported; resume with --from-line %" PRIu64 "%s%s",
            line, line, unknown ? " --request-id " : "", unknown ? import->id : "");
}

/* The count is that of the rows which the import has left in the cluster. */
static void say_what_is_imported(const struct import *import) {
    const struct key_repeats *keys = &import->keys;
    struct progress left = import->progress;
    if (keys->repeated > 0)
        common_complain_text("import",
                             "%s: %" PRIu64 " of %" PRIu64
                             " rows had the key of an earlier row; the last value wins",
                             import->name, keys->repeated, left.rows);
    if (keys->unchecked > 0) {
        common_complain_text(
            "import",
            "%s: all rows are written, but %" PRIu64
            " were not checked for repeated keys, because the input is large and not sorted",
            import->name, keys->unchecked);
        left.verb = "imported at most";
    }
    left.rows -= keys->repeated;
    progress_finish(&left);
}

static void say_what_is_left_out(const struct import *import) {
    common_complain_text(
        "import",
        "%s: %" PRIu64 " of %" PRIu64
        " rows are left out, because they are entries that do not fit their ledger; any others are "
        "imported. If a repair has rewritten those entries, the ledger needs none of them. If it "
        "is deleted or damaged, restore it first",
        import->name, import->history.misfits, import->progress.rows);
}

static int import_from(struct import *import, int fd) {
    row_reader_init(&import->reader, fd, &import->reading);
    choose_id(import);
    import->next_line = 1;
    progress_init(&import->progress, "imported");
    import->progress.total_bytes = file_bytes(import);
    import->keys.remembered_max = KEYS_REMEMBERED;
    import->history =
        (struct import_history){import->session, import->name, import->options->from_line,
                                import->options->accept_damage, .ledgers.check = &import->check};
    import->check = (struct export_check){import_history_note, &import->history};
    int exit_code = import_lines(import);
    if (exit_code == CMD_OK && import->options->from_line <= import->next_line)
        exit_code = import_history_finish(&import->history);
    key_repeats_finish(&import->keys);
    if (exit_code != CMD_OK) {
        say_how_to_go_on(import, exit_code);
    } else if (import->options->from_line > import->next_line) {
        common_complain_text("import", "%s has only %" PRIu64 " lines; check --from-line",
                             import->name, import->reader.lines.number);
        exit_code = CMD_USAGE;
    } else if (import->history.misfits > 0) {
        say_what_is_left_out(import);
        exit_code = CMD_FAILED;
    } else {
        say_what_is_imported(import);
    }
    row_reader_done(&import->reader);
    export_check_done(&import->check);
    import_history_done(&import->history);
    for (uint32_t i = 0; i < LIBRARY_WRITES_MAX; i++)
        arena_done(&import->batches[i].arena);
    return exit_code;
}

static int import_encrypted(struct import *import, int fd) {
    const struct encrypted_input input = {fd, import->name, import->options->key_file};
    int plain_fd = -1;
    int exit_code = decrypt_input(import->session, &input, &plain_fd);
    if (exit_code != CMD_OK) return exit_code;
    exit_code = import_from(import, plain_fd);
    (void)close(plain_fd); /* only read from */
    return exit_code;
}

static bool is(const char *word, const char *name) {
    return strcasecmp(word, name) == 0;
}

/* What is wrong with the options, or NULL. */
static const char *choose_reading(const struct import_options *options, const char *path,
                                  struct row_reader_options *ret_reading) {
    const char *dot = strrchr(path, '.');
    bool is_auto = is(options->format, "auto");
    const char *format = !is_auto ? options->format : dot ? dot + 1 : "";
    uint8_t delimiter = 0;
    const char *wrong = csv_parse_delimiter(options->delimiter, &delimiter);
    if (wrong) return wrong;
    const struct csv_options csv = {
        .delimiter = delimiter,
        .prefers_tab = is(format, "tsv") || is(format, "tab"),
        .no_header = !options->header,
        .names = {options->key_column[0] ? options->key_column : NULL,
                  options->value_column[0] ? options->value_column : NULL}};
    bool has_names = csv.names.key || csv.names.value;
    bool is_table = csv.prefers_tab || is(format, "csv");
    if (csv.no_header && has_names)
        return "--key-column and --value-column need a header; leave out --no-header";
    *ret_reading = (struct row_reader_options){.csv = csv, .from_line = options->from_line};
    /* An encoding that is configured for `ledger import` must not alter files of UTF-8. */
    if (options->has_encoding_flag && options->encoding[0])
        ret_reading->encoding = options->encoding;
    if (ret_reading->encoding && !encoding_is_known(ret_reading->encoding))
        return "--encoding must be a name that `iconv -l` lists, such as windows-1252";
    if (!is_auto)
        ret_reading->format = is_table ? ROW_FORMAT_TABLE : ROW_FORMAT_JSON;
    else if (is_table || has_names || csv.no_header || csv.delimiter)
        ret_reading->format = ROW_FORMAT_LIKELY_TABLE;
    return NULL;
}

/* -1: said why. */
static int open_file(const char *path) {
    struct buf expanded = {0};
    const char *problem = config_text_path(path, &expanded);
    int fd = problem ? -1 : kv_open_input((const char *)expanded.data);
    if (problem)
        common_complain_text("import", "'%s' %s", path, problem);
    else if (fd < 0)
        common_complain_text("import", "cannot open %s: %m", path);
    buf_done(&expanded);
    return fd;
}

static int run_from_etcd(struct kv_session *session, const struct import_options *options) {
    warn_of_unused(options, INPUT_ETCD | (options->etcd.user[0] ? INPUT_ETCD_LOGIN : 0));
    if (options->kv.operands.count == 0 && options->from_line == 1 && !options->kv.request_id[0])
        return import_etcd(session, &options->etcd);
    common_complain_text("import", "--from-etcd takes no FILE, --from-line or --request-id");
    return CMD_USAGE;
}

static int run_import(struct kv_session *session, void *target) {
    const struct import_options *options = target;
    if (options->etcd.endpoint[0]) return run_from_etcd(session, options);
    const char *path = options->kv.operands.count > 0 ? options->kv.operands.items[0].text : "-";
    const char *given_id = options->kv.request_id;
    if (strlen(given_id) > IMPORT_ID_BYTES_MAX) {
        common_complain_text(
            "import",
            "--request-id may have at most %zu bytes here, because a line number is appended",
            IMPORT_ID_BYTES_MAX);
        return CMD_USAGE;
    }
    struct row_reader_options reading;
    const char *problem = choose_reading(options, path, &reading);
    if (problem) {
        common_complain_text("import", "%s", problem);
        return CMD_USAGE;
    }
    bool is_file = strcmp(path, "-") != 0;
    int fd = is_file ? open_file(path) : STDIN_FILENO;
    if (fd < 0) return CMD_USAGE;
    struct import *import = MEMORY_NEW(struct import);
    import->session = session;
    import->reading = reading;
    import->options = options;
    import->name = is_file ? path : "standard input";
    int exit_code = options->has_key_flag ? import_encrypted(import, fd) : import_from(import, fd);
    memory_free(import);
    if (is_file) (void)close(fd); /* only read from */
    return exit_code;
}

static int cmd_import(const struct command_args *args) {
    struct import_options options = {0};
    return kv_main(args, &options, &options.kv, run_import);
}

const struct command command_import = {
    .name = "import",
    .help = "load keys from an export, JSON lines, CSV or etcd",
    .run = cmd_import,
    .table = &import_table,
};
