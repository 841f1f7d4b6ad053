/* What a follower knows of the pace of its backup: how often to look for the next manifest, and how
 * old the newest one is. All times are of the follower's steady clock. */
#ifndef FLOTILLA_BACKUP_STANDBY_PACE_H
#define FLOTILLA_BACKUP_STANDBY_PACE_H

#include "base/control/role.h"

/* Zeroed is ready for use. */
struct backup_pace {
    uint64_t looked_us; /* when the last look began that found all that there was; 0: none has */
    uint64_t stored_ts; /* the catalog's, as last seen */
    uint64_t absent_us, seen_us; /* that manifest appeared between these; the first may be 0 */
    uint64_t rest_us;            /* the span of the last increment, if that had no rows */
};

/* A look at the target began at `began_us`, and has ended now with this `stored_ts`. */
void backup_pace_note_look(struct backup_pace *pace, uint64_t stored_ts, uint64_t began_us,
                           uint64_t now_us);
/* The standby gets from one moment to the next. */
void backup_pace_note_increment(struct backup_pace *pace, uint64_t from_ts, uint64_t to_ts,
                                bool has_rows);
/* The pause between two looks. */
uint64_t backup_pace_poll_us(const struct backup_pace *pace, uint64_t least_us, uint64_t most_us);
/* Without a stall. */
struct follower_report backup_pace_report(const struct backup_pace *pace, uint64_t now_us);

#endif
