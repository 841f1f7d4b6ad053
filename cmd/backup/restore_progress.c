#include "cmd/backup/restore_progress.h"

#include "cmd/backup/job.h"

void restore_progress_init(struct restore_progress *progress, const char *command, bool is_shared) {
    *progress = (struct restore_progress){command, is_shared};
    progress_init(&progress->checking, "verified");
    progress_init(&progress->importing, "imported");
}

/* What is read before anything is written: the pieces, or the rows of a prefix. */
static void count_checked(struct progress *checking, const struct backup_restore_report *report) {
    bool rehearses = report->rehearsed_keys > 0;
    checking->rows = rehearses ? report->rehearsed_keys : report->checked->rows;
    checking->bytes = rehearses ? report->rehearsed_bytes : report->checked->bytes;
    checking->total_bytes = rehearses ? report->expected_bytes : report->checked->total_bytes;
}

void restore_progress_show(struct restore_progress *progress,
                           const struct backup_restore_report *report) {
    struct progress *importing = &progress->importing;
    importing->rows = report->keys + report->records;
    importing->bytes = report->row_bytes;
    importing->parts = report->ranges_passed;
    importing->total_parts = report->range_count;
    /* How many bytes the other processes take is not known. */
    if (!progress->is_shared) importing->total_bytes = report->expected_bytes;
    if (report->over) return;
    count_checked(&progress->checking, report);
    if (report->spreading && !progress->told_of_spread)
        job_inform(progress->command, "waiting while the empty ranges spread over the nodes");
    progress->told_of_spread |= report->spreading;
    bool checks = report->range_count == 0 && report->row_bytes == 0 && progress->checking.rows > 0;
    if (!report->spreading) progress_show(checks ? &progress->checking : importing);
}
