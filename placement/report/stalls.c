#include "placement/report/stalls.h"

#include <inttypes.h>

/* A transaction may hold a lock for update until its deadline, which is at most so far away. */
#define TRANSACTION_MS_MAX 300000U

#define TAKES_NO_WRITES "leads a range that takes no writes"

static const struct {
    const char *name, *what, *advice;
} words[STALL_CAUSES] = {
    [STALL_OTHER] = {"other", TAKES_NO_WRITES,
                     "read the node's log; `flotilla admin range transfer-leader` gives the "
                     "range another leader"},
    [STALL_WORKER] = {"worker", "has a stalled worker",
                      "check whether its disk answers, and whether its machine is short of memory "
                      "or processor time"},
    [STALL_NO_ROOM] = {"no_room", "leads ranges and refuses their writes, as disks are full",
                       "free space, delete data, or add a node"},
    [STALL_TIMESTAMPS] = {"timestamps", "gets no timestamps, so its writes wait",
                          "check placement's leader and its disk, and the network between the two"},
    [STALL_QUORUM] = {"quorum", TAKES_NO_WRITES ": no majority acknowledges them",
                      "check the disks of the range's other nodes, and the network to them: "
                      "`flotilla admin ranges` names them"},
    [STALL_APPLY] = {"apply", TAKES_NO_WRITES ": what is committed is not applied",
                     "check the node's disk, and read its log"},
    [STALL_FROZEN] = {"frozen", TAKES_NO_WRITES ": it is frozen for a merge",
                      "the merge needs the leader of the range before it, and the replicas of "
                      "both: `flotilla admin ranges --problems`"},
    [STALL_RECOVERY] = {"recovery", TAKES_NO_WRITES ": its unsafe recovery has not ended",
                        "run `flotilla admin unsafe-recover` again"},
    [STALL_ELECTIONS] = {"elections", TAKES_NO_WRITES ": its leader keeps changing",
                         "check the network between its nodes and their load, or raise their "
                         "--election-timeout-ms"},
    [STALL_OVERLOAD] = {"overload", TAKES_NO_WRITES ": the node is overloaded",
                        "send less, or add nodes; a restart does not help. `flotilla admin hot` "
                        "shows the load"},
    [STALL_LOCK] = {"lock", "refuses writes because of a transaction that does not end",
                    "`flotilla admin contention` names it; it ends when all its ranges take "
                    "writes"},
    [STALL_UPDATE_LOCK] = {"update_lock", "keeps writes waiting for a lock for update",
                           "`flotilla admin contention` names the key, its holder, and the command "
                           "that ends it"},
    [STALL_EXPIRY] = {"expiry", "has leases or holds that are overdue",
                      "they end when their keys can be written: follow the other findings, and "
                      "see `flotilla admin contention`"},
    [STALL_REFUSED_HOLDS] = {"refused_holds", "has lapsed holds whose give-back was refused",
                             "`flotilla hold list` shows them; mend their keys, and run "
                             "`flotilla hold release`"},
};

const struct stall *placement_stall_of(const struct placement_node_status *node,
                                       enum stall_cause cause) {
    const struct stall *stall = &node->figures.stalls.by_cause[cause];
    return node->alive && stall->ms > 0 ? stall : NULL;
}

/* A refused give-back concerns one customer, and no restart makes it better or worse. */
static bool is_unhealthy(const struct stall *stall, enum stall_cause cause) {
    if (cause == STALL_UPDATE_LOCK) return stall->ms > TRANSACTION_MS_MAX;
    return cause != STALL_REFUSED_HOLDS;
}

static void add_stall(const struct stall *stall, enum stall_cause cause, cJSON *object) {
    struct buf what = {0};
    buf_printf(&what, "%s", words[cause].what);
    if (stall->range_id != 0) {
        buf_printf(&what, " (range %" PRIu64, stall->range_id);
        if (stall->count > 1) buf_printf(&what, ", and %" PRIu32 " more", stall->count - 1);
        buf_printf(&what, ")");
    }
    json_add_text(object, "cause", words[cause].name);
    json_add_u64(object, "range", stall->range_id);
    json_add_u64(object, "count", stall->count);
    json_add_u64(object, "since_ms_ago", stall->ms);
    json_add_bool(object, "unhealthy", is_unhealthy(stall, cause));
    json_add_text(object, "what", buf_text(&what));
    json_add_text(object, "advice", words[cause].advice);
    buf_done(&what);
}

void placement_stalls_add_json(const struct placement_node_status *node, cJSON *object) {
    cJSON *list = json_add_array(object, "stalls");
    for (enum stall_cause cause = STALL_OTHER; cause < STALL_CAUSES; cause++) {
        const struct stall *stall = placement_stall_of(node, cause);
        if (stall) add_stall(stall, cause, json_add_object(list, NULL));
    }
}
