/* The clients' answers yield no model here, since acknowledged writes are lost. The backup is
 * compared with the survivor's disk instead. */
#include "tests/sim/backup/breaks.h"

#include <inttypes.h>

#include "layers/backup/agent/hold.h"
#include "layers/backup/archive/piece.h"
#include "layers/backup/archive/plan.h"
#include "layers/backup/archive/runs.h"
#include "range/unsafe_plan.h"
#include "storage/mvcc.h"
#include "tests/sim/backup/agents.h"
#include "tests/sim/backup/consumer.h"
#include "tests/sim/rules/rules.h"

#define FLOOR 100000U
#define RULE_EQUAL "after a break, a backup restores what the cluster has"

struct run {
    struct sim *sim;
    struct ledger ledger;
    struct site site;
    struct agents agents;
    struct consumer consumer;
    struct site_job marker; /* marks the break in the backup's hold, as the command does */
    struct sim_node *survivor;
    uint64_t lost_ids[SIM_NODES_MAX];
    struct range_unsafe_loss loss;
    uint64_t lost_ts;       /* the oracle's newest when the nodes were lost */
    uint64_t restorable_ts; /* the backup's newest moment then */
};

/* ---- the loss and the recovery ---- */

static void hurt(struct sim *sim) {
    sim_nemesis_start(sim);
    sim_run_us(sim, sim->options.hurt_us / 3);
    sim_nemesis_heal(sim, 0);
}

static bool is_followed(void *ctx) {
    const struct run *run = ctx;
    return run->agents.claimed_ts > 0 && run->consumer.mark_ts > 0;
}

static void lose_majority(struct run *run) {
    struct sim *sim = run->sim;
    run->survivor = &sim->nodes[prng_below(&sim->prng, sim->config.nodes)];
    sim_isolate(sim, &run->survivor->host, true);
    sim->hurting = true; /* jobs are killed, and ranges split and merge */
    sim_splitter_start(sim);
    sim_run_us(sim, sim_around(sim, SIM_SECOND_US));
    run->loss = (struct range_unsafe_loss){.node_ids = run->lost_ids, .floor = FLOOR};
    for (struct sim_node *node = sim->nodes; node < sim->nodes + sim->config.nodes; node++) {
        if (node == run->survivor) continue;
        run->lost_ids[run->loss.count++] = node->node_id;
        node->fate = SIM_GONE;
        if (node->host.up) sim_host_stop(&node->host, SIM_END_CRASH);
        sim_timer_stop(sim, &node->host.restart);
    }
    run->lost_ts = sim->rules->last_timestamp;
    run->restorable_ts = run->agents.claimed_ts;
    sim->rules->history_broken = true;
    sim_isolate(sim, &run->survivor->host, false);
    sim_run_us(sim, sim_around(sim, SIM_SECOND_US));
}

static void on_marked(void *ctx, const struct control_reply *reply) {
    struct site_job *job = ctx;
    job->over = true;
    job->retired = reply->status == STATUS_OK;
}

static void on_listed(void *ctx, const struct control_reply *reply) {
    struct site_job *job = ctx;
    job->over = reply->status != STATUS_OK;
    if (job->over) return;
    ASSERT(reply->holds[0].kind != HISTORY_HOLD_FEED); /* they are sorted by name */
    const struct control_request request = backup_hold_break(&reply->holds[0], reply->facts.now_ts);
    job->control->call(job->control, &request, on_marked, job);
}

static void start_marker(struct site_job *job) {
    job->control->call(job->control, &(struct control_request){.op = CONTROL_LIST}, on_listed, job);
}

static void stop_marker(struct site_job *job) {
    job->control->cancel(job->control, job);
}

static bool is_retired(void *ctx) {
    return ((const struct site_job *)ctx)->retired;
}

/* Adds the replicas that the reply lists. False: the node is not ready. */
static bool ask(struct sim_node *node, struct range_maintenance request,
                struct range_survivors *survivors) {
    struct buf bytes = {0}, reply = {0};
    range_maintenance_encode(&bytes, &request);
    bool ok = node->store &&
              range_store_maintain(node->store, slice_from_buf(&bytes), &reply) == STATUS_OK;
    if (ok) {
        ASSERT(range_survivors_decode(slice_from_buf(&reply), node->node_id, survivors) ==
               STATUS_OK);
        sim_node_wake(node);
    }
    buf_done(&bytes);
    buf_done(&reply);
    return ok;
}

/* One round of the command. True: nothing is left to do. */
static bool take_steps(void *ctx) {
    struct run *run = ctx;
    struct range_survivors survivors = {0};
    for (size_t i = 0; i < run->loss.count; i++) {
        const struct range_maintenance fence = {.kind = RANGE_MAINTAIN_FENCE,
                                                .node_id = run->lost_ids[i]};
        if (!ask(run->survivor, fence, &survivors)) return false;
    }
    ASSERT(ask(run->survivor, (struct range_maintenance){.kind = RANGE_MAINTAIN_REPLICAS},
               &survivors));
    size_t count, forced = 0, intact = 0;
    struct range_unsafe_step *steps = range_unsafe_plan(&survivors, &run->loss, &count);
    for (size_t i = 0; i < count; i++) {
        forced += steps[i].verdict == RANGE_UNSAFE_FORCE;
        intact += steps[i].verdict == RANGE_UNSAFE_INTACT;
    }
    for (size_t i = 0; i < count; i++) {
        bool waits = steps[i].waits || (steps[i].verdict == RANGE_UNSAFE_GAP && forced > 0);
        if (!waits && steps[i].verdict != RANGE_UNSAFE_INTACT)
            ASSERT(ask(run->survivor, steps[i].request, &survivors));
    }
    memory_free(steps);
    range_survivors_done(&survivors);
    return intact == count;
}

/* The command of an older release marks no hold. */
static void recover(struct run *run) {
    static const struct site_job_kind kind = {"recovery", start_marker, .stop = stop_marker};
    run->marker = (struct site_job){&kind, .life_us = SIM_SECOND_US, .pause_us = SIM_TICK_US,
                                    .retired = sim_chance(run->sim, 500)};
    site_add(&run->site, &run->marker);
    site_await(&run->site, is_retired, &run->marker, "an unsafe recovery ends");
    site_await(&run->site, take_steps, run, "an unsafe recovery ends");
}

/* ---- the judge ---- */

struct judge {
    struct sim *sim;
    struct memory_objects *target;
    struct backup_archive *archive;
    struct arena keys;
    struct model_version *rows; /* the newest of each key in the backup */
    size_t count, cap;
};

static void on_done(void *ctx, enum status status, const char *error) {
    const struct judge *judge = ctx;
    if (status != STATUS_OK) sim_broken(judge->sim, RULE_EQUAL, "%s", error);
}

static void serve(const struct judge *judge) {
    while (judge->target->calls)
        (void)memory_objects_tick(judge->target, 0); /* all calls are due at once */
}

static struct model_version *row_of(struct judge *judge, struct slice key) {
    for (size_t i = 0; i < judge->count; i++)
        if (slice_equal(judge->rows[i].key, key)) return &judge->rows[i];
    MEMORY_RESERVE(judge->rows, judge->cap, judge->count + 1);
    judge->rows[judge->count] =
        (struct model_version){.key = arena_copy(&judge->keys, key), .deleted = true};
    return &judge->rows[judge->count++];
}

static void read_piece(struct judge *judge, const struct backup_plan *plan,
                       const struct backup_piece *piece) {
    struct backup_piece_reader *reader =
        backup_piece_reader_new(judge->archive, piece, &(struct backup_read_options){0});
    struct range_export_row row;
    enum backup_read state;
    for (; (state = backup_piece_reader_next(reader, &row)) != BACKUP_READ_END; serve(judge)) {
        ASSERT(state != BACKUP_READ_FAILED);
        if (state != BACKUP_READ_ROW || row.kind == RANGE_EXPORT_RECORD) continue;
        struct model_version *newest = row_of(judge, row.key);
        if (row.ts < newest->ts || !backup_plan_wants(plan, piece, row.key, row.ts)) continue;
        newest->ts = row.ts;
        newest->deleted = row.kind == RANGE_EXPORT_DELETION;
    }
    backup_piece_reader_free(reader);
}

/* Takes a row of the cluster out of the backup's. */
static bool strike_out(void *ctx, struct slice key, const struct mvcc_version *newest) {
    struct judge *judge = ctx;
    struct model_version *row = row_of(judge, key);
    if (newest->kind == MVCC_DELETE) return true;
    if (row->ts != newest->commit_ts)
        sim_broken(judge->sim, RULE_EQUAL, "it has version %" PRIu64 " in place of %" PRIu64,
                   row->ts, newest->commit_ts);
    row->deleted = true;
    return true;
}

static void judge_rows(struct judge *judge, const struct run *run) {
    const struct mvcc_reader disk = {.engine = run->survivor->host.engine};
    struct backup_plan plan = {0};
    backup_archive_plan_intact(judge->archive, run->agents.claimed_ts, NULL, &plan, on_done, judge);
    serve(judge);
    for (size_t i = 0; i < plan.piece_count; i++)
        read_piece(judge, &plan, &plan.pieces[i]);
    backup_plan_done(&plan);
    ASSERT(mvcc_each_newest(&disk, SLICE_EMPTY, SLICE_EMPTY, strike_out, judge) == STATUS_OK);
    for (size_t i = 0; i < judge->count; i++)
        if (!judge->rows[i].deleted)
            sim_broken(judge->sim, RULE_EQUAL, "it has the lost version %" PRIu64,
                       judge->rows[i].ts);
}

static void judge_moments(const struct run *run, const struct backup_catalog *catalog) {
    struct backup_windows windows = backup_catalog_windows(catalog);
    if (backup_windows_contain(&windows, (struct backup_window){run->lost_ts, run->lost_ts + 1}))
        sim_broken(run->sim, "a backup joins no pieces across a break", "at %" PRIu64,
                   run->lost_ts);
    if (!backup_windows_contain(&windows,
                                (struct backup_window){run->restorable_ts, run->restorable_ts}))
        sim_broken(run->sim, "moments before a break stay restorable", "not %" PRIu64,
                   run->restorable_ts);
    if (run->agents.config.keeps_history && !run->agents.has_rival &&
        catalog->history_ts <= run->lost_ts)
        sim_broken(run->sim, "a backup shows its break", "not the one at %" PRIu64, run->lost_ts);
    memory_free(windows.items);
}

static void judge_backup(const struct run *run) {
    struct judge judge = {run->sim, run->agents.copies[run->agents.copy_count - 1].target};
    struct backup_archive_config config = run->site.archive_config;
    config.objects = &judge.target->objects;
    judge.archive = backup_archive_new(&config);
    backup_archive_open(judge.archive, on_done, &judge);
    serve(&judge);
    judge_rows(&judge, run);
    judge_moments(run, backup_archive_catalog(judge.archive));
    backup_archive_free(judge.archive);
    arena_done(&judge.keys);
    memory_free(judge.rows);
}

/* The feed is started again and again, so it also meets the ranges that come later. */
static bool is_feed_refused(void *ctx) {
    const struct run *run = ctx;
    for (size_t i = 0; i < run->consumer.count; i++)
        if (run->consumer.lines[i].version > run->lost_ts)
            sim_broken(run->sim, "no feed passes a break", "it has delivered %" PRIu64,
                       run->consumer.lines[i].version);
    return run->consumer.met_break;
}

static bool all_are_decided(void *ledger) {
    return ledger_is_idle(ledger);
}

uint64_t sim_breaks_run(struct sim *sim) {
    struct run *run = MEMORY_NEW(struct run);
    struct memory_objects *target = memory_objects_new(prng_next(&sim->prng));
    run->sim = sim;
    site_open(&run->site, sim, target);
    ledger_start(&run->ledger, sim);
    agents_start(&run->agents, &run->site);
    consumer_start(&run->consumer, &run->site);
    site_retire(&run->agents.pruner);
    run->consumer.main.job.retired = false;
    hurt(sim);
    site_await(&run->site, is_followed, run, "a backup and a feed begin");

    lose_majority(run);
    recover(run);
    hurt(sim);

    ledger_stop(&run->ledger);
    site_await(&run->site, all_are_decided, &run->ledger, "requests end after an unsafe recovery");
    agents_finish(&run->agents);
    judge_backup(run);
    run->consumer.met_break = false;
    site_await(&run->site, is_feed_refused, run, "a feed is told of a break");

    uint64_t requests = run->ledger.count;
    site_close(&run->site);
    memory_objects_free(target);
    consumer_done(&run->consumer);
    agents_done(&run->agents);
    ledger_done(&run->ledger);
    memory_free(run);
    return requests;
}
