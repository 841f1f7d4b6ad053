/* The beats that this node sends: one per heartbeat interval and peer, however many ranges and
 * workers it has, beside the messages that go there anyhow. tests/models/beats.pml checks the
 * rules.
 *
 *  B1  A beat leaves only if every worker has been active since the last one (range/node/beats.c).
 *  B2  A node beats to the nodes that the descriptors of its replicas list.
 *  B3  It answers the beats of other nodes, too. Their descriptors may be newer or older, and a
 *      leader would leave a new learner behind whose node is silent.
 *  B4  Such an answer is an *echo*, which is not answered. So former peers fall silent. */
#include "range/peers/internal.h"

static void list_targets(struct range_worker *worker, struct range_beat_targets *ret_targets) {
    const struct idmap *peers = &worker->outbox->peers;
    ret_targets->count = 0;
    for (struct idmap_node *node = NULL; (node = idmap_next(peers, node)) != NULL;) {
        const struct range_peer *peer = CONTAINER_OF(node, struct range_peer, by_node);
        if (peer->shared || peer->answer_ticks > 0)
            range_beat_targets_add(ret_targets, (struct range_beat_target){node->id, peer->shared});
    }
}

static void send_beats(struct range_worker *worker, const struct range_beat_targets *targets) {
    uint64_t seed = worker->store->config.seed;
    const struct range_beat beat = {.incarnation = seed ? seed : 1};
    for (uint32_t i = 0; i < targets->count; i++) {
        const struct range_beat_target *target = &targets->items[i];
        range_outbox_add_beat(worker, target->node_id, &beat, !target->shares);
    }
}

static bool is_due(const struct range_worker *worker, uint64_t elapsed_ticks) {
    const struct range_store_config *config = &worker->store->config;
    return config->quiesce_ticks > 0 && elapsed_ticks >= config->heartbeat_ticks;
}

static void join_beat(struct range_worker *worker) {
    struct range_beat_targets *targets = &worker->liveness->targets;
    list_targets(worker, targets);
    if (range_beats_join(worker, targets)) send_beats(worker, targets);
}

void range_beating_tick(struct range_worker *worker) {
    if (!is_due(worker, ++worker->liveness->beat_elapsed)) return;
    worker->liveness->beat_elapsed = 0;
    join_beat(worker);
    range_liveness_publish(worker);
}

void range_beating_if_overdue(struct range_worker *worker, uint64_t ticks) {
    if (is_due(worker, worker->liveness->beat_elapsed + ticks)) join_beat(worker);
}
