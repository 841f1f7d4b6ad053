/* Tuples have FoundationDB's bytes, read back as they were, and sort as their elements do. */
#include <criterion/criterion.h>
#include <flotilla.h>

#include "base/prng.h"
#include "base/slice.h"

#define BYTES(text) ((struct flotilla_bytes){text, sizeof(text) - 1})
#define E(type, ...) ((struct flotilla_element){FLOTILLA_ELEMENT_##type, __VA_ARGS__})
#define LIST(...)                             \
    (struct flotilla_element[]){__VA_ARGS__}, \
        sizeof((struct flotilla_element[]){__VA_ARGS__}) / sizeof(struct flotilla_element)
#define ELEMENTS_MAX 3

static int compare_bytes(struct flotilla_bytes a, struct flotilla_bytes b) {
    int order = slice_compare(slice_make(a.data, a.len), slice_make(b.data, b.len));
    return (order > 0) - (order < 0);
}

/* What the caller has not set is zero. */
static int compare(const struct flotilla_element *a, const struct flotilla_element *b) {
    if (a->type != b->type) return a->type < b->type ? -1 : 1;
    if (a->integer != b->integer) return a->integer < b->integer ? -1 : 1;
    if (a->float64 != b->float64) return a->float64 < b->float64 ? -1 : 1;
    if (a->float32 != b->float32) return a->float32 < b->float32 ? -1 : 1;
    if (a->boolean != b->boolean) return a->boolean ? 1 : -1;
    return compare_bytes(a->bytes, b->bytes);
}

static struct flotilla_tuple *pack(const struct flotilla_element *elements, size_t count) {
    struct flotilla_tuple *tuple = flotilla_tuple_pack(elements, count);
    cr_assert(tuple && tuple->count == count);
    for (size_t i = 0; i < count; i++)
        cr_assert_eq(compare(&elements[i], &tuple->elements[i]), 0);
    return tuple;
}

static void expect_key(struct flotilla_bytes key, const struct flotilla_element *elements,
                       size_t count) {
    struct flotilla_tuple *tuple = pack(elements, count);
    cr_assert_eq(compare_bytes(tuple->key, key), 0);
    flotilla_tuple_free(tuple);
}

Test(tuple, has_the_published_bytes) {
    expect_key(BYTES("\1foo\0\377bar\0"), LIST(E(BYTES, BYTES("foo\0bar"))));
    expect_key(BYTES("\2F\303\224O\0\377bar\0"), LIST(E(TEXT, BYTES("F\303\224O\0bar"))));
    expect_key(BYTES("\5\1foo\0\377bar\0\0\377\5\0\0"),
               LIST(E(OPEN), E(BYTES, BYTES("foo\0bar")), E(NULL), E(OPEN), E(CLOSE), E(CLOSE)));
    expect_key(BYTES("\x11\xabK\x93\x13\xfe\x14"),
               LIST(E(INTEGER, .integer = -5551212), E(INTEGER, .integer = -1), E(INTEGER)));
    expect_key(BYTES("\x0c\x7f\xff\xff\xff\xff\xff\xff\xff"),
               LIST(E(INTEGER, .integer = INT64_MIN)));
    expect_key(BYTES("\x1c\x80\0\0\0\0\0\0\0"), LIST(E(BIG_POSITIVE, BYTES("\x80\0\0\0\0\0\0\0"))));
    expect_key(BYTES("\x1d\x09\1\0\0\0\0\0\0\0\0"),
               LIST(E(BIG_POSITIVE, BYTES("\1\0\0\0\0\0\0\0\0"))));
    expect_key(BYTES("\x0b\xf6\xfe\xff\xff\xff\xff\xff\xff\xff\xff"),
               LIST(E(BIG_NEGATIVE, BYTES("\1\0\0\0\0\0\0\0\0"))));
    expect_key(BYTES("\x20\x3d\xd7\xff\xff"), LIST(E(FLOAT, .float32 = -42)));
    expect_key(BYTES("\0\x26\x27"), LIST(E(NULL), E(BOOL), E(BOOL, .boolean = true)));
    expect_key(BYTES("0sixteen bytes..."), LIST(E(UUID, BYTES("sixteen bytes..."))));
    expect_key(BYTES(""), NULL, 0);
}

Test(tuple, refuses_what_is_malformed) {
    uint8_t large[256] = {1};
    const struct flotilla_bytes keys[] = {BYTES("\1a"),    BYTES("\2\377\0"), BYTES("\5"),
                                          BYTES("\x16\1"), BYTES("\x1d"),     BYTES("\x21\0"),
                                          BYTES("0short"), BYTES("\377")};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        cr_assert_null(flotilla_tuple_unpack(keys[i]), "%zu", i);
    cr_assert_null(flotilla_tuple_pack(LIST(E(OPEN))));
    cr_assert_null(flotilla_tuple_pack(LIST(E(CLOSE))));
    cr_assert_null(flotilla_tuple_pack(LIST(E(TEXT, BYTES("\377")))));
    cr_assert_null(flotilla_tuple_pack(LIST(E(UUID, BYTES("seventeen bytes.\0")))));
    cr_assert_null(flotilla_tuple_pack(LIST(E(BIG_POSITIVE, {large, sizeof(large)}))));
}

static struct flotilla_element draw(struct prng *prng) {
    static const char bytes[] = "\0\0\377\0\1\377\377a\0";
    int64_t number = (int64_t)prng_next(prng) >> prng_below(prng, 64);
    const struct flotilla_element choices[] = {
        E(NULL),
        E(BYTES, {bytes + prng_below(prng, 6), prng_below(prng, 4)}),
        E(INTEGER, .integer = number),
        E(FLOAT, .float32 = (float)number / 8),
        E(DOUBLE, .float64 = (double)number / 8),
        E(BOOL, .boolean = number < 0)};
    return choices[prng_below(prng, sizeof(choices) / sizeof(choices[0]))];
}

Test(tuple, keys_sort_as_elements_and_a_prefix_has_the_longer_tuples) {
    struct prng prng;
    prng_init(&prng, 70);
    for (int round = 0; round < 20000; round++) {
        struct flotilla_element a[ELEMENTS_MAX];
        struct flotilla_element b[ELEMENTS_MAX];
        size_t a_count = prng_between(&prng, 0, ELEMENTS_MAX);
        size_t b_count = prng_between(&prng, a_count, ELEMENTS_MAX);
        int order = 0;
        for (size_t i = 0; i < ELEMENTS_MAX; i++) {
            a[i] = draw(&prng);
            b[i] = prng_below(&prng, 2) ? a[i] : draw(&prng);
            if (order == 0 && i < a_count) order = compare(&a[i], &b[i]);
        }
        bool continues = order == 0 && a_count < b_count;
        struct flotilla_tuple *first = pack(a, a_count);
        struct flotilla_tuple *second = pack(b, b_count);
        cr_assert_eq(compare_bytes(first->key, second->key), continues ? -1 : order);
        cr_assert_eq(compare_bytes(first->prefix.start, second->key) <= 0 &&
                         compare_bytes(second->key, first->prefix.end) < 0,
                     continues);
        const struct flotilla_interval *span = flotilla_tuple_span(first);
        cr_assert_eq(compare_bytes(span->start, second->key) <= 0 &&
                         (span->end.len == 0 || compare_bytes(second->key, span->end) < 0),
                     order == 0);
        flotilla_tuple_free(first);
        flotilla_tuple_free(second);
    }
}
