#!/usr/bin/python3
"""Large and busy deletions through etcd's API, and its limit on a Txn."""

# Only in CI: it needs several seconds of processor time.

import concurrent.futures
import contextlib
import os
import threading
import unittest

import grpc

import cluster
import gateway_test
from gateway_test import call, free_address, refusal

KEYS = int(os.environ.get("ETCD_TEST_KEYS", 10100))
setUpModule = gateway_test.setUpModule


def prefix(key):
    return {"key": key + b"/", "range_end": key + b"0"}


def puts(keys, **fields):
    return [{"request_put": {"key": key, **fields}} for key in keys]


class Deletes(unittest.TestCase):
    """The node's gateway has the default options, and the router's has others."""

    @classmethod
    def setUpClass(cls):
        addresses = free_address(), free_address()
        cls.cluster = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="busy/3,folder/001000", secure=False,
            node_options=["--etcd-listen", addresses[0]],
            router_options=["--etcd-listen", addresses[1], "--etcd-max-txn-ops", "3",
                            "--etcd-delete-in-portions"]))
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]
        cls.channel, cls.other = (cls.enterClassContext(grpc.insecure_channel(address, options))
                                  for address in addresses)
        for channel in cls.channel, cls.other:
            grpc.channel_ready_future(channel).result(30)

    def call(self, method, **fields):
        return call(self.channel, "KV/" + method, **fields)

    def count(self, key, **fields):
        return self.call("Range", **prefix(key), count_only=True, **fields).count

    def test_the_operations_of_a_txn_are_limited_by_an_option(self):
        for channel, most in (self.channel, 1024), (self.other, 3):
            keys = [b"ops/%d" % number for number in range(most + 1)]
            self.assertIn("too many operations",
                          refusal(call, channel, "KV/Txn", success=puts(keys)))
            compares = [{"key": key, "result": "LESS", "version": 9} for key in keys[1:]]
            self.assertTrue(call(channel, "KV/Txn", compare=compares, success=puts(keys[1:]),
                                 failure=puts(keys[1:])).succeeded)
        self.assertEqual(self.count(b"ops"), 1024)

    def test_a_large_folder_goes_in_one_revision(self):
        keys = [b"folder/%06d" % number for number in range(KEYS)]
        lease = call(self.channel, "Lease/LeaseGrant", TTL=600).ID
        for first in range(0, KEYS, 1000):
            self.call("Txn", success=puts(keys[first:first + 1000], value=b"v" * 400))
        self.call("Txn", success=puts(keys[::KEYS // 50], value=b"v" * 400, lease=lease))
        pb = gateway_test.pb
        responses = self.channel.stream_stream(
            "/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString,
            pb.WatchResponse.FromString)(
                iter([pb.WatchRequest(create_request=prefix(b"folder") | {"prev_kv": True})]),
                timeout=120)
        self.addCleanup(responses.cancel)
        self.assertTrue(next(responses).created)
        answer = self.call("DeleteRange", **prefix(b"folder"))
        revision = answer.header.revision
        self.assertEqual(answer.deleted, KEYS)
        events = next(responses).events
        self.assertTrue([event.kv.key for event in events] == keys)
        self.assertEqual({(event.type, event.kv.mod_revision, len(event.prev_kv.value))
                          for event in events}, {(1, revision, 400)})
        self.assertEqual([self.count(b"folder", revision=revision - back) for back in (1, 0)],
                         [KEYS, 0])
        self.assertFalse(call(self.channel, "Lease/LeaseTimeToLive", ID=lease, keys=True).keys)

    def test_too_many_events_are_refused_or_go_in_portions(self):
        for number in range(44):
            self.call("Put", key=b"huge/%02d" % number, value=bytes(1500 << 10))
        self.assertIn("--etcd-delete-in-portions",
                      refusal(self.call, "DeleteRange", **prefix(b"huge")))
        self.assertIn("outside a Txn", refusal(call, self.other, "KV/Txn", success=[
            {"request_delete_range": prefix(b"huge")}]))
        self.assertEqual(self.count(b"huge"), 44)
        answer = call(self.other, "KV/DeleteRange", **prefix(b"huge"))
        self.assertEqual((answer.deleted, self.count(b"huge")), (44, 0))
        self.assertEqual(self.count(b"huge", revision=answer.header.revision - 1), 1)

    @contextlib.contextmanager
    def writers(self, keys):
        """Each key is put without a pause. Every other one has a lease, and so takes locks."""
        lease = call(self.channel, "Lease/LeaseGrant", TTL=600).ID
        stop, begun = threading.Event(), threading.Barrier(len(keys) + 1)

        def write(number):
            begun.wait(30)
            while not stop.is_set():
                call(self.other, "KV/Put", key=keys[number], lease=number % 2 * lease)
        with concurrent.futures.ThreadPoolExecutor(len(keys)) as pool:
            futures = [pool.submit(write, number) for number in range(len(keys))]
            try:
                begun.wait(30)
                yield
            finally:
                stop.set()
        for future in futures:
            future.result()

    def test_writes_that_depend_on_a_busy_interval_end(self):
        for first in range(3):
            self.call("Txn", success=puts(b"busy/%d-%d" % (first * 2, n) for n in range(1000)))
        self.call("Put", key=b"busy/0")
        with self.writers([b"busy/%d" % (number % 6) for number in range(12)]):
            self.call("Put", key=b"busy/0", ignore_value=True)
            self.assertTrue(self.call(
                "Txn", compare=[prefix(b"busy") | {"result": "GREATER", "version": 0}],
                success=puts([b"busy/5"])).succeeded)
            for _ in range(3):
                answer = self.call("DeleteRange", **prefix(b"busy"))
                revision = answer.header.revision
                if answer.deleted:
                    self.assertEqual(self.count(b"busy", revision=revision - 1), answer.deleted)
                self.assertEqual(self.count(b"busy", revision=revision), 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
