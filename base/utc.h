/* Times as text. Threads: any. */
#ifndef FLOTILLA_BASE_UTC_H
#define FLOTILLA_BASE_UTC_H

#include <time.h>

struct utc_text {
    char text[40];
};

/* "2026-12-26T14:05:07.250Z", with 0 to 9 decimals, which are cut and not rounded. "?" if the
 * calendar has no such year. It never logs, so the log may call it. */
struct utc_text utc_format(struct timespec when, int decimals);
/* The system's time, in microseconds. */
struct utc_text utc_format_now(void);

#endif
