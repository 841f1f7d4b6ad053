/* A standby whose primary was upgraded first. Its follower waits, and tells placement the cure. It
 * sends no heartbeat meanwhile, so a spare with a newer binary takes over. */
#include "layers/backup/standby/steps.h"

static bool is_behind(const struct backup_standby *standby) {
    return catalog_of(standby)->cluster_version > standby->call.facts.cluster_version;
}

bool backup_outdated_refuses(struct backup_standby *standby) {
    if (!is_behind(standby)) return false;
    backup_restoring_fail(&standby->state, STATUS_UNSUPPORTED,
                          "the primary has cluster version %u, and the standby has %u. Restart the "
                          "standby's servers with the new binary, and run `flotilla admin upgrade "
                          "finalize` there%s",
                          catalog_of(standby)->cluster_version, standby->call.facts.cluster_version,
                          promotes(standby) ? ". Then run this command again" : "");
    return true;
}

bool backup_outdated_waits(const struct backup_standby *standby) {
    return standby->config.task == BACKUP_FOLLOW &&
           standby->state.report.status == STATUS_UNSUPPORTED &&
           (standby->step == OPEN || standby->step == CONFIGURE || standby->step == PLAN);
}

/* It starts over after a pause, and so notices an upgrade and a promotion alike. It does not
 * speak as the owner, which would hide that another follower advances. */
enum step backup_outdated_step(struct backup_standby *standby) {
    struct backup_restoring *state = &standby->state;
    struct backup_call *call = &standby->call;
    const uint64_t until_us = standby->advanced_us + standby->config.beat_us;
    struct control_request request = {
        .op = CONTROL_ROLE, .follower = backup_pace_report(&standby->pace, state->now_us)};
    request.follower.stall = slice_from_buf(&state->error);
    if (!backup_call_ask(call, &request)) return OUTDATED;
    if (state->now_us >= until_us) return ASK;
    backup_restoring_wait(state, until_us, slice_from_buf(&state->error));
    return OUTDATED;
}
