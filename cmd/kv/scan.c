/* `flotilla scan`: keys and values of an interval, a page at a time. */
#include <inttypes.h>
#include <stdio.h>

#include "clients/c/retry.h"
#include "cmd/commands.h"
#include "cmd/kv/span.h"

struct scan_options {
    struct kv_options kv;
    struct span_options span;
    char *after_key;
    uint64_t limit;
    bool reverse, keys_only, count_only, per_range;
};

#define OPTION(...) OPTION_OF(struct scan_options, __VA_ARGS__)

static const struct config_option scan_option_table[] = {
    SPAN_OPTIONS(struct scan_options),
    OPTION("after-key", CONFIG_TEXT, after_key, "", "", 0, 0,
           "continue after this key, the last one of an earlier scan"),
    OPTION("limit", CONFIG_U64, limit, "0", "rows", 0, UINT64_MAX,
           "print at most this many keys, so that START needs no END; 0: no limit"),
    OPTION("reverse", CONFIG_BOOL, reverse, "false", "", 0, 0, "scan in descending order"),
    OPTION("keys-only", CONFIG_BOOL, keys_only, "false", "", 0, 0, "leave out the values"),
    OPTION("count-only", CONFIG_BOOL, count_only, "false", "", 0, 0,
           "print only the number of keys"),
    OPTION("per-range", CONFIG_BOOL, per_range, "false", "", 0, 0,
           "read each range and page at its own point in time; needs neither placement nor "
           "old versions"),
    KV_FOLLOWER(struct scan_options),
    KV_STALE(struct scan_options),
    KV_AT(struct scan_options),
    KV_OPTIONS(struct scan_options),
};

static const struct config_table scan_table = {
    .command = "scan",
    .synopsis = "Prints keys and values in key order, from START up to but not including END, or "
                "all of them. Each line is a key, a tab and a value; control characters, "
                "backslashes and binary data are printed as \\xHH. The result is one consistent "
                "snapshot, unless --per-range, --follower or --stale is given. Exit codes: 0 "
                "complete, 2 usage "
                "error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla scan --prefix issuer/MUNI-77/\n"
                "  flotilla scan --tuple --prefix '(\"issuer\", \"MUNI-77\")'\n"
                "  flotilla scan a b --limit 10 --reverse\n"
                "  flotilla scan --keys-only --json\n"
                "  flotilla scan --prefix issuer/ --count-only\n",
    TABLE_OPTIONS(scan_option_table),
    SPAN_OPERANDS(struct scan_options),
};

struct scan {
    struct kv_session *session;
    const struct scan_options *options;
    struct span span;
    struct buf after_key;
    uint64_t rows;
    bool more;
    bool cut_off; /* nobody takes the rows */
    uint64_t at;  /* as of when; 0: no matter */
};

static void append_row(const struct scan *scan, const struct range_row *row, struct buf *out) {
    bool hex = scan->options->kv.hex;
    if (scan->options->kv.json) {
        cJSON *object = json_object();
        json_add_bytes(object, "key", row->key, hex);
        if (!scan->options->keys_only) json_add_bytes(object, "value", row->value, hex);
        json_add_u64(object, "version", row->version);
        kv_add_deadline_json(object, row->meta.deadline_ms);
        json_print_take(out, object);
    } else {
        kv_append_key(out, row->key, kv_key_form(&scan->options->kv));
        if (!scan->options->keys_only) {
            buf_append_byte(out, '\t');
            kv_append_word(out, row->value, hex);
        }
    }
    buf_append_byte(out, '\n');
}

static bool page_done(void *ctx, const struct router_reply *reply) {
    struct scan *scan = ctx;
    struct buf out = {0};
    for (uint32_t i = 0; i < reply->row_count && !scan->options->count_only; i++)
        append_row(scan, &reply->rows[i], &out);
    scan->cut_off = !kv_print_take(scan->session, &out);
    scan->rows += reply->row_count;
    scan->more = reply->more;
    return !scan->cut_off;
}

static void print_count(const struct scan *scan) {
    if (scan->options->kv.json) {
        cJSON *object = json_object();
        json_add_u64(object, "count", scan->rows);
        kv_print_json_take(scan->session, object);
        return;
    }
    struct buf out = {0};
    buf_printf(&out, "%" PRIu64 "\n", scan->rows);
    (void)kv_print_take(scan->session, &out); /* kv_main tells */
}

static int read_pages(struct scan *scan) {
    struct router_request request = {
        .op = ROUTER_SCAN,
        .at = scan->at,
        .per_range = scan->options->per_range,
        .start = slice_from_buf(&scan->span.start),
        .end = slice_from_buf(&scan->span.end),
        .reverse = scan->options->reverse,
        .keys_only = scan->options->keys_only || scan->options->count_only,
    };
    struct buf resumed = {0};
    int exit_code = CMD_OK;
    if (library_scan_after(&request, slice_from_buf(&scan->after_key), &resumed))
        exit_code = kv_scan(scan->session, &request, scan->options->limit, page_done, scan);
    buf_done(&resumed);
    if (exit_code == CMD_OK && scan->options->count_only) print_count(scan);
    if (exit_code == CMD_OK && scan->more && !scan->cut_off)
        fprintf(stderr, "%" PRIu64 " rows; there are more\n", scan->rows);
    return exit_code;
}

/* A scan prints other bytes than text as escapes, which would name another key here. */
static bool take_after_key(struct scan *scan) {
    const char *text = scan->options->after_key;
    const struct key_form form = kv_key_form(&scan->options->kv);
    if (form.tuple || form.escaped || !strchr(text, '\\'))
        return kv_bytes(scan->session, "--after-key", text, &scan->after_key);
    common_complain_text(
        "scan", "--after-key has a backslash: add --escaped, or run both scans with --hex");
    return false;
}

/* A scan for the next few keys from START needs no END, since it shows which keys it has found. A
 * count shows none, and a reverse scan would begin at the last key of all. */
static struct span_options span_options_of(const struct scan_options *options) {
    struct span_options span = options->span;
    if (options->limit > 0 && !options->count_only && !options->reverse) span.to_last_key = true;
    return span;
}

static int run(struct kv_session *session, void *target) {
    struct scan scan = {.session = session, .options = target};
    const struct span_options span = span_options_of(scan.options);
    bool sound = span_choose(session, "scan", &span, &scan.span) && take_after_key(&scan) &&
                 kv_parse_at(session, &scan.at);
    int exit_code = sound ? read_pages(&scan) : CMD_USAGE;
    span_done(&scan.span);
    buf_done(&scan.after_key);
    return exit_code;
}

static int cmd_scan(const struct command_args *args) {
    struct scan_options options = {0};
    return kv_main(args, &options, &options.kv, run);
}

const struct command command_scan = {
    .name = "scan", .help = "list keys and values in order", .run = cmd_scan, .table = &scan_table};
