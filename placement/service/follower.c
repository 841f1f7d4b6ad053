/* The two sites' clocks may differ by any amount. Each report says what the primary's clock showed
 * between two ages ago, which bounds the difference from both sides. The estimate begins at 0, and
 * moves only as far as these bounds force it. */
#include "base/numbers.h"
#include "placement/service/service.h"

#define SILENCE_US 5000000U /* five heartbeats, in which a spare follower takes over */
#define UPLOAD_MS 1000      /* a manifest appears within about this long after its date */

static int64_t ms_of(uint64_t ts) {
    return (int64_t)(ts >> PLACEMENT_TIMESTAMP_COUNTER_BITS);
}

static void compare_clocks(struct placement_driver *driver, const struct follower_report *report) {
    if (report->primary_ts == 0 || report->age_ms_min >= PLACEMENT_WALL_MS_MAX) return;
    struct placement_follower *follower = &driver->follower;
    const int64_t apparent_ms = (int64_t)clock_wall_ms(driver->clock) - ms_of(report->primary_ts);
    const int64_t most_ms = apparent_ms - (int64_t)report->age_ms_min;
    if (follower->ahead_ms > most_ms) follower->ahead_ms = most_ms;
    if (report->age_ms_max >= PLACEMENT_WALL_MS_MAX) return;
    const int64_t least_ms = apparent_ms - (int64_t)report->age_ms_max;
    if (report->primary_ts == follower->compared_ts) return;
    /* One manifest that was slow to appear looks like a clock that is behind, so it takes two. */
    const int64_t sure_ms = least_ms < follower->least_ms ? least_ms : follower->least_ms;
    if (follower->compared_ts && follower->ahead_ms < sure_ms - UPLOAD_MS)
        follower->ahead_ms = sure_ms;
    follower->compared_ts = report->primary_ts;
    follower->least_ms = least_ms;
}

/* A follower that cannot take over, as without its target, is heard while the owner is silent. */
void placement_driver_hear_follower(struct placement_driver *driver,
                                    const struct control_request *request) {
    struct placement_follower *follower = &driver->follower;
    const struct role_record *role = &driver->state.history.role;
    const bool is_owner = request->role.owner >= role->owner;
    const bool has_owner =
        follower->owner_heard_us && driver->now_us - follower->owner_heard_us < SILENCE_US;
    const bool advances = request->op == CONTROL_FOLLOW && is_owner;
    const bool reports = request->follower.is_given && (is_owner || !has_owner);
    if (!advances && !reports) return;
    follower->heard_us = driver->now_us;
    if (is_owner) follower->owner_heard_us = driver->now_us;
    struct role_record cut;
    role_record_set_trouble(&cut, request->follower.stall);
    memcpy(follower->stall, cut.trouble, sizeof follower->stall);
    compare_clocks(driver, &request->follower);
}

void placement_driver_describe_standby(struct placement_driver *driver,
                                       struct placement_status *status) {
    struct placement_follower *follower = &driver->follower;
    const struct placement_history *history = &driver->state.history;
    const int64_t lag_ms =
        (int64_t)clock_wall_ms(driver->clock) - follower->ahead_ms - ms_of(history->role.moment_ts);
    status->standby_lag_ms = lag_ms > 0 ? (uint64_t)lag_ms : 0;
    if (!driver->serving_term || history->role.role != CLUSTER_STANDBY) return;
    const bool is_silent = driver->now_us - follower->heard_us >= SILENCE_US;
    status->standby_stall =
        slice_from_text(is_silent ? "no follower has been heard lately" : follower->stall);
}
