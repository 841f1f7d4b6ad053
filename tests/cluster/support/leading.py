"""Puts a range's leader where a test needs it."""

import cluster

# Options of nodes: with them, a busy machine does not move it again.
STEADY = cluster.PATIENT_CLOCK


def lead(c, key, index):
    """Returns once c.nodes[index] leads the range of the key."""
    def range_in(status):
        return next(row for row in status["ranges"]
                    if row["start"] <= key and (not row["end"] or key < row["end"]))
    node_id, row = c.node_id(index), range_in(c.wait_led())
    if row["leader_node"] != node_id:
        c.admin("range", "transfer-leader", "--range", row["id"], "--to-node", node_id)
        cluster.wait_until("the leader has moved",
                           lambda: range_in(c.wait_led())["leader_node"] == node_id)
