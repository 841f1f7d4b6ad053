#!/usr/bin/python3
"""What is made from the table of commands: help, manual pages, and completion in the real shells."""

import os
import pathlib
import re
import subprocess
import tempfile
import unittest

import cluster
from cluster import run
from terminal import Terminal


SUCCESSORS = {"transfer": "transfer-leader", "split": "split", "merge": "merge",
              "add-replica": "add-replica", "remove-replica": "remove-replica",
              "move-replica": "move-replica"}


def listed_commands():
    return re.findall(r"(?m)^  flotilla (\S+(?: \S+)*?)(?:  |$)", run(["help", "--all"])[1])


def parts_of(*group):
    return re.findall(r"(?m)^  ([a-z-]+)(?: \.\.\.)?  ", run(["help", *group])[1])


def output(*command, **environment):
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False,
                          env={**cluster.environment(), **environment})
    assert (done.returncode, done.stderr) == (0, ""), f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


class Help(unittest.TestCase):
    def test_a_group_shows_its_own_commands_on_about_one_screen(self):
        for group in [], ["admin"], ["bench"], ["admin", "range"]:
            text = run(["help", *group])[1]
            self.assertLessEqual(len(text.splitlines()), 42 if group else 46)
            self.assertEqual(run([*group, "--help"])[:2], (0, text))
            below = {path.split()[-1] for path in listed_commands() if path.split()[:-1] == group}
            self.assertEqual(set(parts_of(*group)), below)

    def test_a_command_that_has_moved_names_its_successor(self):
        for word, name in SUCCESSORS.items():
            code, _, error = run(["admin", word, "--range", 1])
            self.assertEqual(code, 2)
            self.assertIn(f"did you mean `flotilla admin range {name}`?", error)

    def test_an_option_tells_its_bounds_and_default(self):
        text = " ".join(run(["node", "--help"])[1].split())
        self.assertRegex(text, r"--data-dir TEXT [^(]+\(required\)")
        self.assertRegex(text, r"--heartbeat-ms N [^(]+\(\d+ to \d+ ms; default \d+\)")
        self.assertRegex(text, r"--\[no-\]insecure [^(]+\(default false\)")

    def test_prose_wraps_at_the_terminal_and_at_100_columns(self):
        plain = run(["scan", "--help"])[1]
        for columns, widest in (50, 50), (80, 80), (200, 100):
            with Terminal([cluster.BIN, "scan", "--help"], {}, columns) as terminal:
                text = terminal.finish()[1]
            self.assertEqual(text.split(), plain.split())
            widths = [len(line) for line in text.split("Examples:")[0].splitlines()]
            self.assertIn(max(widths), range(widest - 8, widest + 1))

    def test_version(self):
        for spelling in "-v", "--version", "version":
            self.assertRegex(output(cluster.BIN, spelling), r"^flotilla \d+\.\d+")


class Manual(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.pages = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        output(cluster.BIN, "manual", cls.pages, SOURCE_DATE_EPOCH="1700000000", FLOTILLA_ZEBRA="1")

    def test_every_command_has_a_page_without_warnings(self):
        wanted = {"-".join(["flotilla", *path.split()]) + ".1" for path in ["", *listed_commands()]}
        self.assertIn("flotilla-admin-node-drain.1", wanted)
        self.assertEqual(set(os.listdir(self.pages)), wanted)
        self.assertEqual(output("mandoc", "-T", "lint", "-W", "warning", *self.pages.iterdir()), "")

    def test_a_page_says_what_help_says(self):
        for command in "write", "dev-cluster":
            page = output("man", "--warnings", "-l", self.pages / f"flotilla-{command}.1",
                          MANWIDTH="1000", LC_ALL="C.UTF-8")
            self.assertIn("2023-11-14", page)
            for line in run([command, "--help"])[1].splitlines()[1:]:
                if line not in ("Options:", "Examples:"):
                    self.assertIn(" ".join(line.split()), " ".join(page.split()))


class Completion(unittest.TestCase):
    # What is typed before Tab, and what the line is then.
    CASES = [("dev-c", "dev-cluster"),
             ("admin node dr", "admin node drain"),
             ("help admin sched", "help admin schedulers"),
             ("scan --router 127.0.0.1:7000 --rev", "scan --router 127.0.0.1:7000 --reverse"),
             ("get --no-st", "get --no-stale"),
             ("node --config some-f", "node --config some-file"),
             ("node --data-dir some", "node --data-dir some-directory"),
             ("node --data-dir=some", "node --data-dir=some-directory"),
             ("get some-f", "get some-f"),
             ("get -- --he", "get -- --he")]

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "some-directory").mkdir()
        (self.home / "some-file").touch()
        (self.home / "bin").mkdir()
        (self.home / "bin/flotilla").symlink_to(cluster.BIN)
        self.environment = {"HOME": str(self.home), "PATH": f"{self.home}/bin:{os.environ['PATH']}"}

    def check_typed(self, shell, setup):
        with Terminal(shell, self.environment, cwd=self.home) as terminal:
            terminal.type(f"{setup}; PS1=$'\\x52eady '\n")
            for typed, completed in self.CASES:
                terminal.expect("Ready ")
                terminal.type(f"flotilla {typed}\t\x01printf '\\074%s\\076' \"\x05\"\n")
                terminal.expect("<flotilla ")
                self.assertEqual(terminal.expect(">").rstrip(" /"), completed)

    def test_bash(self):
        self.check_typed(["bash", "--norc"], "source <(flotilla completion bash)")

    def test_zsh_sourced_and_installed(self):
        (self.home / "bin/_flotilla").write_text(run(["completion", "zsh"])[1])
        start = "bindkey -e; autoload compinit; compinit -u -D"
        self.check_typed(["zsh", "-f"], f"{start}; source <(flotilla completion zsh)")
        self.check_typed(["zsh", "-f"], f"fpath+=(~/bin); {start}")

    def test_fish(self):
        script = "cd; flotilla completion fish | source; for line in $argv; echo (complete -C $line); end"
        answers = output("fish", "--no-config", "-c", script, *(f"flotilla {typed}" for typed, _ in self.CASES),
                         **self.environment).splitlines()
        for (typed, completed), answer in zip(self.CASES, answers, strict=True):
            self.assertEqual(answer.split("\t")[0].rstrip("/"), completed.split()[-1] if typed != completed else "")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
