/* What an answer means that is not the success which its request expects. */
#ifndef FLOTILLA_BACKUP_IO_TARGET_S3_REFUSAL_H
#define FLOTILLA_BACKUP_IO_TARGET_S3_REFUSAL_H

#include "base/slice.h"
#include "base/status.h"

enum backup_s3_cause {
    BACKUP_S3_CAUSE_OTHER,
    BACKUP_S3_CAUSE_CREDENTIALS, /* new ones may help */
    BACKUP_S3_CAUSE_POLICY,
    BACKUP_S3_CAUSE_RANGE, /* the extent begins beyond the object's end */
};

struct backup_s3_refusal {
    enum status status; /* never OK; see backup/objects.h */
    enum backup_s3_cause cause;
};

/* Appends a sentence to `error`. */
struct backup_s3_refusal backup_s3_refusal_explain(long code, struct slice body, struct buf *error);

#endif
