#!/usr/bin/python3
"""What do old versions cost?

Scans a queue that was filled and emptied a hundred times, beside one that was filled once. Then
overwrites a key a million times. History is kept for some seconds only."""

import argparse
import os
import statistics
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))
sys.path[:] = [path for path in sys.path if path != os.path.dirname(os.path.abspath(__file__))]  # `queue` is a module

import cluster  # noqa: E402
import experiment  # noqa: E402
from experiment import say  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402

SLOWER_MAX = 1.5  # the scan of the old queue, in scans of the new one
MIB_MAX = 48  # what the overwritten key leaves of a million versions (about 300 MB)
PER_WRITE = 5000
FORGET_S_MAX = 60


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev bench queue", description=__doc__)
    parser.add_argument("--rounds", type=int, default=100, help="how often the queue is filled and emptied; default 100")
    parser.add_argument("--rows", type=int, default=10000, help="rows of a full queue; default 10000")
    parser.add_argument("--overwrites", type=int, default=1000000, help="of the key; default 1000000")
    parser.add_argument("--retention-s", type=int, default=5, help="default 5")
    parser.add_argument("--scans", type=int, default=15, help="of each queue; the median counts; default 15")
    parser.add_argument("--json", help="file to write the last line to as well")
    return parser.parse_args()


class Bench:
    def __init__(self, c, arguments):
        self.c, self.arguments, self.next = c, arguments, 0
        self.kv, services = cluster.generated_client(c.directory)
        import grpc
        self.channel = grpc.insecure_channel(c.router_address)
        self.store = services.KeyValueStub(self.channel)

    def write(self, operations):
        for first in range(0, len(operations), PER_WRITE):
            self.store.Write(self.kv.WriteRequest(operations=operations[first:first + PER_WRITE]), timeout=60)

    def fill(self, name):
        """Behind the rows that were there before, as a queue does."""
        keys = [b"%s/%012d" % (name, self.next + n) for n in range(self.arguments.rows)]
        self.next += len(keys)
        self.write([self.kv.Operation(key=key, put=b"x" * 64) for key in keys])
        return keys

    def empty(self, keys):
        self.write([self.kv.Operation(key=key, remove=self.kv.Remove()) for key in keys])

    def scan_ms(self, name):
        began, start, rows = time.monotonic(), name + b"/", 0
        while True:
            page = self.store.Scan(self.kv.ScanRequest(start=start, end=name + b"0"), timeout=60)
            rows += len(page.rows)
            if not page.more:
                break
            start = page.resume
        assert rows == self.arguments.rows, f"{rows} rows"
        return 1000 * (time.monotonic() - began)


def data_mib(c):
    """Of all nodes, without their logs: tables of the engine."""
    tables = 0
    for node in range(len(c.nodes)):
        directory = c.path(f"node{node + 1}/engine")
        for name in os.listdir(directory):
            if name.endswith(".sst"):
                try:
                    tables += os.path.getsize(os.path.join(directory, name))
                except FileNotFoundError:
                    pass  # compacted away
    return tables / (1 << 20) / len(c.nodes)


def wait_until_forgotten(bench, arguments):
    """Deleted keys are searched for so many at a time: a million takes half a minute. Returns how long it took."""
    began = time.monotonic()
    while time.monotonic() < began + 4 * arguments.retention_s + FORGET_S_MAX:
        if bench.scan_ms(b"old") < SLOWER_MAX * bench.scan_ms(b"new"):
            break
        time.sleep(2)
    return round(time.monotonic() - began, 1)


def compare_scans(bench, arguments):
    for number in range(arguments.rounds):
        bench.empty(bench.fill(b"old"))
        if (number + 1) % 10 == 0:
            say(f"filled and emptied {number + 1} times")
    worst = None
    bench.fill(b"old")
    bench.fill(b"new")
    worst = bench.scan_ms(b"old")
    forgotten_s = wait_until_forgotten(bench, arguments)
    old, new = [], []
    for _ in range(arguments.scans):  # in turns: whoever else is on the machine disturbs both
        old.append(bench.scan_ms(b"old"))
        new.append(bench.scan_ms(b"new"))
    old, new = statistics.median(old), statistics.median(new)
    return {"at_once_ms": round(worst, 1), "forgotten_s": forgotten_s, "old_ms": round(old, 1), "new_ms": round(new, 1), "ratio": round(old / new, 2)}


def overwrite(c, arguments):
    before = data_mib(c)
    load = c.bench("put", "--keys", 1, "--count", arguments.overwrites, "--duration-s", 0, "--clients", 4, "--in-flight", 256)
    c.finish_bench(load, 1200)
    full = data_mib(c)
    deadline = time.monotonic() + 4 * arguments.retention_s + 60
    while time.monotonic() < deadline and data_mib(c) > before + MIB_MAX / 4:
        time.sleep(1)
    return {"mib_before": round(before, 1), "mib_at_once": round(full, 1), "mib_after": round(data_mib(c), 1)}


def main():
    arguments = parse_arguments()
    cluster.need_binary()
    options = ("--retention-s", arguments.retention_s, "--testing-short-retention",
               "--log-bytes-kept", 1 << 20)
    with cluster.Cluster(nodes=3, split_keys="new,old", node_options=options) as c:
        bench = Bench(c, arguments)
        figures = compare_scans(bench, arguments)
        say(f"scans: {figures}")
        figures.update(overwrite(c, arguments))
        bench.channel.close()
    return report([
        Figure("ratio", "scan of the old queue, against the new one", figures["ratio"], at_most(SLOWER_MAX)),
        Figure("mib_kept", "tables that the overwritten key leaves on a node, MiB",
               figures["mib_after"] - figures["mib_before"], at_most(MIB_MAX)),
    ], fields={**figures, "ratio_max": SLOWER_MAX}, json_path=arguments.json)


if __name__ == "__main__":
    experiment.run(main)
