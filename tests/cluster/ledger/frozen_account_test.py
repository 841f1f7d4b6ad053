#!/usr/bin/python3
"""All payments guard one flag, in groups. A write of that flag gets through, and then holds."""

# Takes about 5 s.

import os
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster
from metrics import Growth

PAYERS = 48


class Freezing(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(cluster.Cluster(split_keys="h,p"))
        cls.kv, services = cluster.generated_client(cls.servers.directory)
        channel = cls.enterClassContext(cluster.grpc_channel(cls.servers.router_address))
        cls.store = services.KeyValueStub(channel)

    def write(self, *operations, guards=()):
        request = self.kv.WriteRequest(request_id=os.urandom(8), guards=guards,
                                       operations=operations)
        return self.store.Write(request, timeout=60)

    def add(self, key, delta):
        return self.kv.Operation(key=key, add=self.kv.Add(delta=delta, escrow=True))

    def pay_until_refused(self, payer, flag, stop):
        """Returns the versions of its payments."""
        versions = []
        while not stop.is_set():
            answer = self.write(self.add(b"a/%d" % payer, -1), self.add(b"k/" + flag, 1),
                                guards=[self.kv.Guard(key=flag, exists=False)])
            if answer.version == 0:
                break
            versions.append(answer.version)
        return versions

    def freeze_under_load(self, flag, *beside):
        members = Growth("router_group_members_total", self.servers.router)
        stop = threading.Event()
        with ThreadPoolExecutor(PAYERS) as pool:
            payers = [pool.submit(self.pay_until_refused, payer, flag, stop)
                      for payer in range(PAYERS)]
            try:
                members.wait(10 * PAYERS)
                frozen_at = self.write(self.kv.Operation(key=flag, put=b"1"), *beside).version
                versions = [version for payer in payers for version in payer.result(timeout=60)]
            finally:
                stop.set()
        self.assertLess(max(versions), frozen_at)
        received = self.store.Get(self.kv.GetRequest(key=b"k/" + flag), timeout=60)
        self.assertEqual(int(received.value), len(versions))

    def test_by_a_write_of_one_range(self):
        self.freeze_under_load(b"z/frozen")

    def test_by_a_write_across_ranges(self):
        self.freeze_under_load(b"z/closed", self.kv.Operation(key=b"audit", put=b"closed"))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
