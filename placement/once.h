/* Requests that take effect at most once, and never after their final answer, however often and
 * however late they arrive (tests/sim/duplicates/README.md).
 *
 * Each function serves a request without an id too. The callback comes exactly once, as in admin.h.
 * An id adds two answers:
 *   BUSY             another attempt of the client is under way; ask again with the same id
 *   UNKNOWN_OUTCOME  this attempt changed nothing, and placement cannot tell of earlier ones */
#ifndef FLOTILLA_PLACEMENT_ONCE_H
#define FLOTILLA_PLACEMENT_ONCE_H

#include "placement/admin.h"
#include "placement/state/answers.h"

/* Whether a late duplicate could do harm. The id of any other request is ignored. */
static inline bool placement_admin_takes_id(enum placement_admin_what what) {
    switch (what) {
    case PLACEMENT_ADMIN_NODE_SET:
    case PLACEMENT_ADMIN_OPERATOR_ADD:
    case PLACEMENT_ADMIN_OPERATOR_CANCEL:
    case PLACEMENT_ADMIN_SCHEDULER_SET:
    case PLACEMENT_ADMIN_SETTING_SET:
    case PLACEMENT_ADMIN_RULE_SET:
    case PLACEMENT_ADMIN_RULE_WITHIN:
    case PLACEMENT_ADMIN_ISOLATE:
    case PLACEMENT_ADMIN_UNISOLATE:
    case PLACEMENT_ADMIN_KEEP_SPLIT:
    case PLACEMENT_ADMIN_NODE_WEIGHT:
    case PLACEMENT_ADMIN_ACCESS_CHANGE:
    case PLACEMENT_ADMIN_UPGRADE_FINALIZE:
        return true;
    default:
        return false;
    }
}

static inline bool placement_control_takes_id(const struct control_request *request) {
    switch (request->op) {
    case CONTROL_ACQUIRE:
        return !history_hold_is_of_scan(&request->hold);
    case CONTROL_FOLLOW:
        return request->backup.len > 0;
    case CONTROL_RELEASE:
    case CONTROL_DROP:
    case CONTROL_RESTORE_BEGIN:
    case CONTROL_RESTORE_FINISH:
    case CONTROL_RESTORE_CANCEL:
        return true;
    default:
        return false;
    }
}

/* The `since` of a new id, or 0 if the cluster's version takes no ids. NOT_LEADER. */
enum status placement_driver_begin_change(struct placement_driver *driver, uint64_t now_us,
                                          uint64_t *ret_since) MUST_CHECK;
bool placement_driver_has_answered(const struct placement_driver *driver,
                                   struct placement_request_id id);

/* A duplicate gets the first refusal, or OK with the present state of what was changed. */
void placement_driver_admin_once(struct placement_driver *driver, struct placement_request_id id,
                                 const struct placement_admin_request *request, uint64_t now_us,
                                 placement_admin_fn *done, void *ctx);
/* A duplicate of DROP gets the first status. Any other is UNAVAILABLE, because its sender needs a
 * reply that is true now, and so asks again under a new id. */
void placement_driver_control_once(struct placement_driver *driver, struct placement_request_id id,
                                   const struct control_request *request, uint64_t now_us,
                                   control_done_fn *done, void *ctx);

struct placement_member_request {
    uint64_t member_id;
    bool removes; /* false: that member is to lead */
    bool force;   /* of a removal */
};

/* Only the list of members shows the outcome, so a duplicate is UNKNOWN_OUTCOME. */
void placement_driver_member_once(struct placement_driver *driver, struct placement_request_id id,
                                  struct placement_member_request request, uint64_t now_us,
                                  placement_admin_fn *done, void *ctx);

#endif
