#include "cmd/admin/way_out.h"

#include <inttypes.h>

#include "base/memory.h"

#define ASK_TIMEOUT_US 2000000U
#define ROUND_PAUSE_US 100000U

static void add_follower(cJSON *list, const struct range_lag *lag, uint32_t ranges) {
    if (ranges == 0) return;
    cJSON *item = json_add_object(list, NULL);
    json_add_u64(item, "node", lag->node_id);
    json_add_u64(item, "ranges", ranges);
}

void admin_add_way_out(cJSON *object, const struct rpc_node_status *node) {
    json_add_bool(object, "disk_at_reserve", node->disk_at_reserve);
    cJSON *lagging = json_add_array(object, "followers_lagging");
    cJSON *unconfirmed = json_add_array(object, "followers_unconfirmed");
    for (uint32_t i = 0; i < node->lag_count; i++) {
        add_follower(lagging, &node->lags[i], node->lags[i].lagging);
        add_follower(unconfirmed, &node->lags[i], node->lags[i].unconfirmed);
    }
}

void admin_mark_followers(struct placement_report *status, const struct rpc_node_status *leader) {
    for (uint32_t i = 0; i < leader->lag_count; i++) {
        const struct range_lag *lag = &leader->lags[i];
        struct placement_report_node *follower = placement_report_find_node(status, lag->node_id);
        if (!follower) continue;
        if (lag->lagging > 0) follower->probe.lagging = true;
        if (lag->unconfirmed > 0) follower->probe.unconfirmed = true;
    }
}

/* ---- before a node stops ---- */

struct round {
    uint64_t node_id; /* that is to stop */
    uint32_t waiting;
    bool over;
    uint64_t needed;  /* ranges */
    uint64_t behind;  /* one of the other nodes that are not caught up; 0: none */
    uint64_t unasked; /* one of the leaders that did not answer; 0: none */
};

struct question {
    struct round *round;
    uint64_t node_id;
    bool leads;
    struct rpc_client *client;
};

static void answered(void *ctx, const struct rpc_status *status,
                     const struct rpc_node_status *node) {
    const struct question *question = ctx;
    struct round *round = question->round;
    round->over = --round->waiting == 0;
    if (!node && question->leads) round->unasked = question->node_id;
    for (uint32_t i = 0; node && i < node->lag_count; i++) {
        const struct range_lag *lag = &node->lags[i];
        if (lag->node_id == round->node_id)
            round->needed += lag->needed;
        else if (lag->unconfirmed > 0)
            round->behind = lag->node_id;
    }
}

static void ask_nodes(struct rpc_loop *loop, const struct placement_report *answer,
                      struct round *round) {
    struct question *questions = memory_zalloc((answer->node_count + 1) * sizeof(*questions));
    uint32_t count = 0;
    for (size_t i = 0; i < answer->node_count; i++) {
        const struct placement_report_node *node = &answer->nodes[i];
        if (node->down || !node->address[0]) continue;
        struct question *question = &questions[count++];
        *question = (struct question){.round = round,
                                      .node_id = node->id,
                                      .leads = node->leaders > 0,
                                      .client = rpc_client_new(loop, node->address)};
        rpc_node_status_ask(question->client, true, ASK_TIMEOUT_US, answered, question);
    }
    round->waiting = count;
    if (count > 0) rpc_loop_wait(loop, &round->over);
    for (uint32_t i = 0; i < count; i++)
        rpc_client_free(questions[i].client);
    memory_free(questions);
}

static bool may_stop_now(struct admin_asker *asker, uint64_t node_id, struct buf *why) {
    struct round round = {.node_id = node_id};
    if (!admin_ask(asker, &(struct placement_admin_request){.what = PLACEMENT_ADMIN_NODES})) {
        buf_append(why, slice_from_buf(&asker->text));
        return false;
    }
    struct placement_report answer = {0};
    bool readable = admin_decode_nodes(asker, &answer, why);
    if (readable) ask_nodes(asker->loop, &answer, &round);
    placement_report_done(&answer);
    if (!readable) return false;
    if (round.needed > 0)
        buf_printf(why,
                   "%" PRIu64 " ranges need it until node %" PRIu64
                   " has caught up: wait, or give --force",
                   round.needed, round.behind);
    else if (round.unasked)
        buf_printf(why,
                   "node %" PRIu64 " does not say whether its followers are caught up: check the "
                   "connection to it with `flotilla admin status`, or give --force",
                   round.unasked);
    return round.needed == 0 && round.unasked == 0;
}

/* Twice, since a leadership that moves during a round may be missed by it. */
bool admin_may_stop_node(const struct admin_asker *asker, uint64_t node_id, struct buf *why) {
    struct admin_asker own = *asker;
    own.text = (struct buf){0};
    own.json = NULL;
    bool may = may_stop_now(&own, node_id, why);
    if (may) {
        rpc_loop_pause(own.loop, ROUND_PAUSE_US);
        may = may_stop_now(&own, node_id, why);
    }
    buf_done(&own.text);
    cJSON_Delete(own.json);
    return may;
}
