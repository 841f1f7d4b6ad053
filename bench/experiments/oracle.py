#!/usr/bin/python3
"""How many busy nodes does one timestamp oracle serve?

Counts what three real nodes ask of the oracle per second of their CPU time, under transfers and
under puts. Then loads their placement as 10 to 100 nodes would, each of which keeps 8 workers and
8 CPUs busy. Nodes count as served if 99% of their requests take at most 5 ms. The load `thread`
makes the requests of puts for one timestamp each, so that the supply of timestamps is no limit."""

import argparse
import json
import os
import re
import sys
from collections.abc import Iterator
from typing import NamedTuple

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))

import cluster  # noqa: E402
import costs  # noqa: E402
import experiment  # noqa: E402
from floors import Bounds, Figure, at_least, report  # noqa: E402

P99_MS_MAX = 5
RANGES = 6
KEYS = 4000
NODES = (10, 20, 25, 30, 50, 100)
SUPPLY_PER_S = 4_096_000  # PLACEMENT_TIMESTAMPS_PER_MS
WORKERS = 8


class Load(NamedTuple):
    layout: str  # for `bench split-keys`
    command: tuple[object, ...]
    repeated: tuple[str, ...]  # further options, once its keys exist
    bounds: Bounds = Bounds()
    timestamps_per_request: int = 0  # 0: as measured


PUTS = Load("put", ("put", "--request-ids", "--keys", KEYS), ())
LOADS = {
    "transfers": Load("ledger", ("payments", "--form", "transfer", "--accounts", KEYS),
                      ("--no-open",), at_least(30, 100)),
    "puts": PUTS,
    "thread": PUTS._replace(timestamps_per_request=1),
}


class Counts(NamedTuple):
    """Of placement's leader."""

    requests: float
    timestamps: float
    messages: float
    cpu_s: float

    def since(self, before: "Counts") -> "Counts":
        return Counts(*(now - then for now, then in zip(self, before)))


class Worker(NamedTuple):
    requests_per_s: int
    timestamps_per_request: int

    def nodes_supplied(self) -> int:
        return SUPPLY_PER_S // (WORKERS * self.requests_per_s * self.timestamps_per_request)


def flotilla(*words: object) -> str:
    code, out, err = cluster.run(words)
    assert code == 0, err
    return str(out)


def counts_of(leader: cluster.Process) -> Counts:
    page = flotilla("admin", "metrics", "--address", f"127.0.0.1:{leader.port}")
    totals = dict(re.findall(r"(?m)^(?:flotilla_)?(\w+)_total (\d+)$", page))
    return Counts(int(totals["placement_timestamp_requests"]), int(totals["placement_timestamps"]),
                  int(totals["rpc_stream_messages_received"]), leader.processor_s())


def busy_worker(servers: cluster.Cluster, load: Load, seconds: int) -> Worker:
    """What the nodes ask for in one second of CPU time, with 64 calls in flight for each."""
    addresses = ",".join(f"127.0.0.1:{node.port}" for node in servers.nodes)
    command = ("bench", *load.command, "--router", addresses, "--clients", len(servers.nodes),
               "--in-flight", 64, "--no-verify")
    flotilla(*command, "--count", KEYS)
    leader = servers.leading_member()
    before, before_s = counts_of(leader), costs.processor_s(servers.nodes)
    flotilla(*command, *load.repeated, "--duration-s", seconds)
    cpu_s = costs.processor_s(servers.nodes) - before_s
    asked = counts_of(leader).since(before)
    return Worker(round(asked.requests / cpu_s),
                  load.timestamps_per_request or round(asked.timestamps / asked.requests))


def step(servers: cluster.Cluster, worker: Worker, nodes: int, seconds: int) -> dict[str, float]:
    leader = servers.leading_member()
    before = counts_of(leader)
    found = json.loads(flotilla(
        "bench", "timestamps", "--placement", servers.placement_address, "--nodes", nodes,
        "--rate", worker.requests_per_s, "--batch", worker.timestamps_per_request,
        "--duration-s", seconds))
    used = counts_of(leader).since(before)
    elapsed_s = used.timestamps / found["timestamps_per_s"]
    return {"nodes": nodes, "p50_ms": found["p50_us"] / 1000, "p99_ms": found["p99_us"] / 1000,
            "timestamps_per_s": found["timestamps_per_s"],
            "requests_per_s": round(used.requests / elapsed_s),
            "messages_per_s": round(used.messages / elapsed_s),
            "cpu_percent_per_node": round(100 * used.cpu_s / elapsed_s / nodes, 2)}


def measure(name: str, options: argparse.Namespace) -> tuple[Worker, list[dict[str, float]]]:
    load = LOADS[name]
    keys = flotilla("bench", "split-keys", "--workload", load.layout, "--ranges", RANGES,
                    "--keys", KEYS).strip()
    steps = []
    with cluster.Cluster(split_keys=keys, members=3, node_options=["--workers", 1]) as servers:
        worker = busy_worker(servers, load, options.seconds)
        experiment.say(f"{name}: {json.dumps(worker._asdict())}")
        for process in (*servers.nodes, servers.router):
            process.kill()  # their compactions would take the CPUs
        for nodes in sorted(options.nodes):
            steps.append(step(servers, worker, nodes, options.seconds))
            experiment.say(f"{name}: {json.dumps(steps[-1])}")
            if nodes > worker.nodes_supplied():
                break
    return worker, steps


def figures_of(name: str, steps: list[dict[str, float]]) -> Iterator[Figure]:
    served = [one for one in steps if one["p99_ms"] <= P99_MS_MAX]
    most: dict[str, float] = max(served, key=lambda one: one["nodes"], default={})
    yield Figure(f"{name}_nodes", f"{name}: busy nodes that get a p99 of {P99_MS_MAX} ms",
                 most.get("nodes", 0), LOADS[name].bounds)
    yield Figure(f"{name}_cpu_percent_per_node", "Placement's CPU for each of them, % of a core",
                 most.get("cpu_percent_per_node"))


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench oracle", description=__doc__)
    parser.add_argument("--loads", type=experiment.names_among(LOADS), default=list(LOADS),
                        help=f"comma-separated; default {','.join(LOADS)}")
    parser.add_argument("--nodes", type=experiment.positive, nargs="+", default=NODES,
                        help=f"numbers of nodes to try; default {' '.join(map(str, NODES))}")
    parser.add_argument("--seconds", type=experiment.positive, default=2,
                        help="of each step; default 2")
    options = parser.parse_args()
    figures: list[Figure] = []
    details = {}
    for name in options.loads:
        worker, steps = measure(name, options)
        figures.extend(figures_of(name, steps))
        details[name] = {"worker": worker._asdict(), "nodes_supplied": worker.nodes_supplied(),
                         "steps": steps}
    return report(figures, fields=details)


if __name__ == "__main__":
    experiment.run(main)
