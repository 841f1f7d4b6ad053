/* What import makes of its input: tables as spreadsheets save them, and exports whole or not. */
#include "cmd/rows/row_reader.h"

#include <criterion/criterion.h>
#include <iconv.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/numbers.h"
#include "base/prng.h"

#define MARK "\xef\xbb\xbf"

static const struct row_reader_options any = {.format = ROW_FORMAT_ANY};
static const struct row_reader_options table = {.format = ROW_FORMAT_TABLE};

static void append_row(struct buf *out, struct slice key, struct slice value) {
    buf_append(out, key);
    buf_append_byte(out, '=');
    buf_append(out, value);
    buf_printf(out, "|");
}

/* Appends "key=value|" or "key=value@deadline|" for each row, and "line N: why" if the input does
 * not end well. */
static bool read_and_close(int fd, const struct row_reader_options *options, struct buf *out) {
    struct row_reader reader;
    struct buf error = {0};
    enum status status;
    row_reader_init(&reader, fd, options);
    while ((status = row_reader_next(&reader, &error)) == STATUS_OK) {
        if (!reader.has_row) continue;
        if (reader.row.deadline_ms > 0)
            buf_printf(&reader.row.value, "@%" PRIu64, reader.row.deadline_ms);
        append_row(out, slice_from_buf(&reader.row.key), slice_from_buf(&reader.row.value));
    }
    if (status != STATUS_NOT_FOUND)
        buf_printf(out, "line %" PRIu64 ": %s", reader.first_line, (const char *)error.data);
    row_reader_done(&reader);
    buf_done(&error);
    cr_assert_eq(close(fd), 0);
    return status == STATUS_NOT_FOUND;
}

static bool read_all(struct slice input, const struct row_reader_options *options,
                     struct buf *out) {
    int fd = memfd_create("rows", MFD_CLOEXEC);
    cr_assert_eq(pwrite(fd, input.data, input.len, 0), (ssize_t)input.len);
    return read_and_close(fd, options, out);
}

static void reads(const struct row_reader_options *options, const char *input, const char *rows) {
    struct buf out = {0};
    bool ended_well = read_all(slice_from_text(input), options, &out);
    cr_expect(ended_well && slice_equal(slice_from_buf(&out), slice_from_text(rows)),
              "%s\ngives %.*s", input, (int)out.len, (const char *)out.data);
    buf_done(&out);
}

/* `start` is how the result begins: the rows before the failure, and its line. */
static void refuses(const struct row_reader_options *options, const char *input, const char *start,
                    const char *cause) {
    struct buf out = {0};
    bool ended_well = read_all(slice_from_text(input), options, &out);
    cr_expect(!ended_well && slice_has_prefix(slice_from_buf(&out), slice_from_text(start)) &&
                  strstr((const char *)out.data, cause),
              "%s\ngives %.*s", input, (int)out.len, (const char *)out.data);
    buf_done(&out);
}

Test(row_reader, reads_json_lines_from_joined_files_with_any_line_ends) {
    reads(&any,
          MARK "{\"key\":\"a\",\"value\":\"1\"}\r\n" MARK "{\"key\":\"b\",\"value\":2}\r"
               "{\"key\":\"flotilla_export\",\"value\":\"3\"}",
          "a=1|b=2|flotilla_export=3|");
    refuses(&any, "a\t1\n", "line 1:", "--format csv or tsv");
}

Test(row_reader, reads_tables_as_spreadsheets_save_them) {
    reads(&any, MARK "Key;Value\r\na;1,5\r\n;\r\nb;\r\n", "a=1,5|b=|");
    reads(&any, "sep=|\nkey|value\na|1", "a=1|");
    reads(&any, "value\tkey\t\t\r1\ta\t\t\r", "a=1|");
    reads(&any, "key, value\na , \" 1 \"\n", "a= 1 |");
    reads(&any, ",key,value\n0,a,1\n", "a=1|");
    reads(&any, "key_hex,value_hex\n61,31\n", "a=1|");
    reads(&any, "key,value\na,1\n" MARK "value;key\n2;b\n", "a=1|b=2|");
    reads(&table, "Limits of March;\n;\nkey;value\na;1\n", "a=1|");
    reads(&table, "a\t250000\nb\tx\n", "a=250000|b=x|");
}

Test(row_reader, skips_lines_above_a_header_unless_they_could_be_rows) {
    const struct row_reader_options from_header = {.from_line = 4};
    const struct row_reader_options named = {.csv.names = {"name", "limit"}};
    reads(&from_header, "Account;4711\r\nFrom;1.3.2024, Berlin\r\n\r\nkey;value\r\na;1\r\n",
          "a=1|");
    reads(&named, "Account;4711\nname;note;limit\na;;1\n", "a=1|");
    reads(&any, MARK "Limits\nexported,today,by ada\nkey,value\na,1\n", "a=1|");
    reads(&any, "sep=|\nbank|Berlin|7\nkey|value\na|1\n", "a=1|");
    refuses(&table, "a,1\nb,2\nkey,value\nc,3\n", "a=1|b=2|line 3:", "--from-line");
    refuses(&table, "a,x\nkey,value\nc,3\n", "line 1:", "--from-line");
    refuses(&table, "a,250,000\nkey,value\nc,3\n", "line 1:", "3 fields");
    refuses(&named, "a,1\nname,limit\nc,3\n", "line 1:", "");
    reads(&table, "a,1\n" MARK "key,value\nb,2\n", "a=1|b=2|");
    reads(&table, "a,1\nb,\"\nkey,value\n\"\n", "a=1|b=\nkey,value\n|");
}

Test(row_reader, leaves_the_text_of_a_field_alone) {
    reads(&any, "key,value\n007, 1.10 \n1e3,=A1\nnull,5\" \\x41\n",
          "007= 1.10 |1e3==A1|null=5\" \\x41|");
    reads(&any, "key,value\na,\"x,\"\"y\"\"\r\n\n" MARK "z\"\n", "a=x,\"y\"\r\n\n" MARK "z|");
}

Test(row_reader, drops_no_text_of_a_column_without_a_name_but_row_numbers) {
    reads(&any, ",key,,value\n0,a,,1\n", "a=1|");
    refuses(&any, "key,,value\na,250,000\n", "line 2:", "field 2 has no name");
}

Test(row_reader, reads_deadlines_only_where_earlier_releases_refused_them) {
    static const char json[] = "{\"key\":\"a\",\"value\":\"1\",\"expires_at_ms\":1798761600000}\n"
                               "{\"key\":\"b\",\"value\":\"2\"}\n";
    static const char csv[] = "Expires_At_Ms,key,value\n1798761600000,a,1\n,b,2\n";
    const struct row_reader_options named = {.csv.names = {"key", "value"}};
    const struct row_reader_options whole = {.csv.names = {"key", .whole = true}};
    reads(&any, json, "a=1@1798761600000|b=2|");
    reads(&any, csv, "a=1@1798761600000|b=2|");
    reads(&named, json, "a=1|b=2|");
    reads(&named, csv, "a=1|b=2|");
    reads(&whole, "key,expires_at_ms\na,7\n", "a={\"key\":\"a\",\"expires_at_ms\":\"7\"}|");
    reads(&any, "key,value,expires_at_ms\na,1,1798761600000\n" MARK "key,value\nb,2\n",
          "a=1@1798761600000|b=2|");
    reads(&any, "key,value,expires_at_ms\na,1,1798761600000.0\n", "a=1@1798761600000|");
    refuses(&any, "key;value;expires_at_ms\na;1;1,79876E+12\n", "line 2:", "all its digits");
}

Test(row_reader, takes_the_columns_that_the_user_names) {
    const struct row_reader_options named = {.format = ROW_FORMAT_TABLE,
                                             .csv.names = {"account", "limit"}};
    const struct row_reader_options bare = {.format = ROW_FORMAT_TABLE, .csv.no_header = true};
    reads(&named, "Limit,Note,Account\n5,caf\xe9,a\n", "a=5|");
    refuses(&named, "account,limit,note\na,250,000,\n", "line 2:", "4 fields instead of 3");
    refuses(&named, "account,note,limit,used\na,100,20\n", "line 2:", "3 fields instead of 4");
    refuses(&named, "a,1\n", "line 1:", "\"account\" and \"limit\"");
    reads(&bare, "key,value\na,b\n", "key=value|a=b|");
}

Test(row_reader, refuses_a_table_that_it_would_have_to_guess_at) {
    refuses(&table, "account,limit\na,1\n", "line 1:", "--key-column");
    refuses(&table, "a,\nb,1\n", "line 1:", "--no-header");
    refuses(&table, "a title\n", "line 1:", "not a header");
    refuses(&table, "a;1,5\n", "line 1:", "--delimiter");
    refuses(&any, "key,value,note\n", "line 1:", "\"note\" would be dropped");
    refuses(&any, "key,value,Key\n", "line 1:", "twice");
    refuses(&any, "key,value\na,1\nb,250,000\n", "a=1|line 3:", "in quotes");
    refuses(&any, "key,value\na\n", "line 2:", "1 field instead of 2");
    refuses(&any, "key,value\n,1\n", "line 2:", "the key has 0 bytes");
    refuses(&any, "key,value\na,caf\xe9\n", "line 2:", "CSV UTF-8");
    refuses(&any, "key,value\na,\"1\nb,2\n", "line 2:", "never closed");
    refuses(&any, "key,value\na,\"1\"2\n", "line 2:", "written twice");
    refuses(&any, "key,value\na,1\nkey,value\n", "a=1|line 3:", "repeats the header");
}

#define TITLES "id\ttitle\tnote\n"

Test(row_reader, stops_where_quoting_would_change_a_table_of_tabs_or_bars) {
    struct row_reader_options options = {
        .format = ROW_FORMAT_TABLE,
        .csv = {.quoting = CSV_QUOTING_UNKNOWN, .names = {"id", "title"}}};
    const char *inches = TITLES "1\t\"All\t\n2\tTides\t\n3\t12\"\t\n";
    refuses(&options, inches, "line 2:", "--quoting off");
    refuses(&options, TITLES "1\ta\t\n2\t\"Ahoy\"\t\n", "1=a|line 3:", "--quoting on");
    refuses(&options, TITLES "1\ta\t\"x\n2\tb\ty\"\n", "line 2:", "field 3");
    refuses(&options, TITLES "1\ta\t\"x\ty\"\n", "line 2:", "--quoting");
    refuses(&options, "id|title\n1|\"Ahoy\"\n", "line 2:", "--quoting");
    reads(&options, TITLES "1\t12\" Single\t\"unused\"\n", "1=12\" Single|");
    reads(&options, "\"id\"\t\"title\"\n1\t\"a\tb\"\n", "1=a\tb|");
    reads(&options, "id;title\n1;\"a;b\"\n", "1=a;b|");
    options.csv.quoting = CSV_QUOTING_OFF;
    reads(&options, inches, "1=\"All|2=Tides|3=12\"|");
    reads(&options, "\"Best of\nid,title\n1,\"a\n", "1=\"a|");
    options.csv.quoting = CSV_QUOTING_ON;
    reads(&options, TITLES "1\t\"Ahoy\"\t\n", "1=Ahoy|");
}

Test(row_reader, takes_the_names_of_a_table_without_a_header) {
    struct row_reader_options options = {
        .format = ROW_FORMAT_LIKELY_TABLE,
        .csv = {.no_header = true, .columns = "id, town,zip", .names.key = "id"}};
    reads(&options, MARK "\r\n1\tGraz\t8010\r\n",
          "1={\"id\":\"1\",\"town\":\"Graz\",\"zip\":\"8010\"}|");
    refuses(&options, "id,town,zip\n", "line 1:", "leave out --columns");
    options.csv.names.value = "zip";
    reads(&options, "1;Graz;8010\n2;Linz;\n", "1=8010|2=|");
    refuses(&options, "1,Graz\n", "line 1:", "2 fields instead of 3");
    refuses(&options, "1,Graz,80,10\n", "line 1:", "4 fields instead of 3");
    options.from_line = 2;
    reads(&options, "id,town,zip\n1,Graz,8010\n", "1=8010|");
    options.csv.names.key = "code";
    refuses(&options, "1,Graz,8010\n2,Linz,4020\n", "line 1:", "--columns lacks");
}

Test(row_reader, takes_no_row_for_a_header_because_a_column_was_counted) {
    struct row_reader_options options = {.format = ROW_FORMAT_TABLE, .csv.names.key = "1"};
    refuses(&options, "1,Emma,1815\n2,Dune,1965\n", "line 1:", "--columns");
    options.csv.names = (struct csv_names){"1, 2", "3"};
    refuses(&options, "1,2,3\n4,5,6\n", "line 1:", "not its number");
    options.csv.names = (struct csv_names){"town", "2020"};
    reads(&options, "town,2020,2021\nGraz,5,6\n", "Graz=5|");
    options.csv = (struct csv_options){.no_header = true, .columns = "id,a", .names = {"id", "a"}};
    options.from_line = 2;
    reads(&options, "0,1\n7,x\n", "7=x|");
}

Test(row_reader, advises_to_name_the_columns_of_a_wide_table_without_a_header) {
    struct row_reader_options options = {.format = ROW_FORMAT_TABLE, .csv.no_header = true};
    refuses(&options, "1,Emma,1815\n", "line 1:", "--columns");
    refuses(&table, "1,1815,Emma\n", "line 1:", "--columns");
    refuses(&table, "key,value\n1,Emma,1815\n", "line 2:", "instead of 2; put text");
    options.csv.columns = "key,value";
    refuses(&options, "1,Emma,1815\n", "line 1:", "--columns");
}

Test(row_reader, joins_the_columns_of_a_key) {
    const struct row_reader_options options = {.format = ROW_FORMAT_LIKELY_TABLE,
                                               .csv.names = {"shop, day", "sum"}};
    reads(&options, "Day,Sum,Shop\n17,5,a\n1,6,b\n", "a/17=5|b/1=6|");
    reads(&options, "{\"day\":17,\"sum\":5,\"shop\":\"a\"}\n", "a/17=5|");
    reads(&options, "\"shop, day\",day,sum\na,17,5\n", "a=5|");
    reads(&options, "{\"shop, day\":\"a\",\"sum\":5}\n", "a=5|");
    refuses(&options, "shop,day,sum\nTotal,,11\n", "line 2:", "is empty");
    refuses(&options, "shop,day,sum\n,1,11\n", "line 2:", "is empty");
    refuses(&options, "shop,sum\na,5\n", "line 1:", "not a header");
    refuses(&options, "{\"shop\":\"a\",\"sum\":5}\n", "line 1:", "no \"day\"");
}

Test(row_reader, tells_binary_files_from_text_in_another_encoding) {
    refuses(&any, "\177ELF\2\1\1\xd0#\n", "line 1:", "not text");
    refuses(&table, "\x9c\n\3\x1b,\xf1\x10", "line 1:", "not text");
    refuses(&any, "{\"key\":\t\"caf\xe9\"}\r\n", "line 1:", "iconv");
}

Test(row_reader, goes_on_in_a_table_with_its_header_and_behind_a_wrong_row) {
    const struct row_reader_options from_fifth = {.from_line = 5};
    reads(&from_fifth, "value;key\n\"1\n\";a\nwrong\n3;c\n", "c=3|");
}

Test(row_reader, finds_a_header_with_vertical_bars) {
    const struct row_reader_options from_third = {.from_line = 3};
    reads(&any, "key|value\na,b|1;5\n", "a,b=1;5|");
    reads(&any, "Limits, March\n\nValue | Key\n1 | a\n", "a=1|");
    reads(&from_third, "key|value\na|1\nb|2\n", "b=2|");
    refuses(&any, "a|x\nkey|value\nb|2\n", "line 1:", "--from-line");
    refuses(&table, "a|1\n", "line 1:", "--delimiter");
}

Test(row_reader, refuses_a_table_that_was_drawn_for_reading) {
    refuses(&any, "| key | value |\n|:--|---|\n| a | 1 |\n", "line 2:", "drawn for reading");
    refuses(&any, " key | value\n-----+------\n a   | 1\n(1 row)\n", "line 2:", "--csv");
    reads(&any, "| key | value |\n| a | 1 |\n| - | - |\n", "a=1|-=-|");
    reads(&any, "sep=|\nkey|value\n-|-\n", "-=-|");
}

/* Release 0.5.0 gave these rows. */
Test(row_reader, takes_bars_for_text_where_the_input_has_another_reading) {
    const struct row_reader_options from_second = {.from_line = 2};
    reads(&table, "key|value|a,1\nb|c,2\n", "key|value|a=1|b|c=2|");
    reads(&any, "key|value\nby,ada,today\nkey,value\na|b,1\n", "a|b=1|");
    reads(&any, "key,value\n" MARK "key|value|,1\n", "key|value|=1|");
    reads(&from_second, "key|value\n{\"key\":\"a\",\"value\":\"1\"}", "a=1|");
}

Test(row_reader, takes_bars_for_a_title_however_far_above_the_header) {
    struct buf input = buf_from_slice(SLICE_LITERAL("key|value\n"));
    while (input.len < 200000)
        buf_printf(&input, "a line of a long title\n");
    buf_printf(&input, "key,value\na|b,1\n");
    reads(&table, buf_text(&input), "a|b=1|");
    reads(&any, "key|value\n", "");
    buf_done(&input);
}

Test(row_reader, converts_text_only_when_told) {
    const struct row_reader_options western = {.encoding = "windows-1252"};
    const struct row_reader_options vietnamese = {.encoding = "windows-1258"};
    const struct row_reader_options unknown = {.encoding = "runes"};
    const struct row_reader_options named = {.format = ROW_FORMAT_TABLE, .csv.names.key = "clé"};
    reads(&western, "key,value\ncaf\xe9,5 \x80", "café=5 €|");
    reads(&western, MARK "key,value\ncafé,1\n", "café=1|");
    reads(&vietnamese, "key,value\n1,a", "1=a|"); /* iconv waits for an accent */
    refuses(&any, "key,value\ncaf\xe9,1\n", "line 2:", "--encoding");
    refuses(&named, "cl\xe9,value\na,1\n", "line 1:", "--encoding");
    refuses(&western, "key,value\ra,1\r\x81,2\rc,3\r", "a=1|line 3:", "not windows-1252");
    refuses(&western, "key,value\na,1\x81\n", "line 2:", "--encoding");
    refuses(&unknown, "key,value\n", "line 1:", "iconv -l");
    refuses(&western, "PK\3\4\x14\n", "line 1:", "save the sheet as CSV");
}

static struct buf encoded(struct slice text, const char *encoding) {
    struct buf out = {0};
    buf_reserve(&out, 4 * text.len);
    iconv_t state = iconv_open(encoding, "UTF-8");
    char *from = (char *)text.data, *to = (char *)out.data;
    size_t room = out.cap;
    cr_assert_eq(iconv(state, &from, &text.len, &to, &room), 0);
    cr_assert_eq(iconv_close(state), 0);
    out.len = out.cap - room;
    return out;
}

Test(row_reader, refuses_utf16_without_its_mark_or_its_last_byte) {
    struct buf wide = encoded(SLICE_LITERAL(MARK "key,value\na,1\nb,25"), "UTF-16BE"), out = {0};
    cr_expect_not(read_all(slice_make(wide.data + 2, wide.len - 2), &any, &out));
    cr_expect(strstr(buf_text(&out), "--encoding"), "%s", buf_text(&out));
    buf_clear(&out);
    cr_expect_not(read_all(slice_make(wide.data + 2, wide.len - 2), &table, &out));
    cr_expect(strstr(buf_text(&out), "line 1: it is not UTF-8; name the file's encoding"), "%s",
              buf_text(&out));
    cr_expect_not(read_all(slice_make(wide.data, wide.len - 1), &any, &out));
    cr_expect(strstr(buf_text(&out), "a=1|line 3: it is not UTF-16BE"), "%s", buf_text(&out));
    buf_done(&wide);
    buf_done(&out);
}

/* ---- seeded ---- */

static void draw_text(struct prng *prng, size_t len_min, struct buf *text) {
    static const char *const pieces[] = {"a",  "7",  " ",  ",",      ";", "\t",
                                         "\"", "\r", "\n", "\u00e9", "|"};
    buf_clear(text);
    for (uint64_t len = prng_between(prng, len_min, 6); len > 0; len--)
        buf_printf(text, "%s", pieces[prng_below(prng, sizeof(pieces) / sizeof(pieces[0]))]);
}

static void append_field(struct prng *prng, const struct buf *text, struct buf *out) {
    bool quoted = prng_below(prng, 4) == 0;
    for (size_t i = 0; i < text->len; i++)
        quoted = quoted || strchr("|,;\t\"\r\n", text->data[i]);
    if (quoted) buf_append_byte(out, '"');
    for (size_t i = 0; i < text->len; i++)
        buf_printf(out, text->data[i] == '"' ? "\"%c" : "%c", text->data[i]);
    if (quoted) buf_append_byte(out, '"');
}

Test(row_reader, any_text_survives_any_dialect) {
    static const char *const line_ends[] = {"\n", "\r\n", "\r"};
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct prng prng;
        struct buf input = {0}, wanted = {0}, got = {0}, key = {0}, value = {0};
        prng_init(&prng, seed);
        char delimiter = ",;\t|"[prng_below(&prng, 4)];
        const char *end = line_ends[prng_below(&prng, 3)];
        buf_printf(&input, "%skey%cvalue", prng_below(&prng, 2) ? MARK : "", delimiter);
        /* Some inputs are long enough to have line ends at the border of a chunk. */
        for (uint64_t rows = seed % 50 == 0 ? 30000 : 10; rows > 0; rows--) {
            draw_text(&prng, 1, &key);
            draw_text(&prng, 0, &value);
            if (key.data[0] == ' ') key.data[0] = 'k'; /* spaces alone are a blank line */
            buf_printf(&input, "%s", end);
            append_field(&prng, &key, &input);
            buf_append_byte(&input, (uint8_t)delimiter);
            append_field(&prng, &value, &input);
            append_row(&wanted, slice_from_buf(&key), slice_from_buf(&value));
        }
        if (prng_below(&prng, 2)) buf_printf(&input, "%s", end);
        cr_assert(read_all(slice_from_buf(&input), &any, &got), "seed %" PRIu64, seed);
        cr_assert(slice_equal(slice_from_buf(&got), slice_from_buf(&wanted)), "seed %" PRIu64,
                  seed);
        struct buf *all[] = {&input, &wanted, &got, &key, &value};
        for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
            buf_done(all[i]);
    }
}

Test(row_reader, unknown_quoting_gives_rows_only_if_both_readings_agree) {
    static const char *const fields[] = {"a", "7", "a\"", "\"a\"", "\"a", "\"\"", "\"a\"b", "b b"};
    unsigned accepted = 0;
    for (uint64_t seed = 0; seed < 1000; seed++) {
        struct prng prng;
        struct buf input = buf_from_slice(SLICE_LITERAL(TITLES));
        struct buf got[CSV_QUOTING_UNKNOWN + 1] = {0};
        bool ended_well[CSV_QUOTING_UNKNOWN + 1];
        prng_init(&prng, seed);
        for (unsigned i = 1; i <= 6; i++)
            buf_printf(&input, "%s%c", fields[prng_below(&prng, 8)], i % 3 ? '\t' : '\n');
        for (enum csv_quoting each = CSV_QUOTING_ON; each <= CSV_QUOTING_UNKNOWN; each++) {
            const struct row_reader_options options = {
                .format = ROW_FORMAT_TABLE, .csv = {.quoting = each, .names = {"id", "title"}}};
            ended_well[each] = read_all(slice_from_buf(&input), &options, &got[each]);
        }
        const struct slice on = slice_from_buf(&got[CSV_QUOTING_ON]);
        const bool agree = slice_equal(on, slice_from_buf(&got[CSV_QUOTING_OFF]));
        cr_assert(ended_well[CSV_QUOTING_OFF], "seed %" PRIu64, seed);
        cr_assert_eq(ended_well[CSV_QUOTING_UNKNOWN], agree, "seed %" PRIu64, seed);
        cr_assert(!agree || slice_equal(on, slice_from_buf(&got[CSV_QUOTING_UNKNOWN])));
        accepted += agree;
        for (size_t i = 0; i <= CSV_QUOTING_UNKNOWN; i++)
            buf_done(&got[i]);
        buf_done(&input);
    }
    cr_expect_gt(accepted, 0);
}

/* Each read gets one piece, as from a slow pipe. The pieces grow, so that all fit in the socket. */
static int open_in_pieces(struct prng *prng, struct slice input) {
    int ends[2];
    cr_assert_eq(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends), 0);
    for (size_t at = 0; at < input.len;) {
        const size_t len = min_u64(prng_between(prng, 1, 3 + at / 2), input.len - at);
        cr_assert_eq(write(ends[1], input.data + at, len), (ssize_t)len);
        at += len;
    }
    cr_assert_eq(close(ends[1]), 0);
    return ends[0];
}

Test(row_reader, any_encoding_gives_the_same_rows_in_any_pieces_and_from_any_line) {
    static const char *const encodings[] = {"UTF-8", "UTF-16LE", "UTF-16BE", "UTF-32LE",
                                            "UTF-32BE"};
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct prng prng;
        struct buf text = {0}, wanted = {0}, got = {0}, value = {0};
        prng_init(&prng, seed);
        const char delimiter = ",;\t|"[prng_below(&prng, 4)];
        const bool has_mark = prng_below(&prng, 2), is_long = seed < 5;
        struct row_reader_options options = {.from_line = prng_below(&prng, 8)};
        buf_printf(&text, "%sLimits, by ada, today\r\nkey%cvalue", has_mark ? MARK : "", delimiter);
        for (unsigned row = 0; row < (is_long ? 10000U : 10U); row++) {
            draw_text(&prng, 0, &value);
            buf_printf(&text, "\r\n€€€\U0001F6A2%u%c", row, delimiter);
            append_field(&prng, &value, &text);
        }
        cr_assert(read_all(slice_from_buf(&text), &options, &wanted) && wanted.len > 0);
        struct buf input = encoded(slice_from_buf(&text), encodings[seed % 5]);
        const struct slice bytes = slice_from_buf(&input);
        if (!has_mark) options.encoding = encodings[seed % 5];
        const bool ended_well = is_long
                                    ? read_all(bytes, &options, &got)
                                    : read_and_close(open_in_pieces(&prng, bytes), &options, &got);
        cr_assert(ended_well && slice_equal(slice_from_buf(&got), slice_from_buf(&wanted)),
                  "seed %" PRIu64, seed);
        struct buf *all[] = {&text, &input, &wanted, &got, &value};
        for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
            buf_done(all[i]);
    }
}

static void draw_export(uint64_t seed, struct buf *export, struct buf *rows) {
    struct prng prng;
    struct export_tally tally = {0};
    struct buf key = {0}, value = {0};
    prng_init(&prng, seed);
    export_frame_append_header(export);
    for (uint64_t count = prng_below(&prng, 4); count > 0; count--) {
        draw_text(&prng, 1, &key);
        draw_text(&prng, 0, &value);
        json_row_append_with_version(export, slice_from_buf(&key), slice_from_buf(&value), 0,
                                     count == 2);
        export_tally_add(&tally, slice_from_buf(&key), slice_from_buf(&value));
        append_row(rows, slice_from_buf(&key), slice_from_buf(&value));
    }
    export_frame_append_end(export, tally, seed);
    buf_done(&key);
    buf_done(&value);
}

Test(row_reader, an_export_that_is_cut_or_has_a_flipped_bit_never_passes_for_other_rows) {
    for (uint64_t seed = 0; seed < 10; seed++) {
        struct buf export = {0}, rows = {0}, got = {0};
        draw_export(seed, &export, &rows);
        for (size_t len = 1; len <= export.len; len++) {
            bool whole = len >= export.len - 1; /* but for the last line end */
            cr_assert_eq(read_all(slice_make(export.data, len), &any, &got), whole,
                         "seed %" PRIu64 ", %zu bytes", seed, len);
        }
        for (size_t bit = 0; bit < 8 * export.len; bit++) {
            export.data[bit / 8] ^= 1u << bit % 8;
            buf_clear(&got);
            cr_assert(!read_all(slice_from_buf(&export), &any, &got) ||
                          slice_equal(slice_from_buf(&got), slice_from_buf(&rows)),
                      "seed %" PRIu64 ", bit %zu", seed, bit);
            export.data[bit / 8] ^= 1u << bit % 8;
        }
        buf_done(&export);
        buf_done(&rows);
        buf_done(&got);
    }
}

#define HEADER "{\"flotilla_export\":1}\n"
#define ROW "{\"key\":\"a\",\"value\":\"1\"}\n"
#define END "{\"flotilla_export_end\":1,\"rows\":1,\"checksum\":\"dc92144dc2a80100\"}\n"

/* The checksum is pinned: every later release must accept this file. */
Test(row_reader, exports_may_be_joined_but_not_mixed_with_other_rows) {
    reads(&any, HEADER ROW END HEADER ROW END, "a=1|a=1|");
    refuses(&any, HEADER ROW HEADER ROW END, "a=1|line 3:", "cut off");
    refuses(&any, HEADER END, "line 2:", "written with 1 rows, but has 0");
    refuses(&any, ROW END, "a=1|line 2:", "header is missing");
    refuses(&any, ROW HEADER, "a=1|line 2:", "by itself");
    refuses(&any, HEADER ROW END ROW, "a=1|line 4:", "follows the end");
    refuses(&any, "{\"flotilla_export\":2}\n", "line 1:", "does not know");
}

static const struct row_reader_options by_id = {.format = ROW_FORMAT_LIKELY_TABLE,
                                                .csv.names.key = "id"};

Test(row_reader, refuses_documents_without_one_clear_key) {
    refuses(&by_id, "{\"id\":1}\n{\"a\":{\"id\":2}}", "1={\"id\":1}|line 2:", "has no \"id\"");
    refuses(&by_id, "{\"id\":1,\"id\":2}", "line 1:", "more than once");
    refuses(&by_id, "{\"id\":1e3}", "line 1:", "whole number");
    refuses(&by_id, "{\"id\":\"a\\u0000b\"}", "line 1:", "cannot hold");
    refuses(&by_id, "{\"id\":null}", "line 1:", "whole number");
    refuses(&by_id, "[{\"id\":1}]", "line 1:", "jq -c");
    refuses(&by_id, "{\n  \"id\": 1\n}", "line 1:", "jq -c");
    refuses(&any, "{\"id\":1}", "line 1:", "--key-column");
}

/* Released programs took such lines as rows, whatever the names were. */
Test(row_reader, keeps_reading_keys_and_values_as_rows) {
    const struct row_reader_options by_key = {.csv.names.key = "key"};
    reads(&by_id, "{\"key\":\"a\",\"value\":\"1\"}", "a=1|");
    reads(&by_key, "{\"key\":\"a\",\"value\":\"1\"}", "a=1|");
    reads(&by_key, "{\"key\":\"a\",\"n\":1}", "a={\"key\":\"a\",\"n\":1}|");
}

static void append_random_json(struct prng *prng, uint32_t depth, struct buf *out) {
    static const char *const leaves[] = {"1.10",
                                         "-0",
                                         "1E400",
                                         "null",
                                         "[ ]",
                                         "18446744073709551617",
                                         "[\"\\\"},:\\\\\"]",
                                         "[\"\\u00e9\\u0000\"]"};
    if (depth == 0 || prng_below(prng, 3) == 0) {
        buf_printf(out, "%s", leaves[prng_below(prng, sizeof(leaves) / sizeof(leaves[0]))]);
        return;
    }
    buf_printf(out, "{\"v\" :");
    append_random_json(prng, depth - 1, out);
    buf_printf(out, ", \"id\":[");
    append_random_json(prng, depth - 1, out);
    buf_printf(out, "]}");
}

Test(row_reader, keeps_random_documents_and_fields_as_they_are_written) {
    const struct row_reader_options by_fields = {.csv.names = {"id", "v"}};
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 200; round++) {
        struct buf value = {0}, line = {0}, whole = {0}, field = {0};
        uint64_t id = prng_below(&prng, UINT64_MAX);
        append_random_json(&prng, 3, &value);
        buf_printf(&line, "{\"z\":");
        append_random_json(&prng, 3, &line);
        buf_printf(&line, ",\"id\": %" PRIu64 " ,\"v\":\t%s }", id, buf_text(&value));
        buf_printf(&whole, "%" PRIu64 "=%s|", id, buf_text(&line));
        buf_printf(&field, "%" PRIu64 "=%s|", id, buf_text(&value));
        reads(&by_id, buf_text(&line), buf_text(&whole));
        reads(&by_fields, buf_text(&line), buf_text(&field));
        buf_done(&value);
        buf_done(&line);
        buf_done(&whole);
        buf_done(&field);
    }
}

/* ---- the tables of other stores ---- */

Test(row_reader, stores_a_row_whole_if_no_column_is_the_value) {
    reads(&by_id, "id,zip\n007,\"0\"\"1\n\"\n8,\n",
          "007={\"id\":\"007\",\"zip\":\"0\\\"1\\n\"}|8={\"id\":\"8\",\"zip\":\"\"}|");
    reads(&by_id, "Towns\n\nTown | ID\nGraz | 1\n", "1={\"Town\":\"Graz\",\"ID\":\"1\"}|");
    reads(&by_id, ",id,,a,\n0,ID,,x,\n", "ID={\"\":\"0\",\"id\":\"ID\",\"a\":\"x\"}|");
    reads(&by_id, "id,a\n" MARK "id;a\n1;x\n", "1={\"id\":\"1\",\"a\":\"x\"}|");
    refuses(&by_id, "id,a,a\n", "line 1:", "twice");
    refuses(&by_id, "id,,a\n1,2,3\n", "line 2:", "field 2 has no name");
    refuses(&by_id, "id,a\n1,2,3\n", "line 2:", "in quotes");
    refuses(&by_id, "id,a,b\n1,2\n", "line 2:", "2 fields instead of 3");
    refuses(&by_id, "id,a\n1,caf\xe9\n", "line 2:", "--encoding");
    refuses(&by_id, "id,a\nid,a\n", "line 2:", "repeats the header");
    refuses(&by_id, "id,a,b\na,id,c\n", "line 2:", "other columns");
    refuses(&by_id, "Sorted by,id\nid,a,b\n", "line 2:", "title");
    reads(&by_id, "id,iso\nid,id\n", "id={\"id\":\"id\",\"iso\":\"id\"}|");
    refuses(&by_id, "id\n1\n", "line 1:", "--whole-rows");
}

Test(row_reader, gives_no_row_the_names_of_another_table) {
    const struct row_reader_options skipping = {
        .format = ROW_FORMAT_LIKELY_TABLE, .csv.names.key = "id", .from_line = 4};
    refuses(&skipping, "id,a\n1,x\n" MARK "id,b\n2,y\n", "line 3:", "other columns");
}

Test(row_reader, stores_the_column_of_values_unless_told_otherwise) {
    const struct row_reader_options whole = {.format = ROW_FORMAT_LIKELY_TABLE,
                                             .csv.names.whole = true};
    refuses(&by_id, "id,value,unit\n1,2,kg\n", "line 1:", "--whole-rows");
    reads(&by_id, "id,x,y\nid,value\n1,2\n", "1=2|");
    reads(&by_id, "id,x\nid|value\n1|2\n", "1=2|");
    reads(&whole, "key,value\na,1\n", "a={\"key\":\"a\",\"value\":\"1\"}|");
    reads(&whole, "key\na\n", "a={\"key\":\"a\"}|");
    reads(&whole, ROW, "a={\"key\":\"a\",\"value\":\"1\"}|");
    refuses(&whole, "a,1\n", "line 1:", "--key-column");
}

Test(row_reader, any_text_survives_in_a_whole_row) {
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct prng prng;
        struct buf input = {0}, text = {0}, got = {0};
        prng_init(&prng, seed);
        draw_text(&prng, 0, &text);
        buf_append_byte(&text, (uint8_t)prng_between(&prng, 1, 127));
        buf_printf(&input, "id,text\n1,");
        append_field(&prng, &text, &input);
        cr_assert(read_all(slice_from_buf(&input), &by_id, &got), "seed %" PRIu64, seed);
        cJSON *row = cJSON_Parse(buf_text(&got) + strlen("1="));
        cr_assert_str_eq(cJSON_GetStringValue(cJSON_GetObjectItem(row, "text")), buf_text(&text));
        cJSON_Delete(row);
        buf_done(&input);
        buf_done(&text);
        buf_done(&got);
    }
}

Test(row_reader, takes_the_ids_of_mongodb) {
    static const char *const cases[][2] = {
        {"{\"$oid\":\"65F1c0de65f1c0de65f1c0de\"}", "65f1c0de65f1c0de65f1c0de"},
        {"{\"$numberLong\":\"-9007199254740993\"}", "-9007199254740993"},
        {"{ \"$numberInt\" : \"7\" }", "7"},
        {"{\"$numberDouble\":\"7.0\"}", "7"},
        {"7.0", "7"},
        {"{\"$uuid\":\"00112233-4455-6677-8899-AABBCCDDEEFF\"}",
         "00112233-4455-6677-8899-aabbccddeeff"},
        {"{\"$binary\":{\"base64\":\"ABEiM0RVZneImaq7zN3u/w==\",\"subType\":\"04\"}}",
         "00112233-4455-6677-8899-aabbccddeeff"},
        {"{\"$binary\":\"YWI=\",\"$type\":\"00\"}", "ab"},
        {"{\"$date\":\"2026-01-05T00:00:00Z\"}", "2026-01-05T00:00:00Z"},
        {"{\"$date\":{\"$numberLong\":\"-1\"}}", "-1"},
        {"{\"$oid\":\"65f1\"}"},
        {"{\"$oid\":\"65f1c0de65f1c0de65f1c0de\",\"shard\":1}"},
        {"{\"$numberDouble\":\"7.5\"}"},
        {"{\"$numberLong\":\"\"}"},
        {"{\"$binary\":{\"base64\":\"Y\",\"subType\":\"00\"}}"},
        {"{\"year\":\"2026\"}"},
        {"{}"}};
    const struct row_reader_options by_fields = {.csv.names = {"_id", "v"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct buf line = {0}, row = {0};
        buf_printf(&line, "{\"_id\":%s,\"v\":1}", cases[i][0]);
        if (cases[i][1]) {
            buf_printf(&row, "%s=1|", cases[i][1]);
            reads(&by_fields, buf_text(&line), buf_text(&row));
        } else {
            refuses(&by_fields, buf_text(&line), "line 1:", "tostring");
        }
        buf_done(&line);
        buf_done(&row);
    }
}

#define ETCD_ROW "{\"key\":\"YQ==\",\"create_revision\":2,\"mod_revision\":2,\"version\":1"

Test(row_reader, decodes_the_rows_of_etcd_only_when_told) {
    const struct row_reader_options etcd = {.format = ROW_FORMAT_ETCD};
    const char *dump = "{\"header\":{\"cluster_id\":1},\"kvs\":[" ETCD_ROW "}]}";
    reads(&etcd, ETCD_ROW ",\"value\":\"MQ==\"}\n\n" ETCD_ROW "}", "a=1|a=|");
    refuses(&etcd, ETCD_ROW ",\"value\":\"plain\"}", "line 1:", "not base64");
    refuses(&any, ETCD_ROW "}", "line 1:", "--format etcd");
    refuses(&any, dump, "line 1:", "--from-etcd");
    refuses(&etcd, dump, "line 1:", "jq -c");
    refuses(&by_id, "{\n  \"header\": {\n    \"revision\": 2", "line 1:", "--from-etcd");
}
