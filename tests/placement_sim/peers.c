/* With how many others each node shares a range. */
#include <math.h>

#include "base/memory.h"
#include "tests/placement_sim/cluster.h"

struct cluster_peers cluster_count_peers(const struct cluster *cluster) {
    size_t nodes = cluster->view.node_count;
    bool *shares = memory_zalloc(nodes * nodes);
    struct cluster_peers peers = {.fewest = UINT32_MAX};
    uint32_t holders = 0;
    for (uint32_t i = 0; i < cluster->view.range_count; i++) {
        const struct plan_range *range = &cluster->ranges[i];
        for (uint32_t a = 0; a < range->replica_count; a++)
            for (uint32_t b = 0; b < range->replica_count; b++)
                shares[range->replicas[a].node * nodes + range->replicas[b].node] = true;
    }
    for (size_t node = 0; node < nodes; node++) {
        uint32_t count = 0;
        if (!shares[node * nodes + node]) continue;
        for (size_t other = 0; other < nodes; other++)
            count += other != node && shares[node * nodes + other];
        if (count < peers.fewest) peers.fewest = count;
        if (count > peers.most) peers.most = count;
        peers.mean += count;
        holders++;
    }
    peers.mean /= fmax(holders, 1);
    memory_free(shares);
    return peers;
}
