#include "cmd/ledger/listing.h"

#include <unistd.h>

#include "cmd/ledger/decimal.h"
#include "cmd/ledger/id_text.h"
#include "cmd/moment.h"
#include "layers/ledger/rows/json.h"

/* At a terminal, a longer list begins anew with its header. */
#define ALIGNED_ROWS_MAX 5000U

/* A spreadsheet may skip blanks and quotes before a formula. With its own ' among the marks, a
 * reader can always take one ' away. */
static bool looks_like_formula(struct slice text) {
    static const char *const marks[] = {"=",      "+",      "-",      "@",     "'",
                                        "\uff1d", "\uff0b", "\uff0d", "\uff20"};
    while (text.len > 0 && (text.data[0] <= ' ' || text.data[0] == '"'))
        text = slice_make(text.data + 1, text.len - 1);
    for (size_t i = 0; i < sizeof(marks) / sizeof(*marks); i++)
        if (slice_has_prefix(text, slice_from_text(marks[i]))) return true;
    return false;
}

/* Where the separator of lists is a semicolon, spreadsheets begin a cell there despite the quotes.
 */
static void append_csv_text(struct buf *out, struct slice text) {
    bool needs_quotes = false;
    for (size_t i = 0; i < text.len; i++)
        needs_quotes |= text.data[i] < ' ' || strchr(",;\"", text.data[i]);
    if (needs_quotes) buf_append_byte(out, '"');
    for (size_t i = 0; i < text.len; i++) {
        if ((i == 0 || text.data[i - 1] == ';' || text.data[i - 1] < ' ') &&
            looks_like_formula(slice_make(text.data + i, text.len - i)))
            buf_append_byte(out, '\'');
        if (text.data[i] == '"') buf_append_byte(out, '"');
        buf_append_byte(out, text.data[i]);
    }
    if (needs_quotes) buf_append_byte(out, '"');
}

struct ledger_listing ledger_listing_make(const struct ledger_session *session,
                                          const struct table_column *columns, bool csv) {
    struct ledger_listing listing = {
        .kv = session->kv, .columns = columns, .table.columns = columns, .moment.exact = true};
    if (!csv && session->options->json) {
        listing.form = LEDGER_LISTING_JSON;
    } else if (csv || !isatty(STDOUT_FILENO)) {
        listing.form = csv ? LEDGER_LISTING_CSV : LEDGER_LISTING_TABS;
        for (const struct table_column *column = columns; column->header; column++)
            ledger_listing_add_text(&listing, column->header);
        listing.row_count = 0;
    }
    return listing;
}

static char separator_of(const struct ledger_listing *listing) {
    return listing->form == LEDGER_LISTING_CSV ? ',' : '\t';
}

/* Adds two cells to the line that has just ended. */
static void extend_line(struct ledger_listing *listing, const char *as_of, const char *exact) {
    const char separator = separator_of(listing);
    listing->out.len--;
    buf_printf(&listing->out, "%c%s%c%s\n", separator, as_of, separator, exact);
}

struct ledger_listing ledger_listing_make_report(const struct ledger_session *session,
                                                 const struct table_column *columns, bool csv) {
    struct ledger_listing listing = ledger_listing_make(session, columns, csv);
    listing.has_moment_columns =
        listing.form == LEDGER_LISTING_CSV || listing.form == LEDGER_LISTING_TABS;
    if (listing.has_moment_columns) extend_line(&listing, "as_of", "exact");
    return listing;
}

static void add_cell(struct ledger_listing *listing, struct slice cell, bool is_id) {
    const struct table_column *column = &listing->columns[listing->column];
    const bool is_last = !column[1].header;
    ASSERT(listing->form != LEDGER_LISTING_JSON);
    listing->row_count += is_last;
    listing->column = is_last ? 0 : listing->column + 1;
    if (listing->form == LEDGER_LISTING_ALIGNED) {
        table_add(&listing->table, cell);
        listing->table_rows += is_last;
        return;
    }
    if (listing->form == LEDGER_LISTING_CSV && column->kind != TABLE_NUMBER)
        append_csv_text(&listing->out, cell);
    else if (is_id)
        ledger_append_id(&listing->out, cell);
    else
        kv_append_word(&listing->out, cell, false);
    buf_append_byte(&listing->out, is_last ? '\n' : separator_of(listing));
    if (is_last && listing->has_moment_columns)
        extend_line(listing, moment_format(listing->moment.at).text,
                    listing->moment.exact ? "yes" : "no");
}

void ledger_listing_add(struct ledger_listing *listing, struct slice cell) {
    add_cell(listing, cell, false);
}

void ledger_listing_add_id(struct ledger_listing *listing, struct slice id) {
    struct buf cell = {0};
    if (listing->form == LEDGER_LISTING_ALIGNED) {
        ledger_append_id_for_table(&cell, id);
        id = slice_from_buf(&cell);
    }
    add_cell(listing, id, true);
    buf_done(&cell);
}

/* CSV has no escapes, but must stay UTF-8, and may be shown at a terminal. */
static bool suits_csv(struct slice data) {
    for (size_t i = 0; i < data.len; i++)
        if (data.data[i] < ' ' && data.data[i] != '\n' && data.data[i] != '\t') return false;
    return json_is_text(data);
}

void ledger_listing_add_data(struct ledger_listing *listing, struct slice data) {
    struct buf escaped = {0};
    if (listing->form == LEDGER_LISTING_CSV && !suits_csv(data)) {
        json_append_escaped(&escaped, data);
        data = slice_from_buf(&escaped);
    }
    ledger_listing_add(listing, data);
    buf_done(&escaped);
}

void ledger_listing_add_text(struct ledger_listing *listing, const char *cell) {
    ledger_listing_add(listing, slice_from_text(cell));
}

void ledger_listing_add_amount(struct ledger_listing *listing, txn_amount amount,
                               uint8_t decimals) {
    struct buf text = {0};
    ledger_decimal_append(&text, amount, decimals);
    ledger_listing_add(listing, slice_from_buf(&text));
    buf_done(&text);
}

void ledger_listing_add_time(struct ledger_listing *listing, uint64_t version) {
    const struct utc_text time = moment_format(version);
    ledger_listing_add_text(listing, version > 0 ? time.text : "");
}

void ledger_listing_add_json_take(struct ledger_listing *listing, cJSON *object) {
    json_print_take(&listing->out, object);
    buf_append_byte(&listing->out, '\n');
    listing->row_count++;
}

cJSON *ledger_listing_summary(const struct ledger_listing *listing) {
    cJSON *object = json_object();
    ledger_json_amount(object, "at", listing->moment.at);
    json_add_text(object, "time", moment_format(listing->moment.at).text);
    json_add_bool(object, "exact", listing->moment.exact);
    return object;
}

static bool print_rows(struct ledger_listing *listing) {
    ASSERT_CMP(listing->column, ==, 0);
    if (listing->table_rows > 0) table_print_take(&listing->table, &listing->out);
    listing->table = (struct table){.columns = listing->columns};
    listing->table_rows = 0;
    return kv_print_take(listing->kv, &listing->out);
}

bool ledger_listing_flush(struct ledger_listing *listing) {
    const bool waits =
        listing->form == LEDGER_LISTING_ALIGNED && listing->table_rows < ALIGNED_ROWS_MAX;
    return waits || print_rows(listing);
}

void ledger_listing_end(struct ledger_listing *listing, bool is_complete) {
    if (!is_complete && listing->row_count == 0) buf_clear(&listing->out);
    if (!print_rows(listing) || !is_complete) return; /* kv_main tells */
    if (listing->form != LEDGER_LISTING_ALIGNED || listing->moment.at == 0) return;
    buf_printf(&listing->out, "As of %s, %s.\n", moment_format(listing->moment.at).text,
               listing->moment.exact ? "exact" : "not exact");
    (void)kv_print_take(listing->kv, &listing->out); /* likewise */
}
