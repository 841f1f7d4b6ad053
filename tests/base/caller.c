#include "base/access/caller.h"

#include <criterion/criterion.h>

#include "base/prng.h"

static void expect_description(const char *user, const char *address, const char *name,
                               const char *expected) {
    const struct caller caller =
        caller_make(slice_from_text(user), slice_from_text(address), slice_from_text(name));
    struct buf text = {0};
    caller_describe(&caller, &text);
    cr_expect_str_eq(buf_text(&text), expected);
    buf_done(&text);
}

/* A description claims nothing that is not known. */
Test(caller, is_described_by_what_is_known) {
    expect_description("ada", "[::1]:7", "close", "close (user ada, [::1]:7)");
    expect_description("", "10.0.0.7:7", "close", "close (10.0.0.7:7)");
    expect_description("ada", "", "", "an unnamed client (user ada)");
    expect_description("", "", "", "an unknown client");
}

/* A name cannot end its quotes in a log line, begin another line, or steer a terminal. */
Test(caller, makes_any_name_harmless) {
    expect_description("", "", "a\"b\\c\n\x1b[2J\xc3\xa9", "a?b?c??[2J?");
    expect_description("", "", " a b ", "?a b?");
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 1000; round++) {
        uint8_t bytes[2 * CALLER_NAME_BYTES_MAX];
        size_t len = prng_between(&prng, 0, sizeof(bytes));
        for (size_t i = 0; i < len; i++)
            bytes[i] = (uint8_t)prng_next(&prng);
        const struct caller caller = caller_make(SLICE_EMPTY, SLICE_EMPTY, slice_make(bytes, len));
        size_t characters = 0;
        for (size_t at = 0; at < len && characters < CALLER_NAME_BYTES_MAX; characters++) {
            uint32_t code_point;
            const size_t step = slice_decode_utf8(slice_make(bytes + at, len - at), &code_point);
            at += step > 0 ? step : 1;
        }
        cr_assert_eq(strlen(caller.name), characters);
        for (const char *at = caller.name; *at; at++)
            cr_assert(*at >= ' ' && *at <= '~' && *at != '"' && *at != '\\');
    }
}
