"""Whether a series drifts, and its picture."""

import itertools
import statistics
import subprocess

Sample = dict[str, float]

# The figures, with their titles.
SERIES = {"per_s": "operations per second", "p99_ms": "99th percentile, ms",
          "control_ms": "median put to the control cluster, ms",
          "p99_ratio": "99th percentile against the control",
          "processor_us": "processor time per operation, µs",
          "written_bytes": "bytes written per operation",
          "memory_mib": "memory of the servers that are never killed, MiB",
          "agents_mib": "memory of the backup and the feed, MiB",
          "disk_mib": "data directories, MiB", "ranges": "ranges"}
# Latencies follow the machine's speed, so only their ratio must stay flat. Processor time and bytes
# written are judged as they are: a cluster that grows busier would slow the control, too.
JUDGED = SERIES.keys() - {"p99_ms", "control_ms"}
DRIFT_MAX = 0.2
POINTS_MAX = 400


def latencies(loads_ms: list[float], control_ms: list[float], elapsed_s: float) -> Sample:
    """Of one sample. Where no call has ended, the latency is the sample's whole time."""
    def percentile(all_ms: list[float], percent: int) -> float:
        return sorted(all_ms)[len(all_ms) * percent // 100] if all_ms else 1000 * elapsed_s
    tail, control = percentile(loads_ms, 99), percentile(control_ms, 50)
    return {"p99_ms": tail, "control_ms": control, "p99_ratio": tail / control}


def drift(times: list[float], values: list[float]) -> float:
    """The change from the first time to the last, as a share of the median. The slope is the median
    of those between all pairs (Theil and Sen), so a failover or a compaction is no trend."""
    points = list(zip(times, values))[::len(times) // POINTS_MAX + 1]
    slope = statistics.median((later - earlier) / (end - start) for (start, earlier), (end, later)
                              in itertools.combinations(points, 2))
    level = statistics.median(values)
    if level == 0:
        return float("inf")
    return slope * (times[-1] - times[0]) / level


def second_half(samples: list[Sample]) -> dict[str, dict[str, float]]:
    half = samples[len(samples) // 2:]
    times = [sample["s"] for sample in half]
    return {name: {"median": round(statistics.median(sample[name] for sample in half), 1),
                   "drift": round(drift(times, [sample[name] for sample in half]), 3)}
            for name in SERIES}


def drifting(figures: dict[str, dict[str, float]]) -> list[str]:
    return [name for name, figure in figures.items()
            if name in JUDGED and abs(figure["drift"]) >= DRIFT_MAX]


def draw(samples: list[Sample], kills_s: list[float], path: str) -> None:
    lines = ["set terminal svg size 1200,1500 font 'sans-serif,12' background '#ffffff'",
             "set output '" + path.replace("'", "''") + "'", "set multiplot layout 5,2",
             "set xlabel 'minutes; dotted: a node is killed'", "set yrange [0:*]", "set grid ytics",
             f"set xrange [0:{samples[-1]['s'] / 60}]", "unset key"]
    lines += [f"set arrow from {at / 60}, graph 0 to {at / 60}, graph 1 nohead dashtype 3"
              for at in kills_s]
    for name, title in SERIES.items():
        lines += [f"${name} << END", *(f"{each['s'] / 60} {each[name]}" for each in samples), "END",
                  f'set title "{title}"', f"plot ${name} with lines linewidth 2 linetype 6"]
    subprocess.run(["gnuplot"], input="\n".join(lines) + "\n", text=True, check=True)
