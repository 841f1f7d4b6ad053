#!/usr/bin/python3
"""A crowd of TLS handshakes holds up neither a call nor Raft. The order of the answers shows that,
however long they take."""

# Takes about 10 s.

import contextlib
import selectors
import socket
import ssl
import time
import unittest

import h2.connection
import h2.events

import cluster
from cluster import Cluster

CLIENTS = 200
HANDSHAKE_TIMEOUT_S = 10  # the server's
CHECK = "/grpc.health.v1.Health/Check", b""
PUT = "/flotilla.v1.KeyValue/Put", b"\x0a\x01k"  # PutRequest {key: "k"}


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


class Caller(Client):
    """A gRPC client whose socket can be watched together with those of a crowd."""

    def __init__(self, context, port):
        super().__init__(context)
        self.http = h2.connection.H2Connection()
        self.http.initiate_connection()
        self.connect(port)
        self.flush()
        while not (settings := self.receive()):
            pass
        self.http.receive_data(settings)

    def send_frames(self):
        if frames := self.http.data_to_send():
            self.tls.write(frames)
            self.flush()

    def begin(self, method, request):
        stream = self.http.get_next_available_stream_id()
        self.http.send_headers(stream, [
            (":method", "POST"), (":scheme", "https"), (":authority", "localhost"),
            (":path", method), ("content-type", "application/grpc"), ("te", "trailers")])
        self.http.send_data(stream, len(request).to_bytes(5, "big") + request, end_stream=True)
        self.send_frames()

    def is_answered(self):
        """Waits for bytes."""
        events = self.http.receive_data(self.receive())
        self.send_frames()
        for event in events:
            if isinstance(event, (h2.events.ResponseReceived, h2.events.TrailersReceived)):
                assert dict(event.headers).get(b"grpc-status", b"0") == b"0", event.headers
        return any(isinstance(event, h2.events.StreamEnded) for event in events)


def watching(clients):
    """epoll lists sockets in the order in which they became ready."""
    selector = selectors.EpollSelector()
    for client in clients:
        selector.register(client.socket, selectors.EVENT_READ, client)
    return selector


class Crowd(unittest.TestCase):
    def ready(self, selector):
        while selector.get_map():
            keys = selector.select(60)
            self.assertTrue(keys, "clients were left waiting")
            yield from (key.data for key, _ in keys)

    @contextlib.contextmanager
    def crowd(self, server):
        context = tls_context(self.c.certs("root"))
        clients = [Client(context) for _ in range(CLIENTS)]
        with contextlib.ExitStack() as sockets:
            for client in clients:
                sockets.enter_context(client.connect(server.port))
            yield clients

    def is_overtaken(self, crowd, server, call):
        """The server finds all hellos at once, and the call behind them."""
        caller = Caller(tls_context(self.c.certs("root")), server.port)
        self.enterContext(caller.socket)
        caller.begin(*call)
        while not caller.is_answered():  # it came last, so the crowd has been accepted
            pass
        with watching([*crowd, caller]) as selector:
            server.pause()
            for client in crowd:
                client.flush()
            caller.begin(*call)
            server.resume()
            for client in self.ready(selector):
                if client is not caller:
                    selector.unregister(client.socket)
                elif caller.is_answered():
                    break
            return len(selector.get_map()) > len(crowd) * 0.1

    def shake_hands(self, crowd, began):
        """Returns how many were served. On a busy machine, others reach the server's deadline."""
        served = 0
        with watching(crowd) as selector:
            for client in self.ready(selector):
                try:
                    if not client.receive():
                        continue
                    served += 1
                except ConnectionError:
                    self.assertGreater(time.monotonic() - began, HANDSHAKE_TIMEOUT_S,
                                       "the server hung up")
                selector.unregister(client.socket)
        return served

    def test_a_connection_does_not_wait_behind_a_crowd(self):
        self.c = c = self.enterContext(contextlib.closing(Cluster(nodes=1, ranges=1, secure=True)))
        with self.crowd(c.router.start()) as crowd:
            self.assertTrue(self.is_overtaken(crowd, c.router, CHECK))

    def test_a_leader_replicates_while_it_serves_a_crowd(self):
        """A write also waits for disks and other servers, so it need not overtake every crowd.
        Without pacing it overtakes none."""
        def term():
            [node] = c.admin("status", "--node", f"127.0.0.1:{leader.port}")["nodes"]
            return node["replicas"][0]["term"]

        def overtakes():
            began = time.monotonic()
            with self.crowd(leader) as crowd:
                return self.is_overtaken(crowd, leader, PUT) and self.shake_hands(crowd, began)

        self.c = c = self.enterContext(Cluster(
            ranges=1, secure=True, clock=cluster.PATIENT_CLOCK, node_options=["--quiesce-ms", 0]))
        leader = c.nodes[c.leader_of("k")[1]]
        before = term()
        cluster.wait_until("a write overtakes a crowd, which is served too", overtakes, 60)
        self.assertEqual(term(), before)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
