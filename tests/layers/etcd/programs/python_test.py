#!/usr/bin/python3
"""Debian's Python clients of etcd, unchanged: etcd3 over gRPC, and etcd3gw over JSON."""

import queue
import unittest

import etcd3
import etcd3gw

import cluster
import etcd_stores


class Clients(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        store = cls.enterClassContext(etcd_stores.start(["/grpc/b", "/json/b"]))
        cls.grpc = etcd3.client(*store.endpoints[0].split(":"), timeout=30)
        cls.json = etcd3gw.Etcd3Client(*store.json_endpoints[1].split(":"), timeout=30,
                                       api_path="/v3/")

    def test_grpc_keys_and_transactions(self):
        self.grpc.put("/grpc/a", b"\0\xff")
        self.grpc.put("/grpc/c", "1")
        self.assertTrue(self.grpc.replace("/grpc/c", "1", "2"))
        self.assertFalse(self.grpc.replace("/grpc/c", "1", "3"))
        rows = self.grpc.get_prefix("/grpc/", sort_order="descend")
        self.assertEqual([(value, meta.version) for value, meta in rows],
                         [(b"2", 2), (b"\0\xff", 1)])
        self.assertEqual(self.grpc.delete_prefix("/grpc/").deleted, 2)

    def test_grpc_watch_sees_a_lease_expire(self):
        answers = queue.Queue()
        self.addCleanup(self.grpc.cancel_watch, self.grpc.add_watch_callback("/brief", answers.put))
        self.grpc.put("/brief", "v", lease=self.grpc.lease(3))
        kinds = []
        while len(kinds) < 2:
            kinds += map(type, answers.get(timeout=60).events)
        self.assertEqual(kinds, [etcd3.events.PutEvent, etcd3.events.DeleteEvent])

    def test_grpc_lock(self):
        with self.grpc.lock("grpc", ttl=60) as lock:
            self.assertTrue(lock.is_acquired())
            self.assertEqual(lock.refresh()[0].TTL, 60)
        self.assertFalse(lock.is_acquired())

    def test_grpc_status_names_a_member_as_leader(self):
        self.assertIn(self.grpc.status().leader.id, [member.id for member in self.grpc.members])

    def test_json_keys_and_leases(self):
        lease = self.json.lease(600)
        self.assertTrue(self.json.create("/json/a", "1"))
        self.assertFalse(self.json.create("/json/a", "2"))
        self.json.put("/json/c", "3", lease=lease)
        self.assertEqual([value for value, _ in self.json.get_prefix("/json/")], [b"1", b"3"])
        self.assertEqual((lease.refresh(), lease.keys()), (600, [b"/json/c"]))
        lease.revoke()
        self.assertEqual(self.json.get("/json/c"), [])
        self.assertTrue(self.json.delete("/json/a"))

    def test_json_lock_excludes_another(self):
        with self.json.lock("json"):
            self.assertFalse(self.json.lock("json").acquire())
        self.assertTrue(self.json.lock("json").acquire())

    def test_json_watch_sees_a_write_over_grpc(self):
        events = []
        revision = self.grpc.put("/watched", "v").header.revision
        watch = etcd3gw.watch.Watcher(self.json, "/watched", events.append, start_revision=revision)
        self.addCleanup(watch.stop)
        row = cluster.wait_until("the event comes", lambda: events)[0]["kv"]
        self.assertEqual((row["value"], row["mod_revision"]), (b"v", str(revision)))


if __name__ == "__main__":
    unittest.main()
