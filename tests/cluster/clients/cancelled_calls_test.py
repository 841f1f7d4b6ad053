#!/usr/bin/python3
"""Calls count against a server's memory until they are freed, even if their client has cancelled
them. The frames are written by hand, since no library cancels fast enough."""

# Takes about 35 s.
# Only in CI: it makes 150,000 calls.

import collections
import contextlib
import pathlib
import re
import socket
import ssl
import struct
import unittest

import cluster
from cluster import wait_until

DATA, HEADERS, RST_STREAM, SETTINGS, PING = 0, 1, 3, 4, 6
END_STREAM, ACK, END_HEADERS = 1, 1, 4
REFUSED_STREAM, CANCEL = 7, 8
FIELDS = {b":path": b"/flotilla.v1.KeyValue/Get", b":authority": b"x", b"te": b"trailers"}
POST = b"\x83\x87"
FIRST_HEADERS = POST + b"".join(b"\x40%c%s%c%s" % (len(name), name, len(value), value)
                                for name, value in FIELDS.items())
SAME_HEADERS = POST + b"\xc0\xbf\xbe"
WATCH_HEADERS = POST + b"\x04\x1b/flotilla.v1.KeyValue/Watch\xbf\xbe"
MEMORY_MIB, CALLS_MAX, SPARE_CALLS, PATIENCE_S = 256, 3072, 1024, 120


def frame(kind: int, flags: int = 0, stream: int = 0, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


class Connection:
    def __init__(self, port: int, certs: str | None) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        if certs:
            context = ssl.create_default_context(cafile=f"{certs}/ca.crt")
            context.check_hostname = False
            context.set_alpn_protocols(["h2"])
            context.load_cert_chain(f"{certs}/tls.crt", f"{certs}/tls.key")
            self.socket = context.wrap_socket(self.socket)
        self.input = self.socket.makefile("rb")
        self.stream = -1
        self.resets: collections.Counter[int] = collections.Counter()
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS))
        assert self.is_served()

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def begin(self) -> bytes:
        self.stream += 2
        return frame(HEADERS, END_HEADERS, self.stream,
                     SAME_HEADERS if self.stream > 1 else FIRST_HEADERS)

    def call(self) -> bytes:
        return self.begin() + frame(DATA, END_STREAM, self.stream, bytes(5))

    def watch(self) -> bytes:
        """Without a request, so that flow control holds none back."""
        self.stream += 2
        return frame(HEADERS, END_HEADERS, self.stream, WATCH_HEADERS)

    def cancelled_calls(self, count: int) -> bytes:
        return b"".join(self.watch() + frame(RST_STREAM, 0, self.stream, struct.pack(">I", CANCEL))
                        for _ in range(count))

    def is_served(self, before: bytes = b"") -> bool:
        """Sends these frames and one more call, and reads until that is answered or refused. The
        calls of one method are taken in order, so all but a connection's first are watches."""
        self.socket.sendall(before + (self.watch() if self.stream > 0 else self.call()))
        while True:
            head = self.input.read(9)
            if not head:
                raise ConnectionError("the server has closed the connection")
            kind, flags, stream = struct.unpack(">BBI", head[3:])
            payload = self.input.read(int.from_bytes(head[:3], "big"))
            if kind in (SETTINGS, PING) and not flags & ACK:
                self.socket.sendall(frame(kind, ACK, 0, payload if kind == PING else b""))
            if kind == RST_STREAM:
                self.resets[int.from_bytes(payload, "big")] += 1
            if stream == self.stream and kind in (HEADERS, RST_STREAM):
                return bool(kind == HEADERS)


class InPlaintext(unittest.TestCase):
    secure = False

    def setUp(self) -> None:
        self.c = self.enterContext(cluster.Cluster(
            nodes=1, ranges=1, secure=self.secure, loops=2,
            router_options=["--memory", f"{MEMORY_MIB}MiB"]))
        self.assert_serves()

    def assert_serves(self) -> None:
        code, _, error = cluster.run(["put", "k", "v", "--router", self.c.router_address,
                                      "--timeout-ms", 60000], PATIENCE_S)
        self.assertEqual(code, 0, error)

    def connect(self) -> Connection:
        certs = self.c.certs("root") if self.secure else None
        return self.enterContext(contextlib.closing(Connection(self.c.router.port, certs)))

    def test_a_backlog_of_cancelled_calls_stays_within_the_memory(self) -> None:
        client = self.connect()
        try:
            client.is_served(client.cancelled_calls(60000))
        except (ConnectionError, ssl.SSLError):
            # On a slow machine the work can keep the router from its peers for seconds.
            self.assertIn("cut_off", self.c.router.log())
        self.assert_serves()
        if b"san_init" in pathlib.Path(cluster.BIN).read_bytes():
            self.skipTest("a sanitizer takes memory of its own")
        status = pathlib.Path(f"/proc/{self.c.router.child.pid}/status").read_text()
        self.assertLess(int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) // 1024, MEMORY_MIB)

    def test_a_client_may_cancel_any_number_of_calls_over_time(self) -> None:
        client = self.connect()
        for _ in range((CALLS_MAX + 2 * SPARE_CALLS) // 100):
            self.assertTrue(client.is_served(client.cancelled_calls(100)))
        self.assertEqual(client.resets[REFUSED_STREAM], 0)

    def test_open_streams_take_no_places_of_calls(self) -> None:
        client = self.connect()
        for _ in range((CALLS_MAX + 2 * SPARE_CALLS) // 100):
            self.assertTrue(client.is_served(b"".join(client.watch() for _ in range(100))))
        self.assertEqual(client.resets[REFUSED_STREAM], 0)

    def test_connections_share_the_bound_and_a_full_server_serves_others(self) -> None:
        first, second = self.connect(), self.connect()
        all_it_may = b"".join(first.begin() for _ in range(CALLS_MAX))
        self.assertTrue(first.is_served(all_it_may))
        self.assertEqual(first.resets[REFUSED_STREAM], 0)
        self.assertFalse(second.is_served(b"".join(second.begin() for _ in range(SPARE_CALLS))))
        self.assert_serves()
        first.close()
        wait_until("its places are free again", second.is_served, PATIENCE_S)


class WithTls(InPlaintext):
    secure = True


if __name__ == "__main__":
    if "gRPC core 29." not in cluster.run(["version"])[1]:
        cluster.skip("other versions of gRPC have bounds of their own")
    unittest.main()
