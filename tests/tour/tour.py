#!/usr/bin/python3
"""Draws the pictures in docs/tour/ from traces of the simulator. Called by ./dev tour."""

import argparse
import json
import pathlib
import sys

from events import Missing, Trace, simulate
from stories import STORIES

SEEDS_MAX = 60
FIRST_SEEDS = {"split": 11}  # of rare stories; any will do, but this one spares the search


def tell(story, trace, kind):
    """The first diagram that the trace has all the steps for, or None."""
    for event in trace.all(kind):
        try:
            return story(trace, event)
        except Missing:
            continue
    return None


def find(simulator, name):
    """Searches: with each change of the simulator a seed is another run."""
    story, scenario, kind = STORIES[name]
    first = FIRST_SEEDS.get(name, 1)
    for seed in range(first, first + SEEDS_MAX):
        trace = Trace(simulator, scenario, seed)
        if diagram := tell(story, trace, kind):
            return diagram, trace
    sys.exit(f"tour: no {name} in {SEEDS_MAX} seeds of {scenario}; if the protocol has changed, "
             "change tests/tour/stories.py and docs/internals/architecture.md with it")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("simulator")
    parser.add_argument("directory", type=pathlib.Path, help="where the pictures go")
    options = parser.parse_args()
    options.directory.mkdir(parents=True, exist_ok=True)
    seeds = {}
    for name in STORIES:
        diagram, trace = find(options.simulator, name)
        if simulate(options.simulator, trace.scenario, trace.seed) != trace.hash:
            sys.exit(f"tour: seed {trace.seed} of {trace.scenario} is another run without --trace; "
                     "tests/sim/trace.c must change nothing")
        caption = f"Virtual time. From the simulator's trace: scenario {trace.scenario}, seed {trace.seed}."
        (options.directory / f"{name}.svg").write_text(diagram.svg(caption), encoding="utf-8")
        seeds[name] = trace.seed
    print(json.dumps({"seeds": seeds}))


if __name__ == "__main__":
    main()
