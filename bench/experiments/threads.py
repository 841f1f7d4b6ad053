#!/usr/bin/python3
"""Which threads would saturate first?

Measures processor time per thread and operation, with one loop thread and one worker and with the
defaults of 16 processors. Derives the rate at which each kind of thread would saturate there. The
load `payments` has the threads of 32 processors, and also measures mutexes and the write queue."""

import argparse
import collections
import contextlib
import json
import pathlib
import statistics
import sys
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
# This folder comes last, or its queue.py would hide Python's module of that name.
sys.path[:1] = [str(ROOT / "bench" / "harness"), str(ROOT / "bench" / "compare")]
sys.path += [str(ROOT / "bench" / "experiments")]

import cluster  # noqa: E402
import experiment  # noqa: E402
import measure  # noqa: E402
import systems  # noqa: E402
import threads_serial  # noqa: E402
from floors import at_most  # noqa: E402

PROCESSORS = 16
NODES = 3
RANGES = 24
CLIENTS = 24
# Ticks and heartbeats cost the same at any rate, so they would count for little at saturation.
SLOW_CLOCK = ("--tick-ms", 100, "--heartbeat-ms", 500, "--election-timeout-ms", 2000,
              "--quiesce-ms", 2000)
FIRST, LOOPS, WORKERS, OTHERS, ALL = "first loop", "other loops", "workers", "others", "all threads"
# A first loop with more of all loops' time than this would gain little from the others.
FIRST_SHARE_MAX = 0.5

Thread = tuple[str, str]  # the role of its process, and its kind
Times = dict[Thread, float]


class Layout(NamedTuple):
    node_loops: int
    workers: int
    router_loops: int

    def threads(self, thread: Thread) -> int:
        """How many processors this kind can use in one process."""
        role, kind = thread
        loops = self.router_loops if role == "router" else self.node_loops
        return {FIRST: 1, LOOPS: loops - 1, WORKERS: self.workers}.get(kind, PROCESSORS)


class Load(NamedTuple):
    workload: str
    through_router: bool = False
    options: tuple[str, ...] = ()


ONE = Layout(1, 1, 1)
SEVERAL = Layout(PROCESSORS // 4, PROCESSORS // 2, PROCESSORS // 2)  # the defaults there
LOADS = {"put": Load("put"),
         "get": Load("get"),
         "unary-get": Load("get", options=("--unary",)),
         "routed-get": Load("get", through_router=True)}
PAYMENTS = "payments"


def pids_of(*processes: cluster.Process) -> list[int]:
    return [process.child.pid for process in processes if process.child]


def kind_of(pid: int, task: pathlib.Path) -> str:
    if task.name == str(pid):
        return FIRST
    name = (task / "comm").read_text().strip()
    return LOOPS if name.startswith("loop-") else WORKERS if name == "worker" else OTHERS


def used_us(roles: dict[str, list[int]]) -> dict[tuple[Thread, str], float]:
    """Of every thread so far, divided by the number of processes in its role."""
    used = {}
    for role, pids in roles.items():
        for pid in pids:
            for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
                    ns = int((task / "schedstat").read_text().split()[0])
                    used[(role, kind_of(pid, task)), task.name] = ns / 1000 / len(pids)
    return used


def generator(c: cluster.Cluster, load: Load, options: list[object]) -> measure.Generator:
    servers = [c.router] if load.through_router else c.nodes
    where = ["--router", ",".join(f"127.0.0.1:{server.port}" for server in servers)]
    return measure.Generator(None, load.workload, [
        "--clients", CLIENTS, "--random-values", "--no-verify", *load.options, *options], where)


def measure_load(c: cluster.Cluster, load: Load, options: argparse.Namespace) -> Times:
    """Microseconds in one process, for each operation of the whole cluster."""
    roles = {"node": pids_of(*c.nodes), "placement": pids_of(c.placement)}
    if load.through_router:
        roles["router"] = pids_of(c.router)
    taken = {}

    def on_line(line: str) -> None:
        if line in ("measuring", "measured"):
            taken[line] = used_us(roles)

    result = generator(c, load, [
        "--keys", options.keys, "--no-preload", "--in-flight", options.in_flight,
        "--warm-up-s", 1, "--duration-s", options.seconds, "--timeout-ms", 30000,
    ]).run(options.seconds + 120, on_line)
    times: Times = collections.defaultdict(float)
    for key, end_us in taken["measured"].items():
        each_us = (end_us - taken["measuring"].get(key, 0)) / result["acked"]
        role, _ = thread = key[0]
        times[thread] += each_us
        times[role, ALL] += each_us
    return times


def measure_layout(layout: Layout, names: list[str],
                   options: argparse.Namespace) -> dict[str, Times]:
    cuts = systems.cuts("put", RANGES, keys=options.keys)
    with cluster.Cluster(
            nodes=NODES, ranges=RANGES, split_keys=cuts, clock=SLOW_CLOCK,
            node_options=("--loop-threads", layout.node_loops, "--workers", layout.workers,
                          "--split-operations-per-s", 0),
            router_options=("--loop-threads", layout.router_loops)) as c:
        generator(c, Load("put"), ["--keys", options.keys, "--preload", "--count", 1]).run(600)
        return {name: measure_load(c, LOADS[name], options) for name in names}


def medians(rounds: list[Times]) -> Times:
    return {thread: statistics.median(times.get(thread, 0) for times in rounds)
            for thread in rounds[0]}


def saturation(layout: Layout, times: Times) -> Times:
    """The cluster's operations per second at which each kind has no time left."""
    return {thread: layout.threads(thread) * 1e6 / us for thread, us in times.items()
            if thread[1] != OTHERS and us > 0 and (thread[0] != "placement" or thread[1] == FIRST)}


def single_share(times: Times, role: str) -> float:
    """Of the process's time, what its first loop has beyond an equal part of the clients."""
    equal_us = times[role, LOOPS] / SEVERAL.threads((role, LOOPS))
    return max(0.0, times[role, FIRST] - equal_us) / times[role, ALL]


def report(name: str, rounds: dict[Layout, list[Times]]) -> dict[str, object]:
    times = {layout: medians(rounds[layout]) for layout in rounds}
    rates = {layout: saturation(layout, times[layout]) for layout in rounds}
    print(f"\n{name:24}{'one loop, one worker':>24}{f'defaults of {PROCESSORS} processors':>30}")
    print(f"{'':24}{'us':>10}{'saturates at':>14}{'us':>16}{'saturates at':>14}")
    for thread in sorted(rates[SEVERAL]):
        cells = [f"{times[layout][thread]:{width}.2f}{rates[layout][thread]:12,.0f}/s"
                 if thread in rates[layout] else " " * (width + 14)
                 for layout, width in ((ONE, 10), (SEVERAL, 16))]
        print(f"{', '.join(thread):24}{''.join(cells)}")
    role = "router" if LOADS[name].through_router else "node"
    limit = min(rates[SEVERAL], key=lambda thread: rates[SEVERAL][thread])
    gain = statistics.median(
        min(saturation(SEVERAL, several).values()) / min(saturation(ONE, one).values())
        for one, several in zip(rounds[ONE], rounds[SEVERAL]))
    single = statistics.median(single_share(several, role) for several in rounds[SEVERAL])
    first = statistics.median(several[role, FIRST] / (several[role, FIRST] + several[role, LOOPS])
                              for several in rounds[SEVERAL])
    print(f"saturates first: {', '.join(limit)}, at {gain:.1f} times the rate of one loop and "
          f"worker\nbound to a single thread: {single:.0%} of a {role}'s time; the first loop has "
          f"{first:.0%} of all loops' time (at most {FIRST_SHARE_MAX:.0%})", flush=True)
    return {"saturates_first": ", ".join(limit), "per_s": round(rates[SEVERAL][limit]),
            "gain": round(gain, 2), "single_thread_share": round(single, 3),
            "first_loop_share": round(first, 3), "met": not at_most(FIRST_SHARE_MAX).missed(first)}


def compare_layouts(names: list[str], options: argparse.Namespace) -> dict[str, dict[str, object]]:
    rounds: dict[Layout, list[dict[str, Times]]] = {ONE: [], SEVERAL: []}
    for number in range(1, options.rounds + 1):
        for layout, done in rounds.items():
            print(f"round {number}: {layout}", file=sys.stderr, flush=True)
            done.append(measure_layout(layout, names, options))
    return {name: report(name, {layout: [loads[name] for loads in done]
                                for layout, done in rounds.items()}) for name in names}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench threads", description=__doc__)
    names = [*LOADS, PAYMENTS]
    parser.add_argument("--loads", nargs="+", choices=names, default=names)
    parser.add_argument("--rounds", type=int, default=3, help="default 3")
    parser.add_argument("--seconds", type=int, default=4, help="of each measurement (default 4)")
    parser.add_argument("--keys", type=int, default=20000, help="or accounts (default 20000)")
    parser.add_argument("--in-flight", type=int, default=128,
                        help=f"for each of {CLIENTS} connections (default 128)")
    threads_serial.add_options(parser)
    options = parser.parse_args()
    cluster.need_binary()
    plain = [name for name in options.loads if name in LOADS]
    results = compare_layouts(plain, options) if plain else {}
    if PAYMENTS in options.loads:
        results[PAYMENTS] = threads_serial.judge(options, SLOW_CLOCK)
    print(json.dumps(results))
    return 0 if all(result["met"] for result in results.values()) else 1


if __name__ == "__main__":
    experiment.run(main)
