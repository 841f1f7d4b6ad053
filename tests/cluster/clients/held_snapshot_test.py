#!/usr/bin/python3
"""A held snapshot outlasts the retention and its server, and ends with its holder."""

# Takes about 20 s.

import asyncio
import contextlib
import json
import subprocess
import sys
import time
import unittest
from typing import Any

import cluster
from cluster import Cluster, wait_until
from drivers import DRIVERS, Driver

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

PATIENCE_S = 90
RETENTION_S = 2
GRACE_MS = 30_000  # a released hold lasts so long
HOLDS_OF_USER = 8


class HeldSnapshot(unittest.TestCase):
    c: Any
    db: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(Cluster(
            nodes=1, ranges=2, secure=True,
            node_options=["--retention-s", RETENTION_S, "--testing-short-retention"]))
        cls.c.admin("settings", "set", "retention", "1h")  # overrides the node's
        cls.db = cls.enterClassContext(cls.client("root"))

    @classmethod
    def client(cls, user: str) -> Any:
        return flotilla.Client(f"127.0.0.1:{cls.c.nodes[0].port}", certs_dir=cls.c.certs(user),
                               timeout=PATIENCE_S)

    def admin(self, *words: str) -> Any:
        _, output, _ = cluster.run(
            ["admin", *words, "--json", "--placement", self.c.placement_address])
        return json.loads(output) if output else {}

    def snapshots(self, count: int) -> Any:
        def listed() -> Any:
            found = self.admin("activity", "--kind", "snapshot").get("activities", [])
            return found if len(found) == count else None
        return wait_until(f"{count} snapshots are listed", listed, PATIENCE_S, 0.2)

    def wait_released(self, versions: list[int]) -> None:
        wait_until("the holds are released", lambda: all(
            hold["expires_in_ms"] <= GRACE_MS for hold in self.admin("holds", "list")["holds"]
            if int(hold["version"]) in versions), PATIENCE_S, 0.2)

    def is_forgotten(self, version: int) -> bool:
        try:
            self.db.get("key", at=version)
        except flotilla.Invalid:
            return True
        return False

    def shell(self, addresses: str) -> Any:
        holder = self.enterContext(subprocess.Popen(
            [cluster.BIN, "current-version", "--keep", "--router", addresses,
             "--timeout-ms", str(PATIENCE_S * 1000)],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=cluster.environment()))
        self.addCleanup(holder.kill)
        return holder

    def outlast_retention(self, unheld: int) -> None:
        """It is shortened only now, so no hold has had to be quick."""
        time.sleep(RETENTION_S + 1)
        self.c.admin("settings", "set", "retention", "", "--yes")
        self.addCleanup(self.c.admin, "settings", "set", "retention", "1h")
        wait_until("older history is gone", lambda: self.is_forgotten(unheld), PATIENCE_S, 0.2)

    def test_a_held_version_outlasts_the_retention_and_servers_until_it_is_ended(self) -> None:
        addresses = f"{self.c.router_address},127.0.0.1:{self.c.nodes[0].port}"
        unheld = self.db.put("key", "unheld").version
        time.sleep(RETENTION_S / 2)  # a range forgets its history in steps
        drivers, versions = [], {}
        for language in DRIVERS:
            self.db.put("key", language)
            drivers.append(self.enterContext(Driver(language, addresses, PATIENCE_S * 1000)))
            versions[language] = int(drivers[-1].ask("snapshot 0"))
        self.db.put("key", "shell")
        shell = self.shell(addresses)
        versions["shell"] = int(shell.stdout.readline())
        self.db.put("key", "new")
        self.outlast_retention(unheld)
        for name, version in versions.items():
            self.assertEqual(self.db.get("key", at=version).text, name)
        self.assertRaises(flotilla.Invalid, self.db.snapshot, unheld)
        self.assertRaises(flotilla.Invalid, self.db.snapshot, 2 * unheld)

        for process in self.c.router, self.c.placement:
            process.kill()
        self.c.placement.start()
        self.snapshots(len(versions))
        self.c.router.start()
        with self.db.snapshot(versions["c"]) as shared:
            self.assertEqual(self.db.get("key", at=shared.version).text, "c")
        self.assertEqual([driver.ask("?") for driver in drivers], ["held"] * len(drivers))

        activities = self.snapshots(len(versions))
        self.assertCountEqual([int(each["version"]) for each in activities], versions.values())
        for activity in activities:
            self.c.admin("activity", "end", activity["id"])
        for driver in drivers:
            self.assertEqual(wait_until("the client hears of it", lambda: driver.ask("?").replace(
                "held", ""), PATIENCE_S, 0.1), "ended")
        self.assertEqual(shell.wait(PATIENCE_S), 1)
        self.wait_released(list(versions.values()))

    def test_each_hold_ends_with_its_holder(self) -> None:
        shell = self.shell(self.c.router_address)
        version = int(shell.stdout.readline())
        held = {int(hold["version"]): hold for hold in self.admin("holds", "list")["holds"]}
        self.assertGreater(held[version]["expires_in_ms"], GRACE_MS)
        shell.kill()
        self.wait_released([version])
        for language in DRIVERS:
            with Driver(language, self.c.router_address, PATIENCE_S * 1000) as driver:
                self.assertEqual(driver.ask(f"snapshot {version}"), str(version))
                driver.expect("end")
                self.wait_released([version])

    def test_only_open_snapshots_count_against_the_bound(self) -> None:
        async def fill() -> None:
            async with contextlib.AsyncExitStack() as stack:
                db = await stack.enter_async_context(flotilla.AsyncClient(
                    self.c.router_address, certs_dir=self.c.certs("root"), timeout=PATIENCE_S))
                for _ in range(HOLDS_OF_USER):
                    last = await stack.enter_async_context(db.snapshot())
                await stack.enter_async_context(db.snapshot(last.version))
                with self.assertRaises(flotilla.Unavailable):
                    await stack.enter_async_context(db.snapshot(timeout=1))

        asyncio.run(fill())
        self.db.snapshot().close()

    def test_it_needs_a_permission_to_read_for_as_long_as_it_lasts(self) -> None:
        self.c.issue("ada", "user:ada")
        self.c.admin("user", "add", "ada")
        self.c.admin("role", "add", "reader")
        self.c.admin("role", "grant", "reader", "read", "ada/")
        self.c.admin("user", "grant", "ada", "reader")
        with self.client("ada") as db:
            def open_snapshot() -> Any:
                with contextlib.suppress(flotilla.Denied):
                    return db.snapshot()

            with wait_until("the grant holds", open_snapshot, PATIENCE_S, 0.2) as snapshot:
                self.c.admin("user", "revoke", "ada", "reader")
                self.assertIsInstance(wait_until("it ends", lambda: snapshot.error, PATIENCE_S),
                                      flotilla.Denied)
            self.assertRaises(flotilla.Denied, db.snapshot)


if __name__ == "__main__":
    unittest.main()
