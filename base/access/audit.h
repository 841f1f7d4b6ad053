/* The audit log: who did what, and who was refused. JSON lines in a file of their own, rotated.
 *
 * Threads: audit_record from any; it never waits for the disk. Open and close: the main thread. */
#ifndef FLOTILLA_BASE_AUDIT_H
#define FLOTILLA_BASE_AUDIT_H

#include <stdbool.h>

#include "base/slice.h"
#include "base/status.h"
#include "base/telemetry/metrics.h"

enum audit_kind { AUDIT_LOGIN, AUDIT_ADMIN, AUDIT_REFUSAL, AUDIT_DATA };

/* All is borrowed for the call. Never a password or a token. */
struct audit_event {
    enum audit_kind kind;
    const char *principal; /* "user:ada", "node:3", "anonymous" */
    const char *address;   /* where the call came from; NULL: not known */
    const char *action;    /* a method's path, or a command: "user add" */
    struct slice detail;   /* the command's arguments, or what was missing; holds no user's key */
    struct slice key;      /* redacted, unless the log was opened with `keys` */
    bool succeeded;
    bool delegated; /* ADMIN: by a user without the permission admin on the whole cluster */
};

struct audit_config {
    /* Of the file with all records. Admin commands are again in PATH.admin or PATH.delegated,
     * successful logins in PATH.logins, and what audit rules ask for in PATH.data: nobody can
     * rotate away the records of those above it. NULL: the records of these four go to the
     * process's log, whatever its level, and no others are kept. */
    const char *path;
    bool keys;               /* users' keys are shown */
    uint64_t file_bytes_max; /* each of the five is rotated at this size */
    uint32_t files_kept;     /* rotated ones, of each; at least 1 */
};

/* IO with a sentence: a file cannot be written. */
enum status audit_open(const struct audit_config *config, struct buf *error) MUST_CHECK;
void audit_close(void); /* writes what waits; does nothing while no log is open */

/* Does nothing while no log is open. When too many of its kind wait, it is dropped and counted. */
void audit_record(const struct audit_event *event);
/* For what is yet to be done. False: too many of its kind wait, and the caller must not do it. */
bool audit_try_record(const struct audit_event *event) MUST_CHECK;
/* An AUDIT_DATA record is never dropped. Instead, a request asks this before its first. */
bool audit_has_room_for_data(void) MUST_CHECK;

#define AUDIT_METRICS(X)                                  \
    X(audit_records_dropped_total, COUNTER, "records",    \
      "audit records dropped because the queue was full") \
    X(audit_write_failures_total, COUNTER, "writes",      \
      "batches of audit records that could not be written")

METRICS_DECLARE(AUDIT_METRICS)
void audit_metrics_register(void); /* before threads start */

#endif
