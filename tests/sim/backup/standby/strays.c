#include "tests/sim/backup/standby/strays.h"

#include "tests/sim/rules/rules.h"

static void start_command(struct site_job *job) {
    static const enum backup_task of_standby[] = {BACKUP_FOLLOW, BACKUP_PROMOTE};
    static const enum backup_task of_primary[] = {BACKUP_SWITCH, BACKUP_CANCEL_SWITCH,
                                                  BACKUP_STEP_DOWN};
    struct strays *strays = CONTAINER_OF(job, struct strays, job);
    struct sim *sim = job->site->sim;
    strays->task = strays->is_at_primary ? of_standby[prng_below(&sim->prng, 2)]
                                         : of_primary[prng_below(&sim->prng, 3)];
    struct backup_standby_config config = {.task = strays->task, .restore.retry_us = 25000};
    site_equip(job, &config.restore);
    const bool may_force = strays->task == BACKUP_PROMOTE || strays->task == BACKUP_CANCEL_SWITCH;
    if (may_force && sim_chance(sim, 400)) config.restore.archive = NULL;
    config.needs_switch =
        strays->task == BACKUP_PROMOTE && config.restore.archive && sim_chance(sim, 500);
    strays->command = backup_standby_new(&config);
}

/* A forced cancellation at a standby that is promoted by now finds nothing to do. */
static uint64_t tick_command(struct site_job *job, uint64_t host_us) {
    struct strays *strays = CONTAINER_OF(job, struct strays, job);
    struct sim *sim = job->site->sim;
    const uint64_t due_us = backup_standby_tick(strays->command, host_us);
    const struct backup_standby_report report = backup_standby_report(strays->command);
    const bool has_succeeded =
        report.own.over && report.own.status == STATUS_OK && strays->task != BACKUP_CANCEL_SWITCH;
    if (has_succeeded || report.successor || report.is_demoted || report.has_closed_backup ||
        report.copy.begun || report.has_stopped)
        sim_broken(sim, "a command at the wrong site changes nothing", "task %d",
                   (int)strays->task);
    job->over = report.own.over;
    sim->life.stray_commands += report.own.over;
    return due_us;
}

static void stop_command(struct site_job *job) {
    backup_standby_free(CONTAINER_OF(job, struct strays, job)->command);
}

void strays_start(struct strays *strays, struct site *site, bool is_at_primary) {
    static const struct site_job_kind kind = {"stray command", start_command, tick_command,
                                              stop_command};
    *strays = (struct strays){.job = {&kind, .life_us = 300000, .pause_us = 400000},
                              .is_at_primary = is_at_primary};
    site_add(site, &strays->job);
}

void strays_stop(struct strays *strays) {
    if (strays->job.site) site_retire(&strays->job);
}
