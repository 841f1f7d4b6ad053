#!/usr/bin/python3
"""Plain stubs write across ranges through three servers of five nodes, which forward to a fourth.
The audit still sees the user, and each write happens once when that node freezes or dies."""

# Only in CI: it needs five nodes.

import pathlib
import sys
import unittest
from typing import Any

import cluster
from cluster import Cluster, wait_until
from metrics import Growth

KEYS = [b"k/%d" % n for n in range(10)]
CALLS = 6
LONG_S = 120


class BatchingProxy(unittest.TestCase):
    def setUp(self) -> None:
        c = self.c = Cluster(nodes=5, split_keys=b",".join(KEYS[1:]).decode(), secure=True, loops=1)
        for process in (*c.nodes, c.router):
            process.arguments += ["--audit-log", c.path(f"{process.name}.audit")]
        self.enterContext(c)
        c.issue("ada", "user:ada")
        c.admin("audit", "add", "k/0")
        c.admin("role", "add", "till")
        c.admin("role", "grant", "till", "read,write", "k/")
        c.admin("user", "add", "ada")
        c.admin("user", "grant", "ada", "till")
        c.wait_granted("ada", "k/")
        self.kv, services = cluster.generated_client(c.directory)
        self.nodes = [c.nodes[c.index_of(node_id)] for node_id in range(1, 6)]
        self.servers = [*self.nodes[3:], c.router]
        self.stubs = [services.KeyValueStub(self.enterContext(
            cluster.grpc_channel(f"127.0.0.1:{server.port}", certs=c.certs("ada"))))
            for server in self.servers]
        self.sent = 0

    def add(self, stub: Any, *keys: bytes) -> Any:
        adds = [self.kv.Operation(key=key, add=self.kv.Add(delta=1, escrow=True)) for key in keys]
        self.sent += 1
        return stub.Write.future(
            self.kv.WriteRequest(request_id=b"%d" % self.sent, operations=adds), timeout=LONG_S)

    def write(self) -> None:
        for call in [self.add(stub, *KEYS) for stub in self.stubs for _ in range(CALLS)]:
            call.result()

    def warm_up(self) -> None:
        for _ in range(10):
            self.write()

    def write_until_proxied(self, *nodes: cluster.Process) -> None:
        proxied = Growth("router_gathered_total", *nodes)

        def has_proxied() -> bool:
            self.warm_up()
            return bool(proxied.so_far())
        wait_until("a node batches forwarded writes", has_proxied, LONG_S)

    def freeze_amid_writes(self, node: cluster.Process) -> None:
        lost = Growth("router_forwards_lost_total", *self.servers)

        def has_repeated() -> bool:
            self.warm_up()
            node.pause()
            self.write()
            node.resume()
            return bool(lost.so_far())
        wait_until("a server repeats what it had forwarded", has_repeated, LONG_S)

    def test_writes_outlive_their_proxy(self) -> None:
        first, *others = self.nodes
        self.write_until_proxied(first)
        self.freeze_amid_writes(first)
        self.warm_up()
        first.kill()
        self.write_until_proxied(*others)
        for key in KEYS:
            row = self.stubs[0].Get(self.kv.GetRequest(key=key), timeout=LONG_S)
            self.assertEqual(int(row.value), self.sent)
        logs = [pathlib.Path(self.c.path(f"{server.name}.audit.data")) for server in self.servers]
        wait_until("every write is audited as its user's", lambda: self.sent <= sum(
            log.read_text().count("user:ada") for log in logs))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=[sys.argv[0], "-v", *sys.argv[1:]])
