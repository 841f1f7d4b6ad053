/* Whether a server may start with plaintext, by its options, its address and its past.
 * docs/security.md has the table.
 *
 * Threads: the main thread, after security_apply_server and before the process has a loop. */
#ifndef FLOTILLA_CMD_PLAINTEXT_H
#define FLOTILLA_CMD_PLAINTEXT_H

#include "cmd/security_options.h"
#include "cmd/server/security_past.h"

struct plaintext_server {
    const struct security_options *options;
    const char *listen;
    const char *placement; /* members that know the cluster's age; "": none */
};

/* Logs a warning if the server will accept plaintext, and turns `past` into what this start is to
 * record. Where the answer depends on the cluster's age, it waits for placement. INVALID with a
 * sentence: the server must not start. SHUTDOWN: a signal came while it waited. */
enum status plaintext_admit(const struct plaintext_server *server, enum security_past *past,
                            struct buf *error) MUST_CHECK;

#endif
