#!/usr/bin/python3
"""Debian's etcdctl, unchanged, against the gateways of three nodes."""

import itertools
import json
import subprocess
import unittest

import cluster
import etcd_stores


class Etcdctl(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        etcd_stores.need_program("etcdctl", "etcd-client")
        cls.store = cls.enterClassContext(etcd_stores.start(["/kv/b", "/txn/b", "/watch/b"]))
        cls.endpoints = itertools.cycle(cls.store.endpoints)

    def arguments(self, line):
        """Each command goes to another gateway than the one before."""
        return ["--endpoints", next(self.endpoints), "--dial-timeout=30s", "--command-timeout=30s",
                *line.split()]

    def ctl(self, line, given="", fails=False):
        done = subprocess.run(["etcdctl", *self.arguments(line)], input=given, text=True,
                              capture_output=True, timeout=60)
        self.assertEqual(done.returncode != 0, fails, done.stdout + done.stderr)
        return done.stderr if fails else " ".join(done.stdout.split())

    def put(self, key, value):
        return json.loads(self.ctl(f"put {key} {value} -w json"))["header"]["revision"]

    def background(self, name, line):
        return self.enterContext(etcd_stores.running(
            cluster.Process(name, self.store.directory, self.arguments(line), program="etcdctl")))

    def wait_printed(self, process, text):
        cluster.wait_until(f"{process.name} prints {text}", lambda: text in process.log())

    def test_keys_have_a_history_until_it_is_compacted(self):
        first = self.put("/kv/a", "one")
        self.put("/kv/c", "other")
        second = self.put("/kv/a", "two")
        page = json.loads(self.ctl("get /kv/ --prefix --limit 1 -w json"))
        self.assertEqual((page["count"], page["more"]), (2, True))
        self.assertEqual([(row["create_revision"], row["mod_revision"], row["version"])
                          for row in page["kvs"]], [(first, second, 2)])
        self.assertEqual(self.ctl(f"get /kv/ --prefix --rev {first}"), "/kv/a one")
        self.ctl(f"compaction {second}")
        for _ in self.store.endpoints:
            command = ["etcdctl", *self.arguments(f"get /kv/a --rev {first}")]
            cluster.wait_until("the gateway refuses", lambda: b"revision has been compacted" in
                               subprocess.run(command, capture_output=True).stderr)
        self.assertEqual(self.ctl("del /kv/ --prefix --prev-kv"), "2 /kv/a two /kv/c other")

    def test_a_transaction_over_two_ranges_takes_either_branch(self):
        script = 'mod("/txn/a") = "0"\n\nput /txn/a 1\nput /txn/c 2\n\nget /txn/c\n\n'
        self.assertEqual(self.ctl("txn", script), "SUCCESS OK OK")
        self.assertEqual(self.ctl("txn", script), "FAILURE /txn/c 2")

    def test_a_watch_joins_past_and_new_events_of_two_ranges(self):
        first = self.put("/watch/c", "one")
        self.put("/watch/a", "two")
        watch = self.background("watch", f"watch /watch/ --prefix --rev {first}")
        self.wait_printed(watch, "two")
        self.ctl("del /watch/c")
        self.put("/watch/a", "last")
        self.wait_printed(watch, "last")
        self.assertEqual(" ".join(watch.log().split()),
                         "PUT /watch/c one PUT /watch/a two DELETE /watch/c PUT /watch/a last")

    def test_revoking_a_lease_deletes_its_key(self):
        lease = self.ctl("lease grant 600").split()[1]
        self.ctl(f"put /leased v --lease {lease}")
        self.assertIn("TTL(600)", self.ctl(f"lease keep-alive --once {lease}"))
        self.assertIn("[/leased]", self.ctl(f"lease timetolive --keys {lease}"))
        self.assertIn(lease, self.ctl("lease list"))
        self.ctl(f"lease revoke {lease}")
        self.assertEqual(self.ctl("get /leased"), "")
        self.assertIn("etcdserver: requested lease not found",
                      self.ctl(f"put /leased v --lease {lease}", fails=True))

    def test_locks_and_leadership_pass_to_the_next_in_line(self):
        for name, line in (("lock", "lock --ttl 60 /lock"), ("elect", "elect /elect me")):
            first = self.background(f"{name}1", line)
            self.wait_printed(first, f"/{name}/")
            second = self.background(f"{name}2", line)
            cluster.wait_until("the second one queues", lambda: len(
                self.ctl(f"get /{name}/ --prefix --keys-only").split()) == 2)
            self.assertEqual(second.log(), "")
            self.assertEqual(first.stop(), 0)
            self.wait_printed(second, f"/{name}/")

    def test_health_checks_succeed(self):
        self.ctl("endpoint health")
        self.assertEqual(self.ctl("alarm list"), "")
        self.assertRegex(self.ctl("endpoint status"), r", 3\.\d+\.\d+,")
        listed = self.ctl("member list")
        self.assertTrue(any(endpoint in listed for endpoint in self.store.endpoints), listed)


if __name__ == "__main__":
    unittest.main()
