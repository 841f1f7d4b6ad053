#!/usr/bin/python3
"""Runs a cluster with a backup, a feed and a standby, while clients pay and repeat old ids. A
seeded operator runs commands, slips, kills some halfway and follows their advice. The acts go to
standard error, one line of JSON to standard output. bench/chaos/README.md has the rules."""

import argparse
import contextlib
import json
import pathlib
import random
import shlex
import shutil
import sys
import tempfile
import time
import traceback

ROOT = pathlib.Path(__file__).resolve().parents[2]
# At the end, so that PYTHONPATH can name the client of another release.
sys.path += [str(ROOT / path)
             for path in ("bench/harness", "bench/wallet", "clients/python", "examples/wallet")]

import acts_activity  # noqa: E402, F401
import acts_backup  # noqa: E402, F401
import acts_cluster  # noqa: E402, F401
import acts_ledger  # noqa: E402, F401
import acts_placement  # noqa: E402, F401
import acts_recovery  # noqa: E402, F401
import acts_repair  # noqa: E402, F401
import acts_shell  # noqa: E402, F401
import acts_standby  # noqa: E402, F401
import audit  # noqa: E402
import demos  # noqa: E402
import habits  # noqa: E402
import risks  # noqa: E402
from rules import Broken, Rule  # noqa: E402
from world import ACTS, World  # noqa: E402

LOGS = ROOT / "build" / "logs" / "chaos"


def parse_arguments(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev chaos", description=__doc__)
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), metavar="N",
                        help="fixes the acts and their choices; default: a fresh one")
    parser.add_argument("--acts", type=int, default=6, metavar="N", help="how many; default 6")
    parser.add_argument("--play", nargs="+", choices=ACTS, metavar="ACT",
                        help=f"these acts, in this order: {', '.join(ACTS)}")
    parser.add_argument("--habits", nargs="*", choices=habits.ALL, metavar="HABIT",
                        help=f"in place of the seed's; none, or some of: {', '.join(habits.ALL)}")
    arguments = parser.parse_args(words)
    if arguments.acts <= 0:
        parser.error("--acts must be above 0")
    return arguments


def choose_acts(seed: int, count: int) -> list[str]:
    names = sorted(ACTS)
    return random.Random(seed).choices(names, [ACTS[name].weight for name in names], k=count)


def play(world: World, seed: int, names: list[str]) -> dict[str, int]:
    world.start()
    first_orders = len(world.crowd.told)
    for number, name in enumerate(names, 1):
        world.say(f"act {number}: {name}")
        # Anew for each act, so that the timing of one changes no choice of the next.
        world.random.seed(f"{seed} {number} act")
        world.operator.random.seed(f"{seed} {number} operator")
        world.operator.habits.random.seed(f"{seed} {number} habits")
        world.operator.has_run.clear()
        ACTS[name].play(world)
        left_out = ACTS[name].commands - world.operator.has_run
        Rule.EFFORT.require(not left_out, f"{name} has not run {left_out}")
        audit.after_act(world)
        if habits.TAKES_RISKS in world.operator.habits.names:
            risks.take_some(world)
    done = sum(outcome.result == "done" for _, outcome in world.crowd.told[first_orders:])
    figures = {"acts": len(names), "orders_done": done, "repeats": world.crowd.repeats}
    world.say("the last audit")
    audit.at_the_end(world)
    return {**figures, "duplicates": world.duplicates.answered, **world.operator.counts}


def require_effort(figures: dict[str, int]) -> None:
    acts = figures["acts"]
    floors = {"orders_done": 4 * acts, "repeats": 4 * acts, "duplicates": acts,
              "commands": 2 * acts, "kills": 1}
    for name, floor in floors.items():
        Rule.EFFORT.require(figures[name] >= floor, f"{name} is {figures[name]}, below {floor}")


def main(words: list[str]) -> int:
    arguments = parse_arguments(words)
    seed, began_s = arguments.seed, time.monotonic()
    names = arguments.play or choose_acts(seed, arguments.acts)
    bad_habits = habits.of_seed(seed) if arguments.habits is None else arguments.habits
    LOGS.mkdir(parents=True, exist_ok=True)
    directory = pathlib.Path(tempfile.mkdtemp(prefix=f"seed-{seed}-", dir=LOGS))

    def say(text: str) -> None:
        line = f"{time.monotonic() - began_s:5.1f} s  {text.replace(f'{directory}/', '')}"
        print(line, file=sys.stderr, flush=True)
        with open(directory / "acts.log", "a") as log:
            print(line, file=log)

    say(f"seed {seed}; habits: {', '.join(bad_habits) or 'none'}")
    try:
        with contextlib.closing(World(seed, directory, bad_habits, say)) as world:
            figures = play(world, seed, names)
        require_effort(figures)
    except Exception as error:
        say(f"seed {seed} FAILED, {error if isinstance(error, Broken) else traceback.format_exc()}"
            f"\nLogs and data: {directory}"
            f"\nTo run it again: ./dev chaos --seed {seed} --play {shlex.join(names)} "
            f"{shlex.join(['--habits', *bad_habits])}")
        return 1
    shutil.rmtree(directory)
    print(json.dumps({"seed": seed, "habits": bad_habits, **figures}))
    return 0


if __name__ == "__main__":
    demos.run(main)
