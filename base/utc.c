#include "base/utc.h"

#include <stdio.h>
#include <string.h>

#define FRACTION_BYTES sizeof(".123456789Z")

struct utc_text utc_format(struct timespec when, int decimals) {
    struct utc_text out;
    struct tm parts;
    if (!gmtime_r(&when.tv_sec, &parts)) return (struct utc_text){"?"};
    char *end = out.text + strftime(out.text, sizeof(out.text) - FRACTION_BYTES, "%FT%T", &parts);
    if (decimals > 0) {
        snprintf(end, FRACTION_BYTES, ".%09u", (unsigned)when.tv_nsec % 1000000000U);
        end += 1 + decimals;
    }
    memcpy(end, "Z", sizeof("Z"));
    return out;
}

struct utc_text utc_format_now(void) {
    struct timespec now;
    if (clock_gettime(CLOCK_REALTIME, &now) != 0) now = (struct timespec){0};
    return utc_format(now, 6);
}
