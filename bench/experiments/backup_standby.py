"""How far a standby is behind, what it costs, and how long its promotion takes."""
import argparse
import contextlib
import json
import os
import shutil
import statistics
import tempfile
import time
from collections.abc import Iterator
from typing import Any

import cluster
import costs
import fleet
from backup_restore import KEY, keys_in, make_backup
from backups import PATIENCE_S, Backup, seconds_of
from costs import MIB
from experiment import say
from floors import Figure, at_most, ratio
from random_rows import VALUE_BYTES
from standbys import Standby

KEYS, RANGES = 100000, 16
CUTS = b",".join(KEY % (KEYS * n // RANGES) for n in range(1, RANGES)).decode()
INTERVAL_S = 1
ROOM_PER_BYTE = 6  # a backup, and three servers with their staged tables


@contextlib.contextmanager
def launched(process: Any) -> Iterator[Any]:
    try:
        yield process.launch()
    finally:
        if process.running():
            process.kill()


def put_load(servers: Any, seconds: int, rate: int) -> Any:
    nodes = ",".join(f"127.0.0.1:{node.port}" for node in servers.nodes)
    return cluster.Process("load", servers.directory, [
        "bench", "put", "--router", nodes, "--keys", KEYS, "--value-bytes", VALUE_BYTES,
        "--random-values", "--clients", 64, "--in-flight", 1, "--rate", rate, "--warm-up-s", 1,
        "--duration-s", seconds, "--no-verify", "--no-progress"])


def worst_lag_s(follower: Any, load: Any) -> float:
    """The greatest age of the moment, by the follower's lines, until it has all of the load."""
    worst_s, load_end_s, moment_s = 0.0, time.time(), 0.0
    while load.running() or moment_s < load_end_s:
        lines = [line for line in follower.log().split("\n")[:-1] if line.startswith("{")]
        worst_s = max(worst_s, time.time() - moment_s if moment_s else 0)
        moment_s = seconds_of(int(json.loads(lines[-1])["moment_version"]))
        if not follower.running() or worst_s > PATIENCE_S:
            raise fleet.Failed(f"the standby has stalled:\n{follower.tail()}")
        time.sleep(0.02)
        if load.running():
            load_end_s = time.time()
    return worst_s


def processor_s(*processes: Any) -> float:
    return float(sum(process.processor_s() for process in processes))


def follow_once(seconds: int) -> tuple[float, float, float]:
    """The lag in intervals, and the standby's and the primary's microseconds for a put. The
    primary's capacity is measured with its backup, before the standby starts."""
    with contextlib.ExitStack() as stack:
        primary = stack.enter_context(cluster.Cluster(split_keys=CUTS))
        backup = Backup(primary.path("backup"))
        agent = stack.enter_context(launched(
            backup.agent(primary, "--continuous", "--interval", f"{INTERVAL_S}s")))
        backup.wait_restorable(agent)
        capacity = float(primary.finish_bench(put_load(primary, seconds, 0).launch())["puts_per_s"])
        second = stack.enter_context(cluster.Cluster(split_keys=CUTS))
        standby = Standby(second, backup)
        follower = stack.enter_context(launched(standby.follower("--json")))
        standby.wait_moment(follower, standby.wait_moment(follower) + 1)
        costs.wait_rested(primary)
        sides = [*second.processes(), follower], primary.processes()
        before = [processor_s(*side) for side in sides]
        load = put_load(primary, seconds, int(capacity / 3)).launch()
        lag_s = worst_lag_s(follower, load)
        used = [processor_s(*side) - earlier for side, earlier in zip(sides, before)]
        puts = float(primary.finish_bench(load)["puts_per_s"]) * (seconds + 1)
    say(f"a third of {capacity:,.0f} puts/s: lag {lag_s:.2f} s, {used[0]:.1f} against "
        f"{used[1]:.1f} processor s")
    return lag_s / INTERVAL_S, used[0] / puts * 1e6, used[1] / puts * 1e6


def promotion_s(original: str) -> float:
    """A promotion closes its backup, so it gets a copy."""
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        standby = Standby(servers, Backup(servers.path("backup")))
        shutil.copytree(original, standby.backup.url, copy_function=os.link)
        with launched(standby.follower()) as follower:
            standby.wait_moment(follower, timeout_s=costs.STEP_S_MAX)
            costs.wait_rested(servers)
            began = time.monotonic()
            standby.promote("--replace-primary")
            fleet.flotilla("put", "opened", "", "--router", servers.router_address)
            return time.monotonic() - began


def measure(options: argparse.Namespace) -> Iterator[Figure]:
    lags, applying, making = zip(*(follow_once(options.seconds) for _ in range(options.rounds)))
    yield Figure("standby_lag", "Greatest lag at a third of the primary's capacity, in "
                 f"intervals of {INTERVAL_S} s", statistics.median(lags), at_most(3, goal=1.5))
    yield ratio("standby_processor", "Processor time to apply a put, against the primary's to make "
                "it", applying, making, at_most(0.7, goal=0.3), " µs")
    small, large = options.standby_mib
    costs.need_room(ROOM_PER_BYTE * large * MIB)
    seconds: dict[int, list[float]] = {small: [], large: []}
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        for mib in seconds:
            make_backup(f"{directory}/{mib}", keys_in(mib))
        for _ in range(options.rounds):
            for mib, times in seconds.items():
                times.append(promotion_s(f"{directory}/{mib}"))
                say(f"promotion at {mib:,} MiB: {times[-1]:.2f} s")
    yield ratio("promotion", f"Time of a promotion at {large:,} MiB, against {small:,} MiB",
                seconds[large], seconds[small], at_most(1.5, goal=1), " s")
