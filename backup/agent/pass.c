#include "backup/agent/pass.h"

#include "backup/archive/runs.h"

#define NOTHING UINT64_MAX

void agent_pass_start(struct agent_pass *pass, const struct agent_pass_goal *goal) {
    const struct backup_archive *archive = pass->scan.batches->state->config.archive;
    pass->running = true;
    pass->goal = *goal;
    pass->chains = backup_catalog_chains(backup_archive_catalog(archive), UINT64_MAX);
    if (backup_chains_oldest_base(&pass->chains) >= goal->overdue_ts) pass->goal.renewed_ts = 0;
}

void agent_pass_done(struct agent_pass *pass) {
    pass->running = false;
    backup_chains_done(&pass->chains);
    buf_done(&pass->next_key);
    agent_scan_done(&pass->scan);
}

/* The `after_ts` of the piece that the chain lacks, or NOTHING. */
static uint64_t lack_of(const struct agent_pass_goal *goal, const struct backup_chain *chain) {
    if (!chain->base_ts || chain->reach_ts < goal->reach_ts || chain->base_ts < goal->renewed_ts)
        return goal->bases ? 0 : NOTHING;
    return goal->increments ? chain->reach_ts : NOTHING;
}

/* False: no later key lacks anything. */
static bool start_scan(struct agent_pass *pass, uint64_t until_ts) {
    struct backup_coverage coverage = {.begin = slice_from_buf(&pass->next_key),
                                       .until_ts = until_ts};
    const struct backup_chain *chain = backup_chains_find(&pass->chains, coverage.begin);
    for (; lack_of(&pass->goal, chain) == NOTHING; chain++) {
        if (chain->end.len == 0) return false;
        coverage.begin = chain->end;
    }
    coverage.after_ts = lack_of(&pass->goal, chain);
    while (chain->end.len > 0 && lack_of(&pass->goal, chain + 1) == coverage.after_ts)
        chain++;
    coverage.end = chain->end;
    /* Bases alone are taken beside the following, where each brief scan lets the hold move on. */
    agent_scan_start(&pass->scan, &coverage, !pass->goal.increments);
    return true;
}

void agent_pass_tick(struct agent_pass *pass, uint64_t until_ts) {
    if (!pass->running) return;
    while (pass->scan.export || start_scan(pass, until_ts)) {
        agent_scan_tick(&pass->scan);
        if (pass->scan.export) return;
        if (pass->scan.begin.len == 0) break;
        buf_assign(&pass->next_key, slice_from_buf(&pass->scan.begin));
    }
    agent_pass_done(pass);
}

uint64_t agent_pass_needed_ts(const struct agent_pass *pass) {
    if (!pass->scan.export) return UINT64_MAX;
    return pass->scan.after_ts ? pass->scan.after_ts : pass->scan.until_ts;
}
