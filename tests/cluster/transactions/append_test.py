#!/usr/bin/python3
"""Interactive transactions on lists in five ranges, while a leader, the router and placement are
killed and a leader is paused: the history is strictly serializable."""

# Takes about 35 s.

import json
import signal
import sys

from cluster import Cluster

LISTS = 16  # new ones between two faults


def main():
    with Cluster(nodes=3, split_keys="append/1,append/3,append/4,append/7") as c:
        bench = c.bench("append", "--duration-s", 600, "--think-ms", 2, "--history", c.path("history"))
        c.wait_new_keys(LISTS, bench)
        for victim in (c.nodes[c.leader_of("append/1")[1]], c.router, c.placement, c.router):
            victim.kill()
            victim.start()
            c.wait_new_keys(LISTS, bench)
        c.wait_led()
        leader = c.leader_of("append/4")[1]
        c.nodes[leader].pause()
        c.wait_led(except_node=c.node_id(leader))
        c.nodes[leader].resume()
        c.wait_new_keys(LISTS, bench)
        bench.child.send_signal(signal.SIGINT)
        figures = c.finish_bench(bench)
        print(figures)
        assert figures["strictly_serializable"] and figures["conflicts"] > 0, figures
        with open(c.path("history")) as lines:
            types = [json.loads(line)["type"] for line in lines]
        assert types.count("ok") > figures["committed"] > 100 and "info" not in types, figures


if __name__ == "__main__":
    sys.exit(main())
