#!/usr/bin/python3
"""What do journals, wide amounts and fingerprints cost?

Three nodes have 64 ranges and syncs that take 1 ms longer, and 64 clients know all of them.
`transfers` compares journaled and wide transfers with plain ones, `payments` has one hot account
beside PostgreSQL, and `statements` reads a long journal beside a short one. Every load that leaves
rows or entries is verified. Takes about eight minutes."""

import argparse
import bisect
import contextlib
import itertools
import os
import pathlib
import random
import shlex
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:1] = [str(ROOT / "bench/harness"), str(ROOT / "bench/compare")]  # not queue.py's folder

import cluster  # noqa: E402
import experiment  # noqa: E402
import fleet  # noqa: E402
import floors  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402
import postgresql  # noqa: E402
import systems  # noqa: E402
import workloads  # noqa: E402
from experiment import say  # noqa: E402
from floors import Figure, Rounds, at_least, at_most  # noqa: E402

RANGES = 64
CLIENTS = 64
POSTGRESQL_CLIENTS = (2, 8)
BANK = ("--issuers", fleet.ISSUERS, "--limit", 10**15)
OPENING_NOTE = b"0000000000000000-0"  # to the verifier, a reservation of another run
SHORT_JOURNAL = 1000
ADDS_PER_WRITE = 1000
READS = 300


@contextlib.contextmanager
def three_nodes() -> Iterator[Any]:
    with tempfile.TemporaryDirectory(prefix="flotilla-journals-") as directory:
        cuts = fleet.split_keys("hot-issuer", RANGES)
        system = systems.FlotillaWithSlowSyncs(f"{directory}/data", cuts, spreads=True)
        with contextlib.closing(system):
            yield system.start()


def connect(system: Any) -> tuple[Any, Any]:
    kv, services = cluster.generated_client(system.directory)
    return kv, services.KeyValueStub(cluster.grpc_channel(system.options()[1].split(",")[0]))


def open_accounts(system: Any, journal: bool) -> None:
    """As a ledger does before its first payment. Each write stays in its range."""
    kv, store = connect(system)
    add = kv.Add(journal=True, note=OPENING_NOTE) if journal else kv.Add()
    cuts = fleet.split_keys("hot-issuer", RANGES).split(",")
    prefixes = fleet.split_keys("hot-issuer", fleet.ISSUERS).split(",")
    for _, some in itertools.groupby(prefixes, lambda prefix: bisect.bisect(cuts, prefix)):
        store.Write(kv.WriteRequest(request_id=os.urandom(16), operations=[
            kv.Operation(key=f"{prefix}bench/exposure".encode(), add=add) for prefix in some]),
            timeout=60)


def our_rate(options: argparse.Namespace, *words: object) -> float:
    """On a new cluster."""
    settings = workloads.Settings(seconds=options.seconds, ranges=RANGES)
    with three_nodes() as system:
        if not options.cold:
            open_accounts(system, "--journal" in words)
        load = workloads.Load("bank", "bank", [*BANK, *words], CLIENTS)
        return float(load.run(system, settings)["per_s"])


def postgresql_rate(options: argparse.Namespace) -> float:
    settings = workloads.Settings(seconds=options.seconds // 2, warm_up_s=1)
    with tempfile.TemporaryDirectory(prefix="flotilla-journals-") as directory:
        os.chmod(directory, 0o755)  # the server does not run as root
        with contextlib.closing(postgresql.PostgresqlWithSlowSyncs(f"{directory}/data")) as system:
            system.start()
            loads = [workloads.Load("pay", "pay", [*BANK], count) for count in POSTGRESQL_CLIENTS]
            return max(float(system.run_load(load, settings)["per_s"]) for load in loads)


def in_turns(options: argparse.Namespace, **loads: Callable[[], float]) -> Rounds:
    rounds: Rounds = {name: [] for name in loads}
    for _ in range(options.rounds):
        for name, load in loads.items():
            rounds[name].append(load())
            say(f"{name}: {rounds[name][-1]:,.2f}")
    return rounds


def ratio(rounds: Rounds, name: str, base: str, what: str, bounds: floors.Bounds,
          unit: str = "/s") -> Figure:
    return floors.ratio(name, what, rounds[name], rounds[base], bounds, unit)


def transfers(options: argparse.Namespace) -> list[Figure]:
    rounds = in_turns(options, rows=lambda: our_rate(options),
                      journal=lambda: our_rate(options, "--journal"),
                      wide=lambda: our_rate(options, "--journal", "--wide"),
                      bare=lambda: our_rate(options, "--bare", "--no-verify"))
    return [ratio(rounds, "journal", "rows", "Journaled transfers among 100,000 accounts, against "
                  "two inserted rows", at_least(1.1, goal=1.5)),
            ratio(rounds, "wide", "journal", "The same with 128 bits, against 64",
                  at_least(0.9, goal=1)),
            ratio(rounds, "bare", "rows", "The limit for any statement: transfers that record "
                  "nothing, against two inserted rows", floors.Bounds())]


def payments(options: argparse.Namespace) -> list[Figure]:
    def pay(payee: str, *words: str) -> Callable[[], float]:
        return lambda: our_rate(options, "--journal", "--payee", payee, *words)
    rounds = in_turns(options, first=pay("first"), last=pay("last"),
                      keyed=pay("last", "--idempotency-keys", "--fingerprints"),
                      postgresql=lambda: postgresql_rate(options))
    return [*(ratio(rounds, payee, "postgresql", f"Journaled payments to the {payee} account by "
                    "name, against PostgreSQL", at_least(10, goal=40))
              for payee in ("first", "last")),
            ratio(rounds, "keyed", "last", "The same with an idempotency key and a fingerprint, "
                  "against a request id", at_least(0.6, goal=0.9))]


def fill_journal(kv: Any, store: Any, key: bytes, entries: int) -> list[int]:
    """Returns the versions of its writes."""
    add = kv.Operation(key=key, add=kv.Add(delta=1, journal=True, note=b"payment 0123456789"))
    per_write = min(ADDS_PER_WRITE, entries // 100)
    write, versions = kv.WriteRequest(operations=[add] * per_write), []
    for _ in range(entries // per_write):
        write.request_id = os.urandom(16)
        versions.append(store.Write(write, timeout=60).version)
    if store.Balance(kv.BalanceRequest(key=key), timeout=60).sum != str(entries):
        raise fleet.Failed(f"the journal of {key!r} does not have {entries} entries")
    return versions


def median_ms(call: Callable[[int], object], versions: list[int]) -> float:
    times = []
    for version in random.choices(versions[len(versions) // 10:], k=READS):
        began = time.perf_counter()
        call(version)
        times.append(1000 * (time.perf_counter() - began))
    return statistics.median(times)


def statements(options: argparse.Namespace) -> list[Figure]:
    with three_nodes() as system:
        kv, store = connect(system)
        versions = {key: fill_journal(kv, store, key, entries)
                    for key, entries in ((b"long", options.entries), (b"short", SHORT_JOURNAL))}
        measure.wait_quiet(system)

        def page(key: bytes) -> Callable[[], float]:
            return lambda: median_ms(lambda version: store.Statement(kv.StatementRequest(
                key=key, until=version, newest_first=True), timeout=10), versions[key])

        def balance(key: bytes) -> Callable[[], float]:
            return lambda: median_ms(lambda version: store.Balance(kv.BalanceRequest(
                key=key, at=version), timeout=10), versions[key])
        rounds = in_turns(options, page=page(b"long"), short_page=page(b"short"),
                          balance=balance(b"long"), short_balance=balance(b"short"))
    return [ratio(rounds, name, f"short_{name}", f"Time of {what} at {options.entries:,} entries, "
                  f"against {SHORT_JOURNAL:,}", at_most(2, goal=1.2), " ms")
            for name, what in (("page", "a statement's page"), ("balance", "a past balance"))]


GROUPS = {"transfers": transfers, "payments": payments, "statements": statements}


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench journals", description=__doc__)
    add = parser.add_argument
    add("--groups", type=experiment.names_among(GROUPS), default=list(GROUPS), metavar="LIST",
        help=f"comma-separated, of {', '.join(GROUPS)}; default all")
    add("--rounds", type=experiment.positive, default=3, help="default 3")
    add("--seconds", type=int, default=10, help="of each load; default 10")
    add("--entries", type=int, default=5_000_000, help="of the long journal; default 5,000,000")
    add("--cold", action="store_true", help="do not open the accounts before the load")
    add("--publish", action="store_true", help="write the table into docs/performance.md")
    options = parser.parse_args(words)
    if options.seconds < 2 or options.entries < 100_000 or options.entries % ADDS_PER_WRITE:
        parser.error("give at least two seconds, and at least 100,000 entries in whole thousands")
    if options.publish and len(options.groups) < len(GROUPS):
        parser.error("--publish needs all groups")
    if options.publish:
        manual.check_options(parser, options.rounds)
    return options


def main() -> int:
    options = parse_options(sys.argv[1:])
    figures, failed = [], []
    for name in options.groups:
        try:
            figures += GROUPS[name](options)
        except (fleet.Failed, measure.Failed) as error:
            say(f"journals: cannot measure the group {name}: {error}")
            failed.append(name)
    code = floors.report(figures, failed)
    if options.publish and not failed:
        words = [word for word in sys.argv[1:] if word != "--publish"]
        manual.publish("journals", shlex.join(["./dev", "bench", "journals", *words]),
                       floors.markdown_table(["Figure", "Ratio"],
                                             (figure.cells()[:2] for figure in figures)))
    return code


if __name__ == "__main__":
    experiment.run(main)
