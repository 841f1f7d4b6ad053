/* Which step may follow which. The usual ways through the tables:
 *
 *   a new cluster    ASK SHUT OPEN RESERVE COPY, and then increments
 *   a restart        ASK OPEN SPARE ASK OPEN, and then increments; likewise when it is overtaken
 *   an increment     CONFIGURE PLAN BEGIN APPLY PUBLISH ANSWER BOOKMARK, or with nothing new, WAIT
 *   a newer primary  ASK OPEN OUTDATED, again and again
 *   a promotion      ASK OPEN, increments, CLOSE_BACKUP, increments, CLOSE SEAL FINISH
 *   its start        ASK OPEN OBSERVE, unless the primary has switched or the operator consents
 *   a drill          ASK OPEN, increments, CLOSE SEAL FINISH
 *   a forced one     ASK CLOSE, after half an increment FENCE UNDO, and then SEAL FINISH
 *
 *   a switch         ASK OPEN CALL PROVE HEAR FEEDS DEMOTE ROUSE AWAIT MARK
 *   its undoing      ASK OPEN MARK REINSTATE
 *   a closed backup  ASK OPEN REPLACE
 *   closing by hand  ASK REPLACE
 *
 * Invariants, whose reasons tests/models/sites.pml shows:
 * 1. A switch demotes an open cluster only when a follower has answered its roll call.
 * 2. Only a cancellation reinstates, and only the proof of a promotion, or the operator's word,
 *    replaces.
 * 3. A promotion closes the backup only when the standby has reached its goal, or it is closed.
 * 4. A promotion with a backup opens the cluster only when it has closed that backup.
 * 5. A drill is the exception: it never closes the backup. */
#include "layers/backup/standby/steps.h"

#include "base/assert.h"

#define TO(step) (UINT64_C(1) << (step))

struct row {
    enum stage stage;
    uint64_t successors;
};

static const struct row at_primary[OVER] = {
    [ASK] = {STARTING, TO(OPEN) | TO(REINSTATE) | TO(REPLACE) | TO(REOPEN) | TO(OVER)},
    [REOPEN] = {STARTING, TO(OVER)},
    [OPEN] = {STARTING, TO(CALL) | TO(DEMOTE) | TO(MARK) | TO(REPLACE) | TO(OVER)},
    [CALL] = {STARTING, TO(PROVE)},
    [PROVE] = {STARTING, TO(HEAR) | TO(ASK)},
    [HEAR] = {STARTING, TO(FEEDS)},
    [FEEDS] = {STARTING, TO(DEMOTE)},
    [DEMOTE] = {STARTING, TO(ROUSE)},
    [ROUSE] = {STARTING, TO(AWAIT)},
    [AWAIT] = {STARTING, TO(MARK) | TO(ASK)},
    [MARK] = {STARTING, TO(REINSTATE) | TO(ASK) | TO(OVER)},
    [REINSTATE] = {STARTING, TO(OVER)},
    [REPLACE] = {STARTING, TO(ASK) | TO(OVER)},
};

static const struct row at_standby[OVER] = {
    [ASK] = {STARTING, TO(SHUT) | TO(OPEN) | TO(CLOSE) | TO(OVER)},
    [SHUT] = {STARTING, TO(ASK)},
    [OPEN] = {STARTING, TO(RESERVE) | TO(COPY) | TO(SPARE) | TO(CONFIGURE) | TO(CLOSE_BACKUP) |
                            TO(OBSERVE) | TO(CLOSE) | TO(REOPEN) | TO(OVER)},
    [REOPEN] = {STARTING, 0},
    [RESERVE] = {STARTING, TO(COPY)},
    [COPY] = {STARTING, TO(ASK) | TO(CONFIGURE)},
    [SPARE] = {STARTING, TO(ASK) | TO(OVER)},
    [OUTDATED] = {STARTING, TO(ASK)},
    [OBSERVE] = {STARTING, TO(ASK)},
    [CLOSE_BACKUP] = {TAKING_OVER, TO(CONFIGURE)},
    [CONFIGURE] = {TAKING_OVER, TO(PLAN) | TO(WAIT)},
    [PLAN] = {FOLLOWING, TO(BEGIN) | TO(PUBLISH) | TO(WAIT) | TO(CLOSE_BACKUP) | TO(CLOSE)},
    [BEGIN] = {FOLLOWING, TO(APPLY)},
    [APPLY] = {FOLLOWING, TO(PUBLISH) | TO(BEGIN)},
    [PUBLISH] = {FOLLOWING, TO(ANSWER) | TO(CONFIGURE)},
    [ANSWER] = {FOLLOWING, TO(BOOKMARK) | TO(CONFIGURE)},
    [BOOKMARK] = {FOLLOWING, TO(CONFIGURE)},
    [WAIT] = {FOLLOWING, TO(PUBLISH) | TO(PLAN)},
    [STOP] = {STOPPING, TO(OVER)},
    [CLOSE] = {OPENING, TO(FENCE) | TO(SEAL)},
    [FENCE] = {OPENING, TO(UNDO) | TO(CLOSE)},
    [UNDO] = {OPENING, TO(SEAL) | TO(CLOSE)},
    [SEAL] = {OPENING, TO(FINISH) | TO(CLOSE)},
    [FINISH] = {OPENING, TO(OVER)},
};

static const uint64_t after_failure[] = {
    [STARTING] = TO(OVER) | TO(OUTDATED),
    [TAKING_OVER] = TO(OVER) | TO(STOP) | TO(ASK) | TO(OUTDATED),
    [FOLLOWING] = TO(OVER) | TO(STOP) | TO(ASK) | TO(PLAN) | TO(OUTDATED),
    [STOPPING] = TO(OVER),
    [OPENING] = TO(OVER),
};

static const struct row *row_of(const struct backup_standby *standby) {
    ASSERT(standby->step != OVER);
    return &(is_at_primary(standby) ? at_primary : at_standby)[standby->step];
}

enum stage backup_standby_stage(const struct backup_standby *standby) {
    return row_of(standby)->stage;
}

static bool may_enter(const struct backup_standby *standby, enum step next) {
    if (next == DEMOTE) return standby->report.is_demoted || standby->roll_call.is_answered;
    if (next == REINSTATE) return standby->config.task == BACKUP_CANCEL_SWITCH;
    if (next == REPLACE)
        return standby->config.successor || catalog_of(standby)->handover.closed_by != 0;
    if (next == CLOSE_BACKUP)
        return promotes(standby) && !standby->config.is_drill &&
               standby->own.moment_ts >= standby->goal_ts;
    if (next == CLOSE && standby->step == PLAN && !standby->config.is_drill)
        return catalog_of(standby)->handover.closed_by == standby->call.facts.cluster_id;
    return true;
}

void backup_standby_enter(struct backup_standby *standby, enum step next, bool has_failed) {
    const struct row *row = row_of(standby);
    if (!((has_failed ? after_failure[row->stage] : row->successors) & TO(next)))
        assert_fail_u64(__FILE__, __LINE__, "the transition is allowed", standby->step, next);
    ASSERT(may_enter(standby, next));
    standby->step = next;
}
