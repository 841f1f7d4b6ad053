#!/usr/bin/python3
"""./dev test --stalls pauses a test's own processes, and changes nothing else."""

import itertools
import os
import pathlib
import select
import signal
import subprocess
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / ".dev"))

import stalls  # noqa: E402

# Ends with 7 once it has seen its child stopped by a tracer.
WATCHER = """
import pathlib, subprocess, sys, time
with subprocess.Popen(["cat"], stdin=subprocess.PIPE, start_new_session=True) as child:
    while "tracing stop" not in pathlib.Path(f"/proc/{child.pid}/status").read_text():
        time.sleep(0.01)
sys.exit(7)
"""


def first_stalls(seed):
    return list(itertools.islice(stalls.schedule(seed, 1), 1000))


class Stalls(unittest.TestCase):
    def start_cat(self):
        cat = self.enterContext(subprocess.Popen(["cat"], stdin=subprocess.PIPE))
        self.addCleanup(cat.kill)
        return cat

    def need_ptrace(self):
        if not stalls.can_pause():
            self.skipTest("ptrace is not allowed here")

    def test_the_seed_fixes_the_stalls_and_none_is_over_half_a_second(self):
        self.assertEqual(first_stalls("1"), first_stalls("1"))
        self.assertNotEqual(first_stalls("1"), first_stalls("2"))
        self.assertTrue(0.49 < max(length for _, length in first_stalls("1")) <= 0.5)

    def test_only_descendants_are_paused(self):
        one, other = self.start_cat(), self.start_cat()
        self.assertEqual(stalls.Family(one.pid).members(), [one.pid])
        self.assertLessEqual({one.pid, other.pid}, set(stalls.Family(os.getpid()).members()))

    def test_a_tests_child_is_paused_and_its_failure_passed_on(self):
        self.need_ptrace()
        done = subprocess.run([stalls.__file__, "--seed=1", "--gap-ms=50", sys.executable, "-c",
                               WATCHER], capture_output=True, text=True, timeout=100, check=False)
        self.assertEqual(done.returncode, 7)
        self.assertRegex(done.stderr, r"stall: \S+ for \d+ ms: ")

    def test_a_process_that_the_test_has_stopped_stays_stopped(self):
        self.need_ptrace()
        cat = self.start_cat()
        cat.send_signal(signal.SIGSTOP)
        os.waitpid(cat.pid, os.WUNTRACED)
        cat.stdin.close()
        stalls.stall([cat.pid], 0.01)
        ended = os.pidfd_open(cat.pid)
        self.assertEqual(select.select([ended], [], [], 0.2)[0], [])
        cat.send_signal(signal.SIGCONT)
        self.assertEqual(select.select([ended], [], [], 60)[0], [ended])


if __name__ == "__main__":
    unittest.main()
