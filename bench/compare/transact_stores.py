"""The stores of transact_rows.py, and the programs that load them. A store keeps its tables from
turn to turn, and counts the rows that its acknowledged transactions have written."""
import collections
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
from collections.abc import Sequence
from typing import Any

import cluster
import costs
import fleet
import measure
import postgresql
import systems
import workloads

RANGES = 6  # of each table
FILL_CALLERS = 4
PATIENCE_S = 300
LOADS = pathlib.Path(cluster.ROOT, "bench", "clients")
COUNTERS = {"commands": "range_commands_proposed_total", "syncs": "storage_syncs_total",
            "seeks": "storage_seeks_total", "streams": "rpc_server_streams_total"}

Figures = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Table:
    name: str
    rows: int  # or shops
    value_bytes: int = 0  # 0: it has shops

    def cuts(self) -> list[str]:
        return [f"{self.name}/{self.rows * number // RANGES:08}" for number in range(RANGES)]


@dataclasses.dataclass(frozen=True)
class Load:
    table: Table
    work: str  # of clients/transact/
    callers: int
    in_python: bool = False
    warm_up_s: float = 0
    seconds: float = 0


class Programs:
    """The loads, over the libraries in one copy of clients/. `directory` gets what is built."""

    def __init__(self, clients: str, directory: str) -> None:
        self.clients = clients
        self.go_program = os.path.join(directory, "transact")
        link = pathlib.Path(directory, "src", "example.org", "flotilla")
        link.parent.mkdir(parents=True)
        link.symlink_to(os.path.join(clients, "go"))
        subprocess.run([f"{cluster.ROOT}/.dev/go.sh", "build", "-trimpath", "-o", self.go_program],
                       cwd=LOADS / "transact", env={**os.environ, "GOPATH": directory}, check=True)

    def run(self, system: str, addresses: str, load: Load) -> Figures:
        flags = {"system": system, "addresses": addresses, "table": load.table.name,
                 "rows": load.table.rows, "ranges": RANGES, "bytes": load.table.value_bytes,
                 "work": load.work, "callers": load.callers, "warm-up": load.warm_up_s,
                 "seconds": load.seconds}
        program = ([sys.executable, "-B", str(LOADS / "two_ranges.py")] if load.in_python
                   else [self.go_program])
        done = subprocess.run(
            [*program, *(f"-{flag}={value}" for flag, value in flags.items())],
            env={**cluster.environment(), "PYTHONPATH": os.path.join(self.clients, "python")},
            capture_output=True, text=True, timeout=load.seconds + PATIENCE_S, check=False)
        if done.returncode != 0:
            raise measure.Failed(f"the work {load.work} on {system} ended with {done.returncode}:\n"
                                 f"{done.stderr[-2000:]}")
        return dict(json.loads(done.stdout))


class FlotillaServers(systems.FlotillaWithSlowSyncs):
    def __init__(self, directory: str, program: str, tables: Sequence[Table]) -> None:
        cuts = sorted(cut for table in tables for cut in table.cuts())
        super().__init__(directory, ",".join(cuts[1:]), ("--memory", "2GiB", *workloads.NO_SPLITS),
                         program=program)
        self.fleet = fleet.Fleet(self.cluster)

    def addresses(self, turn: int) -> str:
        """A program calls the first server. That is another in each turn."""
        listed, first = self.fleet.addresses.split(","), turn % len(self.members)
        return ",".join(listed[first:] + listed[:first])

    def create(self, table: Table) -> None:
        """Its ranges are all that a table needs."""

    def rest(self, table: Table) -> None:
        fleet.arrange(self.cluster)
        measure.wait_quiet(self)

    def spent(self) -> dict[str, float]:
        counters = self.fleet.counters()
        if missing := set(COUNTERS.values()) - set(counters):
            raise measure.Failed(f"{self.program} lacks the metrics {sorted(missing)}")
        return {"server_cpu_us": 1e6 * costs.processor_s(self.cluster.processes()),
                **{name: counters[metric] for name, metric in COUNTERS.items()}}


class PostgresqlServers(postgresql.PostgresqlWithSlowSyncs):
    # It would otherwise plan each read of several keys anew, and create log files by filling them.
    configuration = (postgresql.CONFIGURATION
                     + "plan_cache_mode = force_generic_plan\nwal_init_zero = off\n")

    def addresses(self, turn: int) -> str:
        return f"127.0.0.1:{self.ports[0]}"

    def create(self, table: Table) -> None:
        self._sql(f'create table {table.name} (key text collate "C" primary key, value bytea)')

    def rest(self, table: Table) -> None:
        self._sql(f"vacuum analyze {table.name}")
        self.wait_replayed()

    def spent(self) -> dict[str, float]:
        return {"server_cpu_us": 1e6 * self._accounts()[0]}


@dataclasses.dataclass
class Store:
    name: str
    servers: FlotillaServers | PostgresqlServers
    programs: Programs
    written: collections.Counter[Table] = dataclasses.field(default_factory=collections.Counter)

    def _run(self, load: Load, turn: int = 0) -> Figures:
        return self.programs.run(self.servers.role, self.servers.addresses(turn), load)

    def fill(self, table: Table) -> None:
        self.servers.create(table)
        self._run(Load(table, "fill", FILL_CALLERS))
        self.servers.rest(table)

    def turn(self, load: Load, number: int) -> Figures:
        """Costs and counts are for each operation, and include the warm-up. It leaves no work that
        would slow the next store's turn."""
        before = self.servers.spent()
        figures = self._run(load, number)
        after = self.servers.spent()
        self.written[load.table] += figures["written"]
        self.servers.rest(load.table)
        return {**figures, **{name: (after[name] - before[name]) / figures["done"]
                              for name in after}}

    def check(self) -> None:
        for table, written in self.written.items():
            if (found := self._run(Load(table, "sum", 1))["sum"]) != written:
                raise measure.Failed(f"{self.name} acknowledged {written:,} writes of rows, but "
                                     f"the rows of the table {table.name} count {found:,}")
