#!/usr/bin/python3
"""Keys with a ttl, from the four clients and the shell."""

# Takes about 10 s.

import subprocess
import time
import unittest
from datetime import datetime, timezone
from typing import Any

import cluster
from drivers import DRIVERS, Driver, each
from histories import command, flotilla

add, insert, put = flotilla.add, flotilla.insert, flotilla.put
DAY_S = 86400
LONG_AGO = datetime(2020, 1, 1, tzinfo=timezone.utc)


class Expiring(unittest.TestCase):
    servers: Any
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="j,t"))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))

    def shell(self, *words: str, statements: str = "") -> str:
        return subprocess.run(
            [cluster.BIN, *words, "--router", self.servers.router_address, "--timeout-ms", "60000"],
            input=statements, text=True, stdout=subprocess.PIPE, env=cluster.environment(),
            timeout=180, check=True).stdout

    def await_end(self, *keys: str) -> None:
        cluster.wait_until(f"{keys} expire", lambda: not any(self.db.get_many(keys)), 60, 0.1)

    def test_each_client_lets_keys_expire_and_repeats_nothing(self) -> None:
        def scenario(language: str) -> None:
            with Driver(language, self.servers.router_address) as driver:
                lone, pair = f"lone/{language}", (f"row/{language}", f"index/{language}")
                began = time.monotonic()
                version = driver.expect(f"expire {lone} 1000 {lone}")
                driver.expect(f"expire_in_txn {' '.join(pair)} 1000")
                self.await_end(lone, *pair)
                self.assertGreaterEqual(time.monotonic() - began, 1)
                self.assertEqual(driver.expect(f"expire {lone} 1000 {lone}"), version)
                self.assertIsNone(self.db.get(lone))
                driver.expect(f"expire {lone} 2000 {lone}", "refused request_id_reused")
                driver.expect(f"expire_in_txn {' '.join(pair)} 600000")
                driver.expect(f"expire_in_txn {' '.join(pair)} 600000", "refused exists")
        each(scenario, DRIVERS)

    def test_the_shell_lets_keys_expire(self) -> None:
        self.shell("txn", statements="put shell/0 v\nttl 1s\ninsert shell/1 v\nput shell/2 v\n"
                                     "ttl off\nput shell/3 v\ncommit\n")
        self.shell("write", "--ttl", "1s", "--insert", "shell/4 v", "--put", "shell/5 v")
        self.shell("put", "shell/6", "v", "--ttl", "1s")
        self.shell("put", "shell/7", "v", "--ttl", "1s", "--idempotency-key", "shell")
        self.await_end(*(f"shell/{number}" for number in (1, 2, 4, 5, 6, 7)))
        self.assertEqual([row.key for row in self.db.scan("shell/")],
                         [b"shell/0", b"shell/3"])
        for ttl, said in ("5", "unit"), ("", "is empty"):
            error = command(self.servers, "write", "--ttl", ttl, "--add", "n 1", code=2)
            self.assertIn(said, error)

    def test_a_ttl_needs_no_lease_and_no_room_in_a_write(self) -> None:
        keys = [f"{'az'[number % 2]}/session/{number}" for number in range(9000)]
        self.db.write(*(put(key, "v", ttl=100 * DAY_S) for key in keys))
        self.assertEqual(len({row.expires_at for row in self.db.get_many(keys)}), 1)
        self.assertEqual(self.shell("lease", "list", "--json"), "")

    def test_a_scan_over_ranges_shows_no_key_that_was_overdue(self) -> None:
        """Its last range has a backlog, so the scan must start over."""
        kept = [f"{letter}/scan".encode() for letter in "iksu"]
        self.db.write(*(put(key, "v") for key in kept))
        for _ in range(3):
            self.db.write(*(put(f"v/{number}", "v", expires_at=LONG_AGO) for number in range(9000)),
                          put("u/scan/late", "v", expires_at=LONG_AGO.replace(year=2021)))
            rows = self.db.scan(start="i", end="v")
            self.assertEqual([row.key for row in rows if b"/scan" in row.key], kept)

    def test_a_count_waits_for_a_backlog_in_its_last_range(self) -> None:
        self.db.put("i/count", "v")
        before = self.db.count(start="i", end="w")
        for first in range(0, 45000, 9000):
            self.db.write(*(put(f"u/count/{number}", "v", expires_at=LONG_AGO)
                            for number in range(first, first + 9000)))
        self.assertEqual(self.db.count(start="i", end="w"), before)

    def test_a_ttl_goes_with_keys_holds_and_other_leases(self) -> None:
        db = self.db
        for replayed in False, True:
            done = db.write(insert("with/key", "v", ttl=1), add("with/count", 1),
                            idempotency_key="with", same_steps=True)
            self.assertEqual((done.replayed, done.numbers), (replayed, (1,)))
        hold = db.hold(add("with/seats", 1), put("with/reserved", "v", ttl=1), ttl=600)
        db.confirm(hold.id, put("with/confirmed", "v", ttl=1))
        with db.lease(ttl=600, keep_alive=False) as lease:
            def step(txn: flotilla.Transaction) -> None:
                txn.get("with/locked", for_update=True)
                txn.put("with/locked", "v", ttl=1)
                txn.put("with/leased", "v", lease=lease.id)
            db.transact(step)
            self.await_end("with/key", "with/reserved", "with/confirmed", "with/locked")
            self.assertEqual([row.key for row in db.scan("with/")],
                             [b"with/count", b"with/leased", b"with/seats"])

    def test_what_cannot_expire_changes_nothing(self) -> None:
        db, key = self.db, "never"
        with self.assertRaisesRegex(flotilla.Invalid, "with a journal cannot expire"):
            db.write(add(key, 1, journal=True, ttl=60))
        with self.assertRaisesRegex(flotilla.Invalid, "either a ttl or a lease"):
            db.write(put(key, "1", ttl=60), lease=1)
        with self.assertRaisesRegex(flotilla.Invalid, "either a ttl or a lease"):
            db.transact(lambda txn: txn.put(key, "1", ttl=60, lease=1))
        with self.assertRaisesRegex(flotilla.Invalid, "cannot have a ttl"):
            db.hold(add(key, 1), ttl=60, on_confirm=[put("step", "1", ttl=60)])
        self.assertIsNone(db.get(key))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
