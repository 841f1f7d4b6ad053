"""What `admin isolate` does for a hot issuer and for the others, on nodes with equal quotas.

Each turn has a new cluster whose schedulers run, so the control is what placement does about a hot
key by itself. Two load generators run outside the quotas: one for the hot issuer, and one for all
issuers at a fixed rate.
"""
import argparse
import dataclasses
import json
import statistics
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
import fleet
import isolation
import manual
from experiment import say
from floors import Bounds, Figure, Findings, markdown_table, ratio, shown

NODES = 6
RANGES = 24
ISSUERS = 1000
HOT = "issuer/MUNI-77/"
RATE_PER_PROCESSOR = 2500  # of all other issuers together; a node's quota scales it
HOT_CALLS = 64
SETTLED_S = 6  # without an operator or a new leader
SETTLE_S_MAX = 120
WARM_UP_S = 1
ARMS = {False: "Not isolated", True: "Isolated"}
LOADS = {"busy": f"with {HOT_CALLS} calls in flight", "steady": "at a fixed rate"}


@dataclasses.dataclass
class Point:
    hot_per_s: float
    hot_p99_ms: float
    others_p50_ms: float
    others_p99_ms: float
    neighbours: int  # other ranges that the hot issuer's node leads


Turns = dict[bool, list[dict[str, Point]]]  # by arm, round and load


def fixed_rate(options: argparse.Namespace) -> int:
    return round(RATE_PER_PROCESSOR * float(options.quota))


def generators(one: fleet.Fleet, load: str, options: argparse.Namespace) -> list[list[object]]:
    """The commands for the hot issuer and for the others. A fixed rate never waits for a call."""
    common = ["bench", "hot-issuer", *fleet.NO_LIMIT, "--router", one.addresses, "--no-verify",
              "--timeout-ms", 20_000]
    paced = ["--rate", fixed_rate(options), "--clients", 1, "--in-flight", 1024]
    busy = ["--clients", 1, "--in-flight", HOT_CALLS]
    return [[*common, "--issuers", 1, *(busy if load == "busy" else paced)],
            [*common, "--issuers", ISSUERS, *paced]]


def wait_settled(servers: cluster.Cluster, isolated: bool) -> None:
    """Until placement knows of the hot key, and has stopped moving things."""
    layout: list[object] = []
    since = time.monotonic()

    def settled() -> bool:
        nonlocal layout, since
        status = servers.status()
        if not status:
            return False
        present = [(row["id"], row["leader_node"], row["nodes"]) for row in status["ranges"]]
        ready = (isolation.dedicated_node(status, HOT) if isolated
                 else any(row["hot_key"] for row in servers.admin("hot", "--limit", 1)["ranges"]))
        if not ready or status["operators"] or present != layout:
            layout, since = list(present), time.monotonic()
        return time.monotonic() - since >= SETTLED_S

    cluster.wait_until("placement has settled", settled, SETTLE_S_MAX, 1)


def settle(one: fleet.Fleet, isolated: bool, options: argparse.Namespace) -> None:
    servers = one.servers
    servers.admin("settings", "set", "leaders-after", "1s")
    servers.admin("settings", "set", "balance-interval", "1s")
    servers.admin("schedulers", "resume", "all")
    loads = [cluster.Process(f"load{number}", servers.directory,
                             [*words, "--duration-s", 2 * SETTLE_S_MAX]).launch()
             for number, words in enumerate(generators(one, "busy", options))]
    try:
        if isolated:
            servers.admin("isolate", "--prefix", HOT, "--no-wait")
        wait_settled(servers, isolated)
    except AssertionError as error:
        raise fleet.Failed(str(error)) from error
    finally:
        for load in loads:
            load.kill()


def run(one: fleet.Fleet, load: str, options: argparse.Namespace) -> Point:
    def figures(words: Sequence[object]) -> Any:
        out, _ = fleet.flotilla(*words, "--warm-up-s", WARM_UP_S,
                                "--duration-s", options.isolation_seconds,
                                timeout_s=options.isolation_seconds + 120)
        found = json.loads(out.splitlines()[-1])
        if not found["acked"] or found["unknown"] or found["refused"]:
            raise fleet.Failed(f"a load was not served: {found}")
        return found

    with ThreadPoolExecutor() as pool:
        hot, others = pool.map(figures, generators(one, load, options))
    status = one.servers.wait_led()
    leaders = [row["leader_node"] for row in status["ranges"]]
    return Point(hot["reservations_per_s"], hot["p99_ms"], others["p50_ms"], others["p99_ms"],
                 leaders.count(isolation.range_of(status, HOT)["leader_node"]) - 1)


def take_turn(isolated: bool, options: argparse.Namespace) -> dict[str, Point]:
    cuts = fleet.flotilla("bench", "split-keys", "--ranges", RANGES, "--issuers", ISSUERS)[0]
    # A slowed node never reaches the default, and placement would not see a hot key.
    hot_from = ["--split-operations-per-s", fixed_rate(options) // 2]
    with fleet.started(NODES, cuts.strip(), quota=options.quota, node_options=hot_from) as one:
        settle(one, isolated, options)
        points = {load: run(one, load, options) for load in LOADS}
    for load, point in points.items():
        say(f"{ARMS[isolated]}, {LOADS[load]}: {point.hot_per_s:,.0f}/s with a p99 of "
            f"{shown(point.hot_p99_ms)} ms; the others' p99 is {shown(point.others_p99_ms)} ms; "
            f"other ranges led on its node: {point.neighbours}")
    return points


def series(turns: Turns, isolated: bool, load: str, field: str) -> list[float]:
    return [getattr(points[load], field) for points in turns[isolated]]


def table_of(turns: Turns) -> str:
    def row(load: str, isolated: bool) -> list[str]:
        rate, *times_ms, neighbours = (statistics.median(series(turns, isolated, load, field.name))
                                       for field in dataclasses.fields(Point))
        return [f"{ARMS[isolated]}, {LOADS[load]}", manual.rate(rate),
                *(f"{float(f'{ms:.2g}'):,g} ms" for ms in times_ms), f"{neighbours:g}"]
    return markdown_table(
        ["MUNI-77", "Its rate", "Its p99", "Others' p50", "Others' p99",
         "Other leaders on its node"],
        (row(load, isolated) for load in LOADS for isolated in ARMS))


def figures_of(turns: Turns) -> list[Figure]:
    shown_fields = [("busy", "hot_per_s", "its rate", "/s")]
    for load in LOADS:
        shown_fields += [(load, "hot_p99_ms", "its p99", " ms"),
                         (load, "others_p99_ms", "the others' p99", " ms")]
    return [ratio(f"isolation_{load}_{field}",
                  f"A hot issuer {LOADS[load]}, isolated against not: {what}",
                  series(turns, True, load, field), series(turns, False, load, field),
                  Bounds(), unit)
            for load, field, what, unit in shown_fields]


def measure(options: argparse.Namespace) -> Findings:
    turns: Turns = {isolated: [] for isolated in ARMS}
    for number in range(options.rounds):
        for isolated in sorted(ARMS, reverse=number % 2 == 1):
            turns[isolated].append(take_turn(isolated, options))
    return Findings(figures_of(turns), table_of(turns))
