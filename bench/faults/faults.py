#!/usr/bin/python3
"""What do clients notice when things half fail?

Offers puts at a third of capacity, and brings one fault at a time, beside etcd: a full disk, a
lossy link, slow disks, a slow or paused follower, large writes on slow links, a rolling restart, a
flood and an import. Works in network and mount namespaces of its own, which need root or user
namespaces. Takes about twelve minutes a round, or seven with --systems flotilla."""

import argparse
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "bench/harness"))

import cluster  # noqa: E402
import experiment  # noqa: E402
import fleet  # noqa: E402
import floors  # noqa: E402
import machines  # noqa: E402
import manual  # noqa: E402
import puts  # noqa: E402
import stores  # noqa: E402
from experiment import say  # noqa: E402
from fault_rounds import FAULTS, Outcome, Trial  # noqa: E402

SYSTEMS: dict[str, type[stores.Store]] = {"flotilla": stores.Flotilla, "etcd": stores.Etcd}
# The harness asserts that servers start and that waits end.
CANNOT_MEASURE = (fleet.Failed, AssertionError, subprocess.TimeoutExpired)


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench faults", description=__doc__)
    add = parser.add_argument
    for option, known in (("--groups", list(FAULTS)), ("--systems", list(SYSTEMS))):
        add(option, type=experiment.names_among(known), default=known, metavar="LIST",
            help=f"comma-separated, of {', '.join(known)}; default all")
    add("--rounds", type=int,
        help=f"the median round counts; default 1, and {manual.ROUNDS_MIN} with --publish")
    add("--seconds", type=int, default=8, help="of each measured period; default 8")
    add("--rate", type=int, help="puts per second; default a third of each system's capacity")
    add("--publish", action="store_true", help="write the table into docs/performance.md")
    add("--json", metavar="FILE", help="write the last line to this file as well")
    add("--work", metavar="DIR", help="for the data; default that of temporary files")
    add = parser.add_argument_group("slow-follower").add_argument
    add("--clients", type=lambda text: [int(word) for word in text.split(",")], default=[1, 16, 64],
        metavar="LIST", help="numbers of clients, each with one put in flight; default 1,16,64")
    add("--delay-ms", type=float, default=20, help="of each sync of the follower; default 20")
    add = parser.add_argument_group("thaw").add_argument
    add("--still-s", type=int, default=5, help="how long the follower stands still; default 5")
    add("--value-bytes", type=int, default=4096, help="default 4096")
    add("--in-flight", type=int, default=64, help="puts; default 64")
    options = parser.parse_args(words)
    if options.rounds is None:
        options.rounds = manual.ROUNDS_MIN if options.publish else 1
    options.is_steady = any(FAULTS[group].is_steady for group in options.groups)
    seconds_min = 2 if options.is_steady else 1
    if options.rounds < 1 or not seconds_min <= options.seconds <= 300:
        parser.error(f"give at least one round, and {seconds_min} to 300 seconds")
    if min(*options.clients, options.delay_ms, options.still_s, options.in_flight) <= 0:
        parser.error("--clients, --delay-ms, --still-s and --in-flight must be above 0")
    if options.rate is not None and options.rate < 100:
        parser.error("give a rate of at least 100")
    if options.publish and (options.rate or len(options.groups) < len(FAULTS)
                            or "flotilla" not in options.systems):
        parser.error("--publish needs all groups of flotilla, without --rate")
    if options.publish:
        manual.check_options(parser, options.rounds)
    return options


def trial_of(system: str, options: argparse.Namespace) -> Trial:
    kind, rate = SYSTEMS[system], options.rate
    if not options.is_steady:
        return Trial(kind, 0, options.seconds, options)
    if rate is None:
        with stores.started(kind) as store:
            rate = round(puts.capacity_per_s(store, options.seconds) / 3)
        if rate == 0:
            raise fleet.Failed(f"{kind.name} takes no puts")
    say(f"{kind.name} gets {rate:,} puts a second")
    return Trial(kind, rate, options.seconds, options)


def median_round(group: str, trial: Trial, rounds: int) -> Outcome:
    """Of two middle rounds, the worse one counts."""
    def badness(outcome: Outcome) -> list[float]:
        return [-f.value if f.bounds.more_is_better else f.value
                for f in outcome.figures if f.value is not None]
    outcomes = []
    for _ in range(rounds):
        outcomes.append(FAULTS[group].measure(trial))
        say(f"{group}, {trial.kind.name}: {outcomes[-1].text}")
    return sorted(outcomes, key=badness)[rounds // 2]


def main() -> int:
    options = parse_options(sys.argv[1:])
    cluster.need_binary()
    if options.work:
        os.makedirs(options.work, exist_ok=True)
        tempfile.tempdir = os.path.abspath(options.work)
    try:
        machines.isolate()
        trials = [trial_of(system, options) for system in options.systems]
    except CANNOT_MEASURE as error:
        say(f"cannot begin: {error}")
        return 2
    figures: list[floors.Figure] = []
    failed: list[str] = []

    def cell(group: str, trial: Trial) -> str:
        if trial.kind is stores.Etcd and not FAULTS[group].applies_to_etcd:
            return "–"
        try:
            outcome = median_round(group, trial, options.rounds)
        except CANNOT_MEASURE as error:
            say(f"cannot measure {group} of {trial.kind.name}: {error}")
            failed.append(f"{group} of {trial.kind.name}")
            return "not measured"
        if trial.kind is stores.Flotilla:
            figures.extend(outcome.figures)
        return outcome.text

    table = floors.markdown_table(
        ["Fault", *(trial.kind.name + (f", {trial.rate:,} puts/s" if trial.rate else "")
                    for trial in trials)],
        [[FAULTS[group].title, *(cell(group, trial) for trial in trials)]
         for group in options.groups])
    print(table, end="\n\n")
    if options.publish and not failed:
        words = [word for word in sys.argv[1:] if word != "--publish"]
        manual.publish("faults", shlex.join(["./dev", "bench", "faults", *words]), table)
    return floors.report(figures, failed, json_path=options.json)


if __name__ == "__main__":
    experiment.run(main)
