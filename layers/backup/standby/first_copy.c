/* Makes a new cluster a standby, in two restores. The first only closes it (SHUT), since a whole
 * copy may be hours away, and a client could mistake it for its primary until then. */
#include "layers/backup/standby/steps.h"

#define REFUSED_COPIES_MAX 3U /* another follower closes, begins, and finishes */

bool backup_first_copy_must_shut(const struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    return !promotes(standby) && !standby->is_shut && call->role.role == CLUSTER_PRIMARY &&
           call->role.promoted_ts == 0 &&
           (call->facts.restore_id == 0 || call->facts.restore_id == CONTROL_RESTORE_AWAITED);
}

/* An empty primary was taken for the standby, and has been closed. */
enum step backup_first_copy_reopen(struct backup_standby *standby) {
    const struct control_request cancel = {.op = CONTROL_RESTORE_CANCEL,
                                           .restore_id = CONTROL_RESTORE_AWAITED};
    if (standby->call.facts.restore_id == CONTROL_RESTORE_AWAITED && !has_asked(standby, cancel))
        return REOPEN;
    standby->report.has_reopened = true;
    if (is_at_primary(standby)) return OVER;
    return refuse(standby, STATUS_EXISTS,
                  "this is the cluster's own backup; give the standby's --placement");
}

enum step backup_first_copy_begin(struct backup_standby *standby) {
    const struct control_facts *facts = &standby->call.facts;
    if (catalog_of(standby)->cluster_id == facts->cluster_id) return REOPEN;
    if (backup_catalog_newest_moment(catalog_of(standby)) > 0 ||
        backup_archive_damage(standby->state.config.archive))
        return facts->restoring && facts->restore_id != CONTROL_RESTORE_AWAITED ? COPY : RESERVE;
    standby->report.activity = BACKUP_AWAITS_COPY;
    return repeat(standby, standby->config.beat_us);
}

static bool has_restored(struct backup_standby *standby, struct backup_restore_report *ret_report) {
    struct backup_restoring *state = &standby->state;
    struct backup_restore_config config = standby->config.restore;
    config.only_closes = standby->step == SHUT;
    if (!standby->copy) standby->copy = backup_restore_new(&config);
    const uint64_t due_us = backup_restore_tick(standby->copy, state->now_us);
    *ret_report = backup_restore_report(standby->copy);
    const char *trouble = ret_report->trouble;
    backup_restoring_wait(state, due_us, slice_from_text(trouble ? trouble : ""));
    if (ret_report->over) state->report.denied = ret_report->denied;
    return ret_report->over;
}

enum step backup_first_copy_step(struct backup_standby *standby) {
    const bool copies = standby->step == COPY;
    struct backup_restore_report closing;
    struct backup_restore_report *copy = copies ? &standby->report.copy : &closing;
    if (copies) standby->report.activity = BACKUP_COPYING;
    if (!has_restored(standby, copy)) return standby->step;
    /* Another follower may have begun, or even finished, since this one asked. So may an
     * upgrade of the primary. */
    const bool asks_again =
        (copy->status == STATUS_EXISTS || copy->status == STATUS_INVALID ||
         copy->status == STATUS_MISMATCH || copy->status == STATUS_UNSUPPORTED) &&
        standby->refused_copies++ < REFUSED_COPIES_MAX;
    if (copy->status != STATUS_OK && !asks_again) return refuse(standby, copy->status, copy->error);
    backup_restore_free(standby->copy); /* with its scratch file */
    standby->copy = NULL;
    copy->checked = NULL;
    standby->is_shut |= !asks_again;
    if (asks_again || !copies) return ASK;
    standby->restore_id = copy->restore_id;
    standby->own.backup_id = catalog_of(standby)->backup_id;
    standby->own.moment_ts = copy->at_ts;
    return CONFIGURE;
}
