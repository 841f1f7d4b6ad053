"""A restore of rows that do not compress, beside PostgreSQL's."""
import argparse
import contextlib
import os
import random
import subprocess
import tempfile
from collections.abc import Iterator
from unittest import mock

import cluster
import costs
import fleet
import postgresql
import random_rows
from backups import Backup
from costs import MIB, Cost
from experiment import say
from floors import Bounds, Figure, Rounds, at_most, ratio
from random_rows import VALUE_BYTES

KEY = b"kv/%09d"
JOBS = 2
ROOM_PER_BYTE = 14  # two backups, a dump in hexadecimal, and three servers with their logs


def keys_in(mib: int) -> int:
    return mib * MIB // (len(KEY % 0) + VALUE_BYTES)


def make_backup(target: str, keys: int, *node_options: object) -> None:
    with cluster.Cluster(nodes=1, ranges=1, node_options=node_options) as source:
        random_rows.preload(source, keys)
        costs.wait_rested(source)
        costs.of_tool(source, "backup", "run", "--to", target)


def check_backup(target: str, keys: int) -> None:
    rows = Backup(target).command("backup", "verify", timeout_s=costs.STEP_S_MAX)["rows"]
    if rows != keys:
        raise fleet.Failed(f"a backup of the restored cluster has {rows:,} of {keys:,} rows")


def restore(backup: str, keys: int) -> Cost:
    with cluster.Cluster(ranges=1, schedulers=True) as servers:
        cost = costs.of_tool(servers, "restore", "--from", backup)
        _, log = fleet.flotilla("bench", "get", "--router", servers.router_address, "--keys", keys,
                                "--no-preload", "--count", 1, timeout_s=costs.STEP_S_MAX)
    if f"verified {keys} keys" not in log:
        raise fleet.Failed(f"not all keys were restored:\n{log}")
    return cost


class Postgresql:
    """A primary and two standbys, with the commands of their clients."""

    def __init__(self, servers: postgresql.Postgresql) -> None:
        self.servers = servers

    def tool(self, name: str, *arguments: str) -> list[str]:
        return [os.path.join(postgresql.PROGRAMS, name), "-h", "127.0.0.1", "-d", "postgres",
                "-p", str(self.servers.ports[0]), "-U", postgresql.USER, *arguments]

    def sql(self, text: str) -> str:
        return subprocess.check_output(self.tool("psql", "-qAtc", text), text=True)


@contextlib.contextmanager
def new_postgresql() -> Iterator[Postgresql]:
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        os.chmod(directory, 0o711)  # the server may run as another user
        with contextlib.closing(postgresql.Postgresql(f"{directory}/data")) as server:
            yield Postgresql(server.start())


def send_lines(command: list[str], lines: Iterator[bytes]) -> None:
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          env=cluster.environment(), bufsize=MIB) as child:
        assert child.stdin
        child.stdin.writelines(lines)
    assert child.returncode == 0, f"{command} failed"


def make_dump(target: str, keys: int) -> None:
    """As suits pg_restore best: a table for each job, and no compression."""
    chance = random.Random(1)
    with new_postgresql() as server:
        for job in range(JOBS):
            server.sql(f"create table part{job} (key text, value bytea not null)")
            send_lines(server.tool("psql", "-c", f"copy part{job} from stdin"), (
                b"%s\t\\\\x%s\n" % (KEY % number, chance.randbytes(VALUE_BYTES).hex().encode())
                for number in range(keys * job // JOBS, keys * (job + 1) // JOBS)))
            server.sql(f"alter table part{job} add primary key (key)")
        costs.of_command(server.tool("pg_dump", "-Fc", "-Z0", "-t", "part*", "-f", target))


def pg_restore(dump: str, keys: int) -> Cost:
    with new_postgresql() as server:
        cost = costs.of_command(server.tool("pg_restore", "--exit-on-error", f"-j{JOBS}", dump))
        rows = sum(int(server.sql(f"select count(*) from part{job}")) for job in range(JOBS))
    if rows != keys:
        raise fleet.Failed(f"pg_restore brought back {rows:,} of {keys:,} rows")
    return cost


def measure(options: argparse.Namespace) -> list[Figure]:
    """Each release restores a backup that it made itself."""
    mib = options.mib[1]
    keys = keys_in(mib)
    costs.need_room(ROOM_PER_BYTE * mib * MIB)
    programs = {"ours": cluster.BIN, **({"previous": options.previous} if options.previous else {})}
    seconds: Rounds = {name: [] for name in (*programs, "pg_restore")}
    processor: Rounds = {name: [] for name in programs}
    with tempfile.TemporaryDirectory(prefix="flotilla-backup-") as directory:
        for name, program in programs.items():
            with mock.patch.object(cluster, "BIN", program):
                make_backup(f"{directory}/{name}", keys)
        make_dump(f"{directory}/dump", keys)
        for _ in range(options.rounds):
            for name, program in programs.items():
                with mock.patch.object(cluster, "BIN", program):
                    cost = restore(f"{directory}/{name}", keys)
                seconds[name].append(cost.seconds)
                processor[name].append(cost.processor_s)
                say(f"restore, {name}: {cost.seconds:.1f} s, {cost.processor_s:.1f} processor s")
            seconds["pg_restore"].append(pg_restore(f"{directory}/dump", keys).seconds)
            say(f"pg_restore: {seconds['pg_restore'][-1]:.1f} s")
    figures = [ratio("restore", f"Time of a restore of {mib:,} MiB, against `pg_restore` with "
                     f"{JOBS} jobs", seconds["ours"], seconds["pg_restore"],
                     at_most(0.6, goal=0.3), " s")]
    if options.previous:
        figures.append(ratio("restore_processor", "Its processor time, against the other binary",
                             processor["ours"], processor["previous"], Bounds(), " s"))
    return figures
