#!/usr/bin/python3
"""Transfers and interactive transactions run while the coordinator and a leader are killed, paused
and cut off. Each load goes on after every fault, and verifies the data in the end."""

# Takes about 40 s.
# Only in CI: it needs several seconds of processor time.

import signal
import sys

import cluster
from cluster import Cluster, free_port
from proxy import EVERYBODY, Proxy

KEYS = 8  # between two faults; every load makes new keys when it commits
# What falls due during a fault keeps all eight in flight until the next one.
RESERVATIONS = ["--rate", 24, "--burst", 8, "--clients", 2, "--in-flight", 4, "--timeout-ms", 1000]
LOADS = {  # options of the cluster, and of the load
    "bank": ({"ranges": 4, "issuers": 4}, [*RESERVATIONS, "--issuers", 4, "--limit", 1000]),
    "append": ({"split_keys": "append/1,append/3,append/6"}, ["--think-ms", 10]),
}


def faults(c, proxies):
    """Yields whenever the load must go on."""
    def leader():
        return c.index_of(c.wait_led()["ranges"][0]["leader_node"])

    for victim in c.router, c.nodes[leader()]:
        victim.kill()
        victim.start()
        yield f"{victim.name} was killed"

    paused = leader()
    c.router.pause()
    c.nodes[paused].pause()
    c.wait_led(except_node=c.node_id(paused))
    c.router.resume()
    c.nodes[paused].resume()
    yield "the router and a leader were paused"

    cut = leader()
    proxies[cut].cut(c.router.child.pid)
    yield "the router is cut off from a leader"

    for index, proxy in enumerate(proxies):
        proxy.cut(EVERYBODY if index == cut else c.nodes[cut].child.pid, silent=True)
    c.wait_led(except_node=c.node_id(cut))
    for proxy in proxies:
        proxy.heal()
    yield "a leader was cut off from the other nodes"


def run(load):
    shape, options = LOADS[load]
    c = Cluster(nodes=3, **shape)
    proxies = [Proxy(free_port(), node.port) for node in c.nodes]
    for node, proxy in zip(c.nodes, proxies):
        node.arguments += ["--advertise", f"127.0.0.1:{proxy.port}"]
    with c:
        bench = c.bench(load, "--duration-s", 600, *options)
        c.wait_new_keys(KEYS, bench)
        for fault in faults(c, proxies):
            print(f"{load}: {fault}", flush=True)
            c.wait_new_keys(KEYS, bench)
        bench.child.send_signal(signal.SIGINT)  # ends the run, settles, verifies
        figures = c.finish_bench(bench)
        print(figures)
        if load == "append":
            assert figures["strictly_serializable"], figures
        else:
            cluster.expect_clean(figures)


if __name__ == "__main__":
    for name in sys.argv[1:] or LOADS:
        run(name)
