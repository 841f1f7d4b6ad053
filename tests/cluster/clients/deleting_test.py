#!/usr/bin/python3
"""Deleting a span, by gRPC and from the command line."""

import json
import unittest

import cluster
from cluster import Cluster, run
from metrics import metric


class Deleting(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="grpc/01500"))
        cls.kv, services = cluster.generated_client(cls.c.directory)
        channel = cls.enterClassContext(cluster.grpc_channel(cls.c.router_address))
        cls.store = services.KeyValueStub(channel)

    def fill(self, prefix, count, value=b"v", **action):
        keys = [b"%s%05d" % (prefix, i) for i in range(count)]
        step = min(5000, (4 << 20) // len(value))
        for first in range(0, count, step):
            operations = [self.kv.Operation(key=key, **(action or {"put": value}))
                          for key in keys[first:first + step]]
            answer = self.store.Write(self.kv.WriteRequest(operations=operations), timeout=60)
            self.assertEqual(answer.refusal, self.kv.REFUSAL_NONE)

    def keys(self, prefix):
        code, out, err = self.shell("scan", "--prefix", prefix, "--keys-only")
        self.assertEqual(code, 0, err)
        return out.split()

    def shell(self, *arguments):
        return run([*arguments, "--router", self.c.router_address, "--timeout-ms", 60000])

    def delete_span(self, **fields):
        request, deleted = self.kv.DeleteSpanRequest(**fields), 0
        while True:
            answer = self.store.DeleteSpan(request, timeout=60)
            deleted += answer.deleted
            if not answer.more:
                return deleted, answer.as_of
            request.start, request.as_of = answer.resume, answer.as_of
            request.cleared_at = answer.cleared_at

    def test_a_span_over_two_ranges_goes_and_a_repetition_keeps_later_writes(self):
        self.fill(b"grpc/", 3000)
        span = {"start": b"grpc/00001", "end": b"grpc/02999"}
        deleted, as_of = self.delete_span(**span)
        self.assertEqual(deleted, 2998)
        self.store.Put(self.kv.PutRequest(key=b"grpc/00007", value=b"new"), timeout=60)
        self.assertEqual(self.delete_span(**span, as_of=as_of), (0, as_of))
        self.assertEqual(self.keys("grpc/"), ["grpc/00000", "grpc/00007", "grpc/02999"])

    def test_a_brief_call_deletes_nothing_before_its_caller_has_the_moment(self):
        self.fill(b"brief/", 3)
        span = {"start": b"brief/", "end": b"brief0"}
        answer = self.store.DeleteSpan(self.kv.DeleteSpanRequest(**span), timeout=60,
                                       metadata=[("flotilla-brief", "1")])
        self.assertEqual((answer.more, answer.resume, len(self.keys("brief/"))),
                         (True, b"brief/", 3))
        self.assertEqual(self.delete_span(**span, as_of=answer.as_of), (3, answer.as_of))

    def test_a_span_without_an_end_must_be_meant(self):
        import grpc
        self.fill(b"zz/", 3)
        for fields in ({}, {"start": b"zz/"}, {"start": b"zz0", "end": b"zz/"}):
            with self.assertRaises(grpc.RpcError) as caught:
                self.delete_span(**fields)
            self.assertEqual(caught.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)
        for arguments in ([], ["zz/"], ["zz/", ""], ["--prefix", ""], ["--to-last-key"],
                          ["--prefix", "", "--to-last-key"], ["zz0", "zz/"]):
            code, _, err = self.shell("delete-span", *arguments)
            self.assertEqual(code, 2, arguments)
            self.assertIn("END", err)
        self.assertIn("give --prefix", self.shell("delete-span", "zz/")[2])
        self.assertEqual(self.shell("delete-span", "zz/", "--to-last-key")[:2],
                         (0, "deleted 3 keys\n"))

    def test_the_command_reads_no_row_again(self):
        self.fill(b"blind/", 3000, b"x" * 100)
        cluster.wait_until("the router knows the cluster's version", lambda: self.store.Scan(
            self.kv.ScanRequest(start=b"zzz"), timeout=60).cluster_version >= 10)
        before = metric(self.c.nodes[0], "range_row_cache_misses_total")
        self.assertEqual(self.shell("delete-span", "--prefix", "blind/")[:2],
                         (0, "deleted 3000 keys\n"))
        self.assertLess(metric(self.c.nodes[0], "range_row_cache_misses_total") - before, 300)
        self.assertEqual(self.keys("blind/"), [])

    def test_the_command_takes_large_values(self):
        self.fill(b"large/", 24, b"x" * (1 << 20))
        code, out, err = self.shell("delete-span", "--prefix", "large/", "--json")
        self.assertEqual(code, 0, err)
        result = json.loads(out)
        self.assertEqual((result["outcome"], result["deleted"]), ("done", 24))
        self.assertEqual(self.keys("large/"), [])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
