/* The primary's side of a planned switch: it stops taking writes, and says in its backup which one
 * was the last. Or it undoes that, unless a standby has been promoted.
 *
 *   a switch       ASK OPEN PROVE DEMOTE AWAIT MARK
 *   its undoing    ASK OPEN MARK REINSTATE
 *
 * PROVE waits for a new moment, so that an agent that is down costs no outage. DEMOTE's answer has
 * a timestamp above every write, since the oracle tells the demotion with all later ones. A backup
 * passes that timestamp only when the locks below it are resolved, which its agent sees to. */
#include "backup/standby/steps.h"

static enum step step_ask(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_ROLE})) return ASK;
    if (call->role.role == CLUSTER_STANDBY || call->facts.restoring)
        return refuse(standby, STATUS_MISMATCH,
                      "this cluster is not a primary; give the primary's --placement");
    standby->own = call->role;
    standby->report.is_demoted = call->role.role == CLUSTER_DEMOTED;
    if (!standby->report.is_demoted) standby->own.owner = call->facts.now_ts;
    if (standby->state.config.archive) return OPEN;
    return standby->report.is_demoted ? REINSTATE : OVER;
}

static enum step step_open(struct backup_standby *standby) {
    if (!backup_call_open(&standby->call)) return OPEN;
    const struct backup_catalog *catalog = catalog_of(standby);
    const bool is_demoted = standby->report.is_demoted;
    if (catalog->cluster_id != standby->call.facts.cluster_id)
        return refuse(standby, STATUS_MISMATCH,
                      "this location holds no backup of this cluster; check --from");
    if (is_demoted && catalog->backup_id != standby->own.backup_id)
        return refuse(standby, STATUS_MISMATCH,
                      "the switch has begun through another backup; check --from");
    standby->own.backup_id = catalog->backup_id;
    if (standby->config.task == BACKUP_SWITCH) return is_demoted ? DEMOTE : PROVE;
    if (is_demoted) return MARK;
    standby->own.owner = catalog->handover.switch_id; /* it may have been cancelled by force */
    return catalog->handover.last_ts ? MARK : OVER;
}

/* Until the backup has the timestamp of placement's last answer, or this switch has ended in it. */
static enum step step_await(struct backup_standby *standby) {
    standby->report.activity = BACKUP_AWAITS_MOMENT;
    if (!backup_call_open(&standby->call)) return standby->step;
    const struct backup_catalog *catalog = catalog_of(standby);
    if (standby->step == AWAIT && catalog->handover.switch_id >= standby->own.owner) return MARK;
    if (catalog->handover.closed_by)
        return refuse(standby, STATUS_MISMATCH,
                      "a standby was promoted without the end of a switch, and may lack this "
                      "cluster's last writes");
    if (backup_catalog_newest_moment(catalog) < standby->call.facts.now_ts)
        return repeat(standby, standby->config.poll_us);
    return standby->step == PROVE ? DEMOTE : MARK;
}

static enum step step_demote(struct backup_standby *standby) {
    standby->report.is_demoted = true;
    return has_asked(standby, (struct control_request){.op = CONTROL_DEMOTE}) ? AWAIT : DEMOTE;
}

static enum step step_mark(struct backup_standby *standby) {
    const bool cancels = standby->config.task == BACKUP_CANCEL_SWITCH;
    const struct backup_handover mark = {standby->own.owner,
                                         cancels ? 0 : standby->call.facts.now_ts};
    if (!has_handed_over(standby, mark)) return MARK;
    if (!cancels) standby->report.last_ts = catalog_of(standby)->handover.last_ts;
    return cancels && standby->report.is_demoted ? REINSTATE : OVER;
}

static enum step step_reinstate(struct backup_standby *standby) {
    return has_asked(standby, (struct control_request){.op = CONTROL_REINSTATE}) ? OVER : REINSTATE;
}

backup_standby_step_fn *const backup_switch_steps[OVER] = {
    [ASK] = step_ask,     [OPEN] = step_open, [PROVE] = step_await,        [DEMOTE] = step_demote,
    [AWAIT] = step_await, [MARK] = step_mark, [REINSTATE] = step_reinstate};
