/* A change feed, and a sink that keeps all that reaches it. A write that fails or is cancelled
 * leaves some of its events. In some seeds two processes run under the feed's name. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_CONSUMER_H
#define FLOTILLA_TESTS_SIM_BACKUP_CONSUMER_H

#include "layers/backup/feed/feed.h"
#include "tests/sim/backup/model.h"
#include "tests/sim/backup/site.h"

struct consumer_runner {
    struct site_job job;
    struct consumer *consumer;
    struct backup_feed *feed;
    struct backup_sink sink;
    /* ---- the write under way ---- */
    struct sim_timer timer;
    const struct backup_feed_batch *batch;
    backup_sink_cb *cb;
    void *ctx;
};

struct consumer {
    struct consumer_runner main, rival, moved;
    struct backup_feed_config config;
    bool has_rival;
    bool met_break;   /* a run has ended for that reason */
    bool may_move;    /* set by the owner: its cluster may be replaced */
    bool is_stranded; /* it has moved, and was refused there */
    uint64_t left_ts; /* what it has left has no later write; 0: it has not moved */
    struct arena arena;
    struct range_event *lines; /* as they arrived; a mark has a version and no key */
    size_t count, cap;
    uint64_t start_ts; /* of the feed's first run */
    uint64_t mark_ts;  /* the highest */
    uint64_t goal_ts;  /* that a mark must reach in the end */
};

void consumer_start(struct consumer *consumer, struct site *site);
void consumer_finish(struct consumer *consumer); /* runs the healed cluster */
/* Ends the feed at its site. Once `left_ts` has reached the other one by a planned switch, it runs
 * there until it has caught up, or is refused. */
void consumer_stop(struct consumer *consumer);
void consumer_move(struct consumer *consumer, struct site *site, uint64_t left_ts);
void consumer_judge(const struct consumer *consumer, const struct ledger *ledger,
                    const struct model *model);
void consumer_done(struct consumer *consumer);

#endif
