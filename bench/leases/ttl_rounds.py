"""One round of each group of keys with a ttl. Those lie in three ranges, and a probe's in three."""
import argparse
import contextlib
import functools
import subprocess
import time
from collections.abc import Iterator

import cluster
import fleet
import measure
from floors import Figure, at_least, at_most

CUTS = "e/55,e/aa,p,p/55,p/aa"
EXPIRING_KEYS = 1_000_000
LOADED_PER_S = 20_000  # a slow machine makes more
TTL_S = 1800
PATIENCE_S = 600


@functools.cache
def go_program() -> str:
    program = f"{cluster.ROOT}/build/tools/ttl_load"
    subprocess.run([f"{cluster.ROOT}/.dev/go.sh", "build", "-o", program],
                   cwd=f"{cluster.ROOT}/bench/clients/ttl", check=True)
    return program


def run(nodes: fleet.Fleet, load: str, *numbers: int) -> str:
    return subprocess.run([go_program(), load, nodes.addresses, *map(str, numbers)], text=True,
                          stdout=subprocess.PIPE, timeout=PATIENCE_S, check=True).stdout


@contextlib.contextmanager
def due_together(count: int, spare_s: int) -> Iterator[tuple[fleet.Fleet, float]]:
    """A cluster with so many keys, and the time at which they are due."""
    with fleet.started(3, CUTS) as nodes:
        due = time.time() + 2 + spare_s + count / LOADED_PER_S
        run(nodes, "load", count, int(due * 1000))
        if time.time() > due - spare_s:
            raise measure.Failed("the keys were not loaded in time")
        yield nodes, due


def expiry_s(nodes: fleet.Fleet, count: int, due: float) -> float:
    time.sleep(max(0, due - time.time()))
    cluster.wait_until("the keys expire",
                       lambda: nodes.counters()["range_keys_expired_total"] >= count,
                       PATIENCE_S, 0.2)
    return time.time() - due


def ttl(options: argparse.Namespace) -> list[Figure]:
    count = int(EXPIRING_KEYS * options.scale)
    rates = {0: 0.0, TTL_S: 0.0}
    with fleet.started(3, CUTS) as nodes:
        for ttl_s in 0, TTL_S, TTL_S, 0:
            rates[ttl_s] += float(run(nodes, "puts", options.seconds // 2, ttl_s)) / 2
    with due_together(count, 0) as (nodes, due):
        expired = count / expiry_s(nodes, count, due)
    return [Figure("ttl_put", f"Cost of a put with a ttl: {rates[TTL_S]:,.0f}/s against "
                   f"{rates[0]:,.0f}/s without", rates[0] / rates[TTL_S], at_most(1.5, goal=1.1)),
            Figure("ttl_expire", f"{count:,} keys expire together: {expired:,.0f}/s, against those "
                   "plain puts", expired / rates[0], at_least(2, goal=5))]


def ttl_beside(options: argparse.Namespace) -> list[Figure]:
    count = int(EXPIRING_KEYS * options.scale)
    with (due_together(count, options.seconds + 2) as (nodes, due),
          subprocess.Popen([go_program(), "probe", nodes.addresses], text=True,
                           stdin=subprocess.PIPE, stdout=subprocess.PIPE) as probe):
        def p99_ms_until(moment: float) -> float:
            assert probe.stdout
            time.sleep(max(0, moment - time.time()))
            print(file=probe.stdin, flush=True)
            return float(probe.stdout.readline())
        p99_ms_until(due - options.seconds)
        quiet_ms = p99_ms_until(due)
        took_s = expiry_s(nodes, count, due)
        beside_ms = p99_ms_until(0)
    return [Figure("ttl_beside", f"p99 of a put and a get in other ranges while {count:,} keys "
                   f"expire in {took_s:.0f} s: {beside_ms:.1f} ms against {quiet_ms:.1f} ms before",
                   beside_ms / quiet_ms, at_most(2, goal=1.1))]
