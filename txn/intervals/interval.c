#include "txn/intervals/interval.h"

struct txn_interval_walk txn_interval_walk_make(uint64_t version, uint64_t steps_max,
                                                bool deleted_are_free) {
    return (struct txn_interval_walk){.version = version,
                                      .steps_max = steps_max,
                                      .deleted_are_free = deleted_are_free,
                                      .verdict.holds = true,
                                      .run = txn_dead_run_for(version)};
}

bool txn_interval_pass(void *ctx, struct slice user_key, const struct mvcc_version *newest) {
    struct txn_interval_walk *walk = ctx;
    bool deleted = newest->kind == MVCC_DELETE;
    if (deleted && walk->deleted_are_free)
        walk->free_keys++;
    else
        walk->verdict.steps += 1 + newest->value.len / TXN_STEP_BYTES;
    if (mvcc_dead_run_takes(&walk->run, deleted, newest->commit_ts))
        buf_assign(&walk->run.last, user_key);
    walk->verdict.holds = newest->commit_ts <= walk->version;
    return walk->verdict.holds && walk->verdict.steps <= walk->steps_max;
}

const struct txn_verdict *txn_interval_verdict(const struct txn_span *span,
                                               const struct txn_command *command,
                                               uint32_t ordinal) {
    if (!span->verdicts || !txn_interval_is_free(command, ordinal)) return NULL;
    const struct txn_verdict *verdict = &span->verdicts[ordinal];
    return verdict->commit_ts == command->commit_ts ? verdict : NULL;
}
