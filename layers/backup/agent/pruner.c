#include "layers/backup/agent/pruner.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "storage/mvcc.h"

#define RETRY_US_MAX UINT64_C(3600000000)

static uint64_t before(uint64_t ts, uint64_t span_ms) {
    return ts - min_u64(ts, span_ms << MVCC_TS_COUNTER_BITS);
}

/* Damage does not pass, and each try may read a whole copy. */
static void on_pruned(void *ctx, enum status status, const char *error) {
    struct backup_pruner *pruner = ctx;
    const bool may_pass = status != STATUS_OK && status != STATUS_CORRUPTION;
    ASSERT(pruner->is_pruning);
    pruner->is_pruning = false;
    pruner->due_us =
        pruner->now_us + (may_pass ? min_u64(pruner->pause_us, RETRY_US_MAX) : pruner->pause_us);
    pruner->pruned(pruner->ctx, &pruner->prune, status == STATUS_OK ? NULL : error);
}

static void on_opened(void *ctx, enum status status, const char *error) {
    struct backup_pruner *pruner = ctx;
    if (status == STATUS_OK)
        backup_archive_prune(pruner->archive, &pruner->prune, on_pruned, pruner);
    else
        on_pruned(pruner, status, error);
}

uint64_t backup_pruner_tick(struct backup_pruner *pruner, uint64_t newest_ts, uint64_t now_us) {
    ASSERT_CMP(pruner->keep_ms, >, 0);
    pruner->now_us = now_us;
    if (pruner->is_pruning || newest_ts == 0) return UINT64_MAX;
    if (now_us < pruner->due_us) return pruner->due_us;
    pruner->is_pruning = true;
    pruner->prune =
        (struct backup_prune){.keep_ts = before(newest_ts, pruner->keep_ms),
                              .standbys_from_ts = before(newest_ts, BACKUP_PRUNER_STANDBY_MS)};
    backup_archive_open(pruner->archive, on_opened, pruner);
    return UINT64_MAX;
}
