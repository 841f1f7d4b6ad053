"""Charts as SVG, drawn by gnuplot from the medians of the rounds."""

import os
import subprocess
from dataclasses import dataclass

from report import spread
from workloads import OFFERED, RANGE_COUNTS, RANGE_DEPTHS, VALUE_SIZES

SYSTEM_NAMES = ("etcd", "flotilla")
COLORS = {"etcd": "#7f7f7f", "flotilla": "#1f77b4"}


@dataclass
class Chart:
    """Figures against the number of clients (or what `across` says), a line for each system."""

    name: str
    title: str
    axis: str
    measurements: dict  # {system: {clients: measurement}}
    what: str
    logarithmic: bool = False
    across: str = "clients"


def over_clients(pattern, clients):
    return {n: pattern.format(n) for n in clients}


CLIENTS = (1, 4, 16, 64, 256, 1000)
BOTH_PUTS = {system: over_clients("put-{}", CLIENTS) for system in SYSTEM_NAMES}
BOTH_GETS = {system: over_clients("get-{}", CLIENTS) for system in SYSTEM_NAMES}
HOT = {"etcd": over_clients("hot-one-{}-known", CLIENTS), "flotilla": over_clients("hot-one-{}", CLIENTS)}

CHARTS = (
    Chart("put-throughput.svg", "Puts of 256 bytes, one at a time per client", "puts/s", BOTH_PUTS, "per_s"),
    Chart("put-latency.svg", "Median latency of a put, one at a time per client", "ms", BOTH_PUTS, "p50_ms", True),
    Chart("put-latency-p99.svg", "99th percentile of a put, one at a time per client", "ms", BOTH_PUTS, "p99_ms", True),
    Chart("put-processor.svg", "Processor time of all servers per put", "µs", BOTH_PUTS, "server_cpu_us", True),
    Chart("get-throughput.svg", "Linearizable gets, one at a time per client", "gets/s", BOTH_GETS, "per_s"),
    Chart("hot-issuer-throughput.svg", "Reservations on one issuer, one at a time per client", "reservations/s", HOT,
          "per_s", True),
    *(Chart(f"scale-{name}.svg", f"Puts of 256 bytes, 8 clients with {in_flight} in flight", "puts/s",
            {"flotilla": over_clients(name + "-{}", RANGE_COUNTS)}, "per_s", across="ranges")
      for name, in_flight in RANGE_DEPTHS.items()),
    Chart("scale-values.svg", "Puts, pipelined", "puts/s", {"flotilla": over_clients("values-{}", VALUE_SIZES)},
          "per_s", True, across="bytes per value"),
    Chart("scale-offered.svg", "99th percentile of a put, from when it was due", "ms",
          {"flotilla": over_clients("offered-{}", OFFERED)}, "p99_ms", True, across="puts due each second"),
)


def points(rounds, system, measurements, what):
    """[(clients, median, lowest, highest)] of what was measured."""
    found = []
    for clients, name in measurements.items():
        values = spread([r.get(system, {}).get(name, {}).get(what) for r in rounds])
        if values:
            found.append((clients, values.median, values.low, values.high))
    return found


def script(chart, series, path):
    """What gnuplot is told. `series`: {system: points}."""
    lines = [
        "set terminal svg size 640,400 font 'sans-serif,12' background '#ffffff'",
        f"set output '{path}'",
        f"set title '{chart.title}'",
        f"set xlabel '{chart.across}'", f"set ylabel '{chart.axis}'", "set logscale x 4",
        "set logscale y" if chart.logarithmic else "set yrange [0:*]",
        "set xtics (" + ", ".join(f"'{n}' {n}" for n in sorted({p[0] for s in series.values() for p in s})) + ")",
        "set grid", "set key left top", "set format y '%.10g'",
    ]
    for system, values in series.items():
        lines += [f"${system} << END", *(" ".join(str(v) for v in point) for point in values), "END"]
    drawn = [f"${system} using 1:2:3:4 with yerrorlines linewidth 2 pointtype 7 pointsize 0.5 "
             f"linecolor '{COLORS[system]}' title '{system}'"
             for system in series]
    return "\n".join(lines + ["plot " + ", ".join(drawn)]) + "\n"


def draw(rounds, out):
    """Draws what there are figures for; returns [(file, title)]."""
    done = []
    for chart in CHARTS:
        series = {system: points(rounds, system, names, chart.what)
                  for system, names in chart.measurements.items()}
        if all(len(values) > 1 for values in series.values()):
            subprocess.run(["gnuplot"], input=script(chart, series, os.path.join(out, chart.name)), text=True, check=True)
            done.append((chart.name, chart.title))
    return done
