#include "placement/state/restoring.h"

#include "base/numbers.h"
#include "placement/state/configuration.h"
#include "placement/state/versions.h"

void placement_restore_close(struct placement_state *state,
                             const struct placement_control *control) {
    struct placement_history *history = &state->history;
    if (!placement_history_restoring(history)) history->restore_phase++;
    history->restore_id = control->request.restore_id;
    placement_history_permit(history, (struct placement_permit){.now_ts = control->now_ts});
    state->timestamp_bound = max_u64(state->timestamp_bound, control->request.above_ts);
}

static void raise_phase_to_open(struct placement_state *state, uint64_t now_ts) {
    struct placement_history *history = &state->history;
    history->restore_phase++;
    if (state->range_version >= PLACEMENT_SINCE_RESTORE_MOMENTS)
        history->restore_phase =
            max_u64(history->restore_phase, placement_history_open_phase_at(now_ts));
}

static void become_primary(struct role_record *role, uint64_t promoted_ts) {
    role->role = CLUSTER_PRIMARY;
    role->promoted_ts = promoted_ts;
    role_record_set_trouble(role, SLICE_EMPTY);
}

/* Imported rows have old versions, which a backup or feed of the empty cluster would miss. */
void placement_restore_open(struct placement_state *state, uint64_t now_ts) {
    struct placement_history *history = &state->history;
    placement_history_end_holds(history, state->range_version);
    history->origin_shift = 0;
    placement_history_permit(history,
                             (struct placement_permit){.now_ts = now_ts, .wanted_ts = now_ts});
    raise_phase_to_open(state, now_ts);
    if (history->role.role == CLUSTER_STANDBY) become_primary(&history->role, now_ts);
}

/* After a planned switch the history goes on, so the holds and the permitted point stay. */
static void finish(struct placement_state *state, const struct placement_control *control) {
    struct role_record *role = &state->history.role;
    const uint64_t stamp_ts = control->request.above_ts;
    if (role->role == CLUSTER_STANDBY && role->is_planned && stamp_ts > role->moment_ts) {
        raise_phase_to_open(state, control->now_ts);
        become_primary(role, stamp_ts);
    } else {
        placement_restore_open(state, control->now_ts);
    }
}

static enum status begin(struct placement_state *state, const struct placement_control *control,
                         struct buf *why) {
    const struct placement_history *history = &state->history;
    bool restoring = placement_history_restoring(history);
    if (history->role.role != CLUSTER_PRIMARY || history->role.promoted_ts) {
        buf_printf(why, "the cluster is not empty: it %s. Start a new cluster",
                   history->role.role == CLUSTER_DEMOTED ? "is a demoted primary"
                                                         : "is or was a standby");
        return STATUS_INVALID;
    }
    const bool is_awaited = restoring && history->restore_id == CONTROL_RESTORE_AWAITED &&
                            state->range_version >= PLACEMENT_SINCE_CLOSED_SITES;
    if (!is_awaited && restoring != (history->restore_id == control->request.restore_id)) {
        buf_printf(why, restoring ? "a restore of another backup or moment has begun in this "
                                    "cluster: run that one again, or start a new cluster"
                                  : "this restore has finished already");
        return STATUS_EXISTS;
    }
    placement_restore_close(state, control);
    return STATUS_OK;
}

static enum status end(struct placement_state *state, const struct placement_control *control,
                       struct placement_configuration *merged, struct buf *why) {
    struct placement_history *history = &state->history;
    bool restoring = placement_history_restoring(history);
    bool cancels = control->request.op == CONTROL_RESTORE_CANCEL;
    if (cancels && !restoring) return STATUS_OK;
    if (history->restore_id != control->request.restore_id) {
        buf_printf(why, "this restore has not begun in this cluster");
        return STATUS_MISMATCH;
    }
    if (cancels) {
        history->restore_id = 0;
        history->restore_phase++;
    } else if (restoring) {
        if (!control->request.more_parts) finish(state, control);
        placement_configuration_adopt(merged, state);
    }
    return STATUS_OK;
}

enum status placement_apply_restore(struct placement_state *state,
                                    const struct placement_control *control, struct buf *why) {
    /* BEGIN merges as well, to refuse before the long part what FINISH would refuse after it. */
    struct placement_configuration merged = {0};
    enum status status =
        placement_configuration_merge(&merged, state, control->request.backup, why);
    if (status == STATUS_OK)
        status = control->request.op == CONTROL_RESTORE_BEGIN ? begin(state, control, why)
                                                              : end(state, control, &merged, why);
    placement_configuration_done(&merged);
    return status;
}
