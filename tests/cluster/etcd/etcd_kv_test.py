#!/usr/bin/python3
"""etcd's KV service: the same answers as etcd gives, no lost update, and permissions."""

# Only in CI: it needs several seconds of processor time.

import concurrent.futures
import os
import random
import unittest

import grpc

import cluster
import etcd_stores
import gateway_test
from gateway_test import call, free_address, refusal
from metrics import metric

KEYS = [b"a", b"b", b"c", b"d", b"e", b"f"]
VALUES = [b"", b"x", b"y"]
ENDS = [b"", b"", b"\0", b"c", b"e", b"g"]
REQUESTS = int(os.environ.get("ETCD_TEST_REQUESTS", 600))
setUpModule = gateway_test.setUpModule


class Player:
    """Sends seeded requests. A revision is known by its rank among those that keys have had."""

    def __init__(self, channel):
        self.channel = channel
        self.random = random.Random(1)
        self.revisions = [0]
        call(channel, "Lease/LeaseGrant", ID=1, TTL=3600)

    def sometimes(self, **choices):
        return {name: self.random.choice(values) for name, values in choices.items()
                if self.random.random() < 0.2}

    def span(self):
        return {"key": self.random.choice(KEYS), "range_end": self.random.choice(ENDS)}

    def range(self):
        recent = self.revisions[-6:]
        # etcd leaves the order of ties open, so only keys are sorted here.
        return self.span() | self.sometimes(
            limit=[1, 2], revision=recent, sort_order=[1, 2], keys_only=[True], count_only=[True],
            min_mod_revision=recent, max_create_revision=recent)

    def put(self, key):
        return {"key": key, "prev_kv": True} | self.random.choice(
            [{"value": value, "lease": lease} for value in VALUES for lease in (0, 1)]
            + [{"ignore_value": True}, {"ignore_lease": True}])

    def compare(self):
        recent = [0] + self.revisions[-4:]
        target, (name, values) = self.random.choice(list(enumerate([
            ("version", [0, 1, 2]), ("create_revision", recent), ("mod_revision", recent),
            ("value", VALUES), ("lease", [0, 1])])))
        keys = self.random.choice([self.span(), {"key": self.random.choice(KEYS)}])
        return keys | {"target": target, "result": self.random.randrange(4),
                       name: self.random.choice(values)}

    def operation(self, unwritten, nests):
        kind = self.random.randrange(6) if unwritten else 5
        if kind < 2:
            return {"request_put": self.put(unwritten.pop())}
        if kind == 2:
            return {"request_delete_range": {"key": unwritten.pop(), "prev_kv": True}}
        if kind == 3 and nests:
            return {"request_txn": self.txn(unwritten, False)}
        return {"request_range": self.range()}

    def txn(self, unwritten, nests):
        return {"compare": [self.compare() for _ in range(self.random.randrange(3))]} | {
            branch: [self.operation(unwritten, nests and i == 0)
                     for i in range(self.random.randrange(4))]
            for branch in ("success", "failure")}

    def ranked(self, message):
        plain = {}
        for field, value in message.ListFields():
            if field.name.endswith("_revision"):
                plain[field.name] = self.revisions.index(value)
            elif field.label == field.LABEL_REPEATED:
                plain[field.name] = [self.ranked(one) for one in value]
            elif field.name != "header":
                plain[field.name] = self.ranked(value) if field.message_type else value
        return plain

    def play(self):
        """Returns a request, and its answer with all keys after it."""
        method, fields = self.random.choices([
            ("Range", self.range()),
            ("Put", self.put(self.random.choice(KEYS))),
            ("Put", {"key": self.random.choice(KEYS), "lease": 2}),
            ("DeleteRange", self.span() | self.sometimes(prev_kv=[True])),
            ("Txn", self.txn(self.random.sample(KEYS, len(KEYS)), True))], [6, 5, 1, 2, 12])[0]
        try:
            answer = call(self.channel, "KV/" + method, **fields)
        except grpc.RpcError as error:
            return fields, (error.code(), error.details())
        state = call(self.channel, "KV/Range", key=b"a", range_end=b"g")
        if any(kv.mod_revision > self.revisions[-1] for kv in state.kvs):
            self.revisions.append(answer.header.revision)
        return fields, (self.ranked(answer), self.ranked(state))


class EtcdKv(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.address = free_address()
        cls.cluster = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="c,e", secure=True, node_options=["--etcd-listen", cls.address]))
        cls.channel = cls.enterClassContext(cluster.grpc_channel(cls.address))

    def call(self, method, **fields):
        return call(self.channel, "KV/" + method, **fields)

    def setUp(self):
        self.call("DeleteRange", key=b"\0", range_end=b"\0")

    def test_random_requests_get_the_answers_of_etcd(self):
        address, peer = free_address(), f"http://{free_address()}"
        self.enterContext(etcd_stores.running(cluster.Process("etcd", self.cluster.directory, [
            "--data-dir", self.cluster.path("etcd-data"), "--initial-cluster", f"default={peer}",
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--listen-client-urls", f"http://{address}",
            "--advertise-client-urls", f"http://{address}"], program="etcd")))
        etcd = self.enterContext(grpc.insecure_channel(address, [("grpc.enable_http_proxy", 0)]))
        # Between calls that fail at once, nothing polls the channel, and it connects very late.
        grpc.channel_ready_future(etcd).result(timeout=60)
        cluster.wait_until("etcd serves", lambda: not refusal(call, etcd, "KV/Range", key=b"a"))
        ours, theirs = Player(self.channel), Player(etcd)
        self.maxDiff = None
        for _ in range(REQUESTS):
            request, expected = theirs.play()
            self.assertEqual(ours.play()[1], expected, request)

    def test_contenders_lose_no_update(self):
        def increment(_):
            while True:
                kv = self.call("Range", key=b"a").kvs[0]
                put = {"key": b"a", "value": b"%d" % (int(kv.value) + 1)}
                compare = {"key": b"a", "target": "MOD", "mod_revision": kv.mod_revision}
                if self.call("Txn", compare=[compare], success=[
                        {"request_put": put}, {"request_put": {"key": b"f"}}]).succeeded:
                    return
        self.call("Put", key=b"a", value=b"0")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(increment, range(40)))
        self.assertEqual(self.call("Range", key=b"a").kvs[0].value, b"40")
        self.assertEqual(self.call("Range", key=b"f").kvs[0].version, 40)

    def test_rows_are_sorted_before_they_are_limited(self):
        for key, value in zip("edaadd", "210011"):
            self.call("Put", key=key.encode(), value=value.encode())
        for target, keys in dict(VERSION=b"da", CREATE=b"ad", MOD=b"da", VALUE=b"ed").items():
            answer = self.call("Range", key=b"a", range_end=b"g", limit=2, keys_only=True,
                               sort_order="DESCEND", sort_target=target)
            self.assertEqual(b"".join(kv.key + kv.value for kv in answer.kvs), keys)

    def test_each_page_counts_the_rest_of_its_revision(self):
        for key in KEYS:
            revision = self.call("Put", key=key).header.revision
        page = self.call("Range", key=b"a", range_end=b"g", limit=2, revision=revision)
        self.call("DeleteRange", key=b"f")
        for count in 4, 2:
            start = page.kvs[-1].key + b"\0"
            page = self.call("Range", key=start, range_end=b"g", limit=2, revision=revision)
            self.assertEqual((page.count, page.more), (count, count > 2))
            self.assertEqual(self.call("Range", key=start, range_end=b"g", limit=1).count,
                             count - 1)

    def test_a_key_is_written_twice_in_no_branch(self):
        put = {"request_put": {"key": b"a"}}
        either = {"request_txn": {"success": [put], "failure": [put]}}
        self.assertTrue(self.call("Txn", success=[either], failure=[put]).succeeded)
        for branch in [put, either], [{"request_delete_range": {"key": b"a"}}, put]:
            self.assertIn("duplicate key", refusal(self.call, "Txn", failure=branch))

    def test_bad_requests_change_nothing(self):
        revision = self.call("Put", key=b"b").header.revision
        self.channel.unary_unary("/etcdserverpb.KV/Compact")(
            gateway_test.pb.CompactionRequest(revision=revision).SerializeToString(), timeout=30)
        put = {"request_put": {"key": b"a"}}
        for text, more in {
                "has been compacted": [{"request_range": {"key": b"a", "revision": revision - 1}}],
                "future revision": [{"request_range": {"key": b"a", "revision": 2**63 - 1}}],
                "duplicate key": [put],
                "too many operations": [put] * 1024,
                "key is not provided": [{"request_put": {}}],
                "at most 4096 bytes": [{"request_put": {"key": b"\xff" * 4096 + b"C"}}]}.items():
            self.assertIn(text, refusal(self.call, "Txn", success=[put, *more]))
        self.assertEqual(self.call("Range", key=b"\0", range_end=b"\0").count, 1)

    def test_a_user_reaches_only_permitted_keys(self):
        self.cluster.admin("role", "add", "app")
        self.cluster.admin("role", "grant", "app", "read,write", "a")
        self.cluster.admin("user", "add", "ada")
        self.cluster.admin("user", "grant", "ada", "app")
        ada = self.enterContext(cluster.grpc_channel(
            self.address, certs=self.cluster.issue("ada", "user:ada")))
        cluster.wait_until("ada may write", lambda: not refusal(call, ada, "KV/Put", key=b"a"))
        lease = call(ada, "Lease/LeaseGrant", TTL=3600).ID
        call(ada, "KV/Put", key=b"a", lease=lease)
        self.assertEqual(call(ada, "Lease/LeaseTimeToLive", ID=lease, keys=True).keys, [b"a"])
        self.call("Put", key=b"secret", lease=lease)
        self.assertIn("DENIED", refusal(call, ada, "Lease/LeaseTimeToLive", ID=lease, keys=True))
        foreign = call(self.channel, "Lease/LeaseGrant", TTL=3600).ID
        renewals = gateway_test.keep_alive(ada, [lease] * 8 + [foreign])
        self.assertEqual([next(renewals).ID for _ in range(8)], [lease] * 8)
        self.assertIn("DENIED", refusal(next, renewals))
        for kind in ("request_range", "request_put", "request_delete_range"):
            self.assertEqual(refusal(call, ada, "KV/Txn", success=[
                {"request_put": {"key": b"a"}}, {kind: {"key": b"b"}}]),
                "PERMISSION_DENIED etcdserver: permission denied")
        self.assertEqual(call(ada, "KV/Range", key=b"a").kvs[0].version, 2)
        self.assertIn("DENIED", refusal(ada.unary_unary("/etcdserverpb.KV/Compact"), b""))
        pb = gateway_test.pb
        responses = ada.stream_stream(
            "/etcdserverpb.Watch/Watch", pb.WatchRequest.SerializeToString,
            pb.WatchResponse.FromString)(
                (pb.WatchRequest(create_request={"key": key}) for key in (b"b", b"a")), timeout=60)
        self.addCleanup(responses.cancel)
        self.assertIn("permission denied", next(responses).cancel_reason)
        self.assertFalse(next(responses).canceled)
        self.call("Put", key=b"a")
        self.assertEqual(next(responses).events[0].kv.version, 3)


class LittleMemory(unittest.TestCase):
    """The gateway has room for 96 MiB of rows, or one answer of 256. big/ has 40 MiB."""
    BIG = {"key": b"big/", "range_end": b"big0"}

    @classmethod
    def setUpClass(cls):
        address = free_address()
        cls.cluster = cls.enterClassContext(cluster.Cluster(
            nodes=1, split_keys="big/20", secure=False, router_options=[
                "--etcd-listen", address, "--memory", "128MiB", "--etcd-short-pages", "big"]))
        cls.address = address
        cls.channel = cls.enterClassContext(grpc.insecure_channel(
            address, [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]))
        for number in range(40):
            call(cls.channel, "KV/Put", key=b"big/%02d" % number, value=bytes(1 << 20))

    def at_once(self, function):
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            return list(pool.map(lambda _: function(), range(3)))

    def test_the_last_keys_are_read_without_the_others(self):
        for last in self.at_once(lambda: call(self.channel, "KV/Range", **self.BIG,
                                              sort_order="DESCEND", limit=1)):
            self.assertEqual(([kv.key for kv in last.kvs], last.count, last.more),
                             ([b"big/39"], 40, True))

    def test_reads_after_a_commit_are_bounded_too(self):
        reads = [{"request_range": self.BIG}] * 7
        self.assertEqual(refusal(call, self.channel, "KV/Txn",
                                 success=[*reads, {"request_put": {"key": b"written"}}]),
                         "UNAVAILABLE etcdserver: request timed out")

    def test_answers_that_fit_alone_take_turns(self):
        self.assertEqual(self.at_once(lambda: len(call(self.channel, "KV/Range", **self.BIG).kvs)),
                         [40] * 3)

    def test_an_unread_answer_gives_way(self):
        request = gateway_test.pb.RangeRequest(**self.BIG, limit=20).SerializeToString()
        cluster.wait_until("the gauge has forgotten earlier answers", lambda: metric(
            self.cluster.router, "rpc_client_memory_bytes") < 20 << 20, 20)
        with cluster.grpc_channel(self.address) as channel:
            unread = channel.unary_stream("/etcdserverpb.KV/Range")(request)
            cluster.wait_until("it is built", lambda: metric(
                self.cluster.router, "rpc_client_memory_bytes") > 20 << 20, 20)
            answer = call(self.channel, "KV/Txn", success=[{"request_range": self.BIG}] * 2)
            self.assertEqual([len(one.response_range.kvs) for one in answer.responses], [40, 40])
            self.assertEqual(metric(self.cluster.router, "limit_unread_reached_total"), 1)
            unread.cancel()

    def test_only_a_page_under_the_prefix_is_shortened(self):
        for number in range(60):
            call(self.channel, "KV/Put", key=b"bigger/%02d" % number, value=bytes(1 << 20))
        page = call(self.channel, "KV/Range", key=b"big", range_end=b"bih", limit=500)
        self.assertEqual((len(page.kvs), page.count, page.more), (95, 100, True))
        rest = call(self.channel, "KV/Range", key=page.kvs[-1].key + b"\0", range_end=b"bih",
                    limit=500, revision=page.header.revision)
        self.assertEqual((len(rest.kvs), rest.count, rest.more), (5, 5, False))
        whole = call(self.channel, "KV/Range", key=b"b", range_end=b"c", limit=500)
        self.assertEqual((len(whole.kvs), whole.more), (100, False))

    def test_an_answer_has_a_bound(self):
        self.assertIn("RESOURCE_EXHAUSTED this gateway's --memory", refusal(
            call, self.channel, "KV/Txn", success=[{"request_range": self.BIG}] * 7))

    def test_an_answer_far_beyond_the_share_keeps_no_small_call_out(self):
        def held():
            return metric(self.cluster.router, "rpc_client_memory_bytes")

        request = gateway_test.pb.TxnRequest(success=[{"request_range": self.BIG}] * 5)
        with cluster.grpc_channel(self.address) as channel:
            unread = channel.unary_stream("/etcdserverpb.KV/Txn")(request.SerializeToString())
            cluster.wait_until("it is built", lambda: held() >= 200 << 20, 60)
            call(self.channel, "KV/Put", key=b"small")
            unread.cancel()
        cluster.wait_until("it is freed", lambda: held() < 1 << 20, 60)


if __name__ == "__main__":
    cluster.need_binary()
    etcd_stores.need_program("etcd", "etcd-server")
    unittest.main()
