#!/usr/bin/python3
"""An interrupted restore of plain keys goes on at its moment, and never mixes two."""

# Only in CI: the locks of a killed restore take seconds to lapse.

import collections
import json
import pathlib
import unittest
from typing import Any

import cluster
from backups import PATIENCE_S, Backup, stored_rows
from lock_wait import locked

KEYS = 5000  # five writes, of which two are under way at once


class InterruptedPrefix(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(cluster.Cluster(nodes=1, ranges=2, split_keys="z"))
        self.backup = Backup(self.c.path("backup"))
        self.client("put", "in/expiring", "old", "--ttl", "1h")
        self.back_up("old")

    def client(self, *words: Any) -> str:
        code, out, err = cluster.run([*words, "--router", self.c.router_address], PATIENCE_S)
        self.assertEqual(code, 0, err)
        return str(out)

    def back_up(self, value: str) -> None:
        rows = pathlib.Path(self.c.path("rows"))
        rows.write_text("".join(json.dumps({"key": f"in/{i:04}", "value": value}) + "\n"
                                for i in range(KEYS)))
        self.client("import", rows, "--overwrite")
        self.assertEqual(self.backup.agent(self.c, "--keep-history").launch().wait(PATIENCE_S), 0)

    def command(self, *options: Any, prefix: str = "in/") -> list[Any]:
        return ["restore", "--from", self.backup.url, "--prefix", prefix, "--into", "out/",
                "--placement", self.c.placement_address, *options]

    def restore(self, *options: Any, code: int = 0, prefix: str = "in/") -> str:
        result = cluster.run(self.command(*options, prefix=prefix), PATIENCE_S)
        self.assertEqual(result[0], code, result)
        return str(result[2])

    def restored(self) -> dict[bytes, int]:
        return collections.Counter(value for key, (value, _) in stored_rows(self.c).items()
                                   if key.startswith(b"out/"))

    def stop_halfway(self, *options: Any) -> Any:
        process = cluster.Process("restore", self.c.directory, self.command(*options))
        self.addCleanup(lambda: process.child and process.kill())
        with locked(self.c.router_address, "out/1500"), locked(self.c.router_address, "out/2500"):
            process.launch()
            cluster.wait_until("it writes", lambda: cluster.run(
                ["get", "out/0000", "--router", self.c.router_address])[0] == 0, PATIENCE_S)
            process.pause()
        return process

    def test_the_same_command_goes_on_and_leaves_nothing_behind(self) -> None:
        moment = self.backup.newest()
        self.stop_halfway().kill()
        self.back_up("new")
        newer = "--at", self.backup.newest()
        self.assertIn(f"--at {moment}", self.restore(*newer, "--overwrite", code=1))
        self.assertIn("--abandon", self.restore(prefix="in/1", code=1))
        self.assertIn("delete them", self.restore(*newer, "--abandon", code=1))
        self.assertIn("continuing", self.restore())
        self.assertEqual(self.restored(), {b"old": KEYS + 1})
        self.assertIn("is not empty", self.restore(code=1))
        self.assertNotIn("continuing", self.restore("--overwrite"))
        self.assertEqual(self.restored(), {b"new": KEYS, b"old": 1})

    def test_a_run_that_was_abandoned_inserts_no_more(self) -> None:
        self.check_abandoned(self.stop_halfway())

    def test_a_run_that_was_abandoned_overwrites_no_more(self) -> None:
        self.check_abandoned(self.stop_halfway("--overwrite"))

    def check_abandoned(self, first: Any) -> None:
        self.back_up("new")
        self.restore("--abandon", "--overwrite")
        first.resume()
        self.assertEqual(first.wait(PATIENCE_S), 1)
        self.assertIn("taken over", first.log())
        self.assertEqual(self.restored(), {b"new": KEYS, b"old": 1})


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
