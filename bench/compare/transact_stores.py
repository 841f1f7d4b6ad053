"""The stores of transact_rows.py, and the programs that load them. A store keeps its tables from
turn to turn, and counts the rows that its acknowledged transactions have written."""
import collections
import dataclasses
import json
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import Any

import cluster
import costs
import fleet
import measure
import postgresql
import systems
import workloads
from transact_bulk import Contents, write_shuffled
from transact_mongodb import MongodbServers
from transact_tables import PATIENCE_S, RANGES, Load, Table

FILL_CALLERS = 4
SMALL_CACHE_MIB = 8
LOADS = pathlib.Path(cluster.ROOT, "bench", "clients")
COUNTERS = {"commands": "range_commands_proposed_total", "syncs": "storage_syncs_total",
            "seeks": "storage_seeks_total", "streams": "rpc_server_streams_total",
            "bytes": "rpc_stream_bytes_sent_total"}

Figures = dict[str, Any]


class Programs:
    """The loads, over the libraries in one copy of clients/. `directory` gets what is built."""

    def __init__(self, clients: str, directory: str, with_mongodb: bool = False) -> None:
        self.clients = clients
        self.go_program = os.path.join(directory, "transact")
        link = pathlib.Path(directory, "src", "example.org", "flotilla")
        link.parent.mkdir(parents=True)
        link.symlink_to(os.path.join(clients, "go"))
        subprocess.run([f"{cluster.ROOT}/.dev/go.sh", "build", "-trimpath", "-o", self.go_program,
                        *(["-tags=mongodb"] if with_mongodb else [])],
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
        options = ["--memory", "2GiB", *workloads.NO_SPLITS]
        if any(table.has_small_cache for table in tables):
            options += [f"--{part}-bytes={SMALL_CACHE_MIB}MiB"
                        for part in ("block-cache", "write-buffer")]
        super().__init__(directory, ",".join(cuts[1:]), options, program=program)
        self.fleet = fleet.Fleet(self.cluster)

    def addresses(self, turn: int) -> str:
        """A program calls the first server. That is another in each turn."""
        listed, first = self.fleet.addresses.split(","), turn % len(self.members)
        return ",".join(listed[first:] + listed[:first])

    def create(self, table: Table) -> None:
        """Its ranges are all that a table needs."""

    def _command(self, *words: str) -> None:
        done = subprocess.run(
            [str(self.program), *words, "--router", self.addresses(0), "--timeout-ms", "60000"],
            env=cluster.environment(), capture_output=True, text=True, timeout=PATIENCE_S,
            check=False)
        if done.returncode != 0:
            raise measure.Failed(f"{words[0]} ended with {done.returncode}:\n{done.stderr[-2000:]}")

    def import_file(self, table: Table, path: str) -> None:
        self._command("import", path)

    def delete_all(self, table: Table) -> None:
        self._command("delete-span", "--prefix", f"{table.name}/")

    def clear(self, table: Table) -> None:
        self._command("write", "--clear-prefix", f"{table.name}/")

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

    def __init__(self, directory: str, tables: Sequence[Table]) -> None:
        super().__init__(directory)
        if any(table.has_small_cache for table in tables):
            self.configuration += f"shared_buffers = {SMALL_CACHE_MIB}MB\n"

    def addresses(self, turn: int) -> str:
        return f"127.0.0.1:{self.ports[0]}"

    def create(self, table: Table) -> None:
        self._sql(f'create table {table.name} (key text collate "C" primary key, value bytea)')

    def import_file(self, table: Table, path: str) -> None:
        self._sql(f"\\copy {table.name} from '{path}' csv header")

    def delete_all(self, table: Table) -> None:
        self._sql("set enable_seqscan = on; set enable_bitmapscan = on; "
                  f"delete from {table.name} where key >= '{table.name}/'")

    clear = delete_all

    def rest(self, table: Table) -> None:
        self._sql(f"vacuum analyze {table.name}")
        self.wait_replayed()

    def spent(self) -> dict[str, float]:
        return {"server_cpu_us": 1e6 * self._accounts()[0]}


@dataclasses.dataclass
class Store:
    name: str
    servers: FlotillaServers | PostgresqlServers | MongodbServers
    programs: Programs
    written: collections.Counter[Table] = dataclasses.field(default_factory=collections.Counter)
    imported: set[Table] = dataclasses.field(default_factory=set)  # and not deleted since

    def _run(self, load: Load, turn: int = 0) -> Figures:
        return self.programs.run(self.servers.role, self.servers.addresses(turn), load)

    def fill(self, table: Table) -> None:
        self.servers.create(table)
        if not table.is_bulk:
            for work in "fill", *["overwrite"] * (table.versions - 1):
                self._run(Load(table, work, FILL_CALLERS))
            self.servers.rest(table)

    def _bulk_turn(self, table: Table, work: str) -> Figures:
        """Imports the table or deletes its rows, and checks what it holds then."""
        imports = work == "import"
        if (table in self.imported) == imports:
            self._bulk_turn(table, "clear" if imports else "import")
        path, expected = os.path.join(self.servers.directory, "rows.csv"), Contents()
        if imports:
            expected = write_shuffled(path, table.name, table.rows, table.value_bytes)
            os.sync()
        before, began = self.servers.spent(), time.monotonic()
        if imports:
            self.servers.import_file(table, path)
        elif work == "clear":
            self.servers.clear(table)
        else:
            self.servers.delete_all(table)
        figures = self._with_costs(before, {"per_s": table.rows / (time.monotonic() - began),
                                            "done": table.rows, "conflicts": 0, "written": 0})
        self.imported ^= {table}
        summed = self._run(Load(table, "sum", 1))
        if (found := Contents(summed["rows"], summed["checksum"])) != expected:
            raise measure.Failed(f"the table {table.name} of {self.name} has {found} in place of "
                                 f"{expected}")
        self.servers.rest(table)
        return figures

    def _with_costs(self, before: dict[str, float], figures: Figures) -> Figures:
        after = self.servers.spent()
        return {**figures, **{name: (after[name] - before[name]) / figures["done"]
                              for name in after}}

    def turn(self, load: Load, number: int) -> Figures:
        """Costs and counts are for each operation, and include the warm-up. It leaves no work that
        would slow the next store's turn."""
        if load.table.is_bulk:
            return self._bulk_turn(load.table.of_round(number), load.work)
        before = self.servers.spent()
        figures = self._with_costs(before, self._run(load, number))
        self.written[load.table] += figures["written"]
        self.servers.rest(load.table)
        return figures

    def check(self) -> None:
        for table, written in self.written.items():
            if (found := self._run(Load(table, "sum", 1))["sum"]) != written:
                raise measure.Failed(f"{self.name} acknowledged {written:,} writes of rows, but "
                                     f"the rows of the table {table.name} count {found:,}")
