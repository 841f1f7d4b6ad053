#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/telemetry/log_output.h"
#include "cmd/cli/terminal.h"

#define IN_PLACE_INTERVAL_US 200000u
#define LINE_INTERVAL_US 2000000u
#define ERASE_TO_THE_RIGHT "\033[K"

struct size_text size_format(uint64_t bytes) {
    struct size_text size; /* any number fits */
    if (bytes < 1 << 10)
        (void)snprintf(size.text, sizeof size.text, "%" PRIu64 " B", bytes);
    else if (bytes < 1 << 20)
        (void)snprintf(size.text, sizeof size.text, "%.1f KiB", (double)bytes / (1 << 10));
    else
        (void)snprintf(size.text, sizeof size.text, "%.1f MiB", (double)bytes / (1 << 20));
    return size;
}

void progress_init(struct progress *progress, const char *verb) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    *progress = (struct progress){.verb = verb,
                                  .began_us = now_us,
                                  .shown_us = now_us,
                                  .in_place = terminal_is_capable(STDERR_FILENO)};
}

/* It goes the way of the log, so that a continuous backup never waits for a reader. */
static void print_counts(const struct progress *progress, bool is_final) {
    double seconds = (double)(clock_monotonic_us(clock_system()) - progress->began_us) / 1e6;
    struct buf line = {0};
    buf_printf(&line, "%s%s %" PRIu64 " row%s, %s in %.1f s",
               progress->in_place ? ERASE_TO_THE_RIGHT : "", progress->verb, progress->rows,
               progress->rows == 1 ? "" : "s", size_format(progress->bytes).text, seconds);
    if (!is_final && progress->total_bytes > 0)
        buf_printf(&line, " (%" PRIu64 " %%)", 100 * progress->bytes / progress->total_bytes);
    /* The cursor waits at the start, so that a complaint writes over the line. */
    buf_append_byte(&line, progress->in_place && !is_final ? '\r' : '\n');
    log_output_line(slice_from_buf(&line));
    buf_done(&line);
}

void progress_show(struct progress *progress) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (now_us - progress->shown_us <
        (progress->in_place ? IN_PLACE_INTERVAL_US : LINE_INTERVAL_US))
        return;
    progress->shown_us = now_us;
    print_counts(progress, false);
}

void progress_finish(const struct progress *progress) {
    print_counts(progress, true);
}
