/* `flotilla ledger import`: its options, and the order of its steps (job.h). */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/config/config_text.h"
#include "base/memory.h"
#include "base/text/spool.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/import/choices.h"
#include "cmd/ledger/import/decisions.h"
#include "cmd/ledger/import/job.h"
#include "cmd/moment.h"
#include "layers/ledger/files/scan.h"

#define SORTER_MEMORY_BYTES (32U << 20)
#define FILES_MAX 2000U
#define ID_PREFIX_BYTES_MAX 64U

struct options {
    struct kv_options kv;
    bool dry_run, seal, force, continues_day, minor_units, major_units;
    char *currency, *decimals, *account, *counter_account, *id_prefix;
    char *opening_balance, *closing_balance;
    struct config_list outside, more_files;
    const struct command_args *args;
    char *decimal_mark, *date_format, *time_zone, *ambiguous_time, *order;
    char *encoding, *delimiter, *quoting, *columns, *skip_lines;
    char *column_names[IMPORT_ROLES];
    struct import_decisions decisions;
};

#define TEXT(name, field, help) \
    OPTION_OF(struct options, name, CONFIG_TEXT, field, "", "", 0, 0, help)
#define FLAG(name, field, help) \
    OPTION_OF(struct options, name, CONFIG_BOOL, field, "false", "", 0, 0, help)
#define CHOICE(name, field, usual, others, help) \
    OPTION_OF(struct options, name, CONFIG_CHOICE, field, usual, usual "|" others, 0, 0, help)
#define COLUMN(name, role, help) TEXT(name "-column", column_names[role], "the column with " help)

static const struct config_option option_table[] = {
    FLAG("dry-run", dry_run, "check the file, but write nothing"),
    OPTION_OF(struct options, "seal", CONFIG_BOOL, seal, "false", "", 0, 0,
              "at the end, let the file's accounts take live transfers, and never an import again",
              .flag_only = true),
    OPTION_OF(struct options, "force", CONFIG_BOOL, force, "false", "", 0, 0,
              "with --seal: seal even accounts that end below their floor or above their ceiling",
              .flag_only = true),
    OPTION_OF(struct options, "continues-day", CONFIG_BOOL, continues_day, "false", "", 0, 0,
              "the file adds transfers to an account's last day, and corrects none of that day",
              .flag_only = true),
    OPTION_OF(struct options, "and", CONFIG_LIST, more_files, "", "", 0, 0,
              "one more file, merged by date; give the flags for reading it after this one, since "
              "none carry over"),
    TEXT("currency", currency,
         "the currency of the rows that name none, and of their new accounts"),
    TEXT("decimals", decimals, "the decimals of new accounts in --currency; if empty, the usual"),
    OPTION_OF(struct options, "outside", CONFIG_LIST, outside, "", "", 0, 0,
              "a new account that stands for the outside world, and gets no floor; others get 0"),
    TEXT("account", account, "the file is a statement of this account"),
    TEXT("counter-account", counter_account,
         "the other side of each row of a statement; if it is new, it gets no floor"),
    TEXT("opening-balance", opening_balance,
         "with --account: its balance before the first row, such as 1200.50"),
    OPTION_OF(struct options, "closing-balance", CONFIG_TEXT, closing_balance, "", "", 0, 0,
              "with --account: the bank's balance after the last row; write nothing if it differs",
              .flag_only = true),
    TEXT("id-prefix", id_prefix, "put this before each id, to keep those of two sources apart"),
    CHOICE("decimal-mark", decimal_mark, "auto", "point|comma",
           "point or comma; auto needs an amount that proves it"),
    FLAG("minor-units", minor_units, "amounts are in the currency's smallest unit, such as cents"),
    FLAG("major-units", major_units,
         "amounts are in whole units, such as euros; needed only if no amount has decimals"),
    CHOICE("date-format", date_format, "auto", "dmy|mdy|ymd|unix|unix-ms|excel",
           "dmy, mdy, ymd, unix, unix-ms or excel; auto needs a date that proves the order"),
    TEXT("time-zone", time_zone,
         "the zone of dates that name none: UTC, an offset like +01:00, or Europe/Berlin"),
    CHOICE("ambiguous-time", ambiguous_time, "refuse", "earlier|later",
           "refuse, earlier or later: for a time that a change of the clocks repeated or skipped"),
    CHOICE("order", order, "auto", "oldest-first|newest-first",
           "oldest-first or newest-first, for rows with one date; auto follows the other dates"),
    TEXT("encoding", encoding,
         "of a file without a byte order mark, a name of `iconv -l`; if empty, UTF-8"),
    TEXT("delimiter", delimiter, "one character, or 'tab'; if empty, the one found in the header"),
    {"quoting", CONFIG_CHOICE, offsetof(struct options, quoting), "auto", CSV_QUOTING_CHOICES, 0, 0,
     CSV_QUOTING_HELP, .flag_only = true},
    TEXT("columns", columns, "names for all columns, in place of a header: date,,amount"),
    TEXT("skip-lines", skip_lines, "the numbers of lines that are no transfers: 2,918"),
    COLUMN("id", IMPORT_ID, "the ids; any such flag also takes 'none'"),
    COLUMN("date", IMPORT_DATE, "the dates, perhaps with times"),
    COLUMN("time", IMPORT_TIME, "the times of day"),
    COLUMN("from", IMPORT_FROM, "the accounts that pay"),
    COLUMN("to", IMPORT_TO, "the accounts that receive"),
    COLUMN("account", IMPORT_ACCOUNT, "the account of each leg"),
    COLUMN("amount", IMPORT_AMOUNT, "the amounts"),
    COLUMN("debit", IMPORT_DEBIT, "what the account pays"),
    COLUMN("credit", IMPORT_CREDIT, "what the account receives"),
    COLUMN("direction", IMPORT_DIRECTION, "'debit' or 'credit', for amounts without signs"),
    COLUMN("balance", IMPORT_BALANCE, "the balances of a statement, which are checked"),
    COLUMN("currency", IMPORT_CURRENCY, "the currencies"),
    COLUMN("data", IMPORT_DATA, "a text to keep as the transfer's data"),
    COLUMN("fee", IMPORT_FEE, "the fees, each of which becomes a leg"),
    IMPORT_DECISION_OPTIONS(struct options),
    LEDGER_OPTIONS(struct options),
};

/* The C library takes a zone only from the environment, which must not change once there are
 * threads. This gives TZ its place, so that a later setenv does not move the environment. */
static void reserve_time_zone(void) {
    ASSERT(setenv("TZ", ":/etc/localtime", 0) == 0);
}

static const struct config_table table = {
    .command = "ledger import",
    .synopsis =
        "Books past transfers under their own dates, from CSV or JSON lines in FILE, or with - "
        "from "
        "standard input. A row is a transfer (date, from, to, amount), a leg (id, date, account, "
        "amount), or with --account and --counter-account a line of a bank statement. Rows may be "
        "in any order. Missing accounts are opened, and take only imports until they are sealed. "
        "Nothing is written if any row is refused. After an interruption, run the same command "
        "again; no transfer is booked twice. It needs the permission ledger-admin. Exit codes: 0 "
        "all imported, 1 a row is refused, 2 usage error, 3 or 4 interrupted or timed out, 5 "
        "permission denied.",
    .examples = "  flotilla ledger import shop 2024.csv --currency EUR --outside bank --dry-run\n"
                "  flotilla ledger import shop 2024.csv --currency EUR --outside bank --seal\n"
                "  flotilla ledger import home giro.csv --account giro --counter-account world\n"
                "  flotilla ledger import home giro.csv --account giro --counter-account world \\\n"
                "      --and card.csv --account card --counter-account world\n"
                "  zcat legs.jsonl.gz | flotilla ledger import shop - --minor-units\n",
    TABLE_OPTIONS(option_table),
    LEDGER_OPERANDS(struct options, " FILE [--and FILE]...", 2, 2),
};

/* ---- options: these return NULL, or what is wrong ---- */

/* The place of the word in a list with commas, from 1. 0: it is not there. */
static unsigned place_in(const char *word, const char *list) {
    struct slice rest = slice_from_text(list);
    for (unsigned place = 1; rest.len > 0; place++)
        if (slice_equal(slice_next_item(&rest), slice_from_text(word))) return place;
    return 0;
}

static bool take_whole_number(struct slice text, uint64_t *ret_number) {
    const struct slice digits = scan_digits(&text);
    *ret_number = 0;
    for (size_t i = 0; i < digits.len && i < 18; i++)
        *ret_number = *ret_number * 10 + (uint64_t)(digits.data[i] - '0');
    return digits.len > 0 && digits.len <= 18 && text.len == 0;
}

static const char *choose_forms(const struct options *options, struct import_forms *forms) {
    const unsigned mark = place_in(options->decimal_mark, "point,comma");
    const unsigned format = place_in(options->date_format, "dmy,mdy,ymd,unix,unix-ms,excel");
    struct import_zone *zone = &forms->zone;
    forms->marks = mark > 0 ? mark : IMPORT_ANY_MARK;
    forms->date_formats = format > 0 ? 1U << (format - 1) : IMPORT_ANY_ORDER;
    if (options->minor_units && options->major_units)
        return "give only one of --minor-units and --major-units";
    if (options->minor_units) forms->units = IMPORT_UNITS_MINOR;
    if (options->major_units) forms->units = IMPORT_UNITS_MAJOR;
    forms->order = place_in(options->order, "oldest-first,newest-first");
    zone->at_change = place_in(options->ambiguous_time, "earlier,later");
    if (!options->time_zone[0]) return NULL;
    zone->kind = IMPORT_ZONE_OFFSET;
    if (import_date_parse_offset(slice_from_text(options->time_zone), &zone->offset_s)) return NULL;
    if (import_date_zone_is_unclear(slice_from_text(options->time_zone)))
        return "the offset in --time-zone may mean east or west; give it alone, like -05:00, or "
               "give a name like America/New_York";
    zone->kind = IMPORT_ZONE_LOCAL;
    ASSERT(setenv("TZ", options->time_zone, 1) == 0);
    tzset();
    return moment_local_zone_exists() ? NULL
                                      : "this machine does not know the zone in --time-zone; "
                                        "correct it, install tzdata, or give an offset like +01:00";
}

static const char *choose_reading(const struct options *options, struct arena *arena,
                                  struct import_reader_options *reading) {
    const char *wrong = csv_parse_delimiter(options->delimiter, &reading->delimiter);
    if (wrong) return wrong;
    reading->encoding = options->encoding[0] ? options->encoding : NULL;
    reading->quoting = csv_parse_quoting(options->quoting);
    reading->columns = options->columns[0] ? options->columns : NULL;
    reading->names.has_account = options->account[0];
    reading->names.has_counter_account = options->counter_account[0];
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        reading->names.given[role] = options->column_names[role];
    struct slice rest = slice_from_text(options->skip_lines);
    uint64_t *lines = ARENA_NEW_ARRAY(arena, uint64_t, rest.len + 1);
    reading->skipped_lines = lines;
    while (rest.len > 0)
        if (!take_whole_number(slice_next_item(&rest), &lines[reading->skipped_count++]))
            return "--skip-lines takes numbers of lines, with commas between them";
    return NULL;
}

static const char *choose_accounts(const struct options *options, struct import_job *job) {
    uint64_t decimals = 0;
    job->currency = slice_from_text(options->currency);
    job->id_prefix = slice_from_text(options->id_prefix);
    job->opening_balance = slice_from_text(options->opening_balance);
    job->closing_balance = slice_from_text(options->closing_balance);
    job->account = import_job_account(job, slice_from_text(options->account));
    job->counter_account = import_job_account(job, slice_from_text(options->counter_account));
    if (job->currency.len > 0 && !ledger_currency_is_valid(job->currency))
        return "--currency has 1 to 12 capital letters and digits, such as EUR";
    if (options->decimals[0] &&
        (!take_whole_number(slice_from_text(options->decimals), &decimals) ||
         decimals > LEDGER_DECIMALS_MAX || job->currency.len == 0))
        return "--decimals is a number up to 30, and needs --currency";
    job->decimals = options->decimals[0] ? (int)decimals : -1;
    if (job->id_prefix.len > ID_PREFIX_BYTES_MAX ||
        (job->id_prefix.len > 0 && !ledger_id_is_valid(job->id_prefix)))
        return "--id-prefix has at most 64 bytes, and no control characters";
    if ((options->account[0] && !job->account) ||
        (options->counter_account[0] && !job->counter_account))
        return "an account's id has at most 128 bytes, and no control characters";
    if (job->account && (!job->counter_account || job->counter_account == job->account))
        return "--account needs --counter-account: another account, for the outside world";
    if (job->opening_balance.len > 0 && !job->account) return "--opening-balance needs --account";
    if (job->closing_balance.len > 0 && !job->account) return "--closing-balance needs --account";
    if (job->counter_account) job->counter_account->terms.floor.is_set = false;
    return NULL;
}

/* The look-up replaces the terms of those that exist. */
static void lift_floors(const struct options *options, struct import_job *job) {
    for (size_t i = 0; i < options->outside.count; i++) {
        const char *id = options->outside.items[i].text;
        if (bytesmap_get(&job->accounts_by_id, slice_from_text(id)))
            import_job_account(job, slice_from_text(id))->terms.floor.is_set = false;
        else
            common_complain_text(job->session->command,
                                 "--outside %s is ignored: no row names that account", id);
    }
}

/* ---- the steps ---- */

static bool is_interrupted(void *ctx) {
    return kv_input_is_cut_off(ctx);
}

static int open_input(struct import_job *job, const struct import_reader_options *reading,
                      int *fd) {
    struct buf error = {0};
    enum status status = spool_input(fd, is_interrupted, job->session->kv, &error);
    if (status == STATUS_SHUTDOWN) {
        buf_done(&error);
        common_complain_text(job->session->command, "interrupted");
        return CMD_UNAVAILABLE;
    }
    if (status == STATUS_OK) status = import_reader_open(&job->reader, *fd, reading, &error);
    if (status == STATUS_NOT_FOUND) buf_printf(&error, "it is empty");
    if (status != STATUS_OK) return import_job_fail_take(job, &error);
    buf_done(&error);
    import_report_layout(job);
    return CMD_OK;
}

/* The survey's findings hold only for the file that it has read. */
static int check_unchanged(const struct import_job *job, const struct stat *before) {
    struct stat now;
    if (fstat(job->reader.lines.fd, &now) == 0 && now.st_size == before->st_size &&
        now.st_mtim.tv_sec == before->st_mtim.tv_sec &&
        now.st_mtim.tv_nsec == before->st_mtim.tv_nsec)
        return CMD_OK;
    common_complain_text(job->session->command,
                         "%s changed while it was read, so nothing was written; run the command "
                         "again when the file is complete",
                         job->name);
    return CMD_FAILED;
}

static int read_file(const struct options *options, struct import_job *job) {
    struct stat before;
    ASSERT(fstat(job->reader.lines.fd, &before) == 0); /* it has succeeded on this file */
    int exit_code = import_survey(job);
    if (exit_code == CMD_OK) lift_floors(options, job);
    if (exit_code == CMD_OK) exit_code = import_find_accounts(job);
    if (exit_code == CMD_OK) exit_code = import_read_movements(job);
    return check_unchanged(job, &before) == CMD_OK ? exit_code : CMD_FAILED;
}

static const char *advice_on_refusals(const struct import_job *job) {
    if (job->refused_as_live == 0) return "correct the file, or leave lines out with --skip-lines";
    return "an account that was opened in the usual way, or sealed, takes no history. Import into "
           "new accounts or a new ledger, and let the import open them";
}

static void advise_on_draft(const struct import_job *job) {
    common_complain_text(
        job->session->command,
        "to replace an earlier import that is not sealed, discard it. That deletes "
        "all unsealed imports of the ledger, or of the accounts that you name and "
        "those connected to them; see what would go with `flotilla ledger discard "
        "%.*s --dry-run`. Then import the right files; for several of the same "
        "days, give each further one with --and FILE and its flags",
        IMPORT_TEXT(job->session->ledger));
}

static int judge(struct import_job *job) {
    int exit_code = import_judge_transfers(job);
    if (exit_code == CMD_OK) exit_code = import_check_openings(job);
    if (exit_code != CMD_OK) return exit_code;
    if (job->refused > 0) {
        common_complain_text(job->session->command,
                             "%" PRIu64 " %s refused, so nothing was written; %s", job->refused,
                             job->refused == 1 ? "row is" : "rows are", advice_on_refusals(job));
        if (job->refused_by_draft > 0) advise_on_draft(job);
        return CMD_FAILED;
    }
    return import_check_closings(job);
}

static int write_all(const struct options *options, struct import_job *job) {
    int exit_code = import_book_transfers(job);
    if (exit_code == CMD_OK) {
        exit_code = import_confirm_closings(job);
        if (exit_code == CMD_FAILED) return exit_code; /* a repeat would not help */
    }
    if (exit_code == CMD_OK && options->seal) exit_code = import_seal_accounts(job, options->force);
    if (exit_code == CMD_OK) return CMD_OK;
    common_complain_text(job->session->command,
                         "stopped after at least %" PRIu64 " of %" PRIu64
                         " transfers; run the same command again to go on. Nothing is booked twice",
                         job->written, job->new_count);
    if (exit_code == CMD_USAGE)
        return CMD_FAILED; /* the trial has passed, so the draft has ended */
    return exit_code == CMD_UNAVAILABLE && job->opened + job->written + job->sealed > 0
               ? CMD_UNKNOWN
               : exit_code;
}

/* -1: said why. */
static int open_file(const char *path) {
    struct buf expanded = {0};
    if (strcmp(path, "-") == 0) path = NULL;
    const char *problem = path ? config_text_path(path, &expanded) : NULL;
    int fd = -1;
    if (problem)
        common_complain_text(table.command, "'%s' %s", path, problem);
    else
        fd = path ? kv_open_input(buf_text(&expanded)) : fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0);
    if (fd < 0 && !problem)
        common_complain_text(table.command, "cannot open %s: %s", path ? path : "standard input",
                             strerror(errno));
    buf_done(&expanded);
    return fd;
}

/* From a file to its sorted transfers. */
static int prepare_file(const struct options *options, struct import_job *job) {
    const char *path = options->more_files.count > 0 ? options->more_files.items[0].text
                                                     : options->kv.operands.items[1].text;
    struct import_reader_options reading = {0};
    const char *wrong = choose_forms(options, &job->forms);
    if (!wrong) wrong = choose_reading(options, &job->session->arena, &reading);
    if (!wrong) wrong = choose_accounts(options, job);
    if (!wrong) wrong = import_decisions_apply(&options->decisions, job, &reading);
    if (wrong) {
        common_complain_text(table.command, "%s", wrong);
        return CMD_USAGE;
    }
    int fd = open_file(path);
    if (fd < 0) return CMD_USAGE;
    job->name = strcmp(path, "-") == 0 ? "standard input" : path;
    int exit_code = open_input(job, &reading, &fd);
    if (exit_code == CMD_OK) exit_code = read_file(options, job);
    (void)close(fd); /* only read from */
    if (exit_code == CMD_OK) exit_code = import_make_transfers(job);
    if (job->choices) return import_choices_refuse(job, exit_code);
    if (exit_code == CMD_OK) exit_code = import_check_balances(job);
    if (exit_code != CMD_OK || job->transfer_count + job->refused > 0) return exit_code;
    common_complain_text(job->session->command, "%s has no transfers", job->name);
    return CMD_FAILED;
}

static struct import_job *job_new(struct ledger_session *session) {
    struct import_job *job = MEMORY_NEW(struct import_job);
    job->session = session;
    job->movements = import_sorter_new(SORTER_MEMORY_BYTES);
    job->transfers = import_sorter_new(SORTER_MEMORY_BYTES);
    return job;
}

/* ---- several files ---- */

static bool begins_file(const char *word) {
    return strcmp(word, "--and") == 0 ||
           slice_has_prefix(slice_from_text(word), SLICE_LITERAL("--and="));
}

/* Loads the words from `*next` up to the following --and, as if they were a command of their own.
 * False: it has said why. */
static bool load_part(const struct options *all, struct arena *arena, size_t *next,
                      struct options *part) {
    static char operand[] = "-"; /* the table asks for two */
    struct command_args args = *all->args;
    size_t end = *next + 1;
    while (end < args.count && !begins_file(args.words[end]))
        end++;
    args.words = ARENA_NEW_ARRAY(arena, char *, end - *next + table.operands_min);
    args.count = 0;
    while (*next > 0 && args.count < table.operands_min)
        args.words[args.count++] = operand;
    while (*next < end)
        args.words[args.count++] = all->args->words[(*next)++];
    return common_load(&table, &args, part, NULL) == COMMON_GO_ON;
}

/* `parts` gets the options of each file. */
static int prepare_files(const struct options *all, struct options *parts, struct import_job *job) {
    const size_t count = all->more_files.count + 1;
    int exit_code = CMD_OK;
    size_t next = 0;
    if (begins_file(all->args->words[0])) {
        common_complain_text(table.command, "--and must follow the ledger and the first file");
        return CMD_USAGE;
    }
    job->name = "the files";
    job->files = (struct import_job **)memory_zalloc(count * sizeof(*job->files));
    for (size_t i = 0; i < count && exit_code == CMD_OK; i++) {
        if (!load_part(all, &job->session->arena, &next, &parts[i])) return CMD_USAGE;
        job->files[job->file_count++] = job_new(job->session);
        job->files[i]->is_one_of_several = true;
        job->files[i]->stopped_load = job->stopped_load;
        exit_code = prepare_file(&parts[i], job->files[i]);
        if (exit_code == CMD_OK) exit_code = import_join_file(job);
    }
    return exit_code == CMD_OK ? import_join_transfers(job) : exit_code;
}

/* ---- the command ---- */

static int run(struct ledger_session *session, void *target) {
    const struct options *options = target;
    const size_t count = options->more_files.count + 1;
    if (count > FILES_MAX) {
        common_complain_text(table.command,
                             "one command takes at most %u files; import the older ones first",
                             FILES_MAX);
        return CMD_USAGE;
    }
    struct options *parts = memory_zalloc(count * sizeof(*parts));
    struct import_job *job = job_new(session);
    int exit_code = count > 1 ? prepare_files(options, parts, job) : prepare_file(options, job);
    if (exit_code == CMD_OK) exit_code = judge(job);
    if (exit_code == CMD_OK && !options->continues_day) exit_code = import_check_restating(job);
    if (exit_code == CMD_OK && options->seal && !options->force)
        exit_code = import_check_bounds(job);
    if (exit_code == CMD_OK && !options->dry_run) exit_code = write_all(options, job);
    if (exit_code == CMD_OK) import_report_result(job, options->dry_run);
    for (size_t i = 0; i < job->file_count; i++)
        config_free_values(&table, &parts[i]);
    import_forget_load(job);
    import_job_done(job);
    memory_free(job);
    memory_free(parts);
    return exit_code;
}

static int cmd_import(const struct command_args *args) {
    struct options options = {.args = args};
    reserve_time_zone();
    return ledger_main(args, &options, &options.kv, run);
}

const struct command command_ledger_import = {
    .name = "import",
    .help = "book past transfers with their dates, from CSV or JSON lines",
    .run = cmd_import,
    .table = &table,
};
