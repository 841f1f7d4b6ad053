#!/usr/bin/python3
"""What does much data cost?

`gets` and `puts` compare 10 million keys with a tenth of that, and `ratio` is both. On the same
store, `slow-disk` makes every disk read take 1 ms, and `memory` limits each node to a quarter of
the data. These take about ten minutes and 15 GB of disk.

Four groups run only when they are named. `large` loads, kills, backs up, restores and copies one
node with 15 GB, and needs an hour or more and 40 GB. `repair` replaces one of three nodes with 8 GB
each, in small ranges and then in large ones, and needs 37 GB. `range` moves, compares, splits and
restores one range of 4 GiB, and needs 21 GB; `move` only moves it and reads it back. Limits of
memory are new cgroups; the output says if none may be made."""

import argparse
import contextlib
import json
import os
import pathlib
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# This folder comes last, or its queue.py would hide Python's module of that name.
sys.path[0] = os.path.join(ROOT, "bench", "harness")
sys.path += [os.path.join(ROOT, "bench", "experiments")]

import cluster  # noqa: E402
import control_groups  # noqa: E402
import experiment  # noqa: E402
import fleet  # noqa: E402
import manual  # noqa: E402
import memory_limit  # noqa: E402
import size_large  # noqa: E402
import size_large_report  # noqa: E402
import size_range  # noqa: E402
import size_repair  # noqa: E402
from experiment import say  # noqa: E402
from floors import Figure, at_least, at_most, report, results_table  # noqa: E402
from slow_reads import SlowReads  # noqa: E402

STORE_GROUPS = ["gets", "puts", "slow-disk", "memory"]
SIZING = manual.PAGE.with_name("sizing.md")
GUIDE = pathlib.Path(__file__).with_name("README.md")
MIB = 1 << 20
VALUE_BYTES = 256
ROW_BYTES = VALUE_BYTES + len("kv/000000000")
PIPELINED = ["--clients", 8, "--in-flight", 128]
BOUNDS = {"get": at_least(0.7, goal=0.9), "put": at_least(0.6)}
SLOW_DISK_GAIN_MIN = 10
# After so many puts for each key, new rows have reached every level of a freshly loaded engine.
STEADY_PUTS_PER_KEY = 1 / 6
SLOW_DISK_CACHE_PART = 32  # of the data, so that nearly every get misses
READ_ALL_TIMES_MAX = 2
WARM_UP_S = 10
PATIENCE_S = 120  # of every wait, beyond the time that its keys may take
SETTLE_S = 600
KEYS_PER_S_MIN = 5000  # that are loaded; checking them is five times as fast


class Store:
    """Three nodes with default options, and `keys` keys. Placement moves nothing, so each new term
    of a range is an election. It lives in a folder named after its size, where a later run finds
    it again."""

    def __init__(self, parent: str, keys: int) -> None:
        directory = os.path.join(parent, str(keys))
        os.makedirs(directory, exist_ok=True)
        self.cluster = cluster.Cluster(nodes=3, ranges=1, directory=directory, kept=True)
        for log in pathlib.Path(directory).glob("*.log"):
            log.unlink()
        self.keys = keys
        self.runs = 0

    def bench(self, workload: str, *options: Any, takes_s: float) -> tuple[float, str]:
        """The rate of one run through the nodes, and its log."""
        self.runs += 1
        addresses = ",".join(f"127.0.0.1:{node.port}" for node in self.cluster.nodes)
        load = cluster.Process(f"load{self.runs}", self.cluster.directory, [
            "bench", workload, "--router", addresses, "--keys", self.keys, "--seed", self.runs,
            "--value-bytes", VALUE_BYTES, "--random-values", "--no-progress", *options]).launch()
        try:
            figures = self.cluster.finish_bench(load, takes_s + PATIENCE_S)
        finally:
            if load.running():
                load.kill()
        return float(figures[f"{workload}s_per_s"]), load.log()

    def rate(self, workload: str, seconds: int, load: list[Any]) -> float:
        return self.bench(workload, "--no-preload", "--no-verify", "--warm-up-s", 1,
                          "--duration-s", seconds, *load, takes_s=seconds)[0]

    def wait_settled(self) -> None:
        """Until flushes, compactions and splits have ended."""
        def state() -> tuple[int, int]:
            return (sum(node.written_bytes() for node in self.cluster.nodes),
                    len(self.cluster.terms()))

        def settled() -> bool:
            written, ranges = state()
            time.sleep(2)
            written_later, ranges_later = state()
            return written_later - written < MIB and ranges_later == ranges
        cluster.wait_until("the nodes rest", settled, SETTLE_S)

    def once(self, name: str, step: Callable[[], object]) -> None:
        """Takes the step, unless an earlier run has finished it."""
        done = pathlib.Path(self.cluster.path(name))
        if done.exists():
            return
        began = time.monotonic()
        step()
        done.touch()
        print(f"{self.keys:,} keys: {name} in {time.monotonic() - began:.0f} s", file=sys.stderr)

    def load(self) -> None:
        """To a steady state: right after an ordered load, a get meets a single table."""
        self.once("loaded", lambda: self.bench(
            "get", "--preload-batch", 128, "--clients", 1, "--timeout-ms", 20000, "--count", 1,
            "--no-verify", takes_s=self.keys / KEYS_PER_S_MIN))
        puts = int(self.keys * STEADY_PUTS_PER_KEY) + 1
        self.once("aged", lambda: self.bench(
            "put", "--no-verify", "--duration-s", 0, *PIPELINED, "--count", puts,
            takes_s=puts / KEYS_PER_S_MIN))
        self.wait_settled()

    def read_all(self) -> None:
        """That checks the keys, and fills the caches of the leaders: again, if those change."""
        for _ in range(READ_ALL_TIMES_MAX):
            before = self.cluster.terms()
            log = self.bench("get", "--no-preload", "--count", 1,
                             takes_s=self.keys / KEYS_PER_S_MIN / 5)[1]
            if f"verified {self.keys} keys" not in log:
                raise AssertionError(f"not all keys are there:\n{log}")
            elections = self.cluster.elections_since(before)
            print(f"{self.keys:,} keys: read in {len(before)} ranges, with {elections} elections",
                  file=sys.stderr)
            if elections == 0:
                return

    def freeze(self) -> None:
        """Its compactions wait for its next turn, instead of disturbing the other store's."""
        for process in self.cluster.processes():
            process.pause()

    def thaw(self) -> None:
        for process in self.cluster.processes():
            process.resume()
        self.cluster.wait_led()

    @contextlib.contextmanager
    def restarted(self, wrappers: list[list[str]], *options: Any) -> Iterator[None]:
        """Within the block the nodes run behind these wrappers, and begin with nothing cached."""
        self.kill_nodes()
        try:
            for node, wrapper in zip(self.cluster.nodes, wrappers):
                memory_limit.drop_cached(self.cluster.path(node.name))
                node.wrapper = wrapper
                node.launch(options)
            for node in self.cluster.nodes:
                node.wait_ready(PATIENCE_S)
            self.rate("get", cluster.REPORT_S, PIPELINED)  # every range has elected its leader
            yield
        finally:
            self.kill_nodes()

    def kill_nodes(self) -> None:
        for node in self.cluster.nodes:
            if node.child is not None:
                node.kill()


def compare_gets(small: Store, large: Store, options: argparse.Namespace) -> Figure:
    """Both stores rest, and neither is frozen: that can cost a leadership, and the next leader has
    nothing cached."""
    for store in (small, large):
        store.read_all()
        store.rate("get", WARM_UP_S, PIPELINED)  # a scan has read no filters
    before = {store: store.cluster.terms() for store in (small, large)}
    row = compare("get", small, large, options.rounds,
                  lambda store: store.rate("get", options.seconds, PIPELINED))
    elections = sum(store.cluster.elections_since(terms) for store, terms in before.items())
    row.remark += f"; {elections} elections"
    row.details["elections"] = elections
    return row


def compare_puts(small: Store, large: Store, options: argparse.Namespace) -> Figure:
    """Leaves both stores frozen."""
    def rate(store: Store) -> float:
        store.thaw()
        puts = store.rate("put", 3 * options.seconds, PIPELINED)  # compactions come in waves
        store.freeze()
        return puts
    large.freeze()
    return compare("put", small, large, options.rounds, rate)


def compare(workload: str, small: Store, large: Store, rounds: int,
            rate: Callable[[Store], float]) -> Figure:
    rates: dict[Store, list[float]] = {small: [], large: []}
    for number in range(rounds):
        for store in (small, large) if number % 2 == 0 else (large, small):
            rates[store].append(rate(store))
    say(f"{workload}s per second: {rates[large]} against {rates[small]}")
    ratio = statistics.median(many / few for few, many in zip(rates[small], rates[large]))
    few, many = statistics.median(rates[small]), statistics.median(rates[large])
    return Figure(f"{workload}s",
                  f"{workload.capitalize()}s per second at {large.keys:,} keys, against "
                  f"{small.keys:,}", ratio, BOUNDS[workload],
                  f"{many:,.0f}/s against {few:,.0f}/s",
                  {"ratio": ratio, "large_per_s": many, "small_per_s": few})


def beyond_memory(store: Store, options: argparse.Namespace) -> Figure:
    limit = options.limit_mib * MIB or store.keys * ROW_BYTES // 4
    what = f"elections and ended nodes, each limited to {limit // MIB} MiB with its page cache"
    with contextlib.ExitStack() as stack:
        try:
            wrappers = [stack.enter_context(memory_limit.limited(node.name, limit))
                        for node in store.cluster.nodes]
        except control_groups.Refused as refusal:
            return Figure("beyond_memory", what, None, at_most(0), str(refusal))
        stack.enter_context(store.restarted(wrappers))
        budget = int(re.findall(r"memory_bytes=(\d+)", store.cluster.nodes[0].log())[-1])
        before = store.cluster.terms()
        gets, puts = (store.rate(workload, 3 * options.seconds, PIPELINED)
                      for workload in ("get", "put"))
        elections = store.cluster.elections_since(before)
        ended = sum(not node.running() for node in store.cluster.nodes)
    return Figure("beyond_memory", what, elections + ended, at_most(0),
                  f"{gets:,.0f} gets/s, {puts:,.0f} puts/s with a budget of {budget // MIB} MiB",
                  {"gets_per_s": gets, "puts_per_s": puts, "elections": elections, "ended": ended})


def slow_disk(store: Store, options: argparse.Namespace) -> Iterator[Figure]:
    disk = SlowReads(store.cluster.directory, delay_us=1000)
    wrapper = ["env", *(f"{name}={value}" for name, value in disk.environment.items())]
    cache_bytes = max(MIB, store.keys * ROW_BYTES // SLOW_DISK_CACHE_PART)
    with store.restarted([wrapper] * len(store.cluster.nodes), "--block-cache-bytes", cache_bytes):
        before = store.cluster.terms()
        with disk.slow() as delayed:
            pairs = [[store.rate("get", options.seconds, ["--clients", 1, "--in-flight", in_flight])
                      for in_flight in (1, 256)] for _ in range(options.rounds)]
        elections = store.cluster.elections_since(before)
    if not delayed:
        raise AssertionError("no read of a node was delayed")
    gain = statistics.median(many / one for one, many in pairs)
    one, many = (statistics.median(rates) for rates in zip(*pairs))
    yield Figure("slow_disk", "gets with reads delayed by 1 ms, 256 in flight against 1", gain,
                 at_least(SLOW_DISK_GAIN_MIN), f"{many:,.0f}/s against {one:,.0f}/s",
                 {"ratio": gain, "many_per_s": many, "one_per_s": one, "elections": elections})
    yield Figure("slow_disk_elections", "elections meanwhile", elections, at_most(0))


def measure_stores(directory: str, options: argparse.Namespace) -> Iterator[Figure]:
    groups = set(options.groups)
    large = Store(directory, options.keys)
    with large.cluster:
        large.load()
        if groups & {"gets", "puts", "ratio"}:
            small = Store(directory, options.keys // 10)
            with small.cluster:
                small.load()
                if groups & {"gets", "ratio"}:
                    gets = compare_gets(small, large, options)
                    publish("gets", results_table([gets]), options, manual.PAGE)
                    yield gets
                if groups & {"puts", "ratio"}:
                    yield compare_puts(small, large, options)
            large.thaw()
            large.wait_settled()
        if "slow-disk" in groups:
            yield from slow_disk(large, options)
        if "memory" in groups:
            yield beyond_memory(large, options)


def publish(group: str, text: str, options: argparse.Namespace, page: pathlib.Path) -> None:
    if options.publish:
        manual.publish(f"size {group}", manual.this_command("size"), text, page)


def large_trial(options: argparse.Namespace, failed: list[str]) -> list[Figure]:
    """A trial that fails still has the figures of its earlier steps."""
    results: dict[str, Any] = {"command": manual.this_command("size"), "control": {}, "large": {}}
    if options.from_results:
        results = json.loads(options.results.read_text())
    else:
        try:
            size_large.run(options, results)
        except (fleet.Failed, AssertionError) as error:
            say(f"size: the large trial has failed: {error}")
    steps = results["large"]
    if "replica" not in steps:
        failed.append("large")
    figures = size_large_report.figures_of(results["control"], steps)
    if points := size_large_report.points_of(steps):
        table, caveat = size_large_report.table_of(points), size_large_report.caveat_of(steps)
        say(table + caveat)
        if options.publish and (options.from_results or "replica" in steps):
            picture = size_large_report.draw(points, SIZING.parent)
            manual.publish("size large", results["command"], results_table(figures) + caveat,
                           page=GUIDE)
            manual.publish("size doublings", results["command"], f"{picture}\n\n{table}{caveat}",
                           page=SIZING)
    return figures


def measure(options: argparse.Namespace, failed: list[str]) -> Iterator[Figure]:
    if set(options.groups) & {*STORE_GROUPS, "ratio"}:
        with tempfile.TemporaryDirectory(prefix="size-") as directory:
            yield from measure_stores(os.path.abspath(options.directory or directory), options)
    if "large" in options.groups:
        yield from large_trial(options, failed)
    for group, trial in (("repair", size_repair.measure), ("range", size_range.measure),
                         ("move", size_range.measure_move)):
        if group not in options.groups:
            continue
        try:
            figures = trial(options)
        except fleet.Failed as error:
            say(f"size: cannot measure the group {group}: {error}")
            failed.append(group)
            continue
        publish(group, results_table(figures), options, GUIDE)
        yield from figures


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench size", description=__doc__)
    parser.add_argument("--groups", nargs="+", default=STORE_GROUPS,
                        choices=[*STORE_GROUPS, "ratio", "large", "repair", "range", "move"])
    parser.add_argument("--keys", type=int, default=10_000_000,
                        help="of the large store; the small one has a tenth")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=int, default=4,
                        help="of one run of gets or transfers; puts take three times as long")
    parser.add_argument("--limit-mib", type=int, default=0,
                        help="memory of each node; 0: a quarter of the data")
    parser.add_argument("--directory", help="keep the stores here, or use those of an earlier run; "
                        "they take 1.5 kB for each key")
    parser.add_argument("--gb", type=float, default=0,
                        help="of each node; default 15 for large, whose control has a fifteenth, "
                        "8 for repair, and 4.3 for range and move")
    parser.add_argument("--idle-s", type=experiment.positive, default=600,
                        help="of the large trial, after its restart; default 600")
    parser.add_argument("--results", type=pathlib.Path, metavar="FILE",
                        default=pathlib.Path(ROOT, "build/benchmarks/size-large.json"),
                        help="written after each step of the large trial; default "
                        "build/benchmarks/size-large.json")
    parser.add_argument("--from-results", action="store_true",
                        help="judge or publish the large trial in that file, and measure nothing")
    parser.add_argument("--publish", action="store_true",
                        help="write the tables of large, repair, range and move into "
                        "docs/sizing.md and bench/experiments/README.md, and that of gets into "
                        "docs/performance.md")
    options = parser.parse_args()
    if options.gb and not 0.01 <= options.gb <= 1000:
        parser.error("--gb must lie between 0.01 and 1000")
    if options.from_results:
        options.groups = ["large"]
        if not options.results.is_file():
            parser.error(f"there is no {options.results}; run --groups large, or give --results")
    if options.keys < 10 or options.rounds < 1 or options.seconds < 1 or options.limit_mib < 0:
        parser.error("give at least 10 keys, 1 round and 1 second, and no negative limit")
    if options.publish and {"gets", "ratio"} & set(options.groups):
        manual.check_options(parser, options.rounds)
    return options


def main() -> int:
    failed: list[str] = []
    return report(measure(parse_options(), failed), failed)


if __name__ == "__main__":
    experiment.run(main)
