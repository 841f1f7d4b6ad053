/* strptime is too lenient here: it reads February 30 as a day in March and ignores names of zones,
 * and either would restore the wrong moment. */
#include "cmd/moment.h"

#include "base/assert.h"
#include "storage/mvcc.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <time.h>

#define COUNTER_MASK ((UINT64_C(1) << MVCC_TS_COUNTER_BITS) - 1)
#define DAY_S 86400
/* The years 1971, from which a ledger imports, to 2149. A Unix time in any unit, read as a version,
 * lies outside of them. */
#define EARLIEST_MS INT64_C(31536000000)
#define LATEST_MS INT64_C(5680281599999)

/* The readers below return NULL, or what is wrong with the text. */
static const char unknown_form[] = "is not a time; write it like '2026-12-26 14:05', "
                                   "'2026-12-26 14:05:07 +01:00' or -10m, or give a version";
static const char out_of_range[] = "is not in the years 1971 to 2149";

static void advance(struct slice *rest, size_t len) {
    *rest = slice_make(rest->data + len, rest->len - len);
}

static bool take(struct slice *rest, const char *word) {
    size_t len = strlen(word);
    if (rest->len < len || strncasecmp((const char *)rest->data, word, len) != 0) return false;
    advance(rest, len);
    return true;
}

static bool take_blanks(struct slice *rest) {
    size_t before = rest->len;
    while (rest->len > 0 && isspace(rest->data[0]))
        advance(rest, 1);
    return rest->len < before;
}

static size_t count_digits(struct slice text) {
    size_t count = 0;
    while (count < text.len && isdigit(text.data[count]))
        count++;
    return count;
}

/* Takes exactly `count` digits, from one to nine. */
static bool take_digits(struct slice *rest, size_t count, int *ret_value) {
    if (count == 0 || count > 9 || count_digits(*rest) < count) return false;
    *ret_value = 0;
    for (size_t i = 0; i < count; i++)
        *ret_value = *ret_value * 10 + (rest->data[i] - '0');
    advance(rest, count);
    return true;
}

static bool take_hour(struct slice *rest, int *ret_hour) {
    return take_digits(rest, count_digits(*rest) == 1 ? 1 : 2, ret_hour);
}

static bool take_noun(struct slice *rest, const char *singular) {
    if (!take(rest, singular)) return false;
    take(rest, "s");
    return true;
}

static int64_t take_unit_ms(struct slice *rest) {
    if (rest->len > 0 && rest->data[0] == 'M') return 0; /* it could mean months */
    if (take(rest, "ms")) return 1;
    if (take_noun(rest, "second") || take(rest, "s")) return 1000;
    if (take_noun(rest, "minute") || take_noun(rest, "min") || take(rest, "m")) return 60000;
    if (take_noun(rest, "hour") || take(rest, "h")) return 3600000;
    return take_noun(rest, "day") || take(rest, "d") ? DAY_S * INT64_C(1000) : 0;
}

static const char *read_relative(struct slice rest, uint64_t now_ms, int64_t *ret_ms) {
    bool minus = take(&rest, "-");
    int64_t ms = (int64_t)now_ms;
    do {
        int amount;
        if (!take_digits(&rest, count_digits(rest), &amount)) return unknown_form;
        take_blanks(&rest);
        int64_t unit_ms = take_unit_ms(&rest);
        if (unit_ms == 0) return unknown_form;
        ms -= amount * unit_ms;
        if (ms < 0) return out_of_range;
        take_blanks(&rest);
    } while (count_digits(rest) > 0);
    bool ago = take(&rest, "ago");
    if (minus == ago || rest.len > 0) return unknown_form;
    *ret_ms = ms;
    return NULL;
}

static bool take_date(struct slice *rest, struct tm *parts) {
    if (!(take_digits(rest, 4, &parts->tm_year) && take(rest, "-") &&
          take_digits(rest, 2, &parts->tm_mon) && take(rest, "-") &&
          take_digits(rest, 2, &parts->tm_mday))) {
        return false;
    }
    parts->tm_year -= 1900;
    parts->tm_mon -= 1;
    return true;
}

static bool take_time(struct slice *rest, struct tm *parts, int *fraction_ms) {
    if (!take_hour(rest, &parts->tm_hour) || !take(rest, ":")) return false;
    if (!take_digits(rest, 2, &parts->tm_min)) return false;
    if (!take(rest, ":")) return true;
    if (!take_digits(rest, 2, &parts->tm_sec)) return false;
    if (!take(rest, ".") && !take(rest, ",")) return true;
    if (count_digits(*rest) == 0) return false;
    int digit;
    for (int worth_ms = 100; take_digits(rest, 1, &digit); worth_ms /= 10) {
        *fraction_ms += digit * worth_ms;
    }
    return true;
}

static const char *read_zone(struct slice rest, long *ret_offset_s) {
    static const char unknown_zone[] =
        "has an unknown or ambiguous zone; use a 24-hour clock with UTC or an offset like +01:00";
    int hours = 0, minutes = 0;
    bool west = take(&rest, "-");
    if (west || take(&rest, "+")) {
        if (!take_hour(&rest, &hours)) return unknown_zone;
        bool has_minutes = take(&rest, ":") || rest.len > 0;
        if (has_minutes && !take_digits(&rest, 2, &minutes)) return unknown_zone;
    } else if (!take(&rest, "Z") && !take(&rest, "UTC") && !take(&rest, "GMT")) {
        return unknown_zone;
    }
    /* This refuses "UTC+1" too, which is east for people and west in TZ. */
    if (rest.len > 0 || hours > 14 || minutes > 59) return unknown_zone;
    *ret_offset_s = (west ? -60L : 60L) * (hours * 60 + minutes);
    return NULL;
}

static long local_offset_s(time_t when) {
    struct tm parts;
    ASSERT(localtime_r(&when, &parts)); /* a year of four digits fits */
    return parts.tm_gmtoff;
}

/* POSIX's form, such as EST5EDT or <+01>-1. */
static bool is_zone_rule(const char *zone) {
    size_t len = 0;
    while (isalpha((unsigned char)zone[len]))
        len++;
    const char *closing = zone[0] == '<' ? strchr(zone, '>') : NULL;
    if (closing) len = (size_t)(closing - zone) + 1;
    const bool has_sign = zone[len] == '+' || zone[len] == '-';
    return len >= 3 && isdigit((unsigned char)zone[len + has_sign]);
}

/* The C library silently takes a zone that it cannot find for UTC. */
bool moment_local_zone_exists(void) {
    const char *zone = getenv("TZ"), *folder = getenv("TZDIR");
    if (!zone) return true;
    if (zone[0] == ':') zone++;
    if (!zone[0] || strcmp(zone, "UTC") == 0 || is_zone_rule(zone)) return true;
    struct buf path = {0};
    if (zone[0] != '/')
        buf_printf(&path, "%s/", folder && folder[0] ? folder : "/usr/share/zoneinfo");
    buf_printf(&path, "%s", zone);
    struct stat found;
    const bool exists = stat(buf_text(&path), &found) == 0 && S_ISREG(found.st_mode);
    buf_done(&path);
    return exists;
}

/* `shown` is what the local clock showed, read as UTC. Near a change of the clocks, the offsets
 * from before and after the change may both fit, or neither. */
static const char *find_local_zone(time_t shown, long *ret_offset_s) {
    if (!moment_local_zone_exists()) {
        return "is a local time, but this machine does not know the zone in TZ; correct TZ, "
               "install tzdata, or add an offset like +01:00";
    }
    tzset();
    long before = local_offset_s(shown - DAY_S), after = local_offset_s(shown + DAY_S);
    bool before_fits = local_offset_s(shown - before) == before;
    bool after_fits = local_offset_s(shown - after) == after;
    if (before_fits && after_fits && before != after) {
        return "is ambiguous, because the local clocks went back and showed it twice; "
               "add an offset like +01:00";
    }
    if (!before_fits && !after_fits) {
        return "was skipped when the local clocks went forward; add an offset like +01:00";
    }
    *ret_offset_s = before_fits ? before : after;
    return NULL;
}

static const char *read_absolute(struct slice rest, int64_t *ret_ms) {
    struct tm typed = {0};
    int fraction_ms = 0;
    if (!take_date(&rest, &typed)) return unknown_form;
    if (rest.len == 0) return "is a whole day; add a time, as in '2026-12-26 14:05'";
    if (!take(&rest, "T") && !take_blanks(&rest)) return unknown_form;
    if (!take_time(&rest, &typed, &fraction_ms)) return unknown_form;
    struct tm normal = typed;
    time_t shown = timegm(&normal);
    if (typed.tm_sec > 59 || typed.tm_min > 59 || typed.tm_hour > 23 ||
        normal.tm_mon != typed.tm_mon) {
        return "is not in the calendar; the order is YEAR-MONTH-DAY HOUR:MINUTE:SECOND";
    }
    take_blanks(&rest);
    long offset_s = 0;
    const char *wrong = rest.len ? read_zone(rest, &offset_s) : find_local_zone(shown, &offset_s);
    if (!wrong) *ret_ms = (shown - offset_s) * 1000 + fraction_ms;
    return wrong;
}

static bool in_range(int64_t ms) {
    return ms >= EARLIEST_MS && ms <= LATEST_MS;
}

static const char *read_version(struct slice digits, struct moment *ret_moment) {
    uint64_t ts = 0;
    if (digits.len <= 19) {
        for (size_t i = 0; i < digits.len; i++)
            ts = ts * 10 + (uint64_t)(digits.data[i] - '0');
    }
    if (!in_range((int64_t)(ts >> MVCC_TS_COUNTER_BITS))) {
        return "is not a version; if it is a Unix time, write it like '2026-12-26 14:05:07 UTC'";
    }
    *ret_moment = (struct moment){ts, ts};
    return NULL;
}

static const char *read_moment(struct slice text, uint64_t now_ms, struct moment *ret_moment) {
    if (text.len == 0) return unknown_form;
    size_t digits = count_digits(text);
    if (slice_equal(text, SLICE_LITERAL("now")) || slice_equal(text, SLICE_LITERAL("latest")))
        return "is not a time; for the newest moment, leave the option out";
    if (digits == text.len) return read_version(text, ret_moment);
    if (digits > 0 && text.data[digits] == ':') {
        return "has no date; write it like '2026-12-26 14:05'";
    }
    int64_t ms = 0;
    bool dated = digits > 0 && text.data[digits] == '-';
    const char *wrong = dated ? read_absolute(text, &ms) : read_relative(text, now_ms, &ms);
    if (wrong) return wrong;
    if (!in_range(ms)) return out_of_range;
    uint64_t ts = (uint64_t)ms << MVCC_TS_COUNTER_BITS;
    *ret_moment = (struct moment){ts, ts | COUNTER_MASK};
    return NULL;
}

enum status moment_parse(struct slice text, uint64_t now_ms, struct buf *error,
                         struct moment *ret_moment) {
    take_blanks(&text);
    while (text.len > 0 && isspace(text.data[text.len - 1]))
        text.len--;
    const char *wrong = read_moment(text, now_ms, ret_moment);
    if (!wrong) return STATUS_OK;
    buf_append_byte(error, '\'');
    buf_append(error, text);
    buf_printf(error, "' %s", wrong);
    return STATUS_INVALID;
}
