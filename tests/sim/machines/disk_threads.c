/* The threads of a node's disk pool, on virtual time, and a block cache that misses.
 *
 * In half of the seeds many rows are on disk alone, and the cache keeps few of them or none. A
 * thread takes a part at once, and runs it at one instant a while later; so reads overtake each
 * other, and splits, merges, snapshots and migrations come between. */
#include "base/codec.h"
#include "range/worker/worker.h"
#include "tests/sim/trace.h"
#include "tests/sim/world.h"

void sim_disk_threads_open(struct sim_node *node) {
    static const uint32_t cold_per_mille[] = {5, 30, 200, 1000};
    static const uint32_t cache_slots[] = {0, 8, MEMORY_ENGINE_CACHE_SLOTS_MAX};
    struct sim *sim = node->host.sim;
    const uint64_t choice = checksum64_seeded(SLICE_EMPTY, sim->options.seed);
    if (choice % 3 == 0) memory_engine_make_cache_roomy(node->host.engine);
    if (choice % 2 == 0) return;
    uint32_t cold = cold_per_mille[prng_below(&sim->prng, 4)];
    memory_engine_set_cache(node->host.engine, cold, cache_slots[prng_below(&sim->prng, 3)]);
}

static uint64_t read_time(struct sim_host *host) {
    static const uint64_t longest_us[] = {100, 1000, 5000};
    struct sim *sim = host->sim;
    uint64_t most_us = longest_us[0];
    if (sim->hurting) most_us = sim_chance(sim, 2) ? 300000 : longest_us[host->incarnation % 3];
    return 1 + prng_below(&sim->prng, most_us);
}

static void run(struct sim_host *host, void *ctx) {
    struct sim_disk_thread *thread = ctx;
    struct range_disk_part part = {.read = thread->read, .index = thread->part};
    thread->read = NULL;
    range_disk_run_part(thread->node->store->disk, part);
    sim_node_schedule(thread->node);
}

/* A process that stands does nothing: its next turn starts the timer again. */
static void fire(struct sim *sim, struct sim_timer *timer) {
    struct sim_disk_thread *thread = CONTAINER_OF(timer, struct sim_disk_thread, timer);
    struct sim_host *host = &thread->node->host;
    if (host->paused) return;
    sim_trace(sim, UINT64_C(3) << 40 | host->index, SLICE_EMPTY);
    sim_host_run(host, run, thread);
}

void sim_disk_threads_schedule(struct sim_node *node) {
    struct sim *sim = node->host.sim;
    for (uint32_t i = 0; i < SIM_DISK_THREADS; i++) {
        struct sim_disk_thread *thread = &node->disk_threads[i];
        struct range_disk_part part;
        if (thread->timer.at.slot != 0) continue;
        if (!thread->read) {
            if (!range_disk_take_part(node->store->disk, &part)) continue;
            *thread = (struct sim_disk_thread){
                .node = node, .read = part.read, .part = part.index, .timer.fire = fire};
        }
        sim_timer_start(sim, &thread->timer, sim->now_us + read_time(&node->host));
    }
}

void sim_disk_threads_stop(struct sim_node *node) {
    for (uint32_t i = 0; i < SIM_DISK_THREADS; i++) {
        sim_timer_stop(node->host.sim, &node->disk_threads[i].timer);
        node->disk_threads[i].read = NULL;
    }
}

/* The other two families are left out: a worker reads single terms of its logs itself, and the
 * locks of a span that it has installed or removed (range/README.md). */
uint64_t sim_disk_threads_row_reads(const struct sim_node *node) {
    return memory_engine_disk_reads(node->host.engine, STORAGE_DATA) +
           memory_engine_disk_reads(node->host.engine, STORAGE_META);
}
