/* A standby serves only snapshots, since nothing else sees one whole moment in all its ranges. A
 * router learns of that from a refusal, and reads in that way for a while. That is right on any
 * cluster, so it does not matter when the standby is promoted. */
#include "router/core/operations.h"

#define REMEMBERED_US 1000000U

static bool is_plain_read(const struct router_call *call) {
    return (call->op == ROUTER_GET || call->op == ROUTER_SCAN) && !call->claim &&
           call->read_mode != RANGE_READ_AT && call->at == 0;
}

void router_standby_adapt(struct router_call *call) {
    if (call->router->now_us >= call->router->standby_until_us || !is_plain_read(call)) return;
    call->read_mode = RANGE_READ_AT;
    call->at = RANGE_AT_NOW;
    call->follower = call->stale_seen = false;
    call->max_age_ms = 0;
}

static void start_over(struct router_call *call) {
    struct router_part *whole =
        call->op == ROUTER_GET ? router_get_start_over(call) : router_call_renew_part(call);
    router_standby_adapt(call);
    router_part_ready(whole);
}

bool router_standby_refused(struct router_part *part) {
    struct router_call *call = part->call;
    if (!is_plain_read(call)) return false;
    call->router->standby_until_us = call->router->now_us + REMEMBERED_US;
    start_over(call);
    return true;
}

/* Only once, or a get that outlasts the retention would be repeated until its deadline. */
bool router_standby_promoted(struct router_part *part) {
    struct router_call *call = part->call;
    if (call->op != ROUTER_GET || !call->has_chosen_at || call->has_started_over) return false;
    call->has_started_over = true;
    call->at = RANGE_AT_NOW;
    call->stale_seen = false;
    start_over(call);
    return true;
}
