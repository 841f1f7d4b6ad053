#!/usr/bin/python3
"""Every server refuses the certificates of a removed node, and a new node can take its name."""

# Only in CI: it needs several seconds of processor time.

import shutil
import sys
import time
import unittest

import cluster
from cluster import Cluster, run, wait_until

REFUSAL = "was removed from the cluster for good"


class RemovedNode(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))

    def renew(self, name, principal):
        """Certificates are dated to the second."""
        second = int(time.time())
        wait_until("the next second", lambda: int(time.time()) > second)
        self.c.issue(name, principal)

    def refuses(self, server, certs):
        """Whatever else it says to an empty request, it has admitted the caller."""
        method = "Placement/GetPolicy" if server is self.c.placement else "KeyValue/Get"
        with cluster.grpc_channel(f"127.0.0.1:{server.port}", certs=self.c.certs(certs)) as channel:
            try:
                channel.unary_unary(f"/flotilla.v1.{method}")(b"", timeout=30)
            except Exception as error:
                return error.code().name == "UNAUTHENTICATED" and REFUSAL in error.details()
        return False

    def wait_refused(self, *certs):
        for server in self.c.processes():
            for name in certs:
                wait_until(f"{server.name} refuses {name}", lambda: self.refuses(server, name))

    def test_its_certificates_end_and_its_name_is_free(self):
        c = self.c
        node = c.make_node(2)
        self.addCleanup(lambda: node.child and node.kill())
        node.start()
        shutil.copytree(c.certs("node2"), c.certs("first"))
        self.renew("node2", "node:node2")
        self.assertEqual(node.stop(), 0)
        node.start()
        shutil.copytree(c.certs("node2"), c.certs("second"))
        c.issue("by-id", "node:2")
        self.assertFalse(any(self.refuses(server, "first") for server in c.processes()))

        c.admin("node", "decommission", "node2", "--yes")
        self.assertEqual(node.wait(60), 0, node.tail())
        self.wait_refused("first", "second", "by-id")

        shutil.rmtree(c.path("node2"))
        self.assertEqual(node.launch().wait(60), 1)
        self.assertIn("flotilla cert create-node", node.tail(1))
        self.renew("node2", "node:node2")
        node.start()
        code, _, err = run(["put", "k", "v", "--router", f"127.0.0.1:{node.port}",
                            "--timeout-ms", 30000])
        self.assertEqual(code, 0, err)

        for server in c.placement, c.router:
            self.assertEqual(server.stop(), 0)
            server.start()
        self.wait_refused("second")
        wait_until("the successor refuses it too", lambda: self.refuses(node, "second"))


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
