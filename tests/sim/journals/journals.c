#include "tests/sim/journals/journals.h"

#include "base/memory.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/faults/operator.h"
#include "tests/sim/journals/bounds.h"
#include "tests/sim/rules/rules.h"

/* The conditions of sim_run_until have no argument of their own. */
static struct journals *current;
static struct journal_locker locker;

void journals_submit(struct journal_client *client, struct router_request request,
                     router_done_fn *done) {
    struct sim *sim = client->all->sim;
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!router->host.up || router->host.paused) {
        done(client, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
        return;
    }
    /* Here a new router takes its version from nodes, which may just have started too. */
    router_set_cluster_version(router->router, sim_version_in_force(sim, CLUSTER_VERSION_NEWEST));
    uint64_t host_us = sim_host_now_us(&router->host);
    request.deadline_us =
        sim_deadline_us(router, prng_between(&sim->prng, 50000, UINT64_C(3) * SIM_SECOND_US));
    router_submit_narrowed(router->router, &request, host_us, done, client);
    sim_router_settle(router);
}

/* A bound in a head is refused, or makes adds be. */
void sim_journals_cut(struct sim *sim, struct buf *key) {
    uint32_t account = (uint32_t)prng_below(&sim->prng, JOURNAL_ACCOUNTS);
    buf_append(key, sim_chance(sim, 100) ? locker.cut : journals_odd_place(current, account));
}

static void start_clients(struct journals *all, struct journal_client *clients, uint32_t count,
                          void (*fire)(struct sim *, struct sim_timer *)) {
    for (struct journal_client *client = clients; client < clients + count; client++) {
        *client = (struct journal_client){.timer.fire = fire, .all = all};
        sim_timer_start(all->sim, &client->timer, all->sim->now_us + sim_around(all->sim, 500000));
    }
}

static bool all_rest(struct sim *sim) {
    for (uint32_t i = 0; i < JOURNAL_WRITERS; i++)
        if (current->writers[i].busy || (i < JOURNAL_READERS && current->readers[i].busy))
            return false;
    return !locker.client.busy && sim->errands == 0;
}

static bool followers_have_heard(struct sim *sim) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++)
        if (current->followers[i].progress < current->told[current->followers[i].account])
            return false;
    return true;
}

static void read_everything(struct journals *all) {
    for (uint32_t account = 0; account < JOURNAL_ACCOUNTS; account++) {
        struct router_statement_request request = {
            .key = all->keys[account], .newest_first = account % 2, .limit = 40};
        do {
            size_t before = all->sight_count;
            journals_read_page(all->readers, account, &request);
            sim_run_until(all->sim, all_rest, "everything can be read in the end");
            while (before < all->sight_count && !all->sights[before].page)
                before++;
            if (before < all->sight_count) request.cursor = all->sights[before].page->cursor;
        } while (request.cursor.len > 0);
    }
}

static bool all_are_ready(struct sim *sim) {
    for (uint32_t i = 0; i < sim->config.nodes; i++)
        if (!sim->nodes[i].store || !range_store_is_informed(sim->nodes[i].store)) return false;
    return sim_rules_led(sim);
}

static void hurt(struct journals *all) {
    struct sim *sim = all->sim;
    sim_run_until(sim, all_are_ready, "ranges get leaders, and nodes hear from placement");
    journals_cut_early(all, &locker);
    sim_run_until(sim, all_rest, "a split is answered");
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        all->followers[i] =
            (struct journal_follower){.all = all, .router = &sim->routers[i], .account = i};
        journals_follow(&all->followers[i]);
    }
    sim_nemesis_start(sim);
    sim_operator_start(sim);
    sim_splitter_start(sim);
    sim_orphans_start(sim);
    start_clients(all, all->writers, JOURNAL_WRITERS, journals_write);
    start_clients(all, all->readers, JOURNAL_READERS, journals_read);
    start_clients(all, &locker.client, 1, journals_lock);
    sim_run_us(sim, sim->options.hurt_us);
}

static void free_journals(struct journals *all) {
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        sim_host_stop(&all->sim->routers[i].host, SIM_END_KILL);
        all->sim->routers[i].guest = NULL;
    }
    for (uint32_t i = 0; i < JOURNAL_WRITERS; i++) {
        sim_timer_stop(all->sim, &all->writers[i].timer);
        if (i < JOURNAL_READERS) sim_timer_stop(all->sim, &all->readers[i].timer);
    }
    sim_timer_stop(all->sim, &locker.client.timer);
    for (size_t i = 0; i < all->sight_count; i++)
        if (all->sights[i].page) router_statement_done(all->sights[i].page);
    memory_free(all->sights);
    memory_free((void *)all->writes);
    arena_done(&all->arena);
    memory_free(all);
}

uint64_t sim_journals_run(struct sim *sim) {
    struct journals *all = current = MEMORY_NEW(struct journals);
    all->sim = sim;
    all->escrow_per_mille = sim_chance(sim, 700) ? 950 : 300;
    for (uint32_t i = 0; i < JOURNAL_ACCOUNTS; i++) {
        struct buf key = buf_from_slice(sim_program_key(i * (SERIAL_KEYS / JOURNAL_ACCOUNTS) + 1));
        buf_append(&key, SLICE_LITERAL("/balance"));
        all->keys[i] = arena_copy(&all->arena, slice_from_buf(&key));
        buf_done(&key);
    }
    hurt(all);
    all->stopping = true;
    sim_nemesis_heal(sim, 0);
    sim_run_until(sim, all_rest, "with everybody healthy every request comes to an end");
    sim_run_until(sim, sim_rules_unlocked, "no lock is left");
    sim_run_until(sim, followers_have_heard, "a watch of a journal catches up");
    read_everything(all);
    journals_judge(all);
    uint64_t writes = all->write_count;
    free_journals(all);
    current = NULL;
    return writes;
}
