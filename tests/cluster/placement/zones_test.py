#!/usr/bin/python3
"""Three zones of two nodes and a member of placement each. The zone of placement's leader, which
also leads every range, is cut off: the other two serve, it acknowledges nothing, every range keeps
one replica per zone, and nothing is lost when it is back."""

# Takes about 30 s.
# Only in CI: it needs several seconds of processor time.

import cluster
import zones
from cluster import Cluster, Process, wait_served

REPLACE_AFTER_MS = 4000


def labels(status):
    return {node["id"]: node["labels"] for node in status["nodes"]}


def one_per_zone(status):
    return all(sorted(labels(status)[node] for node in r["nodes"])
               == ["zone=zone1", "zone=zone2", "zone=zone3"] for r in status["ranges"])


def cut_and_heal(c, zone_of):
    zone = zone_of[c.leading_member()]
    label = f"zone={zone.name}"
    c.admin("settings", "set", "leaders-after", "1s")
    c.admin("rules", "set", "--spread-over", "zone", "--leader-in", label)
    c.wait_status("the rule holds", lambda s: one_per_zone(s) and not s["operators"] and all(
        labels(s).get(r["leader_node"]) == label for r in s["ranges"]))
    load = c.steady_load(100)

    zone.cut()
    inside = next(node for node in c.nodes if zone_of[node] is zone)
    put = Process("put", c.directory, ["put", "minority", "1", "--timeout-ms", 2000, "--router",
                                       f"{zone.host}:{inside.port}"], wrapper=zone.wrapper).launch()
    wait_served(load)
    assert put.wait() in (3, 4), put.tail()
    status = c.wait_status("placement tells of the loss", lambda s: all(
        r["leader_node"] for r in s["ranges"]) and 2 == sum(
            not n["alive"] for n in s["nodes"]) and s["problems_total"])
    assert not status["healthy"], status
    for _ in range(REPLACE_AFTER_MS // 1000):  # each takes more than a second
        wait_served(load)
    status = c.wait_status("placement answers", bool)
    assert one_per_zone(status), status

    zone.heal()
    c.wait_status("all is as before", lambda s: s["healthy"] and one_per_zone(s) and all(
        labels(s).get(r["leader_node"]) == label for r in s["ranges"]))
    wait_served(load)
    figures = c.end_load(load)
    print(f"the majority side served every write within {figures['max_ms']:.0f} ms; {figures}")


def main():
    if not zones.enter():
        cluster.skip("network namespaces with a bridge cannot be made here (iproute2, unshare)")
    c = Cluster(nodes=6, ranges=4, members=3, schedulers=True, node_options=["--workers", 1],
                placement_options=["--replace-after", f"{REPLACE_AFTER_MS}ms"])
    three = [zones.Zone(number, c.directory) for number in (1, 2, 3)]
    zone_of = {process: three[i % 3] for i, process in enumerate(c.members + c.nodes)}
    for node in c.nodes:
        node.arguments += ["--labels", f"zone={zone_of[node].name}"]
    zones.place(c, zone_of)
    with c:
        cut_and_heal(c, zone_of)


if __name__ == "__main__":
    cluster.need_binary()
    main()
