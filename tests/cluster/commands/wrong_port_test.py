#!/usr/bin/python3
"""A caller at the wrong port hears whose port it is, and nothing about versions."""

import sys
import unittest

import cluster
from cluster import Cluster


def free_address():
    return f"127.0.0.1:{cluster.free_port()}"


class WrongPort(unittest.TestCase):
    def start(self, secure):
        self.etcd, self.http = free_address(), free_address()
        self.cluster = self.enterContext(Cluster(
            nodes=1, ranges=1, secure=secure, node_options=["--serve-clients=false"],
            router_options=["--etcd-listen", self.etcd, "--http-listen", self.http]))
        self.placement, self.router = self.cluster.placement_address, self.cluster.router_address
        self.node = f"127.0.0.1:{self.cluster.nodes[0].port}"

    def expect(self, words, *arguments):
        with self.subTest(arguments):
            code, _, err = cluster.run(arguments)
            self.assertNotEqual(code, 0)
            self.assertIn(words, err)
            self.assertNotRegex(err, "version|upgrade")

    def check_each_port(self):
        self.expect("this is placement's port", "get", "k", "--router", self.placement)
        self.expect("--serve-clients=false", "get", "k", "--router", self.node)
        self.expect("(--etcd-listen)", "get", "k", "--router", self.etcd)
        self.expect("an HTTP port", "get", "k", "--router", self.http)
        self.expect("this is a node's port", "admin", "status", "--placement", self.node)
        self.expect("this is a router's port", "admin", "status", "--placement", self.router)

    def stock_client_hears(self, address, method):
        with cluster.grpc_channel(address) as channel:
            error = channel.unary_unary(method).future(b"", timeout=30).exception()
        self.assertEqual(error.code().name, "UNIMPLEMENTED")
        return error.details()

    # The server says it, so servers and stock clients hear it too.
    def test_plaintext(self):
        self.start(secure=False)
        self.check_each_port()
        self.expect("placement's port", "lease", "list", "--router", self.placement)
        self.expect("(--etcd-listen)", "admin", "metrics", "--address", self.etcd)
        self.expect("a router's port", "top", "--once", "--placement", self.router)
        self.expect("a router's port", "feed", "list", "--placement", self.router)
        self.expect("a router's port", "node", "--placement", self.router,
                    "--listen", free_address(), "--data-dir", self.cluster.path("astray"))
        self.assertIn("need the --etcd-listen address",
                      self.stock_client_hears(self.router, "/etcdserverpb.KV/Range"))
        self.assertIn("older", self.stock_client_hears(self.router, "/flotilla.v1.KeyValue/New"))

    # The client may refuse the certificate before the server can say anything.
    def test_tls(self):
        self.start(secure=True)
        self.check_each_port()


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
