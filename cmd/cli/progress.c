#include "cmd/cli/progress.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/numbers.h"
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
                                  .noun = "row",
                                  .began_us = now_us,
                                  .shown_us = now_us,
                                  .in_place = terminal_is_capable(STDERR_FILENO)};
}

void progress_note_left(struct progress *progress, uint64_t parts_left) {
    if (parts_left == 0) return;
    progress->total_parts = max_u64(progress->total_parts, progress->parts + parts_left);
    progress->parts = progress->total_parts - parts_left;
}

static uint64_t done_of(const struct progress *progress) {
    return progress->total_bytes ? progress->bytes : progress->parts;
}

static void append_time_left(struct buf *line, double seconds) {
    if (seconds < 100)
        buf_printf(line, ", %.0f s left", seconds);
    else if (seconds < 100 * 60)
        buf_printf(line, ", %.0f min left", seconds / 60);
    else
        buf_printf(line, ", %.1f h left", seconds / 3600);
}

void progress_append_outlook(struct buf *line, const struct progress *progress, uint64_t now_us) {
    const struct progress_mark *first = &progress->first;
    uint64_t total = progress->total_bytes ? progress->total_bytes : progress->total_parts;
    uint64_t done = min_u64(done_of(progress), total);
    if (total > 0) buf_printf(line, " (%" PRIu64 " %%)", 100 * done / total);
    if (!first->at_us || now_us <= first->at_us) return;
    double seconds = (double)(now_us - first->at_us) / 1e6;
    if (progress->bytes > first->bytes) {
        double rate = (double)(progress->bytes - first->bytes) / seconds;
        buf_printf(line, ", %s/s", size_format((uint64_t)rate).text);
    }
    if (done > first->done && done < total)
        append_time_left(line, seconds * (double)(total - done) / (double)(done - first->done));
}

/* It goes the way of the log, so that a continuous backup never waits for a reader. */
static void print_counts(const struct progress *progress, bool is_final) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    double seconds = (double)(now_us - progress->began_us) / 1e6;
    struct buf line = {0};
    buf_printf(&line, "%s%s %" PRIu64 " %s%s", progress->in_place ? ERASE_TO_THE_RIGHT : "",
               progress->verb, progress->rows, progress->noun, progress->rows == 1 ? "" : "s");
    if (is_final || progress->bytes > 0 || progress->rows == 0)
        buf_printf(&line, ", %s", size_format(progress->bytes).text);
    buf_printf(&line, " in %.1f s", seconds);
    if (!is_final) progress_append_outlook(&line, progress, now_us);
    /* The cursor waits at the start, so that a complaint writes over the line. */
    buf_append_byte(&line, progress->in_place && !is_final ? '\r' : '\n');
    log_output_line(slice_from_buf(&line));
    buf_done(&line);
}

void progress_show(struct progress *progress) {
    uint64_t now_us = clock_monotonic_us(clock_system());
    if (!progress->first.at_us && (progress->bytes > 0 || done_of(progress) > 0))
        progress->first = (struct progress_mark){now_us, progress->bytes, done_of(progress)};
    if (now_us - progress->shown_us <
        (progress->in_place ? IN_PLACE_INTERVAL_US : LINE_INTERVAL_US))
        return;
    progress->shown_us = now_us;
    print_counts(progress, false);
}

void progress_finish(const struct progress *progress) {
    print_counts(progress, true);
}

void progress_erase(const struct progress *progress) {
    if (progress->in_place) log_output_line(SLICE_LITERAL(ERASE_TO_THE_RIGHT));
}
