/* The jobs of a planned switch at the primary: the switch, and what cancels it. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_STANDBY_SWITCHES_H
#define FLOTILLA_TESTS_SIM_BACKUP_STANDBY_SWITCHES_H

#include "layers/backup/standby/standby.h"
#include "tests/sim/backup/ledger.h"
#include "tests/sim/backup/site.h"

#define SWITCHES_SILENCES_MAX 32U

struct switches_runner {
    struct site_job job;
    struct switches *all;
    struct backup_standby *switching;
};

/* No write may commit above `after_ts`, up to `until_ts`. */
struct switches_silence {
    uint64_t after_ts, until_ts;
    const char *rule;
};

/* Zeroed, no switch takes place. */
struct switches {
    struct site *site;
    struct switches_runner switcher, canceller;
    uint32_t cancels_left;
    uint32_t calm_defeats;  /* of the canceller by the switcher, without faults */
    bool is_contested;      /* a cancellation has run beside this run of the switch */
    bool is_standing;       /* the last silence has no end yet */
    bool is_forcing;        /* the cancellation does not ask the backup */
    bool has_met_late_feed; /* so the next runs have consent to abandon it */
    struct switches_silence silences[SWITCHES_SILENCES_MAX];
    uint32_t silence_count;
};

/* The switch begins after about so long, and is run again and again. */
void switches_start(struct switches *switches, struct site *site, uint64_t pause_us);
/* Opens the primary by force, so that its clients learn their outcomes. If a promotion has claimed
 * every write, `planned_ts` is its moment, and otherwise 0. */
void switches_finish(struct switches *switches, uint64_t planned_ts);
void switches_judge(const struct switches *switches, const struct ledger *ledger);

#endif
