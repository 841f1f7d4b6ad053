#include "tests/sim/backup/holder.h"

#include <inttypes.h>
#include <stdio.h>

#include "placement/driver.h"
#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"

#define AGE_MS_MAX 4000u
#define LIFETIME_MS 2000u
#define HOLDS_MAX 32u

static void on_acquired(void *ctx, const struct control_reply *reply) {
    struct holder *holder = ctx;
    sim_note(holder->job.site->sim, "holder: at %" PRIu64 ": %s", holder->ts,
             status_name(reply->status));
    holder->granted = reply->status == STATUS_OK;
    holder->job.over = !holder->granted;
}

static void start(struct site_job *job) {
    struct holder *holder = CONTAINER_OF(job, struct holder, job);
    struct sim *sim = job->site->sim;
    uint64_t now_ts = sim->rules->last_timestamp;
    char name[24];
    (void)snprintf(name, sizeof(name), "holder/%u", ++holder->count); /* any number fits */
    job->retired = holder->count == HOLDS_MAX;
    job->over = now_ts == 0;
    holder->granted = false;
    if (job->over) return;
    holder->ts = now_ts - (prng_below(&sim->prng, AGE_MS_MAX) << MVCC_TS_COUNTER_BITS);
    holder->expires_ts = now_ts + ((uint64_t)LIFETIME_MS << MVCC_TS_COUNTER_BITS);
    const struct control_request request = {.op = CONTROL_ACQUIRE,
                                            .hold = {.name = slice_from_text(name),
                                                     .kind = HISTORY_HOLD_FEED,
                                                     .owner = holder->count,
                                                     .ts = holder->ts,
                                                     .lifetime_ms = LIFETIME_MS}};
    job->control->call(job->control, &request, on_acquired, holder);
}

static uint64_t tick(struct site_job *job, uint64_t host_us) {
    struct holder *holder = CONTAINER_OF(job, struct holder, job);
    struct sim *sim = job->site->sim;
    /* Placement ends a hold by a timestamp that it tells nobody. */
    for (uint32_t i = 0; i < sim->config.members; i++) {
        const struct placement_driver *driver = sim->members[i].driver;
        job->over |= driver && driver->timestamps.next >= holder->expires_ts;
    }
    const struct sim_member *leader = sim_rules_placement_leader(sim);
    if (!leader || !leader->driver->serving_term) return UINT64_MAX;
    for (uint32_t node = 0; holder->granted && !job->over && node < sim->config.nodes; node++)
        for (uint32_t slot = 1; slot <= sim->range_count; slot++)
            if (sim->rules->replicas[node][slot].safe_point > holder->ts)
                sim_broken(sim, "no safe point passes a history hold",
                           "node %u range %" PRIu64 " is beyond %" PRIu64, node + 1,
                           sim_range_id(sim, slot), holder->ts);
    return UINT64_MAX;
}

static void stop(struct site_job *job) {
    job->control->cancel(job->control, CONTAINER_OF(job, struct holder, job));
}

void holder_start(struct holder *holder, struct site *site) {
    static const struct site_job_kind kind = {"holder", start, tick, stop};
    /* Its holds would hide an agent's that is wrong. */
    holder->job = (struct site_job){&kind, .life_us = 10 * SIM_SECOND_US, .pause_us = 700000,
                                    .retired = sim_chance(site->sim, 700)};
    site_add(site, &holder->job);
}

static bool may_be_forgotten(void *ctx) {
    const struct holder *holder = ctx;
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (holder->job.site->homes[i].control.facts.permitted_ts > holder->ts) return true;
    return site_oracle_is_ahead(holder->job.site->sim); /* then nothing grows old */
}

void holder_finish(struct holder *holder) {
    struct site *site = holder->job.site;
    site_retire(&holder->job);
    if (holder->count == 0 || site->sim->config.retention_ms == 0) return;
    holder->ts = site->sim->rules->last_timestamp;
    site_await(site, may_be_forgotten, holder, "history is held no longer than it is needed");
}
