#!/usr/bin/python3
"""What do backups cost?

Measures puts and 10,000 idle ranges beside a continuous backup, and its lag; a full backup and a
restore of 2 GiB beside pg_dump and pg_restore; and their time and memory beside those of 200 MiB.
Needs about 25 GB of disk."""

import argparse
import base64
import contextlib
import hashlib
import os
import random
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import cluster  # noqa: E402
import experiment  # noqa: E402
import postgresql  # noqa: E402
import quiet  # noqa: E402
from backups import Backup, seconds_of  # noqa: E402
from experiment import positive, say  # noqa: E402
from floors import Bounds, Figure, at_least, at_most, report  # noqa: E402

MIB = 1 << 20
KEY = b"kv/%09d"
VALUE_BYTES = 256
PUT_KEYS = 100000
PUT_RANGES = 16
PUTS_RATIO_MIN = 0.9
LAG_S_MAX = 15
GROWTH_MAX = 1.25  # of the time for each byte, and of memory, from the small size to the large
STEP_S_MAX = 3600
SCHEMA = "create table ledger (key text primary key, value text not null)"


@contextlib.contextmanager
def continuous(servers: Any) -> Iterator[Backup]:
    backup = Backup(servers.path("backup"))
    agent = backup.agent(servers, "--continuous").launch()
    try:
        backup.wait_restorable(agent)
        yield backup
        assert agent.running(), agent.tail()
    finally:
        agent.kill()


# ---- puts beside a continuous backup ----

def worst_lag_s(backup: Backup, load: Any) -> float:
    """Until the backup has all of the load. Lists it only after a change, to spare processors."""
    worst_s, newest_s, seen, load_end_s = 0.0, 0.0, 0, time.time()
    while load.running() or newest_s < load_end_s:
        manifests = len(os.listdir(os.path.join(backup.url, "manifest")))
        if manifests != seen:
            seen, newest_s = manifests, seconds_of(backup.newest())
        time.sleep(0.1)
        if load.running():
            load_end_s = time.time()
        worst_s = max(worst_s, time.time() - newest_s)
        assert worst_s < 20 * LAG_S_MAX, "the backup has stalled"
    return worst_s


def put_run(seconds: int, backed_up: bool) -> tuple[float, float]:
    """Puts a second and the backup's worst lag, on a new cluster."""
    cuts = b",".join(KEY % (PUT_KEYS * n // PUT_RANGES) for n in range(1, PUT_RANGES)).decode()
    with cluster.Cluster(split_keys=cuts) as servers, contextlib.ExitStack() as stack:
        backup = stack.enter_context(continuous(servers)) if backed_up else None
        nodes = ",".join(f"127.0.0.1:{node.port}" for node in servers.nodes)
        load = cluster.Process("load", servers.directory, [
            "bench", "put", "--router", nodes, "--keys", PUT_KEYS, "--value-bytes", VALUE_BYTES,
            "--random-values", "--clients", 64, "--in-flight", 1, "--warm-up-s", 1,
            "--duration-s", seconds, "--no-verify", "--no-progress"]).launch()
        lag_s = worst_lag_s(backup, load) if backup else 0
        rate = float(servers.finish_bench(load, seconds + 120)["puts_per_s"])
    say(f"{rate:,.0f} puts/s {'with' if backed_up else 'without'} a backup")
    return rate, lag_s


def puts(options: argparse.Namespace) -> Iterator[Figure]:
    rounds = [{backed_up: put_run(options.seconds, backed_up)
               for backed_up in (number % 2 == 1, number % 2 == 0)}
              for number in range(options.rounds)]
    ratio = statistics.median(each[True][0] / each[False][0] for each in rounds)
    rate = statistics.median(each[True][0] for each in rounds)
    lag_s = max(each[True][1] for each in rounds)
    yield Figure("puts", "puts of 64 clients with a continuous backup, against without", ratio,
                 at_least(PUTS_RATIO_MIN), f"{rate:,.0f}/s", {"ratio": ratio, "per_s": rate})
    yield Figure("lag", "greatest age of the newest restorable moment meanwhile, s", lag_s,
                 at_most(LAG_S_MAX), details={"s": lag_s})


# ---- idle ranges ----

def quiet_replicas(node: Any) -> int:
    _, page, error = cluster.run(["admin", "metrics", "--address", f"127.0.0.1:{node.port}"])
    found = re.search(r"^\w*range_quiet (\d+)$", page, re.MULTILINE)
    assert found, error
    return int(found[1])


def idle(options: argparse.Namespace) -> Iterator[Figure]:
    with contextlib.closing(quiet.born(options.ranges)) as servers:
        quiet.wait_led(servers)
        without = quiet.settled(servers.nodes, options.seconds)
        with continuous(servers) as backup:
            beside = quiet.settled(servers.nodes, options.seconds)
            awake, end = 0, time.monotonic() + options.seconds
            while time.monotonic() < end:
                awake = max(awake, options.ranges - quiet_replicas(servers.nodes[0]))
                time.sleep(0.05)
            lag_s = backup.lag_s()
    yield Figure("idle", f"of {options.ranges:,} idle ranges, the most that are awake at once",
                 awake, at_most(options.ranges / 100), details={"awake": awake, "lag_s": lag_s})
    yield Figure("idle_lag", "lag of the backup meanwhile, s", lag_s, at_most(LAG_S_MAX))
    yield Figure("idle_processor", "a node's share of one processor meanwhile, %", beside,
                 remark=f"{without:.1f} without a backup",
                 details={"percent": beside, "without_percent": without})


# ---- a full backup and its restore ----

class Cost(NamedTuple):
    seconds: float
    memory_mib: float  # the peak of the command's own process


def cost_of(command: list[str]) -> Cost:
    os.sync()
    began, peak_mib = time.monotonic(), 0
    with tempfile.TemporaryDirectory() as directory:
        process = cluster.Process("command", directory, command[1:], program=command[0]).launch()
        while process.running() and time.monotonic() - began < STEP_S_MAX:
            peak_mib = max(peak_mib, process.peak_mib())
            time.sleep(0.02)
        assert process.wait(0) == 0, f"{command} failed:\n{process.tail()}"
    return Cost(time.monotonic() - began, peak_mib)


def send_rows(command: list[str], line: bytes, count: int) -> None:
    """The same rows every time. Values are random text, which pg_dump need not escape."""
    chance = random.Random(1)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          env=cluster.environment(), bufsize=MIB) as child:
        assert child.stdin
        child.stdin.writelines(
            line % (KEY % number, base64.b64encode(chance.randbytes(VALUE_BYTES * 3 // 4)))
            for number in range(count))
    assert child.returncode == 0, f"{command} failed"


def digest(servers: Any) -> tuple[int, bytes]:
    """The number of rows, and their hash."""
    count, total = 0, hashlib.sha256()
    with subprocess.Popen([cluster.BIN, "export", "--router", servers.router_address],
                          stdout=subprocess.PIPE, env=cluster.environment(), bufsize=MIB) as child:
        for line in child.stdout or ():
            if line.startswith(b'{"key"'):
                count += 1
                total.update(line)
    assert child.returncode == 0, "the export failed"
    return count, total.digest()


def wait_rested(servers: Any) -> None:
    def rested() -> bool:
        before = sum(node.written_bytes() for node in servers.nodes)
        time.sleep(2)
        return bool(sum(node.written_bytes() for node in servers.nodes) - before < MIB)
    cluster.wait_until("flushes, compactions and splits have ended", rested, STEP_S_MAX)


def flotilla_costs(directory: str, rows: int) -> dict[str, Cost]:
    target = os.path.join(directory, "backup")
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        send_rows([cluster.BIN, "import", "--router", servers.router_address],
                  b'{"key":"%s","value":"%s"}\n', rows)
        expected = digest(servers)
        wait_rested(servers)
        backup = cost_of([cluster.BIN, "backup", "run", "--to", target,
                          "--placement", servers.placement_address])
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        restore = cost_of([cluster.BIN, "restore", "--from", target,
                           "--placement", servers.placement_address])
        assert digest(servers) == expected and expected[0] == rows, "the restored rows differ"
    shutil.rmtree(target)
    return {"backup": backup, "restore": restore}


def postgresql_costs(directory: str, rows: int) -> dict[str, Cost]:
    dump = os.path.join(directory, "dump")

    def tool(name: str, *arguments: str) -> list[str]:
        return [os.path.join(postgresql.PROGRAMS, name), "-h", "127.0.0.1", "-d", "postgres",
                "-p", str(server.ports[0]), "-U", postgresql.USER, *arguments]

    def sql(text: str) -> str:
        return subprocess.check_output(tool("psql", "-qAtc", text), text=True)

    with contextlib.closing(postgresql.Postgresql(os.path.join(directory, "source"))) as server:
        server.start()
        sql(SCHEMA)
        send_rows(tool("psql", "-c", "copy ledger from stdin"), b"%s\t%s\n", rows)
        sql("vacuum ledger")
        sql("checkpoint")
        server.wait_serving(STEP_S_MAX)
        pg_dump = tool("pg_dump", "-Fc", "-t", "ledger", "-f", dump)
        costs = {"pg_dump -Z0": cost_of([*pg_dump, "-Z0"]), "pg_dump": cost_of(pg_dump)}
    with contextlib.closing(postgresql.Postgresql(os.path.join(directory, "new"))) as server:
        server.start()
        costs["pg_restore"] = cost_of(tool("pg_restore", "--exit-on-error", dump))
        assert int(sql("select count(*) from ledger")) == rows
    return costs


def costs_at(mib: int) -> dict[str, Cost]:
    rows = mib * MIB // (len(KEY % 0) + VALUE_BYTES)
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        os.chmod(directory, 0o711)  # PostgreSQL may run as another user
        costs = {**flotilla_costs(directory, rows), **postgresql_costs(directory, rows)}
    say(f"{mib} MiB: " + ", ".join(f"{name} {cost.seconds:.1f} s" for name, cost in costs.items()))
    return costs


def against(name: str, peer: str, costs: dict[str, Cost], mib: int, judged: bool = True) -> Figure:
    ours, theirs = costs[name].seconds, costs[peer].seconds
    return Figure(name if judged else f"{name}_uncompressed_peer",
                  f"time of a {name} of {mib:,} MiB, against `{peer}`", ours / theirs,
                  at_most(1) if judged else Bounds(), f"{ours:.1f} s, {theirs:.1f} s",
                  {"ratio": ours / theirs, "s": ours, "peer_s": theirs})


def full(options: argparse.Namespace) -> Iterator[Figure]:
    small_mib, large_mib = options.mib
    small, large = costs_at(small_mib), costs_at(large_mib)
    yield against("backup", "pg_dump", large, large_mib)
    yield against("backup", "pg_dump -Z0", large, large_mib, judged=False)
    yield against("restore", "pg_restore", large, large_mib)
    for name in "backup", "restore":
        for figure, unit, before, after in (
                ("time", "s/GiB", small[name].seconds * 1024 / small_mib,
                 large[name].seconds * 1024 / large_mib),
                ("memory", "MiB", small[name].memory_mib, large[name].memory_mib)):
            yield Figure(f"{name}_{figure}",
                         f"{figure} of a {name}, {large_mib:,} MiB against {small_mib:,} MiB",
                         after / before, at_most(GROWTH_MAX),
                         f"{after:.1f} {unit}, {before:.1f} {unit}",
                         {"ratio": after / before, "large": after, "small": before})


GROUPS = {"puts": puts, "idle": idle, "full": full}


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench backup", description=__doc__)
    parser.add_argument("--groups", nargs="+", choices=GROUPS, default=list(GROUPS))
    parser.add_argument("--rounds", type=positive, default=3, help="of puts; default 3")
    parser.add_argument("--seconds", type=positive, default=20,
                        help="of each measurement of puts and idle ranges; default 20")
    parser.add_argument("--ranges", type=positive, default=10000, help="idle ones; default 10000")
    parser.add_argument("--mib", type=positive, nargs=2, default=[200, 2048],
                        metavar=("SMALL", "LARGE"), help="of the full backups; default 200 2048")
    options = parser.parse_args()
    return report(row for name in options.groups for row in GROUPS[name](options))


if __name__ == "__main__":
    experiment.run(main)
