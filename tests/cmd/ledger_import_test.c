/* What `ledger import` makes of amounts, dates and files: one reading, or none. */
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/prng.h"
#include "cmd/ledger/import/sorter.h"
#include "cmd/moment.h"
#include "layers/ledger/files/date.h"
#include "layers/ledger/files/number.h"
#include "layers/ledger/files/reader.h"
#include "storage/mvcc.h"

/* ---- amounts ---- */

/* Returns what is wrong, or NULL. */
static const char *read_cents(const char *text, unsigned marks, txn_amount *ret_cents) {
    struct import_number number;
    bool is_ambiguous;
    if (!import_number_parse(slice_from_text(text), &number)) return "no number";
    if (!import_number_fits_currency(number.currency, "EUR")) return "other currency";
    return import_number_value(&number, marks, 2, &is_ambiguous, ret_cents);
}

static void is_cents(const char *text, unsigned marks, int64_t expected) {
    txn_amount cents = 0;
    const char *wrong = read_cents(text, marks, &cents);
    cr_expect(!wrong && cents == expected, "%s: %s", text, wrong ? wrong : "another amount");
}

static void is_no_amount(const char *text, unsigned marks, const char *why) {
    txn_amount cents;
    const char *wrong = read_cents(text, marks, &cents);
    cr_expect(wrong && strstr(wrong, why), "%s: %s", text, wrong ? wrong : "it is taken");
}

Test(ledger_import, reads_amounts_that_have_one_reading) {
    is_cents("100,00", IMPORT_ANY_MARK, 10000);
    is_cents("1.000,5", IMPORT_ANY_MARK, 100050);
    is_cents("1,000,000", IMPORT_ANY_MARK, 100000000);
    is_cents("1,23,456.70", IMPORT_ANY_MARK, 12345670);
    is_cents("0.120", IMPORT_ANY_MARK, 12);
    is_cents(".5", IMPORT_ANY_MARK, 50);
    is_cents("(€5.00)", IMPORT_ANY_MARK, -500);
    is_cents("5,00- EUR", IMPORT_ANY_MARK, -500);
    is_cents("5.00 DR", IMPORT_ANY_MARK, -500);
    is_cents("5.00 Cr", IMPORT_ANY_MARK, 500);
    is_cents("1.230", IMPORT_POINT, 123);
    is_cents("1.230", IMPORT_COMMA, 123000);
}

Test(ledger_import, never_guesses_or_rounds_an_amount) {
    static const char *const no_numbers[] = {"",    "-",    "1e5",  "1.2.3",    "12,34.5",
                                             "(5",  "-5-",  "(-5)", "1.000.00", "5 6",
                                             "NaN", "1..0", "5.",   "#REF!",    "1,000 000"};
    for (size_t i = 0; i < sizeof(no_numbers) / sizeof(no_numbers[0]); i++)
        is_no_amount(no_numbers[i], IMPORT_ANY_MARK, "no number");
    is_no_amount("1.230", IMPORT_ANY_MARK, "--decimal-mark");
    is_no_amount("1,230", IMPORT_ANY_MARK, "--decimal-mark");
    is_no_amount("1,50", IMPORT_POINT, "decimal point");
    is_no_amount("0.125", IMPORT_ANY_MARK, "never rounded");
    is_no_amount("$5.00", IMPORT_ANY_MARK, "other currency");
    is_no_amount("5.0k", IMPORT_ANY_MARK, "other currency");
    is_no_amount("1000000000000000000000000000000000000", IMPORT_ANY_MARK, "too large");
}

Test(ledger_import, reads_back_amounts_in_any_style) {
    static const char *const groups[] = {"", ".", ",", " ", "'", "\u00a0", "\u202f"};
    static const char *const minus[][2] = {
        {"-", ""}, {"", "-"}, {"(", ")"}, {"\u2212", "\u00a0€"}, {"EUR -", ""}};
    struct buf text = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 5000; round++) {
        const uint64_t cents = prng_next(&prng) >> prng_between(&prng, 1, 63);
        const char *group = groups[prng_below(&prng, 7)];
        const char *const *sign = minus[prng_below(&prng, 5)];
        const bool has_comma = group[0] == '.' || (group[0] != ',' && round % 2);
        char whole[24];
        const int len = snprintf(whole, sizeof(whole), "%" PRIu64, cents / 100);
        buf_assign(&text, slice_from_text(sign[0]));
        for (int i = 0; i < len; i++)
            buf_printf(&text, "%s%c", i > 0 && (len - i) % 3 == 0 ? group : "", whole[i]);
        buf_printf(&text, "%c%02" PRIu64 "%s", has_comma ? ',' : '.', cents % 100, sign[1]);
        is_cents(buf_text(&text), IMPORT_ANY_MARK, -(int64_t)cents);
    }
    buf_done(&text);
}

/* ---- dates ---- */

/* `expected` is the moment in UTC, or a part of what is wrong. */
static void means_in(struct import_zone zone, const char *text, unsigned formats,
                     const char *expected) {
    struct import_date date;
    uint64_t ms = 0;
    bool needs_flag;
    const char *wrong = import_date_parse(slice_from_text(text), formats, &needs_flag, &date);
    if (!wrong) wrong = import_date_moment(&date, &zone, &needs_flag, &ms);
    const struct utc_text moment = moment_format(ms << MVCC_TS_COUNTER_BITS);
    const char *found = wrong ? wrong : moment.text;
    cr_expect(strstr(found, expected), "%s: %s", text, found);
}

static void means(const char *text, unsigned formats, const char *expected) {
    means_in((struct import_zone){0}, text, formats, expected);
}

Test(ledger_import, reads_dates_that_have_one_reading) {
    static const char *const texts[] = {"2024-03-15",  "2024/3/15",     "20240315",
                                        "15.03.2024",  "3/15/2024",     "3/15/24",
                                        "15 Mar 2024", "15. März 2024", "Fri, March 15th, 2024"};
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
        means(texts[i], IMPORT_ANY_ORDER, "2024-03-15T12:00:00.000Z");
    means("2024-03-15T00:30:07.2509+05:30", IMPORT_ANY_ORDER, "2024-03-14T19:00:07.250Z");
    means("3/15/2024 12:05 AM -0500", IMPORT_ANY_ORDER, "2024-03-15T05:05:00");
    means("01/02/99", IMPORT_DMY, "1999-02-01");
    means("1710460800.5", IMPORT_UNIX, "2024-03-15T00:00:00.500Z");
    means("1710460800500", IMPORT_UNIX_MS, "2024-03-15T00:00:00.500Z");
    means("45366", IMPORT_EXCEL, "2024-03-15T12:00");
}

Test(ledger_import, never_guesses_a_date) {
    means("01/02/2024", IMPORT_ANY_ORDER, "--date-format dmy");
    means("15.03.24", IMPORT_ANY_ORDER, "--date-format dmy");
    means("1710460800", IMPORT_ANY_ORDER, "--date-format unix");
    means("13/01/2024", IMPORT_MDY, "other dates");
    means("2023-02-29", IMPORT_ANY_ORDER, "not a date");
    means("2024-03-15 14:05 CST", IMPORT_ANY_ORDER, "not a date");
    means("2024-03-15 14:05", IMPORT_ANY_ORDER, "--time-zone");
    means("1970-06-01", IMPORT_ANY_ORDER, "before 1971");
}

Test(ledger_import, asks_which_time_is_meant_when_the_clocks_change) {
    const struct import_zone local = {IMPORT_ZONE_LOCAL};
    const struct import_zone earlier = {IMPORT_ZONE_LOCAL, .at_change = IMPORT_EARLIER_TIME};
    const struct import_zone later = {IMPORT_ZONE_LOCAL, .at_change = IMPORT_LATER_TIME};
    cr_assert(setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1) == 0);
    tzset();
    means_in(local, "2024-10-27 01:30", IMPORT_YMD, "2024-10-26T23:30");
    means_in(local, "2024-10-27 03:30", IMPORT_YMD, "2024-10-27T02:30");
    means_in(local, "2024-10-27 02:30", IMPORT_YMD, "--ambiguous-time");
    means_in(local, "2024-03-31 02:30", IMPORT_YMD, "--ambiguous-time");
    means_in(earlier, "2024-10-27 02:30", IMPORT_YMD, "2024-10-27T00:30");
    means_in(later, "2024-10-27 02:30", IMPORT_YMD, "2024-10-27T01:30");
    means_in(earlier, "2024-03-31 02:30", IMPORT_YMD, "2024-03-31T00:30");
}

Test(ledger_import, agrees_with_the_c_library_on_any_moment) {
    struct prng prng;
    prng_init(&prng, 2);
    for (int round = 0; round < 2000; round++) {
        const time_t when = (time_t)prng_between(&prng, 31536000, 3187296000 - 1); /* to 2070 */
        char iso[64], other[64];
        struct tm parts;
        cr_assert(gmtime_r(&when, &parts) && strftime(iso, sizeof(iso), "%FT%T", &parts));
        cr_assert(strftime(other, sizeof(other), "%d.%m.%Y %T UTC", &parts));
        means(other, IMPORT_DMY, iso);
        cr_assert(strftime(other, sizeof(other), "%a %b %d, %Y %I:%M:%S %p +0000", &parts));
        means(other, IMPORT_ANY_ORDER, iso);
    }
}

/* ---- files ---- */

static void append_row(struct buf *out, const struct import_row *row) {
    buf_printf(out, "%" PRIu64 "%s", row->line, row->kind == IMPORT_WRONG_ROW ? "!" : "");
    for (enum import_role role = 0; role < IMPORT_ROLES && row->kind == IMPORT_ROW; role++) {
        if (row->fields[role].len == 0 || role == IMPORT_TIME) continue;
        buf_append_byte(out, ' ');
        buf_append(out, row->fields[role]);
    }
    buf_append_byte(out, '|');
}

/* Expects for each row of the second pass its line and its fields. A remark has only its line, and
 * a wrong row a "!". Of a file that cannot be read, it expects a part of the sentence. */
static void reads_bytes(struct import_reader_options options, struct slice input,
                        const char *expected) {
    const int fd = memfd_create("rows", MFD_CLOEXEC);
    struct import_reader reader = {0};
    struct import_row row;
    struct buf out = {0}, error = {0};
    cr_assert_eq(pwrite(fd, input.data, input.len, 0), (ssize_t)input.len);
    enum status status = import_reader_open(&reader, fd, &options, &error);
    for (int pass = 0; pass < 2 && status == STATUS_OK; pass++) {
        buf_clear(&out);
        cr_assert_eq(import_reader_rewind(&reader, &error), STATUS_OK);
        while ((status = import_reader_next(&reader, &error, &row)) == STATUS_OK)
            append_row(&out, &row);
        if (status == STATUS_NOT_FOUND) status = STATUS_OK;
    }
    if (status == STATUS_OK)
        cr_expect_str_eq(buf_text(&out), expected);
    else
        cr_expect(strstr(buf_text(&error), expected), "%s", buf_text(&error));
    import_reader_done(&reader);
    buf_done(&out);
    buf_done(&error);
    cr_assert_eq(close(fd), 0);
}

static void reads(const char *input, const char *expected) {
    reads_bytes((struct import_reader_options){0}, slice_from_text(input), expected);
}

#define HEADER "date,from,to,amount\n"
#define ROW "2024-01-02,a,b,5.0\n"
#define FIELDS " 2024-01-02 a b 5.0|"

Test(ledger_import, finds_the_rows_between_titles_and_totals) {
    reads("Bank;4711\r\n\r\n To ;Amount (EUR);DATE;Time;From;\r\nb;5,0;1.2.24;9:00;a;\r\n"
          "Total;5,0\r\nPrinted on 3.2.24",
          "4 1.2.24 9:00 a b 5,0|5|6|");
    reads_bytes((struct import_reader_options){.delimiter = ';'},
                SLICE_LITERAL("sep=,\n" HEADER ROW), "3" FIELDS);
    reads(HEADER ROW HEADER ROW, "2" FIELDS "3|4" FIELDS);
    reads_bytes((struct import_reader_options){.columns = "date,from,to,amount"},
                SLICE_LITERAL("Since 2024\n" ROW), "1|2" FIELDS);
}

Test(ledger_import, takes_no_broken_row_for_a_remark) {
    reads(HEADER ROW ",a,b,7.0\n", "2" FIELDS "3 a b 7.0|");
    reads(HEADER "x;2024-01-02;a;b;5\n" ROW, "2!|3" FIELDS);
    reads(HEADER ROW "2024-01-02,a,b,1,000.00\n2024-01-02,a\n\"b\n", "2" FIELDS "3!|4!|5!|");
    reads(HEADER ROW "date,to,from,amount\n", "2" FIELDS "3!|");
}

Test(ledger_import, names_the_flag_for_a_header_that_is_unclear) {
    reads("x\nday,from,to,amount\n", "line 2 seems to be the header, but no column has the dates");
    reads("Post Date,Transaction Date,from,to,amount\n", "--date-column");
    reads("date,amount\n", "--counter-account");
    reads("date,account,amount\n", "--id-column");
    reads(ROW, "--columns");
}

Test(ledger_import, takes_the_encoding_from_the_mark_or_the_flag_and_guesses_none) {
    const struct import_reader_options western = {.encoding = "windows-1252"};
    struct buf wide = buf_from_slice(SLICE_LITERAL("\xff\xfe"));
    for (const char *at = HEADER "2024-01-02,\xe9,b,5\n"; *at; at++) {
        buf_append_byte(&wide, (uint8_t)*at);
        buf_append_byte(&wide, 0);
    }
    reads_bytes((struct import_reader_options){0}, slice_from_buf(&wide), "2 2024-01-02 é b 5|");
    reads_bytes(western, slice_from_buf(&wide), "2 2024-01-02 é b 5|");
    const struct slice unmarked = slice_make(wide.data + 2, wide.len - 2);
    reads_bytes((struct import_reader_options){0}, unmarked, "line 1: it has zero bytes");
    reads_bytes((struct import_reader_options){.encoding = "windows-1252"}, unmarked,
                "line 1: it has zero bytes");
    reads_bytes((struct import_reader_options){.encoding = "utf-16le"}, unmarked,
                "2 2024-01-02 é b 5|");
    buf_done(&wide);
    reads_bytes(western, SLICE_LITERAL(HEADER "2024-01-02,\xe9,b,5 \x80\n"),
                "2 2024-01-02 é b 5 €|");
    reads_bytes(western, SLICE_LITERAL(HEADER ROW "\x81"), "line 3: it is not windows-1252");
    reads(HEADER ROW "2024-01-02,\xe9,b,5\n",
          "line 3: it is not UTF-8; name the file's encoding with --encoding");
    reads("\ufeff" HEADER "\xe9\n", "line 2: it is not UTF-8, although");
    reads_bytes((struct import_reader_options){0},
                SLICE_LITERAL("date,from,to,amount,x\n2024-01-02,a,b,5.0,\0"), "2" FIELDS);
    reads("PK\3\4\x14\n", "save the sheet as CSV");
}

Test(ledger_import, keeps_the_digits_of_json) {
    reads(
        "{\"id\":\"\\\"1\",\"date\":20240102,\"legs\":{\"a\":-90071992547409931,\"b\":0.10}}\n"
        "{\"id\":2,\"legs\":[{\"account\":\"c\",\"amount\":\"1\"}],\"data\":{\"n\":1.50}}\n"
        "{\"id\":3,\"id\":4}\n{\"id\":\"a\\u0000b\"}\n{",
        "1 \"1 20240102 a -90071992547409931|1 \"1 20240102 b 0.10|2 2 c 1 {\"n\":1.50}|3!|4!|5!|");
    reads("[\n{\"id\":1},\n", "jq -c");
}

#define FED_MOMENT \
    "\"version\":\"262144000\",\"at\":\"262144000\",\"time\":\"1970-01-01T00:00:01.000Z\","
#define FED_LEGS "\"data\":\"2024-01-02\",\"legs\":[{\"account\":\"a\",\"amount\":\"5\"}]}\n"
#define FED "{\"type\":\"transfer\",\"id\":\"t\",\"transfer\":\"t\"," FED_MOMENT FED_LEGS

Test(ledger_import, takes_the_id_and_time_of_a_feed_only_by_their_flags) {
    const struct import_reader_options by_data = {.names.given[IMPORT_DATE] = "data"};
    const struct import_reader_options by_time = {
        .names.given = {[IMPORT_ID] = "id", [IMPORT_DATE] = "time"}};
    const char *timed = "1 t 1970-01-01T00:00:01.000Z a 5 2024-01-02|";
    reads_bytes(by_data, SLICE_LITERAL(FED), "1 t 2024-01-02 a 5|");
    reads_bytes(by_time, SLICE_LITERAL(FED), timed);
    reads(FED, "--date-column");
    reads("{\"id\":\"t\"," FED_MOMENT FED_LEGS, timed); /* as the shell prints it */
}

/* ---- sorting ---- */

Test(ledger_import, sorts_more_than_its_memory_holds) {
    enum { COUNT = 3000, STEP = 1237 }; /* which have no common divisor */
    static const size_t memories[] = {1, 200000, 1 << 24};
    struct buf record = {0}, error = {0};
    for (size_t kind = 0; kind < 3; kind++) {
        struct import_sorter *sorter = import_sorter_new(memories[kind]);
        struct slice found;
        for (uint64_t i = 0; i < COUNT; i++) {
            buf_clear(&record);
            encode_u64_be(&record, i * STEP % COUNT);
            buf_printf(&record, "%*s", (int)(i * STEP % COUNT % 500), "");
            cr_assert_eq(import_sorter_add(sorter, slice_from_buf(&record), &error), STATUS_OK);
        }
        for (int pass = 0; pass < 2; pass++) {
            uint64_t count = 0;
            cr_assert_eq(import_sorter_rewind(sorter, &error), STATUS_OK);
            for (; import_sorter_next(sorter, &error, &found) == STATUS_OK; count++) {
                struct decoder in = decoder_make(found);
                cr_assert(decode_u64_be(&in) == count && found.len == 8 + count % 500);
            }
            cr_assert_eq(count, COUNT);
        }
        import_sorter_free(sorter);
    }
    buf_done(&record);
}
