#!/usr/bin/python3
"""In every client, an answer within the deadline counts, and slowness adds no work."""

# Takes about 35 s.
# Only in CI: it waits until attempts are overdue.

import concurrent.futures
import contextlib
import itertools
import select
import socket
import sys
import time
import unittest
from collections.abc import Callable

import cluster
from cluster import wait_until
from drivers import DRIVERS, Driver, each
from dropper import Dropper

TIMEOUT_MS = 20000
numbers = itertools.count()


def fresh() -> str:
    return f"key-{next(numbers):04}"


class Deadlines(unittest.TestCase):
    node: int  # its port

    @classmethod
    def setUpClass(cls) -> None:
        servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        cls.node = servers.nodes[0].port

    def answer_late(self, language: str, line: str,
                    check: Callable[[Driver, str], object]) -> None:
        """The answer comes when the client has turned to its second address, which is silent."""
        with (contextlib.closing(Dropper(self.node)) as first,
              socket.create_server(("127.0.0.1", cluster.free_port())) as second,
              Driver(language, f"{first.address},127.0.0.1:{second.getsockname()[1]}",
                     TIMEOUT_MS) as driver):
            key = fresh()
            driver.expect("get none")
            first.hold_answers_after(key)
            driver.send(line.format(key=key))
            wait_until("the first attempt has arrived", lambda: first.held is not None)
            if language == "c" and line.startswith("reserve"):  # it stays with its pipe
                time.sleep(TIMEOUT_MS / 1000 / 3)
            else:
                wait_until("a second attempt begins", lambda: select.select([second], [], [], 0)[0])
            first.pass_answers()
            check(driver, key)
            if line.startswith("lock"):  # its holder goes on to watch the key
                self.assertEqual(driver.ask(""), "ok")
            else:
                self.assertEqual(first.requests_with(key), 1, f"{language}: {line}")

    def test_an_overdue_attempt_goes_on(self) -> None:
        def counted(driver: Driver, _: str) -> None:
            self.assertEqual(driver.read(), "ok 1")

        def held(driver: Driver, key: str) -> None:
            self.assertRegex(driver.read(), "^ok ")
            with Driver("c", f"127.0.0.1:{self.node}") as direct:
                direct.expect(f"get {key}", "ok 1")

        def watched(driver: Driver, key: str) -> None:
            with Driver("c", f"127.0.0.1:{self.node}") as direct:
                wait_until("the watch has begun", lambda: direct.expect(f"put {key} end")
                           and not driver.lines.empty())
            self.assertEqual((driver.read(), driver.read()), (f"{key} end", "ok"))

        def locked(driver: Driver, _: str) -> None:
            self.assertRegex(driver.read(), r"^\d+$")

        def deleted(driver: Driver, _: str) -> None:
            self.assertEqual(driver.read(), "ok")

        lines = [("reserve {key} 9 -", counted), ("hold {key} 600000", held),
                 ("watch {key} 0", watched), ("lock {key} 0 turns", locked),
                 ("delete_span {key}", deleted)]
        trials = [(language, *line) for language in DRIVERS for line in lines
                  if (language, line[1]) not in [("c", watched), ("c", deleted)]]
        with concurrent.futures.ThreadPoolExecutor(len(trials)) as pool:
            list(pool.map(lambda trial: self.answer_late(*trial), trials))

    def test_a_slow_step_of_a_transaction_goes_on(self) -> None:
        """The router lives, but its node stands still for longer than a server may be silent."""
        with cluster.Cluster(nodes=1, ranges=1, secure=False) as c, contextlib.ExitStack() as stack:
            router = stack.enter_context(contextlib.closing(Dropper(c.router.port)))
            drivers = {fresh(): stack.enter_context(Driver(language, router.address, 60000))
                       for language in DRIVERS if language != "c"}  # its steps have a time-out
            for driver in drivers.values():
                driver.expect("get none")
            c.nodes[0].pause()
            for name, driver in drivers.items():
                driver.send(f"book booked-{driver.language} seat-{driver.language} {name}")
            time.sleep(9)
            c.nodes[0].resume()
            for name, driver in drivers.items():
                self.assertEqual(driver.read(), "ok", driver.language)
                self.assertEqual(router.requests_with(name), 1, f"runs in {driver.language}")

    def test_answers_that_are_all_slow_are_asked_for_once(self) -> None:
        """Each takes more than half of the deadline. A busy machine only needs more rounds."""
        def scenario(language: str) -> None:
            with (contextlib.closing(Dropper(self.node)) as slow,
                  Driver(language, f"{slow.address},{slow.address}", 1500) as driver):
                def asks_once(line: str) -> bool:
                    key = fresh()
                    answer = driver.ask(line.format(key=key))
                    return bool(answer.startswith("ok") and slow.requests_with(key) == 1)

                wait_until("it is connected", lambda: asks_once("hold {key} 600000"))
                slow.latency_s = 0.9
                wait_until(f"{language} asks once", lambda: all(
                    map(asks_once, ["hold {key} 600000", "reserve {key} 9 -"])), 60)

        each(scenario, DRIVERS)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
