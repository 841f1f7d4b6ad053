#include "base/json.h"

#include <criterion/criterion.h>

#include "base/json_scan.h"
#include "base/prng.h"

static void expect_printed(cJSON *object, const char *wanted) {
    struct buf out = {0};
    json_print_take(&out, object);
    buf_append_byte(&out, 0);
    cr_expect_str_eq((const char *)out.data, wanted);
    buf_done(&out);
}

/* Whoever reads numbers as doubles must get the number that was meant, or a string. */
Test(json, numbers_above_2_to_the_53_are_strings) {
    cJSON *object = json_object();
    json_add_u64(object, "exact", UINT64_C(9007199254740992));
    json_add_u64(object, "beyond", UINT64_C(9007199254740993));
    json_add_u64(object, "largest", UINT64_MAX);
    json_add_i64(object, "low", -INT64_C(9007199254740992));
    json_add_i64(object, "lower", -INT64_C(9007199254740993));
    json_add_i64(object, "lowest", INT64_MIN);
    expect_printed(object, "{\"exact\":9007199254740992,\"beyond\":\"9007199254740993\","
                           "\"largest\":\"18446744073709551615\",\"low\":-9007199254740992,"
                           "\"lower\":\"-9007199254740993\",\"lowest\":\"-9223372036854775808\"}");
}

/* Shells and regular expressions read these too: no exponents, no more digits than asked for. */
Test(json, numbers_are_plain_digits) {
    cJSON *object = json_object();
    json_add_u64(object, "round", UINT64_C(1000000000000000));
    json_add_decimal(object, "rate", 30700.4, 0);
    json_add_decimal(object, "ms", 0.36049, 3);
    cJSON *list = json_add_array(object, "list");
    json_add_u64(list, NULL, 1);
    json_add_u64(list, NULL, 2);
    json_add_null(object, "nothing");
    expect_printed(object, "{\"round\":1000000000000000,\"rate\":30700,\"ms\":0.360,\"list\":[1,2],"
                           "\"nothing\":null}");
}

/* A key of any bytes has one form that nobody mistakes for another key's. */
Test(json, bytes_that_are_no_text_are_hexadecimal_under_another_name) {
    cJSON *object = json_object();
    json_add_bytes(object, "key", SLICE_LITERAL("gr\xc3\xbc\xc3\x9f \"dich\"\n"), false);
    json_add_bytes(object, "value", SLICE_LITERAL("a\0b"), false);
    expect_printed(object,
                   "{\"key\":\"gr\xc3\xbc\xc3\x9f \\\"dich\\\"\\n\",\"value_hex\":\"610062\"}");
    object = json_object();
    json_add_bytes(object, "broken", SLICE_LITERAL("\xc3("), false);
    json_add_bytes(object, "asked", SLICE_LITERAL("a"), true);
    json_add_escaped(object, "escaped", SLICE_LITERAL("a\\\x01\"\xff"));
    expect_printed(object, "{\"broken_hex\":\"c328\",\"asked_hex\":\"61\","
                           "\"escaped\":\"a\\\\x5c\\\\x01\\\\x22\\\\xff\"}");
}

/* No digit, bracket or quote inside a string may pass for one outside. */
Test(json, tokens_are_taken_as_they_were_joined) {
    const char *const tokens[] = {"\"\"",
                                  "\"1,\"",
                                  "\"\\\"2\"",
                                  "\"\\\\\"",
                                  "\"}\\\\\\\"\"",
                                  "0",
                                  "-1.50e+3",
                                  "18446744073709551617",
                                  "{",
                                  "]"};
    struct prng prng;
    struct buf text = {0};
    const char *joined[500];
    prng_init(&prng, 1);
    for (size_t i = 0; i < 500; i++) {
        joined[i] = i % 2 ? "," : tokens[prng_below(&prng, sizeof(tokens) / sizeof(*tokens))];
        buf_append(&text, slice_from_text(joined[i]));
    }
    struct slice rest = slice_from_buf(&text);
    for (size_t i = 0; i < 500; i++) {
        const struct slice token = json_take_token(&rest);
        cr_assert(slice_equal(token, slice_from_text(joined[i])), "%s", joined[i]);
        cr_assert_eq(json_token_is_number(token), strchr("-01", *joined[i]) != NULL);
    }
    cr_expect_eq(rest.len, 0);
    buf_done(&text);
}

Test(json, escapes_that_would_cut_a_string_short_are_found) {
    cr_expect_eq(json_check_escapes(SLICE_LITERAL("\\u0100\\u0001\\\\u0000"), false),
                 JSON_ESCAPES_SOUND);
    cr_expect_eq(json_check_escapes(SLICE_LITERAL("\\u0000\\u12"), false), JSON_ESCAPES_ZERO);
    cr_expect_eq(json_check_escapes(SLICE_LITERAL("\\u0000"), true), JSON_ESCAPES_SOUND);
    cr_expect_eq(json_check_escapes(SLICE_LITERAL("\\u0000\\u123"), true), JSON_ESCAPES_BROKEN);
    cr_expect_eq(json_check_escapes(SLICE_LITERAL("C:\\users"), false), JSON_ESCAPES_BROKEN);
}
