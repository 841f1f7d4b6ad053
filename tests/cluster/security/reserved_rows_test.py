#!/usr/bin/python3
"""No public call shows or changes the cluster's own rows, not even for root.

Every method of both APIs gets a lease's own row as its key, and a span without an end. The methods
come from the proto and the program itself, so a new one fails here until it has its requests."""

import ctypes
import json
import pathlib
import re
import subprocess
import sys
import unittest

import grpc

import cluster

PREFIX = b"\xff" * 4096  # the last key of users, and the start of every reserved key
LEASE, HOLD = 7, 8
ROW = PREFIX + b"ol" + LEASE.to_bytes(8, "big")  # leases/rows.h
SHORT_ROW = PREFIX + b"C"  # etcd's compaction; as a bound it is not too long
WITHOUT_KEYS = set("""GrantLease RenewLease RevokeLease GetLease ListLeases ReleaseHold ListHolds
    LeaseGrant LeaseRevoke LeaseTimeToLive LeaseLeases LeaseKeepAlive Compact MemberList Alarm
    Defragment Snapshot Authenticate GetHold ExtendHold LookUp Role CurrentVersion
    HoldSnapshot""".split())


def writes(key):
    usual = [{"key": b"a", "put": b""}, {"key": b"n", "add": {"delta": 1}}]
    yield {"operations": [*usual, {"key": key, "remove": {}}]}
    yield {"operations": [*usual, {"key": key, "put": b"x"}]}
    yield {"operations": usual, "guards": [{"key": key, "exists": True}]}


def own_requests(key):
    """Of flotilla.v1.KeyValue, each of which must be refused."""
    claim = {"action": "ACQUIRE", "request_id": b"c", "age": 1}
    reads = [{"get": {"key": key}}, {"batch_get": {"keys": [b"a", key]}}, {"scan": {"start": ROW}}]
    reserves = [{"ttl_ms": 60_000, "write": write} for write in writes(key)]
    reserves.append({"ttl_ms": 60_000, "write": {"operations": [{"key": b"n", "add": {}}]},
                     "on_confirm": [{"key": key, "remove": {}}]})
    confirms = [{"id": HOLD, "write": write} for write in writes(key)]
    return {
        "Get": [{"key": key}],
        "BatchGet": [{"keys": [b"a", key]}, {"keys": [b"a", key], "claim": claim}],
        "Scan": [{"start": ROW}, {"end": ROW}],
        "Count": [{"start": ROW}, {"end": ROW}],
        "Estimate": [{"start": ROW}, {"end": ROW}],
        "SplitKeys": [{"start": ROW, "parts": 2}, {"end": ROW, "parts": 2}],
        "Put": [{"key": key}],
        "Delete": [{"key": key}],
        "DeleteSpan": [{"start": ROW, "to_last_key": True}],
        "Write": list(writes(key)),
        "Statement": [{"key": key}],
        "Balance": [{"key": key}],
        "Pipe": [{"calls": [{"id": 1, **call}]} for call in (
            *reads, {"put": {"key": key}}, {"delete": {"key": key}},
            *({"reserve_hold": reserve} for reserve in reserves),
            *({"confirm_hold": confirm} for confirm in confirms),
            *({"write": write} for write in writes(key)))],
        "Watch": [{"intervals": [{"start": ROW}]}],
        "Transact": [*reads, {"get": {"key": key}, "for_update": True},
                     {"write": {"operations": [{"key": key, "remove": {}}]}}],
        "Status": [{"request_id": b"r", "anchor": key}],
        "WriteWithLease": [{"id": LEASE, "write": write} for write in writes(key)],
        "Lock": [{"lease": LEASE, "key": key}],
        "ReserveHold": reserves,
        "ConfirmHold": confirms,
    }


def etcd_requests(key):
    leased = {"request_put": {"key": b"a", "lease": LEASE}}
    leader = {"name": b"e", "key": key, "rev": 1, "lease": LEASE}
    return {
        "etcdserverpb.KV/Range": [{"key": key}],
        "etcdserverpb.KV/Put": [{"key": key}, {"key": key, "lease": LEASE}],
        "etcdserverpb.KV/DeleteRange": [{"key": key}],
        "etcdserverpb.KV/Txn": [
            {"compare": [{"key": key}], "success": [leased], "failure": [leased]},
            *({"success": [leased, {f"request_{kind}": {"key": key}}]}
              for kind in ("range", "put", "delete_range"))],
        "etcdserverpb.Watch/Watch": [{"create_request": {"key": key}}],
        "v3lockpb.Lock/Lock": [{"name": name, "lease": LEASE} for name in (key, PREFIX)],
        "v3lockpb.Lock/Unlock": [{"key": key}],
        "v3electionpb.Election/Campaign": [{"name": key, "lease": LEASE}],
        "v3electionpb.Election/Proclaim": [{"leader": leader}],
        "v3electionpb.Election/Resign": [{"leader": leader}],
        "v3electionpb.Election/Leader": [{"name": key}],
        "v3electionpb.Election/Observe": [{"name": key}],
    }


class Bytes(ctypes.Structure):
    _fields_ = [("data", ctypes.c_char_p), ("len", ctypes.c_size_t)]


class Interval(ctypes.Structure):
    _fields_ = [("start", Bytes), ("end", Bytes), ("rest", ctypes.c_uint64 * 2)]


class Config(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("addresses", ctypes.c_char_p),
                ("placement", ctypes.c_char_p), ("rest", ctypes.c_uint64 * 4)]


class WatchOptions(ctypes.Structure):
    _fields_ = [("size", ctypes.c_size_t), ("timeout_ms", ctypes.c_uint32),
                ("after", ctypes.c_uint64), ("ordered", ctypes.c_uint64)]


class ReservedRows(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        address = f"127.0.0.1:{cluster.free_port()}"
        cls.cluster = c = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="m", secure=False, router_options=["--etcd-listen", address]))
        cls.kv, services = cluster.generated_client(c.directory)
        cls.store = services.KeyValueStub(
            cls.enterClassContext(cluster.grpc_channel(c.router_address)))
        cls.gateway = cls.enterClassContext(cluster.grpc_channel(address))
        subprocess.run(["protoc", f"-I{cluster.ROOT}/rpc/proto/etcd",
                        f"--python_out={c.directory}", "kv.proto"], check=True)
        sys.path.insert(0, str(c.directory))
        cls.pb = __import__("kv_pb2")

    def own(self, name, **fields):
        """The answer; of a stream, an iterator."""
        method = self.kv.DESCRIPTOR.services_by_name["KeyValue"].methods_by_name[name]
        request = getattr(self.kv, method.input_type.name)(**fields)
        if name in ("Pipe", "Transact"):
            request = iter([self.kv.TransactRequest(begin={})] * (name == "Transact") + [request])
        return getattr(self.store, name)(request, timeout=30)

    def etcd(self, path, **fields):
        """An iterator over the answers."""
        name = path.split("/")[1].replace("Observe", "Leader").replace("Compact", "Compaction")
        response = getattr(self.pb, f"{name}Response", self.pb.HeaderResponse)
        request = getattr(self.pb, f"{name}Request")(**fields).SerializeToString()
        return self.gateway.unary_stream(f"/{path}", None, response.FromString)(request, timeout=30)

    def setUp(self):
        """Reserved rows are written between `before` and the put of the last key of users."""
        self.before = self.own("Put", key=b"a").version
        self.revision = next(self.etcd("etcdserverpb.KV/Range", key=b"a")).header.revision
        next(self.etcd("etcdserverpb.KV/Compact", revision=self.revision))
        self.own("GrantLease", id=LEASE, ttl_ms=600_000)
        self.own("ReserveHold", id=HOLD, ttl_ms=600_000,
                 write={"operations": [{"key": b"n", "add": {"delta": 1}}]})
        self.own("Put", key=PREFIX)

    def tearDown(self):
        """Both need the rows that the test has aimed at."""
        done = self.kv.LeaseResponse.DONE
        put = {"operations": [{"key": b"a", "put": b""}]}
        self.assertEqual(self.own("WriteWithLease", id=LEASE, write=put).result, done)
        self.assertEqual(self.own("ConfirmHold", id=HOLD).result, done)
        self.own("RevokeLease", id=LEASE)

    def is_refused(self, method, fields):
        invalid = grpc.StatusCode.INVALID_ARGUMENT
        try:
            if "/" in method:
                answer = next(self.etcd(method, **fields))
                return method.endswith("Watch") and answer.canceled
            answer = self.own(method, **fields)
            if method == "Pipe":
                return next(answer).replies[0].code == invalid.value[0]
            if method == "Transact":
                next(answer)
                step = next(answer)
                return (step.read.code == invalid.value[0]
                        or step.outcome.state == step.outcome.TOO_LARGE)
            if method == "Watch":
                next(answer)
            return isinstance(answer, self.kv.Outcome) and answer.state == answer.INVALID
        except grpc.RpcError as error:
            return error.code() == invalid

    def test_every_method_is_tried(self):
        served = set(self.kv.DESCRIPTOR.services_by_name["KeyValue"].methods_by_name)
        paths = re.findall(rb"/(?:etcdserverpb|v3\w+pb)\.\w+/(\w+)",
                           pathlib.Path(cluster.BIN).read_bytes())
        served |= {name.decode() for name in paths}
        tried = {method.split("/")[-1] for method in own_requests(ROW) | etcd_requests(ROW)}
        self.assertEqual(served, tried | WITHOUT_KEYS)

    def test_a_reserved_key_is_refused(self):
        for key in (ROW, SHORT_ROW):
            for method, requests in (own_requests(key) | etcd_requests(key)).items():
                for number, fields in enumerate(requests):
                    with self.subTest(method=method, number=number, key=key[4096:]):
                        self.assertTrue(self.is_refused(method, fields))

    def expect_last_key(self, rows):
        self.assertEqual([len(row.key) for row in rows], [len(PREFIX)])

    def test_scans_end_with_the_keys_of_users(self):
        for end in (b"", PREFIX + b"\xff"):
            for reverse in (False, True):
                scan = {"start": b"z", "end": end, "reverse": reverse}
                self.expect_last_key(self.own("Scan", **scan).rows)
                piped = next(self.own("Pipe", calls=[{"id": 1, "scan": scan}]))
                self.expect_last_key(piped.replies[0].scan.rows)
                steps = self.own("Transact", scan=scan)
                next(steps)
                self.expect_last_key(next(steps).read.scan.rows)
            span = {"key": b"z", "range_end": end or b"\0"}
            self.expect_last_key(next(self.etcd("etcdserverpb.KV/Range", **span)).kvs)
            counted = next(self.etcd("etcdserverpb.KV/Range", count_only=True, **span))
            self.assertEqual(counted.count, 1)

    def test_questions_end_with_the_keys_of_users(self):
        self.assertEqual(self.own("Count", start=b"z").count, 1)
        self.assertEqual(self.own("Estimate", start=b"z").rows, 1)
        self.assertEqual(self.own("SplitKeys", start=b"z", parts=512).keys, [])

    def test_deletions_end_with_the_keys_of_users(self):
        self.assertEqual(self.own("DeleteSpan", start=b"z", to_last_key=True).deleted, 1)
        self.own("Put", key=PREFIX)
        answers = self.etcd("etcdserverpb.KV/DeleteRange", key=b"z", range_end=b"\0")
        self.assertEqual(next(answers).deleted, 1)

    def test_watches_end_with_the_keys_of_users(self):
        answers = self.own("Watch", intervals=[{"start": b"z"}], after=self.before, ordered=True)
        self.expect_last_key(next(answer for answer in answers if answer.events).events)
        answers = self.etcd("etcdserverpb.Watch/Watch", create_request={
            "key": b"z", "range_end": b"\0", "start_revision": self.revision + 1})
        events = next(answer for answer in answers if answer.events).events
        self.expect_last_key(event.kv for event in events)

    def test_feeds_end_with_the_keys_of_users(self):
        for name, *start in (["scan", "--scan"], ["changes", "--after", self.before]):
            code, out, err = cluster.run(["feed", "run", name, "--to", "-", "--once", *start,
                                          "--placement", self.cluster.placement_address], 60)
            self.assertEqual(code, 0, err)
            lines = map(json.loads, out.splitlines())
            self.assertEqual([len(line["key_hex"]) // 2 for line in lines if "key_hex" in line],
                             [len(PREFIX)])

    def test_a_library_with_a_router_of_its_own(self):
        build = pathlib.Path(cluster.BIN).parents[1]
        library = ctypes.CDLL(str(build / "clients/c/libflotilla.so"))
        library.flotilla_connect.restype = ctypes.c_void_p
        config = Config(ctypes.sizeof(Config), None, self.cluster.placement_address.encode())
        error = ctypes.create_string_buffer(512)
        db = ctypes.c_void_p(library.flotilla_connect(ctypes.byref(config), error))
        self.assertTrue(db, error.value)
        self.addCleanup(library.flotilla_close, db)
        lengths = []
        each = ctypes.CFUNCTYPE(ctypes.c_bool, ctypes.c_void_p, ctypes.POINTER(Bytes))
        span = ctypes.byref(Interval(Bytes(b"z", 1)))
        options = WatchOptions(ctypes.sizeof(WatchOptions), 30_000, self.before, True)
        keep_all = each(lambda _, key: lengths.append(key[0].len) or True)
        keep_first = each(lambda _, key: lengths.append(key[0].len) or False)
        self.assertEqual(library.flotilla_scan(db, span, None, keep_all, None), 0)
        self.assertEqual(
            library.flotilla_watch(db, span, ctypes.byref(options), keep_first, None), 0)
        self.assertEqual(lengths, [len(PREFIX)] * 2)
        self.assertNotEqual(library.flotilla_delete(db, Bytes(ROW, len(ROW)), None), 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
