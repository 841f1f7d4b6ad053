"""One round of each group of holds and idempotency keys. Three nodes have 16 ranges, and the hot
keys are not in the last one."""
import argparse
import contextlib
import json
import math
import os
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import fleet
import postgresql
import workloads
from floors import Figure, at_least, at_most

CLIENTS = 64
POSTGRESQL_CLIENTS = (2, 4, 8, 16)
RANGES = 16
LAPSING_HOLDS = 100_000
COUNTER = "issuer/CORP-100/seats"
PATIENCE_S = 600


@contextlib.contextmanager
def three_nodes() -> Iterator[fleet.Fleet]:
    with fleet.started(3, fleet.split_keys("hot-issuer", RANGES)) as nodes:
        yield nodes


def holds(nodes: fleet.Fleet, *options: object) -> Any:
    out, _ = fleet.flotilla("bench", "holds", "--router", nodes.addresses, "--key", COUNTER,
                            *options, timeout_s=PATIENCE_S)
    return json.loads(out.splitlines()[-1])


def taken(nodes: fleet.Fleet) -> int:
    return int(fleet.flotilla("get", COUNTER, "--router", nodes.addresses)[0])


def postgresql_per_s(seconds: int) -> float:
    settings = workloads.Settings(seconds=seconds, warm_up_s=1)
    with (tempfile.TemporaryDirectory(prefix="flotilla-leases-") as directory,
          contextlib.closing(postgresql.Postgresql(f"{directory}/data")) as system):
        os.chmod(directory, 0o755)  # the server does not run as root
        system.start()
        return max(float(system.run_load(workloads.Load("holds", "holds", [], clients),
                                         settings)["per_s"]) for clients in POSTGRESQL_CLIENTS)


def sale(options: argparse.Namespace) -> list[Figure]:
    with three_nodes() as nodes:
        holds(nodes, "--clients", CLIENTS, "--duration-s", 1)
        ours = holds(nodes, "--clients", CLIENTS, "--duration-s", options.seconds)["done_per_s"]
    theirs = postgresql_per_s(options.seconds)
    return [Figure("sale", f"Holds reserved and confirmed on one counter: {ours:,}/s against "
                   f"PostgreSQL's {theirs:,.0f}/s", ours / theirs, at_least(3, goal=8))]


def lapse(options: argparse.Namespace) -> list[Figure]:
    """Eight buyers go on reserving and confirming while the holds lapse."""
    count = int(LAPSING_HOLDS * options.scale)
    with three_nodes() as nodes:
        warm = holds(nodes, "--clients", CLIENTS, "--duration-s", 1)
        wait_s = 3 + math.ceil(1.2 * count / warm["done_per_s"])
        due = time.monotonic() + wait_s
        reserved = holds(nodes, "--clients", CLIENTS, "--count", count, "--duration-s", 0,
                         "--lapse-in-s", wait_s)
        time.sleep(max(0, due - time.monotonic()))
        sold, failed = warm["done"], 0
        while taken(nodes) > sold:
            if time.monotonic() > due + PATIENCE_S:
                raise fleet.Failed(f"the holds are not back after {PATIENCE_S} s")
            sales = holds(nodes, "--clients", 8, "--count", 100, "--duration-s", 0, "--no-verify")
            sold, failed = sold + sales["done"], failed + sales["failed_attempts"]
        back_s, reserve_s = time.monotonic() - due, count / reserved["done_per_s"]
    return [Figure("lapse", f"{count:,} holds lapse together: back in {back_s:.1f} s, reserved in "
                   f"{reserve_s:.1f} s", back_s / reserve_s, at_most(1, goal=0.2)),
            Figure("lapse_failures", "Reservations on that counter that fail meanwhile", failed,
                   at_most(0))]


def keys(options: argparse.Namespace) -> list[Figure]:
    def per_s(*more: str) -> float:
        with three_nodes() as nodes:
            run = nodes.run_for(options.seconds, fleet.KINDS["hot-issuer"], "--clients", CLIENTS,
                                "--in-flight", 1, "--connections", 3, "--warm-up-s", 1, *more)
        return run.done / float(options.seconds)
    with_keys, with_ids = per_s("--idempotency-keys"), per_s()
    return [Figure("keys", f"A hot issuer: {with_keys:,.0f}/s with idempotency keys, "
                   f"{with_ids:,.0f}/s with request ids", with_keys / with_ids,
                   at_least(0.5, goal=0.8))]
