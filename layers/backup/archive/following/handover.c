/* The manifests of a switch and of a promotion. The target gives each number to one manifest, so a
 * switch is either cancelled or promoted, although the two clusters never talk.
 *
 * These manifests have a tail (manifest.h), at which the agents of all releases before it stop. */
#include "base/memory.h"
#include "layers/backup/archive/following/following.h"
#include "layers/backup/archive/state.h"

static backup_step_fn decide;

static void store(struct backup_archive *archive, struct backup_handover handover) {
    struct backup_head head = archive->head;
    head.handover = handover;
    if (handover.closed_by) head.claim_id = ~head.claim_id; /* which fences the agent */
    backup_archive_amend(archive, &head, decide);
}

static void close_backup(struct backup_archive *archive, const struct backup_handover *step) {
    const struct backup_handover *now = &archive->head.handover;
    if (step->last_ts && !now->last_ts)
        backup_archive_fail(archive, STATUS_NOT_FOUND, BACKUP_NO_SWITCH_TEXT);
    else if (now->closed_by)
        backup_archive_succeed(archive);
    else if (step->last_ts && step->last_ts < now->last_ts)
        backup_archive_fail(archive, STATUS_NOT_FOUND,
                            "the primary has switched again meanwhile; run the command again");
    else
        store(archive, (struct backup_handover){now->switch_id, now->last_ts, step->closed_by});
}

static void decide(struct backup_archive *archive) {
    const struct backup_handover *step = archive->operation.state;
    const struct backup_handover *now = &archive->head.handover;
    const bool is_same_switch = !step->closed_by && now->switch_id == step->switch_id;
    if (is_same_switch && (step->last_ts ? now->last_ts > 0 : !now->last_ts && !now->closed_by))
        backup_archive_succeed(archive);
    else if (archive->damage.len > 0)
        backup_archive_fail(archive, STATUS_CORRUPTION, "%s", backup_archive_damage(archive));
    else if (now->closed_by && now->closed_by != step->closed_by)
        backup_archive_fail(archive, STATUS_LOCKED, "%s",
                            step->closed_by
                                ? BACKUP_OTHER_STANDBY_TEXT
                                : "too late: a standby has been promoted from this backup");
    else if (step->closed_by)
        close_backup(archive, step);
    else if (now->switch_id > step->switch_id || (is_same_switch && step->last_ts))
        backup_archive_fail(archive, STATUS_MISMATCH,
                            "this switch was cancelled; if the cluster is still demoted, finish "
                            "that with `flotilla standby switch --cancel`");
    else
        store(archive, *step);
}

void backup_archive_hand_over(struct backup_archive *archive, const struct backup_handover *step,
                              backup_done_cb *cb, void *ctx) {
    struct backup_handover *own = MEMORY_NEW(struct backup_handover);
    *own = *step;
    backup_archive_begin(archive, (struct backup_operation){cb, ctx, own});
    backup_archive_load(archive, decide);
}
