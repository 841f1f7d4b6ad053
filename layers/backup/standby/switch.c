/* The primary's side of a planned switch: it stops taking writes, and says in its backup which one
 * was the last. Or it undoes that. Whoever finds the backup closed by a promotion closes the
 * cluster instead (REPLACE).
 *
 * PROVE waits for a new moment, and HEAR for a follower that has it, so that a stopped agent or
 * standby costs no outage. FEEDS asks for consent if the standby lacks the history that a feed
 * needs. DEMOTE's answer has a timestamp above every write, since the oracle tells the demotion
 * with all later ones. A backup passes that timestamp only when the locks below it are resolved,
 * which its agent sees to. */
#include "layers/backup/standby/steps.h"

/* A follower looks for a call every 50 polls at least, and may have to answer an old one first. */
#define UNANSWERED_POLLS_MAX 150U

/* The operator says that a forced promotion has replaced the cluster. */
static enum step begin_closing(struct backup_standby *standby) {
    const struct control_facts *facts = &standby->call.facts;
    if (standby->config.successor == facts->cluster_id)
        return refuse(standby, STATUS_MISMATCH,
                      "this cluster is the successor itself; give the old primary's --placement");
    standby->report.successor = standby->config.successor;
    standby->own.owner = facts->now_ts;
    standby->own.backup_id = CONTROL_UNNAMED_BACKUP;
    return REPLACE;
}

static enum step step_ask(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_ROLE})) return ASK;
    const bool cancels_by_force =
        standby->config.task == BACKUP_CANCEL_SWITCH && !standby->state.config.archive;
    if (call->facts.restore_id == CONTROL_RESTORE_AWAITED && cancels_by_force) return REOPEN;
    if (call->role.role == CLUSTER_STANDBY || call->facts.restoring)
        return refuse(standby, STATUS_MISMATCH,
                      "this cluster is not a primary; give the primary's --placement");
    standby->own = call->role;
    standby->report.is_demoted = call->role.role == CLUSTER_DEMOTED;
    if (!standby->report.is_demoted) standby->own.owner = call->facts.now_ts;
    if (standby->state.config.archive) return OPEN;
    if (standby->config.successor) return begin_closing(standby);
    standby->report.overrides = call->successor && call->role.backup_id != CONTROL_UNNAMED_BACKUP;
    return standby->report.is_demoted ? REINSTATE : OVER;
}

/* A switch that has ended in the backup keeps its owner, by which the next run knows that again.
 * Any other demotion gets a new one, so that a cancellation that is under way cannot reopen. */
static enum step begin_replacing(struct backup_standby *standby) {
    const struct backup_catalog *catalog = catalog_of(standby);
    struct backup_standby_report *report = &standby->report;
    const bool has_all = report->is_demoted && catalog->handover.last_ts &&
                         catalog->handover.switch_id == standby->own.owner;
    report->successor = catalog->handover.closed_by;
    report->last_ts = has_all ? catalog->handover.last_ts : 0;
    report->lacks_after_ts = has_all ? 0 : backup_catalog_newest_moment(catalog);
    standby->own.backup_id = catalog->backup_id;
    if (!has_all) standby->own.owner = standby->call.facts.now_ts;
    return REPLACE;
}

static enum step step_open(struct backup_standby *standby) {
    if (!backup_call_open(&standby->call)) return OPEN;
    const struct backup_catalog *catalog = catalog_of(standby);
    const bool is_demoted = standby->report.is_demoted;
    if (catalog->cluster_id != standby->call.facts.cluster_id)
        return refuse(standby, STATUS_MISMATCH,
                      "this location holds no backup of this cluster; check --from");
    if (catalog->handover.closed_by) return begin_replacing(standby);
    if (standby->config.task == BACKUP_STEP_DOWN) return OVER;
    if (standby->call.successor) {
        standby->report.successor = standby->call.successor;
        standby->report.is_closed_by_hand = true;
        return refuse(standby, STATUS_LOCKED, "no promotion has closed this backup");
    }
    if (is_demoted && catalog->backup_id != standby->own.backup_id)
        return refuse(standby, STATUS_MISMATCH,
                      "the switch has begun through another backup; check --from");
    standby->own.backup_id = catalog->backup_id;
    if (standby->config.task == BACKUP_SWITCH) return is_demoted ? DEMOTE : CALL;
    if (is_demoted) return MARK;
    standby->own.owner = catalog->handover.switch_id; /* it may have been cancelled by force */
    return catalog->handover.last_ts ? MARK : OVER;
}

static bool has_called(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    if (backup_call_begins(call))
        backup_archive_call_roll(standby->state.config.archive, &standby->roll_call,
                                 backup_call_answer, call);
    return backup_call_succeeded(call);
}

static enum step step_call(struct backup_standby *standby) {
    standby->roll_call.ts = standby->own.owner;
    return has_called(standby) ? PROVE : CALL;
}

/* It counts answers, not time, so that a slow target makes it more patient. */
static enum step step_hear(struct backup_standby *standby) {
    if (standby->polls > 0) standby->report.activity = BACKUP_AWAITS_STANDBY;
    if (!standby->roll_call.is_answered && !has_called(standby)) return HEAR;
    if (standby->roll_call.is_answered) return FEEDS;
    if (standby->polls++ < UNANSWERED_POLLS_MAX) return repeat(standby, standby->config.poll_us);
    return refuse(standby, STATUS_NOT_FOUND,
                  "no standby has reached the backup's newest moment. See `flotilla admin status` "
                  "at the standby, and switch when its follower runs and has caught up");
}

/* A feed that has expired, and whose history the primary has lost too, is beyond help already. */
static bool is_stranded(const struct backup_standby *standby, const struct history_hold *hold) {
    if (hold->kind != HISTORY_HOLD_FEED || history_hold_is_dropped_feed(hold) ||
        hold->ts < standby->call.facts.permitted_ts)
        return false;
    return hold->ts < standby->roll_call.kept_ts;
}

static void name_stranded_feeds(struct backup_standby *standby) {
    const struct slice prefix = SLICE_LITERAL("feed/"); /* of a hold's name */
    struct buf *names = &standby->stranded_feeds;
    struct decoder in = decoder_make(slice_from_buf(&standby->call.holds));
    struct history_hold hold;
    buf_clear(names);
    while (decoder_left(&in) > 0 && history_hold_decode(&in, &hold)) {
        if (!is_stranded(standby, &hold)) continue;
        const size_t skipped = slice_has_prefix(hold.name, prefix) ? prefix.len : 0;
        if (names->len > 0) buf_printf(names, ", ");
        buf_append(names, slice_make(hold.name.data + skipped, hold.name.len - skipped));
    }
    standby->report.stranded_feeds = names->len > 0 ? buf_text(names) : NULL;
}

static enum step step_feeds(struct backup_standby *standby) {
    if (!has_asked(standby, (struct control_request){.op = CONTROL_LIST})) return FEEDS;
    name_stranded_feeds(standby);
    const struct backup_standby_report *report = &standby->report;
    if (!report->stranded_feeds || standby->config.abandons_feeds) return DEMOTE;
    backup_restoring_fail(&standby->state, STATUS_COMPACTED,
                          "the standby lacks the history that these feeds still need: %.700s. Let "
                          "them catch up, or add --abandon-feeds, after which they must begin "
                          "again with --scan",
                          report->stranded_feeds);
    return FEEDS;
}

/* Until the backup has the timestamp of placement's last answer, or this switch has ended in it. */
static enum step step_await(struct backup_standby *standby) {
    standby->report.activity = BACKUP_AWAITS_MOMENT;
    if (!backup_call_open(&standby->call)) return standby->step;
    const struct backup_catalog *catalog = catalog_of(standby);
    if (catalog->handover.closed_by) return ASK;
    if (standby->step == AWAIT && catalog->handover.switch_id >= standby->own.owner) return MARK;
    if (backup_catalog_newest_moment(catalog) < standby->call.facts.now_ts)
        return repeat(standby, standby->config.poll_us);
    return standby->step == PROVE ? HEAR : MARK;
}

static enum step step_demote(struct backup_standby *standby) {
    standby->report.is_demoted = true;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_DEMOTE})) return DEMOTE;
    standby->roll_call = (struct backup_roll_call){.ts = standby->call.facts.now_ts};
    return ROUSE;
}

/* The agent may have begun to rest since the first call, and clients are waiting now. */
static enum step step_rouse(struct backup_standby *standby) {
    return has_called(standby) ? AWAIT : ROUSE;
}

static enum step step_mark(struct backup_standby *standby) {
    if (standby->call.stage == BACKUP_CALL_ANSWERED && standby->call.status == STATUS_LOCKED)
        return ASK; /* a promotion has come first */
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

/* Placement takes no proof from a request that repeats the backup of an unfinished switch. It does
 * from the next one, which has a new owner. */
static bool passed_for_closing_by_hand(const struct backup_standby *standby) {
    return !standby->report.last_ts && standby->own.backup_id != CONTROL_UNNAMED_BACKUP &&
           standby->call.role.backup_id == CONTROL_UNNAMED_BACKUP;
}

static enum step step_replace(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    const struct control_request demote = {
        .op = CONTROL_DEMOTE, .successor = standby->report.successor, .role = standby->own};
    if (!backup_call_ask(call, &demote)) return REPLACE;
    if (call->status == STATUS_MISMATCH) return ASK;
    standby->report.is_overridden = call->status == STATUS_EXISTS;
    if (!backup_call_succeeded(call)) return REPLACE;
    /* It may have been open since this run asked. */
    if (standby->report.last_ts && call->role.owner != standby->own.owner) return ASK;
    if (passed_for_closing_by_hand(standby)) return ASK;
    standby->report.is_demoted = true;
    if (standby->config.task == BACKUP_CANCEL_SWITCH)
        return refuse(standby, STATUS_LOCKED,
                      "too late: a standby has been promoted from this backup");
    if (standby->config.task == BACKUP_SWITCH && !standby->report.last_ts)
        return refuse(standby, STATUS_LOCKED, "a standby was promoted without the end of a switch");
    return OVER;
}

backup_standby_step_fn *const backup_switch_steps[OVER] = {[ASK] = step_ask,
                                                           [OPEN] = step_open,
                                                           [CALL] = step_call,
                                                           [PROVE] = step_await,
                                                           [HEAR] = step_hear,
                                                           [FEEDS] = step_feeds,
                                                           [DEMOTE] = step_demote,
                                                           [ROUSE] = step_rouse,
                                                           [AWAIT] = step_await,
                                                           [MARK] = step_mark,
                                                           [REINSTATE] = step_reinstate,
                                                           [REPLACE] = step_replace,
                                                           [REOPEN] = backup_first_copy_reopen};
