#include "tests/sim/backup/site.h"

#include "base/numbers.h"
#include "layers/backup/retrying.h"
#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"

#define AWAIT_US (60 * SIM_SECOND_US)
#define AHEAD_MS 5000u
#define LOOK_US 20000u
#define WEATHER_US 400000u
#define CALM_DELAY_US 2000u

uint32_t site_some_size(struct site *site, uint32_t low, uint32_t high) {
    return sim_chance(site->sim, 500) ? (uint32_t)prng_between(&site->sim->prng, low, high) : 0;
}

bool site_oracle_is_ahead(const struct sim *sim) {
    return sim->rules->last_timestamp >> MVCC_TS_COUNTER_BITS > sim_wall_ms(sim) + AHEAD_MS;
}

/* ---- the target ---- */

static void serve_target(struct sim *sim, struct sim_timer *timer) {
    struct site *site = CONTAINER_OF(timer, struct site, target_timer);
    uint64_t due_us = memory_objects_tick(site->target, sim->now_us);
    if (due_us != UINT64_MAX) sim_timer_start(sim, timer, due_us);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (!sim->routers[i].host.paused) sim_router_settle(&sim->routers[i]);
}

static void change_weather(struct sim *sim, struct sim_timer *timer) {
    const struct site *site = CONTAINER_OF(timer, struct site, weather_timer);
    struct memory_faults *faults = &site->target->faults;
    if (site->is_cut_off) return;
    *faults = (struct memory_faults){.delay_us_max = CALM_DELAY_US};
    sim_timer_start(sim, timer, sim->now_us + sim_around(sim, WEATHER_US));
    if (!sim->hurting || sim_chance(sim, 650)) return;
    sim_note(sim, "the target has trouble");
    if (sim_chance(sim, 400)) faults->refused = prng_unit(&sim->prng);
    if (sim_chance(sim, 500)) faults->reply_lost = 0.3;
    if (sim_chance(sim, 500)) faults->late = 0.3;
    if (sim_chance(sim, 400)) faults->delay_us_max = UINT64_C(20000) << prng_below(&sim->prng, 7);
    faults->full = sim_chance(sim, 200);
    faults->page_names = prng_below(&sim->prng, 8);
    if (sim_chance(sim, 500)) faults->unlisted_puts = prng_between(&sim->prng, 1, 12);
}

void site_cut_off(struct site *site) {
    sim_note(site->sim, "the target is lost");
    site->is_cut_off = true;
    site->target->faults.refused = 1;
}

void site_damage(struct prng *prng, struct memory_objects *target, const char *name) {
    struct buf *bytes = memory_objects_find(target, name);
    uint64_t offset = prng_below(prng, bytes->len), way = prng_below(prng, 3);
    if (way == 0) bytes->data[offset] ^= 1;
    if (way == 1) bytes->len = offset;
    if (way == 2) memory_objects_erase(target, name);
}

/* ---- what a restore needs ---- */

static enum status append_scratch(struct backup_scratch *self, struct slice bytes,
                                  struct buf *error) {
    buf_append(&CONTAINER_OF(self, struct site_job, scratch)->scratch_bytes, bytes);
    return STATUS_OK;
}

static enum status read_scratch(struct backup_scratch *self, struct backup_extent extent,
                                struct buf *out, struct buf *error) {
    const struct buf *bytes = &CONTAINER_OF(self, struct site_job, scratch)->scratch_bytes;
    ASSERT_CMP(extent.offset + extent.len, <=, bytes->len);
    buf_append(out, slice_make(bytes->data + extent.offset, extent.len));
    return STATUS_OK;
}

static void clear_scratch(struct backup_scratch *self) {
    buf_clear(&CONTAINER_OF(self, struct site_job, scratch)->scratch_bytes);
}

void site_equip(struct site_job *job, struct backup_restore_config *config) {
    job->scratch = (struct backup_scratch){append_scratch, read_scratch, clear_scratch};
    config->scratch = &job->scratch;
    config->router = job->router;
    config->control = job->control;
    config->archive = job->archive;
    for (size_t i = 0; i < sizeof(config->entropy) / sizeof(config->entropy[0]); i++)
        config->entropy[i] = prng_next(&job->site->sim->prng);
}

/* ---- jobs ---- */

static void start_job(struct site_job *job, struct site_home *home) {
    struct sim *sim = job->site->sim;
    struct backup_archive_config config = job->site->archive_config;
    bool impatient =
        !job->is_patient && (job->site->is_cut_off || (sim->hurting && sim_chance(sim, 200)));
    sim_note(sim, "%s: starts at router %u", job->kind->name, home->control.router->host.number);
    sim->life.jobs++;
    job->over = false;
    job->home = home;
    job->router = home->control.router->router;
    job->control = &home->control.port;
    job->retrying = backup_retrying_new(&job->site->target->objects, impatient ? 0 : UINT64_MAX);
    config.objects = backup_retrying_objects(job->retrying);
    for (size_t i = 0; i < sizeof(config.entropy) / sizeof(config.entropy[0]); i++)
        config.entropy[i] = prng_next(&sim->prng);
    job->archive = backup_archive_new(&config);
    job->kind->start(job);
    sim_timer_start(sim, &job->timer, sim->now_us + prng_below(&sim->prng, 2 * job->life_us));
    sim_router_settle(home->control.router);
}

static void stop_job(struct site_job *job) {
    struct sim *sim = job->site->sim;
    sim_note(sim, "%s: %s", job->kind->name, job->over ? "ends" : "is killed");
    if (job->kind->stop) job->kind->stop(job);
    backup_archive_free(job->archive);
    backup_retrying_free(job->retrying);
    buf_done(&job->scratch_bytes);
    sim_host_look_at_clock(&job->home->control.router->host);
    job->home = NULL;
    sim_timer_start(sim, &job->timer, sim->now_us + sim_around(sim, job->pause_us));
}

static void manage_job(struct sim *sim, struct sim_timer *timer) {
    struct site_job *job = CONTAINER_OF(timer, struct site_job, timer);
    if (job->home) {
        if (sim->hurting) stop_job(job);
        return;
    }
    if (job->retired) return;
    uint64_t router = prng_below(&sim->prng, SIM_ROUTERS);
    if (sim->routers[router].host.up && !sim->routers[router].host.paused)
        start_job(job, &job->site->homes[router]);
    else
        sim_timer_start(sim, timer, sim->now_us + LOOK_US);
}

void site_add(struct site *site, struct site_job *job) {
    struct sim *sim = site->sim;
    job->site = site;
    job->timer.fire = manage_job;
    list_init(&job->in_jobs);
    list_push_back(&site->jobs, &job->in_jobs);
    sim_timer_start(sim, &job->timer, sim->now_us + sim_around(sim, job->pause_us));
}

void site_retire(struct site_job *job) {
    job->retired = true;
    if (job->home) stop_job(job);
    sim_timer_stop(job->site->sim, &job->timer);
}

void site_hasten(struct site_job *job, uint64_t within_us) {
    struct sim *sim = job->site->sim;
    sim_timer_start(sim, &job->timer, sim->now_us + prng_below(&sim->prng, within_us));
}

void site_note_trouble(struct site_job *job, const char *trouble) {
    uint64_t hash = trouble ? checksum64(slice_from_text(trouble)) : job->trouble_hash;
    if (hash != job->trouble_hash) sim_note(job->site->sim, "%s: %s", job->kind->name, trouble);
    job->trouble_hash = hash;
}

static uint64_t turn_home(struct sim_guest *guest, uint64_t host_us) {
    struct site_home *home = CONTAINER_OF(guest, struct site_home, guest);
    struct site *site = home->site;
    uint64_t due_us = UINT64_MAX;
    LIST_FOR_EACH (node, &site->jobs) {
        struct site_job *job = CONTAINER_OF(node, struct site_job, in_jobs);
        if (job->home != home) continue;
        if (job->kind->tick) due_us = min_u64(due_us, job->kind->tick(job, host_us));
        due_us = min_u64(due_us, backup_retrying_tick(job->retrying, host_us));
        if (job->over) stop_job(job);
    }
    if (site->calls_seen != site->target->calls_made)
        sim_timer_start(site->sim, &site->target_timer, site->sim->now_us);
    site->calls_seen = site->target->calls_made;
    return due_us;
}

static void stop_home(struct sim_guest *guest) {
    struct site_home *home = CONTAINER_OF(guest, struct site_home, guest);
    LIST_FOR_EACH (node, &home->site->jobs) {
        struct site_job *job = CONTAINER_OF(node, struct site_job, in_jobs);
        if (job->home == home) stop_job(job);
    }
    if (!list_empty(&home->control.calls))
        sim_broken(home->site->sim, "a job that is freed cancels its calls", "at router %u",
                   home->control.router->host.number);
}

/* ---- life ---- */

static bool is_ready(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (!sim->nodes[i].store ||
            range_store_version(sim->nodes[i].store) < CLUSTER_VERSION_NEWEST)
            return false;
    return sim_rules_led(sim);
}

void site_open(struct site *site, struct sim *sim, struct memory_objects *target) {
    static const struct backup_key key = {{38}};
    sim_run_until(sim, is_ready, "a new cluster reaches the newest version");
    *site = (struct site){.sim = sim,
                          .target = target,
                          .target_timer.fire = serve_target,
                          .weather_timer.fire = change_weather};
    site->archive_config.key = sim->options.seed % 5 == 0 ? &key : NULL;
    site->archive_config.block_bytes = site_some_size(site, 50, 2000);
    site->archive_config.summary_every = (uint32_t)prng_between(&sim->prng, 2, 20);
    list_init(&site->jobs);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        site->homes[i] = (struct site_home){.guest = {turn_home, stop_home}, .site = site};
        sim_control_init(&site->homes[i].control, &sim->routers[i]);
        sim->routers[i].guest = &site->homes[i].guest;
    }
    change_weather(sim, &site->weather_timer);
}

void site_close(struct site *site) {
    LIST_FOR_EACH (node, &site->jobs)
        site_retire(CONTAINER_OF(node, struct site_job, in_jobs));
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        stop_home(&site->homes[i].guest);
        site->sim->routers[i].guest = NULL;
    }
    sim_timer_stop(site->sim, &site->target_timer);
    sim_timer_stop(site->sim, &site->weather_timer);
}

void site_await(struct site *site, bool (*condition)(void *ctx), void *ctx, const char *rule) {
    struct sim *sim = site->sim;
    for (uint64_t us = 0; !condition(ctx); us += LOOK_US) {
        if (us >= AWAIT_US) {
            sim_rules_note_ranges(sim);
            sim_rules_note_locks(sim);
            sim_broken(sim, rule, "not within %u s of virtual time", AWAIT_US / SIM_SECOND_US);
        }
        sim_run_us(sim, LOOK_US);
    }
}
