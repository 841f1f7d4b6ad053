"""The processor time of a reservation among 100,000 issuers in a used store, against a new one.

There is one node, so the figure is that of a replica.
"""
import argparse
import statistics

import fleet
from experiment import say
from floors import Figure, Findings, at_most, markdown_table, shown

RANGES = 16
NEW_COUNT = 40_000
USED_COUNT = 300_000  # enough for several flushes, so that they count with their share


def cost_us(node: fleet.Fleet, count: int) -> float:
    before_s = node.nodes_cpu_s()
    result = node.run(fleet.KINDS["reserve"], "--clients", 1, "--in-flight", 512, "--count", count,
                      "--duration-s", 0, "--timeout-ms", 20_000, timeout_s=120 + count / 1000)
    return (node.nodes_cpu_s() - before_s) * 1e6 / result.done


def costs_us(age: int) -> tuple[float, float]:
    """In a new store, and after `age` reservations."""
    with fleet.started(1, fleet.split_keys("hot-issuer", RANGES)) as node:
        new_us = cost_us(node, NEW_COUNT)
        cost_us(node, age - NEW_COUNT)
        used_us = cost_us(node, USED_COUNT)
    say(f"a reservation: {new_us:.1f} µs at first, {used_us:.1f} µs after {age:,}")
    return new_us, used_us


def measure(options: argparse.Namespace) -> Findings:
    rounds = [costs_us(options.age) for _ in range(options.rounds)]
    ratio = statistics.median(used_us / new_us for new_us, used_us in rounds)
    figure = Figure("aged", "Processor time of a reservation, used store against new", ratio,
                    at_most(2, goal=1.2))
    medians = [f"{shown(statistics.median(column))} µs" for column in zip(*rounds)]
    return Findings([figure], markdown_table(
        ["Processor time of a replica", "New store", f"After {options.age:,}", "Ratio"],
        [["A reservation", *medians, shown(ratio)]]))
