#!/usr/bin/python3
"""What do holds, leases, locks, ttls and idempotency keys cost?

Measures holds on one hot counter beside PostgreSQL, 100,000 holds that lapse together, renewals and
expiries beside etcd, the hand-over of a lock, idempotency keys against request ids, and a million
keys that expire together. Takes about seven minutes a round."""

import argparse
import pathlib
import shlex
import sys
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "bench/harness"), str(ROOT / "bench/compare")]

import experiment  # noqa: E402
import fleet  # noqa: E402
import floors  # noqa: E402
import hold_rounds  # noqa: E402
import lease_rounds  # noqa: E402
import manual  # noqa: E402
import measure  # noqa: E402
import ttl_rounds  # noqa: E402
from experiment import say  # noqa: E402

GROUPS: dict[str, Callable[[argparse.Namespace], list[floors.Figure]]] = {
    "sale": hold_rounds.sale,
    "lapse": hold_rounds.lapse,
    "renew": lease_rounds.renew,
    "expire": lease_rounds.expire,
    "lock": lease_rounds.lock,
    "etcd-lock": lease_rounds.etcd_lock,
    "keys": hold_rounds.keys,
    "ttl": ttl_rounds.ttl,
    "ttl-beside": ttl_rounds.ttl_beside,
}


def parse_options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev bench leases", description=__doc__)
    add = parser.add_argument
    add("--groups", type=experiment.names_among(GROUPS), default=list(GROUPS), metavar="LIST",
        help=f"comma-separated, of {', '.join(GROUPS)}; default all")
    add("--rounds", type=int, default=3, help="default 3")
    add("--seconds", type=int, default=10, help="of each steady load; default 10")
    add("--small", action="store_true", help="use a tenth of the holds, leases and waiters")
    add("--publish", action="store_true", help="write the table into docs/performance.md")
    options = parser.parse_args(words)
    if options.rounds < 1 or options.seconds < 2:
        parser.error("give at least one round, and at least two seconds")
    if options.publish and (options.small or len(options.groups) < len(GROUPS)):
        parser.error("--publish needs all groups, at their full size")
    if options.publish:
        manual.check_options(parser, options.rounds)
    options.scale = 0.1 if options.small else 1
    return options


def medians(rounds: list[list[floors.Figure]]) -> list[floors.Figure]:
    """Each figure is that of its median round, with what it was made of."""
    return [sorted(figures, key=lambda figure: figure.value or 0)[(len(rounds) - 1) // 2]
            for figures in zip(*rounds)]


def main() -> int:
    options = parse_options(sys.argv[1:])
    figures, failed = [], []
    for name in options.groups:
        say(f"measuring {name}")
        try:
            figures += medians([GROUPS[name](options) for _ in range(options.rounds)])
        except (fleet.Failed, measure.Failed) as error:
            say(f"leases: cannot measure the group {name}: {error}")
            failed.append(name)
    code = floors.report(figures, failed)
    if options.publish and not failed:
        words = [word for word in sys.argv[1:] if word != "--publish"]
        manual.publish("leases", shlex.join(["./dev", "bench", "leases", *words]),
                       floors.markdown_table(["Figure", "Measured"], (
                           [figure.what, floors.shown(figure.value)] for figure in figures)))
    return code


if __name__ == "__main__":
    experiment.run(main)
