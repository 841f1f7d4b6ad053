#!/usr/bin/python3
"""Runs test programs side by side, the longest first, each with a log and ports of its own.

A test says what it needs in lines of its file:

    # Takes about 40 s.             begins before shorter ones; a time in --times counts more
    # Loads the machine: WHY        never runs beside another one that does
    # Runs alone: WHY               runs when all others have ended

FILE@tls runs a test with TLS. FILE@asan and FILE@tsan run it on the programs of that build. A
sanitizer's report from any process fails the test, and is added to its log.

Progress goes to standard error. Standard output has one line for each test that has ended: its exit
code, its seconds, its file and its log, with tabs between. A test whose cases were all skipped has
the code 77. The exit code is 0 once all have ended."""

import argparse
import dataclasses
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import cases

ROOT = pathlib.Path(__file__).resolve().parents[1]
VARIANTS = {"@tls": {"FLOTILLA_TEST_SECURE": "1"},
            "@asan": {"FLOTILLA_BIN": f"{ROOT}/build/asan/cmd/flotilla",
                      "TEST_PLAIN_BIN": f"{ROOT}/build/release/cmd/flotilla"},
            "@tsan": {"FLOTILLA_BIN": f"{ROOT}/build/tsan/cmd/flotilla"}}
SECONDS_ASSUMED = 10
SANITIZER_REPORTED = 99
TIMED_OUT = (124, 137, -9)  # what timeout(1) ends with
PORTS = range(12000, 30000)  # below those that the kernel gives to outgoing connections


@dataclasses.dataclass
class Test:
    name: str  # the path and the variant
    path: str
    variables: dict
    seconds: float
    loads: bool
    alone: bool

    @classmethod
    def read(cls, name, times):
        variant = next((variant for variant in VARIANTS if name.endswith(variant)), "")
        path = name.removesuffix(variant)
        text = pathlib.Path(path).read_text(encoding="utf-8", errors="replace")
        takes = re.search(r"^# Takes about (\d+) s\.", text, re.MULTILINE)
        declared = int(takes.group(1)) if takes else SECONDS_ASSUMED
        return cls(name, path, VARIANTS.get(variant, {}), times.get(name, {}).get("wall_s", declared),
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


def environment(test, ports, log):
    variables = {**os.environ, **test.variables, "TEST_PORTS": f"{ports[0]}-{ports[-1]}"}
    # In files of their own, reports are found even if the test ignores the process or its output.
    to_files = f"log_path='{log.resolve()}.report'"
    for name, more in {"PYTHONPATH": f"{ROOT}/.dev/test/site", "ASAN_OPTIONS": to_files,
                       "UBSAN_OPTIONS": to_files, "TSAN_OPTIONS": to_files}.items():
        variables[name] = f"{variables.get(name, '')}:{more}".lstrip(":")
    return variables


def take_reports(log):
    """Moves what sanitizers have written to the end of the log. True if that has a finding."""
    text = b""
    for report in sorted(log.parent.glob(f"{log.name}.report.*")):
        text += report.read_bytes()
        report.unlink()
    with open(log, "ab") as output:
        output.write(text)
    # A process that is killed during its leak check leaves a remark with neither.
    return b"Sanitizer" in text or b"runtime error" in text


def begin(test, slot, wrapper, options):
    share = len(PORTS) // options.jobs
    ports = PORTS[slot * share:(slot + 1) * share]
    name = "-".join(pathlib.Path(test.name).parts[-2:])  # folders have namesakes
    log = options.logs / f"{name}.log"
    take_reports(log)  # of a run that was interrupted
    command = ["setpriv", "--pdeathsig", "TERM", "timeout", "--kill-after=10",
               str(options.timeout_s), *wrapper, os.path.abspath(test.path)]
    # Linux can share processors by session (autogroup): a busy test then starves no other.
    with open(log, "wb") as output:
        child = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                 start_new_session=True, env=environment(test, ports, log))
    return Run(test, slot, child, log, time.monotonic())


def verdict(code, timeout_s):
    if code in TIMED_OUT:
        return f"FAILED: no end after {timeout_s} s"
    known = {0: "ok", cases.SKIPPED: "SKIPPED", SANITIZER_REPORTED: "FAILED: a sanitizer's report"}
    return known.get(code, f"FAILED: exit code {code}")


def finish_one(runs, times, options):
    """Waits for whichever ends first, and reports it."""
    pid, status, usage = os.wait3(0)
    run = runs.pop(pid)
    code = run.child.returncode = os.waitstatus_to_exitcode(status)
    seconds = time.monotonic() - run.began
    processor_s = usage.ru_utime + usage.ru_stime
    if take_reports(run.log):
        code = SANITIZER_REPORTED
    found = cases.read(run.log.read_text(encoding="utf-8", errors="replace"), code)
    code = code or cases.exit_code(found)
    if code == 0:
        times[run.test.name] = {"wall_s": round(seconds, 1), "processor_s": round(processor_s, 1)}
    print(f"    {pathlib.Path(run.test.name).name}: {verdict(code, options.timeout_s)}  "
          f"({cases.tally(found)}; {seconds:.1f} s, processor {processor_s:.1f} s)",
          file=sys.stderr, flush=True)
    print(code, f"{seconds:.1f}", run.test.name, run.log, sep="\t", flush=True)


def read_times(path):
    try:
        return json.loads(path.read_text()) if path else {}
    except (FileNotFoundError, ValueError):  # they only decide the order
        return {}


def run_all(options):
    options.logs.mkdir(parents=True, exist_ok=True)
    wrapper = private_namespaces() + options.wrapper
    times = read_times(options.times)
    waiting = [Test.read(name, times) for name in options.tests]
    runs = {}  # by process id
    while waiting or runs:
        test = choose(waiting, [run.test for run in runs.values()], options.jobs)
        if test is None:
            finish_one(runs, times, options)
            continue
        waiting.remove(test)
        slot = min(set(range(options.jobs)) - {run.slot for run in runs.values()})
        run = begin(test, slot, wrapper, options)
        runs[run.child.pid] = run
    if options.times:
        options.times.parent.mkdir(parents=True, exist_ok=True)
        options.times.write_text(json.dumps(times, indent=1, sort_keys=True))


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--jobs", type=int, choices=range(1, 17), metavar="1..16", required=True)
    parser.add_argument("--logs", type=pathlib.Path, metavar="DIRECTORY", required=True)
    parser.add_argument("--timeout-s", type=int, default=600, help="for each test")
    parser.add_argument("--times", type=pathlib.Path, metavar="FILE",
                        help="keeps the time of each test's last pass")
    parser.add_argument("--wrapper", action="append", default=[], metavar="WORD",
                        help="one more word before each test's command")
    parser.add_argument("tests", nargs="*")
    run_all(parser.parse_args())


if __name__ == "__main__":
    main()
