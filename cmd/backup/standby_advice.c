#include "cmd/backup/standby_advice.h"

#include <inttypes.h>

#include "cmd/moment.h"

#define LIVE_PRIMARY_ADVICE                                                                     \
    "To open this cluster for tests, add --drill. To move without a loss, begin with `standby " \
    "switch` at the primary. To close the primary and lose its last writes, add --replace-primary"

static void tell_what_is_lost(const struct backup_standby_report *report, struct buf *out) {
    if (report->is_closed_by_hand)
        buf_printf(out, "%s", STANDBY_LOST_WRITES_ADVICE);
    else if (report->last_ts)
        buf_printf(out, "The backup has every write. The old primary may be emptied as soon as the "
                        "new one serves clients, unless the new one was promoted with --force.");
    else
        buf_printf(out,
                   "The new primary lacks the writes after %s. Before you empty the old primary, "
                   "list them with `flotilla standby lost-writes --after %" PRIu64 "`. If the new "
                   "one was promoted with --force, give the version that its promotion printed.",
                   moment_format(report->lacks_after_ts).text, report->lacks_after_ts);
}

void standby_advise_replaced(const struct backup_standby_report *report, struct buf *out) {
    buf_printf(out,
               "This is the old primary, and it refuses clients. The new primary is cluster "
               "%016" PRIx64 ". ",
               report->successor);
    tell_what_is_lost(report, out);
    buf_printf(out,
               " If the new primary is not open yet, run `standby promote` there. Only if it "
               "will never open, or its promotion was a mistake and clients are kept away "
               "from it, go back to the old one: stop its backup, run `flotilla standby switch "
               "--cancel --force`, back it up to a new location, and drop the old backup's hold");
}

static const char *at_primary(enum backup_task task, const struct backup_standby_report *report) {
    if (task == BACKUP_STEP_DOWN) return report->own.over ? "" : "; run the command again";
    if (report->successor)
        return ". A standby was promoted from this backup; run the command again to close this "
               "cluster";
    if (report->is_demoted && task == BACKUP_CANCEL_SWITCH &&
        report->own.status == STATUS_CORRUPTION)
        return ". The cluster refuses clients; if no standby was promoted, cancel with --force "
               "instead of --from";
    if (report->is_demoted && task == BACKUP_SWITCH)
        return ". The cluster refuses clients; run the command again to finish the switch, or add "
               "--cancel to reopen it";
    if (report->is_demoted) return ". The cluster refuses clients; finish the switch, or cancel it";
    const bool has_waited = !report->own.over || report->own.status == STATUS_NOT_FOUND ||
                            report->own.status == STATUS_COMPACTED;
    return task == BACKUP_SWITCH && has_waited ? ". The cluster still serves clients" : "";
}

/* A target ends a read so when it refuses or fails, and the object may well be intact. */
static bool may_be_intact(enum status status) {
    return status == STATUS_INVALID || status == STATUS_IO || status == STATUS_UNAVAILABLE ||
           status == STATUS_TIMEOUT || status == STATUS_BUSY;
}

static const char *after_stop(enum backup_task task, const struct backup_standby_report *report) {
    if (task == BACKUP_FOLLOW && may_be_intact(report->own.status))
        return ". Mend that and run the command again; the standby goes on from its moment";
    if (task == BACKUP_FOLLOW)
        return ". If you can mend that, run the command again. Otherwise follow with an emptied "
               "cluster, but only if the primary has all its data: after a loss or an unsafe "
               "recovery there, this standby may be the better copy";
    if (!report->has_closed_backup)
        return ". Mend that and run the command again. If you cannot, and the primary has its "
               "data, keep it: `standby switch --cancel` there, with the same --from, reopens it. "
               "Only if it is lost, "
               "open at that moment with --force instead of --from, which loses all later writes";
    return ". The backup is closed. Mend that and run the command again. If you cannot, and the "
           "primary has its data, keep it: stop its backup, reopen it with `flotilla standby "
           "switch "
           "--cancel --force`, back it up to a new location, and never open this cluster. Only if "
           "it is lost, open at that moment with --force instead of --from, which loses all later "
           "writes";
}

static const char *at_standby(enum backup_task task, bool may_force,
                              const struct backup_standby_report *report) {
    const enum status status = report->own.status;
    if (status == STATUS_LOCKED || status == STATUS_UNSUPPORTED) return "";
    if (report->primary == BACKUP_PRIMARY_LIVES)
        return ". " LIVE_PRIMARY_ADVICE ". Once its backup has stopped, no flag is needed";
    if (report->primary == BACKUP_PRIMARY_MAY_LIVE) return ". " LIVE_PRIMARY_ADVICE;
    if (!report->own.over) return "; run the command again to go on";
    if (report->has_stopped) return after_stop(task, report);
    return may_force && report->role.moment_ts && status != STATUS_MISMATCH
               ? ". " STANDBY_FORCE_ADVICE
               : "";
}

void standby_advise_drill(bool has_target, const struct backup_standby_report *report,
                          struct buf *out) {
    const enum status status = report->own.status;
    if (!report->own.over)
        buf_printf(out, "; run the command again to go on");
    else if (has_target && status != STATUS_LOCKED && status != STATUS_MISMATCH)
        buf_printf(out, ". Without --from, a drill opens the cluster at the moment that it has");
}

static void advise_overridden(const struct backup_standby_report *report, struct buf *out) {
    buf_printf(out,
               ". This backup is closed; give the cluster's present one with --from. The promoted "
               "cluster lacks the writes after version %" PRIu64 ". If it is to be the primary "
               "after all, close this one with `standby close --successor %016" PRIx64 "`",
               report->lacks_after_ts, report->successor);
}

void standby_advise(enum backup_task task, bool is_planned, bool is_forced,
                    const struct backup_standby_report *report, struct buf *out) {
    if (task == BACKUP_FOLLOW || task == BACKUP_PROMOTE) {
        const bool may_force = task == BACKUP_PROMOTE && !is_planned && !is_forced;
        buf_printf(out, "%s", at_standby(task, may_force, report));
    } else if (report->is_overridden) {
        advise_overridden(report, out);
    } else if (report->successor && report->own.status == STATUS_LOCKED) {
        buf_printf(out, ". ");
        standby_advise_replaced(report, out);
    } else {
        buf_printf(out, "%s", at_primary(task, report));
    }
}
