/* A seed keeps its ledger in one cluster, or restores it into a second one, or switches to a
 * standby. Each cluster is healed before it is judged, so that its disks hold whole commits. */
#include "tests/sim/ledger/run.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "storage/mvcc.h"
#include "tests/sim/backup/standby/followers.h"
#include "tests/sim/backup/standby/switches.h"
#include "tests/sim/ledger/books.h"
#include "tests/sim/ledger/repairs.h"
#include "tests/sim/rules/rules.h"

#define PACE_US 2000U    /* by so much the primary's time may be behind the standby's */
#define REPAIRS_EVERY 4U /* seeds */
#define FIRST_CUTS_MAX 10U
#define LAST_TIMEOUT_MS UINT64_C(1500) /* it ends while nothing else changes */
#define EXPIRY_LOOKS 15U
#define EXPIRY_LOOK_US (UINT64_C(2) * SIM_SECOND_US)

struct run {
    struct books *books;
    struct site first, second;
    struct site *site;  /* that has the clients */
    struct site *clock; /* whose time drives both */
    struct sim_timer pace;
    struct agents agents;
    struct site_job restorer;
    struct backup_restore_config restore_config;
    struct backup_restore *restore;
    struct followers followers;
    struct switches switches;
};

/* ---- one cluster ---- */

static void on_cut(void *ctx, const struct router_reply *reply) {
    ((struct sim *)ctx)->errands--;
}

static bool has_no_errand(struct sim *sim) {
    return sim->errands == 0;
}

/* A ledger would otherwise begin in one range, and take most of the run to spread. */
static void cut_early(struct sim *sim) {
    struct sim_router *router = sim->routers;
    for (uint64_t left = prng_below(&sim->prng, FIRST_CUTS_MAX + 1); left > 0; left--) {
        struct buf key = {0};
        books_cut(sim, &key);
        const struct router_request split = {.op = ROUTER_SPLIT, .split_key = slice_from_buf(&key)};
        sim->errands++;
        router_submit(router->router, &split, sim_host_now_us(&router->host), on_cut, sim);
        sim_router_settle(router);
        sim_run_until(sim, has_no_errand, "a split is answered");
        buf_done(&key);
    }
}

static void hurt(struct sim *sim) {
    sim_nemesis_start(sim);
    sim_operator_start(sim);
    sim_splitter_start(sim);
    sim_orphans_start(sim);
}

static bool all_are_answered(void *ctx) {
    return books_are_idle(((const struct run *)ctx)->books);
}

static bool is_at_rest(void *ctx) {
    struct sim *sim = ((const struct run *)ctx)->site->sim;
    return sim->errands == 0 && sim_operator_tidied(sim) && sim_rules_unlocked(sim) &&
           sim_rules_none_frozen(sim) && sim_rules_converged(sim) &&
           sim_rules_removed_are_gone(sim);
}

static void stop_clients(struct run *run, bool gives_up) {
    books_stop(run->books, gives_up);
    sim_nemesis_heal(run->site->sim, 0);
    site_await(run->clock, all_are_answered, run,
               "with everybody healthy every request comes to an end");
}

static void judge(struct run *run) {
    site_await(run->clock, is_at_rest, run, "a healed cluster comes to rest");
    books_judge(run->books);
}

/* The end of the last cluster. */
static void finish(struct run *run) {
    struct sim *sim = run->site->sim;
    stop_clients(run, false);
    uint64_t due_ms = sim->rules->last_timestamp >> MVCC_TS_COUNTER_BITS;
    if (!site_oracle_is_ahead(sim)) due_ms += 2 * LAST_TIMEOUT_MS; /* else its time stands still */
    due_ms = min_u64(due_ms, sim_wall_ms(sim) + 2 * LAST_TIMEOUT_MS);
    books_leave_pending(run->books, LAST_TIMEOUT_MS);
    books_read_all(run->books);
    site_await(run->clock, all_are_answered, run, "everything can be read in the end");
    judge(run);
    for (uint32_t looks = 0; !books_have_expired(run->books, due_ms); looks++) {
        if (looks == EXPIRY_LOOKS)
            sim_broken(sim, "a pending transfer expires", "not within 30 s of virtual time");
        sim_run_us(sim, EXPIRY_LOOK_US);
        judge(run);
    }
    sim_rules_compare_content(sim);
    books_count(run->books, &sim->life);
    site_close(run->site);
}

static void open_first(struct run *run, struct sim *sim, struct memory_objects *target) {
    run->site = run->clock = &run->first;
    site_open(&run->first, sim, target);
    cut_early(sim);
}

static void run_one_cluster(struct run *run, struct sim *sim, struct memory_objects *target) {
    open_first(run, sim, target);
    books_start(run->books, &run->first);
    hurt(sim);
    sim_run_us(sim, sim->options.hurt_us);
    finish(run);
}

/* ---- a second cluster ---- */

/* What prunes and rival agents do to a backup is the matter of the scenario `backup`. */
static void start_backup(struct run *run) {
    agents_start(&run->agents, &run->first);
    run->agents.config.keeps_history = true;
    run->agents.continuous_per_mille = 1000;
    run->agents.has_rival = run->agents.has_sharers = false;
    site_retire(&run->agents.pruner);
    site_retire(&run->agents.rival.job);
    for (uint32_t i = 0; i < AGENTS_SHARERS; i++)
        site_retire(&run->agents.sharers[i].job);
}

static void go_on_in_second(struct run *run, uint64_t at_ts) {
    struct sim *sim = run->second.sim;
    run->site = run->clock = &run->second;
    books_move(run->books, &run->second, at_ts);
    hurt(sim);
    sim_run_us(sim, sim->options.hurt_us / 3);
    finish(run);
}

static void start_restore(struct site_job *job) {
    struct run *run = CONTAINER_OF(job, struct run, restorer);
    struct backup_restore_config config = run->restore_config;
    site_equip(job, &config);
    run->restore = backup_restore_new(&config);
}

static uint64_t tick_restore(struct site_job *job, uint64_t host_us) {
    const struct run *run = CONTAINER_OF(job, struct run, restorer);
    const uint64_t due_us = backup_restore_tick(run->restore, host_us);
    const struct backup_restore_report report = backup_restore_report(run->restore);
    job->over = job->retired = report.over;
    if (report.over && report.status != STATUS_OK)
        sim_broken(job->site->sim, "a restore completes", "%s", report.error);
    return due_us;
}

static void stop_restore(struct site_job *job) {
    backup_restore_free(CONTAINER_OF(job, struct run, restorer)->restore);
}

static bool is_restored(void *ctx) {
    return ((const struct run *)ctx)->restorer.retired;
}

static void restore(struct run *run, struct sim *sim, uint64_t at_ts) {
    static const struct site_job_kind kind = {"restore", start_restore, tick_restore, stop_restore};
    sim_replace_cluster(sim);
    sim_note(sim, "%" PRIu64 " is to be restored", at_ts);
    site_open(&run->second, sim, run->agents.copies[run->agents.copy_count - 1].target);
    run->restore_config = (struct backup_restore_config){
        .at = {at_ts, at_ts},
        .split_bytes = books_history_bytes(run->books) / prng_between(&sim->prng, 1, 6),
        .retry_us = 10000};
    run->restorer =
        (struct site_job){&kind, .life_us = SIM_SECOND_US, .pause_us = 30000, .is_patient = true};
    site_add(&run->second, &run->restorer);
    site_await(&run->second, is_restored, run, "a restore completes");
    sim->life.restores++;
}

/* The moment is one that an agent has called restorable amid the faults, if there is one. */
static void run_with_restore(struct run *run, struct sim *sim, struct memory_objects *target) {
    const uint64_t kept_us = prng_between(&sim->prng, 0, sim->options.hurt_us / 3);
    open_first(run, sim, target);
    books_start(run->books, &run->first);
    start_backup(run);
    hurt(sim);
    sim_run_us(sim, sim->options.hurt_us / 3 + kept_us);
    uint64_t at_ts = run->agents.claimed_ts;
    sim_run_us(sim, sim->options.hurt_us / 3 - kept_us);
    stop_clients(run, true);
    agents_finish(&run->agents);
    if (at_ts == 0) at_ts = run->agents.claimed_ts;
    judge(run);
    site_close(&run->first);
    restore(run, sim, at_ts);
    go_on_in_second(run, at_ts);
}

static void keep_pace(struct sim *sim, struct sim_timer *timer) {
    struct sim *primary = CONTAINER_OF(timer, struct run, pace)->first.sim;
    sim_timer_start(sim, timer, sim->now_us + PACE_US);
    if (primary->now_us < sim->now_us) sim_run_us(primary, sim->now_us - primary->now_us);
}

static bool has_copied(void *ctx) {
    return ((const struct run *)ctx)->followers.published_ts > 0;
}

static bool leaves_standby_alone(void *ctx) {
    return !books_await_standby(((const struct run *)ctx)->books);
}

static bool is_promoted(void *ctx) {
    return ((const struct run *)ctx)->followers.promoted_ts > 0;
}

static void follow(struct run *run) {
    struct sim *sim = run->second.sim;
    books_start(run->books, &run->first);
    start_backup(run);
    followers_start(&run->followers, &run->second, &run->agents);
    /* A split inside a journal waits for a block cache, which some seeds lack. */
    run->followers.config.restore.split_bytes = 0;
    site_await(&run->second, has_copied, run, "a standby takes its first copy");
    books_try_standby(run->books, &run->second);
    hurt(run->first.sim);
    sim_nemesis_start(sim);
    sim_run_us(sim, sim->options.hurt_us / 2);
    books_try_standby(run->books, NULL);
    sim_nemesis_heal(sim, 0);
    site_await(&run->second, leaves_standby_alone, run, "a standby answers or refuses a call");
}

/* The primary's clients go on until the promotion has ended. */
static void promote(struct run *run) {
    struct sim *sim = run->second.sim;
    run->followers.promotion = (enum promotion)prng_below(&sim->prng, PROMOTION_FORCED + 1);
    if (run->followers.promotion == PROMOTION_PLANNED)
        switches_start(&run->switches, &run->first, 100000);
    followers_promote(&run->followers);
    sim_run_us(sim, prng_below(&sim->prng, SIM_SECOND_US));
    sim_nemesis_heal(run->first.sim, 0);
    site_await(&run->second, is_promoted, run, "a promotion completes");
    followers_done(&run->followers);
    sim->life.promotions++;
    sim->life.promotions_planned += run->followers.is_planned;
}

static void run_with_standby(struct run *run, struct sim *sim, struct memory_objects *written) {
    struct memory_objects *read = memory_objects_new(prng_next(&sim->prng));
    written->twin = read;
    read->twin = written;
    open_first(run, sim_neighbour_new(sim), written);
    site_open(&run->second, sim, read);
    run->clock = &run->second;
    run->pace.fire = keep_pace;
    sim_timer_start(sim, &run->pace, sim->now_us);
    follow(run);
    promote(run);
    stop_clients(run, true);
    judge(run);
    sim_timer_stop(sim, &run->pace);
    site_close(&run->first);
    sim_neighbour_free(sim, run->first.sim);
    go_on_in_second(run, run->followers.promoted_ts);
    memory_objects_free(read);
}

/* ---- all ways ---- */

static uint64_t run_with_repairs(struct run *run, struct sim *sim, struct memory_objects *target) {
    open_first(run, sim, target);
    struct repairs *repairs = repairs_new(&run->first);
    hurt(sim);
    repairs_run(repairs);
    site_await(run->clock, is_at_rest, run, "a healed cluster comes to rest");
    repairs_judge(repairs);
    sim_rules_compare_content(sim);
    site_close(run->site);
    return repairs_free(repairs);
}

static uint64_t run_with_books(struct run *run, struct sim *sim, struct memory_objects *target) {
    static void (*const ways[])(struct run *, struct sim *, struct memory_objects *) = {
        run_one_cluster, run_with_restore, run_with_standby};
    run->books = books_new();
    ways[prng_below(&sim->prng, sizeof(ways) / sizeof(*ways))](run, sim, target);
    const uint64_t calls = books_call_count(run->books);
    books_free(run->books);
    agents_done(&run->agents);
    return calls;
}

uint64_t sim_ledger_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    struct memory_objects *target = memory_objects_new(prng_next(&sim->prng));
    const uint64_t calls = sim->options.seed % REPAIRS_EVERY == 0
                               ? run_with_repairs(run, sim, target)
                               : run_with_books(run, sim, target);
    memory_objects_free(target);
    memory_free(run);
    return calls;
}
