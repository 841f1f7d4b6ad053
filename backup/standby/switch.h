/* The primary's side of a planned switch: it stops taking writes, and says in its backup which one
 * was the last. Or it undoes that, unless a standby has been promoted.
 *
 * Threads, retries and freeing are as for a standby (standby.h), but it needs no router. */
#ifndef FLOTILLA_BACKUP_STANDBY_SWITCH_H
#define FLOTILLA_BACKUP_STANDBY_SWITCH_H

#include "backup/archive/archive.h"
#include "backup/control.h"

struct backup_switch_config {
    struct backup_control *control;
    struct backup_archive *archive; /* NULL: it cancels without asking whether that is too late */
    bool cancels;
    uint32_t poll_us; /* between looks at the target; 0: 100 ms */
};

/* Valid until the next turn. */
struct backup_switch_report {
    bool is_demoted; /* the cluster refuses clients, or may */
    bool awaits_backup;
    const char *trouble; /* why a request is being repeated, or NULL */
    bool over;
    /* ---- when it is over ---- */
    enum status status;
    const char *error;
    uint64_t last_ts;  /* of a switch: the backup has this moment, and the cluster no later write */
    bool was_needless; /* there was no switch to cancel */
};

struct backup_switch *backup_switch_new(const struct backup_switch_config *config);
void backup_switch_free(struct backup_switch *switching);
/* Call after every turn. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_switch_tick(struct backup_switch *switching, uint64_t now_us);
struct backup_switch_report backup_switch_report(const struct backup_switch *switching);

#endif
