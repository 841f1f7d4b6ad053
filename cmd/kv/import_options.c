#include "cmd/kv/import_options.h"

#include <strings.h>

#include "clients/c/retry.h"
#include "cmd/commands.h"
#include "cmd/kv/consent.h"

#define IMPORT_INPUT_FILE (IMPORT_INPUT_ROWS | IMPORT_INPUT_DOCUMENTS | IMPORT_INPUT_TABLE)

/* The options that only some inputs use. Others warn, since scripts may give them in vain. */
static const struct special_option {
    const char *name;
    unsigned inputs;
    const char *why_not;
} special_options[] = {
    {"router", IMPORT_INPUT_FILE, "--from-etcd writes through --placement"},
    {"format", IMPORT_INPUT_FILE, "--from-etcd reads no file"},
    {"encoding", IMPORT_INPUT_FILE, "--from-etcd reads no file"},
    {"key-file", IMPORT_INPUT_FILE, "--from-etcd reads no file"},
    {"make-permanent", IMPORT_INPUT_FILE, "--from-etcd copies leases too"},
    {"delimiter", IMPORT_INPUT_TABLE, "the input is not CSV"},
    {"header", IMPORT_INPUT_TABLE, "the input is not CSV"},
    {"columns", IMPORT_INPUT_TABLE, "the input is not CSV"},
    {"quoting", IMPORT_INPUT_TABLE, "the input is not CSV"},
    {"key-column", IMPORT_INPUT_DOCUMENTS | IMPORT_INPUT_TABLE,
     "the input has just keys and values"},
    {"value-column", IMPORT_INPUT_DOCUMENTS | IMPORT_INPUT_TABLE,
     "the input has just keys and values"},
    {"whole-rows", IMPORT_INPUT_DOCUMENTS | IMPORT_INPUT_TABLE,
     "the input has just keys and values"},
    {"placement", IMPORT_INPUT_ETCD, "a file is written through --router"},
    {"etcd-cacert", IMPORT_INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-cert", IMPORT_INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-key", IMPORT_INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-user", IMPORT_INPUT_ETCD, "it needs --from-etcd"},
    {"insecure-endpoint", IMPORT_INPUT_ETCD, "it needs --from-etcd"},
    {"etcd-password-file", IMPORT_INPUT_ETCD_LOGIN, "it needs --from-etcd and --etcd-user"},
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

void import_warn_of_unused(const struct import_options *options, unsigned input) {
    for (size_t i = 0; i < SPECIAL_OPTIONS; i++) {
        const struct special_option *option = &special_options[i];
        if ((options->given >> i & 1) && !(option->inputs & input))
            common_complain_text("import", "--%s is ignored: %s", option->name, option->why_not);
    }
}

static const struct config_option import_option_table[] = {
    {"prefix", CONFIG_TEXT, offsetof(struct import_options, prefix), "", "", 0, 0,
     "put this before each key; with --tuple, each key becomes its next element",
     .flag_only = true},
    KEY_FORM_OPTIONS(struct import_options, kv),
    {"overwrite", CONFIG_BOOL, offsetof(struct import_options, overwrite), "false", "", 0, 0,
     "replace the values of keys that exist; of rows with the same key, the last wins",
     .flag_only = true},
    OPTION_OF(struct import_options, "make-permanent", CONFIG_BOOL, make_permanent, "false", "", 0,
              0, "store keys without their deadlines; those that have expired are still left out",
              .flag_only = true),
    {"from-line", CONFIG_U64, offsetof(struct import_options, from_line), "1", "", 0, 0,
     "start at this line, to resume after a failure"},
    {"stripes", CONFIG_U64, offsetof(struct import_options, stripes), "8", "", 1,
     LIBRARY_WRITES_MAX, "write at up to this many places of a file at once"},
    {"stripe-bytes", CONFIG_U64, offsetof(struct import_options, stripe_bytes), "134217728",
     "bytes", 1, UINT64_C(1) << 40,
     "distance between two stripes of a sorted file; ideally the size of a range"},
    {"format", CONFIG_CHOICE, offsetof(struct import_options, format), "auto",
     "auto|jsonl|csv|tsv|etcd", 0, 0,
     "jsonl, csv, tsv, or etcd for the rows of `etcdctl get -w json`; auto detects the first three "
     "from the first line and the file name"},
    {"encoding", CONFIG_TEXT, offsetof(struct import_options, encoding), "", "", 0, 0,
     "convert text without a byte order mark from this encoding, a name of `iconv -l`; only as a "
     "flag"},
    {"delimiter", CONFIG_TEXT, offsetof(struct import_options, delimiter), "", "", 0, 0,
     "CSV: one character, or 'tab'; if empty, the one found in the header or first row"},
    {"quoting", CONFIG_CHOICE, offsetof(struct import_options, quoting), "auto",
     CSV_QUOTING_CHOICES, 0, 0, CSV_QUOTING_HELP, .flag_only = true},
    {"columns", CONFIG_TEXT, offsetof(struct import_options, columns), "", "", 0, 0,
     "CSV: names for all columns of a table without a header: id,title,year", .flag_only = true},
    {"key-column", CONFIG_TEXT, offsetof(struct import_options, key_column), "", "", 0, 0,
     "CSV column or JSON field with the keys, or several: shop,day; if empty, key or key_hex"},
    {"value-column", CONFIG_TEXT, offsetof(struct import_options, value_column), "", "", 0, 0,
     "CSV column or JSON field with the values; if empty, value or value_hex, or else the whole "
     "row"},
    {"whole-rows", CONFIG_BOOL, offsetof(struct import_options, whole_rows), "false", "", 0, 0,
     "store each row as a JSON object, even if it has a column named value", .flag_only = true},
    {"header", CONFIG_BOOL, offsetof(struct import_options, header), "true", "", 0, 0,
     "CSV: the first line is a header; with --no-header it is a row of key and value"},
    {"accept-damage", CONFIG_BOOL, offsetof(struct import_options, accept_damage), "false", "", 0,
     0,
     "copy a ledger although its books were unsound at the source, or it may lack transfers that "
     "were deleted here, whose ids could then pay again",
     .flag_only = true},
    {"key-file", CONFIG_PATH, offsetof(struct import_options, key_file), "", "", 0, 0,
     "the file with the key that `ledger archive` has encrypted FILE with; only as a flag"},
    IMPORT_ETCD_OPTIONS(struct import_options),
    KV_REQUEST_ID(struct import_options),
    KV_CONSENT(struct import_options),
    KV_CONNECTION(struct import_options),
};

const struct config_table import_table = {
    .command = "import",
    .synopsis =
        "Imports keys from FILE or standard input: JSON lines as `flotilla export` writes them, "
        "CSV or TSV with the columns key and value, or any table or JSON documents by "
        "--key-column. Without --overwrite, it stops at a key that has another value. A key "
        "with expires_at_ms expires at that time, and is left out if that has passed. An export "
        "is verified first, and nothing is imported unless it is intact. Journals and ledgers keep "
        "their statements; if the source's clock was ahead, the import waits for up to a minute. "
        "Rows are written in batches, so an import is "
        "not atomic; --timeout-ms applies to each batch. It stops at the first failure and prints "
        "the line to resume from. Progress goes to standard error. Exit codes: 0 all imported, 1 a "
        "line is invalid or a batch was refused, 2 usage error, 3 a batch timed out, 4 the outcome "
        "of a batch is unknown, 5 permission denied.",
    .examples = "  flotilla import all.jsonl\n"
                "  flotilla import limits.csv --key-column Account --value-column Limit\n"
                "  flotilla import orders.jsonl --key-column id --prefix orders/\n"
                "  flotilla import sales.tsv --columns shop,day,sum --key-column shop,day\n"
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

static bool is(const char *word, const char *name) {
    return strcasecmp(word, name) == 0;
}

static size_t count_names(const char *list) {
    size_t count = 0;
    for (struct slice rest = slice_from_text(list); rest.len > 0; count++)
        (void)slice_next_item(&rest); /* only their number matters */
    return count;
}

const char *import_choose_reading(const struct import_options *options, const char *path,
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
        .no_header = !options->header || options->columns[0],
        .columns = options->columns[0] ? options->columns : NULL,
        .quoting = csv_parse_quoting(options->quoting),
        .names = {options->key_column[0] ? options->key_column : NULL,
                  options->value_column[0] ? options->value_column : NULL, options->whole_rows}};
    bool has_names = csv.names.key || csv.names.value || csv.names.whole;
    bool is_table = csv.prefers_tab || is(format, "csv");
    if (csv.no_header && has_names && !csv.columns)
        return "--key-column, --value-column and --whole-rows need the names of the columns; "
               "without a header, give those with --columns";
    _Static_assert(JSON_KEY_PARTS_MAX == 8, "the sentence has that number");
    if (count_names(options->key_column) > JSON_KEY_PARTS_MAX)
        return "--key-column takes up to 8 names";
    if (csv.names.whole && csv.names.value) return "give --whole-rows or --value-column, not both";
    *ret_reading = (struct row_reader_options){.csv = csv, .from_line = options->from_line};
    /* An encoding that is configured for `ledger import` must not alter files of UTF-8. */
    if (options->has_encoding_flag && options->encoding[0])
        ret_reading->encoding = options->encoding;
    if (ret_reading->encoding && !encoding_is_known(ret_reading->encoding))
        return "--encoding must be a name that `iconv -l` lists, such as windows-1252";
    if (is(options->format, "etcd"))
        ret_reading->format = ROW_FORMAT_ETCD;
    else if (!is_auto)
        ret_reading->format = is_table ? ROW_FORMAT_TABLE : ROW_FORMAT_JSON;
    else if (is_table || has_names || csv.no_header || csv.delimiter)
        ret_reading->format = ROW_FORMAT_LIKELY_TABLE;
    return NULL;
}
