"""Figures of clusters that are too large for one machine, from the simulators."""
import argparse
import json
import pathlib
import subprocess
from typing import Any

import fleet
import manual
from floors import Figure, Findings, at_least, at_most, markdown_table, shown

NODES = 100
WORKERS = 8
CAPACITY_NODES = (3, 12, 48)


def simulate(options: argparse.Namespace, program: str, *words: object) -> Any:
    """Its last line. A simulator that misses a bound exits with 1, and still prints that line."""
    if not options.simulators:
        raise fleet.Failed("it needs the simulators, which ./dev builds in a source tree")
    command = [str(pathlib.Path(options.simulators, program)), *map(str, words)]
    try:
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return json.loads(done.stdout.rstrip().rpartition("\n")[2])
    except (OSError, ValueError) as error:
        raise fleet.Failed(f"{' '.join(command)} gave no figures: {error}") from error


def measure_beats(options: argparse.Namespace) -> Findings:
    """Every node has as many peers as the one with the most, after the cluster has grown."""
    grown = simulate(options, "placement_sim/flotilla_placement_sim", "--nodes", NODES,
                     "--scenario", "growth")
    most = int(grown["scenarios"]["growth"]["peers"]["most"])
    peers = max(4, most + most % 2)
    beats = simulate(options, "sim/idle_beats", "--nodes", NODES, "--workers", WORKERS,
                     "--peers", peers)["beats_per_node_s"]
    figure = Figure("idle_beats", f"Idle beats per node and second, {NODES} simulated nodes", beats,
                    at_most(300, goal=100))
    return Findings([figure], markdown_table(
        ["Simulated cluster", "Most peers of a node", "Idle beats per node"],
        [[f"{NODES} nodes with {WORKERS} workers each", str(most), f"{shown(beats)}/s"]]))


def measure_oracle(options: argparse.Namespace) -> Findings:
    found = simulate(options, "placement_sim/flotilla_oracle_pauses")
    figure = Figure("oracle_pause", "The oracle's longest pause, as a share of a planning round",
                    found["ratio"], at_most(0.1, goal=0))
    return Findings([figure], markdown_table(
        ["Simulated cluster", "A planning round", "The oracle's longest pause"],
        [[f"{found['nodes']:,} nodes with {found['ranges']:,} ranges",
          f"{shown(found['round_ms'])} ms", f"{shown(found['pause_ms'])} ms"]]))


def measure_capacity(options: argparse.Namespace) -> Findings:
    """The load of the group `nodes`, on simulated processors."""
    runs = {nodes: simulate(options, "sim/scale_out", "--nodes", nodes) for nodes in CAPACITY_NODES}
    rows, before = [], 0
    for nodes, run in runs.items():
        gain = f" ({run['per_s'] / before:.1f}×)" if before else ""
        rows.append([f"{nodes} nodes, {run['ranges']} ranges", manual.rate(run["per_s"]) + gain,
                     f"{run['commands']:.1f}", f"{run['entries']:.1f}"])
        before = run["per_s"]
    figure = Figure("simulated_gain", "Transfers of 48 simulated nodes, against 12",
                    runs[48]["per_s"] / runs[12]["per_s"], at_least(3.2, goal=4))
    return Findings([figure], markdown_table(
        ["Simulated cluster", "Transfers", "Commands for each", "Log entries for each"], rows))


def publish_capacity(found: Findings) -> None:
    text = ("Simulated with `./dev bench scale-out --groups capacity`, which gives the same "
            f"figures on any\nmachine.\n\n{found.details}")
    manual.PAGE.write_text(manual.with_section(manual.PAGE.read_text(), "scale-out capacity", text))
