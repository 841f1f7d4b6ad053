#include "layers/ledger/files/date.h"

#include <time.h>

#include "base/assert.h"
#include "layers/ledger/files/scan.h"
#include "layers/ledger/limits.h"

#define DAY_S 86400
#define DAY_MS INT64_C(86400000)
#define YEAR_10000_MS INT64_C(253402300800000)
#define EXCEL_DAYS_IN_1970 25569

struct part {
    int64_t value;
    size_t digits; /* 0: it is the name of a month */
};

/* A date before its order is known. */
struct written {
    struct part parts[3];
    struct import_date time; /* of the day */
};

/* Takes 1 to `digits_max` digits, which is below 19. */
static bool take_number(struct slice *rest, size_t digits_max, struct part *ret_part) {
    const struct slice digits = scan_digits(rest);
    if (digits.len == 0 || digits.len > digits_max) return false;
    *ret_part = (struct part){0, digits.len};
    for (size_t i = 0; i < digits.len; i++)
        ret_part->value = ret_part->value * 10 + (digits.data[i] - '0');
    return true;
}

static struct slice take_letters(struct slice *rest) {
    size_t len = 0;
    for (struct slice ahead = *rest; ahead.len > 0; len++) {
        if (!scan_is_letter(ahead.data[0]) || scan_blank(&ahead)) break;
        scan_bytes(&ahead, 1);
    }
    return scan_bytes(rest, len);
}

/* ---- the day ---- */

/* In English, German, French, Spanish, Italian and Dutch. 0: it is none. */
static int month_named(struct slice name) {
    static const char *const names[] = {
        "jan,january,januar,jän,jänner,janv,janvier,ene,enero,gen,gennaio,januari",
        "feb,february,februar,fév,févr,février,febrero,febbraio,februari",
        "mar,march,mär,mrz,märz,mars,marzo,mrt,maart",
        "apr,april,avr,avril,abr,abril,aprile",
        "may,mai,mayo,mag,maggio,mei",
        "jun,june,juni,juin,junio,giu,giugno",
        "jul,july,juli,juil,juillet,julio,lug,luglio",
        "aug,august,août,ago,agosto,augustus",
        "sep,sept,september,septembre,septiembre,set,settembre",
        "oct,october,okt,oktober,octobre,octubre,ott,ottobre",
        "nov,november,novembre,noviembre",
        "dec,december,dez,dezember,déc,décembre,dic,diciembre,dicembre"};
    for (int month = 1; month <= 12; month++)
        if (scan_is_among(name, names[month - 1])) return month;
    return 0;
}

static void skip_separator(struct slice *rest) {
    if (rest->len > 0 && rest->data[0] != 0 && strchr("-/.,", rest->data[0])) scan_bytes(rest, 1);
    scan_blanks(rest);
}

static void skip_weekday(struct slice *rest) {
    struct slice ahead = *rest;
    if (scan_at_digit(ahead) ||
        !scan_is_among(take_letters(&ahead), "mon,tue,wed,thu,fri,sat,sun,monday,tuesday,"
                                             "wednesday,thursday,friday,saturday,sunday"))
        return;
    skip_separator(&ahead);
    *rest = ahead;
}

static bool take_part(struct slice *rest, struct part *ret_part) {
    if (!scan_at_digit(*rest)) {
        *ret_part = (struct part){month_named(take_letters(rest)), 0};
        return ret_part->value > 0;
    }
    if (!take_number(rest, 8, ret_part)) return false;
    struct slice ahead = *rest;
    const struct slice ending = take_letters(&ahead);
    if (ending.len == 2 && scan_is_among(ending, "st,nd,rd,th")) *rest = ahead;
    return true;
}

static bool take_day(struct slice *rest, struct part parts[3]) {
    skip_weekday(rest);
    if (!take_part(rest, &parts[0])) return false;
    if (parts[0].digits == 8) {
        parts[2] = (struct part){parts[0].value % 100, 2};
        parts[1] = (struct part){parts[0].value / 100 % 100, 2};
        parts[0] = (struct part){parts[0].value / 10000, 4};
        return true;
    }
    skip_separator(rest);
    if (!take_part(rest, &parts[1])) return false;
    skip_separator(rest);
    return take_part(rest, &parts[2]);
}

/* Since 1970. False: the calendar has no such day. */
static bool count_days(struct part year, struct part month, struct part day, int64_t *ret_days) {
    static const int before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    if ((year.digits != 2 && year.digits != 4) || month.digits > 2 || day.digits < 1 ||
        day.digits > 2 || month.value < 1 || month.value > 12 || day.value < 1)
        return false;
    const int64_t full = year.value + (year.digits == 4 ? 0 : year.value > 70 ? 1900 : 2000);
    const bool is_leap = full % 4 == 0 && (full % 100 != 0 || full % 400 == 0);
    if (full < 1900 ||
        day.value > before[month.value] - before[month.value - 1] + (is_leap && month.value == 2))
        return false;
    const int64_t leap_days = (full - 1) / 4 - (full - 1) / 100 + (full - 1) / 400 - 477;
    *ret_days = (full - 1970) * 365 + leap_days + before[month.value - 1] +
                (is_leap && month.value > 2) + day.value - 1;
    return true;
}

/* Where a year of four digits or the name of a month shows the order, `order` does not count. */
static bool day_in_order(const struct part parts[3], unsigned order, int64_t *ret_days) {
    if (parts[0].digits == 4)
        order = IMPORT_YMD;
    else if (parts[0].digits == 0)
        order = IMPORT_MDY;
    else if (parts[1].digits == 0 && parts[2].digits == 4)
        order = IMPORT_DMY;
    if (order == IMPORT_YMD) return count_days(parts[0], parts[1], parts[2], ret_days);
    return order == IMPORT_DMY ? count_days(parts[2], parts[1], parts[0], ret_days)
                               : count_days(parts[2], parts[0], parts[1], ret_days);
}

/* ---- the time ---- */

/* Of a whole that has `whole_ms`, rounded down. */
static int64_t fraction_ms(struct slice digits, int64_t whole_ms) {
    int64_t ms = 0;
    for (size_t i = digits.len; i > 0; i--)
        ms = (ms + (digits.data[i - 1] - '0') * whole_ms) / 10;
    return ms;
}

static bool take_sixtieths(struct slice *rest, int64_t *ret_value) {
    struct part part;
    if (!take_number(rest, 2, &part) || part.digits != 2 || part.value > 59) return false;
    *ret_value = part.value;
    return true;
}

static bool take_clock(struct slice *rest, int64_t *ret_ms) {
    struct part hour;
    int64_t minute, second = 0, ms = 0;
    if (!take_number(rest, 2, &hour) || !scan_word(rest, ":") || !take_sixtieths(rest, &minute))
        return false;
    if (scan_word(rest, ":")) {
        if (!take_sixtieths(rest, &second)) return false;
        if (scan_word(rest, ".") || scan_word(rest, ",")) ms = fraction_ms(scan_digits(rest), 1000);
    }
    scan_blanks(rest);
    const bool is_pm = scan_word(rest, "pm") || scan_word(rest, "p.m.");
    if (is_pm || scan_word(rest, "am") || scan_word(rest, "a.m.")) {
        if (hour.value < 1 || hour.value > 12) return false;
        hour.value = hour.value % 12 + (is_pm ? 12 : 0);
    }
    *ret_ms = ((hour.value * 60 + minute) * 60 + second) * 1000 + ms;
    return hour.value < 24;
}

bool import_date_parse_offset(struct slice text, int32_t *ret_offset_s) {
    const bool is_named =
        scan_word(&text, "Z") || scan_word(&text, "UTC") || scan_word(&text, "GMT");
    const bool is_west = scan_word(&text, "-");
    struct part hours = {0};
    int64_t minutes = 0;
    if (is_west || scan_word(&text, "+")) {
        if (!take_number(&text, 4, &hours) || hours.digits == 3) return false;
        if (hours.digits == 4) {
            minutes = hours.value % 100;
            hours.value /= 100;
        } else if (scan_word(&text, ":") && !take_sixtieths(&text, &minutes)) {
            return false;
        }
    } else if (!is_named) {
        return false;
    }
    scan_blanks(&text);
    if (text.len > 0 || hours.value > 14 || minutes > 59) return false;
    *ret_offset_s = (int32_t)((is_west ? -60 : 60) * (hours.value * 60 + minutes));
    return true;
}

static bool read_written(struct slice rest, struct written *written) {
    *written = (struct written){0};
    scan_blanks(&rest);
    if (!take_day(&rest, written->parts)) return false;
    if (!scan_word(&rest, "T")) scan_word(&rest, ",");
    scan_blanks(&rest);
    if (rest.len == 0) return true;
    written->time.has_time = true;
    if (!take_clock(&rest, &written->time.shown_ms)) return false;
    scan_blanks(&rest);
    written->time.has_offset = rest.len > 0;
    return rest.len == 0 || import_date_parse_offset(rest, &written->time.offset_s);
}

/* ---- dates ---- */

static bool read_count(struct slice rest, unsigned format, struct import_date *ret_date) {
    struct part whole;
    if (!take_number(&rest, format == IMPORT_EXCEL ? 6 : 15, &whole)) return false;
    const bool has_fraction = scan_word(&rest, ".") || scan_word(&rest, ",");
    const struct slice fraction = has_fraction ? scan_digits(&rest) : SLICE_EMPTY;
    struct import_date date = {whole.value, .has_time = true, .has_offset = true};
    if (format == IMPORT_UNIX) date.shown_ms = whole.value * 1000 + fraction_ms(fraction, 1000);
    if (format == IMPORT_EXCEL) {
        /* A fraction of a day is inexact, and means a whole second. */
        const int64_t time_ms = (fraction_ms(fraction, DAY_MS) + 500) / 1000 * 1000;
        date = (struct import_date){(whole.value - EXCEL_DAYS_IN_1970) * DAY_MS + time_ms,
                                    .has_time = has_fraction};
    }
    *ret_date = date;
    return rest.len == 0 && date.shown_ms < YEAR_10000_MS;
}

/* Returns the formats that have a reading. `ret_date` is one of these. */
static unsigned read_date(struct slice text, unsigned formats, bool *ret_differ,
                          struct import_date *ret_date) {
    struct written written;
    unsigned found = 0;
    *ret_differ = false;
    if (formats > IMPORT_ANY_ORDER) return read_count(text, formats, ret_date) ? formats : 0;
    if (!read_written(text, &written)) return 0;
    for (unsigned order = IMPORT_DMY; order <= IMPORT_YMD; order *= 2) {
        struct import_date date = written.time;
        int64_t days;
        if (!(formats & order) || !day_in_order(written.parts, order, &days)) continue;
        date.shown_ms += days * DAY_MS;
        *ret_differ |= found != 0 && date.shown_ms != ret_date->shown_ms;
        *ret_date = date;
        found |= order;
    }
    return found;
}

unsigned import_date_formats(struct slice text, unsigned formats) {
    struct import_date date = {0};
    bool differ;
    return read_date(text, formats, &differ, &date);
}

const char *import_date_parse(struct slice text, unsigned formats, bool *ret_is_ambiguous,
                              struct import_date *ret_date) {
    struct import_date date = {0};
    const unsigned found = read_date(text, formats, ret_is_ambiguous, &date);
    if (*ret_is_ambiguous)
        return "can be read in more than one order, and no other date tells which; give "
               "--date-format dmy, mdy or ymd";
    if (found != 0) {
        *ret_date = date;
        return NULL;
    }
    if (import_date_formats(text, IMPORT_ANY_ORDER) != 0)
        return "is not in the format of the other dates, or of --date-format";
    if (formats <= IMPORT_ANY_ORDER && read_count(text, IMPORT_UNIX_MS, &date))
        return "is a plain number; give --date-format unix, unix-ms or excel";
    return "is not a date; write it like 2024-03-01 or 2024-03-01 14:05 +01:00";
}

/* ---- zones ---- */

static int64_t local_offset_s(int64_t when_s) {
    const time_t when = (time_t)when_s;
    struct tm parts;
    ASSERT(localtime_r(&when, &parts)); /* a year of four digits fits */
    return parts.tm_gmtoff;
}

/* Near a change of the clocks, the offsets from before and after it may both fit, or neither. */
static bool find_local_offset(int64_t shown_s, const struct import_zone *zone,
                              int64_t *ret_offset_s) {
    const int64_t before = local_offset_s(shown_s - DAY_S), after = local_offset_s(shown_s + DAY_S);
    *ret_offset_s = before;
    if (before == after) return true;
    const bool before_fits = local_offset_s(shown_s - before) == before;
    const bool after_fits = local_offset_s(shown_s - after) == after;
    const bool is_clear = before_fits != after_fits;
    if (is_clear ? after_fits : (zone->at_change == IMPORT_EARLIER_TIME) == (after > before))
        *ret_offset_s = after;
    return is_clear || zone->at_change != IMPORT_REFUSE_TIME;
}

const char *import_date_moment(const struct import_date *date, const struct import_zone *zone,
                               bool *ret_needs_zone, uint64_t *ret_ms) {
    const int64_t shown_ms = date->shown_ms + (date->has_time ? 0 : DAY_MS / 2);
    int64_t offset_s = date->has_offset ? date->offset_s : zone->offset_s;
    *ret_needs_zone = date->has_time && !date->has_offset && zone->kind == IMPORT_ZONE_UNKNOWN;
    if (*ret_needs_zone)
        return "has a time but no zone; give --time-zone, such as UTC or Europe/Berlin";
    if (!date->has_offset && zone->kind == IMPORT_ZONE_LOCAL &&
        !find_local_offset(shown_ms / 1000, zone, &offset_s))
        return "occurred twice or never, because the clocks changed; add an offset like +01:00, "
               "or give --ambiguous-time earlier or later";
    const int64_t ms = shown_ms - offset_s * 1000;
    if (ms < (int64_t)LEDGER_IMPORT_TIME_MS_MIN) return "lies before 1971, which is too early";
    *ret_ms = (uint64_t)ms;
    return NULL;
}

uint64_t import_date_day_start(const struct import_date *date, const struct import_zone *zone) {
    if (date->has_time) return 0;
    const struct import_date midnight = {date->shown_ms, .has_time = true,
                                         .has_offset = zone->kind == IMPORT_ZONE_UNKNOWN};
    const struct import_zone lenient = {zone->kind, zone->offset_s, IMPORT_LATER_TIME};
    bool needs_zone;
    uint64_t ms = 0;
    return import_date_moment(&midnight, &lenient, &needs_zone, &ms) ? 0 : ms;
}

bool import_date_zone_is_unclear(struct slice zone) {
    /* Rules for summer time show that POSIX is meant, and so does a name that fits its reading. */
    if (memmem(zone.data, zone.len, ",M", 2) || memmem(zone.data, zone.len, ",J", 2) ||
        scan_is_among(zone, "UTC0,GMT0,CET-1,CEST-2,EET-2,MSK-3,IST-5:30,CST-8,HKT-8,SGT-8,JST-9,"
                            "KST-9,AEST-10,EST+5,CST+6,MST+7,PST+8"))
        return false;
    const struct slice name = take_letters(&zone);
    if (name.len == 0) return false;
    if (scan_word(&zone, "+") || scan_word(&zone, "-")) return scan_at_digit(zone);
    return scan_at_digit(zone) &&
           !scan_is_among(name, "NST,AST,EST,EDT,CST,CDT,MST,MDT,PST,PDT,AKST,HST,BRT,ART");
}
