/* Virtual time, and the threads that share a machine's processor. */
#include "base/assert.h"
#include "base/codec.h"
#include "base/numbers.h"
#include "router/core/state.h"
#include "router/metrics.h"
#include "tests/sim/capacity/cluster.h"

#define SYNC_US_MIN 200U
#define SYNC_US_MAX 600U

/* ---- events ---- */

void capacity_schedule(struct capacity_cluster *cluster, struct capacity_event *event,
                       uint64_t at_us) {
    if (event->is_in_inbox) return;
    heap_remove(&cluster->events, &event->at);
    if (at_us == UINT64_MAX) return;
    heap_push(&cluster->events, &event->at, max_u64(at_us * 1000, cluster->now_ns));
}

void capacity_cancel(struct capacity_cluster *cluster, struct capacity_event *event) {
    heap_remove(&cluster->events, &event->at);
    if (event->is_in_inbox) list_remove(&event->link);
    event->is_in_inbox = false;
}

void capacity_send(struct capacity_cluster *cluster, struct capacity_event *event,
                   uint64_t delay_us) {
    if (!cluster->running) {
        heap_push(&cluster->events, &event->at, cluster->now_ns + delay_us * 1000);
        return;
    }
    event->at.key = delay_us * 1000; /* until it leaves the outbox */
    list_push_back(&cluster->running->outbox, &event->link);
}

static struct capacity_event *pop_event(struct list_node *box) {
    struct list_node *link = list_pop_front(box);
    return link ? CONTAINER_OF(link, struct capacity_event, link) : NULL;
}

static void drop_all(struct list_node *box) {
    for (struct capacity_event *event; (event = pop_event(box));)
        if (event->drop) event->drop(event);
}

void capacity_drop_events(struct capacity_cluster *cluster) {
    for (struct heap_node *at; (at = heap_pop(&cluster->events));) {
        struct capacity_event *event = CONTAINER_OF(at, struct capacity_event, at);
        if (event->drop) event->drop(event);
    }
    heap_done(&cluster->events);
    for (uint32_t i = 0; i < cluster->config.routers; i++) {
        drop_all(&cluster->machines[i].inbox);
        drop_all(&cluster->machines[i].loop.outbox);
        drop_all(&cluster->machines[i].worker.outbox);
    }
}

/* ---- turns ---- */

static void turn_loop(struct capacity_machine *machine) {
    const uint64_t now_us = capacity_now_us(machine->cluster);
    for (struct capacity_event *event; (event = pop_event(&machine->inbox));) {
        event->is_in_inbox = false;
        event->fire(event);
    }
    if (router_next_us(machine->router) <= now_us) router_tick(machine->router, now_us);
    router_flush(machine->router, now_us);
    machine->work.counts[SIM_WORK_FRAME] += machine->has_heard_clients;
    machine->work.counts[SIM_WORK_FRAME] += machine->has_answered_clients;
    machine->has_heard_clients = machine->has_answered_clients = false;
}

static void turn_worker(struct capacity_machine *machine) {
    struct range_worker *worker = range_store_worker(machine->store, 0);
    const uint64_t now_us = capacity_now_us(machine->cluster);
    if (machine->sync == CAPACITY_SYNC_RUNNING) {
        enum status status =
            storage_write(machine->engine, range_worker_batch(worker), STORAGE_SYNCED);
        ASSERT_CMP(status, ==, STATUS_OK);
        machine->work.counts[SIM_WORK_SYNC]++;
        machine->sync = CAPACITY_SYNC_NONE;
        range_worker_synced(worker, now_us);
    } else if (range_worker_turn(worker, now_us)) {
        machine->sync = CAPACITY_SYNC_WANTED;
    }
    while (range_store_work(machine->store)) {
    }
}

static void count_work(struct capacity_machine *machine) {
    if (machine->engine) sim_work_of_store(&machine->work, machine->engine);
    machine->work.counts[SIM_WORK_ATTEMPT] = machine->router->next_attempt_id;
    machine->work.counts[SIM_WORK_MEMBER] =
        (uint64_t)atomic_load(&metric_router_group_members_total.value);
}

static void begin_turn(struct capacity_machine *machine, struct capacity_thread *thread,
                       void (*turn)(struct capacity_machine *machine)) {
    count_work(machine);
    const struct sim_work before = machine->work;
    machine->work.counts[SIM_WORK_WAKE]++;
    machine->cluster->running = thread;
    turn(machine);
    machine->cluster->running = NULL;
    count_work(machine);
    thread->is_busy = true;
    thread->left_ns = sim_work_ns(&sim_real_costs, &before, &machine->work);
    machine->used_ns += thread->left_ns;
}

static void end_turn(struct capacity_machine *machine, struct capacity_thread *thread) {
    struct capacity_cluster *cluster = machine->cluster;
    thread->is_busy = false;
    for (struct capacity_event *event; (event = pop_event(&thread->outbox));) {
        machine->departed_ns = max_u64(machine->departed_ns + 1, cluster->now_ns);
        heap_push(&cluster->events, &event->at, machine->departed_ns + event->at.key);
    }
    if (thread != &machine->worker || machine->sync != CAPACITY_SYNC_WANTED) return;
    machine->sync = CAPACITY_SYNC_RUNNING;
    machine->synced_us =
        capacity_now_us(cluster) + prng_between(&cluster->prng, SYNC_US_MIN, SYNC_US_MAX);
}

/* ---- the processor ---- */

/* When the thread's turn ends, unless the other thread begins or ends one before. */
static uint64_t turn_end_ns(const struct capacity_machine *machine,
                            const struct capacity_thread *thread) {
    const uint64_t sharers = (uint64_t)machine->loop.is_busy + machine->worker.is_busy;
    return machine->advanced_ns +
           thread->left_ns * sharers * CAPACITY_WHOLE_PROCESSOR_PPM / machine->speed_ppm;
}

static void advance(struct capacity_machine *machine) {
    struct capacity_thread *const threads[] = {&machine->loop, &machine->worker};
    const uint64_t now_ns = machine->cluster->now_ns;
    const uint64_t sharers = (uint64_t)machine->loop.is_busy + machine->worker.is_busy;
    for (uint32_t i = 0; i < 2; i++) {
        if (!threads[i]->is_busy) continue;
        if (turn_end_ns(machine, threads[i]) <= now_ns)
            threads[i]->left_ns = 0;
        else
            threads[i]->left_ns -= (now_ns - machine->advanced_ns) * machine->speed_ppm /
                                   CAPACITY_WHOLE_PROCESSOR_PPM / sharers;
    }
    machine->advanced_ns = now_ns;
    for (uint32_t i = 0; i < 2; i++)
        if (threads[i]->is_busy && threads[i]->left_ns == 0) end_turn(machine, threads[i]);
}

static uint64_t ns_of(uint64_t us) {
    return us == UINT64_MAX ? UINT64_MAX : us * 1000;
}

static uint64_t loop_due_ns(const struct capacity_machine *machine) {
    if (machine->loop.is_busy) return turn_end_ns(machine, &machine->loop);
    return list_empty(&machine->inbox) ? ns_of(router_next_us(machine->router)) : 0;
}

static uint64_t worker_due_ns(const struct capacity_machine *machine) {
    if (!machine->store) return UINT64_MAX;
    if (machine->worker.is_busy) return turn_end_ns(machine, &machine->worker);
    if (machine->sync == CAPACITY_SYNC_RUNNING) return ns_of(machine->synced_us);
    struct range_worker *worker = range_store_worker(machine->store, 0);
    return range_worker_pending(worker) ? 0 : ns_of(range_worker_next_us(worker));
}

static void plan(struct capacity_machine *machine) {
    struct capacity_cluster *cluster = machine->cluster;
    const uint64_t due_ns = min_u64(loop_due_ns(machine), worker_due_ns(machine));
    heap_remove(&cluster->events, &machine->wake.at);
    if (due_ns != UINT64_MAX)
        heap_push(&cluster->events, &machine->wake.at, max_u64(due_ns, cluster->now_ns));
}

static void wake(struct capacity_event *event) {
    struct capacity_machine *machine = CONTAINER_OF(event, struct capacity_machine, wake);
    const uint64_t now_ns = machine->cluster->now_ns;
    advance(machine);
    if (!machine->worker.is_busy && worker_due_ns(machine) <= now_ns)
        begin_turn(machine, &machine->worker, turn_worker);
    if (!machine->loop.is_busy && loop_due_ns(machine) <= now_ns)
        begin_turn(machine, &machine->loop, turn_loop);
    plan(machine);
}

void capacity_machine_init(struct capacity_cluster *cluster, uint32_t index) {
    struct capacity_machine *machine = &cluster->machines[index];
    *machine = (struct capacity_machine){.cluster = cluster,
                                         .index = index,
                                         .speed_ppm = CAPACITY_WHOLE_PROCESSOR_PPM,
                                         .wake.fire = wake};
    list_init(&machine->inbox);
    list_init(&machine->loop.outbox);
    list_init(&machine->worker.outbox);
    capacity_schedule(cluster, &machine->wake, 0);
}

void capacity_machine_set_speed(struct capacity_machine *machine, uint32_t speed_ppm) {
    ASSERT_CMP(speed_ppm, >, 0);
    advance(machine);
    machine->speed_ppm = speed_ppm;
    plan(machine);
}

static void arrive(struct capacity_event *event) {
    struct capacity_machine *machine = event->to;
    event->is_in_inbox = true;
    list_push_back(&machine->inbox, &event->link);
    if (!machine->loop.is_busy) plan(machine);
}

void capacity_run_us(struct capacity_cluster *cluster, uint64_t us) {
    const uint64_t end_ns = cluster->now_ns + us * 1000;
    for (struct heap_node *at; (at = heap_min(&cluster->events)) && at->key <= end_ns;) {
        struct capacity_event *event = CONTAINER_OF(at, struct capacity_event, at);
        heap_remove(&cluster->events, at);
        ASSERT_CMP(at->key, >=, cluster->now_ns);
        cluster->now_ns = at->key;
        cluster->event_count++;
        if (event->to)
            arrive(event);
        else
            event->fire(event);
    }
    cluster->now_ns = end_ns;
}
