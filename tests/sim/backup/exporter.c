#include "tests/sim/backup/exporter.h"

#include <inttypes.h>

#include "base/numbers.h"
#include "storage/mvcc.h"
#include "tests/sim/backup/survey.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"

#define RULE "an export is complete or refused"
#define RULE_RECORDS "an export has the records of its commits"
#define STRANDED_US 50000u /* less than an election takes */
#define AGE_MS_MAX 3000u

static void start(struct site_job *job) {
    struct exporter *exporter = CONTAINER_OF(job, struct exporter, job);
    struct sim *sim = job->site->sim;
    struct router_export_config *asked = &exporter->current.asked;
    uint32_t first = (uint32_t)prng_below(&sim->prng, SERIAL_KEYS);
    uint64_t age_ts = prng_between(&sim->prng, 1, AGE_MS_MAX) << MVCC_TS_COUNTER_BITS;
    *asked = (struct router_export_config){.start = sim_program_key(first),
                                           .until = max_u64(sim->rules->last_timestamp, age_ts),
                                           .records = true};
    asked->end = sim_program_key((uint32_t)prng_between(&sim->prng, first + 1, SERIAL_KEYS));
    asked->after = asked->until - age_ts;
    asked->page_bytes = site_some_size(job->site, 200, 2000);
    exporter->export = router_export_new(job->router, asked);
    job->retired = !sim->hurting;
}

static uint64_t tick(struct site_job *job, uint64_t host_us) {
    struct exporter *exporter = CONTAINER_OF(job, struct exporter, job);
    struct sim *sim = job->site->sim;
    struct router_export_result result;
    enum router_export_state state;
    while ((state = router_export_poll(exporter->export, host_us, &result)) == ROUTER_EXPORT_PAGE)
        buf_append(&exporter->current.rows, result.rows);
    if (state == ROUTER_EXPORT_WAITING) return result.due_us;
    job->over = true;
    if (state == ROUTER_EXPORT_DONE) {
        MEMORY_RESERVE(exporter->results, exporter->cap, exporter->count + 1);
        exporter->results[exporter->count++] = exporter->current;
        exporter->current.rows = (struct buf){0};
        sim->life.moments_read++;
    } else if (result.compacted > exporter->current.asked.after) {
        sim->life.moments_refused++;
    } else {
        sim_broken(sim, "only forgotten history fails an export", "%.*s", (int)result.why.len,
                   (const char *)result.why.data);
    }
    return UINT64_MAX;
}

static void stop(struct site_job *job) {
    struct exporter *exporter = CONTAINER_OF(job, struct exporter, job);
    router_export_free(exporter->export);
    buf_done(&exporter->current.rows);
}

void exporter_start(struct exporter *exporter, struct site *site) {
    static const struct site_job_kind kind = {"export", start, tick, stop};
    /* It keeps ranges awake, and clears locks out of an agent's way. */
    exporter->job = (struct site_job){&kind, .life_us = 400000, .pause_us = 40000,
                                      .retired = sim_chance(site->sim, 600)};
    site_add(site, &exporter->job);
}

static bool is_settled(struct sim *sim) {
    return sim->errands == 0 && sim_rules_none_frozen(sim);
}

/* The end of an earlier fault may join it to the others again. */
static bool hears_no_node(const struct sim *sim, const struct sim_node *node) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (!sim->cut[sim->nodes[i].host.index][node->host.index]) return false;
    return true;
}

/* A successor seldom commits before the old leader resigns, so the rows alone would not show it. */
void exporter_finish(struct exporter *exporter) {
    struct sim *sim = exporter->job.site->sim;
    struct sim_router *router = &sim->routers[0];
    sim_run_until(sim, is_settled, "merges end or are rolled back");
    uint64_t range_id = sim_range_id(sim, sim_living_slot(sim, 1));
    const struct sim_node *leader = sim_rules_leader(sim, range_id);
    const struct range_replica *replica = sim_replica_on(leader, range_id);
    const struct router_export_config asked = {.start = slice_from_buf(&replica->descriptor.start),
                                               .end = slice_from_buf(&replica->descriptor.end),
                                               .newest_only = true,
                                               .until = sim->rules->last_timestamp};
    struct router_export *export = router_export_new(router->router, &asked);
    struct router_export_result result;
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        sim->cut[sim->nodes[i].host.index][leader->host.index] = true;
    for (int i = 0; i < 10 && sim_rules_leader(sim, range_id) == leader; i++) {
        if (!hears_no_node(sim, leader)) break;
        if (sim_replica_on(leader, range_id)->applied.last_commit_ts >= asked.until) break;
        if (router_export_poll(export, sim_host_now_us(&router->host), &result) ==
            ROUTER_EXPORT_PAGE)
            sim_broken(sim, "a majority confirms the leader that exports", "node %u range %" PRIu64,
                       leader->host.number, range_id);
        sim_router_settle(router);
        sim_run_us(sim, STRANDED_US / 10);
    }
    router_export_free(export);
    sim_heal(sim);
}

static bool is_asked(const struct router_export_config *asked, struct slice key, uint64_t ts) {
    return ts > asked->after && ts <= asked->until && slice_compare(key, asked->start) >= 0 &&
           slice_compare(key, asked->end) < 0;
}

static void judge_result(const struct exporter_result *result, const struct ledger *ledger,
                         const struct model *model) {
    const struct router_export_config *asked = &result->asked;
    struct survey survey = {ledger, model, asked->until, RULE};
    struct decoder rows = decoder_make(slice_from_buf(&result->rows));
    for (struct range_export_row row, last = {0}; range_export_row_decode(&rows, &row);
         last = row) {
        if (!is_asked(asked, row.key, row.ts) || range_export_row_compare(&last, &row) >= 0)
            sim_broken(ledger->sim, "an export has only its own rows, once and in order",
                       "%.*s at %" PRIu64, (int)row.key.len, (const char *)row.key.data, row.ts);
        survey_add_exported(&survey, &row);
    }
    for (uint32_t i = 0; i < model->count; i++)
        if (is_asked(asked, model->versions[i].key, model->versions[i].ts))
            survey_require(&survey, &model->versions[i]);
    for (uint32_t i = 0; i < ledger->count; i++) {
        const struct ledger_request *request = ledger->requests[i];
        if (is_asked(asked, txn_command_anchor(&request->command), request->first.commit_ts))
            survey_require_record(&survey, request, RULE_RECORDS);
    }
}

void exporter_judge(const struct exporter *exporter, const struct ledger *ledger,
                    const struct model *model) {
    for (size_t i = 0; i < exporter->count; i++)
        judge_result(&exporter->results[i], ledger, model);
}

void exporter_done(struct exporter *exporter) {
    for (size_t i = 0; i < exporter->count; i++)
        buf_done(&exporter->results[i].rows);
    memory_free(exporter->results);
}
