#include "router/coordinator/batch/unbatched.h"

#include "router/metrics.h"
#include "txn/group/group.h"
#include "txn/locks/fence.h"
#include "txn/safeguards.h"

/* A guard on a key that the write changes is often on a hot one, where a batch would settle only
 * one of its members. Reserved rows are not hot, and the inserts among a hold's steps are puts
 * under such a guard. */
static bool guards_own_key(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        bool inserts = guard->kind == TXN_GUARD_ABSENT && txn_command_names_reserved(command);
        if (!inserts && !txn_key_is_reserved(guard->key) &&
            txn_group_guarded_op(command, guard) < command->op_count)
            return true;
    }
    return false;
}

static bool admits_attempt(const struct txn_command *command) {
    return command->op_count > 0 && txn_member_fit_of(command, false) == TXN_MEMBER_FITS &&
           !txn_command_passes_fences(command) &&
           !txn_ops_lacking_consent(command->ops, command->op_count);
}

enum router_unbatched_cause router_unbatched_cause_of(const struct txn_command *command) {
    if (txn_command_is_attempt(command))
        return admits_attempt(command) ? ROUTER_UNBATCHED_NO_CAUSE : ROUTER_UNBATCHED_TRANSACTION;
    switch (txn_member_fit_of(command, false)) {
    case TXN_MEMBER_TOO_MANY_STEPS:
        return ROUTER_UNBATCHED_STEPS;
    case TXN_MEMBER_TOO_MANY_BYTES:
        return ROUTER_UNBATCHED_BYTES;
    case TXN_MEMBER_UNFIT_GUARD:
        return ROUTER_UNBATCHED_GUARD;
    case TXN_MEMBER_UNFIT_OPERATION:
        return ROUTER_UNBATCHED_OPERATION;
    case TXN_MEMBER_FITS:
        break;
    }
    if (command->op_count == 0 || guards_own_key(command) || txn_guards_are_of_attempts(command))
        return ROUTER_UNBATCHED_GUARD;
    /* The safeguards would refuse its whole batch. */
    if (txn_ops_lacking_consent(command->ops, command->op_count)) return ROUTER_UNBATCHED_OPERATION;
    return ROUTER_UNBATCHED_NO_CAUSE;
}

void router_unbatched_count(enum router_unbatched_cause cause) {
    static struct metric *const counters[] = {
        [ROUTER_UNBATCHED_QUIET] = &metric_router_alone_quiet_total,
        [ROUTER_UNBATCHED_STEPS] = &metric_router_alone_steps_total,
        [ROUTER_UNBATCHED_BYTES] = &metric_router_alone_bytes_total,
        [ROUTER_UNBATCHED_GUARD] = &metric_router_alone_guard_total,
        [ROUTER_UNBATCHED_OPERATION] = &metric_router_alone_operation_total,
        [ROUTER_UNBATCHED_TRANSACTION] = &metric_router_alone_transaction_total,
        [ROUTER_UNBATCHED_PRIORITY] = &metric_router_alone_priority_total,
        [ROUTER_UNBATCHED_CONTENTION] = &metric_router_alone_contention_total,
        [ROUTER_UNBATCHED_SENT_BACK] = &metric_router_alone_sent_back_total,
        [ROUTER_UNBATCHED_TROUBLE] = &metric_router_alone_trouble_total};
    ASSERT_CMP(cause, !=, ROUTER_UNBATCHED_NO_CAUSE);
    metric_add(counters[cause], 1);
}
