#include "rpc/grpc/server/call_bound.h"

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"

struct connection {
    struct idmap_node by_id;
    uint64_t ordinary, spare;
};

static struct connection *find(const struct rpc_call_bound *bound, uint64_t id) {
    struct idmap_node *node = idmap_get(&bound->connections, id);
    return node ? CONTAINER_OF(node, struct connection, by_id) : NULL;
}

bool rpc_call_bound_take(struct rpc_call_bound *bound, uint64_t connection_id) {
    struct connection *connection = find(bound, connection_id);
    if (!connection) {
        connection = MEMORY_NEW(struct connection);
        idmap_put(&bound->connections, &connection->by_id, connection_id);
    }
    if (bound->ordinary < bound->ordinary_max) {
        bound->ordinary++;
        connection->ordinary++;
        return true;
    }
    const uint64_t room = RPC_SPARE_CALLS - min_u64(bound->spare, RPC_SPARE_CALLS);
    if (connection->spare >= max_u64(room / 4, RPC_SPARE_CALLS_MIN)) return false;
    bound->spare++;
    connection->spare++;
    return true;
}

void rpc_call_bound_release(struct rpc_call_bound *bound, uint64_t connection_id) {
    struct connection *connection = find(bound, connection_id);
    if (!connection) return;
    if (connection->spare > 0) {
        bound->spare--;
        connection->spare--;
    } else {
        ASSERT_CMP(connection->ordinary, >, 0);
        bound->ordinary--;
        connection->ordinary--;
    }
    if (connection->ordinary + connection->spare > 0) return;
    idmap_remove(&bound->connections, connection_id);
    memory_free(connection);
}
