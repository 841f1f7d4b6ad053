#include "range/drain.h"

#include "base/memory.h"
#include "range/stats/internal.h"

_Static_assert(RANGE_REPLICAS_MAX <= 16, "one bit each in range_status.lagging");

/* ---- of one range, at its worker ---- */

/* Whether a follower whose log ends at `index` needs a snapshot, or is far behind. */
static bool is_short(const struct range_replica *replica, uint64_t index) {
    uint64_t commit = raft_commit_index(replica->raft), first = replica->host.log.first_index;
    if (index >= commit) return false;
    if (index + 1 < first || commit - index > RANGE_LAG_ENTRIES_MAX) return true;
    if (replica->log_bytes <= RANGE_LAG_BYTES_MAX) return false;
    uint64_t held = raft_last_id(replica->raft).index + 1 - first;
    return replica->log_bytes / held * (commit - index) > RANGE_LAG_BYTES_MAX;
}

/* A new leader knows nothing of a follower, and assumes the best until it hears otherwise. Entries
 * that are on their way need no snapshot, although the log may have dropped them. */
static bool lags(const struct range_replica *replica, const struct raft_progress_view *progress) {
    if (progress->state == RAFT_SNAPSHOT) return true;
    uint64_t index = progress->match;
    if (index == 0 || index + 1 < replica->host.log.first_index) index = progress->next - 1;
    return is_short(replica, index);
}

void range_lag_describe(const struct range_replica *replica, struct range_status *status) {
    if (!replica->leads) return;
    /* Any backlog counts: those of many ranges add up, and the log may be cut at any moment. */
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++)
        if (raft_has_backlog(replica->raft, replica->descriptor.replicas[i].replica_id))
            status->unconfirmed |= (uint16_t)(1U << i);
    if (!is_short(replica, raft_min_match(replica->raft))) return;
    struct raft_view view;
    raft_view(replica->raft, &view);
    for (uint32_t i = 0; i < view.progress_count; i++) {
        const struct raft_progress_view *progress = &view.progress[i];
        const struct range_replica_ref *ref =
            range_descriptor_replica(&replica->descriptor, progress->id);
        if (!ref || progress->id == replica->replica_id) continue;
        uint16_t bit = (uint16_t)(1U << (ref - replica->descriptor.replicas));
        if (lags(replica, progress)) status->lagging |= bit;
        if (is_short(replica, progress->match)) status->unconfirmed |= bit;
    }
    status->unconfirmed |= status->lagging;
}

/* ---- of all ranges ---- */

struct tally {
    struct range_lag lag;
    bool silent;
};

struct census {
    struct range_store *store;
    struct tally *nodes;
    uint32_t count, cap;
};

/* Valid until the next call. */
static struct tally *tally_of(struct census *census, uint64_t node_id) {
    for (uint32_t i = 0; i < census->count; i++)
        if (census->nodes[i].lag.node_id == node_id) return &census->nodes[i];
    MEMORY_RESERVE(census->nodes, census->cap, census->count + 1);
    census->nodes[census->count] =
        (struct tally){.lag.node_id = node_id,
                       .silent = range_store_hears(census->store, node_id) == RANGE_HEARS_NOT};
    return &census->nodes[census->count++];
}

static void count_range(void *ctx, const struct range_status *status) {
    const struct range_descriptor *descriptor = status->descriptor;
    uint32_t voters = 0, sound = 0;
    uint64_t sound_nodes[RANGE_REPLICAS_MAX];
    for (uint32_t i = 0; status->leads && i < descriptor->replica_count; i++) {
        if (!range_replica_stays_voter(&descriptor->replicas[i])) continue;
        struct tally *node = tally_of(ctx, descriptor->replicas[i].node_id);
        voters++;
        node->lag.lagging += status->lagging >> i & 1U;
        if (node->silent || (status->unconfirmed >> i & 1U))
            node->lag.unconfirmed++;
        else
            sound_nodes[sound++] = node->lag.node_id;
    }
    if (sound == voters || sound > voters / 2 + 1) return;
    for (uint32_t i = 0; i < sound; i++)
        tally_of(ctx, sound_nodes[i])->lag.needed++;
}

struct range_lags range_store_lags(struct range_store *store) {
    struct census census = {.store = store};
    range_store_status(store, count_range, &census);
    struct range_lags lags = {.items = memory_zalloc((census.count + 1) * sizeof(*lags.items))};
    for (uint32_t i = 0; i < census.count; i++) {
        const struct range_lag *lag = &census.nodes[i].lag;
        if (lag->unconfirmed > 0 || lag->needed > 0) lags.items[lags.count++] = *lag;
    }
    memory_free(census.nodes);
    return lags;
}

void range_lags_done(struct range_lags *lags) {
    memory_free(lags->items);
    *lags = (struct range_lags){0};
}
