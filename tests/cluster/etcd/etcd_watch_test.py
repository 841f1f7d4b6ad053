#!/usr/bin/python3
"""etcd's Watch service, message by message, over several ranges."""

# Only in CI: it needs several seconds of processor time.

import importlib
import queue
import subprocess
import sys
import unittest

import cluster

LONG_S = 120
MIB = 1 << 20
PUT, DELETE = 0, 1
NO_PUT, NO_DELETE = 0, 1
REVISIONS_PER_S = 4096000


class Stream:
    def __init__(self, test, metadata=()):
        self.pb = test.pb
        self.requests = queue.Queue()
        self.responses = test.channel.stream_stream(
            "/etcdserverpb.Watch/Watch", self.pb.WatchRequest.SerializeToString,
            self.pb.WatchResponse.FromString)(
                iter(self.requests.get, None), timeout=LONG_S, metadata=metadata)
        test.addCleanup(self.responses.cancel)
        test.addCleanup(self.requests.put, None)

    def read(self):
        return next(self.responses)

    def ask(self, **request):
        self.requests.put(self.pb.WatchRequest(**request))
        return self.read()

    def create(self, key, range_end=b"", **options):
        return self.ask(create_request=dict(key=key, range_end=range_end, **options))

    def until_progress(self):
        """Requests progress, and returns the responses with events that come before it."""
        responses = [self.ask(progress_request={})]
        while responses[-1].watch_id != -1:
            responses.append(self.read())
        return responses[:-1]


def events_of(responses, watch_id=0):
    return [event for response in responses if response.watch_id == watch_id
            for event in response.events]


def row(kv):
    return kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version


class GatewayTest(unittest.TestCase):
    layout = {"nodes": 3, "split_keys": "a/2,b/2,f/2"}

    @classmethod
    def setUpClass(cls):
        address = f"127.0.0.1:{cluster.free_port()}"
        cls.cluster = cluster.Cluster(secure=False, **cls.layout)
        cls.cluster.nodes[0].arguments += ["--etcd-listen", address]
        cls.enterClassContext(cls.cluster)
        cluster.generated_client(cls.cluster.directory)  # skips without the tools
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd", "kv.proto",
                        f"--python_out={cls.cluster.directory}/generated"], check=True)
        importlib.invalidate_caches()
        cls.pb = importlib.import_module("kv_pb2")
        cls.grpc = importlib.import_module("grpc")
        cls.channel = cls.enterClassContext(cls.grpc.insecure_channel(
            address, [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]))

    def call(self, method, message=None, **fields):
        """Returns the revision of the answer."""
        request, response = (getattr(self.pb, (message or method) + kind)
                             for kind in ("Request", "Response"))
        return self.channel.unary_unary(
            f"/etcdserverpb.KV/{method}", request.SerializeToString, response.FromString)(
                request(**fields), timeout=LONG_S, wait_for_ready=True).header.revision

    def put(self, key, value=b"v"):
        return self.call("Put", key=key, value=value)


class EtcdWatch(GatewayTest):
    def test_events_have_their_rows_and_come_before_progress(self):
        before = self.put(b"a/3", b"old")
        stream = Stream(self)
        self.assertGreaterEqual(stream.create(b"a/", b"a0", prev_kv=True).header.revision, before)
        self.assertEqual(stream.create(b"a/", b"a0", filters=[NO_PUT]).watch_id, 1)
        self.assertEqual(stream.create(b"a/3", filters=[NO_DELETE], watch_id=9).watch_id, 9)
        first, second = self.put(b"a/3"), self.put(b"a/1")
        third = self.call("DeleteRange", key=b"a/", range_end=b"a0")
        responses = stream.until_progress()
        events = events_of(responses)
        three, one = (b"a/3", b"v", before, first, 2), (b"a/1", b"v", second, second, 1)
        self.assertEqual(
            [(e.type, row(e.kv), e.HasField("prev_kv") and row(e.prev_kv)) for e in events],
            [(PUT, three, (b"a/3", b"old", before, before, 1)), (PUT, one, False),
             (DELETE, (b"a/1", b"", 0, third, 0), one),
             (DELETE, (b"a/3", b"", 0, third, 0), three)])
        self.assertEqual([(e.kv, e.HasField("prev_kv")) for e in events_of(responses, 1)],
                         [(e.kv, False) for e in events[2:]])
        self.assertEqual([row(e.kv) for e in events_of(responses, 9)], [three])
        again = Stream(self)
        again.create(b"a/", b"a0", prev_kv=True, start_revision=first)
        self.assertEqual(events_of(again.until_progress()), events)

    def test_refusals_and_cancellations_leave_the_stream_open(self):
        stream = Stream(self)
        stream.create(b"c", watch_id=5)
        for response, reason in [(stream.create(b"c", watch_id=5), "duplicate watch ID"),
                                 (stream.create(b"d", b"c"), "range is empty"),
                                 (stream.create(b"\xff" * 4097), "at most 4096 bytes")]:
            self.assertEqual((response.watch_id, response.created, response.canceled),
                             (-1, True, True))
            self.assertIn(reason, response.cancel_reason)
        response = stream.ask(cancel_request={"watch_id": 5})
        self.assertEqual((response.watch_id, response.canceled), (5, True))
        self.put(b"c")
        self.assertEqual(stream.until_progress(), [])

    def test_an_id_is_free_again_as_soon_as_it_is_canceled(self):
        stream = Stream(self)
        create = self.pb.WatchRequest(create_request={"key": b"g", "watch_id": 5})
        for request in create, self.pb.WatchRequest(cancel_request={"watch_id": 5}), create:
            stream.requests.put(request)
        self.assertEqual([(r.watch_id, r.created, r.canceled) for r in
                          (stream.read() for _ in range(3))],
                         [(5, True, False), (5, False, True), (5, True, False)])

    def test_a_revision_may_exceed_a_native_message(self):
        keys = [b"%s%d" % (prefix, i) for prefix in (b"0", b"aa", b"cc", b"h") for i in range(5)]
        for key in keys:
            self.put(key, bytes(MIB))
        stream = Stream(self)
        stream.create(b"0", b"i", prev_kv=True)
        self.call("Txn", success=[{"request_delete_range": {"key": key}} for key in keys])
        self.assertEqual(len(stream.read().events), len(keys))

    def test_the_compacted_revision_is_the_oldest_start(self):
        self.put(b"d")
        deleted = self.call("DeleteRange", key=b"d")
        self.call("Compact", "Compaction", revision=deleted)
        stream = Stream(self)
        self.assertFalse(stream.create(b"d", start_revision=deleted - 1).canceled)
        response = stream.read()
        self.assertEqual((response.canceled, response.compact_revision), (True, deleted))
        stream.create(b"d", start_revision=deleted)
        self.assertEqual([(e.type, e.kv.mod_revision) for e in stream.read().events],
                         [(DELETE, deleted)])

    def test_a_watcher_waits_for_a_start_in_the_future(self):
        revision = self.put(b"e")
        start = revision + REVISIONS_PER_S // 5
        stream = Stream(self)
        stream.create(b"e", start_revision=start)
        while revision < start:
            revision = self.put(b"e")
        self.assertEqual([e.kv.mod_revision for e in stream.read().events], [revision])

    def test_a_revision_is_cut_only_into_requested_fragments(self):
        for i in range(5):
            self.put(b"f/%d" % i, b"%d" % i * MIB)
        stream = Stream(self)
        stream.create(b"f/", b"f0", prev_kv=True, fragment=True)
        stream.create(b"f/", b"f/3", prev_kv=True)
        self.call("DeleteRange", key=b"f/", range_end=b"f0")
        responses = stream.until_progress()
        self.assertEqual([r.fragment for r in responses if r.watch_id == 0], [True] * 4 + [False])
        self.assertEqual([e.prev_kv.value.count(b"%d" % i)
                          for i, e in enumerate(events_of(responses))], [MIB] * 5)
        self.assertEqual([len(r.events) for r in responses if r.watch_id == 1], [3])

    def test_a_read_of_its_prefix_brings_a_watcher_progress(self):
        stream = Stream(self)
        stream.create(b"other/", b"other0", progress_notify=True)
        stream.create(b"b/", b"b0", progress_notify=True)
        told = []
        for _ in range(5):
            revision = self.call("Range", key=b"b")
            while not told or told[-1].watch_id != 1 or told[-1].header.revision < revision:
                told.append(stream.read())
        # Periodic notifications would have reached both watchers equally often.
        self.assertLess(sum(response.watch_id == 0 for response in told), 4)

    def test_z_only_a_stream_that_requires_a_leader_ends_without_one(self):
        patient, impatient = Stream(self), Stream(self, [("hasleader", "true")])
        patient.create(b"z")
        impatient.create(b"z")
        for node in self.cluster.nodes[1:]:
            node.kill()
        with self.assertRaises(self.grpc.RpcError) as caught:
            while True:
                impatient.until_progress()
        self.assertEqual(caught.exception.details(), "etcdserver: no leader")
        self.cluster.nodes[1].launch()
        revision = self.put(b"z")
        self.assertEqual([e.kv.mod_revision for e in patient.read().events], [revision])


class BeforeTheRetention(GatewayTest):
    layout = {"nodes": 1, "ranges": 1,
              "node_options": ["--retention-s", 1, "--testing-short-retention"]}

    def is_too_old(self, revision):
        try:
            self.call("Range", key=b"quiet/a", revision=revision)
        except self.grpc.RpcError as error:
            return error.code() == self.grpc.StatusCode.OUT_OF_RANGE
        return False

    def test_only_watchers_of_unchanged_keys_resume_after_a_restart(self):
        start = self.put(b"quiet/a", b"old") + 1
        self.put(b"gone/a")
        self.call("DeleteRange", key=b"gone/a")
        self.put(b"replaced/a")
        last = self.put(b"replaced/a")
        cluster.wait_until("the retention passes", lambda: self.is_too_old(last - 1))
        self.cluster.nodes[0].kill()
        self.cluster.nodes[0].start()
        cluster.wait_until("the channel reconnects", lambda: self.is_too_old(last - 1))
        self.cluster.admin("settings", "set", "retention", "1h")  # the safe point stays from here
        cluster.wait_until("the node has heard it",
                           lambda: "node_options_ignored" in self.cluster.nodes[0].log())
        changed = self.put(b"quiet/a")
        for prefix in b"gone", b"replaced":
            stream = Stream(self)
            stream.create(prefix + b"/", prefix + b"0", start_revision=start)
            self.assertGreaterEqual(stream.read().compact_revision, last)
        stream = Stream(self)
        stream.create(b"quiet/", b"quiet0", start_revision=start, prev_kv=True)
        self.assertEqual([(e.kv.mod_revision, e.prev_kv.value) for e in stream.read().events],
                         [(changed, b"old")])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
