#!/usr/bin/python3 -IS
"""Runs a test, and pauses its processes at seeded moments, as a busy machine does.

Half of the stalls pause all of its processes, and the others a part. Each lasts up to half a
second. The seed and the name of the test fix the moments and the lengths. The exit code is the
test's, and the stalls of a test that fails are listed on standard error.

The pauses use ptrace, which neither a process nor its parent notices. SIGCONT would also wake a
process that the test itself has stopped."""

import argparse
import collections.abc
import contextlib
import ctypes
import datetime
import os
import pathlib
import random
import select
import subprocess
import sys
import threading
import time

STALL_S_MAX = 0.5
STALLS_LISTED_MAX = 200
PTRACE_SEIZE = 0x4206
PTRACE_INTERRUPT = 0x4207
ptrace = ctypes.CDLL(None).ptrace


class Family:
    """A process and its descendants, also those whose parent has ended since the last look."""

    def __init__(self, pid: int) -> None:
        self.related = {pid: True}

    def includes(self, pid: int) -> bool:
        if pid not in self.related:
            try:
                stat = pathlib.Path(f"/proc/{pid}/stat").read_bytes()
            except OSError:  # it has ended, or is the parent of the first process
                return False
            self.related[pid] = self.includes(int(stat.rpartition(b")")[2].split()[1]))
        return self.related[pid]

    def members(self) -> list[int]:
        alive = {int(name) for name in os.listdir("/proc") if name.isdigit()}
        self.related = {pid: related for pid, related in self.related.items() if pid in alive}
        return sorted(filter(self.includes, alive))


def schedule(seed: str, gap_s: float) -> collections.abc.Iterator[tuple[float, float]]:
    """Seconds of running, and of the stall that follows. Long stalls are the likelier ones."""
    chance = random.Random(seed)
    running_s = chance.uniform(0, gap_s)
    while True:
        yield running_s, chance.triangular(0, STALL_S_MAX, STALL_S_MAX)
        running_s = chance.uniform(0.5 * gap_s, 1.5 * gap_s)


def choose(pids: list[int], chance: random.Random) -> list[int]:
    return pids if chance.random() < 0.5 else chance.sample(pids, (len(pids) + 2) // 3)


def pause(pid: int) -> bool:
    """Until the calling thread ends. False if the process has ended, or cannot be traced."""
    paused = False
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in map(int, os.listdir(f"/proc/{pid}/task")):
            if ptrace(PTRACE_SEIZE, thread, None, None) == 0:
                paused |= ptrace(PTRACE_INTERRUPT, thread, None, None) == 0
    return paused


def name_of(pid: int) -> str:
    try:
        words = pathlib.Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0")
    except OSError:
        words = []
    return " ".join(os.path.basename(word) for word in words[:2]).strip() or str(pid)


def stall(pids: list[int], seconds: float) -> list[str]:
    """Returns the names of the processes that were paused."""
    names: list[str] = []

    def hold() -> None:
        end = time.monotonic() + seconds
        paused = list(filter(pause, pids))
        names.extend(map(name_of, paused))
        time.sleep(max(end - time.monotonic(), 0))

    # When a tracer ends, Linux lets its threads go on, with the signals that came meanwhile.
    tracer = threading.Thread(target=hold)
    tracer.start()
    tracer.join()
    return names


def run(command: list[str], seed: str, gap_s: float) -> int:
    test = subprocess.Popen(command)
    ended = os.pidfd_open(test.pid)  # unlike waitpid, it does not report a pause
    family = Family(test.pid)
    lines = []
    for number, (running_s, stall_s) in enumerate(schedule(seed, gap_s)):
        if select.select([ended], [], [], running_s)[0]:
            break
        now = datetime.datetime.now(datetime.UTC).time().isoformat("milliseconds")
        names = stall(choose(family.members(), random.Random(f"{seed} {number}")), stall_s)
        lines.append(f"stall: {now}Z for {1000 * stall_s:.0f} ms: {', '.join(names)}")
    code = test.wait()
    if code != 0:
        print("", *lines[-STALLS_LISTED_MAX:], sep="\n", file=sys.stderr)
    return code if code >= 0 else 128 - code


def can_pause() -> bool:
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as probe:
        return bool(stall([probe.pid], 0))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, required=True)
    parser.add_argument("--gap-ms", type=int, default=1500, help="the mean time between two stalls")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    command = options.command[1:] if options.command[:1] == ["--"] else options.command
    if not command:
        parser.error("name the test's command")
    if not can_pause():
        sys.exit("stalls need ptrace, which is forbidden here; run as root, and in a container "
                 "add the capability SYS_PTRACE")
    return run(command, f"{options.seed} {os.path.basename(command[0])}", options.gap_ms / 1000)


if __name__ == "__main__":
    sys.exit(main())
