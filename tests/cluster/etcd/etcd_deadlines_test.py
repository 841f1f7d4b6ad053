#!/usr/bin/python3
"""etcd's API over keys that a native write has given a deadline."""

import time
import unittest

import cluster
from etcd_watch_test import DELETE, LONG_S, PUT, GatewayTest, Stream, row

VERSION, VALUE, LEASE = 0, 3, 4


class EtcdDeadlines(GatewayTest):
    layout = {"nodes": 1, "split_keys": "m"}

    def setUp(self):
        self.kv, services = cluster.generated_client(self.cluster.directory)
        channel = self.enterContext(cluster.grpc_channel(self.cluster.router_address))
        self.native = services.KeyValueStub(channel)

    def put_expiring(self, key, after_ms):
        deadline = int(time.time() * 1000) + after_ms
        operation = {"key": key, "put": b"old", "expires_at_ms": deadline}
        self.native.Write(self.kv.WriteRequest(operations=[operation]), LONG_S)
        return deadline

    def stored(self, key):
        answer = self.native.Get(self.kv.GetRequest(key=key), LONG_S)
        return answer.value, answer.expires_at_ms

    def txn(self, **fields):
        return self.channel.unary_unary(
            "/etcdserverpb.KV/Txn", self.pb.TxnRequest.SerializeToString,
            self.pb.TxnResponse.FromString)(
                self.pb.TxnRequest(**fields), timeout=LONG_S, wait_for_ready=True)

    def test_a_watcher_sees_an_expiry_as_a_deletion(self):
        stream, events = Stream(self), []
        stream.create(b"brief", prev_kv=True)
        self.put_expiring(b"brief", 0)
        while len(events) < 2:
            events += stream.read().events
        self.assertEqual([(event.type, event.kv.value, event.prev_kv.value) for event in events],
                         [(PUT, b"old", b""), (DELETE, b"", b"old")])

    def test_only_ignore_lease_keeps_the_deadline(self):
        deadline = self.put_expiring(b"a", 3600000)
        read = {"request_range": {"key": b"a"}}
        for other in [], [{"request_put": {"key": b"z"}}]:
            put = {"request_put": {"key": b"a", "value": b"new", "ignore_lease": True}}
            within = self.txn(success=[put, read, *other]).responses[1].response_range.kvs[0]
            after = self.txn(success=[read]).responses[0].response_range.kvs[0]
            self.assertEqual(row(within), row(after))
            self.assertEqual(self.stored(b"a"), (b"new", deadline))
        self.call("Put", key=b"a", ignore_value=True)
        self.assertEqual(self.stored(b"a"), (b"new", 0))

    def test_compares_see_a_key_until_it_is_overdue(self):
        self.put_expiring(b"live", 3600000)
        self.put_expiring(b"overdue", -5000)
        compares = [{"key": b"overdue", "target": VERSION, "version": 0},
                    {"key": b"live", "target": VERSION, "version": 1},
                    {"key": b"live", "target": VALUE, "value": b"old"},
                    {"key": b"live", "target": LEASE, "lease": 0}]
        put = {"request_put": {"key": b"live", "value": b"new"}}
        self.assertTrue(self.txn(compare=compares, success=[put]).succeeded)
        self.assertEqual(self.stored(b"live"), (b"new", 0))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
