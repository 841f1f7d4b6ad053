/* Two worlds run side by side, and share nothing but the objects of the target. The primary
 * outlives the promotion, since only then do all its clients learn their outcomes. */
#include "tests/sim/backup/standby/standby.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "layers/backup/archive/names.h"
#include "tests/sim/backup/consumer.h"
#include "tests/sim/backup/recovery.h"
#include "tests/sim/backup/standby/losses.h"
#include "tests/sim/backup/standby/readers.h"
#include "tests/sim/backup/standby/strays.h"
#include "tests/sim/backup/standby/switches.h"
#include "tests/sim/rules/rules.h"

#define PACE_US 2000U /* by so much the primary's time may be behind */
#define HEAD_START_US 1500000U
#define SUFFERING_US (4 * SIM_SECOND_US) /* of a copy or a promotion, at most */
#define AFTERMATH_US 700000U
#define LOSS_PATIENCE_US 1500000U
#define CLOCK_LEAD_MS_MAX 90000U

struct run {
    struct site primary, standby;
    struct sim_timer pace;
    struct ledger ledger;
    struct agents agents;
    struct switches switches;
    struct followers followers;
    struct readers readers;
    struct strays strays[2];
    struct losses primary_losses, standby_losses;
    struct consumer consumer; /* only in seeds that lose no placement, which may lack its feeds */
    uint64_t goal_ts;         /* that the standby must reach */
    struct sim_life life;     /* when that goal was set */
    struct memory_objects *harmless; /* the next piece that is not among these is damaged */
    struct backup_name damaged;
};

/* ---- at every step ---- */

static void check_safe_points(struct sim *sim, uint64_t moment_ts) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *leader = sim_rules_leader(sim, range_id);
        const uint64_t ts = leader ? sim_replica_on(leader, range_id)->range_state.safe_point : 0;
        if (ts > moment_ts)
            sim_broken(sim, "no safe point passes a standby's moment",
                       "range %" PRIu64 " has %" PRIu64 ", above %" PRIu64, range_id, ts,
                       moment_ts);
    }
}

/* Only the standby's way to the target sees the damage, so the other keeps a good copy. */
static void damage_a_new_piece(struct run *run) {
    struct memory_objects *target = run->standby.target;
    for (size_t i = 0; i < target->count && run->harmless; i++) {
        const char *name = target->items[i].name;
        uint8_t id[BACKUP_ID_BYTES];
        const uint64_t writer = backup_piece_name_parse(name, id);
        if (writer == 0 || memory_objects_find(run->harmless, name)) continue;
        run->damaged = backup_piece_name(writer, id);
        run->followers.is_damaged = true;
        sim_note(run->standby.sim, "%s is damaged", name);
        site_damage(&run->standby.sim->prng, target, run->damaged.text);
        memory_objects_free(run->harmless);
        run->harmless = NULL;
    }
}

static void keep_pace(struct sim *sim, struct sim_timer *timer) {
    struct run *run = CONTAINER_OF(timer, struct run, pace);
    struct sim *primary = run->primary.sim;
    sim_timer_start(sim, timer, sim->now_us + PACE_US);
    if (primary->now_us < sim->now_us) sim_run_us(primary, sim->now_us - primary->now_us);
    followers_look(&run->followers);
    if (run->followers.phase.role == CLUSTER_STANDBY)
        check_safe_points(sim, run->followers.phase.moment_ts);
    if (run->harmless) damage_a_new_piece(run);
}

/* ---- faults ---- */

static void hurt(struct site *site) {
    sim_nemesis_start(site->sim);
    LIST_FOR_EACH (link, &site->jobs) {
        struct site_job *job = CONTAINER_OF(link, struct site_job, in_jobs);
        if (job->home) site_hasten(job, 2 * job->life_us);
    }
}

static void hurt_both(struct run *run) {
    hurt(&run->primary);
    hurt(&run->standby);
}

static void heal_both(struct run *run) {
    sim_nemesis_heal(run->primary.sim, 0);
    sim_nemesis_heal(run->standby.sim, 0);
}

/* Both clusters are hurt until the condition holds, or for a while. Then it must come true. */
static void suffer_until(struct run *run, bool (*condition)(void *run), const char *rule) {
    struct sim *sim = run->standby.sim;
    const uint64_t until_us = sim->now_us + prng_below(&sim->prng, SUFFERING_US);
    while (!condition(run) && sim->now_us < until_us)
        sim_run_us(sim, PACE_US);
    heal_both(run);
    site_await(&run->standby, condition, run, rule);
}

static bool is_mended(void *losses) {
    return losses_are_mended(losses);
}

static void lose_placement(struct run *run, struct losses *losses) {
    struct sim *sim = run->standby.sim;
    if (!losses->sim || sim_chance(sim, 500)) return;
    const uint64_t until_us = sim->now_us + LOSS_PATIENCE_US;
    while (!losses_may_strike(losses) && sim->now_us < until_us)
        sim_run_us(sim, PACE_US);
    if (!losses_may_strike(losses)) return;
    const bool was_hurt = sim->hurting;
    losses_strike(losses);
    heal_both(run);
    site_await(&run->standby, is_mended, losses, "a restored placement takes its nodes back");
    if (was_hurt) hurt_both(run);
}

/* Other agents than a continuous one take a full copy after a loss, which stops the standby. */
static void back_up_placements(struct run *run) {
    const struct agents *agents = &run->agents;
    if (run->consumer.main.job.site) return;
    losses_take_backup(&run->standby_losses, run->standby.sim);
    if (agents->continuous_per_mille == 1000 && !agents->has_sharers)
        losses_take_backup(&run->primary_losses, run->primary.sim);
}

static void start_operators(struct sim *sim) {
    sim_operator_start(sim);
    sim_splitter_start(sim);
    sim_orphans_start(sim);
}

/* ---- the phases ---- */

static bool has_begun_copy(void *ctx) {
    return ((const struct run *)ctx)->followers.has_begun_copy;
}

static bool has_copied(void *ctx) {
    return ((const struct run *)ctx)->followers.published_ts > 0;
}

/* A prune that began before the first bookmark knows nothing of the standby. */
static void copy(struct run *run) {
    struct sim *sim = run->standby.sim;
    struct site_job *pruner = &run->agents.pruner;
    ledger_start(&run->ledger, run->primary.sim);
    sim_run_us(sim, prng_below(&sim->prng, HEAD_START_US));
    agents_start(&run->agents, &run->primary);
    run->agents.config.keeps_history |= sim_chance(sim, 700);
    const bool prunes = !pruner->retired;
    site_retire(pruner);
    run->consumer.may_move = sim->config.history_holds && sim_chance(sim, 600);
    if (run->consumer.may_move) consumer_start(&run->consumer, &run->primary);
    back_up_placements(run);
    followers_start(&run->followers, &run->standby, &run->agents);
    /* A split inside a journal waits for a block cache, which some seeds lack. */
    if (run->ledger.journals) run->followers.config.restore.split_bytes = 0;
    readers_start(&run->readers, &run->followers, &run->ledger);
    site_await(&run->standby, has_begun_copy, run, "a standby takes its first copy");
    pruner->retired = !prunes;
    site_hasten(pruner, pruner->pause_us);
    if (sim_chance(sim, 300)) hurt_both(run);
    suffer_until(run, has_copied, "a standby takes its first copy");
}

static bool has_caught_up(void *ctx) {
    const struct run *run = ctx;
    const struct sim_life *life = &run->standby.sim->life;
    return (run->followers.published_ts >= run->goal_ts || run->followers.has_stopped) &&
           life->standby_reads > run->life.standby_reads &&
           life->standby_refusals > run->life.standby_refusals;
}

static void catch_up(struct run *run) {
    heal_both(run);
    run->goal_ts = run->agents.claimed_ts;
    run->life = run->standby.sim->life;
    site_await(&run->standby, has_caught_up, run,
               "a standby catches up or says why not, serves reads, and refuses writes");
}

static void repair(struct run *run) {
    const struct buf *good = memory_objects_find(run->primary.target, run->damaged.text);
    sim_note(run->standby.sim, "%s is put back", run->damaged.text);
    if (good) memory_objects_set(run->standby.target, run->damaged.text, slice_from_buf(good));
}

static void follow(struct run *run) {
    struct sim *sim = run->standby.sim;
    const uint64_t half_us = prng_below(&sim->prng, sim->options.hurt_us / 2);
    const enum promotion promotion = (enum promotion)prng_below(&sim->prng, PROMOTION_FORCED + 1);
    run->followers.promotion = promotion;
    if (sim_chance(sim, 300))
        run->primary.sim->night_ms = prng_below(&sim->prng, CLOCK_LEAD_MS_MAX);
    hurt_both(run);
    start_operators(run->primary.sim);
    start_operators(sim);
    if (sim_chance(sim, 500)) strays_start(&run->strays[0], &run->standby, false);
    if (run->followers.has_rows && sim_chance(sim, 500))
        strays_start(&run->strays[1], &run->primary, true);
    if (sim_chance(sim, 400)) back_up_placements(run);
    sim_run_us(sim, half_us);
    lose_placement(run, &run->standby_losses);
    if (sim_chance(sim, 200)) run->harmless = memory_objects_copy(run->standby.target);
    if (promotion == PROMOTION_PLANNED || sim_chance(sim, 200))
        switches_start(&run->switches, &run->primary, half_us / 2);
    sim_run_us(sim, half_us);
    lose_placement(run, &run->primary_losses);
    if (sim_chance(sim, run->followers.is_damaged ? 700 : 250)) catch_up(run);
    if (run->followers.is_damaged && sim_chance(sim, 400)) repair(run);
    hurt_both(run);
}

static bool is_promoted(void *ctx) {
    return ((const struct run *)ctx)->followers.promoted_ts > 0;
}

static bool all_are_answered(void *ctx) {
    const struct run *run = ctx;
    return ledger_is_idle(&run->ledger) && run->readers.open == 0;
}

/* The primary's clients, its agents and a cancellation go on trying after the promotion. */
static void promote(struct run *run) {
    struct sim *sim = run->standby.sim;
    struct followers *followers = &run->followers;
    followers->is_drill = followers->promotion != PROMOTION_PLANNED && sim_chance(sim, 200);
    if (followers->is_drill) sim_note(sim, "the promotion is a drill");
    followers_promote(followers);
    suffer_until(run, is_promoted, "a promotion completes");
    sim->night_ms = run->primary.sim->night_ms; /* or time would stand still for locks */
    sim_run_us(sim, AFTERMATH_US);
    lose_placement(run, &run->standby_losses);
    strays_stop(&run->strays[0]);
    strays_stop(&run->strays[1]);
    if (run->consumer.may_move) consumer_stop(&run->consumer);
    ledger_stop(&run->ledger);
    readers_stop(&run->readers);
    switches_finish(&run->switches, followers->is_planned ? followers->promoted_ts : 0);
    site_await(&run->standby, all_are_answered, run,
               "with everybody healthy every request comes to an end");
    if (!followers->may_lose && run->agents.claimed_ts > followers->promoted_ts)
        sim_broken(sim, "a promotion has all that the backup ever gets",
                   "an agent has reached %" PRIu64 ", above %" PRIu64, run->agents.claimed_ts,
                   followers->promoted_ts);
    sim->life.promotions++;
    sim->life.promotions_planned += followers->is_planned;
    sim->life.promotions_undoing += followers->has_undone;
    sim->life.standby_stops += followers->has_stopped;
}

static void lose_primary(struct run *run) {
    struct sim *sim = run->standby.sim;
    sim_timer_stop(sim, &run->pace);
    site_close(&run->primary);
    sim_neighbour_free(sim, run->primary.sim);
    run->standby.target->twin = NULL;
    memory_objects_free(run->primary.target);
    run->ledger.sim = sim;
}

/* A feed that is refused has been told so. One that goes on must miss nothing. */
static void judge_feed(struct run *run, const struct model *model) {
    struct consumer *consumer = &run->consumer;
    if (!consumer->may_move || consumer->start_ts == UINT64_MAX) return;
    if (run->followers.may_continue && !run->followers.may_lose)
        consumer_move(consumer, &run->standby, run->followers.promoted_ts);
    consumer_judge(consumer, &run->ledger, model);
}

static void judge(struct run *run) {
    const uint64_t ts = run->followers.promoted_ts;
    struct model model;
    model_init(&model, &run->ledger, "reads and results hold at the commit");
    switches_judge(&run->switches, &run->ledger);
    judge_feed(run, &model);
    recovery_judge(&run->standby, &run->ledger, &model,
                   (struct recovery_loss){ts, ts, run->followers.may_continue});
    readers_judge(&run->readers, &model);
    model_done(&model);
}

uint64_t sim_standby_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    struct memory_objects *written = memory_objects_new(prng_next(&sim->prng));
    struct memory_objects *read = memory_objects_new(prng_next(&sim->prng));
    written->twin = read;
    read->twin = written;
    /* Otherwise placement's permitted point would hide a node that forgets too much. */
    sim->config.history_holds = sim_chance(sim, 600);
    site_open(&run->primary, sim_neighbour_new(sim), written);
    site_open(&run->standby, sim, read);
    run->followers.site = &run->standby;
    run->pace.fire = keep_pace;
    sim_timer_start(sim, &run->pace, sim->now_us);

    copy(run);
    follow(run);
    promote(run);
    lose_primary(run);
    judge(run);

    const uint64_t requests = run->ledger.count;
    followers_done(&run->followers);
    site_close(&run->standby);
    memory_objects_free(read);
    memory_objects_free(run->harmless);
    readers_done(&run->readers);
    losses_done(&run->primary_losses);
    losses_done(&run->standby_losses);
    consumer_done(&run->consumer);
    agents_done(&run->agents);
    ledger_done(&run->ledger);
    memory_free(run);
    return requests;
}
