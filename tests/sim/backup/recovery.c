#include "tests/sim/backup/recovery.h"

#include <inttypes.h>

#include "layers/backup/restore/restore.h"
#include "tests/sim/backup/survey.h"
#include "tests/sim/rules/rules.h"

#define RULE_ONCE "a request has its effect exactly once across a restore"
#define AIM_US 30000u
#define HURT_US_MAX (6 * SIM_SECOND_US)

#define PROCESSES_MAX 3U

struct process {
    struct site_job job;
    struct recovery *recovery;
    struct backup_restore *restore;
    uint64_t progress; /* when faults were last aimed at it */
};

struct recovery {
    struct site site;
    struct process processes[PROCESSES_MAX];
    struct backup_restore_config config;
    struct ledger *ledger;
    uint64_t at_ts;
    uint64_t hurt_until_us; /* unless the restore is complete before */
    struct sim_timer crash;
    bool impatient; /* clients retry as soon as the restore has closed the cluster */
    bool complete;
};

/* ---- the restore ---- */

static void choose_config(struct recovery *recovery) {
    struct backup_restore_config *config = &recovery->config;
    struct site *site = &recovery->site;
    config->shares = sim_chance(site->sim, 500);
    config->at = (struct backup_window){recovery->at_ts, recovery->at_ts};
    /* A request leaves some 70 bytes, so there are a few ranges at most. */
    config->split_bytes = (uint64_t)site_some_size(site, 15, 60) * recovery->ledger->count;
    config->check_bytes = site_some_size(site, 200, 4000);
    config->batch_bytes = site_some_size(site, 100, 2000);
    config->fan_in = site_some_size(site, 2, 6);
    /* Or waiting for the ranges to spread would take most of the time that has faults. */
    if (sim_chance(site->sim, 700)) config->retry_us = 10000;
}

static void start_restore(struct site_job *job) {
    struct process *process = CONTAINER_OF(job, struct process, job);
    struct backup_restore_config config = process->recovery->config;
    site_equip(job, &config);
    process->restore = backup_restore_new(&config);
}

/* A restore mostly waits for heartbeats. Its work takes milliseconds, and faults would miss it. */
static void aim_faults(struct process *process, uint64_t progress) {
    struct recovery *recovery = process->recovery;
    struct sim *sim = recovery->site.sim;
    if (!sim->hurting || progress == process->progress) return;
    process->progress = progress;
    if (sim_chance(sim, 600))
        sim_timer_start(sim, &sim->nemesis, sim->now_us + prng_below(&sim->prng, AIM_US));
    if (sim_chance(sim, 300)) site_hasten(&process->job, AIM_US);
    if (sim_chance(sim, 300))
        sim_timer_start(sim, &recovery->crash, sim->now_us + prng_below(&sim->prng, AIM_US));
}

/* A leader, or a node in the middle of an installation. */
static void crash_a_node(struct sim *sim, struct sim_timer *timer) {
    struct sim_node *node = sim_rules_leader(sim, sim_some_range(sim));
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim->nodes[i].host.up && memory_engine_kept_tables(sim->nodes[i].host.engine) > 0 &&
            sim_chance(sim, 400))
            node = &sim->nodes[i];
    if (!node || !sim->hurting) return;
    sim_host_stop(&node->host, SIM_END_CRASH);
    sim_timer_start(sim, &node->host.restart, sim->now_us + sim_around(sim, 200000));
}

static uint64_t kept_tables(struct sim *sim) {
    uint64_t count = 0;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (sim->nodes[i].host.up) count += memory_engine_kept_tables(sim->nodes[i].host.engine);
    return count;
}

static uint64_t tick_restore(struct site_job *job, uint64_t host_us) {
    struct process *process = CONTAINER_OF(job, struct process, job);
    struct recovery *recovery = process->recovery;
    uint64_t due_us = backup_restore_tick(process->restore, host_us);
    const struct backup_restore_report report = backup_restore_report(process->restore);
    aim_faults(process,
               job->home->control.restore_begun + report.row_bytes + kept_tables(job->site->sim));
    site_note_trouble(job, report.trouble);
    if (recovery->impatient && job->home->control.restore_begun && !recovery->ledger->repeating)
        ledger_repeat(recovery->ledger);
    job->over = report.over;
    if (!report.over || site_target_may_cause(report.status)) return due_us;
    if (report.status != STATUS_OK)
        sim_broken(job->site->sim, "a restore completes", "%s", report.error);
    recovery->complete = job->retired = true;
    return due_us;
}

static void stop_restore(struct site_job *job) {
    backup_restore_free(CONTAINER_OF(job, struct process, job)->restore);
}

static bool has_suffered(void *ctx) {
    const struct recovery *recovery = ctx;
    return recovery->complete || recovery->site.sim->now_us >= recovery->hurt_until_us;
}

static bool is_complete(void *ctx) {
    return ((const struct recovery *)ctx)->complete;
}

static void restore(struct recovery *recovery) {
    static const struct site_job_kind kind = {"restore", start_restore, tick_restore, stop_restore};
    struct site *site = &recovery->site;
    struct sim *sim = site->sim;
    choose_config(recovery);
    recovery->crash.fire = crash_a_node;
    recovery->impatient = sim_chance(sim, 300);
    recovery->hurt_until_us = sim->now_us + prng_below(&sim->prng, HURT_US_MAX);
    uint64_t count = recovery->config.shares ? prng_between(&sim->prng, 1, PROCESSES_MAX) : 1;
    for (uint64_t i = 0; i < count; i++) {
        struct process *process = &recovery->processes[i];
        process->recovery = recovery;
        process->job = (struct site_job){&kind, .life_us = 100000u << prng_below(&sim->prng, 6),
                                         .pause_us = 30000};
        site_add(site, &process->job);
    }
    sim->config.fault_pause_us /= 3; /* a restore is short */
    sim_nemesis_start(sim);
    sim_operator_start(sim);
    sim_splitter_start(sim);
    sim_orphans_start(sim);
    site_await(site, has_suffered, recovery, "a restore completes");
    sim_timer_stop(sim, &recovery->crash);
    sim_nemesis_heal(sim, 0);
    site_await(site, is_complete, recovery, "a restore completes");
    sim->life.restores++;
}

/* ---- the restored cluster ---- */

static bool is_at_rest(struct sim *sim) {
    return sim->errands == 0 && sim_operator_tidied(sim) && sim_rules_unlocked(sim) &&
           sim_rules_none_frozen(sim) && sim_rules_converged(sim) &&
           sim_rules_removed_are_gone(sim);
}

static void judge_content(struct survey *survey) {
    struct sim *sim = survey->ledger->sim;
    sim_run_until(sim, is_at_rest, "a restored cluster comes to rest");
    sim_rules_compare_content(sim);
    survey_cluster(survey);
}

/* Else an old watcher would go on as if nothing had been lost. */
static void judge_histories(struct sim *sim, uint64_t lost_ts) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct range_replica *leader =
            sim_replica_on(sim_rules_leader(sim, range_id), range_id);
        const uint64_t oldest_ts = range_state_oldest_ts(&leader->range_state);
        if (oldest_ts <= lost_ts)
            sim_broken(sim, "a restored cluster serves no moment of the old one",
                       "range %" PRIu64 " has its history from %" PRIu64 ", not above %" PRIu64,
                       range_id, oldest_ts, lost_ts);
    }
}

static void judge_answer(const struct ledger_request *request, struct recovery_loss loss) {
    struct sim *sim = request->ledger->sim;
    const struct ledger_answer *first = &request->first, *again = &request->again;
    bool kept = model_record_at(request, loss.at_ts) == MODEL_PRESENT;
    bool same =
        again->replayed && again->result == first->result && again->commit_ts == first->commit_ts;
    /* A fresh answer may be replayed as well, to a router that had to ask twice. */
    bool fresh = again->result == TXN_DONE ? again->commit_ts > loss.lost_ts
                                           : again->result != TXN_REFUSED_REQUEST_ID_REUSED;
    if (kept ? !same : !fresh)
        sim_broken(sim, RULE_ONCE,
                   "restored to %" PRIu64 ": %.*s heard %s at %" PRIu64 ", then %s at %" PRIu64,
                   loss.at_ts, (int)request->command.request_id.len,
                   (const char *)request->command.request_id.data, txn_result_text(first->result),
                   first->commit_ts, txn_result_text(again->result), again->commit_ts);
    if (first->result != TXN_DONE || again->result != TXN_DONE) return;
    *(kept ? &sim->life.requests_kept : &sim->life.requests_redone) += 1;
}

static bool all_are_decided(void *ledger) {
    return ledger_is_idle(ledger);
}

static void judge_retries(struct site *site, struct ledger *ledger, struct recovery_loss loss) {
    struct model model;
    site_await(site, all_are_decided, ledger, "a restored cluster serves its clients");
    for (uint32_t i = 0; i < ledger->count; i++)
        judge_answer(ledger->requests[i], loss);
    model_init(&model, ledger, RULE_ONCE);
    judge_content(&(struct survey){ledger, &model, UINT64_MAX - 1, RULE_ONCE});
    model_done(&model);
}

void recovery_judge(struct site *site, struct ledger *ledger, const struct model *model,
                    struct recovery_loss loss) {
    struct sim *sim = site->sim;
    if (!ledger->repeating) {
        judge_content(
            &(struct survey){ledger, model, loss.at_ts, "a restored cluster equals the model"});
        ledger_repeat(ledger);
    }
    judge_retries(site, ledger, loss);
    if (!loss.is_seamless) judge_histories(sim, loss.lost_ts);
    if (kept_tables(sim) > 0)
        sim_broken(sim, "a restore leaves no staged table behind", "%" PRIu64 " are left",
                   kept_tables(sim));
}

void recovery_run(struct ledger *ledger, const struct model *model, struct moment moment) {
    struct sim *sim = ledger->sim;
    struct recovery recovery = {.ledger = ledger, .at_ts = moment.ts};
    struct recovery_loss loss = {.at_ts = moment.ts, .lost_ts = sim->rules->last_timestamp};
    /* A restore knows only the backup and the time of day. */
    if (site_oracle_is_ahead(sim)) loss.lost_ts = moment.newest_ts;
    /* Request ids are remembered for a day. */
    if (sim_chance(sim, 200)) sim->night_ms = prng_below(&sim->prng, UINT64_C(20) * 3600000);
    sim_replace_cluster(sim);
    sim_note(sim, "%" PRIu64 " is to be restored", moment.ts);
    site_open(&recovery.site, sim, moment.target);
    restore(&recovery);
    recovery_judge(&recovery.site, ledger, model, loss);
    site_close(&recovery.site);
}
