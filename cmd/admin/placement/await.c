#include "cmd/admin/placement/await.h"

#include <inttypes.h>
#include <stdio.h>

#include "cmd/admin/node_names.h"
#include "cmd/admin/print.h"

struct wait {
    struct admin_session *session;
    const struct admin_goal *goal;
    struct admin_node_names names;
    uint64_t began_us;
    struct buf told; /* the last line of progress */
};

/* Prints the line when it is new. */
static enum admin_progress judge(struct wait *wait) {
    const struct admin_asker *asker = &wait->session->asker;
    struct buf line = {0};
    enum admin_progress progress = ADMIN_UNDER_WAY;
    if (asker->status == STATUS_NOT_FOUND) {
        buf_printf(&line, "placement has a new leader, which does not know this operator: check "
                          "`flotilla admin ranges`, and try again");
        progress = ADMIN_FAILED;
    } else if (!asker->json) { /* placement is away for a moment */
        buf_assign(&line, slice_from_buf(&asker->text));
    } else {
        progress = wait->goal->judge(wait->goal->ctx, &line);
    }
    admin_name_nodes(&wait->names, &line);
    if (!wait->session->shared->json &&
        !slice_equal(slice_from_buf(&line), slice_from_buf(&wait->told))) {
        uint64_t ms = (rpc_loop_now_us(asker->loop) - wait->began_us) / 1000;
        admin_printf(stdout, "%4" PRIu64 ".%03" PRIu64 " s  %s\n", ms / 1000, ms % 1000,
                     buf_text(&line));
        (void)fflush(stdout); /* for whoever watches */
    }
    buf_done(&wait->told);
    wait->told = line;
    return progress;
}

/* A complaint is one line. */
static void join_lines(struct buf *text) {
    struct buf joined = {0};
    const char *rest = buf_text(text);
    for (const char *end; (end = strstr(rest, AWAIT_NEXT_LINE));
         rest = end + strlen(AWAIT_NEXT_LINE))
        buf_printf(&joined, "%.*s; ", (int)(end - rest), rest);
    buf_printf(&joined, "%s", rest);
    buf_done(text);
    *text = joined;
}

bool admin_await(struct admin_session *session, const struct admin_goal *goal) {
    struct admin_asker *asker = &session->asker;
    const uint64_t timeout_s = session->shared->timeout_s;
    struct wait wait = {.session = session, .goal = goal, .began_us = rpc_loop_now_us(asker->loop)};
    const uint64_t deadline_us = wait.began_us + timeout_s * 1000000;
    enum admin_progress progress;
    if (!session->shared->json) admin_node_names_load(&wait.names, asker);
    while ((progress = judge(&wait)) == ADMIN_UNDER_WAY &&
           rpc_loop_now_us(asker->loop) < deadline_us) {
        const struct placement_admin_request request = goal->next(goal->ctx);
        rpc_loop_pause(asker->loop, AWAIT_LOOK_US);
        (void)!admin_ask(asker, &request); /* judge reads the outcome */
    }
    join_lines(&wait.told);
    if (progress == ADMIN_FAILED) common_complain(asker->command, &wait.told);
    if (progress == ADMIN_UNDER_WAY)
        common_complain_text(asker->command,
                             "not done within %" PRIu64 " s: %s; it continues in the background%s",
                             timeout_s, buf_text(&wait.told),
                             goal->needs_command ? ": run the command again to finish" : "");
    admin_node_names_done(&wait.names);
    buf_done(&wait.told);
    return progress == ADMIN_REACHED;
}
