#!/usr/bin/python3
"""One command names a hot row deep in a table, or the key that transactions conflict on."""

# Takes about 20 s.
# Only in CI: it needs ten seconds of processor time or more.
# Loads the machine: advice needs 100 writes a second of one row.

import itertools
import shlex
import threading
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
from drivers import Driver
from histories import flotilla
from lock_wait import conflict, lock_wait
from metrics import metric

PATIENCE_S = 60
pack = flotilla.tuples.pack


class HotSpots(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(cluster.Cluster(nodes=1, split_keys="m"))
        self.db = self.enterContext(flotilla.Client(self.c.router_address, timeout=PATIENCE_S))

    def text(self, *arguments: str) -> str:
        code, out, err = cluster.run([*arguments, "--placement", self.c.placement_address])
        self.assertEqual(code, 0, err)
        return str(out)

    def expect_conflicts(self, counts: dict[str, int]) -> None:
        def are_listed() -> bool:
            keys = self.c.admin("contention")["conflicts"]["keys"]
            return {one["tuple"] or one["key"]: one["count"] for one in keys} == counts
        self.assertEqual(metric(self.c.nodes[0], "range_conflicts_total"), sum(counts.values()))
        cluster.wait_until("the conflicts are listed", are_listed, PATIENCE_S, 0.2)

    def conflict_once(self, read: Callable[[Any], Any], written: bytes, *puts: str) -> None:
        runs = itertools.count()

        def run(txn: Any) -> None:
            read(txn)
            if next(runs) == 0:
                self.db.put(written, "rival")
            for key in puts:
                txn.put(key, "x")
        self.db.transact(run)
        self.assertEqual(next(runs), 2)

    def test_advice_isolates_the_hot_row_and_not_its_table(self) -> None:
        table = ("a tenant with a rather long name", "file system", "inode")
        shown = '("a tenant with a rather long name", "file system", "inode", 777)'
        others = itertools.count(1000)

        def write(number: int) -> None:
            inode = 777 if number % 20 < 9 else next(others)
            self.db.write(*[flotilla.put(pack((*table, inode, field)), "x") for field in range(2)])

        def advice() -> list[str]:
            list(pool.map(write, range(600)))
            return [line for line in self.text("admin", "hot").splitlines() if "isolate" in line]
        with ThreadPoolExecutor(16) as pool:
            command, = cluster.wait_until("there is advice", advice, 3 * PATIENCE_S)
        self.assertEqual(shlex.split(command),
                         ["flotilla", "admin", "isolate", "--tuple", "--prefix", shown])
        self.assertIn('"inode") (its other keys)\n', self.text("top"))
        self.c.admin(*shlex.split(command)[2:], "--no-wait")
        cluster.wait_until("only the row is marked", lambda: [
            one["tuple"] for one in self.c.admin("hot")["keys"]["writes"] if one["isolated"]
        ] == [shown], PATIENCE_S, 0.2)

    def test_a_conflict_counts_at_the_key_that_was_read(self) -> None:
        row = pack(("fs", "inode", 7))
        self.conflict_once(lambda txn: txn.get_many(["a/calm", row]), row, "a/entry")
        self.conflict_once(lambda txn: list(txn.scan("b/")), b"b/dir/new", "a/entry")
        for _ in range(2):  # across ranges, behind guards that hold
            self.conflict_once(lambda txn: txn.get_many(["a/calm", "y/calm", "z/dir/size"]),
                               b"z/dir/size", "a/entry", "z/entry")
        with self.assertRaises(flotilla.Refused):  # a condition that fails is no conflict
            self.db.write(flotilla.insert(row, "again"))
        self.expect_conflicts({'("fs", "inode", 7)': 1, "b/dir/new": 1, "z/dir/size": 2})
        self.assertRegex(self.text("admin", "contention"),
                         r"MOST CONFLICTS.*\n +50% +2 .* z/dir/size\n +25% +1 .*\(\"fs\", ")

    def test_commits_that_go_in_one_group_count_each(self) -> None:
        callers, rounds = 16, 4
        all_have_read = threading.Barrier(callers, lambda: self.db.put("z/dir", "rival"))

        def call(caller: int) -> None:
            runs = itertools.count()

            def run(txn: Any) -> None:
                txn.get_many([f"a/calm/{caller}", f"y/calm/{caller}", "z/dir"])
                txn.put(f"a/entry/{caller}", "x")
                txn.put(f"z/entry/{caller}", "x")
                if next(runs) == 0:
                    all_have_read.wait(PATIENCE_S)
            self.db.transact(run)
        with ThreadPoolExecutor(callers) as pool:
            for _ in range(rounds):
                list(pool.map(call, range(callers)))
        self.expect_conflicts({"z/dir": callers * rounds})

    def test_top_shows_conflicts_beside_waits(self) -> None:
        conflict(self.c.router_address, "a/read")
        self.expect_conflicts({"a/read": 1})
        with lock_wait(self.c.router_address, "a/locked"):
            cluster.wait_until("the wait is shown", lambda: "WAITS LOCKED KEYS\n    1 a/locked\n"
                               in self.text("top"), PATIENCE_S, 0.2)
        self.assertRegex(self.text("top"), r"MOST CONFLICTS.*\n +100% +1 a/read\n")

    def test_conflicts_count_whether_a_router_or_the_c_library_runs_the_transaction(self) -> None:
        for language in "c", "python":
            with Driver(language, self.c.router_address) as driver:
                driver.expect(f"rewrite slow/{language}", "read")
                self.db.put(f"slow/{language}", "rival")
                driver.expect("value", "read")
                driver.expect("value")
        self.expect_conflicts({"slow/c": 1, "slow/python": 1})


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
