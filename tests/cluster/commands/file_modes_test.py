#!/usr/bin/python3
"""Keys and directories of other owners: what a server accepts, and that its advice leads out."""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import unittest

import cluster
from cluster import Cluster, wait_until

SERVICE, STRANGER = 65534, 65533  # a user and a group each

cluster.need_binary()
if os.geteuid() != 0:
    cluster.skip("only root can start a server as another user")


class FileModes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(contextlib.closing(Cluster(nodes=0, ranges=1, secure=True)))
        os.chmod(cls.c.directory, 0o1777)
        cls.program = shutil.copy(cluster.BIN, cls.c.path("flotilla"))  # where all can reach it

    def setUp(self):
        self.home = pathlib.Path(self.c.path("the service's home"))
        self.addCleanup(shutil.rmtree, self.home)
        self.certs = shutil.copytree(self.c.certs("placement"), self.home / "certs")
        self.key, self.data = self.certs / "tls.key", self.home / "data"
        self.data.mkdir(0o700)
        for path in (self.home, *self.home.rglob("*")):
            os.chown(path, SERVICE, SERVICE)

    def give(self, path, user, group, mode):
        os.chown(path, user, group)
        path.chmod(mode)

    def start(self):
        """Starts and stops a server as SERVICE: (whether it got ready, its log)."""
        server = cluster.Process(
            "service", self.c.directory,
            ["placement", "--data-dir", self.data, "--certs-dir", self.certs,
             "--listen", "127.0.0.1:0"], port=0, program=self.program,
            wrapper=["setpriv", f"--reuid={SERVICE}", f"--regid={SERVICE}", "--clear-groups",
                     "--pdeathsig", "KILL"])
        pathlib.Path(server.log_path).unlink(missing_ok=True)
        server.launch()
        wait_until("it is ready or has ended",
                   lambda: not server.running() or os.path.exists(server.ready_path))
        ready = server.running()
        server.kill()
        return ready, server.log()

    def follow(self, text):
        advice = re.search(r"; (as root, )?run `([^`]*)`", text)
        self.assertTrue(advice, text)
        user = 0 if advice[1] else SERVICE
        subprocess.run(advice[2], shell=True, check=True, user=user, group=user, cwd="/")

    def expect_a_way_out(self):
        ready, log = self.start()
        self.assertFalse(ready, log)
        self.follow(log)
        ready, log = self.start()
        self.assertTrue(ready, log)

    def test_a_key_of_root_that_the_group_may_read_is_accepted(self):
        for mode in (0o440, 0o640):
            self.give(self.key, 0, SERVICE, mode)
            self.assertTrue(*self.start())

    def test_the_advice_for_a_key_leads_out(self):
        for user, group, mode in ((0, SERVICE, 0o660), (0, 0, 0o644), (0, 0, 0o600),
                                  (0, STRANGER, 0o640), (SERVICE, SERVICE, 0o640),
                                  (SERVICE, SERVICE, 0o000), (STRANGER, SERVICE, 0o640)):
            with self.subTest(user=user, group=group, mode=oct(mode)):
                self.give(self.key, user, group, mode)
                self.expect_a_way_out()

    def test_the_advice_for_certificates_leads_out(self):
        self.give(self.certs / "ca.crt", 0, 0, 0o600)
        self.expect_a_way_out()
        self.give(self.certs, 0, 0, 0o700)
        self.expect_a_way_out()

    def test_the_advice_for_a_data_directory_leads_out(self):
        engine = self.data / "engine"
        for path, mode in ((self.data, 0o755), (self.data, 0o777), (self.data, 0o700),
                           (engine, 0o700), (engine, 0o777)):
            with self.subTest(path=path.name, mode=oct(mode)):
                self.give(path, 0, 0, mode)
                self.expect_a_way_out()

    def test_the_advice_for_a_volume_of_the_group_does_not_lock_the_service_out(self):
        self.give(self.data, 0, SERVICE, 0o2770)
        ready, log = self.start()
        self.assertTrue(ready, log)
        self.follow(log)
        ready, log = self.start()
        self.assertTrue(ready, log)
        self.assertNotIn("directory_open_to_group", log)


if __name__ == "__main__":
    unittest.main()
