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
 *    or a release without pieces. With pieces, a batch that crosses ranges is sent in parts, which
 *    are the same in each run too (clients/c/parts.h).
 * 3. Nothing of an export with a header is written before all of it is checked.
 * 4. Without --overwrite no value is replaced, not even an earlier row's (import_overlap.h).
 * 5. A key that has expired does not come back (import_deadlines.h). */
#include <inttypes.h>
#include <unistd.h>

#include "base/config/config_text.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "cmd/commands.h"
#include "cmd/kv/import_stripes.h"
#include "cmd/rows/decrypt.h"

#define KEYS_REMEMBERED (1u << 22)

/* ---- the whole input ---- */

/* The exit code of an input that has ended as import_take_line says. */
static int finish(struct import *import, enum status status, const struct buf *error) {
    const struct import_batch *batch = &import->batches[0];
    if (status == STATUS_SHUTDOWN || kv_input_is_cut_off(import->session)) {
        if (batch->count > 0) import->next_line = batch->first_line;
        common_complain_text("import", "interrupted");
        return import_follows_an_attempt(import) ? CMD_UNKNOWN : CMD_UNAVAILABLE;
    }
    if (status == STATUS_NOT_FOUND && import->reader.state == ROW_UNDECIDED &&
        import->reading.format == ROW_FORMAT_ANY) {
        common_complain_text("import",
                             "%s is empty, as after an export that has failed; if it may be empty, "
                             "name its --format, such as jsonl",
                             import->name);
        return CMD_FAILED;
    }
    int exit_code = batch->count > 0 ? import_write_batches(import, 1) : CMD_OK;
    if (exit_code != CMD_OK || status == STATUS_NOT_FOUND) return exit_code;
    common_complain_text("import", "%s, line %" PRIu64 ": %s", import->name,
                         import->reader.first_line, (const char *)error->data);
    return CMD_FAILED;
}

static int import_lines(struct import *import) {
    struct import_batch *batch = &import->batches[0];
    struct buf error = {0};
    enum status status = STATUS_OK;
    while (status == STATUS_OK && import->batch_exit_code == CMD_OK &&
           (status = import_take_line(import, batch, &error)) == STATUS_OK) {
        import->next_line = import->reader.next_line;
        import->progress.bytes = import->reader.lines.taken_bytes;
        if (import_batch_is_full(batch) && import_begins_piece(import, batch))
            status = import_piece(import, &error);
        if (import_batch_is_full(batch) && import_write_batches(import, 1) == CMD_OK)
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
    bool unknown =
        exit_code == CMD_UNKNOWN || (import_follows_an_attempt(import) && !import->refused);
    const bool has_no_rows = import->progress.rows == 0 && !import->has_written_part;
    if (has_no_rows && !unknown && import_history_has_written(&import->history))
        common_complain_text("import",
                             "its ledgers stay closed until it has finished; run it again");
    else if (line <= 1 && has_no_rows && !unknown && !import_follows_an_attempt(import))
        common_complain_text("import", "nothing is imported");
    else if (exit_code == CMD_FAILED && !unknown && !import->refused && has_no_rows)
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
        common_complain_text(
            "import", "%s: %" PRIu64 " of %" PRIu64 " rows had the key of an earlier row%s",
            import->name, keys->repeated, left.rows,
            import->options->overwrite ? "; the last value wins" : ", and its value");
    if (keys->unchecked > 0) {
        common_complain_text(
            "import",
            "%s: all rows are written, but %" PRIu64
            " were not checked for repeated keys, because the input is large and not sorted",
            import->name, keys->unchecked);
        left.verb = "imported at most";
    }
    import_deadlines_say(&import->deadlines, import->name, left.rows);
    left.rows -= min_u64(left.rows, keys->repeated + import->deadlines.overdue +
                                        import->deadlines.unsupported);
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
    import_choose_id(import);
    import->next_line = 1;
    progress_init(&import->progress, "imported");
    import->progress.total_bytes = import_file_bytes(import);
    import->keys.remembered_max = KEYS_REMEMBERED;
    import->history =
        (struct import_history){import->session, import->name, import->options->from_line,
                                import->options->accept_damage, .ledgers.check = &import->check};
    import->deadlines = (struct import_deadlines){import->session, import->options->make_permanent};
    import->check = (struct export_check){import_history_note, &import->history};
    import->parts.questions = (struct library_question_caller){
        kv_library(import->session), kv_loop(import->session), import->options->kv.router};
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
    library_parts_done(&import->parts);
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
    import_warn_of_unused(options, IMPORT_INPUT_ETCD |
                                       (options->etcd.user[0] ? IMPORT_INPUT_ETCD_LOGIN : 0));
    if (options->kv.operands.count == 0 && options->from_line == 1 && !options->kv.request_id[0] &&
        !options->prefix[0] && !options->kv.tuple)
        return import_etcd(session, &options->etcd, options->overwrite);
    common_complain_text(
        "import", "--from-etcd takes no FILE, --prefix, --tuple, --from-line or --request-id");
    return CMD_USAGE;
}

static int import_path(struct import *import, const char *path) {
    const bool is_file = strcmp(path, "-") != 0;
    const int fd = is_file ? open_file(path) : STDIN_FILENO;
    if (fd < 0) return CMD_USAGE;
    import->name = is_file ? path : "standard input";
    const int exit_code =
        import->options->has_key_flag ? import_encrypted(import, fd) : import_from(import, fd);
    if (is_file) (void)close(fd); /* only read from */
    return exit_code;
}

/* False: said what is wrong. */
static bool choose_prefix(struct import *import, struct buf *bytes) {
    const struct key_form form = kv_key_form(&import->options->kv);
    if (!key_form_read(form, "import", "--prefix", import->options->prefix, bytes)) return false;
    const struct slice prefix = slice_from_buf(bytes);
    import->prefix = (struct key_prefix){prefix, form.tuple};
    if (!form.tuple || prefix.len == 0 || key_form_is_tuple(form, prefix)) return true;
    common_complain_text("import", "with --tuple, --prefix must be a whole tuple, such as "
                                   "(\"books\"); give other bytes with --escaped instead");
    return false;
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
    const char *problem = import_choose_reading(options, path, &reading);
    if (problem) {
        common_complain_text("import", "%s", problem);
        return CMD_USAGE;
    }
    struct import *import = MEMORY_NEW(struct import);
    import->session = session;
    import->reading = reading;
    import->options = options;
    struct buf prefix = {0};
    const int exit_code = choose_prefix(import, &prefix) ? import_path(import, path) : CMD_USAGE;
    buf_done(&prefix);
    memory_free(import);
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
