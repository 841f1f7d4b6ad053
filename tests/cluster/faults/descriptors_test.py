#!/usr/bin/python3
"""A burst of idle connections takes nobody's descriptors: writes go on, who knocks is refused, and served again later.

In plaintext: with TLS those who have not authenticated get only half of the descriptors, and never
fill them (rpc/replaced_functions/recvmsg.h)."""

# Only in CI: it needs several seconds of processor time.

import contextlib
import os
import resource
import socket
import sys
import time
import unittest

import cluster
from cluster import Cluster, wait_until

LIMIT = 1024
CONNECTIONS = 1200

cluster.need_binary()


def limited(process):
    """The process may have few files open, hard limit included."""
    resource.prlimit(process.child.pid, resource.RLIMIT_NOFILE, (LIMIT, LIMIT))


def open_files(process):
    return len(os.listdir(f"/proc/{process.child.pid}/fd"))


@contextlib.contextmanager
def burst(port):
    with contextlib.ExitStack() as sockets:
        for _ in range(CONNECTIONS):
            sockets.enter_context(contextlib.closing(socket.create_connection(("127.0.0.1", port), timeout=5)))
        yield


class Descriptors(unittest.TestCase):
    def expect_full_then_room(self, process, port):
        with burst(port):
            wait_until("the burst is refused, and said", lambda: "rpc_connections_full" in process.log())
            self.assertLess(open_files(process), LIMIT * 3 // 4)
            time.sleep(1)
            self.assertTrue(process.running())
        wait_until("they are gone", lambda: open_files(process) < LIMIT // 8)

    def test_a_node_under_load(self):
        with Cluster(nodes=3, ranges=4, secure=False) as c:
            _, leader = c.leader_of("issuer/MUNI-77/exposure")
            node = c.nodes[leader]
            limited(node)
            load = c.steady_load(200)
            self.expect_full_then_room(node, node.port)
            cluster.wait_served(load)
            c.end_load(load)
            code, out, error = cluster.run(["bench", "put", "--router", f"127.0.0.1:{node.port}", "--count", "100"])
            self.assertEqual(code, 0, out + error)  # a new client at that very node

    def test_open_tables_shut_out_no_client(self):
        limit, connections = 160, 20  # half of those that it allows
        rows = ["--keys", 24_000, "--value-bytes", 4096, "--random-values", "--count", 1]
        with Cluster(nodes=1, ranges=1, secure=False, node_options=["--write-buffer-bytes", 1 << 20]) as c:
            node = c.nodes[0]
            node.stop()
            node.wrapper = ["prlimit", f"--nofile={limit}"]
            node.start()
            c.finish_bench(c.bench("get", *rows, "--preload-batch", 32, "--clients", 1, "--timeout-ms", 20_000))
            # So at least half of them get a descriptor beyond three eighths of the limit.
            wait_until("compactions have made enough tables",
                       lambda: open_files(node) + connections // 2 > limit * 3 // 8)
            code, out, error = cluster.run(["bench", "put", "--router", f"127.0.0.1:{node.port}", "--count", 100,
                                            "--clients", connections, "--connections", connections])
            self.assertEqual(code, 0, out + error)
            self.assertNotIn("rpc_connections_full", node.log())

    def test_placement(self):
        with Cluster(nodes=3, ranges=4, secure=False) as c:
            limited(c.placement)
            self.expect_full_then_room(c.placement, c.placement.port)
            self.assertTrue(c.status())
            node = c.nodes[0]
            node.stop()
            node.start()


if __name__ == "__main__":
    sys.exit(not unittest.main(exit=False, verbosity=2).result.wasSuccessful())
