#!/usr/bin/python3
"""Placement looks after the cluster by itself: what a lost node had gets new replicas, and a node that
comes is given its share. What people want of nodes is done, too: one is drained, another removed.
Meanwhile clients write, and nothing that was acknowledged is lost."""

# Takes about 50 s.
# Only in CI: it needs several seconds of processor time.

import json
import sys

import cluster
from cluster import Cluster, run, wait_until

REPLACE_AFTER_S = 3
c = None


def alive(status):
    return {node["id"] for node in status["nodes"] if node["alive"]}


def whole(status):
    """Every range has three voters, all on nodes that are there."""
    there = alive(status)
    return all(len(r["nodes"]) == 3 and set(r["nodes"]) <= there and set(r["roles"]) == {"voter"}
               and r["leader_node"] in there for r in status["ranges"])


def replicas_on(status, node_id):
    return sum(node_id in r["nodes"] for r in status["ranges"])


def admin(*arguments, refused=False):
    """Its output; or, of one that is to be refused, the complaint."""
    code, out, err = run(["admin", *arguments, "--placement", c.placement_address], timeout_s=90)
    assert code == (1 if refused else 0), (arguments, out, err)
    return err if refused else out


def node(name):
    return json.loads(admin("nodes", name, "--json"))["nodes"][0]


def a_lost_node_is_replaced():
    lost = c.node_id(0)
    assert replicas_on(c.status(), lost) > 0
    c.nodes[0].kill()

    def repaired():
        status = c.status()
        return status and lost not in alive(status) and whole(status) and status
    status = wait_until("every range has three live replicas again", repaired, 60)
    assert replicas_on(status, lost) == 0, status
    admin("node", "forget", "--yes", lost)
    assert lost not in {n["id"] for n in c.status()["nodes"]}


def a_new_node_gets_its_share():
    c.nodes.append(c.make_node(5, options=("--name", "fifth")).start())

    def filled():
        status = c.status()
        return status and whole(status) and replicas_on(status, c.node_id(4)) >= 8 and status
    wait_until("the new node has its share of 48 replicas on four nodes", filled, 60)
    assert node("fifth")["id"] == c.node_id(4)


def a_drained_node_leads_nothing():
    drained = c.node_id(1)
    admin("node", "drain", drained)
    status = c.status()
    assert all(r["leader_node"] != drained for r in status["ranges"]), status
    assert node(drained)["state"] == "draining" and replicas_on(status, drained) > 0
    admin("node", "undrain", drained)
    assert node(drained)["state"] == "up"


def a_removed_node_has_nothing():
    admin("node", "rename", c.node_id(2), "third")
    assert f"node remove {c.node_id(2)}" in admin("node", "forget", "--yes", "third", refused=True)
    admin("node", "remove", "third")
    assert node("third")["replicas"] == 0
    wait_until("all ranges are whole", lambda: (s := c.status()) and whole(s), 10)
    gone = c.nodes[2]
    assert gone.stop() == 0
    admin("node", "forget", "--yes", "third")
    gone.launch()
    assert gone.wait() == 1 and "removed from the cluster for good" in gone.log(), gone.tail()


def ranges_end_where_rules_do_and_are_merged_without_them():
    def starts():
        return {r["start"] for r in c.wait_led()["ranges"]}
    before = starts()
    admin("settings", "set", "merge-after", "1s")
    admin("rules", "set", "--start", "zz/a", "--end", "zz/b")
    admin("rules", "set", "--start", "zz/b", "--end", "zz/c")
    wait_until("ranges are split at the borders", lambda: starts() == before | {"zz/a", "zz/b", "zz/c"}, 60)
    admin("rules", "set", "--start", "zz/b", "--replicas", 0)
    wait_until("the border that is none any more goes", lambda: starts() == before | {"zz/a", "zz/b"}, 60)


def a_node_that_a_quorum_needs_is_not_called_drained():
    away, needed = c.node_id(1), c.node_id(3)
    c.nodes[1].kill()
    c.wait_status("the planner misses it", lambda s: away not in alive(s) and s["problems_total"])
    wait_until("the drain wants --force",
               lambda: "--force" in admin("node", "drain", needed, "--timeout-s", 2, refused=True), 60)
    admin("node", "drain", needed, "--force")


def main():
    global c
    with Cluster(nodes=4, ranges=16, replication=3, schedulers=True,
                 placement_options=["--replace-after", f"{REPLACE_AFTER_S}s"]) as c:
        admin("settings", "set", "balance-interval", "500ms")
        load = c.steady_load(100)
        a_lost_node_is_replaced()
        a_new_node_gets_its_share()
        a_drained_node_leads_nothing()
        a_removed_node_has_nothing()
        ranges_end_where_rules_do_and_are_merged_without_them()
        c.end_load(load)
        a_node_that_a_quorum_needs_is_not_called_drained()
    print("ok")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
