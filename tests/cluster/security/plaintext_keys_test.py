#!/usr/bin/python3
"""A user's keyed write reads nothing first, until a server begins to accept plaintext."""

# Takes about 10 s.

import json
import unittest

import cluster
from cluster import Cluster, Process, run, wait_until
from metrics import Growth


class Looks(unittest.TestCase):
    def pay(self, server: Process, user: str, key: str) -> bool:
        """Whether the write was a repeat. Without a user it is made in plaintext."""
        login = ["--certs-dir", self.c.certs(user)] if user else []
        code, out, err = run(["write", "--add", "till 1", "--idempotency-key", key, "--json",
                              "--router", f"127.0.0.1:{server.port}", *login,
                              "--timeout-ms", cluster.PATIENCE_MS])
        self.assertEqual(code, 0, out + err)
        return bool(json.loads(out)["replayed"])

    def skips_the_look(self, server: Process) -> bool:
        looks = Growth("router_plaintext_looks_total", server)
        self.pay(server, "ada", "any")
        return bool(looks.so_far() == 0)

    def test_other_servers_look_again_before_a_plaintext_write_runs(self) -> None:
        self.c = c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))
        node = c.nodes[0]
        c.issue("ada", "user:ada")
        c.admin("role", "add", "payer")
        c.admin("role", "grant", "payer", "read,write", "till")
        c.admin("user", "add", "ada")
        c.admin("user", "grant", "ada", "payer")
        c.wait_granted("ada", "till")
        for server in c.router, node:
            wait_until(f"{server.name} has a lease", lambda s=server: self.skips_the_look(s))

        c.router.stop()
        c.router.launch(["--insecure", "--tls-mode", "prefer"]).wait_ready()
        self.assertFalse(self.pay(c.router, "", "old"))
        self.assertTrue(self.pay(node, "ada", "old"))

        c.router.stop()
        c.placement.stop()
        c.placement.start()
        c.router.start()
        self.assertTrue(self.pay(c.router, "ada", "old"))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
