#!/usr/bin/python3
"""What does the distance between zones cost?

Three zones each have a node and a member of placement, and relays delay what passes between them.
One range is led in zone a. Puts go to its leader, one at a time per client: with placement led in
zone a, with placement led in zone b, and after placement's lead has followed the writers by itself.
Gets go to the node in zone b, which asks the leader for the value, or only for a read index.
"""
import argparse
import dataclasses
import pathlib
import statistics
import sys
import time
from collections.abc import Iterator

# In front: the harness has a module of this file's name, which is the one that others import.
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "harness"))

import experiment  # noqa: E402
from cluster import Cluster, Process, wait_until  # noqa: E402
from distance import Distance  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402

CLIENTS = 8
RATIO_MAX = 1.25
READ_BYTES = 4096
READ_KEYS = 64
FOLLOW_AFTER_S = 3

Row = dict[str, float]


@dataclasses.dataclass
class Zones:
    """The cluster under measurement. Index 0 of its nodes and members is zone a."""
    c: Cluster
    distance: Distance
    seconds: int

    def load(self, workload: str, zone: int, clients: int, seconds: int, *more: object) -> Process:
        load = Process("load", self.c.directory, [
            "bench", workload, "--router", f"127.0.0.1:{self.c.nodes[zone].port}", "--unary",
            "--clients", clients, "--connections", min(clients, 3), "--in-flight", 1,
            "--random-values", "--duration-s", seconds, *more])
        load.launch()
        return load

    def put_ms(self, clients: int) -> float:
        return float(self.c.finish_bench(self.load("put", 0, clients, self.seconds))["p50_ms"])

    def get(self, *more: object) -> Row:
        before = self.distance.bytes_between_zones()
        figures = self.c.finish_bench(self.load(
            "get", 1, CLIENTS, self.seconds, "--keys", READ_KEYS, "--value-bytes", READ_BYTES,
            *more))
        crossed = self.distance.bytes_between_zones() - before
        return {"ms": figures["p50_ms"], "bytes": crossed / figures["acked"]}

    def all_members_vote(self) -> bool:
        members = self.c.admin("members", "list")["members"]
        return len([m for m in members if m["role"] == "voter"]) == len(self.c.members)

    def leading_member(self) -> int:
        return int(next((m["id"] for m in self.c.admin("members", "list")["members"]
                         if m["leads"]), 0))

    def lead_placement_in(self, zone: int) -> None:
        """Members are numbered in the order of their starts."""
        self.c.admin("members", "transfer-leader", "--member", zone + 1)

    def lead_range_in_zone_a(self) -> None:
        def led() -> bool:
            range_id, index = self.c.leader_of("")
            if index != 0:
                self.c.admin("range", "transfer-leader", "--range", range_id,
                             "--to-node", self.c.node_id(0))
            return bool(index == 0)
        wait_until("zone a leads the range", led, poll_s=0.3)


def measure_round(zones: Zones) -> Row:
    row = {}
    for zone, name in enumerate(("near", "far")):
        zones.lead_placement_in(zone)
        row[f"{name}_one_ms"] = one_ms = zones.put_ms(1)
        row[f"{name}_many_ms"] = many_ms = zones.put_ms(CLIENTS)
        row[f"{name}_ratio"] = many_ms / one_ms
    leader, follower = zones.get(), zones.get("--follower-reads")
    for name, figures in (("leader", leader), ("follower", follower)):
        row.update({f"{name}_get_{unit}": figure for unit, figure in figures.items()})
    row["follower_ratio"] = follower["ms"] / leader["ms"]
    return row


def measure_following(zones: Zones) -> Row:
    """From a lead in zone b, which nobody holds there any more."""
    zones.lead_placement_in(1)
    zones.c.admin("settings", "set", "follow-writers-after", f"{FOLLOW_AFTER_S}s")
    zones.c.admin("settings", "set", "keep-lead", 0)
    began = time.monotonic()
    load = zones.load("put", 0, 1, 3600)
    try:
        wait_until("placement's lead follows", lambda: zones.leading_member() == 1, 60, 0.3)
    finally:
        load.kill()
    return {"followed_after_s": time.monotonic() - began, "followed_many_ms": zones.put_ms(CLIENTS)}


def measure(options: argparse.Namespace) -> Row:
    c = Cluster(ranges=1, members=3, node_options=["--election-timeout-ms", 1000])
    zone_of = {process: zone for servers in (c.members, c.nodes)
               for process, zone in zip(servers, "abc")}
    with Distance(c, zone_of, int(options.round_trip_ms * 1000)) as distance, c:
        zones = Zones(c, distance, options.seconds)
        wait_until("all members vote", zones.all_members_vote, poll_s=0.3)
        zones.lead_range_in_zone_a()
        rounds = [measure_round(zones) for _ in range(options.rounds)]
        result = {name: statistics.median(row[name] for row in rounds) for name in rounds[0]}
        result.update(measure_following(zones))
    result["followed_ratio"] = result["followed_many_ms"] / result["near_many_ms"]
    return result


def figures_of(result: Row) -> Iterator[Figure]:
    rows = [
        (f"put, {CLIENTS} clients against 1, placement near", "near_many", "near_one", "near"),
        (f"put, {CLIENTS} clients against 1, placement far", "far_many", "far_one", "far"),
        ("put after the lead has followed, against near", "followed_many", "near_many", "followed"),
        ("get in zone b, follower against leader", "follower_get", "leader_get", "follower"),
    ]
    for title, measured, against, name in rows:
        yield Figure(f"{name}_ratio", title, result[f"{name}_ratio"], at_most(RATIO_MAX),
                     f"{result[measured + '_ms']:.2f} ms against {result[against + '_ms']:.2f}")
    for name, title in (("followed_after_s", "time until placement's lead follows, s"),
                        ("follower_get_bytes", "bytes between zones per get from the follower"),
                        ("leader_get_bytes", "the same from the leader")):
        yield Figure(name, title, result[name])


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench zones", description=__doc__)
    parser.add_argument("--round-trip-ms", type=float, default=5, help="between zones (5)")
    parser.add_argument("--rounds", type=int, default=5, help="of all measurements, in turns (5)")
    parser.add_argument("--seconds", type=int, default=3, help="of each measurement (3)")
    options = parser.parse_args()
    if options.round_trip_ms < 2 or options.rounds < 1 or options.seconds < 1:
        parser.error("it takes a round trip of at least 2 ms, one round and one second")
    result = measure(options)
    fields = {name: round(figure, 3) for name, figure in result.items()}
    return report(figures_of(result), fields={"round_trip_ms": options.round_trip_ms, **fields})


if __name__ == "__main__":
    experiment.run(main)
