/* The replicas of a simulated cluster as they stand: who leads, and whether all have come to the
 * same state. */
#include "range/worker/worker.h"
#include "storage/mvcc.h"
#include "tests/memory_engine/memory_engine.h"
#include "tests/range/harness/cluster.h"
#include "txn/sweep.h"

struct status_search {
    uint64_t range_id;
    bool found;
    struct range_status status;
};

static void match_status(void *ctx, const struct range_status *status) {
    struct status_search *search = ctx;
    if (status->descriptor->range_id != search->range_id) return;
    search->found = true;
    search->status = *status;
    search->status.descriptor = NULL;
}

bool cluster_status(struct cluster *cluster, uint64_t node, uint64_t range_id,
                    struct range_status *ret_status) {
    struct status_search search = {.range_id = range_id};
    if (!cluster_store(cluster, node)) return false;
    range_store_status(cluster_store(cluster, node), match_status, &search);
    *ret_status = search.status;
    return search.found;
}

uint64_t cluster_leader(struct cluster *cluster, uint64_t range_id) {
    uint64_t leader = 0, term = 0;
    for (uint64_t id = 1; id <= cluster_config_of(cluster)->nodes; id++) {
        struct range_status status;
        if (!cluster_status(cluster, id, range_id, &status)) continue;
        if (!status.leads || status.term <= term) continue;
        leader = id;
        term = status.term;
    }
    return leader;
}

struct newest_search {
    uint64_t range_id;
    struct range_descriptor *newest;
};

static void match_newest(void *ctx, const struct range_status *status) {
    struct newest_search *search = ctx;
    const struct range_epoch *known = &search->newest->epoch;
    if (status->descriptor->range_id != search->range_id) return;
    if (status->descriptor->epoch.conf_version > known->conf_version ||
        status->descriptor->epoch.span_version > known->span_version)
        range_descriptor_copy(search->newest, status->descriptor);
}

bool cluster_newest(struct cluster *cluster, uint64_t range_id,
                    struct range_descriptor *ret_descriptor) {
    struct newest_search search = {.range_id = range_id, .newest = ret_descriptor};
    range_descriptor_done(ret_descriptor);
    for (uint64_t id = 1; id <= cluster_config_of(cluster)->nodes; id++)
        if (cluster_store(cluster, id))
            range_store_status(cluster_store(cluster, id), match_newest, &search);
    return ret_descriptor->range_id != 0;
}

struct leader_wait {
    struct cluster *cluster;
    uint64_t range_id;
};

static bool has_leader(void *ctx) {
    const struct leader_wait *wait = ctx;
    return cluster_leader(wait->cluster, wait->range_id) != 0;
}

uint64_t cluster_wait_leader(struct cluster *cluster, uint64_t range_id) {
    struct leader_wait wait = {.cluster = cluster, .range_id = range_id};
    (void)cluster_run_until(cluster, 5000000, has_leader, &wait); /* the return value says it */
    return cluster_leader(cluster, range_id);
}

static const struct range_replica *find_replica(struct cluster *cluster, uint64_t node,
                                                uint64_t range_id) {
    return range_worker_find(range_store_owner(cluster_store(cluster, node), range_id), range_id);
}

uint64_t cluster_hash(struct cluster *cluster, uint64_t node, uint64_t range_id) {
    static const enum storage_family families[] = {STORAGE_DATA, STORAGE_LOCK, STORAGE_META};
    const struct range_replica *replica = find_replica(cluster, node, range_id);
    const struct range_descriptor *descriptor =
        replica ? &replica->descriptor : cluster_descriptor(cluster, range_id);
    const struct range_state state = replica ? replica->range_state : (struct range_state){0};
    uint64_t hash = 0;
    for (size_t i = 0; i < 3; i++) {
        struct buf begin = {0}, end = {0};
        mvcc_span_bounds(families[i], slice_from_buf(&descriptor->start),
                         slice_from_buf(&descriptor->end), &begin, &end);
        struct storage_span span = {
            .family = families[i], .begin = slice_from_buf(&begin), .end = slice_from_buf(&end)};
        hash = hash * 31 + memory_engine_hash_above(cluster_engine(cluster, node), &span,
                                                    range_state_forgettable(&state));
        buf_done(&begin);
        buf_done(&end);
    }
    return hash;
}

/* All live replicas of the newest descriptor at one index and timestamp (one that has started may
 * have some commands of the entry behind its applied index), with one leader, and nothing more to
 * come, no end of a merge either; no others. */
static bool replicas_converged(struct cluster *cluster, const struct range_descriptor *newest) {
    uint64_t applied = 0, last_ts = 0;
    bool led = false;
    for (uint64_t id = 1; id <= cluster_config_of(cluster)->nodes; id++) {
        struct range_status status;
        if (!cluster_is_up(cluster, id)) continue;
        bool there = cluster_status(cluster, id, newest->range_id, &status);
        if (there != (range_descriptor_on_node(newest, id) != NULL)) return false;
        if (!there) continue;
        if (applied != 0 && status.applied_index != applied) return false;
        if (status.applied_index != status.commit_index) return false;
        const struct range_replica *replica = find_replica(cluster, id, newest->range_id);
        if (range_merge_binds(replica)) return false;
        uint64_t ts = replica->applied.last_commit_ts;
        if (applied != 0 && ts != last_ts) return false;
        applied = status.applied_index;
        last_ts = ts;
        led = led || status.leads;
    }
    return led;
}

struct heir_search {
    const struct range_descriptor *gone;
    bool found;
};

static void match_heir(void *ctx, const struct range_status *status) {
    struct heir_search *search = ctx;
    const struct range_descriptor *heir = status->descriptor, *gone = search->gone;
    if (heir->range_id != gone->range_id && heir->epoch.span_version > gone->epoch.span_version &&
        range_descriptor_contains(heir, slice_from_buf(&gone->start)))
        search->found = true;
}

/* Nobody has it any more, because its keys went to a neighbour, of which no client may know yet. */
static bool was_absorbed(struct cluster *cluster, uint64_t range_id) {
    struct heir_search search = {.gone = cluster_descriptor(cluster, range_id)};
    for (uint64_t id = 1; id <= cluster_config_of(cluster)->nodes && !search.found; id++)
        if (cluster_store(cluster, id))
            range_store_status(cluster_store(cluster, id), match_heir, &search);
    return search.found;
}

static bool range_converged(struct cluster *cluster, uint64_t range_id) {
    struct range_descriptor newest = {0};
    if (!cluster_newest(cluster, range_id, &newest)) return was_absorbed(cluster, range_id);
    bool converged = !newest.joint && replicas_converged(cluster, &newest);
    range_descriptor_done(&newest);
    return converged;
}

struct known_ranges {
    bool known[CLUSTER_RANGES_MAX + 1]; /* by id */
};

static void match_known(void *ctx, const struct range_status *status) {
    struct known_ranges *ranges = ctx;
    if (status->descriptor->range_id <= CLUSTER_RANGES_MAX)
        ranges->known[status->descriptor->range_id] = true;
}

/* To clients or to replicas: nobody may have been told yet what came of a split. */
static struct known_ranges known_ranges(struct cluster *cluster) {
    struct known_ranges ranges = {0};
    for (uint64_t range = 1; range <= CLUSTER_RANGES_MAX; range++)
        ranges.known[range] = cluster_descriptor(cluster, range)->range_id != 0;
    for (uint64_t id = 1; id <= cluster_config_of(cluster)->nodes; id++)
        if (cluster_store(cluster, id))
            range_store_status(cluster_store(cluster, id), match_known, &ranges);
    return ranges;
}

static bool all_converged(void *ctx) {
    struct cluster *cluster = ctx;
    const struct known_ranges ranges = known_ranges(cluster);
    for (uint64_t range = 1; range <= CLUSTER_RANGES_MAX; range++)
        if (ranges.known[range] && !range_converged(cluster, range)) return false;
    return true;
}

static bool same_content(struct cluster *cluster, uint64_t range_id) {
    uint64_t hash = 0;
    bool first = true;
    for (uint64_t id = 1; id <= cluster_config_of(cluster)->nodes; id++) {
        struct range_status status;
        if (!cluster_status(cluster, id, range_id, &status)) continue;
        uint64_t other = cluster_hash(cluster, id, range_id);
        if (!first && other != hash) return false;
        hash = other;
        first = false;
    }
    return true;
}

bool cluster_converge(struct cluster *cluster, uint64_t us) {
    if (!cluster_run_until(cluster, us, all_converged, cluster)) return false;
    const struct known_ranges ranges = known_ranges(cluster);
    for (uint64_t range = 1; range <= CLUSTER_RANGES_MAX; range++)
        if (ranges.known[range] && !same_content(cluster, range)) return false;
    return true;
}
