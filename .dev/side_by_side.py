#!/usr/bin/python3
"""Runs test programs side by side, the longest first, each with a log and ports of its own.

A test says what it needs in lines of its file:

    # Takes about 40 s.             begins before shorter ones; without it, 10 s are assumed
    # Loads the machine: WHY        never runs beside another one that does
    # Runs alone: WHY               runs when all others have ended

Progress goes to standard error. Standard output has one line for each test that has ended: its exit
code, its seconds, its file and its log, with tabs between. The exit code is 0 once all have ended."""

import argparse
import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

SECONDS_ASSUMED = 10
SKIPPED = 77
TIMED_OUT = (124, 137, -9)  # what timeout(1) ends with
PORTS = range(12000, 30000)  # below those that the kernel gives to outgoing connections


@dataclasses.dataclass
class Test:
    path: str
    seconds: int
    loads: bool
    alone: bool

    @classmethod
    def read(cls, path):
        text = pathlib.Path(path).read_text(encoding="utf-8", errors="replace")
        takes = re.search(r"^# Takes about (\d+) s\.", text, re.MULTILINE)
        return cls(path, int(takes.group(1)) if takes else SECONDS_ASSUMED,
                   loads="\n# Loads the machine: " in text, alone="\n# Runs alone: " in text)


@dataclasses.dataclass
class Run:
    test: Test
    slot: int  # chooses its ports
    child: subprocess.Popen
    log: pathlib.Path
    began: float


def choose(waiting, running, jobs):
    """The test that may begin now, or None."""
    if len(running) >= jobs or any(test.alone for test in running):
        return None
    sociable = [test for test in waiting if not test.alone]
    if not sociable:
        return waiting[0] if waiting and not running else None
    loaded = any(test.loads for test in running)
    # Those that load the machine follow each other, so together they are the longest of all.
    return max((test for test in sociable if not (test.loads and loaded)),
               key=lambda test: (test.loads, test.seconds), default=None)


def private_namespaces():
    """Words that give the command behind them a loopback and mounts of its own; none without the
    privilege."""
    ip = shutil.which("ip", path=os.environ["PATH"] + ":/usr/sbin:/sbin")
    if not (ip and shutil.which("unshare")):
        return []
    words = ["unshare", "--net", "--mount", "sh", "-c", '"$0" link set lo up && exec "$@"', ip]
    tried = subprocess.run([*words, "true"], stderr=subprocess.DEVNULL, check=False)
    return words if tried.returncode == 0 else []


def begin(test, slot, wrapper, options):
    share = len(PORTS) // options.jobs
    ports = PORTS[slot * share:(slot + 1) * share]
    log = options.logs / f"{pathlib.Path(test.path).name}.log"
    command = ["setpriv", "--pdeathsig", "TERM", "timeout", "--kill-after=10",
               str(options.timeout_s), *wrapper, os.path.abspath(test.path)]
    # Linux can share processors by session (autogroup): a busy test then starves no other.
    with open(log, "wb") as output:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                 start_new_session=True,
                                 env={**os.environ, "TEST_PORTS": f"{ports[0]}-{ports[-1]}"})
    return Run(test, slot, child, log, time.monotonic())


def verdict(code, timeout_s):
    if code in TIMED_OUT:
        return f"FAILED: no end after {timeout_s} s"
    return {0: "passed", SKIPPED: "skipped"}.get(code, f"FAILED: exit code {code}")


def finish_one(runs, options):
    """Waits for whichever ends first, and reports it."""
    pid, status, usage = os.wait3(0)
    run = runs.pop(pid)
    code = run.child.returncode = os.waitstatus_to_exitcode(status)
    seconds = time.monotonic() - run.began
    print(f"    {pathlib.Path(run.test.path).name}: {verdict(code, options.timeout_s)}  "
          f"({seconds:.1f} s, processor {usage.ru_utime + usage.ru_stime:.1f} s)",
          file=sys.stderr, flush=True)
    print(code, f"{seconds:.1f}", run.test.path, run.log, sep="\t", flush=True)


def run_all(options):
    options.logs.mkdir(parents=True, exist_ok=True)
    wrapper = private_namespaces()
    waiting = [Test.read(path) for path in options.tests]
    runs = {}  # by process id
    while waiting or runs:
        test = choose(waiting, [run.test for run in runs.values()], options.jobs)
        if test is None:
            finish_one(runs, options)
            continue
        waiting.remove(test)
        slot = min(set(range(options.jobs)) - {run.slot for run in runs.values()})
        run = begin(test, slot, wrapper, options)
        runs[run.child.pid] = run


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, choices=range(1, 17), metavar="1..16", required=True)
    parser.add_argument("--logs", type=pathlib.Path, metavar="DIRECTORY", required=True)
    parser.add_argument("--timeout-s", type=int, default=600, help="for each test")
    parser.add_argument("tests", nargs="*")
    run_all(parser.parse_args())


if __name__ == "__main__":
    main()
