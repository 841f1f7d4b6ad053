/* A reader that hangs costs lines, which are counted, and never the caller's time. */
#include "base/telemetry/log_output.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/log.h"

#define LINES 20000 /* several times what the pipe and the queue hold */

Test(log_output, lines_for_a_hung_reader_are_dropped_and_counted, .timeout = 60) {
    int ends[2];
    struct buf error = {0};
    cr_assert_eq(pipe(ends), 0);
    log_set_fd(ends[1]);
    cr_assert_eq(log_output_start(&error), STATUS_OK);
    for (int i = 0; i < LINES; i++)
        log_info("numbered", "padding=%040d n=%d", 0, i);
    long dropped = atomic_load(&metric_log_lines_dropped_total.value), told = 0, kept = 0;
    cr_assert_gt(dropped, 0);
    log_output_flush(); /* it gives up */

    FILE *reader = fdopen(ends[0], "r");
    char line[256];
    for (long last = -1; kept + told < LINES && fgets(line, sizeof(line), reader);) {
        const char *count = strstr(line, " log_lines_dropped count="), *at = strstr(line, " n=");
        if (count) {
            told += strtol(strchr(count, '=') + 1, NULL, 10);
            continue;
        }
        cr_assert_not_null(at, "%s", line);
        long number = strtol(at + 3, NULL, 10);
        cr_assert_gt(number, last);
        last = number;
        kept++;
    }
    cr_assert_eq(told, atomic_load(&metric_log_lines_dropped_total.value));
    cr_assert_eq(kept + told, LINES);
    cr_assert_eq(fclose(reader), 0);
}
