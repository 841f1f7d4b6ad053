"""The rows of `./dev bench transact`, and how any rows are measured, judged and shown. README.md
has the method."""
import argparse
import contextlib
import dataclasses
import functools
import os
import statistics
import time
from collections.abc import Iterable, Iterator, Sequence

import cluster
import floors
import manual
import measure
import postgresql
import slow_syncs
import transact_mongodb
import workloads
from experiment import say
from floors import Bounds, Figure, at_least, at_most
from transact_stores import COUNTERS, Figures, FlotillaServers, PostgresqlServers, Programs, Store
from transact_tables import Load, Table

LARGE = Table("large", 48_000, 1000, is_clustered=True)
SMALL, SHOPS = Table("small", 48_000, 100), Table("shop", 60)
PEERS = {"postgresql": "PostgreSQL", "mongodb": "MongoDB"}
CALLERS, MANY_CALLERS, RIVALS = 32, 64, 16
COSTS = {"conflicts_each": "Conflicts", **{name: name.capitalize() for name in COUNTERS},
         "server_cpu_us": "Servers' µs", "generator_cpu_us": "Client's µs"}


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    text: str
    load: Load
    bounds: Bounds = Bounds()
    judged: str = "per_s"  # or "p50_ms"

    @property
    def suits_mongodb(self) -> bool:
        """Debian's PyMongo has no asyncio, and MongoDB's smallest cache holds a whole table."""
        return not (self.load.in_python or self.load.table.has_small_cache)


ROWS = {row.name: row for row in (
    Row("ycsb-f", "Read a key, and half the time write it (YCSB F)",
        Load(LARGE, "ycsb-f", CALLERS), at_least(0.75, 2)),
    Row("one-key", "Read a key and write it", Load(SMALL, "one-key", MANY_CALLERS),
        at_least(1.1, 2)),
    Row("order", "An order: 13 reads, 11 updates, 11 inserts",
        Load(SHOPS, "order", MANY_CALLERS), at_least(0.8, 2)),
    Row("two-ranges", "Read two keys and write them, in two ranges",
        Load(SMALL, "two-ranges", MANY_CALLERS), at_least(0.95, 2)),
    Row("python", "The same from Python", Load(SMALL, "two-ranges", CALLERS, in_python=True),
        at_least(0.45, 1.5)),
    Row("hot-key", f"{RIVALS} callers read and write the same key", Load(SMALL, "hot-key", RIVALS)),
    Row("one-caller", "One caller's median time to read a key and write it",
        Load(SMALL, "one-key", 1), at_most(1, 0.7), "p50_ms"))}


@dataclasses.dataclass
class Result:
    row: Row
    rounds: dict[str, list[Figures]]  # by the name of the store

    def median(self, store: str, what: str) -> float:
        return float(statistics.median(figures[what] for figures in self.rounds[store]))

    def _against(self, store: str, name: str, text: str, bounds: Bounds) -> Figure:
        ours, theirs = ([figures[self.row.judged] for figures in self.rounds[each]]
                        for each in ("flotilla", store))
        return floors.ratio(name, text, ours, theirs, bounds,
                            "/s" if self.row.judged == "per_s" else " ms")

    def figures(self) -> list[Figure]:
        """The first is against PostgreSQL."""
        row = self.row
        made = [self._against("postgresql", row.name, row.text, row.bounds)]
        if row.name == "hot-key":
            made += [Figure("hot-key-runs", "… runs for each commit",
                            1 + self.median("flotilla", "conflicts_each"), at_most(2)),
                     Figure("hot-key-share", "… commits of the slowest caller, against the fastest",
                            self.median("flotilla", "slowest_share"), at_least(0.5))]
        if "mongodb" in self.rounds:
            made.append(self._against("mongodb", f"{row.name}-mongodb", "… against MongoDB",
                                      Bounds()))
        if "previous" in self.rounds:
            made.append(self._against("previous", f"{row.name}-previous",
                                      "… against the previous build", Bounds()))
        return made

    def _amount(self, store: str) -> str:
        value = self.median(store, self.row.judged)
        return manual.rate(value) if self.row.judged == "per_s" else f"{value:.1f} ms"

    def cells(self, peers: Iterable[str] = ("postgresql",)) -> list[str]:
        made = [self.row.text, self._amount("flotilla")]
        for peer in peers:
            if peer in self.rounds:
                ratio = self._against(peer, "", "", Bounds())
                made += [self._amount(peer), floors.shown(ratio.value)]
            else:
                made += ["–", "–"]
        return made

    def costs(self) -> Iterator[list[str]]:
        for store, rounds in self.rounds.items():
            yield [f"{self.row.name}, {store}",
                   *(floors.shown(self.median(store, name) if name in rounds[0] else None)
                     for name in COSTS)]


def versions(results: Sequence[Result]) -> dict[str, str]:
    """Of the peers that took part."""
    found = {"postgresql": postgresql.version()}
    if any("mongodb" in result.rounds for result in results):
        found["mongodb"] = transact_mongodb.version()
    return found


def markdown(results: Sequence[Result]) -> str:
    peers, header = versions(results), ["Workload", "Flotilla"]
    for peer, version in peers.items():
        header += [f"{PEERS[peer]} {version}", f"Ratio to {PEERS[peer]}"]
    return floors.markdown_table(header, (result.cells(peers) for result in results))


@dataclasses.dataclass
class Run:
    options: argparse.Namespace
    began: float = dataclasses.field(default_factory=time.monotonic)

    def _say(self, store: Store, text: str) -> None:
        say(f"[{time.monotonic() - self.began:5.0f} s] {store.name}: {text}")

    def _attempt(self, store: Store, row: Row, number: int) -> Figures:
        load = dataclasses.replace(row.load, warm_up_s=self.options.seconds / 4,
                                   seconds=self.options.seconds)
        os.sync()
        began, stolen_s = time.monotonic(), measure.stolen_s()
        figures = store.turn(load, number)
        figures["stolen_share"] = (measure.stolen_s() - stolen_s) / (time.monotonic() - began)
        figures["conflicts_each"] = figures["conflicts"] / figures["done"]
        if figures["written"] and figures["p99_ms"] < slow_syncs.DELAY_MS:
            raise measure.Failed(f"{store.name} answered faster than a slow sync")
        summary = (f"{figures['per_s']:,.0f}/s" if load.table.is_bulk
                   else workloads.describe(figures))
        self._say(store, f"{row.name}, round {number + 1}: {summary}; "
                  f"{figures['stolen_share']:.0%} stolen")
        return figures

    def _rounds(self, row: Row, stores: Sequence[Store]) -> Result:
        stores = [store for store in stores if store.name != "mongodb" or row.suits_mongodb]
        result = Result(row, {store.name: [] for store in stores})
        for number in range(self.options.rounds):
            for store in stores[::-1 if number % 2 else 1]:
                result.rounds[store.name].append(measure.least_disturbed(
                    functools.partial(self._attempt, store, row, number), self.options.attempts))
        return result

    def _stores(self, data: str, tables: Sequence[Table], with_mongodb: bool) -> Iterator[Store]:
        path = functools.partial(os.path.join, data)
        programs = Programs(f"{cluster.ROOT}/clients", path("loads"), with_mongodb)
        yield Store("flotilla", FlotillaServers(path("flotilla"), cluster.BIN, tables), programs)
        yield Store("postgresql", PostgresqlServers(path("postgresql"), tables), programs)
        if with_mongodb:
            servers = transact_mongodb.MongodbServers(path("mongodb"), programs.go_program)
            yield Store("mongodb", servers, programs)
        if self.options.previous_clients:
            programs = Programs(self.options.previous_clients, path("previous-loads"))
        if self.options.previous:
            yield Store("previous",
                        FlotillaServers(path("previous"), self.options.previous, tables), programs)

    @contextlib.contextmanager
    def _running(self, store: Store, tables: Sequence[Table]) -> Iterator[Store]:
        """Verifies its data at the end."""
        with contextlib.closing(store.servers):
            try:
                store.servers.start()
                for table in tables:
                    store.fill(table)
                self._say(store, "filled")
                yield store
                store.check()
            except Exception:
                say(store.servers.tails())
                raise
            self._say(store, f"its data is right after {store.written.total():,} writes of rows")

    def _measure_together(self, rows: Sequence[Row], data: str) -> list[Result]:
        tables = list(dict.fromkeys(row.load.table.of_round(number) for row in rows
                                    for number in range(self.options.rounds)))
        with_mongodb = self.options.mongodb and any(row.suits_mongodb for row in rows)
        with contextlib.ExitStack() as stack:
            stores = [stack.enter_context(self._running(store, tables))
                      for store in self._stores(data, tables, with_mongodb)]
            results = [self._rounds(row, stores) for row in rows]
        return results

    def measure(self, rows: Sequence[Row], data: str) -> list[Result]:
        """The rows with a small cache get servers of their own, after the others."""
        results = []
        for is_small in False, True:
            if group := [row for row in rows if row.load.table.has_small_cache == is_small]:
                directory = os.path.join(data, "small" if is_small else "usual")
                results += self._measure_together(group, directory)
        return sorted(results, key=lambda result: rows.index(result.row))


def report(results: Sequence[Result], json_path: str | None) -> int:
    """Returns the exit code."""
    costs = floors.markdown_table(["For each operation", *COSTS.values()],
                                  (cells for result in results for cells in result.costs()))
    print(f"{markdown(results)}\n\n{costs}\n")
    medians = {f"{result.row.name}, {store}": {
        name: round(result.median(store, name), 3)
        for name in ("per_s", "p50_ms", "p99_ms", *COSTS) if name in rounds[0]}
        for result in results for store, rounds in result.rounds.items()}
    return floors.report([figure for result in results for figure in result.figures()],
                         fields={**versions(results), "medians": medians},
                         json_path=json_path)
