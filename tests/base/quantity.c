/* Sizes and durations: their values, what is refused, and seeded round trips. */
#include "base/config/quantity.h"

#include <criterion/criterion.h>
#include <inttypes.h>

#include "base/prng.h"

typedef const char *parse_fn(struct slice text, uint64_t *ret_value);

static void reads(parse_fn *parse, const char *text, uint64_t expected) {
    uint64_t value = 0;
    const char *problem = parse(slice_from_text(text), &value);
    cr_assert_null(problem, "'%s' %s", text, problem);
    cr_expect_eq(value, expected, "'%s' is %" PRIu64, text, value);
}

static void refuses(parse_fn *parse, const char *text, const char *words) {
    uint64_t value = 7;
    const char *problem = parse(slice_from_text(text), &value);
    cr_assert_not_null(problem, "'%s' is %" PRIu64, text, value);
    cr_expect(strstr(problem, words), "'%s' %s", text, problem);
    cr_expect_eq(value, 7);
}

Test(base_quantity, reads_sizes) {
    reads(quantity_parse_bytes, "64MiB", 67108864);
    reads(quantity_parse_bytes, "64 mib", 67108864);
    reads(quantity_parse_bytes, "2Gi", 2147483648);
    reads(quantity_parse_bytes, "1.5GB", 1500000000);
    reads(quantity_parse_bytes, "0.1KiB", 102);
    reads(quantity_parse_bytes, "0.999999TiB", 1099510528264);
    reads(quantity_parse_bytes, "18446744073709551615B", UINT64_MAX);
}

Test(base_quantity, reads_durations) {
    reads(quantity_parse_ms, "1h30m", 5400000);
    reads(quantity_parse_ms, "1h 30 min", 5400000);
    reads(quantity_parse_ms, "1.5h", 5400000);
    reads(quantity_parse_ms, "1m1ms", 60001);
    reads(quantity_parse_ms, "7d", 604800000);
    reads(quantity_parse_ms, "0s", 0);
}

Test(base_quantity, refuses_what_it_would_have_to_guess) {
    refuses(quantity_parse_bytes, "64M", "MiB");
    refuses(quantity_parse_bytes, "1,5GiB", "comma");
    refuses(quantity_parse_bytes, "1GiB1MiB", "not a size");
    refuses(quantity_parse_bytes, "-1MiB", "not a number");
    refuses(quantity_parse_bytes, "16777216TiB", "too large");
    refuses(quantity_parse_bytes, "18446744073709551616B", "too large");
    refuses(quantity_parse_ms, "", "not a number");
    refuses(quantity_parse_ms, "1h30", "not a duration");
    refuses(quantity_parse_ms, "30m1h", "not a duration");
    refuses(quantity_parse_ms, "12M", "not a duration"); /* months? */
    refuses(quantity_parse_ms, "5MiB", "not a duration");
    refuses(quantity_parse_ms, "1.s", "decimal point");
    refuses(quantity_parse_ms, "0.5ms", "finer");
    refuses(quantity_parse_ms, "1s18446744073709551615ms", "too large");
}

Test(base_quantity, a_duration_is_the_sum_of_its_parts) {
    static const char *const names[] = {"d", "h", "m", "s", "ms"};
    static const uint64_t factors[] = {86400000, 3600000, 60000, 1000, 1};
    struct prng prng;
    struct buf text = {0};
    prng_init(&prng, 1);
    for (int round = 0; round < 2000; round++) {
        uint64_t sum = 0, used = prng_between(&prng, 1, 31);
        buf_clear(&text);
        for (size_t i = 0; i < 5; i++) {
            if (!(used & (1u << i))) continue;
            uint64_t count = prng_below(&prng, 5000);
            buf_printf(&text, "%" PRIu64 "%s%s", count, names[i], prng_below(&prng, 2) ? " " : "");
            sum += count * factors[i];
        }
        reads(quantity_parse_ms, (const char *)text.data, sum);
    }
    buf_done(&text);
}

Test(base_quantity, what_is_written_is_read_back) {
    struct prng prng;
    struct buf text = {0};
    prng_init(&prng, 2);
    for (int round = 0; round < 2000; round++) {
        uint64_t value = prng_next(&prng) << prng_below(&prng, 64);
        buf_clear(&text);
        quantity_append_bytes(&text, value);
        reads(quantity_parse_bytes, (const char *)text.data, value);
        value = prng_below(&prng, 100000) * (prng_below(&prng, 2) ? 1 : 1000);
        buf_clear(&text);
        quantity_append_ms(&text, value);
        reads(quantity_parse_ms, (const char *)text.data, value);
    }
    buf_done(&text);
}
