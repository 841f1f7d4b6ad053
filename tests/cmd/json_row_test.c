#include "cmd/rows/json_row.h"

#include <criterion/criterion.h>

static void reads(const char *line, struct slice key, struct slice value) {
    struct json_row row = {0};
    struct buf error = {0};
    cr_assert_eq(json_row_parse(slice_from_text(line), &row, &error), STATUS_OK, "%s", line);
    cr_expect(slice_equal(slice_from_buf(&row.key), key), "%s", line);
    cr_expect(slice_equal(slice_from_buf(&row.value), value), "%s", line);
    json_row_done(&row);
}

static void refuses(const char *line, const char *words) {
    struct json_row row = {0};
    struct buf error = {0};
    cr_assert_eq(json_row_parse(slice_from_text(line), &row, &error), STATUS_INVALID, "%s", line);
    cr_expect(strstr((const char *)error.data, words), "%s: %s", line, (const char *)error.data);
    json_row_done(&row);
    buf_done(&error);
}

Test(json_row, reads_what_other_programs_write) {
    reads(" {\"value\": \"\", \"key\": \"a\"}\t", SLICE_LITERAL("a"), SLICE_EMPTY);
    reads("{\"key\":\"\\u00e9\\ud83d\\udea2\",\"value\":\"\\\\u0000\\/\",\"version\":\"7\"}",
          SLICE_LITERAL("\u00e9\U0001f6a2"), SLICE_LITERAL("\\u0000/"));
    reads("{\"key_hex\":\"00Ff\",\"value_hex\":\"\"}", SLICE_LITERAL("\0\xff"), SLICE_EMPTY);
}

/* A time in seconds or microseconds would delete the key at once, or never. */
Test(json_row, a_deadline_is_in_milliseconds_or_absent) {
#define ROW "{\"key\":\"a\",\"value\":\"1\",\"expires_at_ms\":"
    reads(ROW "null}", SLICE_LITERAL("a"), SLICE_LITERAL("1"));
    reads(ROW "0}", SLICE_LITERAL("a"), SLICE_LITERAL("1"));
    reads(ROW "\"1798761600000\"}", SLICE_LITERAL("a"), SLICE_LITERAL("1"));
    refuses(ROW "1798761600}", "milliseconds");
    refuses(ROW "1798761600000000}", "milliseconds");
    refuses(ROW "-1}", "milliseconds");
    refuses(ROW "true}", "milliseconds");
    refuses(ROW "1798761600000,\"expires_at_ms\":0}", "twice");
#undef ROW
}

/* A double would round the first. */
Test(json_row, reads_a_whole_number_digit_by_digit) {
    reads("{\"version\":{\"a:\":[1]},\"key\":\"\\\":\",\"value\": -9007199254740993 }",
          SLICE_LITERAL("\":"), SLICE_LITERAL("-9007199254740993"));
    reads("{\"value\":250000,\"key\":7}", SLICE_LITERAL("7"), SLICE_LITERAL("250000"));
    refuses("{\"key\":\"a\",\"value\":1e3}", "in quotes");
    refuses("{\"key_hex\":61,\"value\":\"\"}", "in quotes");
}

/* cJSON takes each of these, and would give other bytes than were meant. */
Test(json_row, refuses_what_would_be_misread) {
    refuses("{\"key\":\"a\\u0000b\",\"value\":\"\"}", "key_hex");
    refuses("{\"key\":\"C:\\users\",\"value\":\"\"}", "four hexadecimal digits");
    refuses("{\"key\":\"caf\xe9\",\"value\":\"\"}", "UTF-8");
    refuses("{\"key\":\"a\",\"value\":\"1\"}\r{\"key\":\"b\",\"value\":\"2\"}", "text follows");
    refuses("{\"key\":\"a\",\"key_hex\":\"62\",\"value\":\"\"}", "give one");
    refuses("{\"key\":\"a\",\"value\":1.10}", "in quotes");
    refuses("{\"key\":\"a\",\"value\":\"\",\"deleted\":true}", "\"deleted\" is not known");
    refuses("{\"key\":\"a\"}", "no \"value\"");
}

Test(json_row, names_the_way_out) {
    refuses("[{\"key\":\"a\",\"value\":\"1\"}]", "jq -c '.[]'");
    refuses("{", "jq -c .");
    refuses("a\t1", "not a JSON object");
    refuses("{\"key_hex\":\"abc\",\"value\":\"\"}", "pairs");
    refuses("{\"key\":\"\",\"value\":\"\"}", "1 to 4096");
}
