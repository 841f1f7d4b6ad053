#include "base/config/quantity.h"

#include <ctype.h>
#include <inttypes.h>
#include <strings.h>

#define DECIMALS_MAX 6u /* so that a fraction times the largest unit fits into 64 bits */

struct unit {
    const char *name; /* NULL ends a table */
    uint64_t factor;
};

static const struct unit size_units[] = {{"B", 1},
                                         {"KiB", UINT64_C(1) << 10},
                                         {"Ki", UINT64_C(1) << 10},
                                         {"MiB", UINT64_C(1) << 20},
                                         {"Mi", UINT64_C(1) << 20},
                                         {"GiB", UINT64_C(1) << 30},
                                         {"Gi", UINT64_C(1) << 30},
                                         {"TiB", UINT64_C(1) << 40},
                                         {"Ti", UINT64_C(1) << 40},
                                         {"kB", UINT64_C(1000)},
                                         {"MB", UINT64_C(1000000)},
                                         {"GB", UINT64_C(1000000000)},
                                         {"TB", UINT64_C(1000000000000)},
                                         {NULL, 0}};
static const struct unit time_units[] = {{"ms", 1},       {"s", 1000},    {"sec", 1000},
                                         {"m", 60000},    {"min", 60000}, {"h", 3600000},
                                         {"d", 86400000}, {NULL, 0}};

static const char *const too_large = "is too large";

/* A number and its unit: (whole + fraction / scale) * factor. */
struct part {
    uint64_t whole, fraction, scale;
    uint64_t factor; /* 0: the unit is missing or unknown */
};

/* Cuts the characters of a class off the front of `rest`. */
static struct slice take_while(struct slice *rest, int (*is_wanted)(int)) {
    size_t len = 0;
    while (len < rest->len && is_wanted(rest->data[len]))
        len++;
    struct slice taken = slice_make(rest->data, len);
    if (len > 0) *rest = slice_make(rest->data + len, rest->len - len);
    return taken;
}

static bool digits_fit(struct slice digits, uint64_t *ret_value) {
    uint64_t value = 0;
    for (size_t i = 0; i < digits.len; i++)
        if (__builtin_mul_overflow(value, 10, &value) ||
            __builtin_add_overflow(value, digits.data[i] - '0', &value))
            return false;
    *ret_value = value;
    return true;
}

static uint64_t factor_of(struct slice name, const struct unit *units) {
    for (; units->name; units++)
        if (strlen(units->name) == name.len &&
            strncasecmp(units->name, (const char *)name.data, name.len) == 0)
            return units->factor;
    return 0;
}

static const char *take_part(struct slice *rest, const struct unit *units, struct part *part) {
    *part = (struct part){.scale = 1};
    struct slice digits = take_while(rest, isdigit);
    if (digits.len == 0) return "is not a number with a unit";
    if (!digits_fit(digits, &part->whole)) return too_large;
    if (slice_has_prefix(*rest, SLICE_LITERAL("."))) {
        *rest = slice_make(rest->data + 1, rest->len - 1);
        digits = take_while(rest, isdigit);
        if (digits.len == 0 || digits.len > DECIMALS_MAX || !digits_fit(digits, &part->fraction))
            return "needs one to six digits after its decimal point";
        for (size_t i = 0; i < digits.len; i++)
            part->scale *= 10;
    }
    if (slice_has_prefix(*rest, SLICE_LITERAL(",")))
        return "has a comma (write digits only, or a decimal point)";
    (void)take_while(rest, isblank); /* they mean nothing */
    struct slice name = take_while(rest, isalpha);
    /* It may mean months or millions as well as minutes. */
    if (!slice_equal(name, SLICE_LITERAL("M"))) part->factor = factor_of(name, units);
    (void)take_while(rest, isblank); /* likewise */
    return NULL;
}

/* False: the sum overflows. */
static bool add_part(const struct part *part, uint64_t *sum) {
    uint64_t value;
    return !__builtin_mul_overflow(part->whole, part->factor, &value) &&
           !__builtin_add_overflow(value, part->fraction * part->factor / part->scale, &value) &&
           !__builtin_add_overflow(*sum, value, sum);
}

const char *quantity_parse_bytes(struct slice text, uint64_t *ret_bytes) {
    struct part part;
    uint64_t bytes = 0;
    const char *problem = take_part(&text, size_units, &part);
    if (problem) return problem;
    if (part.factor == 0 || text.len > 0)
        return "is not a size (the units are B, KiB, MiB, GiB, TiB, kB, MB, GB and TB)";
    if (!add_part(&part, &bytes)) return too_large;
    *ret_bytes = bytes;
    return NULL;
}

const char *quantity_parse_ms(struct slice text, uint64_t *ret_ms) {
    uint64_t ms = 0, previous_factor = UINT64_MAX;
    do {
        struct part part;
        const char *problem = take_part(&text, time_units, &part);
        if (problem) return problem;
        if (part.factor == 0 || part.factor >= previous_factor)
            return "is not a duration (the units are d, h, m, s and ms, as in 1h30m)";
        if (part.fraction * part.factor % part.scale != 0) return "is finer than a millisecond";
        if (!add_part(&part, &ms)) return too_large;
        previous_factor = part.factor;
    } while (text.len > 0);
    *ret_ms = ms;
    return NULL;
}

/* `units` descend, and the last has the factor 1. */
static void append_whole(struct buf *out, uint64_t value, const struct unit *units) {
    while (value % units->factor != 0)
        units++;
    buf_printf(out, "%" PRIu64 "%s", value / units->factor, units->name);
}

void quantity_append_ms(struct buf *out, uint64_t ms) {
    static const struct unit units[] = {{"m", 60000}, {"s", 1000}, {"ms", 1}};
    append_whole(out, ms, units);
}

void quantity_append_bytes(struct buf *out, uint64_t bytes) {
    static const struct unit units[] = {
        {"GiB", 1u << 30}, {"MiB", 1u << 20}, {"KiB", 1u << 10}, {"B", 1}};
    append_whole(out, bytes, units);
}
