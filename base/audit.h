/* The audit log: who did what, and who was refused. JSON lines in a file of their own, rotated.
 *
 * Threads: audit_record from any; it never waits for the disk. Open and close: the main thread. */
#ifndef FLOTILLA_BASE_AUDIT_H
#define FLOTILLA_BASE_AUDIT_H

#include <stdbool.h>

#include "base/slice.h"
#include "base/status.h"

enum audit_kind { AUDIT_LOGIN, AUDIT_ADMIN, AUDIT_REFUSAL };

/* All is borrowed for the call. Never a password or a token. */
struct audit_event {
    enum audit_kind kind;
    const char *principal; /* "user:ada", "node:3", "anonymous" */
    const char *address;   /* where the call came from; NULL: not known */
    const char *action;    /* a method's path, or a command: "user add" */
    struct slice detail;   /* the command's arguments, or what was missing; holds no user's key */
    struct slice key;      /* redacted, unless the log was opened with `keys` */
    bool succeeded;
};

/* Does nothing while no log is open. */
void audit_record(const struct audit_event *event);

#endif
