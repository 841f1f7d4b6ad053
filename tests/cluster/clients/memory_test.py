#!/usr/bin/python3
"""Clients that stop reading, or ask for too much, stay within one share of --memory."""

# Takes about 15 s.

import concurrent.futures
import contextlib
import os
import sys
import unittest

import cluster
from cluster import Cluster, wait_until
from metrics import Growth

SHARE_BYTES = 32 << 20  # of the least --memory
VALUES, VALUE_BYTES = 24, 256 << 10
START, END = b"big/", b"big0"
STALLING = [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1)]

c = kv = services = grpc = None


def watch(store, **options):
    request = kv.WatchRequest(intervals=[kv.Interval(start=START, end=END)], **options)
    return store.Watch(request, timeout=120)


def node_status():
    """`admin status` gives a node only a second to answer."""
    status = c.wait_status("the node answers", lambda s: "limits_reached" in s["nodes"][0])
    return status["nodes"][0]


def times_reached(name):
    limits = node_status()["limits_reached"]
    return sum(int(limit["count"]) for limit in limits if limit["limit"] == name)


class Memory(unittest.TestCase):
    def setUp(self):
        wait_until("the last test's clients hold nothing",
                   lambda: node_status()["client_used_bytes"] < VALUE_BYTES, 60)

    def connect(self, certs=None):
        channel = cluster.grpc_channel(f"127.0.0.1:{c.nodes[0].port}", STALLING, certs)
        self.addCleanup(channel.close)
        return services.KeyValueStub(channel)

    def write(self, store):
        """Returns a version before the values."""
        before = store.Put(kv.PutRequest(key=b"a", value=b"1"), timeout=60).version
        for i in range(VALUES):
            value = os.urandom(VALUE_BYTES)
            store.Put(kv.PutRequest(key=START + b"%02d" % i, value=value), timeout=60)
        return before

    def read_all(self, store, after, ordered):
        """As a client should: it watches again from the last progress when it is ended."""
        keys = set()
        while len(keys) < VALUES:
            with contextlib.suppress(grpc.RpcError):
                for answer in watch(store, after=after, ordered=ordered):
                    keys.update(event.key for event in answer.events)
                    after = answer.progress or after
                    if len(keys) == VALUES:
                        return

    def assert_within_share(self):
        self.assertLess(node_status()["client_used_bytes"], SHARE_BYTES)

    def test_stalled_watchers_are_ended_and_told_how_to_go_on(self):
        store, stalling = self.connect(), self.connect()
        before = self.write(store)
        ended = Growth("limit_unread_reached_total", c.nodes[0])
        waits_before = times_reached("event_memory")
        stalled = [watch(stalling, after=before, ordered=i % 2 == 1) for i in range(200)]
        wait_until("watches wait", lambda: times_reached("event_memory") > waits_before)
        self.assert_within_share()
        self.assertTrue(store.Scan(kv.ScanRequest(start=START, end=END), timeout=60).rows)
        ended.wait()
        self.assert_within_share()
        self.assertIn("limit_reached limit=unread", c.nodes[0].log())
        status = ["admin", "status", "--placement", c.placement_address]
        wait_until("status shows it", lambda: "LIMIT event_memory" in cluster.run(status)[1])

        def told(stream):
            try:
                keys = set()
                while len(keys) < VALUES:
                    keys.update(event.key for event in next(stream).events)
            except grpc.RpcError as error:
                self.assertEqual(error.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
                return "the last progress" in error.details()
            return False
        # Any of them may be the one that was ended. It has the least left to read.
        with concurrent.futures.ThreadPoolExecutor(len(stalled)) as pool:
            reads = concurrent.futures.as_completed([pool.submit(told, each) for each in stalled])
            try:
                self.assertTrue(any(read.result() for read in reads))
            finally:
                for stream in stalled:
                    stream.cancel()
        for ordered in (False, True):
            self.read_all(store, before, ordered)

    def test_a_watcher_that_reads_passes_the_stalled_ones_of_other_connections(self):
        store, stalling = self.connect(), self.connect()
        before = self.write(store)
        waits = Growth("limit_event_memory_reached_total", c.nodes[0])
        streams = [watch(stalling, after=before) for _ in range(200)]
        waits.wait(100)
        # Some are ended every two seconds, so only those count that the reader has waited for.
        ended = Growth("limit_unread_reached_total", c.nodes[0])
        reader = watch(store, after=before)
        streams += [watch(stalling, after=before) for _ in range(200)]
        while not next(reader).events:
            pass
        self.assertLess(ended.so_far(), 150)

    def test_a_pipe_that_reads_late_gets_every_answer(self):
        store = self.connect()
        self.write(store)
        get = {"get": {"key": START + b"00"}, "timeout_us": 100_000_000}
        calls = [kv.PipeCall(id=i, **get) for i in range(400)]
        reads = Growth("range_reads_total", c.nodes[0])
        pipe = self.connect().Pipe(iter([kv.PipeRequest(calls=calls)]), timeout=120)
        reads.wait(len(calls))
        self.assert_within_share()
        self.assertTrue(store.Get(kv.GetRequest(key=START + b"01"), timeout=60).found)
        sizes = [len(reply.get.value) for answer in pipe for reply in answer.replies]
        self.assertEqual(sizes, [VALUE_BYTES] * len(calls))

    def test_a_user_has_a_share_of_the_watches(self):
        for command in (("user", "add", "ada"), ("role", "add", "reader"),
                        ("role", "grant", "reader", "read", "big/"),
                        ("user", "grant", "ada", "reader")):
            c.admin(*command)
        ada = self.connect(c.issue("ada", "user:ada"))
        get = kv.GetRequest(key=START)
        wait_until("ada may read", lambda: ada.Get.future(get, timeout=60).exception() is None)
        streams = []
        with self.assertRaisesRegex(grpc.RpcError, "a user's share"):
            for _ in range(100):
                streams.append(watch(ada))
                next(streams[-1])
        self.assertGreater(times_reached("user_streams"), 0)
        self.assertIn("limit=user_streams user=ada", c.nodes[0].log())
        pipe = ada.Pipe(iter([kv.PipeRequest(calls=[{"id": 1, "get": get}])]), timeout=60)
        self.assertEqual(next(pipe).replies[0].code, 0)
        next(watch(self.connect()))


def main():
    global c, kv, services, grpc
    options = ["--memory", "128MiB", "--user-share-percent", 1]
    with Cluster(nodes=1, ranges=1, node_options=options, secure=True) as c:
        kv, services = cluster.generated_client(c.directory)
        import grpc
        assert unittest.main(exit=False).result.wasSuccessful()
        assert c.nodes[0].stop() == 0


if __name__ == "__main__":
    sys.exit(main())
