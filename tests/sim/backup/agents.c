#include "tests/sim/backup/agents.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"

static void take_copy(struct agents *agents) {
    agents->copies[agents->copy_count++] = (struct agents_copy){
        memory_objects_copy(agents->main.job.site->target), agents->claimed_ts, agents->keep_ts};
}

/* ---- agents ---- */

static void start_agent(struct site_job *job) {
    struct agents_runner *runner = CONTAINER_OF(job, struct agents_runner, job);
    struct sim *sim = job->site->sim;
    struct backup_agent_config config = runner->agents->config;
    config.router = job->router;
    config.control = job->control;
    config.archive = job->archive;
    config.continuous = sim_chance(sim, runner->agents->continuous_per_mille);
    config.full = sim->hurting && sim_chance(sim, 150);
    config.shares = runner->agents->has_sharers && runner != &runner->agents->rival &&
                    (runner != &runner->agents->main || sim_chance(sim, 800));
    config.full |= config.shares;
    config.continuous &= !config.shares;
    sim_note(sim, "%s: continuous=%d full=%d shares=%d keeps_history=%d", job->kind->name,
             config.continuous, config.full, config.shares, config.keeps_history);
    runner->owed_ts = config.continuous ? 0 : sim->rules->last_timestamp;
    if (config.shares) runner->owed_ts = 1; /* it may join a copy of an earlier moment */
    runner->stop_us = UINT64_MAX;
    if (sim->hurting && sim_chance(sim, 300))
        runner->stop_us = sim->now_us + prng_below(&sim->prng, job->life_us);
    runner->agent = backup_agent_new(&config);
}

static void judge_end(const struct agents_runner *runner,
                      const struct backup_agent_report *report) {
    struct sim *sim = runner->job.site->sim;
    enum status status = report->status;
    sim_note(sim, "%s: %s, up to %" PRIu64, runner->job.kind->name,
             status == STATUS_OK ? "complete" : report->error, report->moment_ts);
    sim->life.agents_fenced += status == STATUS_LOCKED;
    if (status == STATUS_OK && report->moment_ts < runner->owed_ts)
        sim_broken(sim, "a complete backup has what was acknowledged before it",
                   "it reaches %" PRIu64 ", not %" PRIu64, report->moment_ts, runner->owed_ts);
    if (status != STATUS_OK && status != STATUS_LOCKED && status != STATUS_SHUTDOWN &&
        status != STATUS_COMPACTED && !site_target_may_cause(status))
        sim_broken(sim, "only a rival or the target ends an agent", "%s", report->error);
}

static uint64_t tick_agent(struct site_job *job, uint64_t host_us) {
    struct agents_runner *runner = CONTAINER_OF(job, struct agents_runner, job);
    struct agents *agents = runner->agents;
    struct sim *sim = job->site->sim;
    if (sim->now_us >= runner->stop_us) {
        sim_note(sim, "%s: is asked to stop", job->kind->name);
        runner->stop_us = UINT64_MAX;
        if (runner->owed_ts == 0) runner->owed_ts = sim->rules->last_timestamp;
        backup_agent_stop(runner->agent);
    }
    uint64_t due_us = backup_agent_tick(runner->agent, host_us);
    const struct backup_agent_report report = backup_agent_report(runner->agent);
    site_note_trouble(job, report.trouble);
    if (report.moment_ts > agents->claimed_ts) {
        sim_note(sim, "%s: %" PRIu64 " is restorable", job->kind->name, report.moment_ts);
        agents->claimed_ts = report.moment_ts;
    }
    /* An agent that was replaced may find that the hold has moved on without it. */
    bool lost = report.gap_ts > 0 || (report.over && report.status == STATUS_COMPACTED);
    agents->has_gap |= lost;
    if ((report.broken || report.history_ts) && !sim->rules->history_broken)
        sim_broken(sim, "a backup sees no break where there is none", "%s", job->kind->name);
    if (lost && !sim->rules->history_broken && agents->config.keeps_history && !agents->has_rival &&
        !agents->has_sharers)
        sim_broken(sim, "a backup holds the history that it needs", "a gap after %" PRIu64 ": %s",
                   report.gap_ts, report.error ? report.error : "it takes a new base");
    if (report.warnings)
        sim_broken(sim, "a backup sees no break where there is none", "%s", report.warnings);
    if (report.over) judge_end(runner, &report);
    job->over = report.over;
    return due_us;
}

static void stop_agent(struct site_job *job) {
    backup_agent_free(CONTAINER_OF(job, struct agents_runner, job)->agent);
}

/* ---- prunes ---- */

static void on_pruned(void *ctx, enum status status, const char *error) {
    struct agents *agents = ctx;
    struct sim *sim = agents->pruner.site->sim;
    if (status != STATUS_OK && !site_target_may_cause(status))
        sim_broken(sim, "a prune works beside an agent", "%s", error);
    sim->life.pieces_pruned += agents->prune.pieces;
    agents->pruner.over = true;
}

static void on_opened(void *ctx, enum status status, const char *error) {
    struct agents *agents = ctx;
    if (status != STATUS_OK || backup_archive_catalog(agents->pruner.archive)->last_manifest == 0)
        on_pruned(agents, status, error);
    else
        backup_archive_prune(agents->pruner.archive, &agents->prune, on_pruned, agents);
}

static void start_prune(struct site_job *job) {
    struct agents *agents = CONTAINER_OF(job, struct agents, pruner);
    struct sim *sim = job->site->sim;
    uint64_t age_ts = prng_below(&sim->prng, UINT64_C(4000) << MVCC_TS_COUNTER_BITS);
    take_copy(agents);
    job->retired = agents->copy_count == AGENTS_COPIES_MAX - 1;
    agents->prune =
        (struct backup_prune){.keep_ts = max_u64(sim->rules->last_timestamp, age_ts) - age_ts};
    agents->keep_ts = max_u64(agents->keep_ts, agents->prune.keep_ts);
    backup_archive_open(job->archive, on_opened, agents);
}

/* ---- life ---- */

static void choose_config(struct agents *agents, struct site *site) {
    static const uint32_t continuous_per_mille[] = {1000, 1000, 500, 0};
    struct sim *sim = site->sim;
    struct backup_agent_config *config = &agents->config;
    agents->continuous_per_mille = continuous_per_mille[prng_below(&sim->prng, 4)];
    agents->has_rival = sim_chance(sim, 400);
    agents->has_sharers = sim_chance(sim, 300);
    config->keeps_history = agents->continuous_per_mille == 1000 || sim_chance(sim, 750);
    config->cut_us = prng_between(&sim->prng, 50000, 600000);
    config->place = 1;
    config->takes_over = true; /* rivals are there to test the fencing */
    config->retry_us = 30000;
    config->piece_bytes = site_some_size(site, 300, 5000);
    config->page_bytes = site_some_size(site, 1, 1500);
    config->bytes_per_s = site_some_size(site, 10000, 100000);
    if (sim_chance(sim, 600)) config->base_age_ms = prng_between(&sim->prng, 1000, 4000);
}

void agents_start(struct agents *agents, struct site *site) {
    static const struct site_job_kind agent = {"agent", start_agent, tick_agent, stop_agent};
    static const struct site_job_kind rival = {"rival", start_agent, tick_agent, stop_agent};
    static const struct site_job_kind sharer = {"sharer", start_agent, tick_agent, stop_agent};
    static const struct site_job_kind prune = {.name = "prune", .start = start_prune};
    struct sim *sim = site->sim;
    choose_config(agents, site);
    agents->main = (struct agents_runner){.job.kind = &agent, .agents = agents};
    agents->main.job.life_us = prng_between(&sim->prng, 500000, 6000000);
    agents->main.job.pause_us = prng_between(&sim->prng, 50000, 1000000);
    agents->rival = (struct agents_runner){
        .job = {&rival, .life_us = 1500000, .pause_us = 1500000, .retired = !agents->has_rival},
        .agents = agents};
    agents->pruner = (struct site_job){&prune, .life_us = 150000, .pause_us = 2000000,
                                       .retired = sim_chance(sim, 400)};
    site_add(site, &agents->main.job);
    site_add(site, &agents->rival.job);
    site_add(site, &agents->pruner);
    for (uint32_t i = 0; i < AGENTS_SHARERS; i++) {
        agents->sharers[i] =
            (struct agents_runner){.job = {&sharer, .life_us = 300000 << 2 * i, .pause_us = 300000,
                                           .retired = !agents->has_sharers},
                                   .agents = agents};
        site_add(site, &agents->sharers[i].job);
    }
}

static bool has_caught_up(void *ctx) {
    const struct agents *agents = ctx;
    return agents->claimed_ts >= agents->goal_ts;
}

void agents_finish(struct agents *agents) {
    struct site *site = agents->main.job.site;
    site_retire(&agents->rival.job);
    for (uint32_t i = 0; i < AGENTS_SHARERS; i++)
        agents->sharers[i].job.retired = true;
    agents->pruner.retired = true;
    agents->goal_ts = site->sim->rules->last_timestamp;
    site_await(site, has_caught_up, agents, "a backup catches up");
    take_copy(agents);
}

void agents_done(struct agents *agents) {
    for (uint32_t i = 0; i < agents->copy_count; i++)
        memory_objects_free(agents->copies[i].target);
}
