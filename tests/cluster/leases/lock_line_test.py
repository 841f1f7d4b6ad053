#!/usr/bin/python3
"""The line of a lock on real processes: KeyValue.Lock, and the clients that wait in it."""

# Takes about 4 s.

import concurrent.futures
import contextlib
import sys
import unittest

import grpc

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")

import flotilla  # noqa: E402
from flotilla.v1 import kv_pb2 as kv  # noqa: E402

LONG_MS = 600_000


class Line(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))
        cls.db = cls.enterClassContext(flotilla.Client(cls.c.router_address, timeout=60))

    def setUp(self):
        self.key = self.id().encode()
        self.connect()

    def connect(self):
        """An idle channel learns only from its next call that its server has gone."""
        channel = cluster.grpc_channel(self.c.router_address,
                                       [("grpc.use_local_subchannel_pool", 1)])
        self.call = self.enterContext(channel).unary_unary(
            "/flotilla.v1.KeyValue/Lock", kv.LockRequest.SerializeToString,
            kv.LeaseResponse.FromString)

    def lease(self):
        return self.db.lease(LONG_MS / 1000, keep_alive=False)

    def ask(self, lease, timeout=60, **fields):
        return self.call.future(kv.LockRequest(lease=lease.id, key=self.key, **fields),
                                timeout=timeout, wait_for_ready=True)

    def enter(self):
        lease = self.lease()
        self.assertEqual(self.ask(lease, keep_place=True).result().result, kv.LeaseResponse.REFUSED)
        return lease

    def gets_it(self, lease):
        answer = self.ask(lease, wait_ms=50_000).result()
        self.assertEqual((answer.result, answer.write.version),
                         (kv.LeaseResponse.DONE, self.db.get(self.key).version))

    def test_a_place_outlasts_a_deadline_and_its_router(self):
        self.db.put(self.key, "")
        first, second = self.enter(), self.enter()
        late = self.ask(first, timeout=0.2, wait_ms=LONG_MS, keep_place=True)
        self.assertEqual(late.code(), grpc.StatusCode.DEADLINE_EXCEEDED)
        for end in self.c.router.stop, self.c.router.kill:
            lost = self.ask(first, wait_ms=LONG_MS, keep_place=True)
            self.ask(second, wait_ms=50, keep_place=True).result()
            end()
            self.assertEqual(lost.code(), grpc.StatusCode.UNAVAILABLE)
            self.c.router.start()
            self.connect()
            self.db.get(self.key)
        self.db.delete(self.key)
        self.assertEqual(self.ask(second, keep_place=True).result().result,
                         kv.LeaseResponse.REFUSED)
        self.gets_it(first)
        first.revoke()
        self.gets_it(second)

    def test_a_cancelled_call_leaves_the_line(self):
        self.db.put(self.key, "")
        first, second = self.enter(), self.enter()
        gone = self.ask(first, wait_ms=LONG_MS, keep_place=True)
        self.ask(second, wait_ms=200, keep_place=True).result()
        gone.cancel()
        self.db.delete(self.key)
        self.gets_it(second)

    def test_bad_input_is_explained(self):
        for fields, text in (({"key": b"k"}, "needs a lease"), ({"lease": 1}, "key"),
                             ({"key": b"k", "lease": 1, "wait_ms": LONG_MS + 1}, "600,000")):
            failed = self.call.future(kv.LockRequest(**fields), timeout=60)
            self.assertEqual(failed.code(), grpc.StatusCode.INVALID_ARGUMENT)
            self.assertIn(text, failed.details())

    def test_the_clients_do_not_overtake(self):
        self.db.put(self.key, "")
        first = self.enter()
        self.db.delete(self.key)
        with self.assertRaises(flotilla.Conflict), self.db.lock(self.key, wait=0.05):
            pass
        code, _, err = cluster.run(["lock", self.key.decode(), "--no-wait", "--router",
                                    self.c.router_address, "true"])
        self.assertEqual((code, "others are waiting" in err), (1, True), err)
        first.revoke()
        with self.db.lock(self.key, wait=0) as lock:
            self.assertTrue(lock.held)

    def test_a_crowd_shares_the_lock_with_clients_that_race(self):
        holders = []

        def hold(token):
            holders.append(token)
            self.assertEqual((self.db.get(self.key).version, holders[-1]), (token, token))

        def queue():
            with self.db.lock(self.key, ttl=600) as lock:
                hold(lock.token)

        def race():
            steps = flotilla.if_absent(self.key), flotilla.put(self.key, "")
            with self.lease() as lease:
                while True:
                    with contextlib.suppress(flotilla.Refused):
                        return hold(self.db.write(*steps, lease=lease.id).version)

        with concurrent.futures.ThreadPoolExecutor(22) as pool:
            for turn in [pool.submit(turn) for turn in [queue] * 20 + [race] * 2]:
                turn.result()
        self.assertEqual((len(holders), holders), (22, sorted(set(holders))))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
