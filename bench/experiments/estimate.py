#!/usr/bin/python3
"""How close and how cheap are the estimates and split keys of a span?

One node gets a span of each shape, which is asked about as soon as it is loaded. So its last rows
are still in memory. The cost is the servers' processor time, against that of a scan. Floors: the
estimate is within a factor of 1.5, and costs under a hundredth. Takes about a minute."""

import argparse
import dataclasses
import pathlib
import random
import sys
from collections.abc import Callable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
# In place of this folder, whose queue.py would hide Python's module of that name.
sys.path[0] = str(ROOT / "bench/harness")
sys.path.insert(1, str(ROOT / "clients/python"))

import cluster  # noqa: E402
import flotilla  # noqa: E402
from experiment import names_among, positive  # noqa: E402

PARTS = 16
REPEATS = 50
PATIENCE_S = 300


@dataclasses.dataclass(frozen=True)
class Shape:
    value_bytes: int = 1000
    is_compressible: bool = False
    has_random_keys: bool = False
    versions: int = 1
    deleted: int = 0  # so many times the live rows are deleted before them


SHAPES = {"plain": Shape(), "small": Shape(value_bytes=200, has_random_keys=True),
          "compressible": Shape(is_compressible=True), "versions": Shape(versions=3),
          "deleted": Shape(deleted=1)}


def key_of(name: str, number: int) -> bytes:
    if SHAPES[name].has_random_keys:
        return b"%s/%016x" % (name.encode(), number * 0x9e3779b97f4a7c15 % 2**64)
    return b"%s/%09d" % (name.encode(), number)


def rows_of(name: str, count: int) -> Iterator[tuple[bytes, bytes]]:
    shape = SHAPES[name]
    for number in range(count):
        yield key_of(name, number), (bytes(shape.value_bytes) if shape.is_compressible
                                     else random.randbytes(shape.value_bytes))


def load(db: flotilla.Client, name: str, rows: int) -> None:
    shape = SHAPES[name]
    for _ in range(shape.versions):
        db.put_bulk(rows_of(name, rows * (1 + shape.deleted)))
    if shape.deleted:
        db.delete_span(start=key_of(name, 0), end=key_of(name, rows * shape.deleted))


def cost_ms(c: cluster.Cluster, work: Callable[[], object], repeats: int) -> float:
    """Of the threads that serve calls. The engine's own are still busy with the load."""
    def spent_ns() -> int:
        threads = [thread for process in (c.router, *c.nodes)
                   for thread in pathlib.Path(f"/proc/{process.child.pid}/task").iterdir()
                   if not (thread / "comm").read_text().startswith("rocksdb")]
        return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads)

    before = spent_ns()
    for _ in range(repeats):
        work()
    return (spent_ns() - before) / 1e6 / repeats


def measure(c: cluster.Cluster, db: flotilla.Client, name: str, megabytes: int) -> bool:
    prefix, row_bytes = f"{name}/", len(key_of(name, 0)) + SHAPES[name].value_bytes
    rows = megabytes * 10**6 // row_bytes
    load(db, name, rows)
    size = db.estimate(prefix)
    bounds = [prefix.encode(), *db.split_keys(prefix, parts=PARTS), f"{name}0".encode()]
    shares = [db.count(start=first, end=behind) * PARTS / rows
              for first, behind in zip(bounds, bounds[1:])]
    scan_ms = cost_ms(c, lambda: sum(1 for _ in db.scan(prefix)), 1)
    estimate_ms = cost_ms(c, lambda: db.estimate(prefix), REPEATS)
    ratios = size.bytes / (rows * row_bytes), size.rows / rows
    print(f"| {name} | {ratios[0]:.2f} | {ratios[1]:.2f} | {min(shares):.2f} to {max(shares):.2f} "
          f"| {estimate_ms:.2f} | {scan_ms:.0f} | 1/{scan_ms / estimate_ms:.0f} |", flush=True)
    return all(1 / 1.5 <= ratio <= 1.5 for ratio in ratios) and estimate_ms < scan_ms / 100


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shapes", type=names_among(SHAPES), default=list(SHAPES))
    parser.add_argument("--megabytes", type=positive, default=110, help="of live rows in a span")
    options = parser.parse_args()
    print("| Shape | Bytes / truth | Rows / truth | Parts / even | Estimate, ms | Scan, ms | Cost |"
          "\n|---|---|---|---|---|---|---|")
    holds = True
    for name in options.shapes:
        with (cluster.Cluster(nodes=1, split_keys="", secure=False) as c,
              flotilla.Client(c.router_address, insecure=True, timeout=PATIENCE_S) as db):
            holds &= measure(c, db, name, options.megabytes)
    return 0 if holds else 1


if __name__ == "__main__":
    sys.exit(main())
