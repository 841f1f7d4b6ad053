/* The agent: copies a cluster into an archive, once or continuously.
 *
 * It keeps no state of its own. At each start the archive's catalog says what is left to do, so it
 * may be killed at any moment. It waits without limit for a cluster that is unavailable.
 *
 * Threads: the one of the router and the ports. */
#ifndef FLOTILLA_BACKUP_AGENT_AGENT_H
#define FLOTILLA_BACKUP_AGENT_AGENT_H

#include "layers/backup/archive/archive.h"
#include "router/router.h"

/* While nothing is written, a continuous backup's moments may be so far apart. */
#define BACKUP_AGENT_REST_US_MAX 20000000U

struct backup_agent;

struct backup_agent_config {
    struct router *router;
    struct backup_control *control;
    struct backup_archive *archive; /* not yet claimed; a failure of it ends the agent */
    /* A hash of the target's location, which the cluster records. With 0 it records nothing, and
     * the agent claims the archive without the checks of preflight.h. */
    uint64_t place;
    bool accepts_loss, takes_over; /* consents to what those checks find */
    bool continuous;
    bool full;   /* takes a new base of all keys, after the changes that were held */
    bool shares; /* takes that base together with other agents; needs `full`, not `continuous` */
    bool keeps_history;   /* a single run leaves its hold, so that the next can be an increment */
    uint64_t bytes_per_s; /* of rows that are scanned; 0: no limit */
    /* 0 for the defaults. */
    uint64_t cut_us;      /* from one manifest to the next: 10 s */
    uint64_t base_age_ms; /* a continuous backup renews older bases: 24 h */
    uint64_t retry_us;    /* the pause after a failed call: 200 ms */
    uint32_t piece_bytes; /* of rows in a piece: 16 MiB */
    uint32_t page_bytes;  /* of an export: as much as is allowed */
};

struct backup_agent_report {
    bool over;
    /* When over: OK, or SHUTDOWN if it was stopped before it was complete, LOCKED if another agent
     * took over, COMPACTED if history was lost, or what the archive or the cluster refused. */
    enum status status;
    bool denied; /* a permission is missing */
    bool broken; /* COMPACTED by a break in the history: a new agent goes on with a full copy */
    bool is_replaced;     /* LOCKED: the promotion of a standby has closed this cluster's backup */
    const char *error;    /* a sentence, unless the status is OK */
    const char *trouble;  /* why a call to the cluster is being repeated; else NULL */
    const char *warnings; /* a line for each finding before the claim; or NULL */
    bool awaits_continuous; /* a single run leaves its work to the continuous backup */
    uint64_t moment_ts;     /* the newest moment that this run has made restorable; 0: none */
    uint64_t gap_ts;     /* not 0: the changes after this were forgotten, so it takes a new base */
    uint64_t history_ts; /* not 0: this run follows a break, which was noticed then */
    bool continues;      /* a full copy that another run has begun */
    bool awaits_others;  /* agents that share the copy have reserved all that is left */
    bool took_base;      /* of some keys, in this run */
    uint64_t rows, row_bytes;        /* read in this run */
    uint64_t stored_bytes;           /* of the pieces that it has listed */
    uint64_t spans_done, span_count; /* of the bases under way, also by agents that share them */
};

struct backup_agent *backup_agent_new(const struct backup_agent_config *config);
/* At any moment outside of callbacks, before the archive, the ports and the router. Free the
 * archive before the next turn, because its operation would call back. */
void backup_agent_free(struct backup_agent *agent);

/* Call after every turn. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_agent_tick(struct backup_agent *agent, uint64_t now_us);

/* Lists what is stored, and ends. A continuous backup first makes a last cut, which has every write
 * that was acknowledged before this call, or else ends with SHUTDOWN. The hold stays, so that the
 * next run goes on. */
void backup_agent_stop(struct backup_agent *agent);

/* Its texts are valid until the next turn. */
struct backup_agent_report backup_agent_report(const struct backup_agent *agent);

#endif
