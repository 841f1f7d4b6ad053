#!/usr/bin/python3
"""No quorum, no placement, a frozen node: each gets a clear answer in time, nothing is lost,
and the cluster serves again when the cause is gone."""

# Takes about 20 s.

import os
import subprocess
import sys
import unittest

import cluster
from cluster import Cluster, wait_until

kv = services = grpc = stub = c = None


def put(key, value, timeout=30, request_id=b""):
    return stub.Put(kv.PutRequest(key=key, value=value, request_id=request_id), timeout=timeout)


def get(key, timeout=30):
    answer = stub.Get(kv.GetRequest(key=key), timeout=timeout)
    return answer.value if answer.found else None


class Outage(unittest.TestCase):
    def fails(self, codes, call):
        with self.assertRaises(grpc.RpcError) as caught:
            call()
        self.assertIn(caught.exception.code(), codes, caught.exception.details())

    def is_unavailable(self, call, *words):
        """The server's own answer, which beats the client's deadline. It comes shortly before, so a
        busy machine may need another attempt."""
        def answered():
            with self.assertRaises(grpc.RpcError) as caught:
                call()
            return caught.exception.code() != grpc.StatusCode.DEADLINE_EXCEEDED and caught.exception
        error = wait_until("the answer comes before the deadline", answered)
        self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE, error.details())
        for word in words:
            self.assertIn(word, error.details())

    def setUp(self):
        """One test's failure must not be the next one's."""
        for process in c.processes():
            if not process.running():
                process.child = None
                process.start()
        c.wait_led()

    def test_no_quorum(self):
        """Whoever asks for what is linearizable is refused in time; stale reads go on."""
        version = put(b"quorum", b"1").version
        for _ in range(2 * len(c.nodes)):  # by every replica in turn
            wait_until("every replica has it", lambda: self.stale(b"quorum").version == version)
        for node in c.nodes[1:]:
            node.kill()
        S = grpc.StatusCode
        # A write that was proposed before the leader knew may end unknown, but never as done.
        self.fails((S.UNAVAILABLE, S.DEADLINE_EXCEEDED, S.UNKNOWN),
                   lambda: put(b"quorum", b"2", timeout=2, request_id=b"no-quorum"))
        wait_until("reads refuse too", lambda: self.read_refuses(b"quorum"))
        for _ in range(2 * len(c.nodes)):
            answer = self.stale(b"quorum")
            self.assertEqual((answer.value, answer.version), (b"1", version))
            self.assertGreaterEqual(answer.as_of, version)
        rows = stub.Scan(kv.ScanRequest(start=b"quorum", end=b"quorun", mode=kv.READ_MODE_STALE), timeout=30)
        self.assertEqual([row.key for row in rows.rows], [b"quorum"])
        self.assertGreaterEqual(rows.as_of, version)
        c.nodes[1].start()
        wait_until("two of three serve", lambda: self.tries(lambda: put(b"quorum", b"3")))
        self.assertEqual(get(b"quorum"), b"3")
        c.nodes[2].start()
        c.wait_led()

    @staticmethod
    def stale(key):
        return stub.Get(kv.GetRequest(key=key, mode=kv.READ_MODE_STALE), timeout=30)

    def read_refuses(self, key):
        try:
            get(key, timeout=1)
            return False
        except grpc.RpcError as error:
            return error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)

    def tries(self, call):
        try:
            call()
            return True
        except grpc.RpcError:
            return False

    def test_placement_away(self):
        """Gets go on; writes and scans wait for timestamps until their deadline, and say so."""
        put(b"away", b"1")
        c.placement.kill()
        self.assertEqual(get(b"away"), b"1")
        for request_id in (b"", b"id-away"):
            self.is_unavailable(lambda i=request_id: put(
                b"away", b"2", timeout=2, request_id=i),
                "no timestamp from placement",
                "this attempt changed nothing" if request_id else "nothing was changed")
        self.is_unavailable(lambda: stub.Scan(kv.ScanRequest(start=b"away"), timeout=2),
                            "no timestamp from placement")
        self.assertEqual(get(b"away"), b"1")
        c.placement.start()
        wait_until("writes go on", lambda: self.tries(lambda: put(b"away", b"3")))
        self.assertEqual(get(b"away"), b"3")
        c.wait_led()

    def test_router_without_placement(self):
        """A router that knows no placement says so, in time; it serves as soon as there is one."""
        c.router.kill()
        c.placement.kill()
        c.router.start()
        with cluster.grpc_channel(c.router_address) as channel:  # not the one that was cut off
            fresh = services.KeyValueStub(channel)
            self.is_unavailable(lambda: fresh.Put(
                kv.PutRequest(key=b"lost", value=b"1"), timeout=2), "placement")
        c.placement.start()
        wait_until("the router has found its way", lambda: self.tries(lambda: put(b"lost", b"2")))
        self.assertEqual(get(b"lost"), b"2")
        c.wait_led()

    def test_frozen_leader(self):
        """Stopped, not dead: its connections stay up and nothing comes back."""
        put(b"frozen", b"1")
        _, leader = c.leader_of("frozen")
        c.nodes[leader].pause()
        try:
            wait_until("another one leads", lambda: self.tries(lambda: put(b"frozen", b"2", timeout=2)))
            self.assertEqual(get(b"frozen"), b"2")
        finally:
            c.nodes[leader].resume()
        put(b"frozen", b"3")
        self.assertEqual(get(b"frozen"), b"3")
        c.wait_led()

    def test_nobody_reads_the_log(self):
        """The reader of a process's log leaves: the process does not."""
        reader, writer = os.pipe()
        process = subprocess.Popen(
            cluster._DIE_WITH_PARENT +
            [cluster.BIN, "router", "--listen", "127.0.0.1:0", "--placement", c.placement_address,
             *c.tls_options("unread", "router"), "--log-level", "debug"], stdin=subprocess.DEVNULL, stdout=writer, stderr=writer,
            env=cluster.environment(), process_group=0)
        os.close(writer)
        self.assertTrue(os.read(reader, 1))
        os.close(reader)  # from here on every line that it writes fails
        process.terminate()
        self.assertEqual(process.wait(), 0)

    def test_little_space_is_refused_at_the_start(self):
        node = c.make_node(21, options=["--min-free-bytes", str(1 << 50)])
        self.assertEqual(node.launch().wait(), 1)
        self.assertIn("free", node.log().strip().splitlines()[-1])


def main():
    global kv, services, grpc, stub, c
    with Cluster(nodes=3, ranges=4) as c_:
        c = c_
        kv, services = cluster.generated_client(c.directory)
        import grpc as grpc_
        grpc = grpc_
        # A channel that finds the restarted router quickly.
        channel = cluster.grpc_channel(c.router_address, options=[("grpc.max_reconnect_backoff_ms", 200)])
        stub = services.KeyValueStub(channel)
        result = unittest.main(verbosity=2, exit=False).result
        channel.close()
        assert result.wasSuccessful()


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
