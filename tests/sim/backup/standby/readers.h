/* The clients of a standby. They read in every mode, and try to write. The model is known only at
 * the end, so each read leaves a checksum of what it has seen. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_STANDBY_READERS_H
#define FLOTILLA_TESTS_SIM_BACKUP_STANDBY_READERS_H

#include "tests/sim/backup/model.h"
#include "tests/sim/backup/standby/followers.h"

struct readers {
    struct followers *followers;
    const struct ledger *ledger; /* of the primary */
    struct sim_timer timer;
    struct arena arena;
    struct list_node served;
    uint32_t open;    /* calls that routers have not answered */
    uint64_t seen_ts; /* the newest moment of a read that has ended */
};

void readers_start(struct readers *readers, struct followers *followers,
                   const struct ledger *ledger);
void readers_stop(struct readers *readers); /* no new calls */
/* By the model of the primary, once the promotion has told its moment. */
void readers_judge(const struct readers *readers, const struct model *model);
void readers_done(struct readers *readers);

#endif
