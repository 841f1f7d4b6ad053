/* Samples of the keys that a busy range is asked for, and where they cut its load in two.
 *
 * A cut is checked before it is used: it must be a key of the first five seconds, and divide the
 * load of the last five. The middle of a load that moves on, as ascending keys do, fails that
 * check. A split there would leave an idle range behind, every ten seconds.
 *
 * The last five seconds also show what a split would cost: they count the writes that have keys on
 * both sides of the middle of the first five.
 *
 * The group of a tuple may be cut, but a border between groups is preferred. So each sample is kept
 * twice: as its group, and as the smallest unit that may be cut off. They differ only for tuples.
 *
 * The anchors of transactions are no samples. But they begin with a key of their transaction, so a
 * cut at a longer key may part a busy key from them. Such a cut is not made. */
#include "range/stats/internal.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "range/metrics.h"
#include "range/protocol/key_group.h"
#include "txn/journal/entry.h"
#include "txn/reserved.h"

#define HOT_LOOKS 10u /* in a row, before anything is done */
#define SAMPLES_MAX 256u
/* The smaller part has so much of the load at least: else the cut is not worth a range. */
#define PART_MIN_PERCENT 20u
/* A group with so much of the load stays with its anchors. */
#define ANCHORED_MIN_PERCENT 10U

/* What a hot range was asked for: groups of keys. */
struct samples {
    uint32_t count;
    struct buf groups[SAMPLES_MAX];
};

struct halves {
    struct samples earlier, later; /* of the first half of the looks, and of the others */
};

struct range_heat_log {
    uint32_t looks;
    uint64_t span_version; /* of the range when the samples were taken */
    struct halves groups, units;
    struct buf middle;     /* of the earlier half, once that is complete; else empty */
    uint64_t steps;        /* of all requests since then */
    uint64_t parted_steps; /* of the writes among them that a cut there would part */
    bool has_anchors;      /* of transactions */
};

/* Both are sorted, and neither is empty. */
struct evidence {
    const struct samples *candidates, *load;
    bool has_anchors;
};

static void halves_done(struct halves *halves) {
    for (uint32_t i = 0; i < SAMPLES_MAX; i++) {
        buf_done(&halves->earlier.groups[i]);
        buf_done(&halves->later.groups[i]);
    }
}

void range_heat_forget(struct range_replica *replica) {
    struct range_heat_log *hot = replica->heat->hot;
    if (!hot) return;
    halves_done(&hot->groups);
    halves_done(&hot->units);
    buf_done(&hot->middle);
    memory_free(hot);
    replica->heat->hot = NULL;
}

/* Each that came has the same chance to be among them, roughly. */
static void keep_sample(struct range_replica *replica, struct slice group, struct slice unit) {
    struct range_heat_log *hot = replica->heat->hot;
    const bool is_early = hot->looks < HOT_LOOKS / 2;
    struct samples *groups = is_early ? &hot->groups.earlier : &hot->groups.later;
    struct samples *units = is_early ? &hot->units.earlier : &hot->units.later;
    uint32_t at = groups->count < SAMPLES_MAX
                      ? groups->count++
                      : (uint32_t)prng_below(&replica->worker->prng, SAMPLES_MAX);
    units->count = groups->count;
    buf_assign(&groups->groups[at], group);
    buf_assign(&units->groups[at], unit);
}

void range_heat_sample(struct range_replica *replica, struct slice key) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    struct slice counter = txn_journal_counter_of(key); /* it cannot be cut off from new entries */
    const size_t len_min = max_u64(1, range_key_tuple_group_len(counter));
    while (counter.len > len_min && counter.data[counter.len - 1] == 0 && !txn_key_is_reserved(key))
        counter.len--; /* nor by a scan that goes on behind it */
    if (range_descriptor_contains(descriptor, counter)) key = counter;
    if (!range_descriptor_contains(descriptor, key)) return; /* it was, before a split */
    bool spread = txn_key_is_reserved(key) && range_may_begin_at(replica->worker->store, key);
    struct slice group = spread ? key : range_key_group(key);
    const struct slice unit = range_key_tuple_group_len(key) > 0 ? key : group;
    if (!range_descriptor_contains(descriptor, group)) group = slice_from_buf(&descriptor->start);
    keep_sample(replica, group, unit);
}

void range_heat_read(struct range_replica *replica, struct slice key) {
    if (replica->heat->hot && prng_below(&replica->worker->prng, RANGE_SAMPLE_OPERATIONS) == 0)
        range_heat_sample(replica, key);
}

/* The cluster's own rows do not count. They lie behind all keys, so idempotency keys and leases
 * would tie independent keys to each other. Nor does an anchor, which is no key of its own. */
bool range_cut_parts(struct slice cut, const struct txn_command *command) {
    bool has_left = false;
    bool has_right = false;
    if (command->part || command->op_count + command->guard_count < 2) return false;
    for (uint32_t i = 0; i < command->op_count + command->guard_count; i++) {
        struct slice key = i < command->op_count ? command->ops[i].key
                                                 : command->guards[i - command->op_count].key;
        const bool is_anchor = i == command->op_count && txn_command_is_attempt(command);
        if (is_anchor || txn_key_is_reserved(key)) continue;
        if (slice_compare(key, cut) < 0)
            has_left = true;
        else
            has_right = true;
        if (has_left && has_right) return true;
    }
    return false;
}

void range_heat_write(struct range_replica *replica, const struct txn_command *command,
                      uint64_t steps) {
    struct range_heat_log *hot = replica->heat->hot;
    hot->has_anchors |= txn_command_is_attempt(command);
    if (hot->middle.len > 0 && range_cut_parts(slice_from_buf(&hot->middle), command))
        hot->parted_steps += steps;
}

static int compare(const void *a, const void *b) {
    return slice_compare(slice_from_buf(a), slice_from_buf(b));
}

/* Where only one half of the looks has samples, that half stands for both. */
static struct evidence sort_samples(const struct range_heat_log *hot, struct halves *halves) {
    struct samples *earlier = &halves->earlier;
    struct samples *later = &halves->later;
    qsort(earlier->groups, earlier->count, sizeof(struct buf), compare);
    qsort(later->groups, later->count, sizeof(struct buf), compare);
    return (struct evidence){.candidates = earlier->count > 0 ? earlier : later,
                             .load = later->count > 0 ? later : earlier,
                             .has_anchors = hot->has_anchors};
}

static uint32_t count_before(const struct samples *samples, const struct buf *group) {
    uint32_t low = 0, high = samples->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (compare(&samples->groups[middle], group) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static uint32_t count_equal(const struct samples *samples, const struct buf *group) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < samples->count; i++)
        count += compare(&samples->groups[i], group) == 0;
    return count;
}

/* In samples, if the load is cut before `group`. */
static uint32_t smaller_part(const struct samples *load, const struct buf *group) {
    uint32_t left = count_before(load, group), right = load->count - left;
    return left < right ? left : right;
}

/* Whether a busy group is a prefix of the cut. Such a group has a run of the sorted samples, so it
 * has one of those that are looked at. */
static bool parts_anchors(struct evidence evidence, const struct buf *cut) {
    const struct samples *load = evidence.load;
    const uint32_t run = load->count * ANCHORED_MIN_PERCENT / 100 + 1;
    for (uint32_t i = 0; evidence.has_anchors && i < load->count; i += run) {
        const struct buf *group = &load->groups[i];
        if (group->len < cut->len && slice_has_prefix(slice_from_buf(cut), slice_from_buf(group)) &&
            count_equal(load, group) >= run)
            return true;
    }
    return false;
}

/* The candidate nearest to the middle of the load. NULL: none is near enough. */
static const struct buf *find_cut(struct evidence evidence) {
    const struct buf *best = NULL;
    uint32_t best_part = 0;
    for (uint32_t i = 0; i < evidence.candidates->count; i++) {
        uint32_t part = smaller_part(evidence.load, &evidence.candidates->groups[i]);
        if (part <= best_part || parts_anchors(evidence, &evidence.candidates->groups[i])) continue;
        best = &evidence.candidates->groups[i];
        best_part = part;
    }
    return best_part >= evidence.load->count * PART_MIN_PERCENT / 100 ? best : NULL;
}

static const struct buf *median(const struct samples *samples) {
    return &samples->groups[samples->count / 2];
}

/* One group has most of the load: the border between it and others that are in use, and wait in
 * the same log. NULL: there are no others, or the group was not in use from the beginning. */
static const struct buf *find_border(struct evidence evidence) {
    const struct samples *candidates = evidence.candidates;
    const struct buf *group = median(evidence.load);
    uint32_t equal = count_equal(candidates, group), next = count_before(candidates, group) + equal;
    if (equal == 0) return NULL;
    if (smaller_part(evidence.load, group) > 0 && !parts_anchors(evidence, group)) return group;
    while (next < candidates->count && parts_anchors(evidence, &candidates->groups[next]))
        next++;
    bool divides =
        next < candidates->count && smaller_part(evidence.load, &candidates->groups[next]) > 0;
    return divides ? &candidates->groups[next] : NULL;
}

static bool has_samples(const struct range_replica *replica) {
    const struct range_heat_log *hot = replica->heat->hot;
    return hot && hot->span_version == replica->descriptor.epoch.span_version &&
           hot->groups.earlier.count + hot->groups.later.count > 1;
}

bool range_heat_middle(struct range_replica *replica, struct buf *ret_key) {
    if (!has_samples(replica)) return false;
    struct range_heat_log *hot = replica->heat->hot;
    const struct buf *key = find_cut(sort_samples(hot, &hot->groups));
    if (!key) key = find_cut(sort_samples(hot, &hot->units));
    if (key) buf_assign(ret_key, slice_from_buf(key));
    return key != NULL;
}

void range_heat_begin_look(struct range_replica *replica) {
    uint64_t span_version = replica->descriptor.epoch.span_version;
    if (replica->heat->hot && replica->heat->hot->span_version != span_version)
        range_heat_forget(replica);
    if (!replica->heat->hot) replica->heat->hot = MEMORY_NEW(struct range_heat_log);
    replica->heat->hot->span_version = span_version;
}

bool range_heat_end_look(struct range_replica *replica, struct range_heat_verdict *ret_verdict) {
    struct range_heat_log *hot = replica->heat->hot;
    if (hot->middle.len > 0) hot->steps += range_rates_work_per_s(replica) * RANGE_OPERATION_STEPS;
    if (++hot->looks == HOT_LOOKS / 2)
        (void)range_heat_middle(replica, &hot->middle); /* without one, nothing is counted */
    if (hot->looks < HOT_LOOKS || !has_samples(replica)) return false;
    const struct evidence groups = sort_samples(hot, &hot->groups);
    const struct evidence units = sort_samples(hot, &hot->units);
    const struct buf *hottest = median(units.load);
    const struct buf *cut = find_cut(groups);
    if (!cut) cut = find_cut(units);
    if (!cut) cut = find_border(groups);
    if (!cut) cut = find_border(units);
    const bool is_single = !cut && count_equal(units.load, hottest) > units.load->count / 2;
    *ret_verdict = (struct range_heat_verdict){.cut = cut,
                                               .hottest = hottest,
                                               .cohesive = 2 * hot->parted_steps > hot->steps,
                                               .single = is_single};
    return true;
}
