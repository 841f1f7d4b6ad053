/* What Tab does in `flotilla shell`: it completes commands, options, and the cluster's keys. */
#ifndef FLOTILLA_CMD_SHELL_COMPLETE_H
#define FLOTILLA_CMD_SHELL_COMPLETE_H

#include "cmd/commands.h"

#define SHELL_COMPLETE_KEYS_MAX 100u
#define SHELL_COMPLETE_TIMEOUT_US 1000000u /* of each of two requests */

struct shell_completion {
    /* Each is what would have to be typed next, with a zero behind it. */
    struct buf shared; /* what all have in common, those that are not listed too */
    struct buf *each;
    size_t count;
    bool wants_file; /* the editor lists those */
};

/* `line`: up to the cursor. Keys are asked of `router` (NULL: of nobody); a cluster that does not
 * answer in time offers none. `completion` begins as zeros. */
void shell_complete(const struct command *root, struct slice line, const char *router,
                    struct shell_completion *completion);
void shell_completion_done(struct shell_completion *completion);

#endif
