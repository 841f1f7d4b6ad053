/* The jobs at a standby: followers, and the promotions that end their work. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_STANDBY_FOLLOWERS_H
#define FLOTILLA_TESTS_SIM_BACKUP_STANDBY_FOLLOWERS_H

#include "layers/backup/standby/standby.h"
#include "tests/sim/backup/agents.h"

#define FOLLOWERS_AT_ONCE 2U

enum promotion {
    PROMOTION_PLAIN,
    PROMOTION_PLANNED,
    PROMOTION_CUT_SHORT, /* a plain one, until the target is lost */
    PROMOTION_FORCED,
};

struct follower {
    struct site_job job;
    struct followers *all;
    struct backup_standby *standby;
    bool promotes, needs_switch;
    uint64_t rows, progress; /* when faults were last aimed at it */
    uint32_t calm_defeats;   /* by a rival, without faults */
};

struct followers {
    struct site *site;
    const struct agents *agents;
    struct backup_standby_config config;
    struct follower following[FOLLOWERS_AT_ONCE], promoting[FOLLOWERS_AT_ONCE];
    struct sim_timer takeover, echo;
    struct buf echoed; /* the entry that comes again next */
    /* ---- set by the owner ---- */
    enum promotion promotion;
    bool is_drill;
    bool is_damaged; /* a piece is, or was */
    /* ---- what has happened ---- */
    struct cluster_phase phase; /* as of followers_look; it keeps the last moment */
    bool has_begun_copy, has_rows;
    bool has_rivals;       /* a process may be overtaken by another one */
    bool awaits_increment; /* the promotion begins in the midst of the next one */
    bool has_stopped;      /* a follower has told placement that it cannot go on */
    bool may_lose;         /* a forced promotion or a drill has run */
    bool may_continue;     /* a promotion has set out to continue the primary's history */
    bool has_undone, is_planned;
    uint64_t published_ts; /* the newest moment that a process has reported */
    uint64_t promoted_ts;  /* the moment that a promotion has reported; 0: none has ended */
};

void followers_start(struct followers *followers, struct site *site, const struct agents *agents);
/* The promotion begins within a second or two, and is run again until it succeeds. */
void followers_promote(struct followers *followers);
/* Brings `phase` up to the newest that any process of the cluster knows. */
void followers_look(struct followers *followers);
void followers_done(struct followers *followers);

static inline bool followers_see_primary(const struct followers *followers) {
    return followers->phase.moment_ts > 0 && followers->phase.role == CLUSTER_PRIMARY;
}

#endif
