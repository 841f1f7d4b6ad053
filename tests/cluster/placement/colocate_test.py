#!/usr/bin/python3
"""Two ranges that one slow client writes together get one leader node and one worker, and leave a
drained node together."""

import signal

from cluster import PATIENT_CLOCK, Cluster, wait_until


def leaders(c: Cluster) -> set[int]:
    return {r["leader_node"] for r in c.admin("ranges")["ranges"]}


def wait_together(c: Cluster, but_not_on: int = 0) -> int:
    def node() -> int:
        found = leaders(c)
        return found.pop() if len(found) == 1 and but_not_on not in found else 0
    return int(wait_until("one node leads both ranges", node, poll_s=0.2))


def main() -> None:
    with Cluster(ranges=2, issuers=2, clock=PATIENT_CLOCK,
                 node_options=["--workers", 2]) as c:
        for number in (1, 2):
            c.admin("range", "transfer-leader", "--range", number, "--to-node", number)
        wait_until("they are led apart", lambda: leaders(c) == {1, 2}, poll_s=0.2)
        c.admin("schedulers", "resume", "all")
        load = c.bench("hot-pair", "--clients", 1, "--in-flight", 1, "--rate", 150,
                       "--limit", 10**15, "--duration-s", 600)
        first = wait_together(c)
        assert "2 ranges that commit together" in str(c.admin("operators", "list"))
        wait_until("they share a worker", lambda: all("range_migrated" in n.log() for n in c.nodes))
        c.admin("node", "drain", first, "--no-wait")
        wait_together(c, but_not_on=first)
        load.child.send_signal(signal.SIGINT)
        c.finish_bench(load)


if __name__ == "__main__":
    main()
