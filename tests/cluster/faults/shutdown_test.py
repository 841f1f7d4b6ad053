#!/usr/bin/python3
"""What stock gRPC clients hear of a server that stops."""

import contextlib
import queue
import select
import signal
import socket
import unittest

import cluster
from cluster import Cluster, wait_until
from metrics import Growth

cluster.need_binary()
try:
    import grpc
except ImportError:
    cluster.skip("python3-grpcio is not installed")

CHECK, WATCH = "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"
SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"
UNAVAILABLE = grpc.StatusCode.UNAVAILABLE


class Shutdown(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(nodes=1, ranges=1))
        self.kv, self.services = cluster.generated_client(self.c.directory)

    def connect(self, server):
        channel = self.enterContext(cluster.grpc_channel(
            f"127.0.0.1:{server.port}", [("grpc.use_local_subchannel_pool", 1)]))
        wait_until("it serves", lambda: channel.unary_unary(CHECK)(b"", timeout=30) == SERVING)
        return channel, self.services.KeyValueStub(channel)

    def open(self, method):
        """(a queue for the stream's requests, its answers)"""
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        return requests, method(iter(requests.get, None), timeout=60)

    def put(self, key):
        return self.kv.PutRequest(key=key, value=b"1")

    def piped_put(self, key):
        call = self.kv.PipeCall(id=1, timeout_us=60_000_000, put=self.put(key))
        return self.kv.PipeRequest(calls=[call])

    def expect_stop(self, call, words="shutting down"):
        self.assertEqual(call.code(), UNAVAILABLE, call.details())
        self.assertIn(words, call.details())

    def read_until_stop(self, stream, words="shutting down"):
        messages = []
        with self.assertRaises(grpc.RpcError):
            for message in stream:
                messages.append(message)
        self.expect_stop(stream, words)
        return messages

    def stall_writes(self, server):
        """A unary and a piped write that wait in the server, since placement gives no timestamp."""
        channel, store = self.connect(server)
        store.Put(self.put(b"warm"), timeout=30)
        self.c.placement.pause()
        unary = store.Put.future(self.put(b"unary"), timeout=60)
        requests, pipe = self.open(store.Pipe)
        # A server takes the calls of one message in order, and those of one connection too.
        request = self.piped_put(b"piped")
        request.calls.add(id=2)
        requests.put(request)
        self.assertEqual([reply.id for reply in next(pipe).replies], [2])
        health = channel.unary_stream(WATCH)(b"", timeout=60)
        self.assertEqual(next(health), SERVING)
        return channel, store, unary, pipe, health

    def test_streams_hear_why_they_end_and_hold_up_no_stop(self):
        for server in (self.c.router, self.c.nodes[0], self.c.placement):
            channel, store = self.connect(server)
            health = channel.unary_stream(WATCH)(b"", timeout=60)
            self.assertEqual(next(health), SERVING)
            streams = []
            if server is not self.c.placement:
                requests, pipe = self.open(store.Pipe)
                requests.put(self.piped_put(b"k"))
                watched = self.kv.WatchRequest(intervals=[self.kv.Interval(start=b"a", end=b"b")])
                streams = [pipe, store.Watch(watched, timeout=60)]
                for stream in streams:
                    next(stream)
            self.assertEqual(server.stop(), 0)
            self.assertEqual(self.read_until_stop(health), [NOT_SERVING])
            for stream in streams:
                self.read_until_stop(stream)
            self.assertNotIn("rpc_drain_incomplete", server.log())

    def test_a_pipe_that_takes_hints_is_warned(self):
        node = self.c.nodes[0]
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        pipe = self.connect(node)[1].Pipe(iter(requests.get, None), timeout=60,
                                          metadata=[("flotilla-hints", "all")])
        requests.put(self.piped_put(b"k"))
        self.assertFalse(next(pipe).leaving)
        self.assertEqual(node.stop(), 0)
        self.assertIn(True, [message.leaving for message in self.read_until_stop(pipe)])
        self.assertNotIn("rpc_drain_incomplete", node.log())

    def test_calls_in_flight_finish_and_new_ones_are_refused(self):
        router = self.c.router
        channel, store, unary, pipe, health = self.stall_writes(router)
        steps, transaction = self.open(store.Transact)
        steps.put(self.kv.TransactRequest(begin=self.kv.Begin()))
        next(transaction)
        router.child.send_signal(signal.SIGTERM)
        self.assertEqual(next(health), NOT_SERVING)
        self.assertEqual(channel.unary_unary(CHECK)(b"", timeout=30), NOT_SERVING)
        self.expect_stop(store.Put.future(self.put(b"late"), timeout=30), "changed nothing")
        self.c.placement.resume()
        steps.put(self.kv.TransactRequest(commit=self.kv.Commit()))
        self.assertEqual(next(transaction).outcome.state, self.kv.Outcome.COMMITTED)
        self.assertGreater(unary.result().version, 0)
        self.assertGreater(self.read_until_stop(pipe)[0].replies[0].put.version, 0)
        self.assertEqual(router.wait(), 0)

    def test_writes_that_outlast_the_drain_are_unknown(self):
        """They mostly pause in their router. Of a crowd, some are at the store as it stops."""
        for server in (self.c.router, self.c.nodes[0]):
            _, store = self.connect(server)
            _, _, unary, pipe, _ = self.stall_writes(server)
            taken = Growth("rpc_server_calls_open", server)
            crowd = [store.Put.future(self.put(b"%d" % i), timeout=60) for i in range(500)]
            taken.wait(len(crowd))
            self.assertEqual(server.stop(), 0)
            self.assertEqual({call.code() for call in crowd}, {UNAVAILABLE})
            self.expect_stop(unary, "is unknown")
            self.assertEqual(self.read_until_stop(pipe, "is unknown"), [])
            self.assertIn("rpc_drain_incomplete", server.log())
            self.c.placement.resume()

    def test_no_call_of_a_flood_is_cancelled(self):
        router = self.c.router
        for signals in (1, 2):  # the second signal skips the drain
            _, store = self.connect(router)
            request = self.kv.GetRequest(key=b"k")
            router.pause()
            calls = [store.Get.future(request, timeout=60) for _ in range(1000)]
            for number in (signal.SIGTERM, signal.SIGINT)[:signals]:
                router.child.send_signal(number)
            router.resume()
            self.assertLessEqual({call.code() for call in calls}, {grpc.StatusCode.OK, UNAVAILABLE})
            self.assertEqual(router.wait(), 0)
            router.start()

    def test_signal_that_comes_with_the_answer_to_a_join_is_not_lost(self):
        """The newcomer is frozen while both arrive, so that they are likely to share a turn."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.settimeout(60)
        self.c.placement_address = f"127.0.0.1:{listener.getsockname()[1]}"
        newcomer = self.c.make_member(2).launch()
        self.c.members.append(newcomer)
        near = self.enterContext(listener.accept()[0])
        far = self.enterContext(socket.create_connection(("127.0.0.1", self.c.placement.port)))
        # Bytes are passed on until both sides are quiet.
        with contextlib.suppress(ConnectionError):
            while (ready := select.select([near, far], [], [], 0.5)[0]) and \
                    (data := ready[0].recv(1 << 16)):
                if b"/Join" in data:
                    newcomer.pause()
                (far if ready[0] is near else near).sendall(data)
        newcomer.child.terminate()
        newcomer.resume()
        self.assertEqual(newcomer.wait(60), 0)


if __name__ == "__main__":
    unittest.main()
