/* Calls of each kind that a client may send twice. The functions run the world until they have an
 * answer. */
#ifndef FLOTILLA_TESTS_SIM_DUPLICATES_CALLS_H
#define FLOTILLA_TESTS_SIM_DUPLICATES_CALLS_H

#include "leases/leases.h"
#include "placement/once.h"
#include "tests/sim/world.h"

/* All keys of the calls lie in this span. */
#define CALLS_START SLICE_LITERAL("twice/")
#define CALLS_END SLICE_LITERAL("twice0")

struct sim_call {
    enum {
        CALL_ADMIN,
        CALL_CONTROL,
        CALL_MEMBER,
        CALL_WRITE,
        CALL_LEASE,
        CALL_LOCK,
        CALL_SPAN
    } kind;
    struct placement_request_id id; /* its `client` is also the request id of a write */
    struct placement_admin_request admin;
    struct control_request control;
    struct placement_member_request member;
    struct lease_request lease; /* LEASE; of LOCK only the id */
    struct txn_op op;           /* WRITE, LEASE; of LOCK only the key */
    uint64_t as_of;             /* SPAN: set by its first attempt */
};

/* Placement's leader, once there is one with a lease. */
struct sim_member *sim_calls_leader(struct sim *sim);
/* Gives the call a new id. */
void sim_call_begin(struct sim *sim, struct sim_call *call);
/* One attempt. A router's refusal is INVALID. If it `is_troubled`, an attempt at placement arrives
 * twice, and the leader may crash before it answers. */
enum status sim_call_send(struct sim *sim, struct sim_call *call, bool is_troubled);
/* Appends the keys of the span, with their versions. */
void sim_calls_read_keys(struct sim *sim, struct buf *out);

#endif
