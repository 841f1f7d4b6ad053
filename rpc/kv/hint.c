#include "rpc/kv/hint.h"

/* The steps of a client's transaction stay with one router, which may be the only one that knows
 * their fields. Their sender must also hear of every attempt whose outcome is unknown. */
static bool is_step_of_transaction(const struct router_request *request) {
    if (request->op != ROUTER_WRITE) return request->claim != NULL;
    return request->claim_age != 0 || txn_command_is_attempt(request->command);
}

bool kv_hint_key(const struct router_request *request, struct slice *ret_key) {
    if (request->follower || request->read_mode == RANGE_READ_STALE) return false;
    if (request->hold_ends || is_step_of_transaction(request)) return false;
    if (request->op == ROUTER_WRITE)
        *ret_key = txn_command_anchor(request->command);
    else if (request->op == ROUTER_GET && request->key_count > 0)
        *ret_key = request->keys[0];
    else if (request->op == ROUTER_SCAN && !request->reverse)
        *ret_key = request->start;
    else
        return false;
    return true;
}
