/* What a promotion does beyond following. Closing the backup is its step of no return: the primary
 * can no longer cancel its switch, and closes when it hears. So the promotion first catches up, and
 * meets a gap, damage or a newer version while all can still stay as it is.
 *
 * A drill leaves out that step, so the primary never hears of it. */
#include "layers/backup/standby/steps.h"

/* A client of the pair may be repeating a write at the standby. A drill stays closed for so many
 * seconds, in which that client asks for the role again. */
#define DRILL_CLOSED_BEATS 5U

#define REAL_PROMOTION_TEXT \
    "a real promotion of this cluster has come first; to finish that, leave out --drill"

static uint64_t promotion_id(const struct backup_standby *standby) {
    if (standby->config.is_drill) return CONTROL_RESTORE_DRILL;
    return standby->own.backup_id | UINT64_C(1) << 63;
}

/* NULL: there is none. A drill that has not opened has no writes of its own yet. */
static const char *obstacle(const struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (is_drilled(call) == standby->config.is_drill) return NULL;
    if (standby->config.is_drill)
        return is_promoted(call) || is_being_promoted(call) ? REAL_PROMOTION_TEXT : NULL;
    if (is_promoted(call))
        return "this cluster has left its pair for a drill, and may have test writes. To take "
               "over, promote another standby, or restore the backup into an empty cluster";
    if (!standby->state.config.archive) return NULL;
    return "a drill has begun at this cluster; to finish that, add --drill. If the primary is "
           "lost, --force instead of --from takes over at the drill's moment";
}

bool backup_promotion_check(struct backup_standby *standby) {
    const char *text = obstacle(standby);
    if (text) backup_restoring_fail(&standby->state, STATUS_MISMATCH, "%s", text);
    return !text;
}

static enum step begin_drill(struct backup_standby *standby) {
    if (catalog_of(standby)->handover.closed_by == standby->call.facts.cluster_id)
        return refuse(standby, STATUS_MISMATCH, REAL_PROMOTION_TEXT);
    standby->goal_ts = backup_catalog_newest_moment(catalog_of(standby));
    return CONFIGURE;
}

enum step backup_promotion_begin(struct backup_standby *standby) {
    const struct backup_catalog *catalog = catalog_of(standby);
    if (standby->call.role.role != CLUSTER_STANDBY || standby->call.facts.restoring) return CLOSE;
    if (standby->config.is_drill) return begin_drill(standby);
    standby->goal_ts = 0;
    if (catalog->handover.closed_by || !catches_up(standby)) return CLOSE_BACKUP;
    if (standby->config.needs_switch && !catalog->handover.last_ts)
        return refuse(standby, STATUS_NOT_FOUND, BACKUP_NO_SWITCH_TEXT);
    if (backup_consent_begin(standby)) return OBSERVE;
    standby->goal_ts = standby->config.needs_switch ? catalog->handover.last_ts
                                                    : backup_catalog_newest_moment(catalog);
    return CONFIGURE;
}

enum step backup_promotion_after_catching_up(struct backup_standby *standby) {
    if (!standby->config.is_drill) return CLOSE_BACKUP;
    standby->own.owner |= ROLE_OWNER_PROMOTES;
    forget_ownership(standby);
    return CLOSE;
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
           catalog_of(standby)->cluster_version >= BACKUP_SEAMLESS_CLUSTER_VERSION;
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
    if (standby->config.is_drill && !standby->has_warned_clients) {
        standby->has_warned_clients = true;
        return repeat(standby, (uint64_t)standby->config.beat_us * DRILL_CLOSED_BEATS);
    }
    const struct control_request finish = {
        .op = CONTROL_RESTORE_FINISH,
        .restore_id = promotion_id(standby),
        .above_ts = standby->report.continues_history ? standby->state.begun_ts : 0};
    return has_asked(standby, finish) ? OVER : FINISH;
}
