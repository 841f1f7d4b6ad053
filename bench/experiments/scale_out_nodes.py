"""What more nodes give, when each has the same small share of a processor.

Ranges and calls in flight grow with the nodes. The control is as many nodes in separate clusters
of three, loaded at once: they share nothing but the machine, so no cluster could scale better here.
"""
import argparse
import contextlib
import dataclasses
import pathlib
import statistics
import subprocess
import textwrap
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import fleet
from experiment import say
from floors import Figure, Findings, at_least, at_most, markdown_table, shown

RANGES_PER_NODE = 16
CALLS_PER_NODE = 64
BOUNDS = {"get": (0.75, 0.95), "put": (0.75, 0.95), "reserve": (0.75, 0.95),
          "transfer": (0.7, 0.95)}  # floor and goal of the rate against the control's
MESSAGE_BOUNDS = {"get": (0.1, 0.02), "put": (1.5, 0.8)}
QUOTA_USED_MIN = 0.8
COLORS = ("#1f77b4", "#d95f02", "#1b9e77", "#7570b3")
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


def measure_shape(shape: Shape, kinds: dict[str, fleet.Kind],
                  options: argparse.Namespace) -> dict[str, Point]:
    """On new clusters. The kinds share one space of keys."""
    cuts = fleet.split_keys(next(iter(kinds.values())).space, RANGES_PER_NODE * shape.nodes)
    reads = any(kind.reads for kind in kinds.values())
    points = {}
    with contextlib.ExitStack() as stack:
        fleets = [stack.enter_context(fleet.started(shape.nodes, cuts, options.scatter, reads,
                                                    options.quota))
                  for _ in range(shape.clusters)]
        for name, kind in kinds.items():
            point = points[name] = load(fleets, kind, options)
            say(f"{kind.title}, {shape}: {point.per_s:,.0f}/s, {point.messages:.2f} messages each, "
                f"{point.quota_used:.0%} of the quotas used")
    return points


def measure_rounds(options: argparse.Namespace) -> dict[str, list[Round]]:
    rounds: dict[str, list[Round]] = {
        name: [{} for _ in range(options.rounds)] for name in BOUNDS if name in options.kinds}
    spaces: dict[str, dict[str, fleet.Kind]] = {}
    for name in rounds:
        spaces.setdefault(fleet.KINDS[name].space, {})[name] = fleet.KINDS[name]
    for number in range(options.rounds):
        for kinds in spaces.values():
            for shape in (*SIZES, CONTROL):
                for name, point in measure_shape(shape, kinds, options).items():
                    rounds[name][number][shape] = point
    return rounds


def median(rounds: list[Round], shape: Shape, figure: Callable[[Point], float]) -> float:
    return statistics.median(figure(points[shape]) for points in rounds)


def ratio(rounds: list[Round], shape: Shape, base: Shape) -> float:
    return statistics.median(points[shape].per_s / points[base].per_s for points in rounds)


def figures_of(rounds: dict[str, list[Round]]) -> list[Figure]:
    rates = [Figure(f"scaling_{name}", f"{LARGEST} against the control: {fleet.KINDS[name].title}",
                    ratio(its, LARGEST, CONTROL), at_least(*BOUNDS[name]))
             for name, its in rounds.items()]
    counts = [Figure(f"messages_{name}", f"Messages per {name} at {LARGEST}",
                     median(rounds[name], LARGEST, lambda point: point.messages), at_most(*bounds))
              for name, bounds in MESSAGE_BOUNDS.items() if name in rounds]
    return rates + counts


def table_of(rounds: dict[str, list[Round]]) -> str:
    def cells(name: str, its: list[Round]) -> list[str]:
        return [fleet.KINDS[name].title.capitalize(),
                *(f"{shown(median(its, shape, lambda point: point.per_s))}/s"
                  for shape in (*SIZES, CONTROL)),
                *(shown(ratio(its, shape, SMALLEST)) for shape in SIZES[1:]),
                shown(ratio(its, LARGEST, CONTROL)),
                shown(median(its, LARGEST, lambda point: point.messages))]
    header = ["Requests", *map(str, SIZES), "Control", *(f"Gain at {s.nodes}" for s in SIZES[1:]),
              f"{LARGEST.nodes} against the control", f"Messages each at {LARGEST.nodes}"]
    return markdown_table(header, (cells(name, its) for name, its in rounds.items()))


def caveat_of(rounds: dict[str, list[Round]]) -> str:
    """Empty if the quotas decided every rate."""
    idle = [f"{fleet.KINDS[name].title} on {shape}" for name, its in rounds.items()
            for shape in (*SIZES, CONTROL)
            if median(its, shape, lambda point: point.quota_used) < QUOTA_USED_MIN]
    text = (f"The nodes used less than {QUOTA_USED_MIN:.0%} of their quotas, so something else "
            f"limited these rates: {'; '.join(idle)}.")
    return f"\n\n{textwrap.fill(text, 100)}" if idle else ""


def gnuplot_script(rounds: dict[str, list[Round]]) -> str:
    """A line for each kind of request, and a ring for its control."""
    lines = ["set terminal svg size 640,400 font 'sans-serif,12' background '#ffffff'",
             "set title 'Throughput with an equal share of a processor for each node'",
             "set xlabel 'nodes'", f"set ylabel 'rate, relative to {SMALLEST}'", "set grid",
             f"set xtics ({', '.join(str(shape.nodes) for shape in SIZES)})",
             f"set xrange [{SMALLEST.nodes - 0.5}:{LARGEST.nodes + 0.5}]", "set yrange [0:*]",
             "set key left top Left reverse"]
    plots = [f"x / {SMALLEST.nodes} dashtype 2 linecolor '#7f7f7f' title 'in proportion'"]
    for (name, its), color in zip(rounds.items(), COLORS):
        lines += [f"${name} << END", *(f"{s.nodes} {ratio(its, s, SMALLEST):.3f}" for s in SIZES),
                  "", "", f"{LARGEST.nodes} {ratio(its, CONTROL, SMALLEST):.3f}", "END"]
        plots += [f"${name} index 0 with linespoints linewidth 2 pointtype 7 pointsize 0.6 "
                  f"linecolor '{color}' title '{fleet.KINDS[name].title}'",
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
