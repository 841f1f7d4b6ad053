#!/usr/bin/python3
"""What do idle ranges cost?

Measures a node's processor time when idle and while another node is down, its memory per range, and
how long it takes to serve again."""

import argparse
import json
import os
import re
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import cluster  # noqa: E402
import experiment  # noqa: E402
import measure  # noqa: E402
from experiment import say  # noqa: E402

SETTLE_S = 5  # births, elections and wakened ranges are no idleness


def born(ranges, node_options=()):
    """A cluster of three nodes that is born with so many ranges, and no router."""
    options = ("--initial-ranges", ranges)
    c = cluster.Cluster(nodes=3, ranges=ranges, split_keys="", placement_options=options, node_options=node_options)
    arguments = c.placement.arguments
    at = arguments.index("--split-keys")
    del arguments[at:at + 2]
    c.placement.start()
    for node in c.nodes:
        node.launch()
    for node in c.nodes:
        node.wait_ready()
    return c


def leaderless(c):
    """How many ranges have no leader; None: placement did not say."""
    code, out, _ = cluster.run(["admin", "status", "--placement", c.placement_address, "--timeout-ms", 5000])
    found = re.search(r"(?s)(\d+) without a leader.* (\d+) not created yet", out)
    return int(found[1]) + int(found[2]) if code == 0 and found else None


def wait_led(c, timeout_s=300):
    cluster.wait_until("every range is led", lambda: leaderless(c) == 0, timeout_s, poll_s=0.5)


def accounts(nodes):
    return [measure.account(node.child.pid) for node in nodes]


def idle_percent(nodes, seconds):
    """Of one processor, for the busiest node."""
    before, begun = accounts(nodes), time.monotonic()
    time.sleep(seconds)
    passed = time.monotonic() - begun
    return max(100 * (b["cpu_s"] - a["cpu_s"]) / passed for a, b in zip(before, accounts(nodes)))


def resident(nodes):
    return max(figures["resident_bytes"] for figures in accounts(nodes))


def settled(nodes, seconds):
    time.sleep(SETTLE_S)
    return idle_percent(nodes, seconds)


def measure_quiet(options):
    node_options = ("--quiesce-ms", 0) if options.awake else ()
    c = born(1, node_options)
    wait_led(c)
    empty_percent, empty_bytes = settled(c.nodes, options.seconds), resident(c.nodes)
    c.close()
    begun = time.monotonic()
    c = born(options.ranges, node_options)
    try:
        wait_led(c)
        birth_s = time.monotonic() - begun
        say(f"{options.ranges} ranges are born and led after {birth_s:.1f} s")
        quiet_percent, quiet_bytes = settled(c.nodes, options.seconds), resident(c.nodes)
        say(f"idle: {quiet_percent:.2f}% of a processor, {quiet_bytes >> 20} MiB")
        c.nodes[2].kill()
        wait_led(c)
        down_percent = settled(c.nodes[:2], options.seconds)
        say(f"with a node down: {down_percent:.2f}%")
        begun = time.monotonic()
        c.nodes[2].start()
        restart_s = time.monotonic() - begun
        say(f"started again: serves after {restart_s:.1f} s")
        return {
            "ranges": options.ranges,
            "awake": options.awake,
            "birth_s": round(birth_s, 1),
            "idle_percent": round(quiet_percent, 2),
            "idle_percent_node_down": round(down_percent, 2),
            "idle_percent_one_range": round(empty_percent, 2),
            "bytes_per_range": (quiet_bytes - empty_bytes) // options.ranges,
            "restart_s": round(restart_s, 2),
        }
    except BaseException:
        c.print_tails()
        raise
    finally:
        c.close()


def main():
    parser = argparse.ArgumentParser(prog="./dev bench quiet", description=__doc__)
    parser.add_argument("--ranges", type=int, default=10000, help="at birth (default 10000)")
    parser.add_argument("--seconds", type=float, default=20, help="of each measurement (default 20)")
    parser.add_argument("--awake", action="store_true", help="idle ranges keep beating instead of going quiet")
    print(json.dumps(measure_quiet(parser.parse_args())))


if __name__ == "__main__":
    experiment.run(main)
