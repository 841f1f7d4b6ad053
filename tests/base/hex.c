#include "base/hex.h"

#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/prng.h"

static void draw_bytes(struct prng *prng, struct buf *bytes) {
    buf_clear(bytes);
    for (uint64_t left = prng_below(prng, 40); left > 0; left--)
        buf_append_byte(bytes, (uint8_t)prng_next(prng));
}

/* Stored keys and names hold these digits, so they must stay what printf would write. */
Test(hex, any_bytes_are_written_as_printf_would_and_read_back) {
    struct prng prng;
    struct buf bytes = {0}, wanted = {0}, text = {0}, again = {0};
    prng_init(&prng, 1);
    for (int round = 0; round < 500; round++) {
        draw_bytes(&prng, &bytes);
        buf_clear(&wanted);
        buf_clear(&text);
        buf_clear(&again);
        for (size_t i = 0; i < bytes.len; i++)
            buf_printf(&wanted, "%02x", bytes.data[i]);
        hex_append(&text, slice_from_buf(&bytes));
        cr_assert(slice_equal(slice_from_buf(&text), slice_from_buf(&wanted)));
        cr_assert(hex_is_lower_case(slice_from_buf(&text)));
        cr_assert(hex_parse(slice_from_buf(&text), &again));
        cr_assert(slice_equal(slice_from_buf(&again), slice_from_buf(&bytes)));

        uint64_t id = prng_next(&prng) >> prng_below(&prng, 64), read = 0;
        buf_clear(&text);
        buf_printf(&text, round % 2 ? "%016" PRIx64 : "%016" PRIX64, id);
        cr_assert(hex_parse_id(slice_from_buf(&text), &read) && read == id);
    }
    buf_done(&bytes);
    buf_done(&wanted);
    buf_done(&text);
    buf_done(&again);
}

Test(hex, every_byte_has_an_escape_and_only_digits_are_read) {
    for (unsigned value = 0; value < 256; value++) {
        char wanted[8];
        struct buf text = {0};
        uint8_t byte = 0;
        snprintf(wanted, sizeof(wanted), "\\x%02x", value);
        hex_append_escape(&text, (uint8_t)value);
        cr_assert_str_eq(buf_text(&text), wanted);
        cr_assert(hex_read_escape(slice_from_buf(&text), &byte) && byte == value);
        cr_assert_not(hex_read_escape(slice_make(text.data, 3), &byte));
        text.data[3] = (uint8_t)value;
        const bool is_lower = value && strchr("0123456789abcdef", (int)value);
        const bool is_upper = value && strchr("ABCDEF", (int)value);
        cr_assert_eq(hex_read_escape(slice_from_buf(&text), &byte), is_lower || is_upper);
        cr_assert_eq(hex_is_lower_case(slice_make(text.data + 3, 1)), is_lower);
        buf_done(&text);
    }
}

Test(hex, a_refusal_changes_nothing) {
    struct buf out = {0};
    uint64_t id = 7;
    cr_expect_not(hex_parse(SLICE_LITERAL("6"), &out));
    cr_expect_not(hex_parse(SLICE_LITERAL("616"), &out));
    cr_expect_not(hex_parse(SLICE_LITERAL("616g"), &out));
    cr_expect_not(hex_parse_id(SLICE_LITERAL("0123456789abcd"), &id));
    cr_expect_not(hex_parse_id(SLICE_LITERAL("0x23456789abcdef"), &id));
    cr_expect_not(hex_parse_id(SLICE_LITERAL("0123456789abcdef01"), &id));
    cr_expect(out.len == 0 && id == 7);
    buf_done(&out);
}
