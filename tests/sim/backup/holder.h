/* A job that asks for history holds in the recent past, and then abandons them to their expiry. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_HOLDER_H
#define FLOTILLA_TESTS_SIM_BACKUP_HOLDER_H

#include "tests/sim/backup/site.h"

struct holder {
    struct site_job job;
    uint32_t count;      /* of the holds that it has asked for */
    uint64_t ts;         /* of the last one */
    uint64_t expires_ts; /* at the earliest */
    bool granted;
};

void holder_start(struct holder *holder, struct site *site);
/* Runs the healed cluster until nothing holds the present any more. */
void holder_finish(struct holder *holder);

#endif
