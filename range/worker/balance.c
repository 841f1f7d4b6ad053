/* Ranges are spread over the workers of a node by what they have to do (migration.c): a node that
 * has grown from one range would else do everything with one thread.
 *
 * The worker that does most gives one replica to the one that does least, if that makes the two
 * clearly more equal. What counts is what was written and read in about the last minute (rates.c).
 * So a range that has nearly all the work stays where it is, and nothing goes to and fro.
 *
 * Ranges that commit together share a worker, and so a sync, while one thread is enough for them.
 */
#include "base/numbers.h"
#include "range/stats/stats.h"
#include "range/worker/worker.h"

/* Less than so much more than another worker has is no reason to do anything. */
#define GAP_MIN_MILLI 100000u
/* Of the gap, that is closed at least. */
#define GAIN_DIVISOR 8u
/* What a range did for less than so long may be over in a moment. */
#define KNOWN_US 10000000u
#define SETTLED_US 60000000u
/* A worker takes a partner up to the first load, and keeps partners together up to the second. */
#define JOIN_MILLI_MAX 10000000u
#define TOGETHER_MILLI_MAX 20000000u
/* The partner with the lower id waits so many looks, or the two would swap workers. */
#define YIELD_LOOKS 3u

static uint64_t load_of(const struct range_replica *replica) {
    return range_rates_work_milli(replica);
}

/* Those that are quiet do nothing. */
static uint64_t sum_loads(const struct range_worker *worker) {
    uint64_t sum = 0;
    LIST_FOR_EACH (node, &worker->awake)
        sum += load_of(CONTAINER_OF(node, struct range_replica, in_awake));
    return sum;
}

/* The worker with the least load; this one, if another has more than it. */
static uint32_t find_receiver(const struct range_worker *worker, uint64_t own, uint64_t *ret_load) {
    const struct range_store *store = worker->store;
    uint32_t receiver = worker->index;
    uint64_t least = own;
    for (uint32_t i = 0; i < store->worker_count; i++) {
        uint64_t load = atomic_load(&store->workers[i]->balance->load_milli);
        if (load > own) return worker->index;
        if (load >= least) continue;
        least = load;
        receiver = i;
    }
    *ret_load = least;
    return receiver;
}

static bool stays_with_partner(const struct range_replica *replica) {
    const uint64_t *partners = replica->partners->range_ids;
    if (atomic_load(&replica->worker->balance->load_milli) > TOGETHER_MILLI_MAX) return false;
    if (range_usage_needs_two(replica->worker, replica->worker)) return false;
    for (uint32_t i = 0; i < RANGE_PARTNERS_MAX && partners[i] != 0; i++)
        if (range_worker_find(replica->worker, partners[i])) return true;
    return false;
}

static void send_to(struct range_replica *replica, uint32_t to) {
    if (range_migration_begin(replica->worker, range_replica_id(replica), to))
        replica->settled_us = replica->worker->now_us + SETTLED_US;
}

static void join_partner(struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    struct range_replica_partners *partners = replica->partners;
    uint64_t partner = partners->range_ids[0];
    uint32_t to =
        partners->first_has_most ? range_owners_get(worker->store->owners, partner) : worker->index;
    bool may_join =
        to != worker->index && worker->now_us >= replica->settled_us &&
        !range_usage_needs_two(worker, worker->store->workers[to]) &&
        atomic_load(&worker->store->workers[to]->balance->load_milli) + load_of(replica) <=
            JOIN_MILLI_MAX;
    partners->looks_apart = may_join ? partners->looks_apart + 1 : 0;
    if (partners->looks_apart > (partner < range_replica_id(replica) ? 0 : YIELD_LOOKS))
        send_to(replica, to);
}

static bool may_go(const struct range_replica *replica) {
    uint64_t now_us = replica->worker->now_us;
    return now_us >= replica->rates->since_us + KNOWN_US && now_us >= replica->settled_us;
}

/* What is left of the gap between the two workers is smallest without this one. */
static struct range_replica *choose(const struct range_worker *worker, uint64_t gap) {
    struct range_replica *best = NULL;
    uint64_t best_gain = gap / GAIN_DIVISOR;
    LIST_FOR_EACH (node, &worker->awake) {
        struct range_replica *replica = CONTAINER_OF(node, struct range_replica, in_awake);
        uint64_t load = load_of(replica);
        if (load >= gap || !may_go(replica) || stays_with_partner(replica)) continue;
        uint64_t gain = min_u64(load, gap - load);
        if (gain <= best_gain) continue;
        best = replica;
        best_gain = gain;
    }
    return best;
}

void range_balance_look(struct range_worker *worker) {
    if (worker->store->worker_count == 1) return;
    uint64_t own = sum_loads(worker), least;
    atomic_store(&worker->balance->load_milli, own);
    LIST_FOR_EACH (node, &worker->awake)
        join_partner(CONTAINER_OF(node, struct range_replica, in_awake));
    uint32_t receiver = find_receiver(worker, own, &least);
    if (receiver == worker->index || own - least < GAP_MIN_MILLI) return;
    struct range_replica *replica = choose(worker, own - least);
    if (replica) send_to(replica, receiver);
}
