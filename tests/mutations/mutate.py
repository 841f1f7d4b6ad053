#!/usr/bin/python3
"""Puts one bug at a time into a copy of the tree, and demands that the rule it names fails.

`./dev mutate` is the front end, and README.md describes a patch. The working tree is only read.
The copy and its build stay in build/mutate, so each patch costs an incremental build.
"""
import argparse
import collections
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import subprocess
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATCHES = ROOT / "tests" / "mutations"
WORK = ROOT / "build" / "mutate"
COPY = WORK / "tree"
# The same place and options as in `./dev test`, so that a compiler cache serves both.
BUILD = COPY / "build" / "release"
MESON_OPTIONS = ["--buildtype=release", "-Doptimization=2", "-Ddebug=true",
                 "-Dc_link_args=-fuse-ld=lld"]
# A bug may leave a variable or a function unused.
COMPILER = '#!/bin/sh\ngcc "$@" || exec gcc "$@" -Wno-error\n'
SEED_TIMEOUT_S = 300


@dataclasses.dataclass(frozen=True)
class Simulator:
    program: str
    arguments: str
    broken_rule: str  # a pattern that finds the rule in the output
    seeds: int        # after so many, a bug has survived
    test: str = ""    # a cluster test that takes the arguments, and runs the program


SIMULATORS = {
    "cluster": Simulator("tests/sim/flotilla_sim",
                         "--scenario {scenario} --from {seed} --seeds 1 --jobs 1",
                         r"broken rule: (.*)", 100),
    "raft": Simulator("tests/raft/raft_simulate", "{seed} 1",
                      r"seed \d+ at \d+ us, replica \d+: (.*)", 2000),
    "placement": Simulator("tests/placement_sim/flotilla_placement_sim",
                           "--scenario {scenario} --seed {seed} --nodes 30 --ignore-time",
                           r'"failure":\s*"([^"]*)"', 10),
    "lagging": Simulator("cmd/flotilla", "LaggingReplicas.test_{scenario}",
                         r"AssertionError: broken rule: (.*)", 1,
                         "tests/cluster/releases/lagging_replicas_test.py"),
}


@dataclasses.dataclass(frozen=True)
class Patch:
    path: pathlib.Path
    simulator: Simulator
    scenario: str
    rule: str
    files: tuple


class Failure(Exception):
    """The patch, the build or the machine is at fault."""


def run(*command, cwd=ROOT, env=None):
    done = subprocess.run(command, cwd=cwd, env=env, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    if done.returncode != 0:
        raise Failure(f"{command[0]} failed: " + "\n".join(done.stdout.splitlines()[-15:]))
    return done.stdout


# ---- patches ----


def read_patch(path):
    head, _, diff = path.read_text().partition("\n--- a/")
    fields = dict(re.findall(r"^(Simulator|Scenario|Rule): (.+)", head, re.MULTILINE))
    simulator = SIMULATORS.get(fields.get("Simulator"))
    if not simulator or "Rule" not in fields:
        raise Failure(f"needs the lines 'Simulator: {'|'.join(SIMULATORS)}' and 'Rule: ...'")
    if "{scenario}" in simulator.arguments and "Scenario" not in fields:
        raise Failure("needs a line 'Scenario: ...'")
    files = tuple(re.findall(r"^\+\+\+ b/(\S+)", diff, re.MULTILINE))
    if not files or any(name.startswith("tests/") for name in files):
        raise Failure("must change the product, and nothing in tests/")
    return Patch(path, simulator, fields.get("Scenario", ""), fields["Rule"], files)


def git_apply(patch, tree, *options):
    # The copy lies inside this repository, and git must not take it for a part of it.
    run("git", "apply", *options, patch.path, cwd=tree,
        env=dict(os.environ, GIT_CEILING_DIRECTORIES=str(tree.parent)))


def choose(words):
    paths = sorted(PATCHES.glob("*.patch"))
    for word in words:
        if not any(word in path.name for path in paths):
            raise Failure(f"no patch has '{word}' in its name; see ./dev mutate --list")
    return [path for path in paths if not words or any(word in path.name for word in words)]


def verify(paths):
    """Prints a line for each patch that is malformed or does not apply."""
    status = 0
    for path in paths:
        try:
            git_apply(read_patch(path), ROOT, "--check")
        except Failure as failure:
            print(f"mutation: {path.name}: {' '.join(str(failure).split())}")
            status = 1
    return status


# ---- the copy ----


def update_copy():
    """Writes only the files that differ, so that ninja rebuilds no more than those."""
    listed = run("git", "ls-files", "-co", "--exclude-standard", "-z").split("\0")
    wanted = {COPY / name: ROOT / name for name in listed if (ROOT / name).is_file()}
    for path in list(COPY.rglob("*")):
        if path not in wanted and BUILD not in path.parents and path.is_file():
            path.unlink()
    for target, source in wanted.items():
        if not target.is_file() or target.read_bytes() != source.read_bytes():
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, target)
    if not (BUILD / "build.ninja").is_file():
        compiler = WORK / "gcc"
        compiler.write_text(COMPILER)
        compiler.chmod(0o755)
        run("meson", "setup", BUILD, COPY, *MESON_OPTIONS, env=dict(os.environ, CC=str(compiler)))


@contextlib.contextmanager
def applied(patch):
    git_apply(patch, COPY)
    try:
        yield
    finally:
        git_apply(patch, COPY, "--reverse")


def build(patch):
    run("ninja", "-C", BUILD, patch.simulator.program)


# ---- seeds ----


def broken_rule(patch, seed):
    """Runs one seed. Returns the rule that failed, with N for each number, or None."""
    arguments = patch.simulator.arguments.format(scenario=patch.scenario, seed=seed).split()
    program, environment = BUILD / patch.simulator.program, None
    if patch.simulator.test:
        environment = dict(os.environ, FLOTILLA_BIN=str(program),
                           PYTHONPATH=f"{ROOT}/bench/harness:{ROOT}/tests/cluster/support")
        program = ROOT / patch.simulator.test
    # The cluster simulator forks, so the whole process group has to end.
    with subprocess.Popen([program, *arguments], env=environment, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace",
                          start_new_session=True) as child:
        try:
            output, _ = child.communicate(timeout=SEED_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            raise Failure(f"seed {seed} did not end within {SEED_TIMEOUT_S} s") from None
        finally:
            if child.returncode is None:
                os.killpg(child.pid, signal.SIGKILL)
    if child.returncode == 0:
        return None
    if found := re.search(patch.simulator.broken_rule, output):
        return re.sub(r"\d+", "N", found[1]).strip()
    if child.returncode < 0:
        return f"the simulator died of {signal.Signals(-child.returncode).name}"
    raise Failure(f"seed {seed} failed without naming a rule: {output.strip()[-300:]}")


def catching_seed(patch, seeds):
    """Returns the first seed at which the patch's own rule fails. Other rules do not count."""
    others = collections.Counter()
    with applied(patch):
        build(patch)
        for seed in range(1, seeds + 1):
            rule = broken_rule(patch, seed)
            if rule == patch.rule:
                return seed
            if rule:
                others[rule] += 1
    raise Failure(f"'{patch.rule}' held in {seeds} seeds" +
                  "".join(f"\n    {count} broke '{rule}'" for rule, count in others.most_common()))


def mutate(paths, seeds):
    began, caught, failed = time.monotonic(), {}, []

    def fail(path, reason):
        failed.append(path.stem)
        print(f"FAILED  {path.stem}: {reason}", flush=True)

    update_copy()
    for path in paths:
        try:
            patch = read_patch(path)
            caught[patch] = catching_seed(patch, seeds or patch.simulator.seeds)
            print(f"caught  {path.stem}: seed {caught[patch]}", flush=True)
        except Failure as failure:
            fail(path, failure)
    # A seed proves something only if it passes without the bug. One clean build serves them all.
    clean = {}
    for patch, seed in caught.items():
        key = (patch.simulator, patch.scenario, seed)
        if key not in clean:
            build(patch)
            clean[key] = broken_rule(patch, seed)
        if clean[key]:
            fail(patch.path, f"seed {seed} breaks '{clean[key]}' without the bug, too")
    print(json.dumps({"mutations": len(paths), "caught": len(paths) - len(failed),
                      "failed": failed, "wall_s": round(time.monotonic() - began, 1)}))
    return 1 if failed else 0


def main():
    parser = argparse.ArgumentParser(prog="./dev mutate", add_help=False)
    parser.add_argument("words", nargs="*")
    parser.add_argument("--seeds", type=int)
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--verify", action="store_true")
    arguments = parser.parse_args()
    if arguments.seeds is not None and arguments.seeds < 1:
        parser.error("--seeds must be at least 1")
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    try:
        paths = choose(arguments.words)
        if arguments.list:
            print("\n".join(path.stem for path in paths))
            return 0
        return verify(paths) if arguments.verify else mutate(paths, arguments.seeds)
    except Failure as failure:
        print(f"mutate: {failure}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
