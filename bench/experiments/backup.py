#!/usr/bin/python3
"""What do backups cost?

`puts` and `idle` run beside a continuous backup. `full` compares a backup of 2 GiB with pg_dump,
and the memory of a backup and a restore with that for 200 MiB. `restore` compares a restore of
2 GiB with pg_restore. `nodes` compares 9 nodes with 3 under equal processor quotas;
its cgroups usually need root. `standby` measures the lag and cost of a standby, and its promotion
at 4 GiB. Needs about 30 GB of disk."""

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
from collections.abc import Callable, Iterable, Iterator
from typing import Any

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
# This folder comes last, or its queue.py would hide Python's module of that name.
sys.path[:1] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]
sys.path += [os.path.join(ROOT, "bench", "experiments")]

import backup_nodes  # noqa: E402
import backup_restore  # noqa: E402
import backup_standby  # noqa: E402
import cluster  # noqa: E402
import control_groups  # noqa: E402
import costs  # noqa: E402
import experiment  # noqa: E402
import fleet  # noqa: E402
import manual  # noqa: E402
import quiet  # noqa: E402
from backup_restore import KEY, keys_in, new_postgresql, send_lines  # noqa: E402
from backups import Backup, seconds_of  # noqa: E402
from costs import MIB, Cost  # noqa: E402
from experiment import positive, say  # noqa: E402
from floors import Bounds, Figure, at_least, at_most, report, results_table  # noqa: E402

VALUE_BYTES = 256
PUT_KEYS = 100000
PUT_RANGES = 16
PUTS_RATIO_MIN = 0.9
LAG_S_MAX = 15
GROWTH_MAX = 1.25  # of memory, from the small size to the large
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

def send_rows(command: list[str], line: bytes, count: int) -> None:
    """The same rows every time. Values are random text, which pg_dump need not escape."""
    chance = random.Random(1)
    send_lines(command, (
        line % (KEY % number, base64.b64encode(chance.randbytes(VALUE_BYTES * 3 // 4)))
        for number in range(count)))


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


def flotilla_costs(directory: str, rows: int) -> dict[str, Cost]:
    target = os.path.join(directory, "backup")
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        send_rows([cluster.BIN, "import", "--router", servers.router_address],
                  b'{"key":"%s","value":"%s"}\n', rows)
        expected = digest(servers)
        costs.wait_rested(servers)
        backup = costs.of_tool(servers, "backup", "run", "--to", target)
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        restore = costs.of_tool(servers, "restore", "--from", target)
        assert digest(servers) == expected and expected[0] == rows, "the restored rows differ"
    shutil.rmtree(target)
    return {"backup": backup, "restore": restore}


def dump_costs(directory: str, rows: int) -> dict[str, Cost]:
    with new_postgresql() as server:
        server.sql(SCHEMA)
        send_rows(server.tool("psql", "-c", "copy ledger from stdin"), b"%s\t%s\n", rows)
        server.sql("vacuum ledger")
        server.sql("checkpoint")
        server.servers.wait_serving(costs.STEP_S_MAX)
        pg_dump = server.tool("pg_dump", "-Fc", "-t", "ledger", "-f", f"{directory}/dump")
        return {"pg_dump -Z0": costs.of_command([*pg_dump, "-Z0"]),
                "pg_dump": costs.of_command(pg_dump)}


def full(options: argparse.Namespace) -> Iterator[Figure]:
    small_mib, large_mib = options.mib
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        small, large = (flotilla_costs(directory, keys_in(mib)) for mib in options.mib)
        dumps = dump_costs(directory, keys_in(large_mib))
    for name, peer, bounds in (("backup", "pg_dump", at_most(1)),
                               ("backup_uncompressed_peer", "pg_dump -Z0", Bounds())):
        ours, theirs = large["backup"].seconds, dumps[peer].seconds
        yield Figure(name, f"time of a backup of {large_mib:,} MiB, against `{peer}`",
                     ours / theirs, bounds, f"{ours:.1f} s, {theirs:.1f} s",
                     {"ratio": ours / theirs, "s": ours, "peer_s": theirs})
    for name in "backup", "restore":
        before, after = small[name].memory_mib, large[name].memory_mib
        yield Figure(f"{name}_memory",
                     f"memory of a {name}, {large_mib:,} MiB against {small_mib:,} MiB",
                     after / before, at_most(GROWTH_MAX), f"{after:.1f} MiB, {before:.1f} MiB",
                     {"ratio": after / before, "large": after, "small": before})


GROUPS: dict[str, Callable[[argparse.Namespace], Iterable[Figure]]] = {
    "puts": puts, "idle": idle, "full": full, "restore": backup_restore.measure,
    "nodes": backup_nodes.measure, "standby": backup_standby.measure}
PUBLISHED = ("restore", "nodes", "standby")


def measure(options: argparse.Namespace, failed: list[str]) -> Iterator[Figure]:
    for name in options.groups:
        try:
            figures = list(GROUPS[name](options))
        except (control_groups.Refused, fleet.Failed) as error:
            say(f"backup: cannot measure the group {name}: {error}")
            failed.append(name)
            continue
        yield from figures
        if options.publish and name in PUBLISHED:
            manual.publish(f"backup {name}", manual.this_command("backup"), results_table(figures))


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench backup", description=__doc__)
    add = parser.add_argument
    add("--groups", nargs="+", choices=GROUPS, default=list(GROUPS))
    add("--rounds", type=positive, default=3, help="of all but idle and full; default 3")
    add("--seconds", type=positive, default=20,
        help="of each measurement of puts, idle and standby; default 20")
    add("--ranges", type=positive, default=10000, help="idle ones; default 10000")
    add("--mib", type=positive, nargs=2, default=[200, 2048], metavar=("SMALL", "LARGE"),
        help="of the full backups; restore takes the large size; default 200 2048")
    add("--previous", metavar="BINARY", help="another flotilla to compare the restore with")
    add("--nodes-mib", type=positive, default=512, help="of the group nodes; default 512")
    add("--standby-mib", type=positive, nargs=2, default=[100, 4096], metavar=("SMALL", "LARGE"),
        help="of the standbys that are promoted; default 100 4096")
    add("--quota", type=float, default=0.12,
        help="processors for each process in the group nodes; default 0.12, which suits two cores")
    add("--publish", action="store_true",
        help="write the tables of restore, nodes and standby into docs/performance.md")
    options = parser.parse_args()
    if not 0.05 <= options.quota <= 1:
        parser.error("--quota must lie between 0.05 and 1")
    if options.previous and not os.access(options.previous, os.X_OK):
        parser.error(f"--previous: {options.previous} is not an executable")
    if options.publish:
        manual.check_options(parser, options.rounds)
    return options


def main() -> int:
    failed: list[str] = []
    return report(measure(parse_options(), failed), failed)


if __name__ == "__main__":
    experiment.run(main)
