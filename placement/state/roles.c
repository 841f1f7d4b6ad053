#include "placement/state/roles.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "placement/state/configuration.h"
#include "placement/state/restoring.h"
#include "placement/state/versions.h"

static enum status refuse(enum status status, const char *text, struct buf *why) {
    buf_printf(why, "%s", text);
    return status;
}

/* ---- a standby ---- */

static bool is_first_copy(const struct placement_history *history,
                          const struct control_request *request) {
    return history->role.role == CLUSTER_PRIMARY && placement_history_restoring(history) &&
           history->restore_id == request->restore_id;
}

static enum status check_follower(const struct placement_history *history,
                                  const struct control_request *request, struct buf *why) {
    const struct role_record *own = &history->role;
    const struct role_record *asked = &request->role;
    if (own->role != CLUSTER_STANDBY || own->backup_id != asked->backup_id)
        return refuse(STATUS_MISMATCH, "the cluster is not a standby of this backup", why);
    /* Of two followers that have both taken the first copy, the earlier one to end stays. */
    if (placement_history_restoring(history) || asked->owner < own->owner ||
        (request->restore_id && asked->owner != own->owner))
        return refuse(STATUS_LOCKED, "another process has taken over this standby", why);
    return STATUS_OK;
}

/* No range has forgotten anything yet, so the permitted point may go back to the moment. */
static void open_as_standby(struct placement_state *state,
                            const struct placement_control *control) {
    const struct role_record *asked = &control->request.role;
    placement_restore_open(state, control->now_ts);
    state->history.permitted_ts = asked->moment_ts;
    state->history.role =
        (struct role_record){.role = CLUSTER_STANDBY, .backup_id = asked->backup_id};
}

static void advance(struct role_record *own, const struct role_record *asked) {
    if (asked->moment_ts >= own->moment_ts) {
        own->moment_ts = asked->moment_ts;
        own->manifest = asked->manifest;
        role_record_set_trouble(own, slice_from_text(asked->trouble));
    }
    own->owner = asked->owner;
    own->begun_ts = max_u64(own->begun_ts, max_u64(asked->begun_ts, asked->moment_ts));
    own->beats++;
}

static enum status follow(struct placement_state *state, const struct placement_control *control,
                          struct buf *why) {
    const struct control_request *request = &control->request;
    struct placement_configuration merged = {.follows = true};
    const bool is_first = is_first_copy(&state->history, request);
    enum status status = is_first ? STATUS_OK : check_follower(&state->history, request, why);
    if (status == STATUS_OK)
        status = placement_configuration_merge(&merged, state, request->backup, why);
    if (status == STATUS_OK) {
        if (is_first && !request->more_parts) open_as_standby(state, control);
        if (request->backup.len > 0) placement_configuration_adopt(&merged, state);
        if (state->history.role.role == CLUSTER_STANDBY)
            advance(&state->history.role, &request->role);
        state->timestamp_bound = max_u64(state->timestamp_bound, request->above_ts);
    }
    placement_configuration_done(&merged);
    return status;
}

static bool is_late_drill(const struct placement_history *history,
                          const struct control_request *request) {
    return request->restore_id == CONTROL_RESTORE_DRILL &&
           history->restore_id != CONTROL_RESTORE_DRILL &&
           history->role.owner & ROLE_OWNER_PROMOTES;
}

static enum status promote(struct placement_state *state, const struct placement_control *control,
                           struct buf *why) {
    if (state->history.role.role != CLUSTER_STANDBY)
        return refuse(STATUS_MISMATCH, "the cluster is not a standby", why);
    if (control->request.role.owner < state->history.role.owner ||
        is_late_drill(&state->history, &control->request))
        return refuse(STATUS_LOCKED, "another process has taken over this promotion", why);
    state->history.role.owner = control->request.role.owner;
    state->history.role.is_planned |= control->request.role.is_planned;
    placement_restore_close(state, control);
    return STATUS_OK;
}

/* ---- a primary ---- */

const struct history_hold *placement_role_backup_hold(const struct placement_history *history) {
    for (uint32_t i = history->hold_count; i-- > 0;)
        if (history->holds[i].kind == HISTORY_HOLD_CONTINUOUS_BACKUP) return &history->holds[i];
    return NULL;
}

void placement_role_note_backup(struct placement_state *state) {
    struct placement_history *history = &state->history;
    if (state->range_version >= PLACEMENT_SINCE_DRILLS && !history->role.backup_id &&
        placement_role_backup_hold(history))
        history->role.backup_id = CONTROL_UNNAMED_BACKUP;
}

void placement_role_upgrade(struct placement_state *state, uint32_t old_version) {
    if (state->history.successor && old_version < PLACEMENT_SINCE_DRILLS &&
        state->range_version >= PLACEMENT_SINCE_DRILLS)
        state->history.role.backup_id = CONTROL_UNNAMED_BACKUP;
    placement_role_note_backup(state);
}

/* A phase that is a timestamp gives every lease and hold its whole time again. */
static void change_role(struct placement_history *history, enum cluster_role role,
                        uint64_t now_ts) {
    history->role.role = role;
    history->restore_phase =
        max_u64(history->restore_phase + 2, placement_history_open_phase_at(now_ts));
    placement_history_permit(history, (struct placement_permit){.now_ts = now_ts});
}

/* The backup that the successor is known to have closed, or the unnamed one. `standby close` of
 * 0.5.0 repeats the role's id under a new owner, which proves nothing. Whoever has really seen that
 * backup closed asks again. */
static uint64_t proof_of_promotion(const struct placement_history *history,
                                   const struct role_record *asked, uint64_t successor) {
    const struct role_record *own = &history->role;
    if (successor == history->successor)
        return asked->backup_id == CONTROL_UNNAMED_BACKUP ? own->backup_id : asked->backup_id;
    const bool may_be_by_hand = asked->backup_id == own->backup_id && asked->owner != own->owner;
    return may_be_by_hand ? CONTROL_UNNAMED_BACKUP : asked->backup_id;
}

static enum status demote(struct placement_state *state, const struct placement_control *control,
                          struct buf *why) {
    struct placement_history *history = &state->history;
    const struct role_record *asked = &control->request.role;
    struct role_record *own = &history->role;
    const uint64_t successor =
        state->range_version >= PLACEMENT_SINCE_CLOSED_SITES ? control->request.successor : 0;
    if (placement_history_is_demoted_for(history, asked->owner, successor)) return STATUS_OK;
    if (placement_reopenings_has(&history->reopenings,
                                 (struct placement_promotion){asked->backup_id, successor})) {
        buf_printf(why,
                   "this cluster was reopened after the promotion of cluster %016" PRIx64
                   ", so that promotion does not close it again",
                   successor);
        return STATUS_EXISTS;
    }
    const bool may_demote = own->role == CLUSTER_DEMOTED
                                ? successor && asked->owner >= own->owner
                                : own->role == CLUSTER_PRIMARY &&
                                      !placement_history_restoring(history) &&
                                      asked->owner >= history->restore_phase;
    if (!may_demote)
        return refuse(STATUS_MISMATCH,
                      "the cluster's role has changed meanwhile; see `flotilla admin status`", why);
    own->backup_id = successor && state->range_version >= PLACEMENT_SINCE_DRILLS
                         ? proof_of_promotion(history, asked, successor)
                         : asked->backup_id;
    own->owner = asked->owner;
    history->successor = successor;
    change_role(history, CLUSTER_DEMOTED, control->now_ts);
    return STATUS_OK;
}

/* Only a closed backup proves a promotion. A successor that was named by hand may still be a
 * standby, whose real promotion must close this cluster. */
static void override_promotion(struct placement_history *history) {
    const struct placement_promotion promotion = {history->role.backup_id, history->successor};
    if (promotion.successor && promotion.backup_id != CONTROL_UNNAMED_BACKUP)
        placement_reopenings_add(&history->reopenings, promotion);
    history->role.backup_id = CONTROL_UNNAMED_BACKUP;
}

static enum status reinstate(struct placement_state *state, const struct placement_control *control,
                             struct buf *why) {
    struct placement_history *history = &state->history;
    const struct role_record *own = &history->role;
    if (own->role == CLUSTER_STANDBY || own->owner != control->request.role.owner)
        return refuse(STATUS_MISMATCH,
                      "another switch or a promotion has come first; see `flotilla admin status`",
                      why);
    if (own->role == CLUSTER_DEMOTED && state->range_version >= PLACEMENT_SINCE_DRILLS)
        override_promotion(history);
    history->successor = 0;
    if (own->role == CLUSTER_DEMOTED) change_role(history, CLUSTER_PRIMARY, control->now_ts);
    return STATUS_OK;
}

static enum status apply(struct placement_state *state, const struct placement_control *control,
                         struct buf *why) {
    if (control->request.op == CONTROL_FOLLOW) return follow(state, control, why);
    if (control->request.op == CONTROL_PROMOTE) return promote(state, control, why);
    if (control->request.op == CONTROL_DEMOTE) return demote(state, control, why);
    return reinstate(state, control, why);
}

/* Those of roles.h. */
static void assert_invariants(const struct placement_history *before,
                              const struct placement_history *after) {
    const struct role_record *old = &before->role;
    const struct role_record *own = &after->role;
    if (old->role == CLUSTER_STANDBY) {
        ASSERT(own->role == CLUSTER_STANDBY && own->owner >= old->owner);
        ASSERT(own->moment_ts >= old->moment_ts && own->begun_ts >= old->begun_ts);
        ASSERT(!placement_history_restoring(before) ||
               (own->moment_ts == old->moment_ts && own->begun_ts == old->begun_ts));
    }
    if (own->role != old->role || after->successor != before->successor)
        ASSERT_CMP(after->restore_phase, >, before->restore_phase);
    ASSERT(!after->successor || own->role == CLUSTER_DEMOTED);
    ASSERT(own->backup_id || !old->backup_id);
}

enum status placement_apply_role(struct placement_state *state,
                                 const struct placement_control *control, struct buf *why) {
    const struct placement_history before = state->history;
    const enum status status = apply(state, control, why);
    assert_invariants(&before, &state->history);
    return status;
}
