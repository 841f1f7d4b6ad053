#include "cmd/admin/removal.h"

#include <inttypes.h>

#include "cmd/admin/admin_ask.h"

/* An answer about one node has no other's name, and no answer has that of a forgotten one. */
static void print_missing(const cJSON *answer, struct buf *out) {
    const cJSON *id = NULL;
    const cJSON *node = NULL;
    buf_printf(out, "start the missing nodes (");
    cJSON_ArrayForEach(id, admin_item(answer, "missing_nodes")) {
        buf_printf(out, "%.0f", id->valuedouble);
        cJSON_ArrayForEach(node, admin_item(answer, "nodes")) {
            if ((double)admin_number(node, "id") == id->valuedouble)
                buf_printf(out, ": %s", admin_text(node, "name"));
        }
        buf_printf(out, "%s", id->next ? ", " : "");
    }
    buf_printf(out, ")");
}

void admin_advise_on_majority(const cJSON *answer, struct buf *out) {
    const cJSON *id = NULL;
    print_missing(answer, out);
    if (cJSON_IsObject(admin_item(answer, "standby"))) {
        buf_printf(out, "; if they are gone for good, and the primary has all its data, empty this "
                        "standby and let it follow again");
        return;
    }
    buf_printf(out, "; only if they are gone for good, run `flotilla admin unsafe-recover");
    cJSON_ArrayForEach(id, admin_item(answer, "missing_nodes")) {
        buf_printf(out, " %.0f", id->valuedouble);
    }
    buf_printf(out, "`, which may lose acknowledged writes");
}

bool admin_removal_lacks_majority(const cJSON *answer, struct buf *why) {
    uint64_t ranges = admin_number(answer, "ranges_without_majority");
    if (ranges == 0) return false;
    buf_printf(why,
               "%" PRIu64 " ranges of node %" PRIu64
               " have lost their majority, and no replica can move without one: ",
               ranges, admin_number(admin_first(answer, "nodes"), "id"));
    admin_advise_on_majority(answer, why);
    buf_printf(why, ". If they are running, see `flotilla admin status`");
    return true;
}

static bool has_begun(const cJSON *node) {
    return strcmp(admin_text(node, "state"), "removing") == 0;
}

bool admin_removal_lacks_nodes(const cJSON *answer, struct buf *why) {
    const cJSON *shortage = admin_item(answer, "shortage");
    if (!shortage) return false;
    const cJSON *node = admin_first(answer, "nodes");
    bool by_rule = cJSON_IsTrue(admin_item(shortage, "by_rule"));
    buf_printf(why,
               "too few nodes would remain: %s asks for %" PRIu64 " replicas of range %" PRIu64
               ", and without node %" PRIu64 " only %" PRIu64 " nodes can hold one; first ",
               by_rule ? "a rule" : "the replication factor", admin_number(shortage, "replicas"),
               admin_number(shortage, "range"), admin_number(node, "id"),
               admin_number(shortage, "nodes"));
    if (admin_number(shortage, "nodes_away") > 0)
        buf_printf(why, "start or undrain the others (`flotilla admin nodes`), or ");
    buf_printf(why, "start a new node with an empty --data-dir");
    if (by_rule)
        buf_printf(why, " where the rule allows, or change the rule (`flotilla admin rules get`)");
    if (has_begun(node))
        buf_printf(why, "; `flotilla admin node undrain %" PRIu64 "` cancels the pending removal",
                   admin_number(node, "id"));
    return true;
}

/* A removal that was begun is resumed without a second warning. */
bool admin_removal_crowds(const cJSON *answer, struct buf *why) {
    const cJSON *node = admin_first(answer, "nodes");
    uint64_t ranges = admin_number(answer, "isolation_needs");
    if (ranges == 0 || has_begun(node)) return false;
    buf_printf(why,
               "no other node can stand in for node %" PRIu64 " (%s): %" PRIu64
               " ranges would have replicas that share a failure domain; add a node there first, "
               "or give --force",
               admin_number(node, "id"), admin_text(node, "labels"), ranges);
    return true;
}
