"""The large trial: one node whose small buffers and ranges give it the tables, levels and ranges of
16 times its data. It is loaded, killed, backed up, restored and copied, after a small control."""
import argparse
import contextlib
import dataclasses
import json
import pathlib
import shutil
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import cluster
import control_groups
import costs
import fleet
import memory_limit
from costs import GB, MIB
from experiment import say
from random_rows import RandomRows

DEFAULT_GB = 15
LIMIT_MIB = 1536
MEMORY_MIB = LIMIT_MIB // 2  # as a node chooses under that limit
NODE_OPTIONS = ("--write-buffer-bytes", 2 * MIB, "--split-bytes", 8 * MIB,
                "--memory", MEMORY_MIB * MIB)
NODE_MOVES = 32  # as many bytes at a time as by default, with ranges of a sixteenth
DOUBLINGS = 5
ROOM_PER_BYTE = 2.6  # two copies, and what their compactions need
ACCOUNT_RANGES = 16
CALLS = ("--clients", 8, "--in-flight", 8, "--timeout-ms", 10000, "--no-verify", "--no-progress")
Steps = dict[str, Any]  # what each step of a trial has measured, by its name


class Trial:
    """Each step adds to `steps`, and calls `save`."""

    def __init__(self, size_bytes: float, options: argparse.Namespace, steps: Steps,
                 save: Callable[[], None]) -> None:
        self.size_bytes, self.options, self.steps, self.save = size_bytes, options, steps, save
        self.rows = RandomRows(size_bytes)

    def record(self, name: str, **measured: float) -> None:
        self.steps[name] = measured
        self.save()
        say(f"{self.size_bytes / GB:.3g} GB, {name}: "
            + ", ".join(f"{what} {value:,.6g}" for what, value in measured.items()))

    def limit(self, stack: contextlib.ExitStack, node: cluster.Process) -> None:
        try:
            node.wrapper = stack.enter_context(memory_limit.limited(node.name, LIMIT_MIB * MIB))
        except control_groups.Refused as refusal:
            say(f"size: the memory of {node.name} is not limited: {refusal}")
            self.steps["unlimited"] = str(refusal)

    @contextlib.contextmanager
    def one_node(self, cuts: str = "") -> Iterator[cluster.Cluster]:
        """A second node is there to be started. Merges would undo the small ranges."""
        servers = cluster.Cluster(nodes=1, split_keys=cuts, node_options=NODE_OPTIONS)
        self.spare = servers.make_node(2, NODE_OPTIONS)
        with contextlib.ExitStack() as stack:
            for node in servers.nodes[0], self.spare:
                self.limit(stack, node)
            stack.enter_context(servers)
            servers.admin("settings", "set", "paused", "merge")
            yield servers

    def time_calls(self, servers: cluster.Cluster, *words: object) -> tuple[float, float, int]:
        """The node's processor time for each in µs, their p99 in ms, and how many failed."""
        node = servers.nodes[0]
        before_s = node.processor_s()
        out, _ = fleet.flotilla("bench", *words, *CALLS, "--router", f"127.0.0.1:{node.port}",
                                "--duration-s", self.options.seconds, "--seed", self.rows.runs,
                                timeout_s=self.options.seconds + 120)
        run = json.loads(out.splitlines()[-1])
        return (1e6 * (node.processor_s() - before_s) / run["acked"], run["p99_ms"],
                run["unknown"] + run["refused"])

    def grow(self, servers: cluster.Cluster, size_bytes: float, ledger: str) -> dict[str, float]:
        """The compactions that the new rows cause count as their cost."""
        node, terms = servers.nodes[0], servers.terms()
        began, before_s, written = time.monotonic(), node.processor_s(), node.written_bytes()
        before_bytes = self.rows.size_bytes() if self.rows.runs else 0
        loaded = self.rows.grow(servers, size_bytes)
        load_s = time.monotonic() - began
        costs.wait_rested(servers)
        added = self.rows.size_bytes() - before_bytes
        point = {"bytes": self.rows.size_bytes(), "seconds": load_s, **dataclasses.asdict(loaded),
                 "written_per_byte": (node.written_bytes() - written) / added,
                 "processor_s_per_gb": (node.processor_s() - before_s) * GB / added}
        for name, words in (
                ("get", ("get", "--keys", self.rows.first_rows, "--no-preload")),
                ("transfer", (*fleet.KINDS["transfer"].words, "--ledger", ledger))):
            point[f"{name}_us"], point[f"{name}_p99_ms"], failed = self.time_calls(servers, *words)
            point["failed_calls"] += failed
        return {**point, "elections": servers.elections_since(terms), "peak_mib": node.peak_mib(),
                "ranges": len(servers.terms()),
                "tables": len(list(pathlib.Path(servers.path(node.name)).rglob("*.sst")))}

    def check(self, servers: cluster.Cluster, ledger: str) -> None:
        self.rows.check_sample(servers)
        fleet.flotilla("bench", "verify", "--router", servers.router_address, "--ledger", ledger,
                       timeout_s=costs.STEP_S_MAX)

    def restart(self, servers: cluster.Cluster, idle_s: int) -> None:
        node = servers.nodes[0]
        node.kill()
        began = time.monotonic()
        node.start(costs.STEP_S_MAX)
        start_s, at_start = time.monotonic() - began, costs.read_bytes(node)
        time.sleep(idle_s)
        self.record("restart", seconds=start_s, start_read_bytes=at_start, idle_s=idle_s,
                    idle_read_bytes=costs.read_bytes(node) - at_start)
        servers.wait_led(costs.STEP_S_MAX)

    def add_replica(self, servers: cluster.Cluster) -> None:
        """A rule cannot ask for two replicas, but two nodes can hold no more."""
        servers.nodes.append(self.spare)
        self.spare.start()
        servers.admin("settings", "set", "node-moves", NODE_MOVES)
        began, before_s = time.monotonic(), costs.processor_s(servers.processes())
        servers.admin("rules", "set", "--replicas", 3)
        servers.wait_voters({1, 2}, costs.STEP_S_MAX)
        seconds = time.monotonic() - began
        costs.wait_rested(servers)
        self.record("replica", seconds=seconds, memory_mib=self.spare.peak_mib(),
                    processor_s=costs.processor_s(servers.processes()) - before_s)

    def run(self, doublings: int, idle_s: int) -> None:
        """At most two copies of the data exist at a time."""
        with tempfile.TemporaryDirectory(prefix="flotilla-size-") as directory:
            backup, ledger = f"{directory}/backup", f"{directory}/ledger"
            with self.one_node(fleet.split_keys("hot-issuer", ACCOUNT_RANGES) + ",kv/") as source:
                for number in range(doublings + 1):
                    size_bytes = self.size_bytes / 2 ** (doublings - number)
                    self.record(f"load {number}", **self.grow(source, size_bytes, ledger))
                self.record("loaded", bytes=self.rows.size_bytes())
                self.restart(source, idle_s)
                self.check(source, ledger)
                costs.wait_rested(source)
                cost = costs.of_tool(source, "backup", "run", "--to", backup)
                self.record("backup", **cost._asdict())
            with self.one_node() as restored:
                cost = costs.of_tool(restored, "restore", "--from", backup)
                self.check(restored, ledger)
                self.record("restore", **cost._asdict(), ranges=len(restored.terms()))
                shutil.rmtree(backup)
                self.add_replica(restored)


def run(options: argparse.Namespace, results: dict[str, Any]) -> None:
    """Adds the steps of `control` and `large` to the results, and keeps those in their file."""
    size_bytes = (options.gb or DEFAULT_GB) * GB
    costs.need_room(ROOM_PER_BYTE * size_bytes + GB)
    options.results.parent.mkdir(parents=True, exist_ok=True)

    def save() -> None:
        draft = options.results.with_suffix(".new")
        draft.write_text(json.dumps(results, indent=1) + "\n")
        draft.replace(options.results)
    Trial(size_bytes / DEFAULT_GB, options, results["control"], save).run(0, 0)
    Trial(size_bytes, options, results["large"], save).run(DOUBLINGS, options.idle_s)
