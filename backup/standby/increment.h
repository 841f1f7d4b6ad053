/* Sends one increment to the ranges of a standby, under the state's `begun_ts`. A failure is the
 * state's. */
#ifndef FLOTILLA_BACKUP_STANDBY_INCREMENT_H
#define FLOTILLA_BACKUP_STANDBY_INCREMENT_H

#include "backup/restore/state.h"

enum backup_increment_kind {
    BACKUP_INCREMENT_APPLY, /* the rows of the state's plan */
    BACKUP_INCREMENT_FENCE, /* nothing, to every range, which voids all earlier increments */
    BACKUP_INCREMENT_UNDO,  /* removes the rows that the ranges have after `after_ts` */
    BACKUP_INCREMENT_SEAL,  /* begins a new history in every range */
};

enum backup_increment_state {
    BACKUP_INCREMENT_UNDER_WAY,
    BACKUP_INCREMENT_APPLIED,
    BACKUP_INCREMENT_OVERTAKEN, /* a range has a later timestamp, so a part of it was void */
};

struct backup_increment *backup_increment_new(struct backup_restoring *state,
                                              enum backup_increment_kind kind, uint64_t after_ts);
void backup_increment_free(struct backup_increment *increment);
enum backup_increment_state backup_increment_poll(struct backup_increment *increment);

#endif
