/* Dates as banks and spreadsheets write them, perhaps with a time and a zone:
 *
 *   2024-03-01   2024/3/1   20240301   01.03.2024   3/1/24   1 Mar 2024   Fri, March 1st, 2024
 *   ... 14:05   T14:05:07.250Z   2:05 PM   14:05 +01:00   14:05 UTC
 *
 * A text may have a reading in several formats. A year of two digits lies in 1971 to 2070. The
 * functions that return a text return NULL, or what is wrong. */
#ifndef FLOTILLA_LEDGER_FILES_DATE_H
#define FLOTILLA_LEDGER_FILES_DATE_H

#include "base/slice.h"

/* The bits of a set of formats. The last three are plain numbers, and stand alone in a set. */
enum {
    IMPORT_DMY = 1,
    IMPORT_MDY = 2,
    IMPORT_YMD = 4,
    IMPORT_ANY_ORDER = 7,
    IMPORT_UNIX = 8,
    IMPORT_UNIX_MS = 16,
    IMPORT_EXCEL = 32,
};

struct import_date {
    int64_t shown_ms; /* what the calendar and the clock show, read as UTC */
    bool has_time, has_offset;
    int32_t offset_s; /* east of UTC */
};

/* Those of `formats` in which the text is a date. */
unsigned import_date_formats(struct slice text, unsigned formats);
/* The date, if all readings in `formats` agree. `ret_is_ambiguous` tells whether they do not. */
const char *import_date_parse(struct slice text, unsigned formats, bool *ret_is_ambiguous,
                              struct import_date *ret_date);

/* The zone of the dates that name none. */
struct import_zone {
    enum { IMPORT_ZONE_UNKNOWN, IMPORT_ZONE_OFFSET, IMPORT_ZONE_LOCAL } kind;
    int32_t offset_s;
    /* For a local time that occurred twice or never, when the clocks changed. */
    enum { IMPORT_REFUSE_TIME, IMPORT_EARLIER_TIME, IMPORT_LATER_TIME } at_change;
};

/* "UTC" or "+01:00". */
bool import_date_parse_offset(struct slice text, int32_t *ret_offset_s);
/* In milliseconds since 1970. A day without a time stands for its noon, in UTC if the zone is
 * unknown: that is the same day nearly everywhere. `ret_needs_zone`: the zone is what is wrong. */
const char *import_date_moment(const struct import_date *date, const struct import_zone *zone,
                               bool *ret_needs_zone, uint64_t *ret_ms);
/* When the day of a date without a time begins. 0: it has a time, or is too early. */
uint64_t import_date_day_start(const struct import_date *date, const struct import_zone *zone);
/* Whether people and POSIX read the zone's offset in opposite directions, as in "EST-5". */
bool import_date_zone_is_unclear(struct slice zone);

#endif
