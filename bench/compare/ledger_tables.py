"""`./dev bench ledger --tables`: the ledger's tables in docs/performance.md, and their floors.
README.md has the method."""
import argparse
import contextlib
import dataclasses
import functools
import os
import statistics
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence

import cluster
import costs
import fleet
import floors
import manual
import measure
import postgresql
import slow_syncs
import workloads
from experiment import say
from floors import Bounds, at_least
from ledger_stores import BulkLoadedStore, Calls, FlotillaStore, PostgresqlStore
from payment_clusters import Figures
from payment_floors import POSTGRESQL_CLIENTS, TRIAL_S

NAMES = ("history", "accounts")
CHOSEN, SPREAD = 0, 6  # ranges
DISK_BYTES_EACH = 4000  # of an account or a transfer, in all stores of a table
BOUNDS = {"history-calls-chosen": at_least(2.7, 5), "history-calls-spread": at_least(2.1, 4),
          "history-batches-chosen": at_least(1.2, 3)}

Store = FlotillaStore | PostgresqlStore


@dataclasses.dataclass(frozen=True)
class Form:
    name: str
    text: str
    calls: Calls
    tried: tuple[int, ...]  # PostgreSQL's numbers of clients


FORMS = (Form("calls", "Single transfers", Calls(64), POSTGRESQL_CLIENTS),
         Form("batches", "Batches of 250", Calls(4, 250), (1, 2, 4, 8)))


@dataclasses.dataclass(frozen=True)
class Table:
    name: str
    kind: type[FlotillaStore]
    layouts: tuple[int, ...]
    accounts: int
    history: int = 0


def median(rounds: Sequence[Figures], what: str) -> float:
    return float(statistics.median(figures[what] for figures in rounds))


@dataclasses.dataclass
class Row:
    table: str
    form: Form
    layout: int
    ours: list[Figures]  # of each round
    theirs: list[Figures]

    def ranges(self) -> str:
        counts = sorted(figures["ranges"] for figures in self.ours)
        text = f"{counts[0]} to {counts[-1]}" if counts[0] < counts[-1] else str(counts[0])
        return f"{text} range{'s' * (counts[-1] > 1)}"

    def figure(self) -> floors.Figure:
        name = f"{self.table}-{self.form.name}-{'chosen' if self.layout == CHOSEN else 'spread'}"
        text = f"{self.form.text} in {self.ranges()}{' (default)' * (self.layout == CHOSEN)}"
        return floors.ratio(name, text, [each["per_s"] for each in self.ours],
                            [each["per_s"] for each in self.theirs], BOUNDS.get(name, Bounds()),
                            "/s")

    def rates(self) -> list[str]:
        return [manual.rate(median(rounds, "per_s")) for rounds in (self.ours, self.theirs)]

    def cells(self) -> list[str]:
        figure = self.figure()
        return [figure.what, *self.rates(), floors.shown(figure.value),
                f"{median(self.ours, 'server_cpu_us'):,.0f} µs"]


def markdown(rows: Sequence[Row]) -> str:
    peer = f"PostgreSQL {postgresql.version().partition('.')[0]}"
    return floors.markdown_table(["Workload", "Flotilla", peer, "Ratio", "Flotilla's CPU time"],
                                 (row.cells() for row in rows))


def attempt(store: Store, calls: Calls, seconds: int) -> Figures:
    """Leaves no work that would slow the next store's turn."""
    os.sync()
    began, stolen_s = time.monotonic(), measure.stolen_s()
    figures = store.turn(calls, seconds)
    figures["stolen_share"] = (measure.stolen_s() - stolen_s) / (time.monotonic() - began)
    if figures["p50_ms"] < slow_syncs.DELAY_MS:
        raise measure.Failed(f"{store.name} answered faster than a slow sync")
    store.rest()
    return figures


@dataclasses.dataclass
class Run:
    table: Table
    options: argparse.Namespace
    began: float = dataclasses.field(default_factory=time.monotonic)

    def _say(self, store: Store, text: str) -> None:
        say(f"[{time.monotonic() - self.began:5.0f} s] {os.path.basename(store.directory)}: {text}")

    def _turn(self, store: Store, calls: Calls, seconds: int, purpose: str) -> Figures:
        figures: Figures = measure.least_disturbed(
            functools.partial(attempt, store, calls, seconds), self.options.attempts)
        ranges = f", {figures['ranges']} ranges" if "ranges" in figures else ""
        self._say(store, f"{purpose}, {calls.in_flight} calls of {calls.batch}{ranges}: "
                  f"{workloads.describe(figures)}; {figures['stolen_share']:.0%} stolen")
        return figures

    def _rows(self, form: Form, ours: Mapping[int, Store], peer: Store) -> list[Row]:
        trial_s = min(TRIAL_S, self.options.seconds)
        best = max((Calls(clients, form.calls.batch) for clients in form.tried),
                   key=lambda calls: float(self._turn(peer, calls, trial_s, "trial")["per_s"]))
        for store in ours.values():
            self._turn(store, form.calls, trial_s, "warm-up")
        rounds: dict[Store, list[Figures]] = {store: [] for store in (*ours.values(), peer)}
        for number in range(1, self.options.rounds + 1):
            for store, made in rounds.items():
                made.append(self._turn(store, best if store is peer else form.calls,
                                       self.options.seconds, f"round {number}"))
        return [Row(self.table.name, form, layout, rounds[store], rounds[peer])
                for layout, store in ours.items()]

    @contextlib.contextmanager
    def _running(self, store: Store) -> Iterator[Store]:
        """Verifies its books at the end."""
        with contextlib.closing(store):
            try:
                store.set_up(self.table.history)
                self._say(store, "filled")
                yield store
                store.check()
            except Exception:
                say(store.tails())
                raise
            self._say(store, f"the books are right after {store.transfers:,} transfers")

    def measure(self, data: str) -> list[Row]:
        table, path = self.table, os.path.join(data, self.table.name)
        costs.need_room(DISK_BYTES_EACH * (table.accounts + table.history), data)
        with contextlib.ExitStack() as stack:
            ours = {layout: stack.enter_context(self._running(table.kind(
                f"{path}-flotilla-{layout or 'default'}", cluster.BIN, layout, table.accounts)))
                for layout in table.layouts}
            peer = stack.enter_context(self._running(
                PostgresqlStore(f"{path}-postgresql", table.accounts)))
            for store in (*ours.values(), peer):
                store.touch_accounts()
                store.rest()
                self._say(store, "ready")
            rows = [row for form in FORMS for row in self._rows(form, ours, peer)]
            say(f"{markdown(rows)}\nverifying the books")
        return rows


def publish(table: Table, rows: Sequence[Row], options: argparse.Namespace) -> None:
    history = f" and begins with {table.history:,} transfers" if table.history else ""
    manual.publish(
        f"ledger {table.name}", manual.this_command("ledger"), markdown(rows),
        rounds=f"The ledger has {table.accounts:,} accounts{history}. Each figure is the median of "
        f"{options.rounds} rounds of {options.seconds} seconds.")


def report(options: argparse.Namespace, data: str) -> int:
    """Publishes each table once its books are verified, whatever its ratios. Returns the exit
    code."""
    figures, failed = [], []
    for table in (
            Table("history", FlotillaStore, (CHOSEN, SPREAD), options.accounts, options.history),
            Table("accounts", BulkLoadedStore, (SPREAD,), options.many_accounts)):
        if table.name not in options.tables:
            continue
        try:
            rows = Run(table, options).measure(data)
        except (measure.Failed, fleet.Failed, AssertionError, subprocess.TimeoutExpired) as error:
            say(f"the table {table.name} has failed: {error}")
            failed.append(table.name)
            continue
        figures += [row.figure() for row in rows]
        if options.publish:
            publish(table, rows, options)
    return floors.report(figures, failed, json_path=options.json)
