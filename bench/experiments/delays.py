#!/usr/bin/python3
"""What does each batching delay gain?

Each turn starts a new cluster, with some of the delays of base/control/delays.h turned off. By
default a load is run without each delay that was made for it, and without all of those together.
The table has the medians, and how much worse they are than with every delay on. The loads under
quotas need cgroups, and so usually root. Takes about ten minutes."""

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
# In place of this folder, whose queue.py would hide Python's module of that name.
sys.path[0] = str(ROOT / "bench/harness")

import control_groups  # noqa: E402
import experiment  # noqa: E402
import fleet  # noqa: E402
import floors  # noqa: E402
import slow_syncs  # noqa: E402
from experiment import names_among, positive, say  # noqa: E402

QUOTA = 0.12
QUOTA_TURN_FACTOR = 4  # such nodes need longer to fill their queues
WARM_UP_WRITES = 300
COUNTERS = {"commands": "range_commands_proposed_total", "entries": "range_entries_proposed_total",
            "syncs": "storage_syncs_total"}
TITLES = {"per_s": "Writes/s", "p50_ms": "p50, ms", "p99_ms": "p99, ms", "cpu_us": "CPU, µs",
          "commands": "Commands", "entries": "Entries", "syncs": "Syncs"}
Turn = dict[str, float]  # by the keys of TITLES; CPU time and counts are per write


@dataclasses.dataclass(frozen=True)
class Load:
    words: tuple[object, ...]  # of `flotilla bench`
    cuts: Callable[[], str]
    delays: str  # that were made for it
    nodes: int = 3
    quota: float = 0
    slow_disk: bool = False


def ranges(count: int, space: str = "hot-issuer") -> Callable[[], str]:
    return lambda: fleet.split_keys(space, count)


def callers(count: int, clients: int = 1) -> tuple[object, ...]:
    """Each client sends all its writes to one node, and the clients are spread over the nodes."""
    return ("--clients", clients, "--in-flight", count // clients, "--leaders", "off",
            "--timeout-ms", 20_000, "--no-verify")


def pair() -> str:
    return "issuer/MUNI-77/"


def issuer() -> str:
    """Between its exposure and its reservations."""
    return "issuer/MUNI-77/bench/reservation/"


BANK, HOT_PAIR, HOT_ISSUER = (fleet.KINDS[name].words
                              for name in ("transfer", "hot-pair", "hot-issuer"))
TWO_ISSUERS = ("counterparties", "--issuers", fleet.ISSUERS, *fleet.NO_LIMIT)
PAYMENTS = ("payments", "--accounts", fleet.ACCOUNTS, "--no-open", "--form")
LOADS = {
    "lone": Load((*BANK, *callers(1)), ranges(8), "clean-up"),
    "few": Load((*BANK, *callers(16)), ranges(8), "callers release previous-batch"),
    "many": Load((*BANK, *callers(192, 3)), ranges(24),
                 "callers release previous-batch previous-entry"),
    "mixed": Load((*TWO_ISSUERS, *callers(32)), ranges(3), "callers escrow-join"),
    "hot-pair": Load((*HOT_PAIR, *callers(16)), pair, "callers release previous-entry"),
    "hot-sums": Load((*HOT_PAIR, "--no-escrow", *callers(16)), pair, "callers hot-key-finish"),
    "hot-issuer": Load((*HOT_ISSUER, *callers(63, 3)), issuer, "hot-key-finish"),
    "hot-crowd": Load((*HOT_ISSUER, *callers(300, 3)), issuer, "hot-key-finish"),
    "one-router": Load((*HOT_ISSUER, *callers(16)), issuer, "hot-key-finish"),
    "hot-payee": Load((*TWO_ISSUERS, "--payee", "last", "--no-escrow", *callers(63, 3)), ranges(4),
                      "hot-key-join"),
    "ledger": Load((*PAYMENTS, "ledger-purchase", *callers(64)), ranges(6, "ledger"),
                   "callers escrow-join release"),
    "locked": Load(("increment", "--clients", 8), lambda: "increment/1",
                   "hand-over record-clean-up"),
    "puts": Load((*fleet.KINDS["put"].words, *callers(255, 3)), ranges(3, "put"), "previous-entry"),
    "reservations": Load(("hot-issuer", "--limit", 10**15, *callers(64, 64)), ranges(8),
                         "previous-entry"),
    "slow-disk": Load((*BANK, *callers(32)), ranges(16), "release", slow_disk=True),
    "slow-issuer": Load((*HOT_ISSUER, *callers(16)), issuer, "hot-key-finish", slow_disk=True),
    "slow-crowd": Load((*HOT_ISSUER, *callers(300, 3)), issuer, "hot-key-finish",
                       slow_disk=True),
    "wide": Load((*BANK, *callers(768, 3)), ranges(192), "node-queue release", 3,
                 QUOTA),
    "6-nodes": Load((*PAYMENTS, "transfer", *callers(6 * 24, 6)), ranges(12, "ledger"),
                    "proxy-batch proxy-callers node-queue", 6, QUOTA),
    "12-nodes": Load((*BANK, *callers(12 * 64, 12)), ranges(192), "pacing node-queue", 12, QUOTA),
}


def generate(servers: fleet.Fleet, load: Load, *options: object) -> dict[str, float]:
    seed = ("--seed", random.getrandbits(32)) if "--no-verify" in load.words else ()
    out, _ = fleet.flotilla("bench", *load.words, "--router", servers.addresses, *seed, *options)
    return dict(json.loads(out.splitlines()[-1]))


@contextlib.contextmanager
def started(load: Load, off: str) -> Iterator[fleet.Fleet]:
    variables = {"BENCH_DELAYS_OFF": off.replace("+", ",")}
    with tempfile.TemporaryDirectory() as directory:
        if load.slow_disk:
            variables["LD_PRELOAD"] = slow_syncs.wrapper(directory)[1].partition("=")[2]
        with (mock.patch.dict(os.environ, variables),
              fleet.started(load.nodes, load.cuts(), quota=load.quota,
                            with_ledger="payments" in load.words) as servers):
            yield servers


def run_turn(load: Load, off: str, seconds: int) -> Turn:
    with started(load, off) as servers:
        if "--no-verify" in load.words:
            generate(servers, load, "--count", WARM_UP_WRITES)
        counted, used_s = servers.counters(), servers.nodes_cpu_s()
        result = generate(servers, load, "--duration-s",
                          seconds * (QUOTA_TURN_FACTOR if load.quota else 1))
        used_s = servers.nodes_cpu_s() - used_s
        counted = servers.counters() - counted
    if not (writes := result.get("acked") or result.get("committed")):
        raise fleet.Failed("no write was acknowledged")
    return {"per_s": next(value for name, value in result.items() if name.endswith("_per_s")),
            **{name: result[name] for name in ("p50_ms", "p99_ms") if name in result},
            "cpu_us": used_s * 1e6 / writes,
            **{name: counted[counter] / writes for name, counter in COUNTERS.items()}}


def measure(name: str, options: argparse.Namespace) -> dict[str, Turn]:
    """The medians by what is off. Each round has another order, so that drift favours none."""
    load = LOADS[name]
    own = [*load.delays.split(), load.delays.replace(" ", "+")]
    turns: dict[str, list[Turn]] = {off: [] for off in ("", *(options.off or own))}
    for _ in range(options.rounds):
        for off in random.sample(list(turns), len(turns)):
            turns[off].append(turn := run_turn(load, off, options.seconds))
            say(f"{name} without {off or 'none'}: "
                + ", ".join(f"{figure} {floors.shown(value)}" for figure, value in turn.items()))
    return {off: {figure: statistics.median(turn[figure] for turn in its) for figure in its[0]}
            for off, its in turns.items()}


def cells(turn: Turn, base: Turn) -> Sequence[str]:
    def cell(figure: str) -> str:
        if turn is base:
            return floors.shown(turn[figure])
        return f"{turn[figure] / base[figure] - 1:+.0%}"
    return [cell(figure) if base.get(figure) else "–" for figure in TITLES]


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev bench delays", description=__doc__)
    parser.add_argument("--loads", type=names_among(LOADS), default=list(LOADS),
                        help=f"comma-separated, among {', '.join(LOADS)} (default: all)")
    parser.add_argument("--off", nargs="+", metavar="DELAY[+DELAY...]",
                        help="what to turn off, in one turn each (default: the load's own delays)")
    parser.add_argument("--rounds", type=positive, default=3, help="(default: 3)")
    parser.add_argument("--seconds", type=positive, default=1,
                        help=f"of a turn; {QUOTA_TURN_FACTOR} times that under quotas (default: 1)")
    options = parser.parse_args()
    medians, failed = {}, []
    print(floors.markdown_table(["Load", "Off", *TITLES.values()], []), flush=True)
    for name in options.loads:
        try:
            medians[name] = measure(name, options)
        except (control_groups.Refused, fleet.Failed) as error:
            say(f"delays: cannot measure {name}: {error}\ndelays: --loads can leave it out")
            failed.append(name)
            continue
        for off, turn in medians[name].items():
            print(floors.markdown_row([name, off or "none", *cells(turn, medians[name][""])]),
                  flush=True)
    print(json.dumps({**medians, "unmeasured": failed}))
    return 2 if failed else 0


if __name__ == "__main__":
    experiment.run(main)
