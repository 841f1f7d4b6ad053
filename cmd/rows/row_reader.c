/* The functions that take a line return OK for a row, and NOT_FOUND for a line without one. */
#include "cmd/rows/row_reader.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/config/config_text.h"
#include "base/json.h"
#include "cmd/rows/etcd_row.h"

/* The layout of a table is judged by this much of the input, however slowly a pipe delivers it. A
 * batch of the import needs as much, so no write waits for that. */
#define START_BYTES 65536U
#define START_LINES 1000U

static struct line_reader lines_of(int fd) {
    return (struct line_reader){
        .fd = fd, .line_bytes_max = JSON_ROW_LINE_BYTES_MAX, .cr_ends_line = true};
}

void row_reader_init(struct row_reader *reader, int fd, const struct row_reader_options *options) {
    *reader = (struct row_reader){
        .next_line = 1, .options = *options, .lines = lines_of(fd), .table.options = options->csv};
    reader->lines.encoding = options->encoding;
}

static enum status refuse(struct buf *error, const char *sentence) {
    buf_printf(error, "%s", sentence);
    return STATUS_INVALID;
}

/* ---- the start of the input ---- */

static bool begins_object(struct slice line) {
    line = config_text_trim(line);
    if (!slice_has_prefix(line, SLICE_LITERAL("{"))) return false;
    const struct slice inside = config_text_trim(slice_make(line.data + 1, line.len - 1));
    return slice_has_prefix(inside, SLICE_LITERAL("\""));
}

/* Whether a header may still come, below what would then be a title. */
static bool awaits_header(const struct row_reader *reader) {
    const struct row_reader_options *options = &reader->options;
    struct slice rest = line_reader_ahead(&reader->lines);
    if (options->format == ROW_FORMAT_JSON || options->format == ROW_FORMAT_ETCD ||
        options->csv.no_header || rest.len >= START_BYTES || begins_object(rest) ||
        isatty(reader->lines.fd))
        return false;
    const struct slice first = line_without_mark(line_take_whole(&rest));
    if (!csv_declared_delimiter(first) && csv_table_recognizes(&options->csv, first)) return false;
    for (uint32_t count = 1; count < START_LINES; count++)
        if (line_take_whole(&rest).len == 0) return true;
    return false;
}

/* Before the first line. After BUSY it goes on where it was. */
static enum status read_start(struct row_reader *reader, struct buf *error) {
    struct line_reader *lines = &reader->lines;
    enum status status = line_reader_begin(lines, error);
    while (status == STATUS_OK && !lines->ended && awaits_header(reader))
        status = line_reader_read_ahead(lines, error);
    return status;
}

/* ---- exports ---- */

static enum status take_end(struct row_reader *reader, const struct export_frame *frame,
                            struct buf *error) {
    const struct export_tally end = frame->tally;
    if (reader->state != ROW_IN_EXPORT)
        return refuse(error,
                      "this is the trailer of an export whose header is missing, and perhaps rows "
                      "too; if you removed the header yourself, remove this line as well");
    if (end.rows != reader->tally.rows) {
        buf_printf(error,
                   "the export was written with %" PRIu64 " rows, but has %" PRIu64
                   "; export it again",
                   end.rows, reader->tally.rows);
        return STATUS_INVALID;
    }
    if (end.checksum != reader->tally.checksum || end.versions != reader->tally.versions)
        return refuse(error, "the rows do not match the export's checksum; if you have edited "
                             "them, remove the first and the last line");
    if (frame->cuts_ledger)
        return refuse(error, "the export begins or ends inside a ledger, and a part of one would "
                             "book transfers twice; export all of it, with --prefix @ledger:NAME/");
    if (reader->as_of == 0 || frame->as_of < reader->as_of) reader->as_of = frame->as_of;
    reader->state = ROW_BEHIND_EXPORT;
    return STATUS_NOT_FOUND;
}

static enum status take_header(struct row_reader *reader, struct buf *error) {
    if (reader->state == ROW_IN_EXPORT)
        return refuse(
            error,
            "an export begins here, but the one before it has no trailer, so that one was cut off");
    if (reader->state == ROW_IN_JSON)
        return refuse(error, "an export begins here, after other rows; import it by itself");
    reader->state = ROW_IN_EXPORT;
    reader->tally = (struct export_tally){0};
    return STATUS_NOT_FOUND;
}

/* ---- lines ---- */

static bool is_skipped(const struct row_reader *reader) {
    return reader->first_line < reader->options.from_line;
}

static enum status take_document(struct row_reader *reader, struct slice line, struct buf *error) {
    const struct csv_names *names = &reader->options.csv.names;
    return json_row_parse_document(line, (struct json_fields){names->key, names->value},
                                   &reader->row, error);
}

/* A line of just a key and a value is a row, unless the names choose other members of it. */
static bool begins_documents(struct row_reader *reader, struct slice line) {
    const struct csv_names *names = &reader->options.csv.names;
    if (names->whole) return true;
    if (!names->key && !names->value) return false;
    bool are_usual =
        (!names->key || !strcmp(names->key, "key") || !strcmp(names->key, "key_hex")) &&
        (!names->value || !strcmp(names->value, "value") || !strcmp(names->value, "value_hex"));
    struct buf ignored = {0}; /* the line is read again */
    bool is_row =
        json_row_parse(line, &reader->row, &ignored) == STATUS_OK && !reader->row.names_deadline;
    bool is_document = take_document(reader, line, &ignored) == STATUS_OK;
    buf_done(&ignored);
    return is_row == is_document ? !are_usual : is_document;
}

static enum status take_json(struct row_reader *reader, struct slice line, struct buf *error) {
    struct export_frame frame;
    if (reader->state == ROW_IN_DOCUMENTS)
        return is_skipped(reader) ? STATUS_NOT_FOUND : take_document(reader, line, error);
    if (reader->state == ROW_IN_JSON && is_skipped(reader)) return STATUS_NOT_FOUND;
    enum status status = export_frame_parse(line, error, &frame);
    if (status == STATUS_OK)
        return frame.is_end ? take_end(reader, &frame, error) : take_header(reader, error);
    if (status != STATUS_NOT_FOUND) return status;
    if (reader->state == ROW_UNDECIDED) {
        reader->state = begins_documents(reader, line) ? ROW_IN_DOCUMENTS : ROW_IN_JSON;
        reader->keeps_base64 = reader->state == ROW_IN_DOCUMENTS && etcd_row_recognizes(line);
        if (is_skipped(reader)) return STATUS_NOT_FOUND;
    }
    if (reader->state == ROW_IN_DOCUMENTS) return take_document(reader, line, error);
    status = json_row_parse(line, &reader->row, error);
    if (status == STATUS_INVALID && reader->state == ROW_IN_EXPORT)
        buf_printf(error, "; the export is cut off or damaged");
    if (status != STATUS_OK || reader->state == ROW_IN_JSON) return status;
    if (reader->state == ROW_BEHIND_EXPORT)
        return refuse(error, "a row follows the end of the export; import it by itself");
    export_tally_add_row(&reader->tally, &reader->row);
    return STATUS_OK;
}

static enum status take_etcd(struct row_reader *reader, struct slice line, struct buf *error) {
    if (is_skipped(reader)) return STATUS_NOT_FOUND;
    return etcd_row_parse(line, &reader->row, &reader->has_met_lease, error);
}

/* As Markdown and psql draw it under a header. */
static bool is_rule(struct slice line) {
    for (size_t i = 0; i < line.len; i++)
        if (!strchr("-+|: \r\n", line.data[i])) return false;
    return memchr(line.data, '-', line.len) != NULL;
}

static enum status take_table(struct row_reader *reader, struct buf *error) {
    if (reader->may_be_drawn && reader->table.stage == CSV_IN_ROWS) {
        reader->may_be_drawn = false;
        if (is_rule(reader->lines.raw) && !is_skipped(reader))
            return refuse(error, "it is a line of a table that was drawn for reading; save the "
                                 "table as CSV (psql has --csv), or keep only its header and rows");
    }
    size_t error_len = error->len;
    enum status status = csv_table_take(&reader->table, reader->lines.raw, &reader->row, error);
    if (status != STATUS_INVALID || !is_skipped(reader) || reader->table.stage != CSV_IN_ROWS)
        return status;
    error->len = error_len;
    return STATUS_NOT_FOUND;
}

/* The present line, and what was read behind it. */
static struct slice text_in_view(const struct row_reader *reader) {
    const struct slice line = reader->lines.raw;
    return slice_make(line.data, line.len + line_reader_ahead(&reader->lines).len);
}

static uint32_t count_title(const struct row_reader *reader) {
    const uint64_t from = reader->options.from_line, here = reader->lines.number;
    return csv_table_count_title(reader->table.options, text_in_view(reader),
                                 from > here ? from - here : 0);
}

/* JSON lines may stand below any text, which --from-line skips. */
static bool has_bars(const struct row_reader *reader) {
    struct slice rest = text_in_view(reader), line;
    if (!csv_table_has_bars(reader->table.options, rest, reader->lines.ended)) return false;
    if (reader->options.format != ROW_FORMAT_ANY) return true;
    while ((line = line_take_whole(&rest)).len > 0)
        if (begins_object(line)) return false;
    return !begins_object(rest);
}

/* `text` is the first line, without blanks around it. */
static bool begins_table(const struct row_reader *reader, struct slice text) {
    enum row_format format = reader->options.format;
    if (format == ROW_FORMAT_JSON || format == ROW_FORMAT_TABLE) return format == ROW_FORMAT_TABLE;
    struct slice inside = config_text_trim(slice_make(text.data + 1, text.len - 1));
    if (begins_object(text)) return false;
    /* JSON in another layout gets advice on JSON. */
    if ((text.data[0] == '{' || text.data[0] == '[') &&
        (inside.len == 0 || slice_has_prefix(inside, SLICE_LITERAL("{\""))))
        return false;
    return format == ROW_FORMAT_LIKELY_TABLE || count_title(reader) > 0 || has_bars(reader) ||
           csv_table_recognizes(&reader->options.csv, reader->lines.raw);
}

/* bbolt's magic number follows the header of its first page. */
static bool is_etcd_database(struct slice line) {
    return line.len >= 20 && line.data[0] == 0 &&
           memcmp(line.data + 16, "\xed\xda\x0c\xed", 4) == 0;
}

/* Text in another encoding has few control characters, and UTF-16 has its zero bytes singly. */
static bool is_binary(struct slice bytes) {
    size_t controls = 0;
    for (size_t i = 1; i < bytes.len; i++) {
        uint8_t byte = bytes.data[i];
        controls += byte == 0 ? bytes.data[i - 1] == 0 : byte < ' ' && !isspace(byte);
    }
    return controls > bytes.len / 32;
}

static enum status take_line(struct row_reader *reader, struct slice line, struct buf *error) {
    if (reader->state == ROW_UNDECIDED) {
        struct slice text = config_text_trim(line);
        if (text.len == 0) return STATUS_NOT_FOUND;
        if (is_etcd_database(line))
            return refuse(
                error,
                "this is a database or snapshot of etcd; start an etcd on it (a snapshot needs "
                "`etcdutl snapshot restore` first), and give its URL with --from-etcd");
        if (reader->options.format == ROW_FORMAT_ETCD) {
            reader->state = ROW_IN_ETCD;
        } else if (begins_table(reader, text)) {
            reader->state = ROW_IN_TABLE;
            if (csv_table_lacks_values(reader->options.csv, text_in_view(reader)))
                reader->table.options.names.whole = true;
            reader->may_be_drawn = has_bars(reader);
            if (reader->may_be_drawn) reader->table.options.delimiter = '|';
            reader->table.title_lines = count_title(reader);
        }
    }
    if (reader->state == ROW_IN_ETCD) return take_etcd(reader, line, error);
    size_t error_len = error->len;
    enum status status =
        reader->state == ROW_IN_TABLE ? take_table(reader, error) : take_json(reader, line, error);
    if (status == STATUS_INVALID && reader->state == ROW_IN_JSON && etcd_row_recognizes(line)) {
        error->len = error_len;
        return refuse(error, "it is a row of etcd, in base64; give --format etcd");
    }
    if (status != STATUS_INVALID || reader->state == ROW_IN_EXPORT || json_is_text(line) ||
        !is_binary(slice_from_buf(&reader->lines.pending)))
        return status;
    error->len = error_len;
    return refuse(error, "the input is not text; give JSON Lines, CSV or TSV");
}

static enum status take_end_of_input(const struct row_reader *reader, struct buf *error) {
    if (reader->state == ROW_IN_EXPORT)
        return refuse(error, "the export has no trailer, so it was cut off; export it again");
    return csv_table_end(&reader->table, error) == STATUS_OK ? STATUS_NOT_FOUND : STATUS_INVALID;
}

static enum status take_next_line(struct row_reader *reader, struct buf *error) {
    struct slice line;
    enum status status = line_reader_next(&reader->lines, error, &line);
    if (status == STATUS_NOT_FOUND) return take_end_of_input(reader, error);
    if (status != STATUS_OK) return status;
    status = take_line(reader, line, error);
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    reader->has_row = status == STATUS_OK && !is_skipped(reader);
    if (!csv_table_is_midway(&reader->table)) reader->next_line = reader->lines.number + 1;
    return STATUS_OK;
}

/* In a file of another encoding, the name of a column may not be found. */
static bool may_hide_header(const struct row_reader *reader) {
    if (reader->state != ROW_IN_TABLE || reader->table.stage == CSV_IN_ROWS) return false;
    struct slice text = slice_from_buf(&reader->lines.pending);
    while (text.len > 0 && text.data[text.len - 1] >= 0x80) /* it may end inside a character */
        text.len--;
    return !json_is_text(text) && !is_binary(text);
}

/* The sentence from `error_len` on stays if the first line is text, and so may be what is wrong. */
static void blame_encoding(const struct row_reader *reader, size_t error_len, struct buf *error) {
    struct slice text = slice_from_buf(&reader->lines.pending);
    if (json_is_text(line_take_whole(&text))) {
        buf_printf(error, ". The text is not UTF-8, so first " ENCODING_ADVICE);
        return;
    }
    error->len = error_len;
    buf_printf(error, "it is not UTF-8; " ENCODING_ADVICE);
}

enum status row_reader_next(struct row_reader *reader, struct buf *error) {
    const size_t error_len = error->len;
    reader->has_row = false;
    reader->first_line = reader->next_line;
    enum status status = reader->lines.number == 0 ? read_start(reader, error) : STATUS_OK;
    if (status == STATUS_OK) status = take_next_line(reader, error);
    if (status == STATUS_INVALID && may_hide_header(reader))
        blame_encoding(reader, error_len, error);
    if ((status == STATUS_INVALID || status == STATUS_TOO_LARGE) && reader->first_line == 1 &&
        etcd_row_begins_dump(slice_from_buf(&reader->lines.pending))) {
        error->len = error_len;
        buf_printf(error, ETCD_ROW_ADVICE_ON_DUMP);
    }
    return status;
}

void row_reader_reread_export(struct row_reader *reader, int fd, uint64_t header_line) {
    line_reader_done(&reader->lines);
    reader->lines = lines_of(fd);
    reader->lines.number = header_line;
    reader->next_line = header_line + 1;
    reader->has_row = false;
    reader->state = ROW_IN_EXPORT;
    reader->tally = (struct export_tally){0};
}

struct row_place row_reader_place(const struct row_reader *reader) {
    struct row_place place = {reader->lines.taken_bytes, reader->next_line, reader->state,
                              reader->tally, reader->table};
    place.table.record.text = place.table.record.ends = place.table.whole_names = (struct buf){0};
    return place;
}

enum status row_reader_go_to(struct row_reader *reader, const struct row_place *place,
                             struct buf *error) {
    ASSERT(!reader->lines.converter);
    const int fd = reader->lines.fd;
    const uint64_t read_bytes = reader->lines.taken_bytes + line_reader_ahead(&reader->lines).len;
    if (lseek(fd, (off_t)place->taken_bytes - (off_t)read_bytes, SEEK_CUR) < 0) {
        buf_printf(error, "cannot be read a second time: %s", strerror(errno));
        return STATUS_IO;
    }
    line_reader_done(&reader->lines);
    const struct buf whole_names = reader->table.whole_names; /* of all places */
    csv_record_done(&reader->table.record);
    reader->lines = lines_of(fd);
    reader->lines.taken_bytes = place->taken_bytes;
    reader->lines.number = place->next_line - 1;
    reader->next_line = place->next_line;
    reader->state = place->state;
    reader->tally = place->tally;
    reader->table = place->table;
    reader->table.whole_names = whole_names;
    return STATUS_OK;
}

void row_reader_done(struct row_reader *reader) {
    line_reader_done(&reader->lines);
    csv_table_done(&reader->table);
    json_row_done(&reader->row);
}
