#include "layers/ledger/files/reader.h"

#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

#include "base/config/config_text.h"
#include "layers/ledger/files/date.h"
#include "layers/ledger/files/number.h"
#include "layers/ledger/files/scan.h"

#define LINE_BYTES_MAX (1U << 20)

/* Appends the sentence, and is false. */
#define REJECT(error, ...) (buf_printf(error, __VA_ARGS__), false)

/* ---- lines ---- */

enum status import_reader_rewind(struct import_reader *reader, struct buf *error) {
    const int fd = reader->lines.fd;
    line_reader_done(&reader->lines);
    reader->lines = (struct line_reader){.fd = fd,
                                         .line_bytes_max = LINE_BYTES_MAX,
                                         .cr_ends_line = true,
                                         .checks_utf8 = true,
                                         .encoding = reader->options.encoding};
    reader->next_leg = NULL;
    reader->record.in_quotes = false;
    if (lseek(fd, 0, SEEK_SET) == 0) return STATUS_OK;
    buf_printf(error, "it cannot be read again: %s", strerror(errno));
    return STATUS_IO;
}

static enum status next_line(struct import_reader *reader, struct buf *error,
                             struct slice *ret_line) {
    struct buf wrong = {0};
    enum status status;
    do
        status = line_reader_next(&reader->lines, &wrong, ret_line);
    while (status == STATUS_BUSY);
    if (wrong.len > 0)
        buf_printf(error, "line %" PRIu64 ": %s", reader->lines.number + 1, buf_text(&wrong));
    buf_done(&wrong);
    return status;
}

static enum status next_filled_line(struct import_reader *reader, struct buf *error,
                                    struct slice *ret_line) {
    enum status status;
    do
        status = next_line(reader, error, ret_line);
    while (status == STATUS_OK && config_text_trim(*ret_line).len == 0);
    return status;
}

static bool is_skipped(const struct import_reader *reader, uint64_t line) {
    for (size_t i = 0; i < reader->options.skipped_count; i++)
        if (reader->options.skipped_lines[i] == line) return true;
    return false;
}

static struct slice field_at(const struct import_reader *reader, size_t index) {
    return config_text_trim(csv_record_field(&reader->record, index));
}

struct slice import_reader_field(const struct import_reader *reader, size_t index) {
    if (!reader->is_json) return field_at(reader, index);
    return import_json_line_text(&reader->json, reader->leg,
                                 (const char *)reader->header[index].data);
}

struct slice import_reader_name(const struct import_reader *reader, enum import_role role) {
    return import_columns_have(&reader->columns, role) ? reader->header[reader->columns.at[role]]
                                                       : SLICE_EMPTY;
}

/* ---- selecting rows ---- */

static void find_topics(struct import_reader *reader) {
    const char *const *given = reader->options.names.given;
    const bool has_no_fees = given[IMPORT_FEE] && strcmp(given[IMPORT_FEE], "none") == 0;
    const bool has_currencies = import_columns_have(&reader->columns, IMPORT_CURRENCY) ||
                                (given[IMPORT_CURRENCY] && given[IMPORT_CURRENCY][0]);
    for (size_t i = 0; i < reader->header_count; i++) {
        const enum import_topic topic = import_words_topic(reader->header[i]);
        bool is_decided = (topic == IMPORT_ABOUT_FEE && has_no_fees) ||
                          (topic == IMPORT_ABOUT_CURRENCY && has_currencies);
        /* A status still counts if it is kept as data. */
        for (enum import_role role = 0; role < IMPORT_ROLES; role++)
            is_decided |= reader->columns.at[role] == i &&
                          (role != IMPORT_DATA || topic == IMPORT_ABOUT_ANYTHING);
        reader->topics[i] = is_decided ? IMPORT_ABOUT_NO_MONEY : topic;
    }
}

static bool find_selected(struct import_reader *reader, struct buf *error) {
    reader->selected = ARENA_NEW_ARRAY(&reader->arena, size_t, reader->options.selector_count + 1);
    for (size_t i = 0; i < reader->options.selector_count; i++) {
        const struct import_selector *selector = &reader->options.selectors[i];
        size_t found = 0;
        for (size_t at = 0; at < reader->header_count; at++) {
            if (!import_name_is(reader->header[at], selector->column)) continue;
            found++;
            reader->selected[i] = at;
            /* Rows that count may still have another sign or currency. */
            const enum import_topic topic = reader->topics[at];
            if (selector->kind == IMPORT_IGNORE ||
                (selector->kind == IMPORT_ONLY && topic != IMPORT_ABOUT_TYPE &&
                 topic != IMPORT_ABOUT_CURRENCY))
                reader->topics[at] = IMPORT_ABOUT_NO_MONEY;
        }
        if (found == 0 || (found > 1 && selector->kind != IMPORT_IGNORE))
            return REJECT(
                error,
                "%s column is called '%.*s'; correct the flag, or name all columns with --columns",
                found == 0 ? "no" : "more than one", (int)selector->column.len,
                (const char *)selector->column.data);
    }
    return true;
}

bool import_is_same_value(struct slice value, struct slice given) {
    given = config_text_trim(given);
    return value.len == given.len &&
           (value.len == 0 ||
            strncasecmp((const char *)value.data, (const char *)given.data, value.len) == 0);
}

bool import_reader_selects(const struct import_reader *reader, enum import_selector_kind kind,
                           size_t index) {
    const struct slice value = import_reader_field(reader, index);
    for (size_t i = 0; i < reader->options.selector_count; i++) {
        if (reader->selected[i] != index || reader->options.selectors[i].kind != kind) continue;
        struct slice list = slice_from_text(reader->options.selectors[i].values);
        if (import_is_same_value(value, list)) return true;
        while (list.len > 0)
            if (import_is_same_value(value, slice_next_item(&list))) return true;
    }
    return false;
}

static void select_row(const struct import_reader *reader, struct import_row *row) {
    for (size_t i = 0; i < reader->options.selector_count && row->kind == IMPORT_ROW; i++) {
        const enum import_selector_kind kind = reader->options.selectors[i].kind;
        if (import_reader_selects(reader, kind, reader->selected[i]) ? kind != IMPORT_EXCEPT
                                                                     : kind != IMPORT_ONLY)
            continue;
        row->kind = IMPORT_UNSELECTED;
        row->fields[IMPORT_DATA] = import_reader_field(reader, reader->selected[i]);
    }
}

/* ---- the header ---- */

static void add_name(struct import_reader *reader, struct slice name) {
    if (reader->header_count < IMPORT_COLUMNS_MAX)
        reader->header[reader->header_count++] =
            slice_make(arena_copy_text(&reader->arena, name), name.len);
}

static bool find_columns(struct import_reader *reader, struct buf *error) {
    return import_columns_find(&reader->options.names, reader->header, reader->header_count, error,
                               &reader->columns);
}

/* The line that comes closest to a header, and what it lacks. */
struct candidate {
    struct import_reader *reader;
    size_t known;
    struct buf error;
};

/* The line that was tried as a header is none. */
static void note_title(struct import_reader *reader) {
    if (reader->header_count == 0) return;
    struct slice label = reader->header[0];
    const uint8_t *colon = memchr(label.data, ':', label.len);
    if (colon) label.len = (size_t)(colon - label.data);
    if (import_role_of(&(struct import_names){0}, label) != IMPORT_CURRENCY &&
        import_words_topic(label) != IMPORT_ABOUT_CURRENCY)
        return;
    for (size_t i = 0; i < reader->header_count && reader->title_currency.len == 0; i++)
        buf_assign(&reader->title_currency, import_words_currency(reader->header[i]));
}

/* With --columns, any record that has their number of fields shows the delimiter. */
static bool is_header(void *ctx, const struct csv_record *record) {
    struct candidate *best = ctx;
    struct import_reader *reader = best->reader;
    if (record->count > IMPORT_COLUMNS_MAX) return false;
    if (reader->options.columns) return record->count == reader->header_count;
    struct buf lack = {0};
    arena_reset(&reader->arena);
    reader->header_count = 0;
    for (size_t i = 0; i < record->count; i++)
        add_name(reader, config_text_trim(csv_record_field(record, i)));
    const size_t known =
        import_columns_count_known(&reader->options.names, reader->header, reader->header_count);
    const bool is_complete = find_columns(reader, &lack);
    if (!is_complete) note_title(reader);
    if (!is_complete && known > best->known && record->count > 1) {
        best->known = known;
        buf_clear(&best->error);
        buf_printf(&best->error, "line %" PRIu64 " seems to be the header, but %s",
                   reader->lines.number, buf_text(&lack));
    }
    buf_done(&lack);
    return is_complete;
}

static enum status find_table(struct import_reader *reader, struct slice line, struct buf *error) {
    const char *columns = reader->options.columns;
    struct candidate best = {.reader = reader};
    struct csv_header_search search = {.delimiter = reader->options.delimiter,
                                       .candidates = CSV_DELIMITERS,
                                       .quoting = reader->options.quoting,
                                       .is_header = is_header,
                                       .ctx = &best};
    enum status status = STATUS_OK;
    for (struct slice rest = columns ? slice_from_text(columns) : SLICE_EMPTY; rest.len > 0;)
        add_name(reader, slice_next_item(&rest));
    if (columns && !find_columns(reader, error)) return STATUS_INVALID;
    struct csv_record *record = &reader->record;
    while (status == STATUS_OK && !csv_header_search_take(&search, line, record))
        status = csv_header_search_is_over(&search) ? STATUS_NOT_FOUND
                                                    : next_filled_line(reader, error, &line);
    record->quoting = csv_settle_quoting(reader->options.quoting, record->delimiter,
                                         !columns && record->had_quotes);
    if (status == STATUS_OK && !columns) {
        reader->header_line = reader->lines.number;
        reader->title_lines = search.taken_lines - 1;
    } else if (status == STATUS_NOT_FOUND && columns) {
        buf_printf(error,
                   "no line has %zu fields; correct --columns, whose last column needs a "
                   "name, such as 'other', or give --delimiter",
                   reader->header_count);
    } else if (status == STATUS_NOT_FOUND) {
        buf_printf(error, "%s",
                   best.known > 0
                       ? buf_text(&best.error)
                       : "no header names a date and an amount; give --date-column and "
                         "--amount-column, or if there is no header, name all columns in "
                         "their order, as in --columns date,from,to,amount");
    }
    buf_done(&best.error);
    return status == STATUS_NOT_FOUND ? STATUS_INVALID : status;
}

/* Feeds of 0.5.0 had no `id` and no `time`. Commands that were written for those would now find two
 * ids, and a time to add to their date. So these two are columns only if a flag names them. */
static bool is_column(const struct import_reader *reader, const cJSON *member) {
    if (!import_json_line_repeats(&reader->json, member)) return true;
    const struct import_names *names = &reader->options.names;
    const enum import_role role = import_role_of(names, slice_from_text(member->string));
    return role != IMPORT_ROLES && names->given[role] && names->given[role][0];
}

/* False: there are too many. */
static bool add_members(struct import_reader *reader, const cJSON *object) {
    for (const cJSON *member = object->child; member; member = member->next) {
        const struct slice name = slice_from_text(member->string);
        size_t at = 0;
        while (at < reader->header_count && !slice_equal(reader->header[at], name))
            at++;
        if (at == IMPORT_COLUMNS_MAX) return false;
        if (at == reader->header_count && is_column(reader, member)) add_name(reader, name);
    }
    return true;
}

/* The header of JSON lines has the members of all of them. */
static enum status find_members(struct import_reader *reader, struct slice line,
                                struct buf *error) {
    struct buf wrong = {0}; /* a pass tells of each */
    enum status status = STATUS_OK;
    bool fits = true;
    for (; status == STATUS_OK && fits; status = next_filled_line(reader, error, &line)) {
        buf_clear(&wrong);
        if (!import_json_line_parse(&reader->json, line, &wrong)) continue;
        const cJSON *legs = reader->json.legs;
        reader->has_json_legs |= legs != NULL;
        fits = add_members(reader, reader->json.object);
        for (const cJSON *leg = legs ? legs->child : NULL; leg && fits; leg = leg->next)
            fits = add_members(reader, leg);
    }
    if (!fits)
        buf_printf(error, "its objects have more than %u different members; choose some with `jq`",
                   IMPORT_COLUMNS_MAX);
    else if (status == STATUS_NOT_FOUND && reader->header_count == 0 && wrong.len > 0)
        buf_append(error, slice_from_buf(&wrong));
    else if (status == STATUS_NOT_FOUND && find_columns(reader, error))
        status = STATUS_OK;
    buf_done(&wrong);
    return !fits || status == STATUS_NOT_FOUND ? STATUS_INVALID : status;
}

static bool begins_json(struct slice line) {
    scan_blanks(&line);
    const bool opens_array = scan_word(&line, "[");
    scan_blanks(&line);
    return scan_word(&line, "{") || (opens_array && line.len == 0);
}

enum status import_reader_open(struct import_reader *reader, int fd,
                               const struct import_reader_options *options, struct buf *error) {
    struct slice line;
    *reader = (struct import_reader){.options = *options, .lines.fd = fd, .record.padded = true};
    arena_init(&reader->arena, 0);
    enum status status = import_reader_rewind(reader, error);
    if (status == STATUS_OK) status = next_filled_line(reader, error, &line);
    if (status != STATUS_OK) return status;
    reader->is_json = begins_json(line);
    status = reader->is_json ? find_members(reader, line, error) : find_table(reader, line, error);
    if (status != STATUS_OK) return status;
    find_topics(reader);
    return find_selected(reader, error) ? STATUS_OK : STATUS_INVALID;
}

void import_reader_done(struct import_reader *reader) {
    arena_done(&reader->arena);
    line_reader_done(&reader->lines);
    csv_record_done(&reader->record);
    import_json_line_done(&reader->json);
    buf_done(&reader->date);
    buf_done(&reader->data);
    buf_done(&reader->title_currency);
}

/* ---- rows of CSV ---- */

static void join_date_and_time(struct import_reader *reader, struct import_row *row) {
    struct slice *date = &row->fields[IMPORT_DATE];
    const struct slice time = row->fields[IMPORT_TIME];
    if (date->len == 0) {
        *date = time;
    } else if (time.len > 0) {
        buf_assign(&reader->date, *date);
        buf_append_byte(&reader->date, ' ');
        buf_append(&reader->date, time);
        *date = slice_from_buf(&reader->date);
    }
}

static struct slice first_filled_field(const struct import_reader *reader) {
    for (size_t i = 0; i < reader->record.count; i++)
        if (field_at(reader, i).len > 0) return field_at(reader, i);
    return SLICE_EMPTY;
}

static bool begins_total(struct slice field) {
    size_t len = 0;
    while (len < field.len && scan_is_letter(field.data[len]))
        len++;
    return (len == field.len || field.data[len] == ' ' || field.data[len] == ':') &&
           scan_is_among(slice_make(field.data, len),
                         "total,totals,subtotal,grand,sum,balance,opening,closing,summe,gesamt,"
                         "saldo,anfangssaldo,endsaldo,kontostand,solde");
}

static bool has_amount(const struct import_row *row) {
    struct import_number number;
    return import_number_parse(row->fields[IMPORT_AMOUNT], &number) ||
           import_number_parse(row->fields[IMPORT_DEBIT], &number) ||
           import_number_parse(row->fields[IMPORT_CREDIT], &number);
}

static bool is_remark(const struct import_reader *reader, const struct import_row *row) {
    const struct slice date = row->fields[IMPORT_DATE], text = slice_from_buf(&reader->record.text);
    bool has_digit = false;
    if (scan_at_digit(date) || import_date_formats(date, IMPORT_ANY_ORDER) != 0) return false;
    for (size_t i = 0; i < text.len; i++)
        has_digit |= scan_is_digit(text.data[i]);
    const bool is_outside = row->line > reader->last_row_line ||
                            (reader->header_line == 0 && row->line < reader->first_row_line);
    return !has_digit || begins_total(first_filled_field(reader)) ||
           (is_outside && !has_amount(row));
}

/* A delimiter in an amount or a text would shift the fields behind it. */
static bool check_width(struct import_reader *reader, struct buf *error) {
    const size_t count = reader->record.count;
    size_t named = reader->header_count;
    while (named > 0 && reader->header[named - 1].len == 0)
        named--;
    bool fits = count >= named;
    for (size_t i = named; i < count && fits; i++)
        fits = field_at(reader, i).len == 0;
    if (fits && reader->first_row_fields == 0) reader->first_row_fields = count;
    const size_t expected = fits ? reader->first_row_fields : named;
    return count == expected ||
           REJECT(error, "it has %zu field%s instead of %zu; %s", count, count == 1 ? "" : "s",
                  expected,
                  count > expected ? "put text that holds the delimiter in quotes"
                                   : "an empty field needs its delimiter too");
}

/* The header of a joined file may have the columns in another order. */
static bool check_remark(const struct import_reader *reader, struct buf *error) {
    size_t moved = 0;
    for (size_t i = 0; i < reader->record.count && reader->header_line > 0; i++) {
        const enum import_role role = import_role_of(&reader->options.names, field_at(reader, i));
        moved += role != IMPORT_ROLES && import_columns_have(&reader->columns, role) &&
                 reader->columns.at[role] != i;
    }
    return moved < 2 || REJECT(error, "it is a header with the columns in another order; import "
                                      "what follows as a file of its own");
}

static void take_record(struct import_reader *reader, struct import_row *row, struct buf *error) {
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        row->fields[role] = field_at(reader, reader->columns.at[role]);
    join_date_and_time(reader, row);
    const bool is_wanted = !is_skipped(reader, row->line);
    if (!is_wanted || is_remark(reader, row)) {
        row->kind = !is_wanted || check_remark(reader, error) ? IMPORT_REMARK : IMPORT_WRONG_ROW;
        row->fields[IMPORT_DATA] = first_filled_field(reader);
        return;
    }
    if (reader->first_row_line == 0) reader->first_row_line = row->line;
    if (row->line > reader->last_row_line) reader->last_row_line = row->line;
    row->kind = check_width(reader, error) ? IMPORT_ROW : IMPORT_WRONG_ROW;
}

static enum status next_csv_row(struct import_reader *reader, struct buf *error,
                                struct import_row *row) {
    struct csv_record *record = &reader->record;
    for (;;) {
        struct slice line;
        const enum status status = next_line(reader, error, &line);
        if (status == STATUS_NOT_FOUND && record->in_quotes) {
            record->in_quotes = false;
            buf_printf(error, "a quote opens here and is never closed; is the file cut off?");
            return STATUS_OK;
        }
        if (status != STATUS_OK) return status;
        if (reader->lines.number <= reader->header_line) continue;
        if (!record->in_quotes) row->line = reader->lines.number;
        line = record->in_quotes ? reader->lines.raw : line_without_mark(reader->lines.raw);
        const size_t error_len = error->len;
        const bool is_malformed = csv_record_feed(record, line, error) != STATUS_OK;
        /* A stray quote on a skipped line must not take the next rows along. */
        if ((is_malformed || record->in_quotes) && is_skipped(reader, row->line)) {
            record->in_quotes = false;
            error->len = error_len;
            row->kind = IMPORT_REMARK;
            row->fields[IMPORT_DATA] = config_text_trim(line);
            return STATUS_OK;
        }
        if (is_malformed) return STATUS_OK;
        if (record->in_quotes || first_filled_field(reader).len == 0) continue;
        take_record(reader, row, error);
        return STATUS_OK;
    }
}

/* ---- rows of JSON ---- */

static bool take_member(struct import_reader *reader, const cJSON *leg, enum import_role role,
                        struct import_row *row, struct buf *error) {
    const char *name = (const char *)reader->header[reader->columns.at[role]].data;
    const cJSON *member;
    if (!import_json_line_find(&reader->json, leg, name, error, &member)) return false;
    if (!member) return true;
    if (cJSON_IsString(member) || cJSON_IsRaw(member)) {
        row->fields[role] = config_text_trim(slice_from_text(member->valuestring));
        if (cJSON_IsRaw(member)) row->json_numbers |= 1U << role;
        return true;
    }
    if (role != IMPORT_DATA) return REJECT(error, "\"%s\" must be a string or a number", name);
    buf_clear(&reader->data);
    json_print_take(&reader->data, cJSON_Duplicate(member, true));
    row->fields[role] = slice_from_buf(&reader->data);
    return true;
}

static enum status next_json_row(struct import_reader *reader, struct buf *error,
                                 struct import_row *row) {
    const cJSON *leg = reader->next_leg;
    struct slice line = SLICE_EMPTY;
    const enum status status = leg ? STATUS_OK : next_filled_line(reader, error, &line);
    if (status != STATUS_OK) return status;
    row->line = reader->lines.number;
    if (is_skipped(reader, row->line)) {
        row->kind = IMPORT_REMARK;
        row->fields[IMPORT_DATA] = line;
        return STATUS_OK;
    }
    if (!leg && !import_json_line_parse(&reader->json, line, error)) return STATUS_OK;
    if (!leg && reader->json.legs) leg = reader->json.legs->child;
    reader->leg = leg;
    reader->next_leg = leg ? leg->next : NULL;
    for (enum import_role role = 0; role < IMPORT_ROLES; role++)
        if (import_columns_have(&reader->columns, role) &&
            !take_member(reader, leg, role, row, error))
            return STATUS_OK;
    join_date_and_time(reader, row);
    row->kind = IMPORT_ROW;
    return STATUS_OK;
}

enum status import_reader_next(struct import_reader *reader, struct buf *error,
                               struct import_row *ret_row) {
    *ret_row = (struct import_row){.kind = IMPORT_WRONG_ROW};
    const enum status status = reader->is_json ? next_json_row(reader, error, ret_row)
                                               : next_csv_row(reader, error, ret_row);
    if (status == STATUS_OK) select_row(reader, ret_row);
    return status;
}
