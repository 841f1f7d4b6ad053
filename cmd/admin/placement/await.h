/* Waits for a change that placement carries out, and prints its progress. */
#ifndef FLOTILLA_CMD_ADMIN_PLACEMENT_AWAIT_H
#define FLOTILLA_CMD_ADMIN_PLACEMENT_AWAIT_H

#include "cmd/admin/placement/session.h"

#define AWAIT_LOOK_US 300000U
/* Continues a line of progress. */
#define AWAIT_NEXT_LINE "\n            "

enum admin_progress { ADMIN_UNDER_WAY, ADMIN_REACHED, ADMIN_FAILED };

struct admin_goal {
    void *ctx;
    /* What the session's last answer says of the goal. Appends the line of progress. */
    enum admin_progress (*judge)(void *ctx, struct buf *line);
    /* The next question. */
    struct placement_admin_request (*next)(void *ctx);
    bool needs_command; /* placement does not finish it alone */
};

/* Begins with the session's last answer. False: it has failed or timed out, and that was said. */
bool admin_await(struct admin_session *session, const struct admin_goal *goal) MUST_CHECK;

#endif
