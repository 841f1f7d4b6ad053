#!/usr/bin/python3
"""What do holds, leases, locks and idempotency keys cost? Prints each figure against its floor and
goal. Exit code 1 when a floor is missed, 2 when a group cannot be measured. Called by ./dev bench
leases."""

import argparse
import os
import pathlib
import shlex
import signal
import statistics
import sys
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("FLOTILLA_BIN", str(ROOT / "build/release/cmd/flotilla"))
sys.path += [str(ROOT / "bench/harness"), str(ROOT / "bench/compare")]

import fleet  # noqa: E402
import floors  # noqa: E402
import hold_rounds  # noqa: E402
import lease_rounds  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402

GROUPS: dict[str, Callable[[argparse.Namespace], list[floors.Figure]]] = {
    "sale": hold_rounds.sale,
    "lapse": hold_rounds.lapse,
    "renew": lease_rounds.renew,
    "expire": lease_rounds.expire,
    "lock": lease_rounds.lock,
    "keys": hold_rounds.keys,
}


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench leases", description=__doc__)
    add = parser.add_argument
    add("--groups", type=lambda text: text.split(","), default=list(GROUPS), metavar="LIST",
        help=f"comma-separated, of {', '.join(GROUPS)}; default all")
    add("--rounds", type=int, default=3, help="default 3")
    add("--seconds", type=int, default=10, help="of each steady load; default 10")
    add("--small", action="store_true", help="use a tenth of the holds, leases and waiters")
    add("--publish", action="store_true", help="write the table into docs/performance.md")
    options = parser.parse_args(words)
    if unknown := [name for name in options.groups if name not in GROUPS]:
        parser.error(f"there is no group '{unknown[0]}'; choose from {', '.join(GROUPS)}")
    if options.rounds < 1 or options.seconds < 2:
        parser.error("give at least one round, and at least two seconds")
    if options.publish and (options.small or len(options.groups) < len(GROUPS)):
        parser.error("--publish needs all groups, at their full size")
    options.scale = 0.1 if options.small else 1
    return options


def medians(rounds: list[list[floors.Figure]]) -> list[floors.Figure]:
    """Each figure is that of its median round, with what it was made of."""
    def middle(figures: tuple[floors.Figure, ...]) -> floors.Figure:
        value = statistics.median_low(figure.value for figure in figures)
        return next(figure for figure in figures if figure.value == value)
    return [middle(figures) for figures in zip(*rounds)]


def main() -> int:
    options = parse_options(sys.argv[1:])
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    figures, failed = [], []
    for name in options.groups:
        print(f"measuring {name}", file=sys.stderr, flush=True)
        try:
            figures += medians([GROUPS[name](options) for _ in range(options.rounds)])
        except (fleet.Failed, measure.Failed) as error:
            print(f"leases: cannot measure the group {name}: {error}", file=sys.stderr)
            failed.append(name)
    print(floors.floors_table(figures))
    print(floors.json_line(figures, failed))
    if options.publish and not failed:
        words = [word for word in sys.argv[1:] if word != "--publish"]
        manual.publish("leases", shlex.join(["./dev", "bench", "leases", *words]),
                       floors.markdown_table(["Figure", "Measured"], (
                           [figure.what, floors.shown(figure.value)] for figure in figures)))
    return 2 if failed else 1 if floors.missed(figures) else 0


if __name__ == "__main__":
    sys.exit(main())
