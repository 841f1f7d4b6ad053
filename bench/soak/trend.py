"""Whether a series drifts, and its picture."""

import itertools
import statistics
import subprocess

Sample = dict[str, float]

# The figures that must stay flat, with their titles.
SERIES = {"per_s": "operations per second", "p99_ms": "99th percentile, ms",
          "processor_us": "servers' processor time per operation, µs",
          "memory_mib": "memory of the servers that are never killed, MiB",
          "agents_mib": "memory of the backup and the feed, MiB",
          "disk_mib": "data directories, MiB", "ranges": "ranges"}
POINTS_MAX = 400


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


def draw(samples: list[Sample], kills_s: list[float], path: str) -> None:
    lines = ["set terminal svg size 1200,1200 font 'sans-serif,12' background '#ffffff'",
             "set output '" + path.replace("'", "''") + "'", "set multiplot layout 4,2",
             "set xlabel 'minutes; dotted: a node is killed'", "set yrange [0:*]", "set grid ytics",
             f"set xrange [0:{samples[-1]['s'] / 60}]", "unset key"]
    lines += [f"set arrow from {at / 60}, graph 0 to {at / 60}, graph 1 nohead dashtype 3"
              for at in kills_s]
    for name, title in SERIES.items():
        lines += [f"${name} << END", *(f"{each['s'] / 60} {each[name]}" for each in samples), "END",
                  f'set title "{title}"', f"plot ${name} with lines linewidth 2 linetype 6"]
    subprocess.run(["gnuplot"], input="\n".join(lines) + "\n", text=True, check=True)
