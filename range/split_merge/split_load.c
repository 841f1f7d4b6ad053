/* Ranges that have too much to do. A leader looks once a second how much it did (rates.c), and a
 * large request counts as several (work.c). If that stays above what its operator says
 * (split_operations_per_s), samples of the keys tell where the load is cut in two. A key that has
 * most of it is cut off from the others. Then no split helps any more: it is named in the log, and
 * placement gives its leader room.
 *
 * A cut that would part most requests adds more work than it divides. The leader only reports such
 * a range, and placement splits it when that adds capacity. */
#include "range/split_merge/internal.h"

#include <inttypes.h>

#include "base/log.h"
#include "range/metrics.h"
#include "range/read/read.h"
#include "range/stats/stats.h"

#define SAMPLES_PER_LOOK 24u /* of the newest writes */
#define TELL_AGAIN_US 600000000u

static void tell_no_cut(struct range_replica *replica, const struct buf *group) {
    uint64_t now_us = replica->worker->now_us, rate = range_rates_operations_per_s(replica);
    if (replica->splits->load_warn_us && now_us < replica->splits->load_warn_us + TELL_AGAIN_US)
        return;
    replica->splits->load_warn_us = now_us;
    if (replica->figures.hot_key)
        log_warn("range_single_hot_key",
                 "%s operations_per_s=%" PRIu64
                 " keys=%s hint=\"keys that share a prefix up to the second slash stay together, "
                 "so a split would not help; spread the load over more of them\"",
                 replica->log_prefix, rate, log_key(slice_from_buf(group)));
    else
        log_warn("range_load_moves",
                 "%s operations_per_s=%" PRIu64
                 " keys=%s hint=\"the load sweeps over the keys, so a split would not divide it; "
                 "put a hash or a shard number in front of ascending keys\"",
                 replica->log_prefix, rate, log_key(slice_from_buf(group)));
}

static void cut(struct range_replica *replica, const struct range_heat_verdict *verdict) {
    struct raft_log_id id;
    struct buf text = {0};
    const struct buf *key = verdict->cut;
    if (!key) {
        tell_no_cut(replica, verdict->hottest);
    } else if (range_split_propose(replica, slice_from_buf(key), &text, &id) == STATUS_OK) {
        log_info("range_split_for_load", "%s operations_per_s=%" PRIu64 " work_per_s=%" PRIu64,
                 replica->log_prefix, range_rates_operations_per_s(replica),
                 range_rates_work_per_s(replica));
        metric_add(&metric_range_splits_for_load_total, 1);
    } else {
        log_info("range_split_later", "%s", replica->log_prefix);
    }
    buf_done(&text);
}

static void judge(struct range_replica *replica, const struct range_heat_verdict *verdict) {
    const struct range_store *store = replica->worker->store;
    replica->figures.whole_despite_load =
        verdict->cut && verdict->cohesive && store->config.weighs_load_splits;
    replica->figures.hot_key = verdict->single;
    if (!replica->figures.whole_despite_load) cut(replica, verdict);
    range_heat_forget(replica); /* and it is looked at for as long as before */
}

static void sample_writes(struct range_replica *replica) {
    struct range_effect effects[SAMPLES_PER_LOOK];
    uint32_t count = range_effects_newest(replica, effects, SAMPLES_PER_LOOK);
    struct buf whole_key = {0};
    for (uint32_t i = 0; i < count; i++)
        range_heat_sample(replica, txn_key_whole(effects[i].key, &whole_key));
    buf_done(&whole_key);
}

uint64_t range_store_split_operations_per_s(const struct range_store *store) {
    return store->config.split_operations_per_s;
}

void range_split_load_look(struct range_replica *replica) {
    uint64_t most = replica->worker->store->config.split_operations_per_s;
    if (most == 0 || !replica->leads || range_rates_work_per_s(replica) < most) {
        range_heat_forget(replica);
        replica->figures.hot_key = false;
        replica->figures.whole_despite_load = false;
        return;
    }
    struct range_heat_verdict verdict;
    range_heat_begin_look(replica);
    sample_writes(replica);
    if (range_heat_end_look(replica, &verdict)) judge(replica, &verdict);
}
