/* A row's key behind a prefix. The tuples' bytes are those of FoundationDB's design/tuple.md. */
#include "cmd/rows/key_prefix.h"

#include <criterion/criterion.h>

static const struct key_prefix tuple = {{(const uint8_t *)"\2t", 3}, .is_tuple = true};

static void gives(const struct key_prefix *prefix, const char *id, struct slice key) {
    struct json_row row = {0};
    struct buf line = {0}, error = {0};
    buf_printf(&line, "{\"id\":%s}", id);
    cr_assert_eq(json_row_parse_document(slice_from_buf(&line), (struct json_fields){.key = "id"},
                                         &row, &error),
                 STATUS_OK, "%s", id);
    const enum status status = key_prefix_apply(prefix, &row, &error);
    cr_expect(key.len > 0 ? status == STATUS_OK && slice_equal(slice_from_buf(&row.key), key)
                          : status == STATUS_INVALID,
              "%s", id);
    json_row_done(&row);
    buf_done(&line);
    buf_done(&error);
}

Test(key_prefix, stands_before_the_text_of_a_key_within_the_limit) {
    static const uint8_t zeros[TXN_KEY_BYTES_MAX];
    gives(&(struct key_prefix){SLICE_LITERAL("books/")}, "17", SLICE_LITERAL("books/17"));
    gives(&(struct key_prefix){slice_make(zeros, sizeof(zeros))}, "1", SLICE_EMPTY);
}

Test(key_prefix, makes_a_key_the_next_element_of_a_tuple) {
    gives(&tuple, "\"007\"", SLICE_LITERAL("\2t\0\002007\0"));
    gives(&tuple, "0", SLICE_LITERAL("\2t\0\x14"));
    gives(&tuple, "256", SLICE_LITERAL("\2t\0\x16\1\0"));
    gives(&tuple, "{\"$numberLong\":\"-5551212\"}", SLICE_LITERAL("\2t\0\x11\xab\x4b\x93"));
    gives(&tuple, "18446744073709551616", SLICE_LITERAL("\2t\0\x1d\x09\1\0\0\0\0\0\0\0\0"));
    gives(&tuple, "{\"$binary\":{\"base64\":\"AP8=\",\"subType\":\"00\"}}",
          SLICE_LITERAL("\2t\0\1\0\xff\xff\0"));
    gives(&tuple, "{\"$uuid\":\"61626364-6566-6768-696a-6b6c6d6e6f70\"}",
          SLICE_LITERAL("\2t\0\060abcdefghijklmnop"));
    char huge[700] = {0};
    memset(huge, '9', sizeof(huge) - 1);
    gives(&tuple, huge, SLICE_EMPTY);
}

Test(key_prefix, keeps_the_parts_of_a_key_apart) {
    const struct slice line = SLICE_LITERAL("{\"shop\":\"a/b\",\"day\":1}");
    const struct json_fields slash_first = {.key = "shop,day"}, slash_last = {.key = "day,shop"};
    const struct key_prefix none = {0};
    struct json_row row = {0};
    struct buf error = {0};
    cr_assert_eq(json_row_parse_document(line, slash_first, &row, &error), STATUS_OK);
    cr_expect_eq(key_prefix_apply(&none, &row, &error), STATUS_INVALID);
    cr_expect_eq(key_prefix_apply(&tuple, &row, &error), STATUS_OK);
    cr_expect(slice_equal(slice_from_buf(&row.key), SLICE_LITERAL("\2t\0\2a/b\0\x15\1")));
    cr_assert_eq(json_row_parse_document(line, slash_last, &row, &error), STATUS_OK);
    cr_expect_eq(key_prefix_apply(&none, &row, &error), STATUS_OK);
    cr_expect(slice_equal(slice_from_buf(&row.key), SLICE_LITERAL("1/a/b")));
    json_row_done(&row);
    buf_done(&error);
}
