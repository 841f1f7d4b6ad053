#include "cmd/admin/safeguards.h"

#include "program/common.h"
#include "rpc/node/node_status.h"

#define ASK_US UINT64_C(1000000)
#define PAUSE_US 50000U

struct question {
    bool are_on;
    bool is_answered, is_confirmed;
};

static void answered(void *ctx, const struct rpc_status *status,
                     const struct rpc_node_status *node) {
    struct question *question = ctx;
    question->is_answered = true;
    question->is_confirmed = node && node->safeguards == question->are_on;
}

static bool confirms(struct rpc_loop *loop, const char *address, bool are_on, uint64_t until_us) {
    struct rpc_client *client = rpc_client_new(loop, address);
    struct question question = {.are_on = are_on};
    for (;;) {
        question.is_answered = false;
        rpc_node_status_ask(client, true, ASK_US, answered, &question);
        (void)rpc_loop_run_until(loop, &question.is_answered, 2 * ASK_US); /* `question` tells */
        if (question.is_confirmed || rpc_loop_now_us(loop) >= until_us) break;
        rpc_loop_pause(loop, PAUSE_US);
    }
    rpc_client_free(client);
    return question.is_confirmed;
}

void admin_await_safeguards(struct admin_asker *asker, bool are_on) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_NODES};
    struct placement_report report = {0};
    struct buf why = {0};
    if (!admin_ask(asker, &request) || !admin_decode_nodes(asker, &report, &why))
        common_complain_text(asker->command,
                             "the setting is stored, but the nodes could not be asked whether they "
                             "have received it: %s",
                             buf_text(why.len > 0 ? &why : &asker->text));
    const uint64_t until_us = rpc_loop_now_us(asker->loop) + asker->timeout_us;
    for (size_t i = 0; i < report.node_count; i++) {
        const struct placement_report_node *node = &report.nodes[i];
        if (node->alive && !confirms(asker->loop, node->address, are_on, until_us))
            common_complain_text(asker->command,
                                 "the setting is stored, but node %s has not confirmed it; "
                                 "that node follows it from its next heartbeat on",
                                 placement_report_word(&report, node->id).text);
    }
    placement_report_done(&report);
    buf_done(&why);
}
