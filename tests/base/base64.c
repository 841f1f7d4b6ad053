#include "base/base64.h"

#include <criterion/criterion.h>

#include "base/prng.h"

/* Both functions append, so each round begins with a byte that must stay. */
Test(base64, any_bytes_are_read_back) {
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t len = 0; len < 200; len++) {
        struct buf bytes = buf_from_slice(SLICE_LITERAL("!"));
        struct buf text = buf_from_slice(SLICE_LITERAL("!"));
        struct buf again = buf_from_slice(SLICE_LITERAL("!"));
        for (size_t i = 0; i < len; i++)
            buf_append_byte(&bytes, (uint8_t)prng_next(&prng));
        base64_append(&text, slice_make(bytes.data + 1, len));
        cr_assert(base64_parse(slice_make(text.data + 1, text.len - 1), &again));
        cr_assert(slice_equal(slice_from_buf(&again), slice_from_buf(&bytes)));
        buf_done(&bytes);
        buf_done(&text);
        buf_done(&again);
    }
}

/* OpenSSL alone would take several of these. */
Test(base64, blanks_and_misplaced_padding_are_refused) {
    const char *const texts[] = {"YQ",       "YQ=",  "Y===",         "====",     "YQ==YQ==", "Y=Q=",
                                 "    YQ==", "    ", "YWJj\n\n\n\n", "YWJj----", "YW_j"};
    struct buf out = {0};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++)
        cr_expect_not(base64_parse(slice_from_text(texts[i]), &out), "%s", texts[i]);
    cr_expect(base64_parse(SLICE_LITERAL("YWI="), &out));
    cr_expect_str_eq(buf_text(&out), "ab");
    buf_done(&out);
}
