/* Questions to the console's views, over gRPC: for `flotilla top` and `flotilla admin hot`. The
 * loop's thread. */
#ifndef FLOTILLA_CMD_TOP_ASKER_H
#define FLOTILLA_CMD_TOP_ASKER_H

#include "base/json.h"
#include "rpc/placement/console_service.h"

struct top_asker {
    struct rpc_loop *loop;
    struct rpc_client **members;
    uint32_t member_count, member; /* the second: who is asked */
    uint64_t timeout_us;

    /* The last call. */
    const struct rpc_client *asked; /* it ends the call before it is freed; others may be gone */
    bool answered;
    cJSON *answer;    /* for the caller to take; NULL: the call failed */
    struct buf error; /* why it failed; empty: it did not */
    enum rpc_code code;
};

/* `addresses`: of placement's members, comma-separated. */
void top_asker_init(struct top_asker *asker, struct rpc_loop *loop, const char *addresses,
                    uint64_t timeout_ms);
void top_asker_done(struct top_asker *asker);

/* The caller runs the loop until `answered`. */
void top_asker_send(struct top_asker *asker, const struct rpc_console_query *query);
void top_asker_try_next_member(struct top_asker *asker);

#endif
