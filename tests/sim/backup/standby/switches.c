#include "tests/sim/backup/standby/switches.h"

#include <inttypes.h>

#include "tests/sim/rules/rules.h"

#define AIM_US 20000U
#define CALM_DEFEATS_MAX 8U

static void begin_silence(struct switches *all, uint64_t after_ts, const char *rule) {
    ASSERT_CMP(all->silence_count, <, SWITCHES_SILENCES_MAX);
    all->silences[all->silence_count++] = (struct switches_silence){after_ts, UINT64_MAX, rule};
    all->is_standing = true;
}

static void end_silences(struct switches *all) {
    for (uint32_t i = 0; i < all->silence_count; i++)
        if (all->silences[i].until_ts == UINT64_MAX)
            all->silences[i].until_ts = all->site->sim->rules->last_timestamp;
    all->is_standing = false;
}

static void start_runner(struct site_job *job) {
    struct switches_runner *runner = CONTAINER_OF(job, struct switches_runner, job);
    struct switches *all = runner->all;
    const bool cancels = runner == &all->canceller;
    const struct backup_standby_config config = {
        .restore = {.control = job->control,
                    .archive = cancels && all->is_forcing ? NULL : job->archive,
                    .retry_us = 25000},
        .task = cancels ? BACKUP_CANCEL_SWITCH : BACKUP_SWITCH,
        .abandons_feeds = all->has_met_late_feed,
        .poll_us = 50000};
    all->is_contested = all->canceller.job.home != NULL;
    if (cancels) end_silences(all);
    if (cancels || sim_chance(job->site->sim, 300)) site_hasten(job, job->life_us);
    runner->switching = backup_standby_new(&config);
}

static void stop_runner(struct site_job *job) {
    backup_standby_free(CONTAINER_OF(job, struct switches_runner, job)->switching);
}

static void take_success(struct switches_runner *runner,
                         const struct backup_standby_report *report) {
    struct switches *all = runner->all;
    if (runner == &all->switcher) {
        /* A cancellation that is about to reach the target has a mark to race with. */
        if (all->cancels_left > 0) site_hasten(&all->canceller.job, 4 * AIM_US);
        if (!all->is_contested && !all->is_standing &&
            all->silence_count < SWITCHES_SILENCES_MAX - 1)
            begin_silence(all, report->last_ts, "a primary commits nothing after its switch");
    } else if (report->overrides) {
        all->switcher.job.retired = false; /* it meets the closed backup again */
        site_hasten(&all->switcher.job, AIM_US);
    } else if (report->is_demoted && !all->is_forcing) {
        all->site->sim->life.switches_cancelled++;
        runner->job.retired = --all->cancels_left == 0;
    }
}

static void take_replacement(struct switches *all) {
    if (!all->is_standing && all->silence_count < SWITCHES_SILENCES_MAX - 1)
        begin_silence(all, all->site->sim->rules->last_timestamp,
                      "a primary that has learned of its successor commits nothing");
}

/* Where each takes longer than the other pauses, the two would interrupt each other for good. */
static void take_defeat(struct switches_runner *runner) {
    struct switches *all = runner->all;
    if (runner != &all->canceller || all->is_forcing || all->site->sim->hurting ||
        ++all->calm_defeats < CALM_DEFEATS_MAX)
        return;
    all->cancels_left = 0;
    runner->job.retired = true;
}

static void judge_after_reopening(struct sim *sim, const struct backup_standby_report *report) {
    if (report->is_demoted)
        sim_broken(sim, "an overridden promotion closes no cluster", "%s", report->own.error);
}

static uint64_t tick_runner(struct site_job *job, uint64_t host_us) {
    struct switches_runner *runner = CONTAINER_OF(job, struct switches_runner, job);
    const uint64_t due_us = backup_standby_tick(runner->switching, host_us);
    const struct backup_standby_report report = backup_standby_report(runner->switching);
    const enum status status = report.own.status;
    site_note_trouble(job, report.own.trouble);
    job->over = report.own.over;
    if (!report.own.over) return due_us;
    sim_note(job->site->sim, "%s: %s %s, last_ts=%" PRIu64, job->kind->name, status_name(status),
             report.own.error, report.last_ts);
    if (runner->all->is_forcing && runner == &runner->all->switcher)
        judge_after_reopening(job->site->sim, &report);
    else if (status == STATUS_OK)
        take_success(runner, &report);
    else if (status == STATUS_LOCKED)
        take_replacement(runner->all);
    else if (status == STATUS_COMPACTED && report.stranded_feeds && !report.is_demoted)
        runner->all->has_met_late_feed = true;
    else if (status == STATUS_MISMATCH)
        take_defeat(runner);
    else if (!site_target_may_cause(status) && (status != STATUS_NOT_FOUND || report.is_demoted))
        sim_broken(job->site->sim, "only a rival, the target or a silent standby ends a switch",
                   "%s", report.own.error);
    return due_us;
}

void switches_start(struct switches *switches, struct site *site, uint64_t pause_us) {
    static const struct site_job_kind switcher = {"switch", start_runner, tick_runner, stop_runner};
    static const struct site_job_kind cancel = {"cancel", start_runner, tick_runner, stop_runner};
    struct sim *sim = site->sim;
    switches->site = site;
    switches->cancels_left = sim_chance(sim, 500) ? (uint32_t)prng_between(&sim->prng, 1, 2) : 0;
    switches->switcher = (struct switches_runner){
        .job = {&switcher, .life_us = 300000U << prng_below(&sim->prng, 4), .pause_us = pause_us},
        .all = switches};
    switches->canceller =
        (struct switches_runner){.job = {&cancel, .life_us = AIM_US << prng_below(&sim->prng, 4),
                                         .pause_us = pause_us, .retired = !switches->cancels_left},
                                 .all = switches};
    site_add(site, &switches->switcher.job);
    site_add(site, &switches->canceller.job);
    switches->switcher.job.pause_us = 200000;
    switches->canceller.job.pause_us = 600000;
}

void switches_finish(struct switches *switches, uint64_t planned_ts) {
    if (!switches->site) return;
    site_retire(&switches->switcher.job);
    site_retire(&switches->canceller.job);
    if (planned_ts)
        begin_silence(switches, planned_ts, "a planned promotion has every write of the primary");
    switches->is_forcing = true;
    switches->canceller.job.retired = false;
    site_hasten(&switches->canceller.job, AIM_US);
}

void switches_judge(const struct switches *switches, const struct ledger *ledger) {
    for (uint32_t s = 0; s < switches->silence_count; s++) {
        const struct switches_silence *silence = &switches->silences[s];
        for (uint32_t i = 0; i < ledger->count; i++) {
            const uint64_t ts = ledger->requests[i]->first.commit_ts;
            if (ts > silence->after_ts && ts <= silence->until_ts)
                sim_broken(ledger->sim, silence->rule,
                           "request %u has committed at %" PRIu64 ", above %" PRIu64, i, ts,
                           silence->after_ts);
        }
    }
}
