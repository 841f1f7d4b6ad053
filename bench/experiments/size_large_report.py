"""The figures, the table and the picture of the large trial, from as many steps as it has taken."""
import pathlib
import subprocess

from costs import GB
from floors import Figure, at_most, markdown_table, shown
from size_large import MEMORY_MIB, Steps

PICTURE = "cost-by-size.svg"
LINES = {"written_per_byte": ("bytes written per byte loaded", "#1f77b4"),
         "processor_s_per_gb": ("CPU time per byte loaded", "#d95f02"),
         "get_us": ("CPU time per get", "#1b9e77"),
         "transfer_us": ("CPU time per transfer", "#7570b3")}
Points = list[dict[str, float]]


def points_of(steps: Steps) -> Points:
    return [point for name, point in steps.items() if name.startswith("load ")]


def size_of(size_bytes: float) -> str:
    return f"{size_bytes / GB:.2g} GB"


def growth(step: str, what: str, control: Steps, large: Steps) -> Figure:
    figure = Figure(f"large_{step}", f"CPU time per byte of {what}", None, at_most(1.5, 1.1))
    if step in large:
        sizes = [steps["loaded"]["bytes"] for steps in (large, control)]
        much, little = (steps[step]["processor_s"] * GB / size
                        for steps, size in zip((large, control), sizes))
        figure.what += f" of {size_of(sizes[0])}, against {size_of(sizes[1])}"
        figure.value, figure.remark = much / little, f"{shown(much)} against {shown(little)} s/GB"
    return figure


def figures_of(control: Steps, large: Steps) -> list[Figure]:
    figures = [growth("backup", "a backup", control, large),
               growth("restore", "a restore", control, large),
               growth("replica", "a new replica", control, large)]
    if restart := large.get("restart"):
        figures.append(Figure(
            "large_idle_reads", f"Share of its data that the node reads in {restart['idle_s']} "
            "idle seconds after a kill", restart["idle_read_bytes"] / large["loaded"]["bytes"],
            at_most(0.05, 0.01), f"{restart['idle_read_bytes'] / 1e6:,.0f} MB, after "
            f"{restart['start_read_bytes'] / 1e6:,.0f} MB in a start of "
            f"{restart['seconds']:.1f} s"))
    if points := points_of(large):
        figures += [Figure(f"large_{name}", f"{what} while it is loaded",
                           sum(point[name] for point in points), at_most(0))
                    for name, what in (("elections", "Elections"),
                                       ("failed_calls", "Failed calls"))]
        peak_mib = points[-1]["peak_mib"]
        figures.append(Figure("large_memory", "Its greatest memory meanwhile, against `--memory`",
                              peak_mib / MEMORY_MIB, at_most(1.25), f"{peak_mib:,.0f} MiB"))
    return figures


def caveat_of(large: Steps) -> str:
    return ("\n\nThe page cache was not limited, because no cgroup could be made."
            if "unlimited" in large else "")


def table_of(points: Points) -> str:
    return markdown_table(
        ["Data", "Ranges", "Tables", "Bytes written per byte", "CPU s per GB", "Get, µs",
         "Transfer, µs", "Load stalled", "Longest pause"],
        ([size_of(point["bytes"]), f"{point['ranges']:,}", f"{point['tables']:,}",
          *(shown(point[name]) for name in LINES), f"{point['stalled_s'] / point['seconds']:.0%}",
          f"{point['longest_pause_s']:.2f} s"] for point in points))


def draw(points: Points, folder: pathlib.Path) -> str:
    """Returns the picture's Markdown."""
    first = points[0]
    tics = ", ".join(f"'{size_of(point['bytes'])}' {point['bytes']}" for point in points)
    lines = ["set terminal svg size 640,400 font 'sans-serif,12' background '#ffffff'",
             "set title 'Costs of one node as its data doubles'", "set grid", "set logscale x 2",
             f"set xtics ({tics})", "set yrange [0:*]", "set key below Left reverse",
             f"set xrange [{first['bytes'] / 1.1}:{points[-1]['bytes'] * 1.1}]",
             f"set ylabel 'relative to {size_of(first['bytes'])}'"]
    for name in LINES:
        lines += [f"${name} << END",
                  *(f"{point['bytes']} {point[name] / first[name]:.3f}" for point in points), "END"]
    lines.append("plot " + ", ".join(
        f"${name} with linespoints linewidth 2 pointtype 7 pointsize 0.6 linecolor '{color}' "
        f"title '{title}'" for name, (title, color) in LINES.items()))
    (folder / PICTURE).write_text(
        subprocess.check_output("gnuplot", input="\n".join(lines) + "\n", text=True))
    return f"![Costs against the size of a node's data]({PICTURE})"
