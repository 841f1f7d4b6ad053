#!/usr/bin/python3
"""What the gateway has stored comes back from a backup: revisions, the largest values, leases."""

# Only in CI: it needs several seconds of processor time.

import json
import os
import subprocess
import tempfile
import unittest

import cluster


class EtcdBackup(unittest.TestCase):
    def start(self):
        self.address = f"127.0.0.1:{cluster.free_port()}"
        return cluster.Cluster(nodes=1, ranges=1, secure=False,
                               node_options=["--etcd-listen", self.address])

    def ctl(self, *words, value=None):
        return json.loads(subprocess.run(
            ["etcdctl", f"--endpoints={self.address}", "--dial-timeout=30s", "-w=json",
             "--command-timeout=30s", *words], input=value, env={"PATH": os.environ["PATH"]},
            stdout=subprocess.PIPE, check=True).stdout)

    def flotilla(self, servers, *words):
        code, _, said = cluster.run([*words, "--placement", servers.placement_address])
        self.assertEqual(code, 0, said)

    def test_rows_and_leases_are_restored(self):
        target = self.enterContext(tempfile.TemporaryDirectory())
        with self.start() as servers:
            lease = "%x" % self.ctl("lease", "grant", "600")["ID"]
            self.ctl("put", "leased", "v", "--lease", lease)
            for number in 0, 1, 2, 3, 0:  # three of these exceed one import
                self.ctl("put", f"large/{number}", value=os.urandom(1420000))
            rows = self.ctl("get", "--prefix", "l")["kvs"]
            self.flotilla(servers, "backup", "run", "--to", target)
        with self.start() as servers:
            self.flotilla(servers, "restore", "--from", target)
            self.assertTrue(self.ctl("get", "--prefix", "l")["kvs"] == rows)
            self.ctl("lease", "revoke", lease)
            self.assertNotIn("kvs", self.ctl("get", "leased"))

    def test_a_prefix_replaces_values_that_have_grown(self):
        target = self.enterContext(tempfile.TemporaryDirectory())
        keys = [f"job/{number}" for number in range(16)]
        with self.start() as servers:
            for key in keys:
                self.ctl("put", key, "small")
            self.flotilla(servers, "backup", "run", "--to", target)
            for key in keys:  # together more than one write may examine
                self.ctl("put", key, value=b"x" * 1420000)
            self.flotilla(servers, "restore", "--from", target, "--prefix", "job/", "--overwrite")
            self.assertEqual([row["value"] for row in self.ctl("get", "--prefix", "job/")["kvs"]],
                             ["c21hbGw="] * len(keys))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
