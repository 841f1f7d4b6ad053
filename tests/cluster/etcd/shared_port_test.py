#!/usr/bin/python3
"""gRPC and HTTP at the one port of --etcd-listen, and its probes."""

import http.client
import json
import socket
import ssl
import unittest

import grpc

import cluster
import http_port
from metrics import metric

WAITERS_MAX = 512
SERVING = b"\x08\x01"
PUT = json.dumps({"key": "YQ==", "value": "Yg=="})
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
SETTINGS = 4  # the type of HTTP/2's first frame


def ask(connection, path, body=None, **headers):
    connection.request("POST" if body else "GET", path, body, headers)
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def grpc_health(channel):
    with channel:
        return channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=30)


class Port(unittest.TestCase):
    @classmethod
    def start(cls, secure):
        cls.port = cluster.free_port()
        cls.address = f"127.0.0.1:{cls.port}"
        cls.c = cls.enterClassContext(cluster.Cluster(
            nodes=1, ranges=1, secure=secure, router_options=["--etcd-listen", cls.address]))

    def restart(self, *options):
        """Until the test ends."""
        def launch(arguments):
            self.assertEqual(self.c.router.stop(), 0)
            self.c.router.arguments = arguments
            self.c.router.start()
        self.addCleanup(launch, self.c.router.arguments)
        launch([*self.c.router.arguments, *options])

    def dial(self, source="127.0.0.1"):
        client = self.enterContext(
            socket.create_connection(("127.0.0.1", self.port), 30, (source, 0)))
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return client

    def http(self):
        connection = http.client.HTTPConnection(self.address, timeout=30)
        self.addCleanup(connection.close)
        return connection


class Plaintext(Port):
    @classmethod
    def setUpClass(cls):
        cls.start(secure=False)

    def begin(self, first, source="127.0.0.1"):
        """A connection that waits to be sorted: the port has since served a later one."""
        client = self.dial(source)
        client.send(first)
        self.assertEqual(ask(self.http(), "/livez"), (200, "ok\n"))
        return client

    def test_both_protocols_are_served(self):
        client = self.http()
        self.assertIn("etcdserver", json.loads(ask(client, "/version")[1]))
        self.assertEqual(ask(client, "/v3/kv/put", PUT)[0], 200)
        self.assertEqual(ask(client, "/v3/kv/put", PUT, Origin="null")[0], 403)
        self.assertEqual(grpc_health(grpc.insecure_channel(self.address)), SERVING)

    def test_readiness_follows_the_cluster_and_liveness_does_not(self):
        client = self.http()
        self.assertEqual(ask(client, "/health"), (200, '{"health":"true","reason":""}'))
        self.assertEqual(ask(client, "/readyz"), (200, "ok\n"))
        self.c.nodes[0].kill()
        for path in "/livez", "/health?serializable=true", "/readyz?exclude=linearizable_read":
            self.assertEqual(ask(client, path)[0], 200)
        leaver, other = self.http(), self.http()
        leaver.request("GET", "/readyz")
        other.request("GET", "/readyz")
        leaver.close()
        status, text = ask(client, "/health")
        self.assertEqual((status, json.loads(text)["health"]), (503, "false"))
        self.assertEqual(other.getresponse().status, 503)
        client.request("GET", "/readyz")
        self.begin(b"P")
        self.assertEqual(self.c.router.stop(), 0)  # with a read under way, and a waiter
        self.c.nodes[0].start()
        self.c.router.start()
        cluster.wait_until("it is ready", lambda: ask(self.http(), "/readyz")[0] == 200)

    def test_first_bytes_may_come_in_pieces(self):
        for _ in range(3):
            first, second, third = (self.begin(b"P") for _ in range(3))
            first.send(PREFACE[1:])
            self.assertEqual(first.recv(9)[3], SETTINGS)
            second.send(b"OST /version HTTP/1.0\r\n\r\n")
            self.assertIn(b" 200 ", second.recv(100))
            third.shutdown(socket.SHUT_WR)
            self.assertRaises(ConnectionResetError, third.recv, 1)

    def test_a_host_that_never_finishes_pushes_out_only_its_own(self):
        slow = self.begin(b"P", "127.0.0.8")
        before = metric(self.c.router, "rpc_unauthenticated_closed_total")
        for _ in range(WAITERS_MAX + 8):
            self.dial().send(b"P")
        cluster.wait_until("some are closed", lambda: before + 8 < metric(
            self.c.router, "rpc_unauthenticated_closed_total"), 5)
        slow.send(PREFACE[1:])
        self.assertEqual(slow.recv(9)[3], SETTINGS)

    def test_http_can_be_switched_off(self):
        self.restart("--etcd-grpc-only")
        self.assertEqual(self.dial().recv(9)[3], SETTINGS)


class Tls(Port):
    @classmethod
    def setUpClass(cls):
        cls.start(secure=True)

    def https(self, certs=None, protocols=("h2", "http/1.1")):
        context = http_port.tls_context(certs or http_port.trusting(self.c, "anonymous"))
        if protocols:
            context.set_alpn_protocols(protocols)
        connection = http.client.HTTPSConnection(self.address, timeout=30, context=context)
        self.addCleanup(connection.close)
        return connection

    def channel(self):
        def read(name):
            with open(f"{self.c.certs('root')}/{name}", "rb") as file:
                return file.read()
        return grpc.secure_channel(self.address, grpc.ssl_channel_credentials(
            read("ca.crt"), read("tls.key"), read("tls.crt")))

    def test_the_offered_protocols_tell(self):
        for protocols in (), ("http/1.1",), ("h2", "http/1.1"):
            self.assertEqual(ask(self.https(protocols=protocols), "/version")[0], 200)
        self.assertEqual(grpc_health(self.channel()), SERVING)

    def test_strangers_get_probes_but_no_keys_and_no_plaintext(self):
        self.assertEqual(ask(self.https(), "/readyz"), (200, "ok\n"))
        self.assertIn("user name is empty", ask(self.https(), "/v3/kv/put", PUT)[1])
        self.assertEqual(ask(self.https(self.c.certs("root")), "/v3/kv/put", PUT)[0], 200)
        self.assertRaises((OSError, http.client.HTTPException), ask, self.http(), "/version")

    def test_a_hello_may_come_in_pieces(self):
        for protocols, chosen in (["h2"], ("h2",)), (["h2", "http/1.1"], (None, "http/1.1")):
            context = http_port.tls_context(self.c.certs("root"))
            context.set_alpn_protocols(protocols)
            incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
            tls = context.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
            self.assertRaises(ssl.SSLWantReadError, tls.do_handshake)
            hello, client = outgoing.read(), self.dial()
            client.send(hello[:100])
            self.assertEqual(ask(self.https(), "/livez")[0], 200)
            client.send(hello[100:])
            while True:
                received = client.recv(65536)
                self.assertTrue(received)
                incoming.write(received)
                try:
                    tls.do_handshake()
                    break
                except ssl.SSLWantReadError:
                    client.send(outgoing.read())
            self.assertIn(tls.selected_alpn_protocol(), chosen)

    def test_a_connection_that_says_nothing_is_closed_in_time(self):
        self.assertEqual(self.dial().recv(1), b"")

    def test_while_plaintext_is_accepted_all_four_kinds_are_served(self):
        self.restart("--insecure", "--tls-mode", "prefer")
        self.assertEqual(ask(self.http(), "/v3/kv/put", PUT)[0], 200)
        self.assertEqual(ask(self.https(self.c.certs("root")), "/v3/kv/put", PUT)[0], 200)
        self.assertIn("user name is empty", ask(self.https(), "/v3/kv/put", PUT)[1])
        self.assertEqual(grpc_health(self.channel()), SERVING)
        self.assertEqual(grpc_health(grpc.insecure_channel(self.address)), SERVING)
        client = self.dial()
        client.send(b"P")
        self.assertEqual(ask(self.http(), "/livez")[0], 200)
        client.send(PREFACE[1:])
        self.assertEqual(client.recv(9)[3], SETTINGS)


if __name__ == "__main__":
    unittest.main()
