#include <inttypes.h>

#include "base/log.h"
#include "placement/state/command.h"
#include "rpc/placement/placement_client.h"
#include "server/startup.h"

struct join {
    struct rpc_loop *loop;
    struct member_identity *identity;
    struct buf *error;
    enum status status;
};

static void joined(void *ctx, const struct placement_join_reply *reply) {
    struct join *join = ctx;
    join->status = reply->status;
    if (reply->status == STATUS_OK) {
        join->identity->cluster_id = reply->cluster_id;
        join->identity->member_id = reply->member_id;
        log_info("placement_joined", "member=%" PRIu64 " cluster=%016" PRIx64, reply->member_id,
                 reply->cluster_id);
    } else {
        buf_append(join->error, reply->text);
    }
    rpc_loop_stop(join->loop);
}

enum status placement_join_cluster(struct rpc_loop *loop, const char *contacts,
                                   struct member_identity *identity, struct buf *error) {
    struct placement_client *client;
    struct join join = {loop, identity, error, STATUS_SHUTDOWN};
    const struct placement_client_config config = {.loop = loop, .addresses = contacts};
    enum status status = placement_client_new(&config, error, &client);
    if (status != STATUS_OK) return status;
    /* No address yet: rpc/placement/member_service.c announces it once the member listens. */
    const struct placement_join_request request = {.uuid = identity->uuid,
                                                   .command_version = PLACEMENT_COMMAND_VERSION};
    placement_client_join(client, &request, joined, &join);
    rpc_loop_run(loop);
    placement_client_free(client);
    return join.status;
}
