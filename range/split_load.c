#include "range/split_load.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/log.h"
#include "base/memory.h"
#include "range/metrics.h"
#include "range/split_point.h"
#include "range/worker.h"

#define HOT_LOOKS 10u /* in a row, before anything is done */
#define SAMPLES_MAX 256u
#define SAMPLES_PER_LOOK 24u /* of the newest writes */
/* The smaller part has so much of the load at least: else the cut is not worth a range. */
#define PART_MIN_PERCENT 20u
#define TELL_AGAIN_US 600000000u

/* What a hot range was asked for of late: groups of keys. */
struct range_heat_log {
    uint32_t looks;
    uint32_t count;
    struct buf groups[SAMPLES_MAX];
};

void range_split_load_forget(struct range_replica *replica) {
    struct range_heat_log *hot = replica->heat.hot;
    if (!hot) return;
    for (uint32_t i = 0; i < SAMPLES_MAX; i++)
        buf_done(&hot->groups[i]);
    memory_free(hot);
    replica->heat.hot = NULL;
}

/* Each that came has the same chance to be among them, roughly. */
static void add_sample(struct range_replica *replica, struct slice key) {
    struct range_heat_log *hot = replica->heat.hot;
    if (!range_descriptor_contains(&replica->descriptor, key)) return; /* it was, before a split */
    uint32_t at = hot->count < SAMPLES_MAX
                      ? hot->count++
                      : (uint32_t)prng_below(&replica->worker->prng, SAMPLES_MAX);
    buf_assign(&hot->groups[at], range_key_group(key));
}

void range_split_load_read(struct range_replica *replica, struct slice key) {
    if (replica->heat.hot && prng_below(&replica->worker->prng, 64) == 0) add_sample(replica, key);
}

static int compare(const void *a, const void *b) {
    return slice_compare(slice_from_buf(a), slice_from_buf(b));
}

/* The first group of the right part, in the middle of the load; 0: one group has nearly all. */
static uint32_t find_cut(const struct range_heat_log *hot) {
    uint32_t best = 0, middle = hot->count / 2, least = hot->count * PART_MIN_PERCENT / 100;
    for (uint32_t i = 1; i < hot->count; i++) {
        if (compare(&hot->groups[i - 1], &hot->groups[i]) == 0) continue;
        uint32_t off = i < middle ? middle - i : i - middle;
        uint32_t best_off = best < middle ? middle - best : best - middle;
        if (i >= least && hot->count - i >= least && (best == 0 || off < best_off)) best = i;
    }
    return best;
}

static void tell_single(struct range_replica *replica, const struct range_heat_log *hot,
                        uint64_t rate) {
    uint64_t now_us = replica->worker->now_us;
    if (replica->heat.logged_us && now_us < replica->heat.logged_us + TELL_AGAIN_US) return;
    replica->heat.logged_us = now_us;
    log_warn("range_single_hot_key",
             "%s operations_per_s=%" PRIu64
             " keys=%s hint=\"keys that begin alike up to their second slash stay together, so a "
             "split would not help; spread the load over more of them\"",
             replica->log_prefix, rate, log_key(slice_from_buf(&hot->groups[hot->count / 2])));
}

bool range_split_load_point(struct range_replica *replica, struct buf *ret_key) {
    struct range_heat_log *hot = replica->heat.hot;
    if (!hot || hot->count < 2) return false;
    qsort(hot->groups, hot->count, sizeof(*hot->groups), compare);
    uint32_t at = find_cut(hot);
    if (at > 0) buf_assign(ret_key, slice_from_buf(&hot->groups[at]));
    return at > 0;
}

/* One group has most of the load: the border between it and others that are in use, and wait in
 * the same log. The samples are sorted. False: there are no others. */
static bool find_border(const struct range_heat_log *hot, struct buf *ret_key) {
    uint32_t next = hot->count / 2;
    const struct buf *group = &hot->groups[next];
    buf_assign(ret_key, slice_from_buf(group));
    if (compare(&hot->groups[0], group) != 0) return true;
    while (next < hot->count && compare(&hot->groups[next], group) == 0)
        next++;
    if (next == hot->count) return false;
    buf_assign(ret_key, slice_from_buf(&hot->groups[next]));
    return true;
}

static void cut(struct range_replica *replica) {
    struct raft_log_id id;
    struct buf key = {0}, text = {0};
    uint64_t rate = replica->rates.operations_per_s;
    replica->heat.single =
        !range_split_load_point(replica, &key) && !find_border(replica->heat.hot, &key);
    if (replica->heat.single) {
        tell_single(replica, replica->heat.hot, rate);
    } else if (range_split_propose(replica, slice_from_buf(&key), &text, &id) == STATUS_OK) {
        log_info("range_split_for_load", "%s operations_per_s=%" PRIu64, replica->log_prefix, rate);
        metric_add(&metric_range_splits_for_load_total, 1);
    }
    buf_done(&key);
    buf_done(&text);
    range_split_load_forget(replica); /* and it is looked at for as long as before */
}

static void sample_writes(struct range_replica *replica) {
    struct range_effect effects[SAMPLES_PER_LOOK];
    uint32_t count = range_effects_newest(replica, effects, SAMPLES_PER_LOOK);
    for (uint32_t i = 0; i < count; i++)
        add_sample(replica, effects[i].key);
}

void range_split_load_look(struct range_replica *replica) {
    uint64_t most = replica->worker->store->config.split_operations_per_s;
    if (most == 0 || !replica->leads || replica->rates.operations_per_s < most) {
        range_split_load_forget(replica);
        replica->heat.single = false;
        return;
    }
    if (!replica->heat.hot) replica->heat.hot = MEMORY_NEW(struct range_heat_log);
    sample_writes(replica);
    if (++replica->heat.hot->looks >= HOT_LOOKS && replica->heat.hot->count > 1) cut(replica);
}
