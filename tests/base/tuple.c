/* Any key can be walked and shown as a tuple. tests/clients/c/tuple_test.c checks the values. */
#include "base/tuple.h"

#include <criterion/criterion.h>

#include "base/printable.h"
#include "base/prng.h"

#define KEY SLICE_LITERAL
#define ROUNDS 20000

static void expect_shown(struct slice key, const char *expected) {
    struct buf shown = {0};
    tuple_format(&shown, key);
    cr_expect_str_eq(buf_text(&shown), expected);
    buf_done(&shown);
}

Test(tuple, shows_every_type) {
    expect_shown(KEY(""), "()");
    expect_shown(KEY("\2issuer\0\2MUNI-77\0\x15\x11"), "(\"issuer\", \"MUNI-77\", 17)");
    expect_shown(KEY("\2Zü\0\377\"\\\33\0\1ü\0"), "(\"Zü\\x00\\x22\\x5c\\x1b\", b\"\\xc3\\xbc\")");
    expect_shown(KEY("\0\x26\x27\5\0\377\5\0\x14\0\x14"), "(null, false, true, (null, (), 0), 0)");
    expect_shown(KEY("\x11\xabK\x93\x0c\x7f\xff\xff\xff\xff\xff\xff\xff"),
                 "(-5551212, -9223372036854775808)");
    expect_shown(KEY("\x1d\x09\1\0\0\0\0\0\0\0\0\x0b\xf6\xfe\xff\xff\xff\xff\xff\xff\xff\xff"),
                 "(18446744073709551616, -18446744073709551616)");
    expect_shown(KEY("\x20\x3d\xd7\xff\xff\x20\xbd\xcc\xcc\xcd"), "(-42.0f, 0.1f)");
    expect_shown(KEY("\x21\xc0\x59\0\0\0\0\0\0\x21\xbf\xb9\x99\x99\x99\x99\x99\x9a"),
                 "(100.0, 0.1)");
    expect_shown(KEY("\x21\x7f\xff\xff\xff\xff\xff\xff\xff\x21\xff\xf0\0\0\0\0\0\0"),
                 "(-0.0, inf)");
    expect_shown(KEY("\x21\xff\xf8\0\0\0\0\0\0"), "(nan)");
    expect_shown(KEY("0sixteen bytes..."), "(73697874-6565-6e20-6279-7465732e2e2e)");
}

Test(tuple, shows_what_is_no_whole_tuple) {
    expect_shown(KEY("\2issuer\0\2MUN"), "(\"issuer\", \"MUN\"...)");
    expect_shown(KEY("\2Z\303"), "(\"Z\\xc3\"...)");
    expect_shown(KEY("\2eu\0\377"), "(\"eu\") + b\"\\xff\"");
    expect_shown(KEY("\x15\7\377"), "(7) + b\"\\xff\"");
    expect_shown(KEY("\x14\x16\1"), "(0) + b\"\\x16\\x01\"");
    expect_shown(KEY("\x14\5\x14"), "(0) + b\"\\x05\\x14\"");
    expect_shown(KEY("plain"), "() + b\"plain\"");
}

Test(tuple, a_nested_tuple_is_one_element_of_a_prefix) {
    const struct slice key = KEY("\2a\0\377\0\5\x14\0\377\0\x15\1");
    const size_t lens[] = {0, 5, 10, 12, 0};
    for (size_t count = 0; count < 5; count++)
        cr_expect_eq(tuple_prefix_len(key, count), lens[count], "%zu", count);
}

Test(tuple, text_and_numbers_are_not_taken_for_tuples) {
    const struct slice others[] = {KEY(""),
                                   KEY("&"),
                                   KEY("issuer/A/"),
                                   KEY("0123456789abcdef0"),
                                   KEY("0123456789abcdef0/\1"),
                                   KEY("\0\0\0\0\0\0\0\x14"),
                                   KEY("\x15\1\x99\x98"),
                                   KEY("\2\x99\x98")};
    const struct slice tuples[] = {
        KEY("\2a\0"),      KEY("\x15\7"),       KEY("\x15\7\377"), KEY("\2a\0\2cu"),
        KEY("\2cut \303"), KEY("\x14\x14rest"), KEY("\x27\2a\0"),  KEY("0sixteen\1bytes...")};
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
        cr_expect_not(tuple_is_likely(others[i]), "%zu", i);
    for (size_t i = 0; i < sizeof(tuples) / sizeof(tuples[0]); i++)
        cr_expect(tuple_is_likely(tuples[i]), "%zu", i);
}

/* No byte acts on a terminal, and a prefix has the same elements without the rest of its key. */
Test(tuple, any_bytes_are_harmless) {
    static const char bytes[] =
        "\0\0\0\1\2\2\5\x0b\x13\x14\x15\x1d\x20\x21\x26\x30\33\377\303\274a";
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < ROUNDS; round++) {
        struct buf key = {0};
        struct buf shown = {0};
        struct buf again = {0};
        for (uint64_t left = prng_below(&prng, 24); left > 0; left--)
            buf_append_byte(&key, (uint8_t)bytes[prng_below(&prng, sizeof(bytes) - 1)]);
        tuple_format(&shown, slice_from_buf(&key));
        printable_append(&again, slice_from_buf(&shown));
        const size_t len = tuple_prefix_len(slice_from_buf(&key), 2);
        if (!slice_equal(slice_from_buf(&shown), slice_from_buf(&again)) || len > key.len ||
            tuple_prefix_len(slice_make(key.data, len), 2) != len)
            cr_assert_fail("round %d", round);
        buf_done(&key);
        buf_done(&shown);
        buf_done(&again);
    }
}
