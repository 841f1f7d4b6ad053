/* `flotilla ledger transfers`: all transfers of a period, oldest first. The service lists them
 * account by account, so the output passes through a sorter, in these records:
 *
 *   version (8 bytes, big-endian) | id | 0 | part (1 byte) | content
 *
 * The content is the cells of one leg's row, each after its length, or a piece of a JSON line. */
#include "base/codec.h"
#include "base/numbers.h"
#include "cmd/ledger/group.h"
#include "cmd/ledger/import/sorter.h"
#include "cmd/ledger/listing.h"
#include "cmd/ledger/print.h"
#include "cmd/ledger/scales.h"
#include "layers/ledger/rows/json.h"

#define PIECE_BYTES_MAX (IMPORT_SORTER_RECORD_BYTES_MAX / 2)
#define SORT_MEMORY_BYTES (32U << 20)
#define RECORDS_PER_FLUSH 256U

struct period_options {
    struct kv_options kv;
    char *after, *until;
    bool with_pending, csv, allow_inexact;
};

#define OPTION(...) OPTION_OF(struct period_options, __VA_ARGS__)

static const struct config_option period_options[] = {
    OPTION("after", CONFIG_TEXT, after, "", "", 0, 0,
           "only transfers after this version, time (2026-12-01 00:00) or age (-30d)"),
    OPTION("until", CONFIG_TEXT, until, "", "", 0, 0,
           "only transfers up to this version, time or age"),
    OPTION("with-pending", CONFIG_BOOL, with_pending, "false", "", 0, 0,
           "also pending transfers and the adjustments of their amounts"),
    LEDGER_INEXACT_OPTION(struct period_options),
    LEDGER_CSV_OPTION(struct period_options),
    LEDGER_OPTIONS(struct period_options),
};

static const struct config_table period_table = {
    .command = "ledger transfers",
    .synopsis = "Lists the transfers of a period, oldest first, with a row for each leg. Declines "
                "are left out. It reads all transfers before it prints, and sorts more than 32 MiB "
                "in a file under TMPDIR. With --json, each transfer is one object, and a last "
                "object has the period's end. Exit codes: 0 exact, 1 a warning says why not, 2 "
                "usage error, 3 timed out, 5 permission denied.",
    .examples = "  flotilla ledger transfers shop --after -1h\n"
                "  flotilla ledger transfers shop --after '2026-11-01 00:00' \\\n"
                "      --until '2026-12-01 00:00' --csv >november.csv\n",
    TABLE_OPTIONS(period_options),
    LEDGER_OPERANDS(struct period_options, "", 1, 1),
};

static const struct table_column columns[] = {{"time", TABLE_TEXT},     {"transfer", TABLE_TEXT},
                                              {"kind", TABLE_TEXT},     {"of", TABLE_TEXT},
                                              {"account", TABLE_TEXT},  {"amount", TABLE_NUMBER},
                                              {"currency", TABLE_TEXT}, {"forced", TABLE_TEXT},
                                              {"data", TABLE_TEXT},     {0}};

struct period {
    struct ledger_session *session;
    struct ledger_request request;
    struct ledger_listing listing;
    struct ledger_scales *scales; /* NULL with --json */
    struct import_sorter *sorter;
    struct buf record, error;
    uint64_t count; /* of transfers */
};

static int complain_of_sorter(struct period *period) {
    common_complain(period->session->command, &period->error);
    return CMD_FAILED;
}

/* ---- into the sorter ---- */

static void begin_record(struct buf *out, const struct ledger_record *transfer, size_t part) {
    ASSERT_CMP(part, <=, UINT8_MAX);
    buf_clear(out);
    encode_u64_be(out, transfer->version);
    buf_append(out, transfer->id);
    encode_u8(out, 0);
    encode_u8(out, (uint8_t)part);
}

static enum status keep_record(struct period *period) {
    return import_sorter_add(period->sorter, slice_from_buf(&period->record), &period->error);
}

static enum status keep_json(struct period *period, const struct ledger_history *history) {
    enum status status = STATUS_OK;
    struct buf line = {0};
    cJSON *object = json_object();
    ledger_json_transfer(object, LEDGER_JSON_SHELL, history);
    json_print_take(&line, object);
    buf_append_byte(&line, '\n');
    for (size_t at = 0; status == STATUS_OK && at < line.len; at += PIECE_BYTES_MAX) {
        begin_record(&period->record, &history->record, at / PIECE_BYTES_MAX);
        buf_append(&period->record,
                   slice_make(line.data + at, min_u64(line.len - at, PIECE_BYTES_MAX)));
        status = keep_record(period);
    }
    buf_done(&line);
    return status;
}

static enum status keep_rows(struct period *period, const struct ledger_record *transfer) {
    enum status status = STATUS_OK;
    struct buf *out = &period->record;
    struct buf amount = {0};
    for (uint32_t i = 0; status == STATUS_OK && i < transfer->leg_count; i++) {
        const struct ledger_leg *leg = &transfer->legs[i];
        buf_clear(&amount);
        ledger_scales_append(period->scales, leg, &amount);
        begin_record(out, transfer, i);
        encode_bytes(out, slice_from_text(ledger_kind_name(transfer->kind)));
        encode_bytes(out, transfer->of);
        encode_bytes(out, leg->account);
        encode_bytes(out, slice_from_buf(&amount));
        encode_bytes(out, leg->currency);
        encode_bytes(out, slice_from_text(transfer->forced ? "yes" : ""));
        encode_bytes(out, transfer->data);
        status = keep_record(period);
    }
    buf_done(&amount);
    return status;
}

static int take_page(struct period *period, const struct ledger_reply *page) {
    if (page->result != LEDGER_DONE) return ledger_complain(period->session, page);
    const int exit_code = period->scales ? ledger_scales_learn(period->scales, page) : CMD_OK;
    if (exit_code != CMD_OK) return exit_code;
    for (uint32_t i = 0; i < page->transfer_count; i++) {
        const struct ledger_history *history = &page->transfers[i];
        const enum status status =
            period->scales ? keep_rows(period, &history->record) : keep_json(period, history);
        if (status != STATUS_OK) return complain_of_sorter(period);
    }
    period->count += page->transfer_count;
    period->listing.moment.at = page->at;
    period->listing.moment.exact &= page->exact;
    period->request.cursor = page->cursor;
    return CMD_OK;
}

/* ---- out of the sorter ---- */

static void print_record(struct ledger_listing *listing, struct slice record) {
    struct decoder in = decoder_make(record);
    const uint64_t version = decode_u64_be(&in);
    const struct slice id = decode_fixed(&in, strnlen((const char *)in.at, decoder_left(&in)));
    (void)decode_fixed(&in, 2); /* the zero and the part only sort */
    if (listing->form == LEDGER_LISTING_JSON) {
        buf_append(&listing->out, decode_fixed(&in, decoder_left(&in)));
        return;
    }
    ledger_listing_add_time(listing, version);
    ledger_listing_add_id(listing, id);
    ledger_listing_add(listing, decode_bytes(&in));    /* kind */
    ledger_listing_add_id(listing, decode_bytes(&in)); /* of */
    ledger_listing_add_id(listing, decode_bytes(&in)); /* account */
    ledger_listing_add(listing, decode_bytes(&in));    /* amount */
    ledger_listing_add(listing, decode_bytes(&in));    /* currency */
    ledger_listing_add(listing, decode_bytes(&in));    /* forced */
    ledger_listing_add_data(listing, decode_bytes(&in));
    ASSERT(decoder_finished(&in));
}

static int print_sorted(struct period *period) {
    struct ledger_listing *listing = &period->listing;
    enum status status = import_sorter_rewind(period->sorter, &period->error);
    for (uint64_t count = 1; status == STATUS_OK; count++) {
        struct slice record = SLICE_EMPTY;
        status = import_sorter_next(period->sorter, &period->error, &record);
        if (status == STATUS_OK) print_record(listing, record);
        if (count % RECORDS_PER_FLUSH == 0 && !ledger_listing_flush(listing)) return CMD_FAILED;
    }
    if (status != STATUS_NOT_FOUND) return complain_of_sorter(period);
    if (listing->form != LEDGER_LISTING_JSON) return CMD_OK;
    cJSON *summary = ledger_listing_summary(listing);
    json_add_u64(summary, "count", period->count);
    ledger_listing_add_json_take(listing, summary);
    return CMD_OK;
}

/* ---- the command ---- */

/* A mistyped name must not pass for a quiet day. */
static int check_ledger_exists(struct ledger_session *session) {
    const struct ledger_request request = {.op = LEDGER_LIST_ACCOUNTS, .limit = 1};
    const struct ledger_reply *page = ledger_ask(session, request);
    if (page->result != LEDGER_DONE) return ledger_complain(session, page);
    if (page->account_count > 0 || page->cursor.len > 0) return CMD_OK;
    ledger_warn_of_no_account(session, SLICE_EMPTY);
    return CMD_FAILED;
}

static int list_transfers(struct period *period, bool allows_inexact) {
    const struct ledger_moment *moment = &period->listing.moment;
    int exit_code = CMD_OK;
    do {
        exit_code = take_page(period, ledger_ask(period->session, period->request));
    } while (exit_code == CMD_OK && period->request.cursor.len > 0);
    if (exit_code == CMD_OK && period->count == 0) exit_code = check_ledger_exists(period->session);
    if (exit_code == CMD_OK && !moment->exact && !allows_inexact) {
        ledger_warn_report_not_exact(period->session, period->request.until, moment->at);
        exit_code = ledger_withhold_inexact(period->session);
    }
    if (exit_code == CMD_OK) exit_code = print_sorted(period);
    ledger_listing_end(&period->listing, exit_code == CMD_OK);
    if (exit_code != CMD_OK || moment->exact) return exit_code;
    ledger_warn_report_not_exact(period->session, period->request.until, moment->at);
    return CMD_FAILED;
}

static int print_period(struct ledger_session *session, void *target) {
    const struct period_options *options = target;
    struct period period = {.session = session,
                            .request = {.op = LEDGER_LIST_TRANSFERS,
                                        .with_pending = options->with_pending,
                                        .limit = LEDGER_PAGE_MAX}};
    if (strcmp(options->after, "now") == 0) {
        common_complain_text(session->command, "--after must lie in the past, such as -1h");
        return CMD_USAGE;
    }
    if (!ledger_parse_moment(session, "--after", options->after, &period.request.after) ||
        !ledger_parse_moment(session, "--until", options->until, &period.request.until))
        return CMD_USAGE;
    period.listing = ledger_listing_make_report(session, columns, options->csv);
    period.sorter = import_sorter_new(SORT_MEMORY_BYTES);
    if (period.listing.form != LEDGER_LISTING_JSON) period.scales = ledger_scales_new(session);
    const int exit_code = list_transfers(&period, options->allow_inexact);
    ledger_scales_free(period.scales);
    import_sorter_free(period.sorter);
    buf_done(&period.record);
    buf_done(&period.error);
    return exit_code;
}

static int run_command(const struct command_args *args) {
    struct period_options options = {0};
    return ledger_main(args, &options, &options.kv, print_period);
}

const struct command command_ledger_transfers = {.name = "transfers",
                                                 .help = "list the transfers of a period",
                                                 .run = run_command,
                                                 .table = &period_table};
