#!/usr/bin/python3
"""A node that keeps stalling is named by the status, and loses its leaders."""
# Takes about 10 s.

import time

import cluster

# A beat is late only after four ticks. So the machine's own stalls spoil no link, and the victim
# stands out.
CLOCK = ("--tick-ms", 200, "--heartbeat-ms", 200, *cluster.STEADY_LEADER)


def main():
    with cluster.Cluster(nodes=3, ranges=6, clock=CLOCK) as c:
        victim, victim_id = c.nodes[2], c.node_id(2)

        def stalls_until_shunned():
            victim.pause()
            time.sleep(1.1)  # the fault itself: longer than an election time-out
            victim.resume()
            time.sleep(0.5)
            status = c.status()
            node = next(node for node in status["nodes"] if node["id"] == victim_id)
            return node["unfit"] == "bad-link" and node["leaders"] == 0 and status

        status = cluster.wait_until("the node is unfit and leads nothing", stalls_until_shunned, 60)
        findings = [f for f in status["findings"] if f["what"].startswith("is unfit")]
        assert [finding["node"] for finding in findings] == [victim_id], findings

        def transfer_says_why():
            _, _, err = cluster.run(["admin", "range", "transfer-leader", "--range", 1, "--to-node",
                                     victim_id, "--placement", c.placement_address])
            return "which is unfit: its messages" in err

        cluster.wait_until("a transfer names the cause",
                           lambda: stalls_until_shunned() and transfer_says_why(), 60)


if __name__ == "__main__":
    main()
