"""Figures of clusters that are too large for one machine, from the simulators."""
import argparse
import json
import pathlib
import subprocess
from typing import Any

import fleet
from floors import Figure, Findings, at_most, markdown_table, shown

NODES = 100
WORKERS = 8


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
