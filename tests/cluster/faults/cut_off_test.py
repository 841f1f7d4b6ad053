#!/usr/bin/python3
"""A server that hears no other sends its clients away, and only then. Frozen peers are as silent as
those behind a cut. Clients come through a proxy, which counts their connections."""

# Only in CI: it waits for 35 s.

import concurrent.futures
import threading
import time
import unittest

import cluster
import grpc
from cluster import Cluster, wait_until
from proxy import Proxy

SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"
NOTICED_S = 7  # a server that is cut off has noticed it by then
ROUND_S = 5


def health(channel):
    return channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=30)


def is_cut_off(process):
    log = process.log()
    return log.count("cut_off ") > log.count("cut_off_ended")


def end_of(call):
    """The error that ends a stream."""
    try:
        for _ in call:
            pass
    except grpc.RpcError as error:
        return error
    raise AssertionError("it ended without an error")


class CutOff(unittest.TestCase):
    def setUp(self):
        self.lone = self.enterContext(Cluster(nodes=1, split_keys="m", secure=True))
        self.c = Cluster(nodes=3, split_keys="m", secure=True, loops=2, members=3)
        self.node = self.c.nodes[0]
        etcd_port = cluster.free_port()
        self.node.arguments += ["--etcd-listen", f"127.0.0.1:{etcd_port}"]
        self.enterContext(self.c)
        self.kv, services = cluster.generated_client(self.c.directory)
        self.proxy, self.etcd_proxy = Proxy(0, self.node.port), Proxy(0, etcd_port)
        self.channel, self.etcd = self.dial(self.proxy.port), self.dial(self.etcd_proxy.port)
        self.stub = services.KeyValueStub(self.channel)
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(8))
        self.over = threading.Event()
        self.addCleanup(self.over.set)

    def dial(self, port):
        return self.enterContext(cluster.grpc_channel(f"127.0.0.1:{port}"))

    def read_stale_until_over(self):
        request = self.kv.GetRequest(key=b"a", mode=self.kv.READ_MODE_STALE)
        while not self.over.wait(0.05):
            self.assertEqual(self.stub.Get(request, timeout=30).value, b"1")

    def open_streams(self):
        def requests(*first):
            yield from first
            self.over.wait()

        def call(channel, path, *first):
            return self.pool.submit(end_of, channel.stream_stream(path)(requests(*first)))
        watch = self.kv.WatchRequest(intervals=[self.kv.Interval(start=b"a", end=b"b")])
        return [call(self.channel, "/flotilla.v1.KeyValue/Pipe"),
                call(self.channel, "/flotilla.v1.KeyValue/Watch", watch.SerializeToString()),
                call(self.etcd, "/etcdserverpb.Watch/Watch")]

    def lead_here(self):
        """A write that is forwarded would end sooner, when its link is lost."""
        def leads():
            range_id, index = self.c.leader_of("b")
            if index != 0:
                cluster.run(["admin", "range", "transfer-leader", "--range", range_id, "--to-node",
                             self.c.node_id(0), "--placement", self.c.placement_address])
            return index == 0
        self.c.leading_member()
        wait_until("the node leads", leads)

    def stays_without_placement(self, streams):
        # The first member goes on answering, as the one on a node's own machine does.
        for placement in (*self.c.members[1:], self.lone.placement):
            placement.pause()
        time.sleep(NOTICED_S)  # nothing may happen
        self.assertFalse([p.name for p in self.c.processes() + self.lone.processes()
                          if "cut_off" in p.log()])
        self.assertFalse([stream for stream in streams if stream.done()])
        self.assertEqual((self.proxy.accepted, self.etcd_proxy.accepted), (1, 1))

    def node_sends_clients_away(self, streams):
        for node in self.c.nodes[1:]:
            node.pause()
        write = self.stub.Put.future(self.kv.PutRequest(key=b"b", value=b"1"), timeout=300)
        wait_until("the node notices", lambda: is_cut_off(self.node))
        began = time.monotonic()
        # The connection may close with its last call, before that is told why.
        self.assertEqual(write.exception(30).code(), grpc.StatusCode.UNAVAILABLE, write.details())
        for error in [stream.result(30) for stream in streams]:
            self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE, error.details())
            self.assertIn("cut off", error.details())
        self.assertNotIn("flotilla-reason", dict(write.trailing_metadata()))  # it may be done
        self.assertEqual((health(self.channel), health(self.etcd)), (NOT_SERVING, NOT_SERVING))
        self.assertGreater(self.etcd_proxy.accepted, 1)
        wait_until("the next connection ends too", lambda: self.proxy.accepted >= 3)
        self.assertLessEqual(self.proxy.accepted, 3 + (time.monotonic() - began) // ROUND_S)
        wait_until("the router follows its only node", lambda: is_cut_off(self.c.router))
        # It still reaches this node, on the stream that it had.
        self.assertNotRegex(self.c.router.log(), f"rpc_link_down.*:{self.node.port} ")

    def test_clients_are_sent_away_only_while_no_other_server_answers(self):
        self.lead_here()
        self.stub.Put(self.kv.PutRequest(key=b"a", value=b"1"), timeout=30)
        stale = self.kv.GetRequest(key=b"a", mode=self.kv.READ_MODE_STALE)
        wait_until("the node has it", lambda: self.stub.Get(stale, timeout=30).found)
        reader = self.pool.submit(self.read_stale_until_over)
        streams = self.open_streams()
        self.stays_without_placement(streams)
        self.lone.nodes[0].pause()
        self.node_sends_clients_away(streams)
        wait_until("a router notices too", lambda: is_cut_off(self.lone.router))

        for node in self.c.nodes[1:]:
            node.resume()
        wait_until("the node serves again", lambda: health(self.channel) == SERVING)
        wait_until("the router does too", lambda: not is_cut_off(self.c.router))
        for member in self.c.members[1:]:
            member.resume()
        self.stub.Put(self.kv.PutRequest(key=b"c", value=b"1"), timeout=30)
        self.over.set()
        reader.result()  # not one stale read has failed
        self.assertEqual((self.node.stop(), self.lone.router.stop()), (0, 0))


if __name__ == "__main__":
    unittest.main()
