#!/usr/bin/python3
"""How long do users wait after a fault, as for an error message or a drain?

Times the waits that only real connections have. Run it on an idle machine."""

import argparse
import pathlib
import statistics
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "bench/harness"), str(ROOT / "tests/cluster/support")]

import cluster  # noqa: E402
import experiment  # noqa: E402
from cluster import Cluster, Process, run, wait_until  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402
from metrics import Growth, metric  # noqa: E402
from proxy import Proxy  # noqa: E402

BOUNDS_MS = {
    "relay_after_a_reset": 2500, "relay_after_silence": 7000, "put_through_a_relay": 1000,
    "watch_after_a_relay": 6000,  # a question that was lost with the relay takes twice as long
    "link_down_after_a_kill": 2000, "link_up_after_a_start": 3000, "link_down_after_a_freeze": 9000,
    "status_of_a_frozen_node": 4000, "refused_connection": 3000,
    "deadline_of_100_ms": 2000, "gap_when_placement_stops": 1000, "all_nodes_stop": 10000,
}


def time_ms(action, *arguments):
    began = time.monotonic()
    action(*arguments)
    return 1000 * (time.monotonic() - began)


def put(c, key):
    code, _, err = run(["put", key, "v", "--router", c.router_address,
                        "--timeout-ms", cluster.PATIENCE_MS])
    assert code == 0, err


def fail(*command):
    code, out, err = run(command)
    assert code not in (0, 2), out + err  # 2: a wrong command line


def relays():
    """The router alone loses its way to the leader."""
    c = Cluster(ranges=1, loops=1, clock=("--election-timeout-ms", 3000, "--heartbeat-ms", 300))
    proxies = [Proxy(cluster.free_port(), node.port) for node in c.nodes]
    for node, proxy in zip(c.nodes, proxies):
        node.arguments += ["--advertise", f"127.0.0.1:{proxy.port}"]
    watch = Process("watch", c.directory, ["watch", "--prefix", "k", "--router", c.router_address])
    with c:
        proxy = proxies[c.leader_of("k")[1]]
        watch.launch()
        wait_until("it watches", lambda: put(c, "k/first") or "k/first" in watch.log())
        proxy.cut(c.router.child.pid)
        yield "relay_after_a_reset", time_ms(put, c, "k/reset")
        wait_until("the watch is relayed", lambda: "k/reset" in watch.log())
        time.sleep(1.5)  # Only an idle watch asks a question that outlasts the relay.
        proxy.heal()
        wait_until("the relay is closed",
                   lambda: not any(metric(node, "rpc_node_relays_open") for node in c.nodes))
        put(c, "k/direct")
        yield "watch_after_a_relay", time_ms(wait_until, "told", lambda: "k/direct" in watch.log())
        watch.kill()
        proxy.cut(c.router.child.pid, silent=True)
        yield "relay_after_silence", time_ms(put, c, "k/silence")
        yield "put_through_a_relay", time_ms(put, c, "k/relayed")


def lost_node():
    """The only node is killed, started and frozen."""
    with Cluster(nodes=1, ranges=1, loops=1) as c:
        node = c.nodes[0]
        ask = ("admin", "metrics", "--address", f"127.0.0.1:{node.port}")
        put(c, "k")
        ups, downs = (Growth(f"rpc_link_{way}_total", c.router) for way in ("up", "down"))
        node.kill()
        yield "link_down_after_a_kill", time_ms(downs.wait)
        yield "refused_connection", max(
            time_ms(fail, *command.split(), "--router", f"127.0.0.1:{node.port}")
            for command in ("get k", "put k v", "scan", "export", "txn", "bench put",
                            "bench append", "bench increment", "bench overload"))
        node.start()
        yield "link_up_after_a_start", time_ms(ups.wait)
        node.pause()
        status_ms = time_ms(c.admin, "status")
        yield "status_of_a_frozen_node", status_ms
        yield "link_down_after_a_freeze", status_ms + time_ms(downs.wait, 2)
        yield "deadline_of_100_ms", time_ms(fail, *ask, "--timeout-ms", 100)


def stop_together(processes):
    for process in processes:
        process.child.terminate()
    for process in processes:
        assert process.wait(60) == 0, process.tail()


def stops():
    """Placement's leader has somebody to hand over to. Nodes that all stop have nobody."""
    with Cluster(members=3, node_options=["--drain-ms", cluster.FAR_DEADLINE_MS]) as c:
        leader = c.leading_member()
        load = c.steady_load(100)
        stop_together([leader])
        cluster.wait_served(load)
        yield "gap_when_placement_stops", c.end_load(load)["longest_gap_ms"]
        yield "all_nodes_stop", time_ms(stop_together, c.nodes)


def main():
    parser = argparse.ArgumentParser(prog="./dev bench waits", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default 3")
    rounds = parser.parse_args().rounds
    if rounds < 1:
        parser.error("--rounds must be at least 1")
    rows = {name: [] for name in BOUNDS_MS}
    for scene in (relays, lost_node, stops) * rounds:
        for name, took_ms in scene():
            rows[name].append(took_ms)
    return report(Figure(name, f"{name}, ms", statistics.median(rows[name]), at_most(bound_ms))
                  for name, bound_ms in BOUNDS_MS.items())


if __name__ == "__main__":
    experiment.run(main)
