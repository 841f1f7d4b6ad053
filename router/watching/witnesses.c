#include "router/watching/witnesses.h"

#include "base/assert.h"

void router_witnesses_hear(struct witnessed_place *places, uint32_t node, uint32_t first,
                           const struct range_close_reply *reply) {
    ASSERT_CMP(node, <, ROUTER_WITNESS_NODES_MAX);
    ASSERT_CMP(first + reply->count, <=, reply->standing_count);
    for (uint32_t i = 0; i < reply->standing_count; i++)
        if (reply->standings[i].term > 0) places[i].seen[node] = reply->standings[i];
    for (uint32_t i = 0; i < reply->count; i++)
        if (reply->results[i].claims) places[first + i].claim = reply->standings[first + i];
}

/* Replicas with one version of the configuration agree on its voters. */
bool router_witnesses_settle(struct witnessed_place *place) {
    uint32_t witnesses = 0;
    for (uint32_t node = 0; node < ROUTER_WITNESS_NODES_MAX; node++) {
        const struct range_close_standing *seen = &place->seen[node];
        if (seen->term == 0 || seen->conf_version != place->claim.conf_version) continue;
        witnesses += seen->term <= place->claim.term;
    }
    if (witnesses <= place->claim.voters / 2) return false;
    place->claim = (struct range_close_standing){0};
    return true;
}
