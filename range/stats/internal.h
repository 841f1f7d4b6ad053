/* The state of stats/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_STATS_INTERNAL_H
#define FLOTILLA_RANGE_STATS_INTERNAL_H

#include "base/telemetry/busiest.h"
#include "range/stats/stats.h"

/* ---- activity.c ---- */

struct range_sampler {
    uint64_t draw;              /* the last one; the worker's */
    _Atomic uint64_t total;     /* operations ever; the worker writes it */
    _Atomic uint64_t threshold; /* written under the lock, as all below */
    uint64_t total_taken;
    uint32_t count, cap;
    struct range_sample *samples;
};

/* Of a worker. */
struct range_worker_activity {
    pthread_mutex_t lock;
    struct range_sampler samplers[RANGE_OPERATIONS];
    uint32_t slow_count;
    struct range_slow_write slow[RANGE_SLOW_WRITES_MAX];
};

void range_activity_note_slow(struct range_worker_activity *activity,
                              const struct range_slow_write *write);

/* Counts an operation. True: range_activity_sample is to be told its key. The generator is a linear
 * congruential one of its own: looking at the load must not change what else the worker draws. */
static inline bool range_activity_count(struct range_worker_activity *activity,
                                        enum range_operation kind) {
    struct range_sampler *sampler = &activity->samplers[kind];
    uint64_t total = atomic_load_explicit(&sampler->total, memory_order_relaxed);
    atomic_store_explicit(&sampler->total, total + 1, memory_order_relaxed);
    sampler->draw = sampler->draw * UINT64_C(6364136223846793005) + 1;
    return sampler->draw <= atomic_load_explicit(&sampler->threshold, memory_order_relaxed);
}

/* ---- heat.c ---- */

/* A busy range samples one key for so many operations. */
#define RANGE_SAMPLE_OPERATIONS 64u

/* A busy range has applied the command, which counts as so many steps. */
void range_heat_write(struct range_replica *replica, const struct txn_command *command,
                      uint64_t steps);

/* Of a replica. */
struct range_replica_heat {
    struct range_heat_log *hot; /* NULL: it has little to do */
};

/* ---- lag.c ---- */

/* Sets `lagging` and `unconfirmed`, which are 0 before. */
void range_lag_describe(const struct range_replica *replica, struct range_status *status);

/* ---- partners.c ---- */

#define RANGE_PARTNER_SLOTS 16u

/* Counts from the first prewrite after a look. */
struct range_partner_window {
    uint64_t since_us;
    uint64_t writes; /* prewrites and one-range commands; 0: the window has not begun */
    uint64_t range_ids[RANGE_PARTNER_SLOTS];
    uint32_t commits[RANGE_PARTNER_SLOTS];
};

/* Of a replica. */
struct range_replica_partners {
    struct range_partner_window window;
    /* Of the last few windows: all, and those with a range that this node has no replica of. */
    uint64_t commits, commits_elsewhere;
    uint64_t range_ids[RANGE_PARTNERS_MAX]; /* of the last window: the busiest first, then zeros */
    bool first_has_most;                    /* it took part in more than half of the writes */
    uint64_t lasting_ids[RANGE_PARTNERS_MAX]; /* those that the window before had too */
    uint32_t looks_apart; /* in a row, at which that one had another worker; worker/balance.c */
};

/* ---- usage.c ---- */

struct range_worker_usage {
    uint64_t since_us;             /* when the present window began */
    uint64_t worked_us, synced_us; /* the worker's totals then */
    _Atomic uint64_t busy_percent; /* of the last window; any thread reads it */
};

bool range_usage_is_saturated(const struct range_worker *worker);

/* ---- rates.c ---- */

/* Of a replica. */
struct range_replica_rates {
    uint64_t writes, reads;      /* in all, at the last look */
    uint64_t looked_us;          /* 0: never */
    uint64_t operations_per_s;   /* between the last two looks */
    uint64_t since_us;           /* the averages are of what came since then */
    uint64_t term, span_version; /* of the leadership and the span that they belong to */
    uint64_t writes_milli,
        reads_milli; /* thousandths per s, averages over RANGE_RATES_US at most */
    /* The extra work of large requests (work.c), by kind. */
    uint64_t extra_steps[RANGE_OPERATIONS]; /* since the last look */
    uint64_t extra_milli[RANGE_OPERATIONS]; /* in operations, as the averages above */
    uint64_t extra_per_s;                   /* both kinds, between the last two looks */
};

/* Of a worker. */
struct range_worker_rates {
    uint64_t looked_us;
    struct range_worker_usage usage;
};

#define RANGE_RATES_US 60000000u

/* An average, as it is when nothing was done since the last look. */
uint32_t range_rates_per_s(uint64_t milli, uint64_t looked_us, uint64_t now_us);

/* ---- stages.c ---- */

/* When a turn's log batch went to the disk and came back. */
struct range_turn_stamp {
    uint64_t turn; /* number; 0: unused */
    uint64_t sent_us;
    uint64_t synced_us; /* 0: not yet */
};

/* Commands that were answered in one turn and went the same way. */
struct range_stage_run {
    uint64_t range_id, index, call_id; /* of the log entry; of the first command */
    uint64_t arrived_us, admitted_us, asked_us, proposed_us, turn;
    uint64_t committed_us, applied_us; /* of the apply round; set when it is over */
    struct metric *by_range;           /* NULL: its range is not among the busiest */
    char *key; /* of the first command, as log_key shows it; owned. NULL: it was not slow by then */
    uint32_t count;
};

struct range_stages {
    struct range_turn_stamp stamps[4096]; /* by number, modulo */
    struct range_stage_run *runs;         /* of this turn */
    uint32_t run_count, run_cap;
    uint32_t applied_count; /* runs whose round is over */
    struct slice key;       /* first of the command that is being applied; apply.c writes it */
    /* Traces of slow requests: at most RANGE_TRACES_PER_S in each second. */
    uint64_t second_us;
    uint32_t traced, untraced;
};

/* One append on its way to a follower, timed. */
struct range_append_probe {
    uint64_t index; /* of its last entry; 0: none is being timed */
    uint64_t sent_us;
};

/* Of a replica that leads. */
struct range_replica_stages {
    struct range_append_probe *probes; /* by place in the descriptor; NULL: it does not lead */
    struct busiest_subject series;     /* of range_write_us; its events are writes */
};

/* ---- stalls.c ---- */

/* Of a worker. */
struct range_worker_stalls {
    struct idmap ranges, holders; /* that have held up writes of late */
    uint64_t roomy_us;            /* when the disk was last seen to have room */
    /* Written under published_lock: */
    uint64_t looked_us; /* 0: never */
    struct stalls published;
    struct range_overdue overdue; /* the first worker keeps it for the node */
};

/* ---- status.c ---- */

/* Of a replica. */
struct range_replica_report {
    struct range_replica *replica;
    struct range_published *published;
    struct list_node in_stale; /* worker->report->stale: what is published is older */
};

/* Of a worker: the only part that other threads read, under published_lock. */
struct range_worker_report {
    struct list_node published; /* struct range_published */
    struct list_node stale;     /* replicas to be told of at the end of the turn; the holder's */
    struct list_node *sampled;  /* replica that was looked after last, in `all`; the holder's */
    struct range_worker_stalls stalls;
};

#endif
