/* The node's symptoms and placement's verdict, between the workers and the heartbeats.
 *
 * A link is measured where beats arrive, before any queue of this node. Two signs make a second
 * count as late:
 *
 *   - The beats pause for an election time-out. The stream is broken, the peer is starved of time,
 *     or the kernel is slow to repeat a lost packet.
 *   - A beat is *held up*: it comes late, and its successor right behind it. A kernel that repeats
 *     a lost packet soon causes no election, but each loss still delays all writes on the stream.
 *     A busy peer looks different, because it skips the beats that it has missed. */
#include "range/node/internal.h"

#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"

#define SECOND_US UINT64_C(1000000)
#define WINDOW_BITS ((1u << RANGE_LINK_WINDOW_S) - 1)
#define HUNG_READ_US 1000000U
#define SERVICE_WINDOW_US 900000U /* at least; a little less than between two heartbeats */
#define LINKS_KEPT_MAX 4096u
/* Less than TCP waits before it repeats a packet (rpc/replaced_functions/connect.c). */
#define HELD_UP_US 40000U

struct link {
    struct idmap_node by_node;
    uint64_t incarnation, heard_us; /* of its last beat */
    uint32_t late;                  /* bit i: the second i before that of `heard_us` */
    bool was_delayed;               /* its last beat came too late by held_up_us, or more */
};

void range_fitness_init(struct range_fitness *fitness) {
    ASSERT(pthread_mutex_init(&fitness->lock, NULL) == 0);
}

void range_fitness_done(struct range_fitness *fitness) {
    struct idmap_node *node;
    while ((node = idmap_next(&fitness->links, NULL)) != NULL)
        memory_free(idmap_remove(&fitness->links, node->id));
    idmap_done(&fitness->links);
    ASSERT(pthread_mutex_destroy(&fitness->lock) == 0);
}

/* ---- symptoms ---- */

static uint32_t late_as_of(const struct link *link, uint64_t now_us) {
    uint64_t passed_s = now_us / SECOND_US - link->heard_us / SECOND_US;
    return passed_s < RANGE_LINK_WINDOW_S ? link->late << passed_s & WINDOW_BITS : 0;
}

static struct link *link_of(struct range_fitness *fitness, uint64_t node_id) {
    struct link *link = (struct link *)idmap_get(&fitness->links, node_id);
    if (link || fitness->links.count == LINKS_KEPT_MAX) return link;
    link = MEMORY_NEW(struct link);
    idmap_put(&fitness->links, &link->by_node, node_id);
    return link;
}

/* A peer's workers make up for a few late ticks, so a shorter delay may be theirs. */
static uint64_t held_up_us(const struct range_store_config *config) {
    return max_u64(HELD_UP_US, (RANGE_LATE_TICKS_MAX + 1) * config->tick_us);
}

static void note_pause(struct link *link, const struct range_store_config *config,
                       uint64_t now_us) {
    uint64_t pause_us = now_us - link->heard_us;
    uint64_t interval_us = config->heartbeat_ticks * config->tick_us;
    uint64_t delay_us = held_up_us(config);
    if (pause_us >= config->election_ticks * config->tick_us)
        link->late |= pause_us >= SECOND_US ? 3 : 1;
    /* A beat that is on time follows a delayed one sooner by that delay, or at once. */
    bool catches_up = pause_us + delay_us <= max_u64(interval_us, delay_us + config->tick_us);
    if (link->was_delayed && catches_up) link->late |= 1;
    link->was_delayed = pause_us >= interval_us + delay_us;
}

/* The time for which a node was stopped says nothing about its link. */
static void note_beat(struct link *link, const struct range_store_config *config,
                      uint64_t incarnation, uint64_t now_us) {
    bool same_run = link->incarnation == incarnation;
    link->late = same_run ? late_as_of(link, now_us) : 0;
    if (same_run) note_pause(link, config, now_us);
    link->incarnation = incarnation;
    link->heard_us = now_us;
}

void range_fitness_hear(struct range_store *store, uint64_t from_node, uint64_t incarnation) {
    struct range_fitness *fitness = store->fitness;
    mutex_lock(&fitness->lock);
    struct link *link = link_of(fitness, from_node);
    if (link) note_beat(link, &store->config, incarnation, clock_monotonic_us(store->clock));
    mutex_unlock(&fitness->lock);
}

void range_fitness_set_full(struct range_fitness *fitness, bool full) {
    atomic_store(&fitness->full, full);
}

/* Of two workers that note at once, the shorter wait may stay. Another long one will follow. */
void range_fitness_note_disk_wait(struct range_fitness *fitness, uint64_t us) {
    if (us > atomic_load(&fitness->disk_wait_us)) atomic_store(&fitness->disk_wait_us, us);
}

/* A hot range keeps one worker busy. What is wrong with the node slows all of them down. */
static uint32_t take_least_delay_us(const struct range_store *store) {
    struct range_fitness *fitness = store->fitness;
    uint64_t least_us = UINT64_MAX;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        const uint64_t count = atomic_load(&store->workers[i]->input_count);
        const uint64_t delay_us = atomic_load(&store->workers[i]->input_delay_us);
        if (count == fitness->inputs[i].count) continue;
        least_us = min_u64(least_us, (delay_us - fitness->inputs[i].delay_us) /
                                         (count - fitness->inputs[i].count));
        fitness->inputs[i].count = count;
        fitness->inputs[i].delay_us = delay_us;
    }
    return least_us == UINT64_MAX ? 0 : (uint32_t)min_u64(least_us + 1, UINT32_MAX);
}

/* Heartbeats may follow each other closely, and a short window would have too little in it. */
static struct service_symptoms measure_service(const struct range_store *store, uint64_t now_us) {
    struct range_fitness *fitness = store->fitness;
    if (now_us - fitness->window_us < SERVICE_WINDOW_US) return fitness->service;
    fitness->window_us = now_us;
    fitness->service = (struct service_symptoms){
        .backlog_percent = storage_backlog_percent(store->engine),
        .disk_wait_us = (uint32_t)min_u64(atomic_exchange(&fitness->disk_wait_us, 0), UINT32_MAX),
        .probe_us = storage_probe_reads(store->engine),
        .delay_us = take_least_delay_us(store)};
    /* The wait of a client is noted when its read returns, which a read that hangs never does. */
    if (fitness->service.probe_us >= HUNG_READ_US)
        fitness->service.disk_wait_us =
            (uint32_t)max_u64(fitness->service.disk_wait_us, fitness->service.probe_us);
    return fitness->service;
}

void range_store_symptoms(struct range_store *store, struct range_symptoms *ret_symptoms) {
    struct range_fitness *fitness = store->fitness;
    *ret_symptoms = (struct range_symptoms){.full = atomic_load(&fitness->full)};
    mutex_lock(&fitness->lock);
    uint64_t now_us = clock_monotonic_us(store->clock);
    ret_symptoms->service = measure_service(store, now_us);
    struct idmap_node *next = idmap_next(&fitness->links, NULL);
    while (next) {
        const struct link *link = (const struct link *)next;
        uint64_t node_id = next->id;
        next = idmap_next(&fitness->links, next);
        if (now_us - link->heard_us >= RANGE_LINK_WINDOW_S * SECOND_US)
            memory_free(idmap_remove(&fitness->links, node_id));
        else if (ret_symptoms->link_count < RANGE_LINKS_MAX)
            ret_symptoms->links[ret_symptoms->link_count++] = (struct range_link){
                node_id, (uint32_t)__builtin_popcount(late_as_of(link, now_us))};
    }
    mutex_unlock(&fitness->lock);
}

/* ---- the verdict ---- */

void range_store_set_verdict(struct range_store *store, const struct range_unfit_nodes *verdict) {
    struct range_fitness *fitness = store->fitness;
    ASSERT_CMP(verdict->count, <=, RANGE_UNFIT_MAX);
    ASSERT_CMP(verdict->full_count, <=, verdict->count);
    ASSERT_CMP(verdict->drained_count, <=, RANGE_UNFIT_MAX);
    const bool names_any = verdict->count > 0 || verdict->drained_count > 0;
    mutex_lock(&fitness->lock);
    fitness->verdict = *verdict;
    atomic_store(&fitness->verdict_until_us,
                 names_any ? clock_monotonic_us(store->clock) + RANGE_VERDICT_US : 0);
    mutex_unlock(&fitness->lock);
}

void range_fitness_verdict(struct range_fitness *fitness, uint64_t now_us,
                           struct range_unfit_nodes *ret_verdict) {
    ret_verdict->count = ret_verdict->full_count = ret_verdict->drained_count = 0;
    if (now_us >= atomic_load(&fitness->verdict_until_us)) return;
    mutex_lock(&fitness->lock);
    *ret_verdict = fitness->verdict;
    mutex_unlock(&fitness->lock);
}
