#!/usr/bin/python3
"""How much memory do clients take that have stopped reading?

Thousands of watchers stall, and hundreds of scans ask for full pages. A server may use 1.25 times
--memory. Beside them one client reads small keys and one watcher reads on: neither may lose
anything."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import os
import sys
import tempfile
import threading
import time
from typing import Any, Callable

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))

import cluster  # noqa: E402
import experiment  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402

BUDGET_FACTOR_MAX = 1.25
CONNECTIONS = 20
VALUE_BYTES = 256 << 10
START, END = b"big/", b"big0"
DEADLINE_S = 120
# Without these probes a client takes 64 KiB of a stream that it does not read, and not megabytes.
STALLING = [("grpc.http2.bdp_probe", 0)]


@dataclasses.dataclass
class Setting:
    watchers: int = 4000
    scans: int = 600
    values: int = 96
    memory_mib: int = 1024
    router: bool = False  # clients talk to a router, and not to the node
    tls: bool = False


@dataclasses.dataclass
class Figures:
    peak_mib: float  # of the node or of the router, whichever is greater
    limit_mib: float
    scans_failed: int
    small_reads: int
    small_reads_failed: int
    events_missed: int  # by the watcher that reads
    last_event_s: float  # after the last write

    def judged(self) -> list[Figure]:
        lost = self.scans_failed + self.small_reads_failed + self.events_missed
        return [Figure("stalled_clients", "resident memory beside stalled watchers and scans, MiB",
                       self.peak_mib, at_most(self.limit_mib), details=dataclasses.asdict(self)),
                Figure("stalled_lost", "scans, reads and events that others lose meanwhile", lost,
                       at_most(0), f"the last event came after {self.last_event_s:.1f} s")]


def in_thread(work: Callable[[], Any]) -> "concurrent.futures.Future[Any]":
    """An executor would import the module `queue`, which queue.py in this folder hides."""
    future = concurrent.futures.Future[Any]()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)
    threading.Thread(target=run, daemon=True).start()
    return future


class Clients:
    def __init__(self, directory: str, address: str, stack: contextlib.ExitStack):
        self.kv, self.services = cluster.generated_client(directory)
        self.address, self.stack = address, stack

    def connect(self, options: list[tuple[str, int]]) -> Any:
        channel = cluster.grpc_channel(self.address,
                                       [("grpc.use_local_subchannel_pool", 1), *options])
        return self.services.KeyValueStub(self.stack.enter_context(channel))

    def watch(self, store: Any) -> Any:
        request = self.kv.WatchRequest(intervals=[self.kv.Interval(start=START, end=END)])
        return store.Watch(request, timeout=DEADLINE_S)

    def write(self, values: int) -> None:
        store = self.connect([])
        for i in range(values):
            store.Put(self.kv.PutRequest(key=START + b"%04d" % i, value=os.urandom(VALUE_BYTES)),
                      timeout=DEADLINE_S)

    def read_small(self, stop: threading.Event) -> list[bool]:
        """Whether each read succeeded."""
        store, results = self.connect([]), list[bool]()
        while not stop.wait(0.05):
            read = store.Get.future(self.kv.GetRequest(key=b"small"), timeout=5)
            results.append(read.exception() is None)
        return results

    def read_events(self, stream: Any, values: int) -> tuple[int, float]:
        """How many keys it has heard of, and when it stopped."""
        import grpc
        keys: set[bytes] = set()
        with contextlib.suppress(grpc.RpcError):
            while len(keys) < values:
                keys.update(event.key for event in next(stream).events)
        return len(keys), time.monotonic()

    def scan_at_once(self, stores: list[Any], count: int) -> int:
        """Returns how many have failed. No answer is kept."""
        ended: list[bool] = []
        request = self.kv.ScanRequest(start=START, end=END)
        for i in range(count):
            scan = stores[i % len(stores)].Scan.future(request, timeout=DEADLINE_S)
            scan.add_done_callback(lambda done: ended.append(done.exception() is None))
        cluster.wait_until("all scans end", lambda: len(ended) == count, 2 * DEADLINE_S)
        return ended.count(False)


def measure(setting: Setting, directory: str) -> Figures:
    """Starts and ends a cluster of one node, in a new folder under `directory`."""
    memory = ["--memory", setting.memory_mib << 20]
    with contextlib.ExitStack() as stack:
        servers = stack.enter_context(cluster.Cluster(
            nodes=1, ranges=1, node_options=memory, router_options=memory, secure=setting.tls,
            directory=tempfile.mkdtemp(prefix="stalled-", dir=directory)))
        port = (servers.router if setting.router else servers.nodes[0]).port
        clients = Clients(directory, f"127.0.0.1:{port}", stack)
        stop = threading.Event()
        stack.callback(stop.set)

        stores = [clients.connect(STALLING) for _ in range(CONNECTIONS)]
        stalled = [clients.watch(stores[i % CONNECTIONS]) for i in range(setting.watchers)]
        reading = clients.watch(clients.connect([]))
        for stream in [*stalled, reading]:
            next(stream)  # it has begun
        small_reads = in_thread(lambda: clients.read_small(stop))
        events = in_thread(lambda: clients.read_events(reading, setting.values))
        clients.write(setting.values)
        written_at = time.monotonic()
        scans_failed = clients.scan_at_once(stores, setting.scans)
        heard, heard_at = events.result()
        stop.set()
        reads = small_reads.result()
        most_mib = max(servers.nodes[0].peak_mib(), servers.router.peak_mib())
    return Figures(peak_mib=most_mib, limit_mib=BUDGET_FACTOR_MAX * setting.memory_mib,
                   scans_failed=scans_failed, small_reads=len(reads),
                   small_reads_failed=reads.count(False), events_missed=setting.values - heard,
                   last_event_s=max(heard_at - written_at, 0))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench stalled-clients", description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    usual = Setting()
    parser.add_argument("--watchers", type=int, default=usual.watchers, help="that do not read")
    parser.add_argument("--scans", type=int, default=usual.scans, help="at once")
    parser.add_argument("--values", type=int, default=usual.values, help="of 256 KiB, to write")
    parser.add_argument("--memory-mib", type=int, default=usual.memory_mib, help="of each server")
    parser.add_argument("--router", action="store_true", help="go through a separate router")
    parser.add_argument("--tls", action="store_true", help="use mutual TLS")
    parser.add_argument("--directory", default=os.path.join(ROOT, "build"), help="for the data")
    options = parser.parse_args()
    if min(options.watchers, options.scans, options.values) < 0:
        parser.error("--watchers, --scans and --values must not be negative")
    return options


def main() -> int:
    os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"  # children run other programs at once
    options = vars(parse_options())
    with tempfile.TemporaryDirectory(prefix="stalled-", dir=options.pop("directory")) as directory:
        figures = measure(Setting(**options), directory)
    return report(figures.judged(), fields=dataclasses.asdict(figures))


if __name__ == "__main__":
    experiment.run(main)
