"""`./dev bench compare --rows payments`: what the writes that the manual teaches may cost.

Unlike the rows of rows.py, these keep their clusters from round to round and from row to row,
because a history takes minutes to write. README.md has the method."""
import dataclasses
import functools
import math
import os
import statistics
import time
from collections.abc import Collection, Iterator, Mapping, Sequence

import costs
import fleet
import floors
import measure
import postgresql
import slow_syncs
import workloads
from experiment import say
from floors import Bounds, at_least, at_most
from payment_clusters import COUNTERS, Figures, Ledger, Setup, Work

TABLE = "payments"
POSTGRESQL_CLIENTS = (32, 64, 128, 256)
TRIAL_S = 2  # of each of those
ROOM_PER_HISTORY = 4  # of a cluster's disk: three replicas, their logs and compactions
UNITS = {"per_s": "/s", "server_cpu_us": " µs", "p50_ms": " ms", "read_ms": " ms"}
SHOWN = ("per_s", "p50_ms", "p99_ms", "read_ms", "server_cpu_us", *COUNTERS, "ranges")


@dataclasses.dataclass(frozen=True)
class Side:
    """A system under a load."""

    system: str = "flotilla"
    form: str = "payment"
    identity: str = "scoped-key"  # empty: the form has its own
    in_flight: int = 64  # 0: the best of `tried`
    tried: tuple[int, ...] = POSTGRESQL_CLIENTS
    one_server: bool = False  # as the libraries send a program's holds and calls of a ledger

    def __str__(self) -> str:
        identity = f" by {self.identity}" if self.identity else ""
        return f"{self.system}, {self.form}{identity}, {self.in_flight or 'best'}"


@dataclasses.dataclass(frozen=True)
class Floor:
    name: str
    text: str
    what: str  # the figure
    bounds: Bounds
    ours: Side
    theirs: Side | None = None  # if given, the bounds are for the ratio to it

    @property
    def sides(self) -> list[Side]:
        return [self.ours, self.theirs] if self.theirs else [self.ours]


DEEP = Side(in_flight=4096)
# The loads of a batch take turns. A cluster lasts until the last batch that has its ranges.
BATCHES = [
    (Setup(64), [
        Floor("payment-cpu-4096", "CPU time of a payment in 64 ranges, 4,096 in flight, against "
              "the last release", "server_cpu_us", Bounds(), DEEP,
              Side("previous", in_flight=4096)),
        Floor("payment-guard", "CPU time with a guard on a flag, against none, 4,096 in flight",
              "server_cpu_us", at_most(1.25, 1.1), Side(form="guarded", in_flight=4096), DEEP)]),
    (Setup(64), [
        Floor("payment-cpu-64", "CPU time of a payment in 64 ranges, against the last release",
              "server_cpu_us", Bounds(), Side(), Side("previous")),
        Floor("payment-hold", "CPU time of a hold and its confirmation, in payments",
              "server_cpu_us", at_most(2.5, 2), Side(form="hold", identity="key", one_server=True),
              Side())]),
    (Setup(64), [
        Floor("payment-hot-key", "The README's program on a hot key, against a request id",
              "per_s", at_least(0.9, 1), Side(form="reservation"),
              Side(form="reservation", identity="request-id"))]),
    (Setup(64, slow=True), [
        Floor("payment-lone", "A lone payment's median time, against PostgreSQL, slower syncs",
              "p50_ms", at_most(1.1, 0.8), Side(in_flight=1),
              Side("postgresql", identity="key", in_flight=1))]),
    (Setup(1024), [
        Floor("payment-timestamps", "Timestamps per payment in 1,024 ranges, 4,096 in flight",
              "timestamps", at_most(40, 8), DEEP)]),
    (Setup(), [
        Floor("payment-history", "Payments among the history, against the last release",
              "per_s", Bounds(more_is_better=True), Side(), Side("previous"))]),
    (Setup(slow=True), [
        Floor("payment-postgresql", "Payments among the history, against PostgreSQL, slower syncs",
              "per_s", at_least(2.5, 4), Side(), Side("postgresql", identity="key", in_flight=0))]),
]
FLOORS = {floor.name: floor for _, batch in BATCHES for floor in batch}

Batch = tuple[Setup, list[Floor]]
Rounds = Mapping[Side, Sequence[Figures]]


def batches_of(names: Collection[str], batches: Sequence[Batch] = BATCHES) -> list[Batch]:
    """Of floors, or of the whole TABLE."""
    chosen = [(setup, [floor for floor in batch if TABLE in names or floor.name in names])
              for setup, batch in batches]
    return [(setup, batch) for setup, batch in chosen if batch]


def sides_of(batch: Sequence[Floor]) -> list[Side]:
    return list(dict.fromkeys(side for floor in batch for side in floor.sides))


def judged(floor: Floor, rounds: Rounds) -> floors.Figure:
    """Without a value if one of its sides was not measured."""
    if not all(side in rounds for side in floor.sides):
        return floors.Figure(floor.name, floor.text, None, floor.bounds)
    values = [[figures[floor.what] for figures in rounds[side]] for side in floor.sides]
    if floor.theirs:
        return floors.ratio(floor.name, floor.text, values[0], values[1], floor.bounds,
                            UNITS[floor.what])
    return floors.Figure(floor.name, floor.text, statistics.median(values[0]), floor.bounds)


def describe(figures: Figures) -> str:
    text = str(workloads.describe({name: value for name, value in figures.items()
                                   if name not in (*COUNTERS, "ranges", "stolen_share")}))
    if COUNTERS.keys() <= figures.keys():
        text += "".join(f", {figures[name]:.2f} {name}" for name in COUNTERS)
        text += f", {figures['ranges']} ranges"
    return f"{text}; {figures['stolen_share']:.0%} stolen"


@dataclasses.dataclass
class Run:
    settings: workloads.Settings
    history_bytes: float
    data: str  # the directory of the clusters
    programs: Mapping[str, str]  # of each system but PostgreSQL
    with_postgresql: bool
    attempts: int
    began: float = dataclasses.field(default_factory=time.monotonic)
    ledgers: dict[tuple[str, int], Ledger] = dataclasses.field(default_factory=dict)  # by ranges
    peer: postgresql.Postgresql | None = None
    medians: dict[str, dict[str, float]] = dataclasses.field(default_factory=dict)
    failed: list[str] = dataclasses.field(default_factory=list)

    def report(self, batches: Sequence[Batch], json_path: str | None) -> int:
        """Leaves no process. Returns the exit code."""
        try:
            return floors.report(self._figures(batches), self.failed,
                                 {"medians": self.medians}, json_path)
        finally:
            self._close_all_but([])

    def _figures(self, batches: Sequence[Batch]) -> Iterator[floors.Figure]:
        for index, (setup, batch) in enumerate(batches):
            self._close_all_but(batches[index:])
            sides = sides_of([floor for floor in batch if self.with_postgresql
                              or all(side.system != "postgresql" for side in floor.sides)])
            try:
                rounds = self._rounds(setup, sides)
                for key in self._unneeded(batches[index + 1:]):
                    self.ledgers[key].check()
            except (measure.Failed, fleet.Failed, AssertionError) as error:
                for ledger in self.ledgers.values():
                    say(ledger.tails())
                say(f"failed: {error}")
                self.failed += [floor.name for floor in batch]
                self._close_all_but([])
                continue
            yield from (judged(floor, rounds) for floor in batch)

    def _unneeded(self, batches: Sequence[Batch]) -> set[tuple[str, int]]:
        return set(self.ledgers) - {(side.system, setup.ranges) for setup, batch in batches
                                    for side in sides_of(batch)}

    def _close_all_but(self, batches: Sequence[Batch]) -> None:
        for key in self._unneeded(batches):
            self.ledgers.pop(key).close()
        if self.peer:  # a new one takes a second
            self.peer.close()
            self.peer = None

    def _say(self, text: str) -> None:
        say(f"[{time.monotonic() - self.began:5.0f} s] {text}")

    def _rounds(self, setup: Setup, sides: Sequence[Side]) -> Rounds:
        place = f"{setup.ranges} ranges" if setup.ranges else "history"
        place += ", slower syncs" if setup.slow else ""
        loads = {side: self._warm_up(setup, side) for side in sides}
        rounds: dict[Side, list[Figures]] = {side: [] for side in sides}
        for number in range(1, self.settings.rounds + 1):
            for side, load in loads.items():
                figures = measure.least_disturbed(functools.partial(
                    self._turn, setup, side, load, self.settings.seconds), self.attempts)
                self._say(f"{place}, round {number}: {side}: {describe(figures)}")
                rounds[side].append(figures)
        for side, made in rounds.items():
            self.medians[f"{place}: {side}"] = {
                name: round(statistics.median(figures[name] for figures in made), 2)
                for name in SHOWN if name in made[0]}
        return rounds

    def _load(self, setup: Setup, side: Side) -> Work:
        """A verification would read the whole history, and push the accounts out of the caches."""
        clients = side.in_flight if side.system == "postgresql" else min(side.in_flight, 64)
        options = [*workloads.payment_options(side.form, self.settings.keys,
                                              side.identity or "scoped-key"),
                   "--no-open", *([] if setup.ranges else ["--no-verify"])]
        return workloads.Load(str(side), "payments", options, clients, side.in_flight // clients,
                              everywhere=True)

    def _warm_up(self, setup: Setup, side: Side) -> Work:
        """Returns the load to be measured."""
        if side.in_flight == 0:
            loads = {clients: self._load(setup, dataclasses.replace(side, in_flight=clients))
                     for clients in side.tried}
            rates = {clients: int(self._turn(setup, side, load, TRIAL_S)["per_s"])
                     for clients, load in loads.items()}
            self._say(f"PostgreSQL's rates by its number of clients: {rates}")
            return loads[max(rates, key=rates.__getitem__)]
        load = self._load(setup, side)
        if side.system != "postgresql":  # which begins each turn with new tables
            self._turn(setup, side, load,
                       self.settings.warm_up_s if setup.ranges else self.settings.seconds)
        return load

    def _turn(self, setup: Setup, side: Side, load: Work, seconds: int) -> Figures:
        ledger = None if side.system == "postgresql" else self._ledger(setup, side.system)
        peer = None if ledger else self._postgresql()
        for other in self.ledgers.values():
            measure.wait_quiet(other, busy_share=0.2 + other.ranges / 2000)
        os.sync()
        settings = dataclasses.replace(self.settings, seconds=seconds, warm_up_s=0)
        if side.one_server:
            settings.connections = 1
        began, stolen_s = time.monotonic(), measure.stolen_s()
        figures: Figures = ledger.measure(load, settings) if ledger else load.run(peer, settings)
        if setup.slow and figures.get("p50_ms", math.inf) < slow_syncs.DELAY_MS:
            raise measure.Failed(f"{side} answered faster than a slow sync")
        stolen_share = (measure.stolen_s() - stolen_s) / (time.monotonic() - began)
        return {**figures, "stolen_share": stolen_share}

    def _kind(self, system: str) -> type[Ledger]:
        return Ledger

    def _ledger(self, setup: Setup, system: str) -> Ledger:
        key = (system, setup.ranges)
        if key not in self.ledgers:
            history_bytes = 0 if setup.ranges else self.history_bytes
            costs.need_room(ROOM_PER_HISTORY * history_bytes, self.data)
            self._say(f"starting {system} with " + (
                f"{setup.ranges} ranges" if setup.ranges
                else f"{history_bytes / costs.GB:g} GB of history"))
            self.ledgers[key] = self._kind(system)(
                os.path.join(self.data, f"{system}-{setup.ranges}"), self.programs[system],
                setup.ranges, self.settings.keys)
            self.ledgers[key].open_accounts(history_bytes)
            spent_s = costs.processor_s(self.ledgers[key].cluster.processes())
            self._say(f"its accounts are open, after {spent_s:.0f} s of CPU in the servers")
        self.ledgers[key].prepare(setup.slow)
        return self.ledgers[key]

    def _postgresql(self) -> postgresql.Postgresql:
        if not self.peer:
            self.peer = postgresql.PostgresqlWithSlowSyncs(os.path.join(self.data, "postgresql"))
            self.peer.start()
        return self.peer
