/* What `admin check`, `admin erase`, `admin unsafe-recover` and `placement --backup` share:
 * questions to placement and to single nodes, one after the other. Each blocks until it is answered
 * or has timed out. False, or NULL: `error` says why. */
#ifndef FLOTILLA_PROGRAM_MAINTENANCE_H
#define FLOTILLA_PROGRAM_MAINTENANCE_H

#include "base/json.h"
#include "rpc/node/node_maintenance.h"
#include "rpc/placement/placement_client.h"

struct maintenance_node {
    uint64_t node_id;
    struct rpc_client *client;
};

struct maintenance {
    struct rpc_loop *loop;
    struct placement_client *placement;
    struct buf error;
    enum status refusal; /* of the last maintenance_ask_placement or maintenance_ask_node */
    struct buf reply;    /* to the last question to a node, or for a control */
    /* As of the last maintenance_load_map. */
    uint64_t cluster_id;
    size_t node_count, range_count;
    struct maintenance_node *nodes; /* those that are not forgotten */
    struct router_range *ranges;    /* in the order of keys */
};

/* Of a zeroed struct, which is to be closed also after a failure. */
bool maintenance_open(struct maintenance *session, const char *placement) MUST_CHECK;
void maintenance_close(struct maintenance *session);
bool maintenance_load_map(struct maintenance *session) MUST_CHECK;
/* The caller deletes the answer. */
cJSON *maintenance_ask_placement(struct maintenance *session,
                                 const struct placement_admin_request *request);
/* After OK, `reply` has the encoded control_reply. */
enum status maintenance_control(struct maintenance *session,
                                const struct control_request *request) MUST_CHECK;
bool maintenance_ask_node(struct maintenance *session, uint64_t node_id,
                          const struct range_maintenance *request) MUST_CHECK;
/* Replaces `error`, and returns false. */
bool maintenance_fail(struct maintenance *session, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#endif
