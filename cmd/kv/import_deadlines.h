/* The rows of an import whose keys expire. A key that is overdue is left out, so it neither comes
 * back nor replaces a value. Rows are judged as their batch is sent, so the batches and their lines
 * do not depend on the time. */
#ifndef FLOTILLA_CMD_KV_IMPORT_DEADLINES_H
#define FLOTILLA_CMD_KV_IMPORT_DEADLINES_H

#include "cmd/kv/steps.h"

/* Zeroed, but for the first two. */
struct import_deadlines {
    struct kv_session *session;
    bool makes_permanent;
    struct kv_cluster_facts cluster; /* version 0: no row has had a deadline yet */
    uint64_t asked_us;               /* when it was answered, by the monotonic clock */
    uint64_t judged_ms;              /* the time of the last write */
    uint64_t overdue;                /* rows that are left out */
    uint64_t unsupported;            /* likewise, because the cluster cannot store deadlines */
};

/* Before each write: takes out the rows that are left out. If there are any, the write gets another
 * request id from `arena`. Returns an exit code, and has said why unless that is CMD_OK. */
int import_deadlines_prepare(struct import_deadlines *deadlines, struct txn_command *write,
                             struct arena *arena);
/* Tells what was left out of the input with this name, which had so many rows. */
void import_deadlines_say(const struct import_deadlines *deadlines, const char *name,
                          uint64_t rows);

#endif
