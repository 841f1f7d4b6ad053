"""One range of the largest size is copied, compared, backed up, moved and split under transfers,
and then restored. A shorter trial only moves it, and reads it back."""
import argparse
import contextlib
import dataclasses
import math
import re
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import cluster
import costs
import fleet
import size_repair
from costs import GB, MIB
from experiment import say
from floors import Figure, at_most

DEFAULT_GB = 4.3  # a little over 4 GiB
VALUE_BYTES = 32768  # large rows are the cheapest way to so many bytes
ROOM_PER_BYTE = 4.5  # two replicas, the backup, and what a compaction needs
NODE_OPTIONS = ("--workers", 1, "--memory", "1GiB")
# This measures whether the steps succeed, also on a busy machine, and not how fast elections are.
CLOCK = ("--election-timeout-ms", 5000)
SETBACKS = "range_snapshot_outrun", "range_snapshot_abandoned", "failed=1"


def one_node() -> cluster.Cluster:
    return cluster.Cluster(nodes=1, ranges=1, node_options=NODE_OPTIONS, clock=CLOCK)


def ranges_of(servers: cluster.Cluster) -> list[dict[str, Any]]:
    return list(servers.admin("ranges")["ranges"])


class Trial:
    def __init__(self, size_bytes: float) -> None:
        self.size_bytes = size_bytes
        self.keys = int(size_bytes / VALUE_BYTES) + 1
        self.figures: list[Figure] = []

    @contextlib.contextmanager
    def step(self, name: str, what: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        seconds = time.monotonic() - began
        say(f"range: {name} in {seconds:.0f} s")
        self.figures.append(Figure(f"range_{name}_s", f"Time to {what}, s", seconds))

    def bench_rows(self, servers: cluster.Cluster, *options: object) -> str:
        """Writes or verifies the rows, as the options say, and returns the log."""
        _, log = fleet.flotilla("bench", "get", "--router", f"127.0.0.1:{servers.nodes[-1].port}",
                                "--keys", self.keys, "--value-bytes", VALUE_BYTES,
                                "--random-values", "--clients", 1, "--count", 1, "--timeout-ms",
                                60000, *options, timeout_s=costs.STEP_S_MAX)
        return str(log)

    def compare(self, servers: cluster.Cluster) -> None:
        spans = servers.admin("check", "--timeout-s", costs.STEP_S_MAX,
                              timeout_s=costs.STEP_S_MAX)["ranges"]
        fewest = sum(min(replica["rows"] for replica in span["replicas"]) for span in spans)
        if fewest < self.keys:
            raise fleet.Failed(f"the replicas have {fewest:,} of {self.keys:,} rows")

    def load(self, servers: cluster.Cluster) -> dict[str, Any]:
        with self.step("load", "load it"):
            self.bench_rows(servers, "--preload-batch", 32, "--no-verify")
        chosen = servers.admin("settings", "get", "range-size")["settings"][0]["default"]
        say(f"range: the cluster chose {len(ranges_of(servers))} ranges of up to {chosen}")
        size_repair.merge_ranges(servers, math.inf)
        [span] = ranges_of(servers)
        self.figures.append(Figure("range_mib", "Size of the range, MiB", span["bytes"] / MIB))
        return span

    def work_on(self, servers: cluster.Cluster, span: dict[str, Any], backup: str) -> None:
        """A move is an addition and a removal. Between them there are two replicas to compare."""
        replica = "--range", span["id"], "--timeout-s", costs.STEP_S_MAX, "--node"
        with self.step("copy", "add a replica"):
            servers.admin("range", "add-replica", *replica, servers.node_id(1),
                          timeout_s=costs.STEP_S_MAX)
        with self.step("check", "compare both replicas"):
            self.compare(servers)
        with self.step("remove", "remove the leader's replica"):
            servers.admin("range", "remove-replica", *replica, servers.node_id(0), "--force",
                          timeout_s=costs.STEP_S_MAX)
        with self.step("backup", "back it up"):
            costs.of_command(costs.tool(servers, "backup", "run", "--to", backup))
        with self.step("split", "find its middle and split it"):
            servers.admin("settings", "set", "range-size", int(0.75 * self.size_bytes))
            cluster.wait_until("it splits", lambda: len(ranges_of(servers)) > 1, costs.STEP_S_MAX,
                               poll_s=1)

    @contextlib.contextmanager
    def under_transfers(self, servers: cluster.Cluster) -> Iterator[None]:
        """Starts a second node before them."""
        servers.nodes.append(servers.make_node(2, NODE_OPTIONS))
        servers.nodes[1].start()
        load = size_repair.transfers(servers)
        try:
            yield
            served = servers.end_load(load)
        finally:
            if load.child:
                load.kill()
        retried = int(re.findall(r"attempts retried (\d+)", load.log())[0])
        setbacks = sum(node.log().count(word) for node in servers.nodes for word in SETBACKS)
        self.figures += [
            Figure("range_failed", "Transfers that failed meanwhile",
                   served["unknown"] + served["refused"], at_most(0),
                   f"of {served['acked']:,}; longest pause {served['longest_gap_ms']:,.0f} ms"),
            Figure("range_retried", "Calls that had to be repeated", retried, at_most(0)),
            Figure("range_setbacks", "Snapshots that were given up", setbacks, at_most(0))]

    def run(self, backup: str) -> None:
        with one_node() as servers:
            span = self.load(servers)
            with self.under_transfers(servers):
                self.work_on(servers, span, backup)
        with one_node() as restored:
            with self.step("restore", "restore the backup"):
                costs.of_command(costs.tool(restored, "restore", "--from", backup))
            self.read_back(restored)

    def read_back(self, servers: cluster.Cluster) -> None:
        if f"verified {self.keys} keys" not in self.bench_rows(servers, "--no-preload"):
            raise fleet.Failed("the cluster lacks rows")

    def move(self) -> None:
        """The range has one replica, so the new one serves the transfers and the reading."""
        with one_node() as servers:
            servers.admin("settings", "set", "range-size", "1024GiB")
            span = self.load(servers)
            with self.under_transfers(servers):
                with self.step("move", "move its replica"):
                    servers.admin("range", "move-replica", "--range", span["id"], "--from",
                                  servers.node_id(0), "--to", servers.node_id(1), "--timeout-s",
                                  costs.STEP_S_MAX, timeout_s=costs.STEP_S_MAX)
                    servers.wait_voters({servers.node_id(1)}, costs.STEP_S_MAX)
                with self.step("read", "read it back"):
                    self.read_back(servers)


def measure_move(options: argparse.Namespace) -> list[Figure]:
    trial = Trial((options.gb or DEFAULT_GB) * GB)
    costs.need_room((ROOM_PER_BYTE - 1) * trial.size_bytes + GB)
    trial.move()
    return [dataclasses.replace(figure, name=figure.name.replace("range_", "moved_"))
            for figure in trial.figures]


def measure(options: argparse.Namespace) -> list[Figure]:
    trial = Trial((options.gb or DEFAULT_GB) * GB)
    costs.need_room(ROOM_PER_BYTE * trial.size_bytes + GB)
    with tempfile.TemporaryDirectory(prefix="flotilla-size-") as directory:
        trial.run(f"{directory}/backup")
    return trial.figures
