/* The backups and feeds that may have writes which an unsafe recovery loses. */
#ifndef FLOTILLA_CMD_BACKUP_FOLLOWERS_H
#define FLOTILLA_CMD_BACKUP_FOLLOWERS_H

#include <stdio.h>

#include "program/maintenance.h"
#include "range/unsafe_plan.h"

/* Zeroed is ready for use. */
struct followers {
    struct control_facts facts;
    uint32_t count;
    struct history_hold holds[HISTORY_HOLDS_MAX]; /* they borrow from `bytes` */
    struct buf bytes;
};

/* Asks placement for those that these steps concern. False: see the session's error. */
bool followers_find(struct followers *followers, struct maintenance *session,
                    const struct range_unsafe_step *steps, size_t step_count) MUST_CHECK;
/* Prints a line for each, and adds the arrays `backups` and `feeds` to the object. */
void followers_print(const struct followers *followers, FILE *text, cJSON *object);
/* Marks the break in their history holds. Call it before any range is recovered. */
bool followers_break(const struct followers *followers, struct maintenance *session) MUST_CHECK;
void followers_done(struct followers *followers);

#endif
