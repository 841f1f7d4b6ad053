#!/usr/bin/python3
"""Strangers, and users without permissions, who write their HTTP/2 frames by hand."""

import contextlib
import json
import os
import pathlib
import resource
import socket
import ssl
import subprocess
import sys
import unittest

from cluster import Cluster, wait_until

DATA, HEADERS, SETTINGS, PING, GOAWAY, CONTINUATION = 0, 1, 4, 6, 7, 9
END_STREAM, ACK, END_HEADERS, PADDED, PRIORITY = 1, 1, 4, 8, 32
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
POST_HTTPS = b"\x83\x87"
NEWEST_FIELD = b"\xbe"


def frame(kind, flags=0, stream=0, payload=b""):
    return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


def string(text):
    more = len(text) - 127
    return bytes([len(text)] if more < 0 else [127, more & 127 | 128, more >> 7]) + text.encode()


def field(name, value):
    """It enters the dynamic table."""
    return b"\x40" + string(name) + string(value)


def headers(path="/flotilla.v1.Auth/Login"):
    return POST_HTTPS + field(":path", path) + field(":authority", "x") + field("te", "trailers")


def calls(path, count):
    """The first ones of a connection, each with an empty request."""
    again = POST_HTTPS + b"\xc0\xbf\xbe"
    return b"".join(frame(HEADERS, END_HEADERS, stream, again if stream > 1 else headers(path)) +
                    frame(DATA, END_STREAM, stream, bytes(5)) for stream in range(1, 2 * count, 2))


def answers(connection, sent, expected, times=1):
    """False if the server ends the connection first."""
    received = b""
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        connection.sendall(sent)
        while received.count(expected) < times and (more := connection.recv(65536)):
            received += more
    return received.count(expected) >= times


def survives(connection, sent=b""):
    payload = os.urandom(8)
    return answers(connection, sent + frame(PING, payload=payload), payload)


class Hostile(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))

    def connect(self, process, certs=None, host="127.0.0.1", small_buffers=False):
        """It does not acknowledge the server's settings."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(["h2"])
        if certs:
            context.load_cert_chain(f"{certs}/tls.crt", f"{certs}/tls.key")
        plain = socket.socket()
        if small_buffers:
            plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 100)  # it sizes the server's
        plain.settimeout(30)
        plain.bind((host, 0))
        plain.connect(("127.0.0.1", process.port))
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection = self.enterContext(context.wrap_socket(plain))
        connection.sendall(PREFACE + frame(SETTINGS))
        return connection

    def test_headers_are_bounded_as_decoded(self):
        router = self.c.router
        large = headers() + field("n" * 3000, "v")
        shapes = {
            "by index": lambda n: frame(HEADERS, END_HEADERS, 1, large + n * NEWEST_FIELD),
            "by name": lambda n: frame(HEADERS, END_HEADERS, 1, large + n * b"\x0f\x2f\x00"),
            "inserted again": lambda n: frame(HEADERS, END_HEADERS, 1, large + n * b"\x7e\x00"),
            "an older entry": lambda n: frame(HEADERS, END_HEADERS, 1, large + field("a", "b") + n * b"\xbf"),
            "after a priority and a table size": lambda n: frame(
                HEADERS, END_HEADERS | PRIORITY, 1, b"\0\0\0\0\x7f" + b"\x3f\xe1\x1f" + large + n * NEWEST_FIELD),
            "continued": lambda n: (
                frame(HEADERS, 0, 1, large[:99]) + frame(CONTINUATION, 0, 1, large[99:]) +
                n * frame(CONTINUATION, 0, 1, NEWEST_FIELD) + frame(CONTINUATION, END_HEADERS, 1)),
        }
        for name, repeated in shapes.items():
            self.assertTrue(survives(self.connect(router), repeated(4)), name)
            self.assertFalse(survives(self.connect(router), repeated(5)), name)
        self.assertIn("rpc_headers_refused", router.log())

    def test_headers_that_the_core_would_misread_are_refused(self):
        for sent in (frame(HEADERS, END_HEADERS, 2, field("a", "b")[:-1]),
                     frame(HEADERS, END_HEADERS | PADDED, 1, headers()),
                     frame(HEADERS, PRIORITY, 1) + frame(CONTINUATION, END_HEADERS, 1, field("a", "b"))):
            self.assertFalse(survives(self.connect(self.c.router), sent), sent)

    def test_frames_that_multiply_work_are_bounded(self):
        def call(stream, continuations):
            return (frame(HEADERS, 0, stream, headers()) + (continuations - 1) * frame(CONTINUATION, 0, stream) +
                    frame(CONTINUATION, END_HEADERS, stream))
        router = self.c.router
        self.assertTrue(survives(self.connect(router), call(1, 8) + call(3, 8) + frame(GOAWAY, payload=bytes(1024))))
        self.assertFalse(survives(self.connect(router), call(1, 9)))
        self.assertFalse(survives(self.connect(router), call(1, 1) + frame(GOAWAY, payload=bytes(1025))))

    def test_a_curve_of_the_peers_choice_is_not_decoded(self):
        router, certs = self.c.router, self.c.issue("curve", "user:root")
        with open(f"{certs}/tls.crt", "a") as chain:
            subprocess.run(["openssl", "req", "-x509", "-subj", "/CN=x", "-noenc", "-keyout", self.c.path("key"),
                            "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                            "-pkeyopt", "ec_param_enc:explicit"], stdout=chain, check=True)
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            self.assertFalse(survives(self.connect(router, certs)))
        wait_until("it is logged", lambda: "unsupported elliptic curve" in router.log())

    def test_strangers_cannot_pile_up_unread_answers(self):
        placement = self.c.placement
        path = "/flotilla.v1.Placement/IssueCertificate"
        no_window = frame(SETTINGS, payload=b"\0\4" + bytes(4))
        modest, user = self.connect(placement), self.connect(placement, self.c.certs("root"))
        self.assertTrue(survives(modest, calls(path, 2)) and survives(user, calls(path, 900)))
        for _ in range(9):
            self.connect(placement).sendall(no_window + calls(path, 500))
        wait_until("they are closed", lambda: "has sent too much" in placement.log(), 15)
        self.assertTrue(survives(modest) and survives(user))

    def test_a_stranger_begins_few_calls(self):
        self.assertTrue(survives(self.connect(self.c.router), calls("/none", 512)))
        self.assertFalse(survives(self.connect(self.c.router), calls("/none", 513)))

    def test_a_host_displaces_only_its_own_connections(self):
        router = self.c.router
        resource.prlimit(router.child.pid, resource.RLIMIT_NOFILE, (256, 256))
        # Two, because one in 4,096 shares the crowd's bucket.
        others = [self.connect(router, host=host) for host in ("127.0.0.2", "127.0.0.3")]
        crowd = [self.connect(router) for _ in range(120)]
        self.assertFalse(survives(crowd[0]))
        self.assertTrue(any(map(survives, others)))

    def test_a_user_cannot_fill_the_log(self):
        node = self.c.nodes[0]
        user = self.connect(node, self.c.issue("nobody", "user:nobody"))
        self.assertTrue(answers(user, calls("/flotilla.v1.Node/Requests", 100), b"internal stream", 100))
        self.assertIn(node.log().count("rpc_handshake_refused"), range(1, 10))

    def test_a_user_is_read_on_after_each_burst(self):
        user = self.connect(self.c.router, self.c.certs("root"))
        self.assertTrue(answers(user, calls("/none", 1), b"no method"))
        self.assertTrue(survives(user, 500 * frame(0xee, payload=bytes(16000))))  # of no known type

    def test_a_client_that_does_not_read_cannot_spoil_a_stop(self):
        router = self.c.router
        router.stop()
        audit = pathlib.Path(self.c.path("audit.log"))
        router.launch(["--audit-log", audit]).wait_ready()
        client = self.connect(router, self.c.certs("node1"), small_buffers=True)
        client.sendall(calls("/flotilla.v1.KeyValue/Get", 1000))

        def refused():
            lines = audit.read_text().split("\n")[:-1]
            return sum(json.loads(line).get("records", 1) for line in lines)
        wait_until("all are refused", lambda: refused() >= 1000, poll_s=0.2)
        self.assertEqual(router.stop(), 0)


if __name__ == "__main__":
    sys.exit(not unittest.main(exit=False, verbosity=2).result.wasSuccessful())
