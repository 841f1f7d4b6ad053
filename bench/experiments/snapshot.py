#!/usr/bin/python3
"""What do a node's other ranges feel when it receives or sends a large replica?

Reports their p99 and longest gap, and the node's longest turn and disk write, with and without the
move."""

import argparse
import os
import re
import statistics
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness")]

import cluster  # noqa: E402
import experiment  # noqa: E402
from cluster import Cluster, run  # noqa: E402
from experiment import say  # noqa: E402
from floors import Figure, report  # noqa: E402

ISSUERS = 64
OTHER_RANGES = 4
VALUE_BYTES = 64 << 10
# The last two are of the node that receives: all that is not staging of single chunks, and the part of it in which the
# range stands still.
HISTOGRAMS = {"range_turn_us": "turn_ms", "storage_sync_latency_us": "sync_ms",
              "storage_ingest_latency_us": "ingest_ms", "storage_ingest_install_us": "install_ms"}
BEFORE_S = 1  # of the load, before the replica is moved


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev bench snapshot", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="default 3")
    parser.add_argument("--mib", type=int, default=96, help="size of the range that moves; default 96")
    parser.add_argument("--rate", type=int, default=400, help="writes per second to the others; default 400")
    parser.add_argument("--seconds", type=int, default=6, help="of each load, at least; default 6")
    parser.add_argument("--node-options", default="", help="for both nodes, as one would give them to flotilla node")
    parser.add_argument("--json", help="file to write the last line to as well")
    parser.add_argument("--work", default=os.path.join(ROOT, "build", "snapshot"),
                        help="directory for data, removed at the end; default build/snapshot")
    return parser.parse_args()


def metrics(node):
    return run(["admin", "metrics", "--address", f"127.0.0.1:{node.port}"])[1]


def histograms(node):
    """By name: how many took up to so many microseconds, since the node's start."""
    text = metrics(node)
    counts = {name: {} for name in HISTOGRAMS}
    for name, bound, count in re.findall(r'^(\w+)_bucket\{le="([0-9+Inf]+)"\} (\d+)', text, re.M):
        if name in counts:
            counts[name][float(bound)] = int(count)
    return counts


def longest_ms(before, after):
    """The bound of the highest bucket that grew."""
    longest, below = 0.0, 0
    for bound in sorted(after):
        known = [count for b, count in before.items() if b <= bound]
        grown = after[bound] - max(known, default=0)
        if grown > below and bound != float("inf"):
            longest = bound
        below = grown
    return round(longest / 1000, 1)


def move(c, range_id, source, target):
    code, _, error = run(["admin", "range", "move-replica", "--range", range_id, "--from", source,
                          "--to", target, "--placement", c.placement_address], 120)
    assert code == 0, f"range {range_id} does not move: {error}"


def wait_settled(c):
    """Until no node compacts or frees files: that belongs to the cost of what came before."""
    def total(name, text):
        return sum(map(int, re.findall(rf"^storage_{name} (\d+)", text, re.M)))

    def settled():
        text = "".join(map(metrics, c.nodes))
        paused_us.append(total("compaction_paused_us_total", text))
        return paused_us[-1] == paused_us[-2] and not total("trash_bytes", text)
    paused_us = [None]
    cluster.wait_until("the engines rest", settled, 120, poll_s=1)


def under_load(c, arguments, node, work=None):
    """Figures of writes to the node's small ranges, and of its turns, while something is done."""
    before = histograms(node)
    load = c.steady_load(arguments.rate)
    end = time.monotonic() + arguments.seconds
    took_s = None
    if work:
        time.sleep(BEFORE_S)
        began = time.monotonic()
        work()
        took_s = round(time.monotonic() - began, 2)
    wait_settled(c)
    time.sleep(max(0, end - time.monotonic()))
    figures = c.end_load(load)
    result = {"p99_ms": figures["p99_ms"], "gap_ms": figures["longest_gap_ms"]}
    after = histograms(node)
    for name, figure in HISTOGRAMS.items():
        result[figure] = longest_ms(before[name], after[name])
    if work:
        result["move_s"] = took_s
    return result


def fill(c, arguments):
    keys = (arguments.mib << 20) // VALUE_BYTES
    c.finish_bench(c.bench("put", "--keys", keys, "--count", keys, "--value-bytes", VALUE_BYTES, "--random-values",
                           "--distribution", "sequential", "--clients", 2, "--in-flight", 4, "--no-verify", name="fill"), 300)
    wait_settled(c)


def arrange(c):
    """Range by range to its node: the large one, still empty, to the first, the others to the second."""
    large, _ = c.leader_of("kv/")
    home, other = c.node_id(0), c.node_id(1)
    for entry in c.status()["ranges"]:
        wanted = home if entry["id"] == large else other
        if entry["leader_node"] != wanted:
            move(c, entry["id"], entry["leader_node"], wanted)
    return large, home, other


def measure(c, arguments):
    large, home, other = arrange(c)
    fill(c, arguments)
    rounds = []
    for number in range(arguments.rounds):
        rounds.append({
            "quiet": under_load(c, arguments, c.nodes[1]),
            "receives": under_load(c, arguments, c.nodes[1], lambda: move(c, large, home, other)),
            "sends": under_load(c, arguments, c.nodes[1], lambda: move(c, large, other, home)),
        })
        say(f"round {number + 1}: {rounds[-1]}")
    return rounds


def medians(rounds):
    return {phase: {name: statistics.median(r[phase][name] for r in rounds) for name in rounds[0][phase]}
            for phase in rounds[0]}


def main():
    arguments = parse_arguments()
    cluster.need_binary()
    data = os.path.join(os.path.abspath(arguments.work), f"data-{os.getpid()}")
    os.makedirs(data)
    cuts = run(["bench", "split-keys", "--ranges", OTHER_RANGES, "--issuers", ISSUERS])[1].strip() + ",kv/"
    options = ["--workers", 1, *arguments.node_options.split()]
    try:
        with Cluster(nodes=2, replication=1, split_keys=cuts, issuers=ISSUERS, node_options=options, directory=data) as c:
            rounds = measure(c, arguments)
    except AssertionError as error:
        sys.exit(f"snapshot: {error}")
    result = {"mib": arguments.mib, "rate": arguments.rate, **medians(rounds), "rounds": rounds}
    return report((Figure(f"{phase}_{name}", f"{phase}: {name}", value)
                   for phase, figures in medians(rounds).items() for name, value in figures.items()),
                  fields=result, json_path=arguments.json)


if __name__ == "__main__":
    experiment.run(main)
