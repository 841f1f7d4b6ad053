/* What a promotion does beyond following. Closing the backup is its step of no return: the primary
 * can no longer cancel its switch, and closes when it hears. So the promotion first catches up, and
 * meets a gap, damage or a newer version while all can still stay as it is. */
#include "backup/standby/steps.h"
#include "base/control/features.h"

static uint64_t promotion_id(const struct backup_standby *standby) {
    return standby->own.backup_id | UINT64_C(1) << 63;
}

enum step backup_promotion_begin(struct backup_standby *standby) {
    const struct backup_catalog *catalog = catalog_of(standby);
    if (standby->call.role.role != CLUSTER_STANDBY || standby->call.facts.restoring) return CLOSE;
    standby->goal_ts = 0;
    if (catalog->handover.closed_by || !catches_up(standby)) return CLOSE_BACKUP;
    if (standby->config.needs_switch && !catalog->handover.last_ts)
        return refuse(standby, STATUS_NOT_FOUND, BACKUP_NO_SWITCH_TEXT);
    standby->goal_ts = standby->config.needs_switch ? catalog->handover.last_ts
                                                    : backup_catalog_newest_moment(catalog);
    return CONFIGURE;
}

enum step backup_promotion_after_last_increment(struct backup_standby *standby) {
    const uint64_t last_ts = catalog_of(standby)->handover.last_ts;
    if (standby->own.moment_ts < (catches_up(standby) ? standby->goal_ts : last_ts))
        return refuse(standby, STATUS_CORRUPTION,
                      "the backup ends before the primary's last write");
    if (catalog_of(standby)->handover.closed_by != standby->call.facts.cluster_id)
        return refuse(standby, STATUS_CORRUPTION,
                      "the manifest that has closed the backup is gone");
    standby->own.is_planned = last_ts > 0;
    return CLOSE;
}

enum step backup_promotion_close_backup(struct backup_standby *standby) {
    const struct backup_handover close = {
        .last_ts = standby->config.needs_switch ? standby->own.moment_ts : 0,
        .closed_by = standby->call.facts.cluster_id};
    if (!has_handed_over(standby, close)) return CLOSE_BACKUP;
    standby->report.has_closed_backup = true;
    standby->own.owner |= ROLE_OWNER_PROMOTES;
    forget_ownership(standby);
    return CONFIGURE;
}

/* An older primary has handed over no feeds, and its watches may be past its last write. So may
 * those of one that was reopened by force, unless the operator vouches for the switch. */
static bool is_seamless(struct backup_standby *standby) {
    return standby->own.is_planned && standby->config.needs_switch &&
           feature_is_on(FEATURE_SEAMLESS_SWITCHES, catalog_of(standby)->cluster_version) &&
           feature_is_on(FEATURE_SEAMLESS_SWITCHES, standby->call.facts.cluster_version);
}

enum step backup_promotion_close(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (call->role.role != CLUSTER_STANDBY)
        return refuse(
            standby, STATUS_MISMATCH,
            call->facts.restoring
                ? "the cluster has no whole copy yet; `flotilla standby follow` finishes it"
                : "the cluster is not a standby; check --placement");
    /* The oracle is above the moment already. It needs a margin for the timestamps that a lost
     * primary may have used since, but a demoted one has served nothing after its last write. */
    const bool needs_margin = !is_seamless(standby);
    const struct control_request promote = {.op = CONTROL_PROMOTE,
                                            .restore_id = promotion_id(standby),
                                            .above_ts = needs_margin ? standby->own.begun_ts : 0};
    if (!has_asked(standby, promote)) return CLOSE;
    standby->own = call->role;
    standby->state.begun_ts = call->facts.now_ts;
    standby->report.continues_history = is_seamless(standby);
    return call->role.begun_ts > call->role.moment_ts ? FENCE : SEAL;
}

enum step backup_promotion_finish(struct backup_standby *standby) {
    const struct control_request finish = {
        .op = CONTROL_RESTORE_FINISH,
        .restore_id = promotion_id(standby),
        .above_ts = standby->report.continues_history ? standby->state.begun_ts : 0};
    return has_asked(standby, finish) ? OVER : FINISH;
}
