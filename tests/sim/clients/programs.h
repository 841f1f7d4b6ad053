/* Clients that run the programs of serial.h through routers, each until its outcome is known, and
 * keep what they were told. All of it belongs to the simulation, and lives as long. */
#ifndef FLOTILLA_TESTS_SIM_PROGRAMS_H
#define FLOTILLA_TESTS_SIM_PROGRAMS_H

#include "router/interactive/interactive.h"
#include "tests/sim/rules/serial.h"
#include "tests/sim/world.h"

#define SIM_PROGRAM_RANGE_KEYS 4u /* of each range at birth */

struct sim_program {
    struct serial_txn txn;
    char text[128];
    struct sim *sim;
    struct sim_timer timer;
    struct list_node in_all;
    uint32_t router;       /* from 0 */
    uint32_t fence_router; /* it keeps its intervals, wherever it asks for a status meanwhile */
    enum txn_priority priority;
    bool passive; /* it leaves an unknown outcome to whoever started it */
    char request_id[TXN_REQUEST_ID_BYTES_MAX + 1];
    /* Not empty: the request id is its idempotency key, whose outcome is kept at this key. */
    struct slice scope;
    bool varies; /* it may leave pages early, hold intervals for long, and let its id be anchored */
    /* A key that it alone counts up, where no request id can tell its outcome; else empty. */
    char witness[24];
    struct sim_program *first; /* of the attempts under its request id; NULL: it is never rerun */
    struct {                   /* of `first`: what was told about all attempts */
        enum serial_end end;
        uint64_t commit_ts;
        bool done; /* one of them is known to be that commit */
    } request;
    struct router_txn *interactive; /* NULL: it is none, or over */
    uint32_t next_step;
    uint64_t savepoint;
    uint64_t holds_until_us; /* it thinks, and only renews its locks */
    uint32_t written_key;    /* as in serial_txn, of the last refusal */
    bool reverse;            /* the scan that is under way */
    struct buf command;      /* encoded; empty: no write was sent */
    struct buf anchor;       /* as its client knows it */
    uint32_t may_commit;     /* copies of the write that were not told "nothing was changed" */
    uint32_t calls;          /* that routers have not answered */
    uint64_t active_us;      /* when the last one was */
    uint64_t begun_ts;       /* no record of its request id is older */
    bool status_asked;
    bool running;
};

struct sim_programs {
    struct list_node all;
    uint32_t count;
    uint32_t running; /* whose clients go on by themselves */
    uint32_t calls;   /* that routers have not answered */
    uint32_t hot;     /* keys, as for serial_parse */
    /* Requests must be decided at the first asking, within so long;
     * 0: faults may come between. */
    uint64_t patience_us;
    uint64_t outranked_us[3]; /* by priority: when a higher one last asked or was answered */
    uint64_t standoff_us; /* for which holders of intervals have waited in vain for keys, in all */
    uint32_t hasty_per_mille; /* of requests: their deadline is near, and they may fail */
    uint64_t retired_ts;      /* programs that began before it use their request ids no more */
    uint64_t
        claimed_us[SIM_ROUTERS]; /* by its clock: when each last granted or renewed an interval */
    /* ---- what clients have been told ---- */
    uint64_t newest_ts, key_ts[SERIAL_KEYS];
    struct serial_row rows[SERIAL_KEYS];
};

void sim_programs_new(struct sim *sim);
void sim_programs_free(struct sim *sim);
struct slice sim_program_key(uint32_t key); /* up to SERIAL_KEYS, which is behind all */
/* It begins with the next event. */
struct sim_program *sim_program_start(struct sim *sim, const char *text, uint32_t router);
/* For an interactive one that has not begun: resending it will run it anew, under the same id. */
void sim_program_allow_reruns(struct sim_program *program);
/* Likewise, but under an idempotency key with a scope, if all routers are sure to know those.
 */
void sim_program_allow_scoped_reruns(struct sim_program *program);
/* Its write once more, or the question for its status, whatever else is under way. Nothing happens
 * unless a write with a request id was sent. */
void sim_program_resend(struct sim_program *program, uint32_t router);
void sim_program_ask_status(struct sim_program *program, uint32_t router);
bool sim_programs_idle(struct sim *sim);
/* The window of request ids is short and fixed. A request that a higher priority or a locked
 * interval holds up would outlast it, and be done again. */
static inline bool sim_programs_must_be_prompt(const struct sim *sim) {
    return sim->config.faultless && sim->config.request_window_ms < TXN_REQUEST_WINDOW_MS;
}
/* For sim_config.tight_window: raises `retired_ts` as far as programs are over. */
void sim_programs_retire(struct sim *sim);
/* The shortest window of request ids that is safe at this moment, whatever the oracle's clock does.
 */
uint64_t sim_programs_window_ms(const struct sim *sim);
/* Runs the healed cluster: settles what is open, reads and writes all keys, checks the history. */
void sim_programs_judge(struct sim *sim);

/* workloads.c: starts programs for as long as the cluster is hurt */
void sim_workloads_start(struct sim *sim);
void sim_workloads_judge(struct sim *sim); /* runs the healed cluster: what have they left? */

/* crash_points.c */
void sim_crash_points_configure(struct sim *sim);
void sim_crash_points_run(struct sim *sim);
/* True: the frame is not delivered now; its calls were copied. */
bool sim_crash_points_hold(struct sim *sim, const struct sim_message *message);

#endif
