/* The state of size/, and what its files ask of each other. */
#ifndef FLOTILLA_RANGE_SIZE_INTERNAL_H
#define FLOTILLA_RANGE_SIZE_INTERNAL_H

#include "range/inbox/inbox.h"
#include "range/size/size.h"

/* ---- survey.c ---- */

/* The families in which a range has a span. */
#define RANGE_SURVEY_FAMILIES 3u

/* Of one of them. */
struct range_survey_part {
    struct storage_span span;   /* borrows from the survey */
    uint64_t kept_bytes;        /* of the rows so far, as the engine stores them */
    uint64_t forgettable_bytes; /* of those that the engine may drop */
    uint64_t disk_bytes;        /* storage_approximate_bytes */
};

/* One reading of a range, in steps. It belongs to one thread at a time, and knows no replica. */
struct range_survey;

struct range_survey *range_survey_new(struct storage_engine *engine,
                                      const struct range_descriptor *descriptor,
                                      struct storage_safe_point point);
void range_survey_free(struct range_survey *survey); /* NULL is fine */
/* Asks what the range takes on the disk, and returns the sum. It reads no row. */
uint64_t range_survey_glance(struct range_survey *survey);
/* Reads on until it has spent `work`, in bytes and a fixed amount for each row; `work` becomes what
 * it has spent. Errors are those of the engine, and CORRUPTION. */
enum status range_survey_step(struct range_survey *survey, uint64_t *work) MUST_CHECK;
bool range_survey_finished(const struct range_survey *survey);
/* Of a finished one. The measure is replaced. */
void range_survey_measure(const struct range_survey *survey, struct range_measure *ret_measure);
const struct range_survey_part *range_survey_part(const struct range_survey *survey, uint32_t idx);
void range_measure_done(struct range_measure *measure);

/* ---- size.c ---- */

/* Never renumbered: it is stored. */
enum range_size_knowledge {
    RANGE_SIZE_GUESSED,  /* nothing was read for its present span */
    RANGE_SIZE_GLANCED,  /* by its files, which are compressed */
    RANGE_SIZE_COUNTED,  /* by the rows of a snapshot or of merged ranges, without a cut */
    RANGE_SIZE_MEASURED, /* by its rows */
};

/* Of a replica. */
struct range_replica_size {
    struct range_replica *replica;
    struct list_node in_queue; /* worker->sizes->urgent or .leisurely */
    bool urgent;               /* which of them */
    enum range_size_knowledge knowledge;
    struct range_measure measure;        /* unless MEASURED, only its bytes count */
    uint64_t measured_us;                /* when that survey began */
    uint64_t written_bytes, swept_bytes; /* since then */
    uint64_t dead_bytes;                 /* swept before then, and since the last compaction */
    struct storage_safe_point point;     /* what the engine knows */
    struct storage_safe_point surveyed;  /* what it knew when the last survey began */
    bool reclaims;                       /* that survey asked for a compaction */
    uint64_t summed_bytes;               /* its part of store->data_bytes */
    uint64_t row_hash;                   /* of what remember.c has stored */
    bool row_has_deletion;               /* that includes last_deletion_ts */
};

/* Of a worker. */
struct range_worker_sizes {
    struct list_node urgent, leisurely;
    uint64_t rested_us;                 /* no leisurely step is made before */
    uint64_t earned_bytes, spent_bytes; /* of leisurely reading at full speed */
    /* The one survey under way. While `job` is busy, the fields below `replica` are the job's. */
    struct range_job job;
    struct range_replica *replica; /* NULL: nobody wants the result any more */
    bool hurried;
    uint64_t began_us;
    uint64_t written_bytes, swept_bytes; /* the replica's, when it began */
    uint64_t stepped_bytes;              /* its written_bytes, when the last step began */
    struct range_survey *survey;         /* NULL: there is none */
    uint64_t range_id;                   /* that it reads */
    bool begun;                          /* it has made a step */
    bool may_stop;                       /* after the glance, if the range is large */
    uint64_t disk_bytes;
    uint64_t work; /* that the step may do, then that it did */
    enum status status;
};

/* ---- remember.c ---- */

/* For a replica that knows nothing yet. A row that does not fit changes nothing. */
void range_size_take_row(struct range_replica *replica, struct slice row);

#endif
