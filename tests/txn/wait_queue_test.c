/* Random joins and leaves, against a model that has no queues: it searches all waiters for
 * the one that comes next. */
#include "txn/locks/wait_queue.h"

#include <criterion/criterion.h>

#include "base/prng.h"

#define SEEDS 100u
#define STEPS 400u
#define WAITERS 12u
#define KEYS 3u
#define RANKS 4u

struct entry {
    struct txn_waiter waiter; /* the table's; the rest is the model's */
    bool queued, holds;
    uint64_t key, rank, arrival;
};

static struct txn_wait_table table;
static struct entry entries[WAITERS];
static uint64_t arrivals;
static uint32_t handovers;

/* Each key is a prefix of the next one. */
static struct slice key_at(uint64_t key) {
    return slice_make("kkk", key + 1);
}

static bool precedes(const struct entry *a, const struct entry *b) {
    if (a->holds != b->holds) return a->holds;
    return a->rank != b->rank ? a->rank < b->rank : a->arrival < b->arrival;
}

/* The waiter of the key that follows `after`, or its first for NULL. */
static struct entry *model_next(uint64_t key, const struct entry *after) {
    struct entry *next = NULL;
    for (struct entry *entry = entries; entry < entries + WAITERS; entry++) {
        if (!entry->queued || entry->key != key || (after && !precedes(after, entry))) continue;
        if (!next || precedes(entry, next)) next = entry;
    }
    return next;
}

static void join(struct entry *entry, uint64_t key, uint64_t rank) {
    char borrowed[] = "kkk";
    txn_wait_join(&table, &entry->waiter, slice_make(borrowed, key + 1), rank);
    memset(borrowed, 0, sizeof(borrowed));
    entry->holds = model_next(key, NULL) == NULL;
    entry->queued = true;
    entry->key = key;
    entry->rank = rank;
    entry->arrival = arrivals++;
}

static void leave(struct entry *entry) {
    struct entry *heir = entry->holds ? model_next(entry->key, entry) : NULL;
    cr_assert_eq(txn_wait_leave(&table, &entry->waiter), heir ? &heir->waiter : NULL);
    entry->queued = entry->holds = false;
    if (!heir) return;
    heir->holds = true;
    handovers++;
}

static bool queue_matches(const struct txn_wait_queue *queue, uint64_t key) {
    const struct entry *expected = model_next(key, NULL);
    uint32_t length = 0;
    if (!queue || !expected) return !queue && !expected;
    LIST_FOR_EACH (link, &queue->waiters) {
        if (!expected || txn_waiter_of(link) != &expected->waiter) return false;
        expected = model_next(key, expected);
        length++;
    }
    return !expected && queue->length == length && slice_equal(queue->by_key.key, key_at(key));
}

static bool table_matches(void) {
    for (uint64_t key = 0; key < KEYS; key++)
        if (!queue_matches(txn_wait_find(&table, key_at(key)), key)) return false;
    for (const struct entry *entry = entries; entry < entries + WAITERS; entry++) {
        if (txn_waiter_holds(&entry->waiter) != entry->holds) return false;
        if ((entry->waiter.queue != NULL) != entry->queued) return false;
    }
    return true;
}

static void take_random_step(struct prng *prng) {
    struct entry *entry = &entries[prng_below(prng, WAITERS)];
    uint64_t rank = prng_below(prng, RANKS) << 62; /* ages use the highest bits */
    if (!entry->queued)
        join(entry, prng_below(prng, KEYS), rank);
    else
        leave(entry);
}

Test(txn_wait_queue, keeps_the_order_of_the_model) {
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        for (uint32_t step = 0; step < STEPS; step++) {
            take_random_step(&prng);
            cr_assert(table_matches(), "seed %u, step %u", seed, step);
        }
        for (uint32_t i = 0; i < WAITERS; i++)
            if (entries[i].queued) leave(&entries[i]);
        txn_wait_table_done(&table);
    }
    cr_assert(handovers > SEEDS, "the steps must contend");
}
