#!/usr/bin/python3
"""Two ranges with one replica each, on two nodes, of which one is paused. A transaction over both
keeps no key of the healthy range locked, unless its anchor lies in the stalled one; and its lock
holds back no watch and no stale read of other keys."""

import queue
import sys
import threading
import unittest

import cluster
from cluster import Cluster, wait_until
from metrics import Growth, metric

HEALTHY, NEIGHBOUR, STALLED = b"a/hot", b"b/other", b"z/far"
LONG_S = 120


class StalledRange(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(nodes=2, split_keys="m"))
        self.kv, services = cluster.generated_client(self.cluster.directory)
        channel = self.enterContext(cluster.grpc_channel(self.cluster.router_address))
        self.store = services.KeyValueStub(channel)
        self.healthy, self.stalled = (self.cluster.nodes[self.cluster.leader_of(key.decode())[1]]
                                      for key in (HEALTHY, STALLED))
        self.assertIsNot(self.healthy, self.stalled)
        self.store.Write(self.add(b"first", HEALTHY, STALLED), timeout=LONG_S)
        self.assertEqual(self.values(), [b"1", b"1"])
        self.given_up = Growth("router_transactions_stalled_total", self.cluster.router)
        self.stalled.pause()

    def add(self, request_id, *keys):
        """The first key is the anchor."""
        adds = [self.kv.Operation(key=key, add=self.kv.Add(delta=1)) for key in keys]
        return self.kv.WriteRequest(request_id=request_id, operations=adds)

    def values(self):
        return [self.store.Get(self.kv.GetRequest(key=key), timeout=LONG_S).value
                for key in (HEALTHY, STALLED)]

    def wait_rolled_back(self):
        self.given_up.wait()
        self.assertEqual(self.store.Get(self.kv.GetRequest(key=HEALTHY), timeout=30).value, b"1")

    def test_write_whose_client_has_left_frees_the_healthy_key(self):
        request = self.add(b"second", HEALTHY, STALLED)
        self.assertIsNotNone(self.store.Write.future(request, timeout=1).exception())
        self.wait_rolled_back()
        self.stalled.resume()
        self.assertEqual(self.values(), [b"1", b"1"])
        self.store.Write(request, timeout=LONG_S)
        self.assertEqual(self.values(), [b"2", b"2"])

    def test_interactive_transaction_waits_without_its_locks(self):
        step = self.kv.TransactRequest
        begin = self.kv.Begin(request_id=b"a/second", step_timeout_us=LONG_S * 1000000)
        answers = self.store.Transact(iter([
            step(begin=begin), step(write=self.add(b"", HEALTHY, STALLED)),
            step(commit=self.kv.Commit())]), timeout=LONG_S)
        self.wait_rolled_back()
        self.stalled.resume()
        self.assertEqual(list(answers)[-1].outcome.state, self.kv.Outcome.COMMITTED)
        self.assertEqual(self.values(), [b"2", b"2"])

    def test_lock_of_a_stalled_anchor_holds_back_only_its_readers(self):
        write = self.store.Write.future(self.add(b"second", STALLED, HEALTHY), timeout=LONG_S)
        wait_until("the key is locked", lambda: metric(self.healthy, "range_locks"))
        version = self.store.Put(self.kv.PutRequest(key=NEIGHBOUR, value=b"v"), timeout=30).version

        def stale(key):
            return self.store.Get(self.kv.GetRequest(key=key, mode=self.kv.READ_MODE_STALE),
                                  timeout=30)
        self.assertEqual(stale(NEIGHBOUR).version, version)
        self.assertLess(stale(HEALTHY).as_of, version)
        scan = self.kv.ScanRequest(start=b"b", end=b"c", mode=self.kv.READ_MODE_STALE)
        self.assertGreaterEqual(self.store.Scan(scan, timeout=30).as_of, version)

        beside, over = self.watch(b"b", b"c"), self.watch(b"a", b"c")
        self.assertEqual(beside.get(timeout=30), (NEIGHBOUR, b"v"))
        self.assertEqual(over.get(timeout=30), (HEALTHY, b"1"))
        self.assertIsNotNone(
            self.store.Get.future(self.kv.GetRequest(key=HEALTHY), timeout=3).exception())
        self.assertTrue(over.empty())

        self.stalled.resume()
        write.result()
        self.assertEqual(self.values(), [b"2", b"2"])
        self.assertEqual({over.get(timeout=30), over.get(timeout=30)},
                         {(HEALTHY, b"2"), (NEIGHBOUR, b"v")})

    def watch(self, start, end):
        """A queue of (key, value), from the oldest version on."""
        events = queue.Queue()
        call = self.store.Watch(self.kv.WatchRequest(
            intervals=[self.kv.Interval(start=start, end=end)], after=1))
        self.addCleanup(call.cancel)

        def listen():
            import grpc
            try:
                for answer in call:
                    for event in answer.events:
                        events.put((event.key, event.value))
            except grpc.RpcError as error:
                events.put(error)
        threading.Thread(target=listen, daemon=True).start()
        return events


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
