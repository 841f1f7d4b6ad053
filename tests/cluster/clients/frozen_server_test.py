#!/usr/bin/python3
"""A transaction that waits for a lock tells a live server from a frozen one, without pings."""

# Takes about 20 s.

import contextlib
import queue
import sys
import unittest

import cluster
from drivers import DRIVERS, Driver, each
from http2_proxy import Http2Proxy


class WaitForALock(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        self.node = f"127.0.0.1:{self.c.nodes[0].port}"
        self.kv, services = cluster.generated_client(self.c.directory)
        self.store = services.KeyValueStub(self.enterContext(cluster.grpc_channel(self.node)))

    @contextlib.contextmanager
    def locking(self, *headers):
        """Yields the messages of a transaction that begins, and asks for the lock."""
        steps = queue.SimpleQueue()
        steps.put(self.kv.TransactRequest(begin={}))
        steps.put(self.kv.TransactRequest(get={"key": b"count"}, for_update=True))
        messages = self.store.Transact(iter(steps.get, None), metadata=headers, timeout=120)
        try:
            yield messages
        finally:
            steps.put(None)

    @contextlib.contextmanager
    def holding(self):
        with self.locking() as messages:
            next(messages)
            self.assertTrue(next(messages).HasField("read"))
            yield

    def wait_in_line(self, count):
        cluster.wait_until(f"{count} wait for the lock", lambda: (
            len(self.c.admin("contention")["waits"]) >= count))

    def hear_heartbeats(self):
        """All who are in line have then waited long enough to get some too."""
        with self.locking(("flotilla-heartbeats", "1")) as messages:
            self.assertTrue(next(messages).sends_heartbeats)
            for _ in range(3):
                self.assertEqual(next(messages), self.kv.TransactResponse(heartbeat=True))

    def test_a_stream_without_the_header_gets_one_message_for_each_step(self):
        with self.holding():
            messages = self.enterContext(self.locking())
            self.assertFalse(next(messages).sends_heartbeats)
            self.wait_in_line(1)
            self.hear_heartbeats()
        self.assertTrue(next(messages).HasField("read"))

    def test_a_wait_that_runs_out_of_time_blames_the_holder(self):
        """On a machine that stalls, the client's own time-out may come first."""
        def scenario(language):
            with Driver(language, self.node, 1500) as driver:
                cluster.wait_until(f"{language} blames the holder", lambda: (
                    "behind another transaction" in driver.expect("increment count", "not-done")))

        with self.holding():
            each(scenario, DRIVERS)

    def test_every_client_leaves_a_frozen_server_before_its_deadline(self):
        proxy = self.enterContext(Http2Proxy(self.c.router_address))
        waiters = [self.enterContext(Driver(language, f"{proxy.address},{self.node}", 80000))
                   for language in DRIVERS]
        with self.holding():
            for waiter in waiters:
                waiter.send("increment count")
            self.wait_in_line(len(waiters))
            self.hear_heartbeats()
            self.c.router.pause()
            self.addCleanup(self.c.router.resume)
        self.assertEqual({waiter.language: waiter.read() for waiter in waiters},
                         dict.fromkeys(DRIVERS, "ok"))
        waiters[0].expect("get count", f"ok {len(waiters)}")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
