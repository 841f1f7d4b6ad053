#include "tests/sim/backup/consumer.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "tests/sim/backup/survey.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

/* ---- the sink ---- */

static void keep_line(struct consumer *consumer, struct range_event line) {
    line.key = arena_copy(&consumer->arena, line.key);
    line.value = arena_copy(&consumer->arena, line.value);
    line.previous_value = arena_copy(&consumer->arena, line.previous_value);
    MEMORY_RESERVE(consumer->lines, consumer->cap, consumer->count + 1);
    consumer->lines[consumer->count++] = line;
}

static void keep_batch(struct consumer_runner *runner, bool whole) {
    struct consumer *consumer = runner->consumer;
    struct sim *sim = runner->job.site->sim;
    const struct backup_feed_batch *batch = runner->batch;
    size_t lines = whole ? batch->count + 1 : prng_below(&sim->prng, batch->count + 2);
    runner->batch = NULL;
    for (size_t i = 0; i < min_u64(lines, batch->count); i++, sim->life.fed++)
        keep_line(consumer, batch->events[i]);
    if (lines <= batch->count || batch->resolved_ts == 0) return;
    keep_line(consumer, (struct range_event){.version = batch->resolved_ts});
    consumer->mark_ts = max_u64(consumer->mark_ts, batch->resolved_ts);
}

static void end_write(struct sim *sim, struct sim_timer *timer) {
    struct consumer_runner *runner = CONTAINER_OF(timer, struct consumer_runner, timer);
    bool fails = sim->hurting && sim_chance(sim, 30);
    keep_batch(runner, !fails);
    runner->cb(runner->ctx, fails ? STATUS_IO : STATUS_OK, "the sink fails");
    if (sim->hurting && sim_chance(sim, 20)) backup_feed_stop(runner->feed);
    sim_host_look_at_clock(&runner->job.home->control.router->host);
}

static void begin_write(struct backup_sink *sink, const struct backup_feed_batch *batch,
                        backup_sink_cb *cb, void *ctx) {
    struct consumer_runner *runner = CONTAINER_OF(sink, struct consumer_runner, sink);
    struct consumer *consumer = runner->consumer;
    struct sim *sim = runner->job.site->sim;
    uint64_t last_ts = batch->count > 0 ? batch->events[batch->count - 1].version : 0;
    if (consumer->config.definition.ordered && last_ts > batch->after_ts &&
        last_ts > batch->resolved_ts)
        sim_broken(sim, "an ordered feed delivers transactions whole",
                   "no mark follows the version %" PRIu64, last_ts);
    ASSERT(!runner->batch);
    runner->batch = batch;
    runner->cb = cb;
    runner->ctx = ctx;
    bool slow = sim->hurting && sim_chance(sim, 100);
    sim_timer_start(sim, &runner->timer, sim->now_us + sim_around(sim, slow ? 700000 : 3000));
}

static void cancel_write(struct backup_sink *sink) {
    struct consumer_runner *runner = CONTAINER_OF(sink, struct consumer_runner, sink);
    sim_timer_stop(runner->job.site->sim, &runner->timer);
    keep_batch(runner, false);
}

/* ---- the feed ---- */

static void start_feed(struct site_job *job) {
    struct consumer_runner *runner = CONTAINER_OF(job, struct consumer_runner, job);
    struct backup_feed_config config = runner->consumer->config;
    config.router = job->router;
    config.control = job->control;
    config.sink = &runner->sink;
    config.owner = prng_next(&job->site->sim->prng) | 1;
    config.once = sim_chance(job->site->sim, 200);
    runner->feed = backup_feed_new(&config);
}

static uint64_t tick_feed(struct site_job *job, uint64_t host_us) {
    struct consumer_runner *runner = CONTAINER_OF(job, struct consumer_runner, job);
    struct consumer *consumer = runner->consumer;
    uint64_t due_us = backup_feed_tick(runner->feed, host_us);
    const struct backup_feed_report report = backup_feed_report(runner->feed);
    site_note_trouble(job, report.text);
    if (report.started) consumer->start_ts = min_u64(consumer->start_ts, report.start_ts);
    job->over = report.ended;
    consumer->met_break |= report.broken;
    if (report.broken && job->site->sim->rules->history_broken) return due_us;
    if (consumer->may_move && !consumer->left_ts && report.status == STATUS_INVALID) return due_us;
    if (consumer->left_ts && report.status == STATUS_COMPACTED && !report.started) {
        consumer->is_stranded = true;
        return due_us;
    }
    /* A process that was replaced may find that the hold has moved on without it. */
    bool replaced = report.status == STATUS_MISMATCH ||
                    (report.status == STATUS_COMPACTED && consumer->has_rival);
    if (report.ended && report.status != STATUS_OK && report.status != STATUS_IO && !replaced)
        sim_broken(job->site->sim, "a feed goes on where it stopped", "%s", report.text);
    return due_us;
}

static void stop_feed(struct site_job *job) {
    backup_feed_free(CONTAINER_OF(job, struct consumer_runner, job)->feed);
}

static void choose_config(struct backup_feed_config *config, struct sim *sim) {
    *config = (struct backup_feed_config){
        .name = "simulated", .definition.sink = SLICE_LITERAL("memory"), .retry_us = 30000};
    config->definition.prefix = sim_program_key((uint32_t)prng_below(&sim->prng, SERIAL_KEYS));
    config->definition.prefix.len = prng_below(&sim->prng, config->definition.prefix.len + 1);
    config->definition.ordered = sim_chance(sim, 500);
    config->definition.previous = sim_chance(sim, 500);
    config->definition.scan = sim_chance(sim, 500);
    config->eager = sim_chance(sim, 500);
    config->mark_us = prng_between(&sim->prng, 100000, 600000);
    config->batch_bytes = (size_t)1 << prng_between(&sim->prng, 6, 16);
}

void consumer_start(struct consumer *consumer, struct site *site) {
    static const struct site_job_kind kind = {"feed", start_feed, tick_feed, stop_feed};
    struct sim *sim = site->sim;
    choose_config(&consumer->config, sim);
    consumer->start_ts = UINT64_MAX;
    consumer->has_rival = sim_chance(sim, 200);
    consumer->main = consumer->rival = (struct consumer_runner){
        .job = {&kind, .life_us = 2000000, .pause_us = prng_between(&sim->prng, 100000, 1500000)},
        .consumer = consumer,
        .sink = {begin_write, cancel_write},
        .timer.fire = end_write};
    /* Its hold would hide an agent's that is wrong. */
    consumer->main.job.retired = sim_chance(sim, 500);
    consumer->rival.job.retired = consumer->main.job.retired || !consumer->has_rival;
    site_add(site, &consumer->main.job);
    site_add(site, &consumer->rival.job);
}

static bool has_caught_up(void *ctx) {
    const struct consumer *consumer = ctx;
    return consumer->mark_ts >= consumer->goal_ts || consumer->is_stranded;
}

void consumer_finish(struct consumer *consumer) {
    struct site *site = consumer->main.job.site;
    if (consumer->main.job.retired) return;
    site_retire(&consumer->rival.job);
    consumer->goal_ts = site->sim->rules->last_timestamp;
    site_await(site, has_caught_up, consumer, "a feed catches up");
}

void consumer_stop(struct consumer *consumer) {
    site_retire(&consumer->main.job);
    site_retire(&consumer->rival.job);
}

void consumer_move(struct consumer *consumer, struct site *site, uint64_t left_ts) {
    consumer->left_ts = left_ts;
    consumer->has_rival = false;
    consumer->moved = (struct consumer_runner){
        .job = {consumer->main.job.kind, .life_us = 2000000, .pause_us = 50000},
        .consumer = consumer,
        .sink = {begin_write, cancel_write},
        .timer.fire = end_write};
    site_add(site, &consumer->moved.job);
    consumer->goal_ts = site->sim->rules->last_timestamp;
    site_await(site, has_caught_up, consumer, "a feed goes on after a planned switch");
    site_retire(&consumer->moved.job);
    site->sim->life.feeds_moved += !consumer->is_stranded;
}

void consumer_done(struct consumer *consumer) {
    arena_done(&consumer->arena);
    memory_free(consumer->lines);
}

/* ---- the judge ---- */

static bool is_owed(const struct consumer *consumer, const struct model_version *version) {
    const struct backup_feed_definition *definition = &consumer->config.definition;
    return slice_has_prefix(version->key, definition->prefix) &&
           (version->ts > consumer->start_ts ||
            (definition->scan && model_is_visible(version, consumer->start_ts)));
}

/* `*next` is the first version of the model that has not been required yet. */
static void require_up_to(const struct consumer *consumer, const struct survey *survey, uint64_t ts,
                          uint32_t *next) {
    const struct model *model = survey->model;
    for (; *next < model->count && model->versions[*next].ts <= ts; ++*next)
        if (is_owed(consumer, &model->versions[*next]))
            survey_require(survey, &model->versions[*next]);
}

static void judge_event(const struct consumer *consumer, struct survey *survey,
                        const struct range_event *event) {
    const struct model_version *before = model_at(survey->model, event->key, event->version - 1);
    survey->rule = "a feed delivers only changes to its keys";
    survey_add(survey, &(struct model_version){event->key, event->value, event->version,
                                               .deleted = event->deleted,
                                               .deadline_ms = event->deadline_ms});
    bool has_previous = consumer->config.definition.previous && event->version > consumer->start_ts;
    if (!is_owed(consumer, model_at(survey->model, event->key, event->version)) ||
        (has_previous && !slice_equal(event->previous_value, before ? before->value : SLICE_EMPTY)))
        sim_broken(survey->ledger->sim, survey->rule, "%.*s at %" PRIu64, (int)event->key.len,
                   (const char *)event->key.data, event->version);
    survey->rule = "a feed delivers changes in order";
    if (before && is_owed(consumer, before)) survey_require(survey, before);
}

void consumer_judge(const struct consumer *consumer, const struct ledger *ledger,
                    const struct model *model) {
    struct survey survey = {ledger, model, UINT64_MAX};
    /* The model is that of the first site. */
    const uint64_t last_ts = consumer->left_ts ? consumer->left_ts : UINT64_MAX;
    uint32_t next = 0;
    for (size_t i = 0; i < consumer->count; i++) {
        const struct range_event *line = &consumer->lines[i];
        if (line->key.len == 0) {
            survey.rule = "a feed's mark follows every change up to it";
            require_up_to(consumer, &survey, min_u64(line->version, last_ts), &next);
            continue;
        }
        if (line->version > last_ts) continue;
        judge_event(consumer, &survey, line);
        if (consumer->config.definition.ordered && line->version > consumer->start_ts)
            require_up_to(consumer, &survey, line->version - 1, &next);
    }
}
