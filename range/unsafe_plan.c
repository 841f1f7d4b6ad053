#include "range/unsafe_plan.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "raft/membership/id_set.h"

/* Replicas that a descriptor lists on surviving nodes, and that are not there. */
struct missing {
    struct raft_id_set deleted; /* have applied a removal that the survivors have missed */
    uint64_t absent_node;       /* see find_absent */
};

bool range_unsafe_is_lost(const struct range_unsafe_loss *loss, uint64_t node_id) {
    for (size_t i = 0; i < loss->count; i++)
        if (loss->node_ids[i] == node_id) return true;
    return false;
}

static int descending(uint64_t a, uint64_t b) {
    return (a < b) - (a > b);
}

/* By first key, which a range keeps for life; of those the newest descriptor first. */
static int compare_survivors(const void *left, const void *right) {
    const struct range_survivor *one = left, *other = right;
    const struct range_descriptor *a = &one->descriptor, *b = &other->descriptor;
    int order = slice_compare(slice_from_buf(&a->start), slice_from_buf(&b->start));
    if (order == 0) order = descending(a->epoch.span_version, b->epoch.span_version);
    if (order == 0) order = descending(a->epoch.conf_version, b->epoch.conf_version);
    return order ? order : descending(other->node_id, one->node_id);
}

/* By the log (thesis 3.6.1). A leader has all of its own term, whenever it was asked. */
static bool is_ahead(const struct range_survivor *a, const struct range_survivor *b) {
    if (a->last.term != b->last.term) return a->last.term > b->last.term;
    if (a->leads != b->leads) return a->leads;
    return a->last.index > b->last.index;
}

/* Of the survivors that begin at the same key as number *at, which moves behind them. */
static const struct range_survivor *choose(const struct range_survivors *survivors, size_t *at) {
    const struct range_survivor *chosen = &survivors->items[*at];
    const struct range_descriptor *newest = &chosen->descriptor;
    for (; *at < survivors->count; ++*at) {
        const struct range_survivor *other = &survivors->items[*at];
        if (!slice_equal(slice_from_buf(&other->descriptor.start), slice_from_buf(&newest->start)))
            break;
        if (other->descriptor.range_id == newest->range_id &&
            range_descriptor_replica(newest, other->replica_id) && is_ahead(other, chosen))
            chosen = other;
    }
    return chosen;
}

static int compare_deleted(const void *left, const void *right) {
    const struct range_deleted *a = left, *b = right;
    int order = descending(a->range_id, b->range_id);
    return order ? order : descending(a->node_id, b->node_id);
}

static struct raft_id_set find_deleted(const struct range_survivors *survivors,
                                       const struct range_descriptor *newest) {
    struct raft_id_set deleted = {0};
    for (uint32_t i = 0; i < newest->replica_count && survivors->deleted_count > 0; i++) {
        const struct range_replica_ref *ref = &newest->replicas[i];
        const struct range_deleted key = {.range_id = newest->range_id, .node_id = ref->node_id};
        const struct range_deleted *found = bsearch(
            &key, survivors->deleted, survivors->deleted_count, sizeof(key), compare_deleted);
        if (found && found->replica_id >= ref->replica_id)
            ASSERT(raft_id_set_add(&deleted, ref->replica_id));
    }
    return deleted;
}

/* A surviving node with neither the voter that the first of these survivors lists there, nor its
 * tombstone; 0: none, or no voter is lost or deleted. It may yet get the range, so only one is
 * passed over: several could be a second quorum. */
static uint64_t find_absent(const struct range_survivor *survivors, size_t count,
                            const struct range_unsafe_loss *loss,
                            const struct raft_id_set *deleted) {
    const struct range_descriptor *newest = &survivors[0].descriptor;
    uint64_t absent_node = 0;
    bool any_lost = false;
    for (uint32_t i = 0; i < newest->replica_count; i++) {
        const struct range_replica_ref *ref = &newest->replicas[i];
        if (ref->role == RANGE_LEARNER) continue;
        bool lost = range_unsafe_is_lost(loss, ref->node_id), reported = false;
        lost |= raft_id_set_has(deleted, ref->replica_id);
        for (size_t j = 0; j < count; j++)
            reported |= survivors[j].descriptor.range_id == newest->range_id &&
                        survivors[j].replica_id == ref->replica_id;
        any_lost |= lost;
        if (!lost && !reported) absent_node = ref->node_id;
    }
    return any_lost ? absent_node : 0;
}

static enum range_unsafe_verdict judge(const struct range_descriptor *descriptor,
                                       const struct range_unsafe_loss *loss,
                                       const struct missing *missing) {
    int incoming = 0, outgoing = 0; /* surviving voters less lost ones, of each half */
    bool any_lost = false;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        const struct range_replica_ref *ref = &descriptor->replicas[i];
        bool lost = range_unsafe_is_lost(loss, ref->node_id) ||
                    ref->node_id == missing->absent_node ||
                    raft_id_set_has(&missing->deleted, ref->replica_id);
        any_lost = any_lost || lost;
        if (range_replica_stays_voter(ref)) incoming += lost ? -1 : 1;
        if (ref->role != RANGE_LEARNER && ref->role != RANGE_VOTER_INCOMING)
            outgoing += lost ? -1 : 1;
    }
    if (!any_lost) return RANGE_UNSAFE_INTACT;
    return incoming > 0 && outgoing > 0 ? RANGE_UNSAFE_SHRINK : RANGE_UNSAFE_FORCE;
}

/* A merge needs both ranges on the same nodes until it is over. So a left neighbour without lost
 * replicas is in none with a range that has some. */
static struct range_unsafe_step step_for(const struct range_descriptor *newest,
                                         const struct range_survivor *chosen,
                                         const struct missing *missing,
                                         const struct range_unsafe_step *left,
                                         const struct range_unsafe_loss *loss) {
    struct range_unsafe_step step = {.verdict = judge(newest, loss, missing),
                                     .start = slice_from_buf(&newest->start),
                                     .end = slice_from_buf(&newest->end),
                                     .descriptor = newest,
                                     .chosen = chosen,
                                     .request = {.kind = RANGE_MAINTAIN_RECOVER,
                                                 .range_id = newest->range_id,
                                                 .deleted = missing->deleted,
                                                 .span_version = newest->epoch.span_version}};
    /* It was forced, and has a majority again by its own log. Its epoch is still to be raised. */
    if (step.verdict == RANGE_UNSAFE_SHRINK && chosen->term >= loss->floor &&
        newest->epoch.conf_version < loss->floor)
        step.verdict = RANGE_UNSAFE_FORCE;
    if (step.verdict != RANGE_UNSAFE_FORCE) return step;
    step.request.node_id = missing->absent_node;
    step.request.floor = loss->floor;
    step.request.thaw = !left || left->verdict == RANGE_UNSAFE_INTACT;
    return step;
}

static struct range_unsafe_step gap(struct slice start, struct slice end, uint64_t floor) {
    return (struct range_unsafe_step){
        .verdict = RANGE_UNSAFE_GAP,
        .start = start,
        .end = end,
        .request = {.kind = RANGE_MAINTAIN_CREATE, .floor = floor, .start = start, .end = end}};
}

/* Survivors and steps are both in the order of keys. */
static void mark_waiting_gaps(const struct range_survivors *survivors,
                              struct range_unsafe_step *steps, size_t count) {
    size_t at = 0;
    for (size_t i = 0; i < survivors->count; i++) {
        const struct range_survivor *survivor = &survivors->items[i];
        const struct range_descriptor *own = &survivor->descriptor;
        while (at + 1 < count && slice_compare(steps[at].start, slice_from_buf(&own->start)) < 0)
            at++;
        const struct range_descriptor *newest = steps[at].descriptor;
        if (!newest || newest->range_id != own->range_id ||
            !range_descriptor_replica(newest, survivor->replica_id))
            continue; /* it will never catch up */
        for (size_t j = at + 1; j < count && range_descriptor_contains(own, steps[j].start); j++)
            if (steps[j].verdict == RANGE_UNSAFE_GAP) steps[j].waits = true;
    }
}

/* A walk along the keys. */
struct walk {
    const struct range_unsafe_loss *loss;
    struct range_unsafe_step *steps;
    size_t count;
    /* Steps of ranges that have missed splits and may reach beyond the walk; the newest last. */
    struct range_unsafe_step **stale;
    size_t stale_count;
};

/* The newest of them that has the key; NULL: none. */
static struct range_unsafe_step *stale_at(const struct walk *walk, struct slice key) {
    for (size_t i = walk->stale_count; i-- > 0;)
        if (range_descriptor_contains(walk->stale[i]->descriptor, key)) return walk->stale[i];
    return NULL;
}

/* Keys in which no range begins. Old data of them is better than none. An empty `to`: no end. */
static void cover(struct walk *walk, struct slice from, struct slice to) {
    struct range_unsafe_step *stale;
    while ((stale = stale_at(walk, from))) {
        bool reaches = to.len > 0 && range_descriptor_contains(stale->descriptor, to);
        if (stale->request.end.len == 0) stale->request.end = from;
        struct range_unsafe_step *rest = &walk->steps[walk->count++];
        *rest = *stale;
        rest->waits = true;
        rest->start = from;
        rest->end = from = reaches ? to : slice_from_buf(&stale->descriptor->end);
        if (slice_equal(from, to)) return;
    }
    walk->stale_count = 0;
    walk->steps[walk->count++] = gap(from, to, walk->loss->floor);
}

static void add_range(struct walk *walk, const struct range_descriptor *newest,
                      const struct range_survivor *chosen, const struct missing *missing) {
    struct range_unsafe_step *left = walk->count > 0 ? &walk->steps[walk->count - 1] : NULL;
    struct slice start = slice_from_buf(&newest->start), from = left ? left->end : SLICE_EMPTY;
    bool within = left && range_descriptor_contains(left->descriptor, start);
    const struct range_unsafe_step *holder = within ? left : stale_at(walk, start);
    bool absorbed = holder && holder->descriptor->epoch.span_version > newest->epoch.span_version;
    if (absorbed) return;
    if (within && left->verdict == RANGE_UNSAFE_FORCE) {
        left->end = left->request.start = start;
        walk->stale[walk->stale_count++] = left;
    } else if (!within && !slice_equal(from, start)) {
        cover(walk, from, start);
    }
    struct range_unsafe_step *step = &walk->steps[walk->count++];
    *step = step_for(newest, chosen, missing, left, walk->loss);
    if (step > walk->steps && step[-1].waits) step->request.thaw = false; /* its left neighbour */
}

struct range_unsafe_step *range_unsafe_plan(struct range_survivors *survivors,
                                            const struct range_unsafe_loss *loss,
                                            size_t *ret_count) {
    /* Every step but the first begins where a survivor begins or ends. */
    struct walk walk = {.loss = loss,
                        .steps = memory_alloc((2 * survivors->count + 1) * sizeof(*walk.steps)),
                        .stale = memory_alloc((survivors->count + 1) * sizeof(*walk.stale))};
    if (survivors->count > 0)
        qsort(survivors->items, survivors->count, sizeof(*survivors->items), compare_survivors);
    if (survivors->deleted_count > 0)
        qsort(survivors->deleted, survivors->deleted_count, sizeof(*survivors->deleted),
              compare_deleted);
    for (size_t at = 0; at < survivors->count;) {
        size_t first = at;
        const struct range_survivor *newest = &survivors->items[first];
        const struct range_survivor *chosen = choose(survivors, &at);
        struct missing missing = {.deleted = find_deleted(survivors, &newest->descriptor)};
        missing.absent_node = find_absent(newest, at - first, loss, &missing.deleted);
        add_range(&walk, &newest->descriptor, chosen, &missing);
    }
    struct slice end = walk.count > 0 ? walk.steps[walk.count - 1].end : SLICE_EMPTY;
    if (walk.count == 0 || end.len > 0) cover(&walk, end, SLICE_EMPTY);
    mark_waiting_gaps(survivors, walk.steps, walk.count);
    memory_free(walk.stale);
    *ret_count = walk.count;
    return walk.steps;
}

/* The newest descriptor of its range, if that lives and lists it; else NULL. */
static const struct range_descriptor *listed_in(const struct range_survivor *survivor,
                                                const struct range_unsafe_step *steps,
                                                size_t count) {
    for (size_t i = 0; i < count; i++) {
        const struct range_descriptor *newest = steps[i].descriptor;
        if (newest && newest->range_id == survivor->descriptor.range_id &&
            range_descriptor_replica(newest, survivor->replica_id))
            return newest;
    }
    return NULL;
}

bool range_unsafe_is_obsolete(const struct range_survivors *survivors, size_t at,
                              const struct range_unsafe_step *steps, size_t count,
                              const struct range_unsafe_loss *loss, bool *ret_waits) {
    const struct range_survivor *survivor = &survivors->items[at];
    if (judge(&survivor->descriptor, loss, &(struct missing){0}) != RANGE_UNSAFE_FORCE ||
        listed_in(survivor, steps, count))
        return false;
    *ret_waits = false;
    while (at-- > 0) {
        const struct range_survivor *left = &survivors->items[at];
        const struct range_descriptor *newest =
            left->node_id == survivor->node_id ? listed_in(left, steps, count) : NULL;
        if (!newest) continue;
        *ret_waits = left->descriptor.epoch.span_version < newest->epoch.span_version;
        break;
    }
    return true;
}
