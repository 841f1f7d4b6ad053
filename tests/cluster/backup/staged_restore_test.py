#!/usr/bin/python3
"""A restore stages large tables beside the log, whoever dies, and processes can share it."""
# Loads the machine: every replica builds large tables at once.

import ctypes
import fcntl
import json
import os
import pathlib
import signal
import statistics
import tempfile
import unittest

import cluster
from backups import Backup
from cluster import run, wait_until

MIB = 1 << 20
IN_MODIFY = 2
DATA = ["--keys", 15_000, "--value-bytes", 4096, "--random-values"]
CALM = ("--election-timeout-ms", 2000)  # a new leader reads its tables back again


def tables(c, node, folder="**"):
    return list(pathlib.Path(c.path(f"node{node + 1}")).glob(f"{folder}/*.sst"))


def staged(c, node):
    return tables(c, node, "**/ingest")


class StagedRestore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.backup = Backup(cls.enterClassContext(tempfile.TemporaryDirectory()) + "/backup")
        with cluster.Cluster(nodes=1, ranges=1) as c:
            code, _, err = run(["bench", "put", *DATA, "--preload", "--preload-batch", 64,
                                "--count", 1, "--clients", 2, "--no-verify", "--timeout-ms", 60_000,
                                "--router", c.router_address], 300)
            assert code == 0, err
            # A piece also ends with the interval, and a restore splits between pieces.
            assert cls.backup.agent(c, "--interval", "1h").launch().wait(120) == 0

    def launch(self, c, name, *options):
        process = cluster.Process(name, c.directory, [
            "restore", "--from", self.backup.url, "--placement", c.placement_address, "--json",
            *options]).launch()
        self.addCleanup(lambda: process.child and process.kill())
        return process

    def kill_at_staging(self, c, node, victim):
        """The kernel sends the signal at the first write, since a test that looks can be late."""
        folder, = pathlib.Path(c.path(f"node{node + 1}")).glob("**/ingest")
        libc = ctypes.CDLL(None)
        events = libc.inotify_init1(os.O_CLOEXEC)
        self.addCleanup(os.close, events)
        fcntl.fcntl(events, fcntl.F_SETOWN, victim.child.pid)
        fcntl.fcntl(events, fcntl.F_SETSIG, signal.SIGKILL)
        fcntl.fcntl(events, fcntl.F_SETFL, os.O_ASYNC)
        self.assertGreater(libc.inotify_add_watch(events, bytes(folder), IN_MODIFY), 0)

    def keys_of(self, process):
        self.assertEqual(process.wait(240), 0, process.tail())
        return next(json.loads(line) for line in process.log().splitlines()
                    if line.startswith("{"))["keys"]

    def expect_complete(self, c):
        code, _, err = run(["bench", "get", *DATA, "--no-preload", "--count", 1,
                            "--router", c.router_address], 240)
        self.assertEqual(code, 0, err)
        self.assertIn(f"verified {DATA[1]} keys", err)
        c.admin("check")
        wait_until("no table is left", lambda: not any(staged(c, node) for node in range(3)), 60)

    def test_the_tables_are_large(self):
        with cluster.Cluster(nodes=3, ranges=1, node_options=CALM) as c:
            self.assertEqual(self.keys_of(self.launch(c, "restore")), DATA[1])
            self.expect_complete(c)
            for node in range(3):
                sizes = [size for table in tables(c, node) if (size := table.stat().st_size) > MIB]
                self.assertGreater(statistics.median(sizes), 16 * MIB)

    def test_ranges_spread_while_they_are_empty_and_split_after_the_opening(self):
        with cluster.Cluster(nodes=6, ranges=1, schedulers=True,
                             node_options=(*CALM, "--split-bytes", 4 * MIB)) as c:
            restore, seen = self.launch(c, "restore"), []

            def has_ended():
                if (status := c.status()) and status["restoring"]:
                    seen.append(status["ranges"])
                return not restore.running()
            wait_until("the restore has ended", has_ended, 240)
            self.assertEqual(self.keys_of(restore), DATA[1])
            self.assertEqual(max(map(len, seen)), 4)
            self.assertGreater(len({node for row in seen[-1] for node in row["nodes"]}), 3)
            wait_until("they split", lambda: len(c.wait_led(60)["ranges"]) > 4, 120, poll_s=0.5)

    def test_a_node_dies_while_it_stages_and_comes_back_at_the_end(self):
        with cluster.Cluster(nodes=3, ranges=1, node_options=CALM) as c:
            self.kill_at_staging(c, 2, c.nodes[2])
            restore = self.launch(c, "restore")
            self.assertEqual(c.nodes[2].wait(120), -signal.SIGKILL)
            self.assertTrue(staged(c, 2))
            self.assertEqual(self.keys_of(restore), DATA[1])
            c.nodes[2].start()
            self.expect_complete(c)

    def test_two_processes_finish_the_share_of_a_third(self):
        """On one node: a new leader knows no claims, so both would fill its range."""
        with cluster.Cluster(nodes=1, ranges=1) as c:
            c.placement.pause()  # the restore must not begin before the watch
            dying = self.launch(c, "dying", "--share")
            self.kill_at_staging(c, 0, dying)
            c.placement.resume()
            self.assertEqual(dying.wait(120), -signal.SIGKILL)
            others = [self.launch(c, f"restore{i}", "--share") for i in range(2)]
            self.assertLessEqual(sum(map(self.keys_of, others)), DATA[1])
            self.expect_complete(c)


if __name__ == "__main__":
    unittest.main(verbosity=2)
