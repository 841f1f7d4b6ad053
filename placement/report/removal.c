#include "placement/report/removal.h"

#include <inttypes.h>
#include <string.h>

/* An answer about one node has no other's name, and no answer has that of a forgotten one. */
static void print_missing(const struct placement_report *answer, struct buf *out) {
    buf_printf(out, "start the missing nodes (");
    for (size_t i = 0; i < answer->missing_node_count; i++) {
        uint64_t id = answer->missing_nodes[i];
        const struct placement_report_node *node = placement_report_find_node(answer, id);
        buf_printf(out, "%s%s", i > 0 ? ", " : "", placement_report_word(answer, id).text);
        if (node && strcmp(node->name, node->address) == 0) buf_printf(out, ": %s", node->address);
    }
    buf_printf(out, ")");
}

void placement_advise_on_majority(const struct placement_report *answer, struct buf *out) {
    print_missing(answer, out);
    if (answer->standby.known) {
        buf_printf(out, "; if they are gone for good, and the primary has all its data, empty this "
                        "standby and let it follow again");
        return;
    }
    buf_printf(out, "; only if they are gone for good, run `flotilla admin unsafe-recover");
    for (size_t i = 0; i < answer->missing_node_count; i++)
        buf_printf(out, " %s", placement_report_argument(answer, answer->missing_nodes[i]).text);
    buf_printf(out, "`, which may lose acknowledged writes");
}

static struct placement_node_word subject_word(const struct placement_report *answer) {
    return placement_report_word(answer, placement_report_subject(answer)->id);
}

bool placement_removal_lacks_majority(const struct placement_report *answer, struct buf *why) {
    uint64_t ranges = answer->ranges_without_majority;
    if (ranges == 0) return false;
    buf_printf(why,
               "%" PRIu64
               " ranges of node %s have lost their majority, and no replica can move without one: ",
               ranges, subject_word(answer).text);
    placement_advise_on_majority(answer, why);
    buf_printf(why, ". If they are running, see `flotilla admin status`");
    return true;
}

static bool has_begun(const struct placement_report_node *node) {
    return placement_report_node_is(node, PLACEMENT_NODE_REMOVING);
}

bool placement_removal_lacks_nodes(const struct placement_report *answer, struct buf *why) {
    const struct placement_report_shortage *shortage = &answer->shortage;
    if (!shortage->known) return false;
    const struct placement_report_node *node = placement_report_subject(answer);
    buf_printf(why,
               "too few nodes would remain: %s asks for %" PRIu64 " replicas of range %" PRIu64
               ", and without node %s only %" PRIu64 " nodes can hold one; first ",
               shortage->by_rule ? "a rule" : "the replication factor", shortage->replicas,
               shortage->range, subject_word(answer).text, shortage->nodes);
    if (shortage->nodes_away > 0)
        buf_printf(why, "start or undrain the others (`flotilla admin nodes`), or ");
    buf_printf(why, "start a new node with an empty --data-dir");
    if (shortage->by_rule)
        buf_printf(why, " where the rule allows, or change the rule (`flotilla admin rules get`)");
    if (has_begun(node))
        buf_printf(why, "; `flotilla admin node undrain %s` cancels the pending removal",
                   placement_report_argument(answer, node->id).text);
    return true;
}

/* A removal that was begun is resumed without a second warning. */
bool placement_removal_crowds(const struct placement_report *answer, struct buf *why) {
    const struct placement_report_node *node = placement_report_subject(answer);
    uint64_t ranges = answer->isolation_needs;
    if (ranges == 0 || has_begun(node)) return false;
    buf_printf(why,
               "no other node can stand in for node %s (%s): %" PRIu64
               " ranges would have replicas that share a failure domain; add a node there first, "
               "or give --force",
               subject_word(answer).text, node->labels, ranges);
    return true;
}
