/* Replicas that a comparison has singled out (range/compared.h).
 *
 *  S1  A replica is *suspect* if it cannot read its data, or if its hash alone differs from that of
 *      a majority. The only voter of a range is not: nobody could take its place.
 *  S2  A suspect is *barred*: it serves no client, sends no snapshot, lets the others stand for
 *      election first, and hands on a leadership that it has. It votes and takes entries.
 *  S3  Equal replicas may be copies of a damaged one, so a person has the last word. A replica that
 *      is handed the leadership of a damaged range is not barred in that term. Neither a node nor a
 *      scheduler hands it to a suspect. */
#include "range/core/core.h"

bool range_is_suspect(const struct range_replica *replica, uint64_t node_id) {
    const struct range_compared *compared = &replica->range_state.compared;
    if (node_id != compared->odd_node && node_id != compared->unreadable_node) return false;
    for (uint32_t i = 0; i < replica->descriptor.replica_count; i++) {
        const struct range_replica_ref *other = &replica->descriptor.replicas[i];
        if (other->node_id != node_id && range_replica_stays_voter(other)) return true;
    }
    return false;
}

bool range_replica_is_barred(const struct range_replica *replica) {
    if (!range_is_suspect(replica, replica->worker->store->config.node_id)) return false;
    return !replica->leads || replica->lead_term != replica->chosen_term;
}

void range_replica_note_choice(struct range_replica *replica, const struct raft_message *message) {
    if (message->kind == RAFT_MSG_TIMEOUT_NOW && replica->range_state.compared.damaged_ms != 0)
        replica->chosen_term = message->term + 1;
}
