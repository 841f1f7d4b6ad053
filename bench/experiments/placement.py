#!/usr/bin/python3
"""What do moves, new nodes and failures of placement cost?

Measures timestamps, a leader transfer, a killed node, a replica that moves, two added nodes, and
placement's leader killed, frozen and cut off. Each has a fresh cluster and a verified open loop."""

import argparse
import json
import os
import statistics
import sys
import tempfile
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))

import cluster  # noqa: E402
import experiment  # noqa: E402
import snapshot  # noqa: E402
import zones  # noqa: E402
from cluster import run, wait_served  # noqa: E402
from experiment import say  # noqa: E402
from floors import Figure, at_least, at_most, report  # noqa: E402

FULL = {"rounds": 3, "seconds": 6, "mib": 96, "rate": 1000, "ranges": 15,
        "failover_ms": {100: 600, 3000: 2000}}
SMALL = {"rounds": 1, "seconds": 2, "mib": 4, "rate": 200, "ranges": 5, "failover_ms": {12: 600}}


def new_cluster(options, **how):
    os.makedirs(options.work, exist_ok=True)
    return cluster.Cluster(directory=tempfile.mkdtemp(dir=os.path.abspath(options.work)), **how)


def cuts(*options):
    return run(["bench", "split-keys", *options])[1].strip()


def median_within(name, values, bounds, **more):
    """A figure, and its row in the JSON."""
    value = round(statistics.median(values), 2)
    return (Figure(name, name.replace("_", " "), value, bounds),
            {"name": name, "value": value, "bound": bounds.floor, "met": not bounds.missed(value),
             "all": [round(one, 2) for one in values], **more})


def during(c, options, event, *load_options):
    """The figures of a load from before the event until after it."""
    c.wait_status("the cluster is healthy", lambda status: status["healthy"], 120)
    load = c.steady_load(options.rate, *load_options)
    event()
    wait_served(load)
    return c.end_load(load)


def oracle(options):
    """One worker's asks, with three members."""
    with new_cluster(options, nodes=1, ranges=1, members=3) as c:
        code, out, err = run(["bench", "timestamps", "--duration-s", options.seconds,
                              "--placement", f"127.0.0.1:{c.leading_member().port}"])
        assert code == 0, err
    figures = json.loads(out)
    yield median_within("timestamps_per_s", [figures["timestamps_per_s"]], at_least(10**6), batch=figures["batch"])
    yield median_within("ask_p50_us", [figures["p50_us"]], at_most(100))


def transfer(options):
    """The longest gap of the only range while its leadership goes once round the nodes."""
    def go_round():
        for node in (1, 2, 3):
            c.admin("range", "transfer-leader", "--range", 1, "--to-node", node)
    with new_cluster(options, ranges=1) as c:
        gaps = [during(c, options, go_round)["longest_gap_ms"] for _ in range(options.rounds)]
    yield median_within("transfer_gap_ms", gaps, at_most(50))


def kill(c, node_id):
    c.nodes[c.index_of(node_id)].kill()
    cluster.wait_until("others lead", lambda: not c.admin("nodes", node_id)["nodes"][0]["leaders"],
                       poll_s=1)


def failover(options):
    """The slowest write of a uniform load, when the node of three with the most leaders is killed.
    The gap would not do: the ranges of the other nodes go on."""
    for ranges, bound_ms in options.failover_ms.items():
        with new_cluster(options, ranges=ranges, issuers=ranges) as c:
            slowest, led = [], []
            for _ in range(options.rounds):
                busiest = max(c.wait_led()["nodes"], key=lambda n: n["leaders"])
                node = c.nodes[c.index_of(busiest["id"])]
                figures = during(c, options, lambda: kill(c, busiest["id"]), "--zipf", 0)
                slowest.append(figures["max_ms"])
                led.append(busiest["leaders"])
                node.start(60)
        yield median_within(f"failover_{ranges}_ranges_ms", slowest, at_most(bound_ms), leaders=led)


def move(options):
    """As ./dev bench snapshot: p99 of a node's other ranges, against that without a move."""
    keys = cuts("--ranges", snapshot.OTHER_RANGES, "--issuers", snapshot.ISSUERS) + ",kv/"
    with new_cluster(options, nodes=2, replication=1, split_keys=keys, issuers=snapshot.ISSUERS,
                     node_options=["--workers", 1, "--split-bytes", 1 << 30]) as c:
        rounds = snapshot.measure(c, options)
    for phase in ("receives", "sends"):
        yield median_within(f"move_{phase}_p99_ratio",
                            [one[phase]["p99_ms"] / one["quiet"]["p99_ms"] for one in rounds],
                            at_most(2), mib=options.mib)


def is_balanced(status):
    """Nothing is under way, and each node's replicas are within a tenth, or one, of the mean."""
    counts = [node["replicas"] for node in status["nodes"]]
    mean = statistics.mean(counts)
    return not status["operators"] and all(abs(n - mean) <= max(1, mean / 10) for n in counts)


def scale_out_once(options):
    """p99 from the start of two more nodes until all five are balanced, against that before. The
    status is polled in all phases, since that costs processor time too. "after" tells what five
    nodes on one machine cost when nothing moves."""
    def grow():
        began = time.monotonic()
        c.nodes += [c.make_node(number).start() for number in (4, 5)]
        status = c.wait_status("five nodes are balanced", is_balanced, 240)
        more.update(balanced_s=round(time.monotonic() - began, 1),
                    replicas=[node["replicas"] for node in status["nodes"]])

    def rest(seconds):
        end = time.monotonic() + seconds
        c.wait_status("the time is over", lambda _: time.monotonic() > end, 2 * seconds + 60)
    more = {}
    keys = cuts("--ranges", options.ranges) + ",kv/," + cuts(
        "--ranges", options.ranges, "--workload", "put",
        "--keys", (options.mib << 20) // snapshot.VALUE_BYTES)
    with new_cluster(options, split_keys=keys, schedulers=True) as c:
        snapshot.fill(c, options)
        # All are about as long: a short phase would miss the disk's own rare stalls.
        phases = {"before": lambda: rest(4 * options.ranges), "during": grow,
                  "after": lambda: rest(4 * options.ranges)}
        figures = {phase: during(c, options, event, "--zipf", 0) for phase, event in phases.items()}
    for name in ("p99_ms", "max_ms"):
        more[name] = {phase: of_phase[name] for phase, of_phase in figures.items()}
    say(json.dumps(more))
    return more


def scale_out(options):
    rounds = [scale_out_once(options) for _ in range(options.rounds)]
    for name, base in (("scale_out_p99_ratio", "before"), ("scale_out_p99_to_five_at_rest", "after")):
        yield median_within(name, [one["p99_ms"]["during"] / one["p99_ms"][base] for one in rounds], at_most(2))


def members(options):
    """The longest gap of all writes when placement's leader fails."""
    c = new_cluster(options, ranges=4, members=3)
    faults = {"killed": lambda m: (m.kill, m.start), "frozen": lambda m: (m.pause, m.resume)}
    if options.namespaces:
        zone_of = {member: zones.Zone(i, c.directory) for i, member in enumerate(c.members, 1)}
        zones.place(c, zone_of)
        faults["cut_off"] = lambda m: (zone_of[m].cut, zone_of[m].heal)
    else:
        say("placement_cut_off_gap_ms is not measured: no network namespaces here")
    with c:
        for name, fault in faults.items():
            gaps = []
            for _ in range(options.rounds):
                begin, end = fault(c.leading_member())
                gaps.append(during(c, options, begin)["longest_gap_ms"])
                end()
            yield median_within(f"placement_{name}_gap_ms", gaps, at_most(1000))


EXPERIMENTS = {"oracle": oracle, "transfer": transfer, "failover": failover, "move": move,
               "scale-out": scale_out, "members": members}


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev bench placement", description=__doc__)
    parser.add_argument("names", nargs="*", help=", ".join(EXPERIMENTS) + "; default: all")
    parser.add_argument("--small", action="store_true", help="only to see that it runs")
    parser.add_argument("--rate", type=int, help="writes per second of the loads; default 1000")
    parser.add_argument("--work", default=os.path.join(ROOT, "build", "placement"),
                        help="directory for data; default build/placement")
    options = parser.parse_args()
    for name in set(options.names) - set(EXPERIMENTS):
        parser.error(f"'{name}' is none of {', '.join(EXPERIMENTS)}")
    options.names = list(dict.fromkeys(options.names or EXPERIMENTS))
    sizes = SMALL if options.small else FULL
    vars(options).update(sizes, rate=options.rate or sizes["rate"])
    return options


def main():
    options = parse_arguments()
    options.namespaces = "members" in options.names and zones.enter()
    found, failed = [], []
    for name in options.names:
        try:
            found.extend(EXPERIMENTS[name](options))
        except AssertionError as error:
            say(f"{name}: {error}")
            failed.append(name)
    code = report([figure for figure, _ in found], failed,
                  {"small": options.small, "figures": [row for _, row in found], "failed": failed})
    return 1 if failed or (code and not options.small) else 0


if __name__ == "__main__":
    experiment.run(main)
