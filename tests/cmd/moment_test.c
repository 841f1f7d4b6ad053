/* A typed time means one moment, or is refused. */
#include "cmd/moment.h"

#include "base/prng.h"

#include <criterion/criterion.h>
#include <stdlib.h>
#include <time.h>

#define NOW_MS UINT64_C(1798293900000) /* 2026-12-26 14:05 UTC */

static void live_in_new_york(void) {
    cr_assert(setenv("TZ", "EST5EDT,M3.2.0,M11.1.0", 1) == 0);
    tzset();
}

TestSuite(moment, .init = live_in_new_york);

static struct moment parse(const char *text) {
    struct buf error = {0};
    struct moment moment;
    enum status status = moment_parse(slice_from_text(text), NOW_MS, &error, &moment);
    cr_assert(status == STATUS_OK, "%s", buf_text(&error));
    buf_done(&error);
    return moment;
}

static void means(const char *text, const char *utc) {
    struct utc_text printed = moment_format(parse(text).first_ts);
    cr_assert_str_eq(printed.text, utc, "%s is %s", text, printed.text);
}

static void refused(const char *text, const char *why) {
    struct buf error = {0};
    struct moment moment;
    enum status status = moment_parse(slice_from_text(text), NOW_MS, &error, &moment);
    cr_assert(status == STATUS_INVALID, "%s was accepted", text);
    cr_assert(strstr(buf_text(&error), why), "%s", buf_text(&error));
    buf_done(&error);
}

Test(moment, reads_what_people_and_programs_write) {
    means("2026-12-26 14:05", "2026-12-26T19:05:00.000Z");
    means("2026-07-01 9:05", "2026-07-01T13:05:00.000Z");
    means("2026-11-01 02:00", "2026-11-01T07:00:00.000Z");
    means("2026-11-01 01:30 -0400", "2026-11-01T05:30:00.000Z");
    means(" 2028-02-29 14:05:07 utc\r\n", "2028-02-29T14:05:07.000Z");
    means("2026-12-26T14:05:07,123999999+05:30", "2026-12-26T08:35:07.123Z");
    means("2026-12-26 00:05:07.5+01", "2026-12-25T23:05:07.500Z");
    means("-10m", "2026-12-26T13:55:00.000Z");
    means("-1d1h30m1s1ms", "2026-12-25T12:34:58.999Z");
    means("1 day 2 hours 5 minutes 1 second ago", "2026-12-25T11:59:59.000Z");
    means("10 min ago", "2026-12-26T13:55:00.000Z");
    struct moment version = parse("471411917979648003");
    cr_assert(version.first_ts == 471411917979648003 && version.last_ts == version.first_ts);
}

Test(moment, refuses_what_has_two_meanings_or_none) {
    refused("2026-11-01 01:30", "twice");
    refused("2026-03-08 02:30", "skipped");
    refused("2026-12-26 14:05 CST", "zone");
    refused("2026-12-26 14:05 UTC+1", "zone");
    refused("2026-12-26 2:05 pm", "24-hour");
    refused("2026-12-26", "add a time");
    refused("14:05", "no date");
    refused("2026-02-29 14:05", "calendar");
    refused("2026-26-12 14:05", "calendar");
    refused("2026-12-26 14:60", "calendar");
    refused("01/02/2026 14:05", "not a time");
    refused("10m", "not a time");
    refused("-10", "not a time");
    refused("-1M", "not a time");
    refused("", "not a time");
    refused("-999999999d", "years");
    refused("1798293900", "Unix time");
    refused("1798293900000000000", "Unix time");
    refused("18918155991689199619", "not a version"); /* a version plus 2^64 */
}

Test(moment, reads_back_what_it_and_the_c_library_print) {
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 2000; i++) {
        uint64_t ts = prng_between(&prng, NOW_MS << 18, NOW_MS << 19);
        struct moment moment = parse(moment_format(ts).text);
        cr_assert(moment.first_ts == ts >> 18 << 18 && moment.last_ts == (ts | 0x3ffff));

        time_t seconds = (time_t)((ts >> 18) / 1000);
        struct tm parts;
        char text[40];
        cr_assert(strftime(text, sizeof(text), "%F %T %z", localtime_r(&seconds, &parts)) > 0);
        cr_assert(parse(text).first_ts >> 18 == (uint64_t)seconds * 1000, "%s", text);
    }
}
