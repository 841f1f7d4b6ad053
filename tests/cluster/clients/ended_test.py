#!/usr/bin/python3
"""Each client names itself, hears by a typed error what was ended, and does not begin it again."""

# Takes about 25 s.
# Only in CI: it needs ten seconds of processor time or more.

import json
import pathlib
import subprocess
import threading
import time
import unittest
from collections.abc import Callable
from typing import Any

import cluster
from cluster import Cluster, wait_until
from drivers import DRIVERS, Driver, each

PATIENCE_S = 90
TIMEOUT_MS = 280_000  # outlasts the patience
# A scan is listed from its second page on. The pause lies behind the first page, and before the
# last one by more than a client reads ahead.
ROWS, PAUSE, VALUE = 2000, 500, "v" * 10_000


class Ended(unittest.TestCase):
    c: Any
    looking = threading.Lock()
    last_look: tuple[float, Any] = (0, [])  # when it began, and what it found

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(Cluster(nodes=1, ranges=2, secure=True))
        rows = pathlib.Path(cls.c.path("rows.jsonl"))
        rows.write_text("".join(
            json.dumps({"key": f"row/{number:04}", "value": "pause" if number == PAUSE else VALUE})
            + "\n" for number in range(ROWS)))
        code, _, error = cluster.run(["import", rows, "--router", cls.c.router_address], 300)
        assert code == 0, error

    def shell(self, *words: str) -> str:
        code, output, error = cluster.run(
            [*words, "--router", self.c.router_address, "--timeout-ms", TIMEOUT_MS], PATIENCE_S)
        assert code == 0 or (code, words[0]) == (1, "get"), error
        return str(output).strip()

    def admin(self, *words: str) -> Any:
        code, output, error = cluster.run(
            ["admin", *words, "--json", "--placement", self.c.placement_address])
        self.assertEqual(code, 0, error)
        return json.loads(output)

    def activities(self) -> Any:
        """A look starts a program, so it serves all languages that have asked before it began."""
        asked = time.monotonic()
        with self.looking:
            if self.last_look[0] < asked:
                self.last_look = time.monotonic(), self.admin(
                    "activity", "--timeout-ms", str(cluster.PATIENCE_MS))["activities"]
            return self.last_look[1]

    def listed(self, name: str, kind: str) -> Any:
        def find() -> Any:
            return next((each for each in self.activities()
                         if (each["client"]["name"], each["kind"]) == (name, kind)), None)
        return wait_until(f"the {kind} of {name} is listed", find, PATIENCE_S, 0.2)

    def end(self, name: str, kind: str) -> None:
        """A stall may take it off the list for a moment, and the command then does not find it."""
        wait_until(f"the {kind} of {name} is ended", lambda: cluster.run(
            ["admin", "activity", "end", self.listed(name, kind)["id"], "--placement",
             self.c.placement_address, "--timeout-ms", cluster.PATIENCE_MS])[0] == 0,
            PATIENCE_S, 0.2)

    def driver(self, language: str, name: str) -> Any:
        return Driver(language, self.c.router_address, TIMEOUT_MS, name=name)

    def in_each_language(self, scenario: Callable[[Any, str], None]) -> None:
        """The scenario gets a driver and its name, which is also a key of its own."""
        def run(language: str) -> None:
            name = f"{scenario.__name__}-{language}"
            with self.driver(language, name) as driver:
                scenario(driver, name)
        each(run, DRIVERS)

    def test_names_are_made_harmless_and_default_to_the_program(self) -> None:
        programs = {"c": "driver", "python": "driver.py", "node": "driver.mjs",
                    "go": "tests-clients-go-driver"}

        def show(language: str, given: str, shown: str) -> None:
            with self.driver(language, given) as driver:
                self.assertEqual(driver.ask(f"keep named-{language}-{len(given)}"), "locked")
                client = self.listed(shown, "transaction")["client"]
                driver.expect("done")
            self.assertEqual(client["user"], "root")
            self.assertRegex(client["address"], r"^127\.0\.0\.1:\d+$")

        each(lambda language: show(language, "", programs[language]), DRIVERS)
        each(lambda language: show(language, f' {language} "\n\x1b' + "x" * 100,
                                   f"?{language} ???".ljust(64, "x")), DRIVERS)

    def test_a_transaction_that_holds_a_lock(self) -> None:
        def holds(driver: Any, name: str) -> None:
            self.assertEqual(driver.ask(f"keep {name}"), "locked")
            self.end(name, "transaction")
            self.shell("put", name, "other")
            self.assertEqual(driver.ask("late"), "ended")
            driver.expect(f"get {name}", "ok other")
        self.in_each_language(holds)

    def test_a_transaction_that_waits_for_a_lock(self) -> None:
        def waits(driver: Any, name: str) -> None:
            with self.driver("go", "holder") as holder:
                self.assertEqual(holder.ask(f"keep {name}"), "locked")
                driver.send(f"keep {name}")
                self.end(name, "transaction")
                line = driver.read()  # "locked": a stall has cost the holder its lock
                self.assertEqual(driver.ask("late") if line == "locked" else line, "ended")
                holder.expect("first")
        self.in_each_language(waits)

    def test_a_commit_that_races_with_its_end_has_one_outcome(self) -> None:
        def races(driver: Any, name: str) -> None:
            for value in "1", "2", "3":
                self.assertEqual(driver.ask(f"keep {name}"), "locked")
                with subprocess.Popen(
                        [cluster.BIN, "admin", "activity", "end",
                         self.listed(name, "transaction")["id"], "--placement",
                         self.c.placement_address], env=cluster.environment(),
                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
                    self.shell("get", name)  # takes about as long as the other command
                    outcome = driver.ask(value)
                is_written = driver.expect(f"get {name}").startswith(f"{value} ")
                self.assertEqual(outcome, "ok" if is_written else "ended")
        self.in_each_language(races)

    def test_an_idle_transaction(self) -> None:
        def idles(driver: Any, name: str) -> None:
            first = driver.ask(f"keep {name}")
            if first == "locked":  # or it was slow enough to be ended before that
                self.shell("put", name, "other")
            self.assertEqual(driver.ask("late") if first == "locked" else first, "idle")
        with Cluster(nodes=1, ranges=1, secure=True) as self.c:
            self.admin("settings", "set", "idle-lock-timeout", "1s")
            self.in_each_language(idles)

    def test_a_watch(self) -> None:
        def watches(driver: Any, name: str) -> None:
            driver.send(f"watch {name} 0")
            self.end(name, "watch")
            self.assertEqual(driver.read(), "ended")
        self.in_each_language(watches)

    def test_a_wait_in_line(self) -> None:
        def queues(driver: Any, name: str) -> None:
            driver.expect(f"put {name} held")
            driver.send(f"lock {name} {TIMEOUT_MS} counter")
            self.end(name, "lock")
            self.assertEqual(driver.read(), "ended")
        self.in_each_language(queues)

    def test_a_scan(self) -> None:
        beginning = threading.Lock()  # scans that share a snapshot are one activity

        def scans(driver: Any, name: str) -> None:
            with beginning:
                self.assertTrue(driver.ask("scan row/").startswith("row/"))
            driver.send("go on")
            while not (line := driver.read()).endswith("pause"):
                self.assertTrue(line.startswith("row/"), line)
            self.end(name, "scan")
            line = driver.ask("go on")
            while line.startswith("row/"):
                line = driver.read()
            self.assertEqual(line, "ended")
        self.in_each_language(scans)

    def test_commands(self) -> None:
        self.shell("put", "taken", "held")
        for words, kind, statements, code in (
                (["txn"], "transaction", "lock shell\n", 1), (["watch", "shell"], "watch", "", 1),
                (["scan", "--prefix", "row/"], "scan", "", 1),
                (["lock", "taken", "true"], "lock", "", 1),
                (["lock", "free", "sleep", "600"], "held-lock", "", 75),
                (["elect", "boss", "--observe"], "watch", "", 1)):
            with self.subTest(words), subprocess.Popen(
                    [cluster.BIN, *words, "--router", self.c.router_address], text=True,
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                    env=cluster.environment()) as command:
                try:
                    print(statements, end="", file=command.stdin, flush=True)
                    while kind == "scan" and command.stdout:
                        if next(command.stdout).endswith("pause\n"):
                            break
                    self.end(f"flotilla {words[0]}", kind)
                    _, error = command.communicate("put shell late\ncommit\n", PATIENCE_S)
                finally:
                    command.kill()
                self.assertEqual(command.returncode, code, error)
                self.assertIn("operator", error)


if __name__ == "__main__":
    unittest.main()
