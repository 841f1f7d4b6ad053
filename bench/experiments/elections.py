#!/usr/bin/python3
"""Which election timeout suits this machine?

Compares the gap after a leader is killed on a quiet machine with the elections per minute while
busy loops compete for the processors."""

import argparse
import dataclasses
import json
import os
import statistics
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import background  # noqa: E402
import cluster  # noqa: E402
import experiment  # noqa: E402
import measure  # noqa: E402
import systems  # noqa: E402
import workloads  # noqa: E402
from experiment import say  # noqa: E402
from floors import markdown_table  # noqa: E402

HEARTBEATS_PER_TIMEOUT = 3  # as the defaults have it


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev bench elections", description=__doc__)
    parser.add_argument("--timeouts-ms", default="150,300,500,1000", help="time-outs to compare; default 150,300,500,1000")
    parser.add_argument("--rounds", type=int, default=3, help="of every time-out, in turns; default 3")
    parser.add_argument("--seconds", type=int, default=15, help="of each run beside the load; default 15")
    parser.add_argument("--loops", type=int, default=2, help="busy loops per processor, at the usual priority; default 2")
    parser.add_argument("--disk-mib", type=int, default=0,
                        help="also keep the disk busy: write and sync so many MiB without a pause; default 0")
    parser.add_argument("--ranges", type=int, default=16, help="default 16")
    parser.add_argument("--work", default=os.path.join(ROOT, "build", "elections"),
                        help="directory for data, removed at the end; default build/elections")
    return parser.parse_args()


def started(directory, timeout_ms, ranges):
    options = ["--election-timeout-ms", timeout_ms, "--heartbeat-ms", max(timeout_ms // HEARTBEATS_PER_TIMEOUT, 20)]
    return systems.started(systems.Flotilla, directory, systems.cuts("put", ranges, keys=100_000), options)


def gap_ms(directory, timeout_ms):
    """The longest gap between acknowledgements when the leader of the only range is killed."""
    with started(directory, timeout_ms, 1) as system:
        return workloads.failover(system, dataclasses.replace(workloads.Settings(), seconds=4))["gap_ms"]


def leaders_won(system):
    return sum(node.log().count(" range_leader ") for node in system.members)


def elections_per_minute(directory, timeout_ms, arguments):
    """Leaders won under puts of 16 clients while busy loops compete for every processor."""
    with started(directory, timeout_ms, arguments.ranges) as system:
        load = workloads.Load("busy", "put", ["--keys", 100_000, "--value-bytes", 256, "--duration-s", arguments.seconds,
                                              "--warm-up-s", 1, "--no-verify"], clients=16, everywhere=True)
        before = leaders_won(system)
        with background.load(loops=arguments.loops * os.cpu_count(), nice=0), \
                background.busy_disk(directory, arguments.disk_mib):
            generator = measure.Generator(system, load.workload, load.arguments("flotilla", workloads.Settings()))
            figures = generator.run(60 + arguments.seconds)
        return (leaders_won(system) - before) * 60 / arguments.seconds, figures["puts_per_s"]


def measure_all(arguments, timeouts_ms):
    rows = {timeout_ms: {"gap_ms": [], "elections_per_minute": [], "puts_per_s": []} for timeout_ms in timeouts_ms}
    directory = os.path.abspath(arguments.work)
    os.makedirs(directory, exist_ok=True)
    for number in range(arguments.rounds):
        for timeout_ms in timeouts_ms if number % 2 == 0 else reversed(timeouts_ms):
            row = rows[timeout_ms]
            row["gap_ms"].append(gap_ms(directory, timeout_ms))
            elections, rate = elections_per_minute(directory, timeout_ms, arguments)
            row["elections_per_minute"].append(elections)
            row["puts_per_s"].append(rate)
            say(f"round {number + 1} of {arguments.rounds}, {timeout_ms} ms: gap {row['gap_ms'][-1]} ms; beside the load "
                f"{elections:.0f} elections per minute, {rate:,.0f} puts/s")
    return rows


def table(rows):
    def spread(values):
        return f"{statistics.median(values):,.0f} ({', '.join(f'{value:,.0f}' for value in values)})"
    return markdown_table(["time-out, ms", "gap after a kill, ms", "elections per minute beside the load", "puts/s there"],
                          ([str(timeout_ms), *map(spread, row.values())] for timeout_ms, row in rows.items()))


def main():
    arguments = parse_arguments()
    cluster.need_binary()
    timeouts_ms = [int(word) for word in arguments.timeouts_ms.split(",")]
    try:
        rows = measure_all(arguments, timeouts_ms)
    except (measure.Failed, AssertionError) as error:
        sys.exit(f"elections: {error}")
    print(table(rows))
    print(json.dumps({"loops_per_processor": arguments.loops, "ranges": arguments.ranges, "rows": [
        {"timeout_ms": timeout_ms, **{name: statistics.median(values) for name, values in row.items()}}
        for timeout_ms, row in rows.items()]}))
    return 0


if __name__ == "__main__":
    experiment.run(main)
