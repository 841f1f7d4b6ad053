/* Which server gets a connection at a shared port. */
#include "rpc/grpc/server/first_bytes.h"

#include <criterion/criterion.h>

#include "base/prng.h"

static const struct {
    const char *names; /* as ALPN lists them; NULL: no such extension */
    enum rpc_first_bytes kind;
} offers[] = {
    {"\002h2", RPC_FIRST_BYTES_GRPC},
    {"\010grpc-exp\002h2", RPC_FIRST_BYTES_GRPC},
    {"\002h2\010http/1.1", RPC_FIRST_BYTES_HTTPS},
    {"\010http/1.0", RPC_FIRST_BYTES_HTTPS},
    {NULL, RPC_FIRST_BYTES_HTTPS},
};

static void append_vector(struct buf *out, size_t width, struct slice contents) {
    while (width-- > 0)
        buf_append_byte(out, (uint8_t)(contents.len >> (8 * width)));
    buf_append(out, contents);
}

/* Makes the contents a vector, behind `head`. */
static void wrap(struct buf *contents, struct slice head, size_t width) {
    struct buf wrapped = buf_from_slice(head);
    append_vector(&wrapped, width, slice_from_buf(contents));
    buf_done(contents);
    *contents = wrapped;
}

/* They hold the words that only count in ALPN. */
static void append_other_extensions(struct buf *out, struct prng *prng) {
    for (uint64_t left = prng_below(prng, 5); left > 0; left--) {
        struct buf data = {0};
        for (uint64_t words = prng_below(prng, 40); words > 0; words--)
            buf_append(&data, SLICE_LITERAL("\010http/1.1"));
        buf_append_byte(out, (uint8_t)prng_between(prng, 1, 255));
        buf_append_byte(out, 16);
        append_vector(out, 2, slice_from_buf(&data));
        buf_done(&data);
    }
}

static struct buf client_hello(struct prng *prng, const char *names) {
    /* version, random, no session, one cipher, no compression */
    static const uint8_t head[41] = {3, 3, [36] = 2, 0x13, 1, 1, 0};
    struct buf hello = {0};
    append_other_extensions(&hello, prng);
    if (names) {
        struct buf alpn = buf_from_slice(slice_from_text(names));
        wrap(&alpn, SLICE_EMPTY, 2);
        wrap(&alpn, SLICE_LITERAL("\0\020"), 2);
        buf_append(&hello, slice_from_buf(&alpn));
        buf_done(&alpn);
    }
    append_other_extensions(&hello, prng);
    wrap(&hello, slice_make(head, sizeof(head)), 2);
    wrap(&hello, SLICE_LITERAL("\001"), 3);
    wrap(&hello, SLICE_LITERAL("\026\003\001"), 2);
    return hello;
}

static enum rpc_first_bytes classify(const char *text) {
    return rpc_first_bytes_classify(slice_from_text(text));
}

Test(rpc_first_bytes, plaintext_is_told_by_its_method) {
    cr_assert_eq(classify(""), RPC_FIRST_BYTES_TOO_FEW);
    cr_assert_eq(classify("PRI"), RPC_FIRST_BYTES_TOO_FEW);
    cr_assert_eq(classify("PRI * HTTP/2.0"), RPC_FIRST_BYTES_GRPC);
    cr_assert_eq(classify("PO"), RPC_FIRST_BYTES_HTTP);
    cr_assert_eq(classify("G"), RPC_FIRST_BYTES_HTTP);
    cr_assert_eq(classify("\377"), RPC_FIRST_BYTES_GRPC);
}

Test(rpc_first_bytes, nobody_waits_for_a_record_that_is_too_long) {
    cr_assert_eq(classify("\026\003\001\100\001"), RPC_FIRST_BYTES_GRPC);
}

Test(rpc_first_bytes, a_whole_hello_is_told_by_its_protocols_and_a_part_is_not_told) {
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t round = 0; round < 500; round++) {
        size_t idx = round % (sizeof(offers) / sizeof(offers[0]));
        struct buf hello = client_hello(&prng, offers[idx].names);
        cr_assert_eq(rpc_first_bytes_classify(slice_from_buf(&hello)), offers[idx].kind);
        const struct slice part = slice_make(hello.data, prng_below(&prng, hello.len));
        cr_assert_eq(rpc_first_bytes_classify(part), RPC_FIRST_BYTES_TOO_FEW);
        hello.data[prng_between(&prng, 5, hello.len - 1)] ^= (uint8_t)prng_next(&prng);
        cr_assert_neq(rpc_first_bytes_classify(slice_from_buf(&hello)), RPC_FIRST_BYTES_TOO_FEW);
        buf_done(&hello);
    }
}

Test(rpc_first_bytes, a_hello_that_overruns_its_record_is_left_to_the_core) {
    struct prng prng;
    prng_init(&prng, 2);
    struct buf hello = client_hello(&prng, NULL);
    hello.data[6] = 1; /* the highest byte of the message's length */
    cr_assert_eq(rpc_first_bytes_classify(slice_from_buf(&hello)), RPC_FIRST_BYTES_GRPC);
    buf_done(&hello);
}
