/* What surrounds a cluster: a target that fails, and jobs that are killed and started again as by
 * a service manager. A job runs in a router's process, and so meets that router's faults too. */
#ifndef FLOTILLA_TESTS_SIM_BACKUP_SITE_H
#define FLOTILLA_TESTS_SIM_BACKUP_SITE_H

#include "layers/backup/restore/restore.h"
#include "tests/layers/backup/memory_objects.h"
#include "tests/sim/backup/control.h"

struct site_job;

struct site_job_kind {
    const char *name;
    void (*start)(struct site_job *job);
    /* These may be NULL. */
    uint64_t (*tick)(struct site_job *job, uint64_t host_us); /* returns when it is next due */
    void (*stop)(struct site_job *job);                       /* frees what `start` made */
};

struct site_job {
    const struct site_job_kind *kind;
    uint64_t life_us;  /* while the cluster is hurt, it is killed after about so long */
    uint64_t pause_us; /* before each start, about */
    bool over;         /* set by the kind: this run ends with the turn */
    bool retired;      /* it is not started again */
    bool is_patient;   /* it never gives up on the target */
    /* ---- set by the site ---- */
    struct site *site;
    struct list_node in_jobs;
    struct sim_timer timer;
    uint64_t trouble_hash;  /* of the last one that was noted */
    struct site_home *home; /* NULL: it does not run, and has nothing of what follows */
    struct router *router;
    struct backup_control *control;
    struct backup_retrying *retrying;
    struct backup_archive *archive;
    struct backup_scratch scratch;
    struct buf scratch_bytes;
};

struct site_home {
    struct sim_guest guest;
    struct site *site;
    struct sim_control control;
};

struct site {
    struct sim *sim;
    struct memory_objects *target;
    struct backup_archive_config archive_config; /* without objects and entropy */
    uint64_t calls_seen;                         /* of the target */
    struct sim_timer target_timer, weather_timer;
    struct site_home homes[SIM_ROUTERS];
    struct list_node jobs;
    bool is_cut_off; /* the target refuses all its calls */
};

/* Waits for a new cluster to serve. The target is borrowed. All sites of a run use the same key. */
void site_open(struct site *site, struct sim *sim, struct memory_objects *target);
/* Kills all jobs. No time may pass in this cluster afterwards. */
void site_close(struct site *site);
void site_add(struct site *site, struct site_job *job);
void site_retire(struct site_job *job); /* kills it for good */
/* Kills it soon, or starts it soon if it does not run. */
void site_hasten(struct site_job *job, uint64_t within_us);
void site_cut_off(struct site *site); /* from the target, for good */
/* Gives a restore the ports of a job that runs, and fresh entropy. */
void site_equip(struct site_job *job, struct backup_restore_config *config);
/* Flips a bit of the object, cuts it short, or erases it. */
void site_damage(struct prng *prng, struct memory_objects *target, const char *name);
/* For the report of a failure: why the job is waiting, or NULL. */
void site_note_trouble(struct site_job *job, const char *trouble);
/* Lets time pass until the condition holds. If it never does, the rule is broken. */
void site_await(struct site *site, bool (*condition)(void *ctx), void *ctx, const char *rule);
/* A wrong clock has pushed the oracle so far ahead that its time stands still. */
bool site_oracle_is_ahead(const struct sim *sim);
/* A tiny size in half of the calls, else 0 for the default. */
uint32_t site_some_size(struct site *site, uint32_t low, uint32_t high);

/* Some jobs give up on the target at its first failure. */
static inline bool site_target_may_cause(enum status status) {
    return status == STATUS_UNAVAILABLE || status == STATUS_TIMEOUT || status == STATUS_NO_SPACE;
}

#endif
