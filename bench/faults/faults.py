#!/usr/bin/python3
"""What do clients notice when things half fail? Brings each fault upon a steady load, and prints a
row for it, beside etcd. Exit code 1 when Flotilla misses a floor, 2 when a row cannot be measured.
Called by ./dev bench faults."""

import argparse
import os
import pathlib
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Collection

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("FLOTILLA_BIN", str(ROOT / "build/release/cmd/flotilla"))
sys.path.append(str(ROOT / "bench/harness"))

import cluster  # noqa: E402
import fleet  # noqa: E402
import floors  # noqa: E402
import machines  # noqa: E402
import manual  # noqa: E402
import puts  # noqa: E402
import stores  # noqa: E402
from fault_rounds import FAULTS, Outcome, Trial  # noqa: E402

SYSTEMS: dict[str, type[stores.Store]] = {"flotilla": stores.Flotilla, "etcd": stores.Etcd}
# The harness asserts that servers start and that waits end.
CANNOT_MEASURE = (fleet.Failed, AssertionError, subprocess.TimeoutExpired)


def some_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = text.split(",")
        if unknown := [name for name in names if name not in known]:
            raise argparse.ArgumentTypeError(
                f"there is no '{unknown[0]}'; choose from {', '.join(known)}")
        return [name for name in known if name in names]
    return parse


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench faults", description=__doc__)
    add = parser.add_argument
    for option, known in (("--groups", list(FAULTS)), ("--systems", list(SYSTEMS))):
        add(option, type=some_of(known), default=known, metavar="LIST",
            help=f"comma-separated, of {', '.join(known)}; default all")
    add("--rounds", type=int, default=1, help="the median round counts; default 1")
    add("--seconds", type=int, default=8, help="of each measured period; default 8")
    add("--rate", type=int, help="puts per second; default a third of each system's capacity")
    add("--publish", action="store_true", help="write the table into docs/performance.md")
    options = parser.parse_args(words)
    if options.rounds < 1 or not 2 <= options.seconds <= 300:
        parser.error("give at least one round, and 2 to 300 seconds")
    if options.rate is not None and options.rate < 100:
        parser.error("give a rate of at least 100")
    if options.publish and (options.rate or len(options.groups) < len(FAULTS)
                            or "flotilla" not in options.systems):
        parser.error("--publish needs all groups of flotilla, without --rate")
    return options


def note(text: str) -> None:
    print(f"faults: {text}", file=sys.stderr, flush=True)


def trial_of(system: str, options: argparse.Namespace) -> Trial:
    kind, rate = SYSTEMS[system], options.rate
    if rate is None:
        with stores.started(kind) as store:
            rate = round(puts.capacity_per_s(store, options.seconds) / 3)
        if rate == 0:
            raise fleet.Failed(f"{kind.name} takes no puts")
    note(f"{kind.name} gets {rate:,} puts a second")
    return Trial(kind, rate, options.seconds)


def median_round(group: str, trial: Trial, rounds: int) -> Outcome:
    """Of two middle rounds, the worse one counts."""
    def badness(outcome: Outcome) -> list[float]:
        return [-f.value if f.goal > f.floor else f.value for f in outcome.figures]
    outcomes = []
    for _ in range(rounds):
        outcomes.append(FAULTS[group].measure(trial))
        note(f"{group}, {trial.kind.name}: {outcomes[-1].text}")
    return sorted(outcomes, key=badness)[rounds // 2]


def main() -> int:
    options = parse_options(sys.argv[1:])
    cluster.need_binary()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        machines.isolate()
        trials = [trial_of(system, options) for system in options.systems]
    except CANNOT_MEASURE as error:
        note(f"cannot begin: {error}")
        return 2
    figures: list[floors.Figure] = []
    failed: list[str] = []

    def cell(group: str, trial: Trial) -> str:
        if trial.kind is stores.Etcd and not FAULTS[group].applies_to_etcd:
            return "–"
        try:
            outcome = median_round(group, trial, options.rounds)
        except CANNOT_MEASURE as error:
            note(f"cannot measure {group} of {trial.kind.name}: {error}")
            failed.append(f"{group} of {trial.kind.name}")
            return "not measured"
        if trial.kind is stores.Flotilla:
            figures.extend(outcome.figures)
        return outcome.text

    table = floors.markdown_table(
        ["Fault", *(f"{trial.kind.name}, {trial.rate:,} puts/s" for trial in trials)],
        [[FAULTS[group].title, *(cell(group, trial) for trial in trials)]
         for group in options.groups])
    print(table, floors.floors_table(figures), floors.json_line(figures, failed), sep="\n\n")
    if options.publish and not failed:
        words = [word for word in sys.argv[1:] if word != "--publish"]
        manual.publish("faults", shlex.join(["./dev", "bench", "faults", *words]), table)
    return 2 if failed else 1 if floors.missed(figures) else 0


if __name__ == "__main__":
    sys.exit(main())
