"""The clients: runs of `flotilla bench put`, and an import."""
import contextlib
import dataclasses
import json
import math
import os
import random
import re
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence

import cluster
import fleet
from machines import Machine
from stores import Store

DEADLINE_MS = 5000
WARM_UP_S = 3
CAPACITY_CLIENTS = 256
FLOOD_IN_FLIGHT = 4096
# A steady load has as many clients as puts are due in this time. Its rate falls when calls take
# longer, as that of a service with a pool of threads does.
TOLERATED_LATENCY_S = 0.04
IMPORT_CHUNK_ROWS = 1000


@dataclasses.dataclass(frozen=True)
class Summary:
    per_s: float
    p50_ms: float
    p99_ms: float
    slowest_ms: float
    longest_gap_ms: float
    failed_attempts: int


class Puts:
    """A load that runs until end(), over one connection to each of the machines."""

    def __init__(self, store: Store, machines: Sequence[Machine], *options: object,
                 wrapper: Sequence[str] = ()) -> None:
        self._process = cluster.Process(f"puts{len(store.others)}", store.directory, [
            "bench", "put", *fleet.VALUES, *store.load_options(machines), "--no-verify",
            "--connections", len(machines), "--timeout-ms", DEADLINE_MS, "--settle-s", 0,
            "--duration-s", 900, "--seed", random.getrandbits(32), *options], wrapper=wrapper)
        store.others.append(self._process.launch())

    def rates(self) -> list[int]:
        """Of each whole second since the warm-up."""
        if not self._process.running():
            raise fleet.Failed(f"a load has ended:\n{self._process.tail()}")
        return fleet.rates_of(self._process.log().partition("measuring\n")[2])

    def watch(self, seconds: int) -> list[int]:
        """Waits for so many more seconds to end, and returns their rates."""
        first = len(self.rates())
        cluster.wait_until("the load reports", lambda: len(self.rates()) >= first + seconds,
                           timeout_s=seconds + 60, poll_s=0.1)
        return self.rates()[first:first + seconds]

    def end(self) -> Summary:
        self._process.stop(number=signal.SIGINT)
        log = self._process.log()
        line = re.search(r"(?m)^\{.*\}$", log)
        slowest = re.search(r" max ([0-9.]+);", log)
        failed = re.search(r"\(unknown (\d+), timed out (\d+), busy (\d+), unavailable (\d+)", log)
        if not (line and slowest and failed):
            raise fleet.Failed(f"a load gave no figures:\n{self._process.tail()}")
        figures = json.loads(line[0])
        per_s = next(value for name, value in figures.items() if name.endswith("_per_s"))
        return Summary(per_s, figures["p50_ms"], figures["p99_ms"], float(slowest[1]),
                       figures["longest_gap_ms"], sum(map(int, failed.groups())))


def steady(store: Store, rate: int, machines: Sequence[Machine] = (), clients: int = 0) -> Puts:
    """Returns after the first second that counts. By default the clients know all machines."""
    clients = clients or min(max(8, math.ceil(rate * TOLERATED_LATENCY_S)), 4096)
    load = Puts(store, machines or store.machines, "--rate", rate, "--clients", clients,
                "--in-flight", 1, "--warm-up-s", WARM_UP_S)
    load.watch(1)
    return load


def capacity_per_s(store: Store, seconds: int) -> float:
    load = Puts(store, store.machines, "--clients", CAPACITY_CLIENTS, "--in-flight", 1,
                "--warm-up-s", WARM_UP_S)
    load.watch(seconds)
    return load.end().per_s


@contextlib.contextmanager
def flood(store: Store) -> Iterator[Callable[[], float]]:
    """Puts as fast as the store takes them. Yields a function that tells their rate so far."""
    load = Puts(store, store.machines, "--clients", 16, "--in-flight", FLOOD_IN_FLIGHT // 16,
                wrapper=store.outsider.wrapper)
    load.watch(1)
    yield lambda: sum(rates := load.rates()) / len(rates)
    load.end()


@contextlib.contextmanager
def bulk_import(store: Store) -> Iterator[Callable[[], float]]:
    """`flotilla import` of endless rows. Yields a function that tells how fast it reads them."""
    rows, began = 0, time.monotonic()

    def feed(pipe: int) -> None:
        nonlocal rows
        with contextlib.suppress(BrokenPipeError), open(pipe, "w") as lines:
            while True:
                lines.writelines(f'{{"key":"import/{row:012}","value":"{os.urandom(128).hex()}"}}\n'
                                 for row in range(rows, rows + IMPORT_CHUNK_ROWS))
                rows += IMPORT_CHUNK_ROWS

    def rows_per_s() -> float:
        if importer.poll() is not None:
            log.seek(0)
            raise fleet.Failed(f"the import ended with {importer.returncode}: {log.read()[-1500:]}")
        return rows / (time.monotonic() - began)

    reader, writer = os.pipe()
    with open(f"{store.directory}/import.log", "w+") as log:
        importer = subprocess.Popen(
            [*store.outsider.wrapper, cluster.BIN, "import", "--format", "jsonl",
             "--router", store.addresses(store.machines)],
            stdin=reader, stdout=log, stderr=log, env=cluster.environment())
        os.close(reader)
        feeder = threading.Thread(target=feed, args=[writer])
        feeder.start()
        try:
            yield rows_per_s
        finally:
            importer.kill()
            importer.wait()
            feeder.join()
