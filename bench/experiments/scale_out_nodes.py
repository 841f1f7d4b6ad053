"""What more nodes give, when each has the same small share of a processor.

Ranges and calls in flight grow with the nodes. The control is as many nodes in separate clusters
of three, loaded at once: they share nothing but the machine, so no cluster could scale better here.
"""
import argparse
import contextlib
import dataclasses
import itertools
import pathlib
import statistics
import subprocess
import textwrap
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import fleet
import manual
from experiment import say
from floors import Figure, Findings, at_least, at_most, markdown_table

KINDS = {**fleet.KINDS, "ledger": fleet.LEDGER}
RANGES_PER_NODE = 16
LEDGER_RANGES_PER_NODE = 2  # what placement aims at for one worker
CALLS_PER_NODE = 64
# The floor and the goal of the rate against the control's.
BOUNDS = {"get": (0.75, 0.95), "put": (0.75, 0.95), "reserve": (0.75, 0.95),
          "transfer": (0.7, 0.95), "ledger": (0.55, 0.9)}
MESSAGE_BOUNDS = {"get": (0.1, 0.02), "put": (1.5, 0.8)}
QUOTA_USED_MIN = 0.8
CHECK_S_MAX = 1800  # the nodes are still under their quotas
COLORS = ("#1f77b4", "#d95f02", "#1b9e77", "#7570b3", "#e7298a")
PICTURE = "scale-out.svg"


@dataclasses.dataclass(frozen=True)
class Shape:
    nodes: int  # of each cluster
    clusters: int = 1

    def __str__(self) -> str:
        return f"{self.clusters} × " * (self.clusters > 1) + f"{self.nodes} nodes"


SIZES = SMALLEST, _, LARGEST = Shape(3), Shape(6), Shape(12)
CONTROL = Shape(SMALLEST.nodes, LARGEST.nodes // SMALLEST.nodes)


@dataclasses.dataclass
class Point:
    per_s: float
    messages: float  # per operation: all that servers send on streams, replies to clients too
    quota_used: float


Round = dict[Shape, Point]  # of one kind of request


def load(fleets: list[fleet.Fleet], kind: fleet.Kind, options: argparse.Namespace) -> Point:
    nodes = len(fleets[0].servers.nodes)
    leaders = ["--leaders", "own"] if options.thin_clients else []

    def run(one: fleet.Fleet) -> fleet.Result:
        return one.run_for(options.seconds, kind, "--clients", nodes, "--timeout-ms", 20_000,
                           "--in-flight", CALLS_PER_NODE, *leaders)

    def messages() -> int:
        return sum(one.counters()["rpc_stream_messages_sent_total"] for one in fleets)

    sent = messages()
    used_s, began = sum(one.nodes_cpu_s() for one in fleets), time.monotonic()
    with ThreadPoolExecutor(len(fleets)) as pool:
        results = list(pool.map(run, fleets))
    allowed_s = (time.monotonic() - began) * options.quota * nodes * len(fleets)
    used_s = sum(one.nodes_cpu_s() for one in fleets) - used_s
    if not all(result.late_rate() for result in results):
        raise fleet.Failed(f"a cluster of {nodes} nodes stopped serving {kind.title}")
    return Point(sum(result.late_rate() for result in results),
                 (messages() - sent) / sum(result.done for result in results), used_s / allowed_s)


def start(stack: contextlib.ExitStack, shape: Shape, kinds: list[fleet.Kind],
          options: argparse.Namespace) -> list[fleet.Fleet]:
    with_ledger = fleet.LEDGER in kinds
    ranges = shape.nodes * (LEDGER_RANGES_PER_NODE if with_ledger else RANGES_PER_NODE)
    cuts, reads = fleet.split_keys(kinds[0].space, ranges), any(kind.reads for kind in kinds)
    return [stack.enter_context(fleet.started(shape.nodes, cuts, options.scatter, reads,
                                              options.quota, with_ledger=with_ledger))
            for _ in range(shape.clusters)]


def check_ledger(one: fleet.Fleet) -> None:
    fleet.flotilla("ledger", "check", "bench", "--router", one.addresses, "--timeout-ms", 60_000,
                   timeout_s=CHECK_S_MAX)


def measure_space(names: list[str], options: argparse.Namespace) -> dict[str, list[Round]]:
    """Kinds that share a space of keys share their clusters, which last for all rounds."""
    rounds: dict[str, list[Round]] = {name: [{} for _ in range(options.rounds)] for name in names}
    with contextlib.ExitStack() as stack:
        fleets = {shape: start(stack, shape, [KINDS[name] for name in names], options)
                  for shape in (*SIZES, CONTROL)}
        for number, name, shape in itertools.product(range(options.rounds), names, fleets):
            for one in fleets[shape]:
                fleet.arrange(one.servers)
            point = rounds[name][number][shape] = load(fleets[shape], KINDS[name], options)
            say(f"{KINDS[name].title}, {shape}: {point.per_s:,.0f}/s, {point.messages:.2f} "
                f"messages each, {point.quota_used:.0%} of the quotas used")
        if "ledger" in names:
            with ThreadPoolExecutor() as pool:
                list(pool.map(check_ledger, itertools.chain(*fleets.values())))
    return rounds


def measure_rounds(options: argparse.Namespace) -> dict[str, list[Round]]:
    chosen = [name for name in BOUNDS if name in options.kinds]
    rounds: dict[str, list[Round]] = {}
    for _, names in itertools.groupby(chosen, lambda name: KINDS[name].space):
        rounds |= measure_space(list(names), options)
    return rounds


def median(rounds: list[Round], shape: Shape, figure: Callable[[Point], float]) -> float:
    return statistics.median(figure(points[shape]) for points in rounds)


def ratio(rounds: list[Round], shape: Shape, base: Shape) -> float:
    return statistics.median(points[shape].per_s / points[base].per_s for points in rounds)


def figures_of(rounds: dict[str, list[Round]]) -> list[Figure]:
    rates = [Figure(f"scaling_{name}", f"{LARGEST} against the control: {KINDS[name].title}",
                    ratio(its, LARGEST, CONTROL), at_least(*BOUNDS[name]))
             for name, its in rounds.items()]
    counts = [Figure(f"messages_{name}", f"Messages per {name} at {LARGEST}",
                     median(rounds[name], LARGEST, lambda point: point.messages), at_most(*bounds))
              for name, bounds in MESSAGE_BOUNDS.items() if name in rounds]
    return rates + counts


def gain(rounds: list[Round], shape: Shape) -> str:
    return f"{ratio(rounds, shape, SMALLEST):.1f}×"


def table_of(rounds: dict[str, list[Round]]) -> str:
    def cell(its: list[Round], shape: Shape) -> str:
        rate = manual.rate(median(its, shape, lambda point: point.per_s))
        return rate if shape == SMALLEST else f"{rate} ({gain(its, shape)})"
    return markdown_table(["Workload", *map(str, SIZES), f"Control: {CONTROL}"], (
        [KINDS[name].title.capitalize(), *(cell(its, shape) for shape in (*SIZES, CONTROL))]
        for name, its in rounds.items()))


def caveat_of(rounds: dict[str, list[Round]]) -> str:
    """Empty if the quotas decided every rate."""
    idle = [f"{KINDS[name].title} on {shape}" for name, its in rounds.items()
            for shape in (*SIZES, CONTROL)
            if median(its, shape, lambda point: point.quota_used) < QUOTA_USED_MIN]
    text = (f"The nodes used less than {QUOTA_USED_MIN:.0%} of their quotas, so something else "
            f"limited these rates: {'; '.join(idle)}.")
    return f"\n\n{textwrap.fill(text, 100)}" if idle else ""


def gnuplot_script(rounds: dict[str, list[Round]]) -> str:
    """A line for each kind of request, and a ring for its control."""
    lines = ["set terminal svg size 640,400 font 'sans-serif,12' background '#ffffff'",
             "set title 'Throughput with an equal CPU quota for each node'",
             "set xlabel 'nodes'", f"set ylabel 'rate, relative to {SMALLEST}'", "set grid",
             f"set xtics ({', '.join(str(shape.nodes) for shape in SIZES)})",
             f"set xrange [{SMALLEST.nodes - 0.5}:{LARGEST.nodes + 0.5}]", "set yrange [0:*]",
             "set key left top Left reverse"]
    plots = [f"x / {SMALLEST.nodes} dashtype 2 linecolor '#7f7f7f' title 'in proportion'"]
    for (name, its), color in zip(rounds.items(), COLORS):
        lines += [f"${name} << END", *(f"{s.nodes} {ratio(its, s, SMALLEST):.3f}" for s in SIZES),
                  "", "", f"{LARGEST.nodes} {ratio(its, CONTROL, SMALLEST):.3f}", "END"]
        plots += [f"${name} index 0 with linespoints linewidth 2 pointtype 7 pointsize 0.6 "
                  f"linecolor '{color}' title '{KINDS[name].title}'",
                  f"${name} index 1 pointtype 6 linecolor '{color}' notitle"]
    plots.append(f"NaN with points pointtype 6 linecolor '#7f7f7f' title 'control: {CONTROL}'")
    return "\n".join([*lines, "plot " + ", ".join(plots), ""])


def measure(options: argparse.Namespace) -> Findings:
    rounds = measure_rounds(options)
    if not rounds:
        return Findings([])
    picture = pathlib.Path(options.out, PICTURE)
    picture.parent.mkdir(parents=True, exist_ok=True)
    picture.write_text(subprocess.check_output("gnuplot", input=gnuplot_script(rounds), text=True))
    link = f"![The rate of {SMALLEST.nodes} to {LARGEST.nodes} nodes]({PICTURE})"
    return Findings(figures_of(rounds), f"{link}\n\n{table_of(rounds)}{caveat_of(rounds)}")
