/* An operator who runs commands at the wrong site, at any time. None of them may have an effect. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_STANDBY_STRAYS_H
#define FLOTILLA_TESTS_SIM_BACKUP_STANDBY_STRAYS_H

#include "layers/backup/standby/standby.h"
#include "tests/sim/backup/site.h"

/* Zeroed, it runs nothing. */
struct strays {
    struct site_job job;
    bool is_at_primary;
    enum backup_task task;
    struct backup_standby *command;
};

/* The primary must have data by now, and the standby its first copy. */
void strays_start(struct strays *strays, struct site *site, bool is_at_primary);
void strays_stop(struct strays *strays);

#endif
