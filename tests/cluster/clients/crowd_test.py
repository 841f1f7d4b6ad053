#!/usr/bin/python3
"""A thousand TLS handshakes at once hold up no call, and take no leader."""

# Takes about 50 s.
# Loads the machine: two thousand handshakes.

import contextlib
import resource
import selectors
import socket
import ssl
import time
import unittest

import cluster
from cluster import Cluster

CLIENTS = 1000
HANDSHAKE_TIMEOUT_S = 10  # the server's


def tls_context(certs):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(f"{certs}/tls.crt", f"{certs}/tls.key")
    context.set_alpn_protocols(["h2"])
    return context


class Client:
    """A TLS client whose hello is made beforehand, so that one process can be a crowd."""

    def __init__(self, context):
        self.received, self.to_send = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.received, self.to_send)
        self.socket = None
        with contextlib.suppress(ssl.SSLWantReadError):
            self.tls.do_handshake()

    def connect(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.socket

    def flush(self):
        self.socket.sendall(self.to_send.read())

    def receive(self):
        """Waits for bytes, and returns what they hold beside the handshake."""
        data, plain = self.socket.recv(65536), b""
        if not data:
            raise ConnectionError("the server hung up")
        self.received.write(data)
        with contextlib.suppress(ssl.SSLWantReadError):
            while part := self.tls.read():
                plain += part
        self.flush()
        return plain


class Crowd(unittest.TestCase):
    def crowd(self, c, count=CLIENTS):
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        context = tls_context(c.certs("root"))
        return [Client(context) for _ in range(count)]

    def connect(self, clients, port, hello=True):
        selector = self.enterContext(selectors.DefaultSelector())
        for client in clients:
            selector.register(self.enterContext(client.connect(port)), selectors.EVENT_READ, client)
            if hello:
                client.flush()
        return selector

    def shake_hands(self, clients, port):
        """Returns how many the server gave up on at their deadline: a busy machine is that slow."""
        began, late = time.monotonic(), 0
        selector = self.connect(clients, port)
        while selector.get_map():
            ready = selector.select(60)
            self.assertTrue(ready, "clients were left waiting")
            for key, _ in ready:
                try:
                    if not key.data.receive():
                        continue
                except ConnectionError:
                    self.assertGreater(time.monotonic() - began, HANDSHAKE_TIMEOUT_S, "the server hung up")
                    late += 1
                selector.unregister(key.fileobj)
        return late

    def test_a_connection_does_not_wait_behind_a_crowd(self):
        """Counts the handshakes that are served before a call, not the time."""
        with contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)) as c:
            crowd = self.crowd(c)
            selector = self.connect(crowd, c.router.start().port, hello=False)
            channel = self.enterContext(cluster.grpc_channel(c.router_address))
            check = channel.unary_unary("/grpc.health.v1.Health/Check")
            check(b"", timeout=30)  # it came last, so the crowd has been accepted
            c.router.pause()
            for client in crowd:
                client.flush()
            c.router.resume()
            self.assertTrue(selector.select(60))  # the server has begun with the crowd
            check(b"", timeout=30)
            self.assertLess(len(selector.select(0)), len(crowd) * 0.9)

    def test_a_crowd_takes_no_leader(self):
        def term():
            [node] = c.admin("status", "--node", f"127.0.0.1:{leader.port}")["nodes"]
            return node["replicas"][0]["term"]

        options = ["--quiesce-ms", 0, "--election-timeout-ms", 500]  # a busy machine alone elects nobody
        with Cluster(nodes=3, ranges=1, secure=True, node_options=options) as c:
            leader = c.nodes[c.leader_of("k")[1]]
            before = term()
            waiting = CLIENTS
            while waiting:
                late = self.shake_hands(self.crowd(c, waiting), leader.port)
                self.assertLess(late, waiting, "nobody was served")
                waiting = late
            self.assertEqual(cluster.run(["put", "k", "v", "--router", c.router_address])[0], 0)
            self.assertEqual(term(), before)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
