#include "cmd/backup/keep_for.h"

#include "base/clock.h"
#include "base/numbers.h"
#include "cmd/backup/job.h"
#include "cmd/cli/progress.h"
#include "cmd/moment.h"
#include "storage/mvcc.h"

bool keep_for_parse(const char *text, uint64_t *ret_ms) {
    if (strcmp(text, KEEP_FOR_FOREVER) == 0) {
        *ret_ms = 0;
        return true;
    }
    const uint64_t now_ms = clock_wall_ms(clock_system());
    struct buf ago = {0};
    struct buf unwanted = {0};
    struct moment moment;
    buf_printf(&ago, "-%s", text);
    const bool valid =
        moment_parse(slice_from_buf(&ago), now_ms, &unwanted, &moment) == STATUS_OK &&
        moment.first_ts >> MVCC_TS_COUNTER_BITS < now_ms;
    if (valid) *ret_ms = now_ms - (moment.first_ts >> MVCC_TS_COUNTER_BITS);
    buf_done(&ago);
    buf_done(&unwanted);
    return valid;
}

static void tell(void *ctx, const struct backup_prune *prune, const char *error) {
    const struct job *job = ctx;
    if (error) {
        common_complain_text(job->command, "the backup goes on, but pruning it failed: %s", error);
        return;
    }
    if (prune->manifests == 0) return;
    job_inform(job->command, "pruned %s; the oldest restorable moment is %s",
               size_format(prune->bytes).text, moment_format(prune->oldest_ts).text);
    if (prune->overrun_ts)
        common_complain_text(job->command, "nothing is kept for a standby that has stood at %s",
                             moment_format(prune->overrun_ts).text);
}

/* Only a new full copy lets anything go. */
struct backup_pruner keep_for_pruner(struct job *job, uint64_t keep_ms, uint64_t full_every_s) {
    return (struct backup_pruner){.archive = keep_ms > 0 ? job_archive_new(job) : NULL,
                                  .keep_ms = keep_ms,
                                  .pause_us = full_every_s * 1000000,
                                  .pruned = tell,
                                  .ctx = job};
}

uint64_t keep_for_tick(struct backup_pruner *pruner, uint64_t moment_ts, uint64_t now_us) {
    if (!pruner->archive) return UINT64_MAX;
    const uint64_t now_ts = clock_wall_ms(clock_system()) << MVCC_TS_COUNTER_BITS;
    return backup_pruner_tick(pruner, min_u64(moment_ts, now_ts), now_us);
}
