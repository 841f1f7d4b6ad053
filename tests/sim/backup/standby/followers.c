#include "tests/sim/backup/standby/followers.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "raft/message_codec.h"
#include "range/formats/entry.h"
#include "range/protocol/import_message.h"
#include "tests/sim/rules/rules.h"

#define AIM_US 8000U /* about as long as an increment takes */
#define ECHO_US 400000U
#define TAKEOVER_US_MAX 1500000U
#define CALM_DEFEATS_MAX 16U

/* ---- one process ---- */

static void start_process(struct site_job *job) {
    struct follower *process = CONTAINER_OF(job, struct follower, job);
    struct followers *all = process->all;
    struct backup_standby_config config = all->config;
    site_equip(job, &config.restore);
    config.task = process->promotes ? BACKUP_PROMOTE : BACKUP_FOLLOW;
    config.needs_switch = process->promotes && all->promotion == PROMOTION_PLANNED;
    if (process->promotes && all->promotion == PROMOTION_FORCED) config.restore.archive = NULL;
    process->needs_switch = config.needs_switch;
    config.is_drill = process->promotes && all->is_drill;
    all->may_lose |= !config.restore.archive || config.is_drill;
    config.target = job->retrying;
    process->rows = 0;
    process->standby = backup_standby_new(&config);
}

static void stop_process(struct site_job *job) {
    backup_standby_free(CONTAINER_OF(job, struct follower, job)->standby);
}

/* A follower mostly waits, and faults at random times would miss its work. */
static void aim_faults(struct follower *process, const struct backup_standby_report *report) {
    struct followers *all = process->all;
    struct sim *sim = all->site->sim;
    const uint64_t progress = report->own.keys + report->copy.row_bytes + report->role.moment_ts +
                              (report->activity == BACKUP_UNDOING) +
                              process->job.home->control.facts.restoring;
    const uint64_t soon_us = sim->now_us + prng_below(&sim->prng, AIM_US);
    if (all->awaits_increment && report->own.keys > process->rows) {
        all->awaits_increment = false;
        sim_timer_start(sim, &all->takeover, soon_us);
    }
    process->rows = report->own.keys;
    if (!sim->hurting || progress == process->progress) return;
    process->progress = progress;
    if (sim_chance(sim, 150)) sim_timer_start(sim, &sim->nemesis, soon_us);
    if (sim_chance(sim, 150)) site_hasten(&process->job, 2 * AIM_US);
}

static bool has_excuse(const struct followers *all, enum status status) {
    const bool may_have_gap = all->agents->has_gap || !all->agents->config.keeps_history;
    return (all->is_damaged && status == STATUS_CORRUPTION) ||
           (may_have_gap && status == STATUS_NOT_FOUND);
}

/* A process that was overtaken may meet anything, and so may a copy beside the late requests of an
 * earlier one. What counts is that neither stops the standby. */
static void judge_follower(struct follower *process, const struct backup_standby_report *report) {
    struct followers *all = process->all;
    struct sim *sim = all->site->sim;
    const bool may_fail = !report->has_stopped && (all->has_rivals || report->role.moment_ts == 0);
    all->has_stopped |= report->has_stopped;
    if (report->own.status == STATUS_OK && !all->promoting[0].all)
        sim_broken(sim, "a follower goes on until the promotion", "it has ended without an error");
    if (report->own.status == STATUS_OK)
        process->job.retired = true;
    else if (!may_fail && !has_excuse(all, report->own.status))
        sim_broken(sim, "only damage or a gap stops a standby", "%s", report->own.error);
}

/* Two promotions that take longer than they pause would overtake each other for good. */
static void take_defeat(struct follower *process) {
    if (process != process->all->promoting && !process->job.site->sim->hurting &&
        ++process->calm_defeats == CALM_DEFEATS_MAX)
        process->job.retired = true;
}

/* The operator gives the flag that the refusal names. */
static void consent(struct follower *process, const struct backup_standby_report *report) {
    if (report->has_closed_backup)
        sim_broken(process->job.site->sim, "a promotion completes", "it asks for consent too late");
    process->all->config.replaces_primary = true;
}

static void judge_failed_promotion(struct follower *process,
                                   const struct backup_standby_report *report) {
    struct followers *all = process->all;
    const enum status status = report->own.status;
    const bool is_early = process->needs_switch && status == STATUS_NOT_FOUND;
    const bool cannot_switch = is_early && all->has_stopped;
    if (status == STATUS_LOCKED) take_defeat(process);
    if (report->primary != BACKUP_PRIMARY_UNSEEN)
        consent(process, report);
    else if (cannot_switch || (has_excuse(all, status) && (!is_early || !all->site->sim->hurting)))
        all->promotion = PROMOTION_FORCED;
    else if (!is_early && status != STATUS_LOCKED && !site_target_may_cause(status))
        sim_broken(all->site->sim, "a promotion completes", "%s", report->own.error);
}

static void judge_promotion(struct follower *process, const struct backup_standby_report *report) {
    struct followers *all = process->all;
    struct sim *sim = all->site->sim;
    followers_look(all);
    if (!followers_see_primary(all) || report->role.moment_ts < all->published_ts ||
        (all->promoted_ts && report->role.moment_ts != all->promoted_ts))
        sim_broken(sim, "a promotion opens the cluster at its last moment",
                   "it reports %" PRIu64 " after %" PRIu64 ", and the cluster is a %s",
                   report->role.moment_ts, all->published_ts, cluster_role_name(all->phase.role));
    if (all->promotion == PROMOTION_PLANNED && !report->role.is_planned)
        sim_broken(sim, "a planned promotion follows a switch", "at %" PRIu64,
                   report->role.moment_ts);
    if (all->is_drill && (report->has_closed_backup || report->role.is_planned))
        sim_broken(sim, "a drill replaces no primary", "at %" PRIu64, report->role.moment_ts);
    all->promoted_ts = report->role.moment_ts;
    all->is_planned |= report->role.is_planned;
    process->job.retired = true;
}

static uint64_t tick_process(struct site_job *job, uint64_t host_us) {
    struct follower *process = CONTAINER_OF(job, struct follower, job);
    struct followers *all = process->all;
    const uint64_t due_us = backup_standby_tick(process->standby, host_us);
    const struct backup_standby_report report = backup_standby_report(process->standby);
    site_note_trouble(job, report.own.trouble);
    aim_faults(process, &report);
    if (report.role.moment_ts > all->published_ts) {
        sim_note(job->site->sim, "%s: the moment is %" PRIu64, job->kind->name,
                 report.role.moment_ts);
        all->published_ts = report.role.moment_ts;
    }
    all->may_continue |= report.continues_history;
    all->has_begun_copy |= report.copy.begun;
    all->has_rows |= report.copy.row_bytes > 0;
    all->has_undone |= report.activity == BACKUP_UNDOING;
    job->over = report.own.over;
    if (!report.own.over) return due_us;
    sim_note(job->site->sim, "%s: %s %s", job->kind->name, status_name(report.own.status),
             report.own.error);
    if (!process->promotes)
        judge_follower(process, &report);
    else if (report.own.status == STATUS_OK)
        judge_promotion(process, &report);
    else
        judge_failed_promotion(process, &report);
    return due_us;
}

/* The second process of each kind is rarer, or the two would do nothing but overtake each other. */
static void add_processes(struct followers *all, struct follower *processes, bool promotes) {
    static const struct site_job_kind kinds[][FOLLOWERS_AT_ONCE] = {
        {{"follower", start_process, tick_process, stop_process},
         {"second follower", start_process, tick_process, stop_process}},
        {{"promotion", start_process, tick_process, stop_process},
         {"second promotion", start_process, tick_process, stop_process}}};
    struct sim *sim = all->site->sim;
    const uint32_t count = sim_chance(sim, 400) ? FOLLOWERS_AT_ONCE : 1;
    all->has_rivals |= count > 1 || promotes;
    for (uint32_t i = 0; i < count; i++) {
        processes[i] = (struct follower){.job = {&kinds[promotes][i], .is_patient = !promotes},
                                         .all = all,
                                         .promotes = promotes};
        processes[i].job.life_us = (promotes ? 30000U : 300000U) << prng_below(&sim->prng, 6);
        processes[i].job.pause_us = (promotes ? 50000U : 100000U) << (3 * i);
        site_add(all->site, &processes[i].job);
        if (promotes) site_hasten(&processes[i].job, AIM_US);
    }
}

/* ---- late requests ---- */

static void forget_answer(void *ctx, const struct router_reply *reply) {
    ((struct sim *)ctx)->life.late_increments += reply->code == ROUTER_OK;
}

static void send_again(struct sim *sim, struct slice entry) {
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    struct range_import increment;
    if (!router->host.up || router->host.paused || !range_import_decode(entry, &increment)) return;
    const uint64_t host_us = sim_host_now_us(&router->host);
    const struct router_request request = {.op = ROUTER_IMPORT,
                                           .deadline_us = host_us + ECHO_US,
                                           .start = increment.first_key,
                                           .import = entry};
    router_submit(router->router, &request, host_us, forget_answer, sim);
    sim_router_settle(router);
}

/* One of the last entries of some range, if that is an increment. */
static void overhear(struct sim *sim, struct buf *out) {
    const uint64_t range_id = sim_some_range(sim);
    const struct sim_node *node = sim_rules_leader(sim, range_id);
    if (!node) return;
    const uint64_t index =
        sim_replica_on(node, range_id)->applied.applied.index - prng_below(&sim->prng, 4);
    struct buf row = {0};
    struct raft_entry entry = {0};
    enum range_entry_kind kind;
    struct slice body;
    if (sim_disk_entry(&node->host, range_id, index, &row) == STATUS_OK &&
        raft_decode_entry(slice_from_buf(&row), index, &entry) == STATUS_OK &&
        entry.kind == RAFT_ENTRY_NORMAL &&
        range_entry_open(payload_slice(entry.payload), &kind, &body) == STATUS_OK &&
        kind == RANGE_ENTRY_INCREMENT)
        buf_assign(out, body);
    payload_unref(entry.payload);
    buf_done(&row);
}

/* The network alone hardly ever keeps a request until its increment is over. */
static void echo(struct sim *sim, struct sim_timer *timer) {
    struct followers *all = CONTAINER_OF(timer, struct followers, echo);
    if (all->echoed.len > 0) send_again(sim, slice_from_buf(&all->echoed));
    if (all->echoed.len == 0 || sim_chance(sim, 400)) overhear(sim, &all->echoed);
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, ECHO_US));
}

/* ---- life ---- */

static void cut_short(struct sim *sim, struct sim_timer *timer) {
    struct followers *all = CONTAINER_OF(timer, struct followers, takeover);
    struct site_job *job = &all->promoting[0].job;
    site_cut_off(all->site);
    all->promotion = PROMOTION_FORCED;
    site_retire(job);
    job->retired = false;
    site_hasten(job, AIM_US);
}

static void take_over(struct sim *sim, struct sim_timer *timer) {
    struct followers *all = CONTAINER_OF(timer, struct followers, takeover);
    all->awaits_increment = false;
    if (all->promotion == PROMOTION_FORCED && sim_chance(sim, 800)) site_cut_off(all->site);
    /* A switch needs a follower. */
    for (uint32_t i = all->promotion == PROMOTION_PLANNED; i < FOLLOWERS_AT_ONCE; i++)
        if (all->following[i].all && sim_chance(sim, 500)) site_retire(&all->following[i].job);
    add_processes(all, all->promoting, true);
    if (all->promotion != PROMOTION_CUT_SHORT) return;
    timer->fire = cut_short;
    sim_timer_start(sim, timer, sim->now_us + prng_below(&sim->prng, UINT64_C(8) * AIM_US));
}

void followers_start(struct followers *followers, struct site *site, const struct agents *agents) {
    struct backup_standby_config *config = &followers->config;
    struct sim *sim = site->sim;
    followers->site = site;
    followers->agents = agents;
    followers->takeover.fire = take_over;
    followers->echo.fire = echo;
    config->restore.split_bytes = site_some_size(site, 500, 3000);
    config->restore.batch_bytes = site_some_size(site, 1, 300);
    config->restore.fan_in = site_some_size(site, 2, 4);
    config->restore.retry_us = 10000;
    config->pieces_max = site_some_size(site, 1, 4);
    config->poll_us = site_some_size(site, 20000, 1000000);
    config->beat_us = 10000U << prng_below(&sim->prng, 5);
    site->archive_config.passes_damage = true;
    add_processes(followers, followers->following, false);
    if (sim_chance(sim, 700)) sim_timer_start(sim, &followers->echo, sim->now_us);
}

void followers_promote(struct followers *followers) {
    struct sim *sim = followers->site->sim;
    followers->awaits_increment = sim_chance(sim, 750);
    followers->config.replaces_primary = followers->awaits_increment; /* or it would miss that */
    sim_timer_start(sim, &followers->takeover,
                    sim->now_us + (followers->awaits_increment ? TAKEOVER_US_MAX : 0));
}

static void take_phase(struct cluster_phase *known, struct cluster_phase phase) {
    const uint64_t moment_ts = max_u64(known->moment_ts, phase.moment_ts);
    if (phase.number > known->number) *known = phase;
    known->moment_ts = moment_ts;
}

void followers_look(struct followers *followers) {
    struct sim *sim = followers->site->sim;
    for (uint32_t i = 0; i < sim->config.members; i++)
        if (sim->members[i].host.up)
            take_phase(&followers->phase, placement_driver_phase(sim->members[i].driver));
    /* The only member that has applied a change may have told a node, and crashed. */
    for (uint32_t i = 0; i < sim->config.nodes; i++) {
        const struct range_store *store = sim->nodes[i].store;
        if (!sim->nodes[i].host.up || !store) continue;
        take_phase(&followers->phase,
                   (struct cluster_phase){range_store_restore_phase(store), range_store_role(store),
                                          atomic_load(&store->moment_ts)});
    }
}

void followers_done(struct followers *followers) {
    sim_timer_stop(followers->site->sim, &followers->echo);
    buf_done(&followers->echoed);
}
