#!/usr/bin/python3
"""The chaos test knows every command, reads advice as it is meant, and passes no idle run."""

# Takes about 1 s.

import os
import sys
import unittest

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "chaos"))

import chaos  # noqa: E402
import commands  # noqa: E402
from messages import Message  # noqa: E402
from rules import Broken  # noqa: E402

PLAYED = commands.ALWAYS_RUNNING.union(*(act.commands for act in chaos.ACTS.values()))
EXCUSED = set().union(*commands.EXCUSED.values())


class Commands(unittest.TestCase):
    def test_each_is_read_only_played_or_excused(self):
        self.assertEqual(commands.of_program() - commands.READ_ONLY - PLAYED - EXCUSED, set(),
                         "give these an act, or a place in bench/chaos/commands.py")

    # An act with a misspelt command would never be chosen.
    def test_each_that_is_named_exists(self):
        self.assertEqual((commands.READ_ONLY | PLAYED | EXCUSED) - commands.of_program(), set())

    def test_none_is_excused_needlessly(self):
        self.assertEqual(EXCUSED & (PLAYED | commands.READ_ONLY), set())


def failure(text):
    return Message(("restore", "--at", "5"), 1, text)


class Advice(unittest.TestCase):
    def test_commands_are_taken_unless_they_consent_to_a_loss(self):
        said = failure("run `flotilla ledger\n  resume 'a b'`, or `flotilla ledger drop a --yes`")
        self.assertEqual(said.advice(), [("ledger", "resume", "a b")])

    def test_a_rerun_has_the_flags_that_the_message_adds(self):
        for text, words in [("stopped; run it again", ("restore", "--at", "5")),
                            ("Run the command again with --missing-only --at 7 to go on",
                             ("restore", "--at", "7", "--missing-only")),
                            ("run it again with --force", None), ("refused", None)]:
            self.assertEqual(failure(text).rerun(), words, text)


class Effort(unittest.TestCase):
    def test_a_run_that_lacks_one_kind_of_work_fails(self):
        busy = dict.fromkeys(["orders_done", "repeats", "duplicates", "commands", "kills"], 100)
        chaos.require_effort({"acts": 8, **busy})
        for name in busy:
            with self.assertRaisesRegex(Broken, name):
                chaos.require_effort({"acts": 8, **busy, name: 0})


if __name__ == "__main__":
    unittest.main()
