#!/usr/bin/python3
"""Do more nodes give more throughput, and does more load never give less?

`nodes` compares 3, 6 and 12 nodes under equal processor quotas with four separate clusters of
three. `isolation` compares six such nodes with and without `admin isolate` for a hot issuer. The
cgroups of both usually need root. `overload` gives each kind of request 30 times the calls that
saturate it. `aged` compares a used store with a new one. `beats` counts the idle beats among 100
simulated nodes, and `oracle` times the oracle's pauses at 100,000 simulated ranges. `capacity`
simulates transfers on 3, 12 and 48 nodes. Takes about a quarter of an hour."""

import argparse
import pathlib
import re
import shlex
import sys
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
# This folder comes last, or its queue.py would hide Python's module of that name.
sys.path[0] = str(ROOT / "bench/harness")
sys.path += [str(ROOT / "bench/experiments")]

import control_groups  # noqa: E402
import experiment  # noqa: E402
import fleet  # noqa: E402
import floors  # noqa: E402
import manual  # noqa: E402
import scale_out_aged  # noqa: E402
import scale_out_isolation  # noqa: E402
import scale_out_nodes  # noqa: E402
import scale_out_overload  # noqa: E402
import scale_out_simulated  # noqa: E402
from experiment import names_among, say  # noqa: E402

GROUPS: dict[str, Callable[[argparse.Namespace], floors.Findings]] = {
    "nodes": scale_out_nodes.measure,
    "overload": scale_out_overload.measure,
    "isolation": scale_out_isolation.measure,
    "aged": scale_out_aged.measure,
    "beats": scale_out_simulated.measure_beats,
    "oracle": scale_out_simulated.measure_oracle,
    "capacity": scale_out_simulated.measure_capacity,
}
SIMULATED = ("beats", "oracle")  # one run of a development build, so they are not published


def parse_options(words: list[str]) -> argparse.Namespace:
    kinds = [*scale_out_overload.KINDS, "ledger"]
    parser = argparse.ArgumentParser(prog="./dev bench scale-out", description=__doc__)
    add = parser.add_argument
    add("--groups", type=names_among(GROUPS), default=list(GROUPS), metavar="LIST",
        help=f"comma-separated, of {', '.join(GROUPS)}; default all")
    add("--kinds", type=names_among(kinds), default=kinds, metavar="LIST",
        help=f"of requests, comma-separated, of {', '.join(kinds)}; default all. The group nodes "
        f"has only {', '.join(scale_out_nodes.BOUNDS)}, and overload lacks ledger")
    add("--rounds", type=int, default=3,
        help="of the groups nodes, isolation and aged, and with --publish of overload; default 3")
    add("--seconds", type=int, default=3, help="of a load, whose second half counts; default 3")
    add("--overload-seconds", type=int, default=8, help="likewise, under overload; default 8")
    add("--isolation-seconds", type=int, default=10,
        help="that count of each load in the group isolation; default 10")
    add("--quota", type=float, default=0.12,
        help="processors for each node in the groups nodes and isolation; default 0.12, which "
        "suits two cores")
    add("--scatter", action="store_true",
        help="move followers to random nodes, so that all nodes are Raft peers of each other")
    add("--thin-clients", action="store_true",
        help="each client has pipes of its own to all nodes, as separate programs do")
    add("--age", type=int, default=400_000, help="reservations in the used store; default 400000")
    add("--simulators", metavar="DIR", help="where they were built; ./dev gives it")
    add("--out", default=ROOT / "build/benchmarks", metavar="DIR",
        help="for the picture; default build/benchmarks")
    add("--publish", action="store_true",
        help="write the tables of nodes, isolation, overload, aged and capacity, and the picture, "
        "into docs/")
    options = parser.parse_args(words)
    seconds = min(options.seconds, options.overload_seconds, options.isolation_seconds)
    if options.rounds < 1 or seconds < 2:
        parser.error("give at least one round, and at least two seconds")
    if not 0.05 <= options.quota <= 1:
        parser.error("--quota must lie between 0.05 and 1")
    if options.age <= scale_out_aged.NEW_COUNT:
        parser.error(f"--age must be above {scale_out_aged.NEW_COUNT}")
    if options.publish:
        if set(options.groups) <= set(SIMULATED):
            parser.error("--publish needs nodes, isolation, overload, aged or capacity; the other "
                         "simulators are not the production build")
        if options.groups != ["capacity"]:  # virtual time is the same in every build
            manual.check_options(parser, options.rounds)
        options.out = manual.PAGE.parent
    return options


def main() -> int:
    options = parse_options(sys.argv[1:])
    command = re.sub(r" --publish| --simulators \S+", "",
                     shlex.join(["./dev", "bench", "scale-out", *sys.argv[1:]]))
    figures, failed = [], []
    for name in options.groups:
        try:
            found = GROUPS[name](options)
        except (control_groups.Refused, fleet.Failed) as error:
            say(f"scale-out: cannot measure the group {name}: {error}\n"
                "scale-out: --groups can leave it out")
            failed.append(name)
            continue
        figures += found.figures
        if found.details:
            print(f"{found.details}\n", flush=True)
        if options.publish and name == "capacity":
            scale_out_simulated.publish_capacity(found)
        elif found.details and options.publish and name not in SIMULATED:
            manual.publish(f"scale-out {name}", command, found.details,
                           rounds=f"Each figure is the median of {options.rounds} rounds.")
    return floors.report(figures, failed)


if __name__ == "__main__":
    experiment.run(main)
