#!/usr/bin/python3
"""The chaos test knows every command, slips and reads advice as meant, and passes no idle run."""

# Takes about 1 s.

import os
import pathlib
import sys
import unittest

import cluster

sys.path.insert(0, os.path.join(cluster.ROOT, "bench", "chaos"))

import chaos  # noqa: E402
import commands  # noqa: E402
import habits  # noqa: E402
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
                            ("run it again with --force", None), ("try again with --yes", None),
                            ("refused", None)]:
            self.assertEqual(failure(text).rerun(), words, text)


class Habits(unittest.TestCase):
    NOW = str(2**62)
    RESTORE = "restore", "--at", NOW, "--missing-only"
    GO_BACK = "ledger", "go-back", "shop", "--to", NOW, "--save", "new"

    def typed(self, names, words):
        """All that an operator with these habits makes of the words."""
        operator = habits.Habits(names, pathlib.Path("usual"))
        operator.note_moment()
        return {habits.typed(words, operator.slips(words)) for _ in range(100)}

    def test_a_careful_operator_types_what_the_act_says(self):
        for words in self.RESTORE, self.GO_BACK, ("admin", "settings", "set", "retention", ""):
            self.assertEqual(self.typed([], words), {words})

    def test_each_optional_flag_is_omitted_with_its_value(self):
        self.assertEqual(self.typed([habits.FEW_FLAGS], self.RESTORE),
                         {self.RESTORE, self.RESTORE[:3], ("restore", "--missing-only"),
                          ("restore",)})

    def test_another_moment_is_an_earlier_one(self):
        (slipped,) = self.typed([habits.ANY_MOMENT], self.GO_BACK) - {self.GO_BACK}
        self.assertLess(int(slipped[4]), int(self.NOW))

    def test_the_directory_is_always_the_same(self):
        self.assertEqual(self.typed([habits.SAME_DIRECTORY], self.GO_BACK),
                         {(*self.GO_BACK[:-1], "usual")})

    def test_a_refusal_corrects_only_the_slips_that_it_names(self):
        slips = habits.Slip("--at"), habits.Slip("--missing-only", 0)
        for text, named in [("choose another moment", [True, False]), ("refused", [False, False]),
                            ("repair it with --missing-only", [False, True])]:
            self.assertEqual([slip.is_named_by(failure(text)) for slip in slips], named, text)

    def test_each_flag_of_a_slip_exists(self):
        flags = [*habits.MOMENTS.items(), *habits.DIRECTORIES.items(),
                 *((name, flag) for name, some in habits.OPTIONAL_FLAGS.items() for flag in some)]
        self.assertEqual([(name, flag) for name, flag in flags
                          if not commands.has_flag(name, flag.removeprefix("--"))], [])


class Effort(unittest.TestCase):
    def test_a_run_that_lacks_one_kind_of_work_fails(self):
        busy = dict.fromkeys(["orders_done", "repeats", "duplicates", "commands", "kills"], 100)
        chaos.require_effort({"acts": 8, **busy})
        for name in busy:
            with self.assertRaisesRegex(Broken, name):
                chaos.require_effort({"acts": 8, **busy, name: 0})


if __name__ == "__main__":
    unittest.main()
