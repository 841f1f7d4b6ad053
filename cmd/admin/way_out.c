#include "cmd/admin/way_out.h"

#include <inttypes.h>
#include <string.h>

#include "base/memory.h"

#define ASK_TIMEOUT_US 2000000U
#define ROUND_PAUSE_US 100000U
/* A feed that runs is behind by about a second. */
#define FEED_STOPPED_MS 10000U
#define FEED_PREFIX "feed/"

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

/* ---- findings ---- */

/* Whether the node is alive, and any leader has it in that list. */
static bool is_listed(const cJSON *status, const char *list, const cJSON *node) {
    if (!cJSON_IsTrue(admin_item(node, "alive"))) return false;
    uint64_t node_id = admin_number(node, "id");
    const cJSON *leader, *item;
    cJSON_ArrayForEach(leader, admin_item(status, "nodes")) {
        cJSON_ArrayForEach(item, admin_item(leader, list)) {
            if (admin_number(item, "node") == node_id) return true;
        }
    }
    return false;
}

/* Nothing shows that the node is far behind, but nothing shows yet that it is not. */
static bool is_unconfirmed(const cJSON *status, const cJSON *node) {
    if (!cJSON_IsTrue(admin_item(node, "alive")) || admin_item(node, "problem") ||
        is_listed(status, "followers_lagging", node))
        return false;
    return cJSON_IsTrue(admin_item(node, "unreported")) ||
           is_listed(status, "followers_unconfirmed", node);
}

bool admin_is_any_node_unconfirmed(const cJSON *status) {
    const cJSON *node;
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        if (is_unconfirmed(status, node)) return true;
    }
    return false;
}

static void find_stopped_feeds(const cJSON *status, admin_way_out_fn *found, void *ctx) {
    const cJSON *hold;
    cJSON_ArrayForEach(hold, admin_item(status, "holds")) {
        if (strcmp(admin_text(hold, "kind"), "feed") != 0 ||
            strcmp(admin_text(hold, "state"), "active") != 0 ||
            (admin_item(hold, "lag_ms") && admin_number(hold, "lag_ms") < FEED_STOPPED_MS))
            continue;
        const char *name = admin_text(hold, "name");
        if (strncmp(name, FEED_PREFIX, strlen(FEED_PREFIX)) == 0) name += strlen(FEED_PREFIX);
        struct buf what = {0}, advice = {0};
        buf_printf(&what, "feed %s is behind, and keeps old versions on disks that are full", name);
        buf_printf(&advice, "run it again, or give it up with `flotilla feed drop %s`", name);
        found(ctx, NULL, buf_text(&what), buf_text(&advice));
        buf_done(&what);
        buf_done(&advice);
    }
}

void admin_find_ways_out(const cJSON *status, admin_way_out_fn *found, void *ctx) {
    const cJSON *node;
    uint32_t full = 0, running = 0; /* a node that this program cannot reach may have room */
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        running +=
            cJSON_IsTrue(admin_item(node, "answers")) || cJSON_IsTrue(admin_item(node, "alive"));
        full += cJSON_IsTrue(admin_item(node, "disk_at_reserve")) != 0;
    }
    if (full > 0 && full == running)
        found(ctx, NULL, "the cluster is full, and takes no new data",
              "enlarge the disks, or delete keys (`flotilla delete-span`) and wait for the "
              "retention; `flotilla admin holds list` shows what keeps old versions longer");
    cJSON_ArrayForEach(node, admin_item(status, "nodes")) {
        bool named = strcmp(admin_text(node, "unfit"), "full") == 0; /* by placement */
        if (full < running && !named && cJSON_IsTrue(admin_item(node, "disk_at_reserve")))
            found(ctx, node, "is down to the reserve of its disk",
                  "enlarge the disk, add a node, or delete keys and wait for the retention");
        if (is_listed(status, "followers_lagging", node))
            found(ctx, node, "has replicas that need a snapshot or are far behind",
                  "stop no other node until it has caught up; if that does not happen, check its "
                  "disk, its network and --snapshot-bytes-per-s");
        if (is_unconfirmed(status, node))
            found(ctx, node, "has not yet shown that it is caught up",
                  "stop no other node, and wait; if it persists, check its disk and its network to "
                  "the other nodes");
    }
    if (full > 0) find_stopped_feeds(status, found, ctx);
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

static void ask_nodes(struct rpc_loop *loop, const cJSON *nodes, struct round *round) {
    struct question *questions =
        memory_zalloc(((size_t)cJSON_GetArraySize(nodes) + 1) * sizeof(*questions));
    uint32_t count = 0;
    const cJSON *node;
    cJSON_ArrayForEach(node, nodes) {
        if (cJSON_IsTrue(admin_item(node, "down")) || !admin_item(node, "address")) continue;
        struct question *question = &questions[count++];
        *question = (struct question){.round = round,
                                      .node_id = admin_number(node, "id"),
                                      .leads = admin_number(node, "leaders") > 0,
                                      .client = rpc_client_new(loop, admin_text(node, "address"))};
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
    ask_nodes(asker->loop, admin_item(asker->json, "nodes"), &round);
    if (round.needed > 0)
        buf_printf(why,
                   "%" PRIu64 " ranges need it until node %" PRIu64
                   " has caught up: wait, or give --force",
                   round.needed, round.behind);
    else if (round.unasked)
        buf_printf(why,
                   "node %" PRIu64 " does not say whether its followers are caught up: check the "
                   "way to it with `flotilla admin status`, or give --force",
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
