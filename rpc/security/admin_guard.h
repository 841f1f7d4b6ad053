/* What each request to Placement/Admin needs, and what the audit log says of it. Looking at the
 * cluster needs monitor or admin, a backup needs backup, and all else needs admin: each on the
 * whole cluster. All but looking is audited.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_SECURITY_ADMIN_GUARD_H
#define FLOTILLA_RPC_SECURITY_ADMIN_GUARD_H

#include "placement/admin.h"
#include "rpc/grpc/server/server.h"

/* A request's audit record, until its outcome is known. */
struct admin_record {
    const char *action; /* NULL: it is not audited */
    bool delegated;     /* as in base/access/audit.h */
    struct buf detail, key;
};

/* False: the call was refused and is gone. True: admin_guard_finish follows, before the answer. */
bool admin_guard_admit(const struct access_policy *policy, struct rpc_call *call,
                       const struct placement_admin_request *request,
                       struct admin_record *ret_record) MUST_CHECK;
void admin_guard_finish(const struct rpc_call *call, struct admin_record *record,
                        enum status outcome);

/* The same for Placement/Control. Holds need backup or admin, and a restore needs admin. What a job
 * repeats every few seconds is not audited: moving its hold, and hearing that nothing has changed.
 * It sets the request's tenant, which is borrowed from the call. */
bool admin_guard_admit_control(const struct access_policy *policy, struct rpc_call *call,
                               struct control_request *request,
                               struct admin_record *ret_record) MUST_CHECK;
void admin_guard_finish_control(const struct rpc_call *call, struct admin_record *record,
                                const struct control_reply *reply);

#endif
