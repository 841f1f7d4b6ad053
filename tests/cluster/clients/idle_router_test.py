#!/usr/bin/python3
"""A router that nobody asks for anything: it finds the range map by itself and becomes ready."""

import sys
import unittest

import cluster
from cluster import Cluster, Process, run, wait_until

SERVING = b"\x08\x01"  # HealthCheckResponse {status: SERVING}


def serves(address, service=b""):
    request = b"\x0a" + bytes([len(service)]) + service if service else b""
    with cluster.grpc_channel(address) as channel:
        try:
            return channel.unary_unary("/grpc.health.v1.Health/Check")(request, timeout=30) == SERVING
        except grpc.RpcError:
            return False


class IdleRouter(unittest.TestCase):
    def test_becomes_ready_without_a_request(self):
        wait_until("SERVING", lambda: serves(c.router_address))
        self.assertTrue(serves(c.router_address, b"flotilla.v1.KeyValue"))

    def test_becomes_ready_once_placement_is_there(self):
        c.placement.kill()
        c.router.kill()
        c.router.start()
        self.assertFalse(serves(c.router_address), "it cannot know any range yet")
        c.placement.start()
        wait_until("SERVING", lambda: serves(c.router_address))

    def test_clients_pass_a_router_that_placement_has_never_answered(self):
        port = cluster.free_port()
        lost = Process("lost", c.directory, [
            "router", "--listen", f"127.0.0.1:{port}", "--placement", "127.0.0.1:1",
            *c.tls_options("lost", "router")], port).start()
        self.addCleanup(lost.kill)
        wait_until("it has asked in vain", lambda: "no_range_map" in lost.log())
        both = ["--router", f"127.0.0.1:{port},{c.router_address}"]
        code, _, err = run(["put", "k", "v", *both])
        self.assertEqual(code, 0, err)
        self.assertIn("put\tk\tv", run(["watch", "k", "--after", 1, "--limit", 1, *both], 30)[1])

    def test_a_router_tells_what_it_waits_for_now(self):
        unborn = Cluster(nodes=1, ranges=1)
        self.addCleanup(unborn.close)
        unborn.router.start()
        wait_until("it has asked in vain", lambda: "no_range_map" in unborn.router.log())
        unborn.placement.start()
        put = ["put", "k", "v", "--router", unborn.router_address, "--timeout-ms", 1000,
               *unborn.tls_options("root", "user:root")]
        wait_until("it says so", lambda: "waits for the cluster's first nodes" in run(put)[2])


def main():
    global c
    with Cluster(nodes=1, ranges=2, replication=1) as c:
        assert unittest.main(verbosity=2, exit=False).result.wasSuccessful()


if __name__ == "__main__":
    cluster.need_binary()
    try:
        import grpc
    except ImportError:
        cluster.skip("python3-grpcio is not installed")
    sys.exit(main())
