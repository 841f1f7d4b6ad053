#!/usr/bin/python3
"""A continuous backup prunes itself when told to, and a failed prune does not stop it."""

import pathlib
import unittest
from typing import Any

import cluster
from backups import PATIENCE_S, Backup, seconds_of
from cluster import Cluster, wait_until

BRISK = "--continuous", "--interval", "100ms", "--full-every", "1s"


class KeepFor(unittest.TestCase):
    def setUp(self) -> None:
        self.servers = self.enterContext(Cluster(nodes=1, secure=False))
        self.backup = Backup(self.servers.path("backup"))
        self.put()

    def put(self) -> None:
        self.assertEqual(cluster.run(["put", "a", "1", "--router", self.servers.router_address,
                                      "--timeout-ms", 60000])[0], 0)

    def agent(self, *options: str) -> Any:
        agent = self.backup.agent(self.servers, *options).launch()
        self.addCleanup(lambda: agent.running() and agent.kill())
        return agent

    def pieces(self) -> set[pathlib.Path]:
        return set(pathlib.Path(self.backup.url).glob("piece/[0-9]*"))

    def test_old_copies_go_and_the_period_stays(self) -> None:
        for options in ([*BRISK, "--keep-for", "7"], [*BRISK, "--keep-for", "0s"],
                        ["--continuous", "--keep-for", "6m"], ["--keep-for", "7d"]):
            self.assertEqual(self.agent(*options).wait(PATIENCE_S), 2)
        self.assertEqual(self.agent("--keep-history").wait(PATIENCE_S), 0)
        first = self.pieces()
        self.assertTrue(first)
        agent = self.agent(*BRISK, "--keep-for", "2s")
        wait_until("the first copy is gone", lambda: not first & self.pieces(), PATIENCE_S, 0.2)
        agent.kill()
        (window,) = self.backup.command("backup", "list")["windows"]
        oldest, newest = (int(window[f"{end}_version"]) for end in ("first", "last"))
        self.assertGreaterEqual(round(seconds_of(newest) - seconds_of(oldest), 3), 2)
        self.assertTrue(self.backup.command("backup", "verify")["ok"])
        self.backup.restore(self.servers, "--at", oldest, "--prefix", "a", "--into", "b")

    def test_the_backup_goes_on_after_a_failed_prune(self) -> None:
        self.assertEqual(self.agent("--keep-history").wait(PATIENCE_S), 0)
        self.pieces().pop().unlink()
        agent = self.agent(*BRISK, "--keep-for", "1h")
        wait_until("it warns", lambda: "pruning it failed" in agent.log(), PATIENCE_S, 0.2)
        self.backup.wait_restorable(agent, self.backup.newest() + 1)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
