#!/usr/bin/python3
"""Strangers, and users without permissions, who write their HTTP/2 frames by hand."""

# Takes about 35 s.
# Only in CI: it keeps a processor busy for long.

import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import re
import resource
import socket
import ssl
import subprocess
import sys
import unittest

from cluster import Cluster, run, wait_until

DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, CONTINUATION = 0, 1, 3, 4, 6, 7, 9
UNKNOWN = 0xee  # a type of frame that is ignored
END_STREAM, ACK, END_HEADERS, PADDED, PRIORITY = 1, 1, 4, 8, 32
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
POST_HTTPS = b"\x83\x87"
NEWEST_FIELD = b"\xbe"
SAME_HEADERS = POST_HTTPS + b"\xc0\xbf\xbe"  # as headers() has made them
ANONYMOUS_CALLS = 100
HEALTH = "/grpc.health.v1.Health/"
GET = "/flotilla.v1.KeyValue/Get"
METRICS = "/flotilla.v1.Metrics/Read"


def core_threads_read():
    """As in the second run of ./dev grpc-test."""
    return os.environ.get("GRPC_EXPERIMENTS") == "" and "gRPC core 29." not in run(["version"])[1]


def peak_mib(process):
    status = pathlib.Path(f"/proc/{process.child.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) // 1024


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
    return b"".join(frame(HEADERS, END_HEADERS, stream, SAME_HEADERS if stream > 1 else headers(path)) +
                    frame(DATA, END_STREAM, stream, bytes(5)) for stream in range(1, 2 * count, 2))


def cancelled_calls(count):
    """They follow calls(path, 1)."""
    return b"".join(frame(HEADERS, END_HEADERS, stream, SAME_HEADERS) +
                    frame(RST_STREAM, 0, stream, b"\0\0\0\x08")
                    for stream in range(3, 2 * count + 3, 2))


def open_reads(streams):
    """They follow calls(GET, 1), and may take a minute."""
    patient = SAME_HEADERS + b"\0" + string("grpc-timeout") + string("60S")
    return b"".join(frame(HEADERS, END_HEADERS, stream, patient) +
                    frame(DATA, 0, stream, b"\0\0\0\0\3" + b"\n\1k") for stream in streams)


def provoke_resets(streams):
    """The core takes no padding, so it resets these open calls itself (CVE-2025-8671)."""
    return b"".join(frame(DATA, PADDED, stream, b"\0") for stream in streams)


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


def lengthen_chain(certs, count, key, *options):
    """Appends copies of a certificate that is nobody's issuer."""
    extra = subprocess.run(["openssl", "req", "-x509", "-subj", "/CN=x", "-config", "/dev/null",
                            "-noenc", "-keyout", f"{certs}/extra.key", "-newkey", key, *options],
                           capture_output=True, text=True, check=True).stdout
    with open(f"{certs}/tls.crt", "a") as chain:
        chain.write(count * extra)
    return certs


@functools.cache
def tls_context(certs, version):
    """Made once: a costly certificate costs its holder as much as a server."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.maximum_version = version
    context.set_alpn_protocols(["h2"])
    if certs:
        context.load_cert_chain(f"{certs}/tls.crt", f"{certs}/tls.key")
    return context


class Connecting(unittest.TestCase):
    def connect(self, process, certs=None, host="127.0.0.1", small_buffers=False,
                version=ssl.TLSVersion.TLSv1_3):
        """It does not acknowledge the server's settings."""
        context = tls_context(certs, version)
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

    def admits(self, process, certs, **options):
        with contextlib.suppress(ConnectionError, ssl.SSLError):
            return survives(self.connect(process, certs, **options))
        return False


class Hostile(Connecting):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, ranges=1, secure=True))
        cls.c.admin("user", "add", "nobody")  # who has no role
        cls.nobody = cls.c.issue("nobody", "user:nobody")
        cls.c.admin("user", "add", "other")
        cls.other = cls.c.issue("other", "user:other")

    def setUp(self):
        """Each test has a new router, with empty logs. Node and placement have one attacker each."""
        router = self.c.router
        if router.child:
            router.kill()
        for path in (router.log_path, self.c.path("audit.log")):
            pathlib.Path(path).unlink(missing_ok=True)
        router.start()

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

    def test_repeated_fields_take_no_memory(self):
        """Each connection sends 24 KB that decode to 63 MB, and never ends the block."""
        router = self.c.router
        sent = (frame(HEADERS, 0, 1, headers() + field("n" * 3000, "v")) +
                7 * frame(CONTINUATION, 0, 1, 3000 * NEWEST_FIELD))
        self.assertTrue(survives(self.connect(router)))
        before = peak_mib(router)
        for _ in range(4):
            self.assertFalse(survives(self.connect(router), sent))
        self.assertLess(peak_mib(router) - before, 40)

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
        lengthen_chain(certs, 1, "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                       "-pkeyopt", "ec_param_enc:explicit")
        self.assertFalse(self.admits(router, certs))
        wait_until("it is logged", lambda: "unsupported elliptic curve" in router.log())

    def test_a_long_chain_is_not_decoded(self):
        router = self.c.router
        six, seven = (lengthen_chain(self.c.issue(f"chain{n}", "user:root"), n, "ed25519")
                      for n in (5, 6))
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            self.assertFalse(self.admits(router, seven, version=version), version)
            self.assertTrue(self.admits(router, six, version=version), version)
        wait_until("it is logged", lambda: "excessive message size" in router.log())

    def test_relative_distribution_points_are_not_decoded(self):
        for name, point, admitted in (
                ("full", "URI:http://example.org/ca.crl", True),
                ("relative", "DER:3010300EA00CA10A300806035504030C0178", False)):
            certs = lengthen_chain(self.c.issue(name, "user:root"), 1, "ed25519",
                                   "-addext", f"crlDistributionPoints={point}")
            self.assertEqual(self.admits(self.c.router, certs), admitted, name)

    def wait_for_policy(self, server):
        metrics = ["admin", "metrics", "--address", f"127.0.0.1:{server.port}", "--certs-dir", self.nobody]
        wait_until("it has the policy", lambda: "may not call" in run(metrics)[2])

    def served_in_a_row(self, certs, call_bytes):
        """Of 60 calls that wait on one connection, before one that waits on another. All are
        refused, so the audit log has their order. Strangers are paced behind all others, so the one
        is a stranger's only among strangers."""
        if core_threads_read():
            self.skipTest("several threads read the connections at once, so calls have no order")
        router, audit = self.c.router, pathlib.Path(self.c.path("audit.log"))
        router.stop()
        # Calls have an order only within one loop.
        router.launch(["--audit-log", audit, "--loop-threads", 1]).wait_ready()
        self.wait_for_policy(router)
        many, one = self.connect(router, certs), self.connect(router, certs and self.other)
        path, mark = (METRICS, "user:other") if certs else (HEALTH + "Watch", "Health/Watch")
        for connection in (many, one):
            self.assertTrue(answers(connection, calls("/none", 1), b"grpc-status"))
        wait_until("the refusal of the probe is written", lambda: "Metrics/Read" in audit.read_text())
        router.pause()
        os.waitpid(router.child.pid, os.WUNTRACED)
        before = len(audit.read_text())
        for stream in range(3, 123, 2):
            call = frame(HEADERS, END_HEADERS, stream, headers(METRICS))
            many.sendall(call + frame(UNKNOWN, payload=bytes(call_bytes - len(call))))
        one.sendall(frame(HEADERS, END_HEADERS, 3, headers(path)))
        router.resume()
        wait_until("the one is refused", lambda: mark in audit.read_text()[before:])
        return audit.read_text()[before:].partition(mark)[0].count("Metrics/Read")

    def test_the_loops_read_the_sockets_unless_the_environment_says_otherwise(self):
        def sleeps_of_core():
            sleeps = 0
            for status in pathlib.Path(f"/proc/{self.c.router.child.pid}/task").glob("*/status"):
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
                    if "event_engine" in (text := status.read_text()):
                        sleeps += int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", text)[1])
            return sleeps
        user = self.connect(self.c.router, self.c.certs("root"))
        self.assertTrue(answers(user, calls("/none", 1), b"no method"))
        before = sleeps_of_core()
        self.assertTrue(all(survives(user) for _ in range(1000)))
        self.assertEqual(sleeps_of_core() - before > 500, core_threads_read())

    def test_a_connection_that_ends_within_a_record_is_closed(self):
        for sent in (b"\x16\3", b"\x16\3\1\1\0"):
            # After 10 s the server would close it anyway.
            with socket.create_connection(("127.0.0.1", self.c.router.port), timeout=8) as plain:
                plain.sendall(sent)
                plain.shutdown(socket.SHUT_WR)
                with contextlib.suppress(ConnectionResetError):
                    self.assertEqual(plain.recv(1), b"")

    def test_a_stranger_is_read_in_small_bursts(self):
        self.assertLessEqual(self.served_in_a_row(None, 200), 2048 // 200)

    def test_a_user_is_read_in_bursts(self):
        self.assertLessEqual(self.served_in_a_row(self.nobody, 800), 16384 // 800)

    def test_a_server_is_read_in_longer_bursts(self):
        self.assertGreater(self.served_in_a_row(self.c.certs("node1"), 800), 2 * 16384 // 800)

    def test_strangers_cannot_pile_up_unread_answers(self):
        placement = self.c.placement
        path = "/flotilla.v1.Placement/IssueCertificate"
        no_window = frame(SETTINGS, payload=b"\0\4" + bytes(4))
        modest, user = self.connect(placement), self.connect(placement, self.c.certs("root"))
        self.assertTrue(survives(modest, calls(path, 2)) and survives(user, calls(path, 900)))
        for _ in range(45):
            self.connect(placement).sendall(no_window + calls(path, ANONYMOUS_CALLS))
        wait_until("they are closed", lambda: "has sent too much" in placement.log(), 15)
        self.assertTrue(survives(modest) and survives(user))

    def test_a_stranger_begins_few_calls(self):
        self.assertTrue(survives(self.connect(self.c.router), calls("/none", ANONYMOUS_CALLS)))
        self.assertFalse(survives(self.connect(self.c.router), calls("/none", ANONYMOUS_CALLS + 1)))
        stranger = self.connect(self.c.router)  # nor in two portions
        self.assertTrue(survives(stranger, calls("/none", 1)))
        self.assertFalse(survives(stranger, cancelled_calls(ANONYMOUS_CALLS)))

    def test_calls_that_come_with_the_handshake_count_too(self):
        """A newer core finishes the handshake on another thread than the one that has read it."""
        def survives_early(count):
            plain = socket.create_connection(("127.0.0.1", self.c.router.port), timeout=30)
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # it joins the two in a packet
            with tls_context(None, ssl.TLSVersion.TLSv1_3).wrap_socket(plain) as stranger:
                early = b"".join(frame(HEADERS, END_HEADERS, n, SAME_HEADERS if n > 1 else headers())
                                 for n in range(1, 2 * count, 2))
                return survives(stranger, PREFACE + frame(SETTINGS) + early)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            survived = pool.map(survives_early, 4 * [ANONYMOUS_CALLS, ANONYMOUS_CALLS + 1])
            self.assertEqual(list(survived), 4 * [True, False])

    def test_a_user_cannot_ignore_the_bound_on_calls(self):
        for count, allowed in ((4096, True), (4097, False)):
            user = self.connect(self.c.router, self.c.certs("root"))
            self.assertTrue(answers(user, calls("/none", 1), b"no method"))
            self.assertEqual(survives(user, cancelled_calls(count - 1)), allowed)
        user = self.connect(self.c.router, self.c.certs("root"))
        self.assertTrue(answers(user, calls("/none", 1), b"no method"))
        self.assertTrue(survives(user, frame(SETTINGS, ACK) + cancelled_calls(4096)))

    def test_a_stranger_gains_no_calls_by_making_the_server_reset_them(self):
        for count, allowed in ((ANONYMOUS_CALLS, True), (ANONYMOUS_CALLS + 1, False)):
            stranger = self.connect(self.c.router)
            self.assertTrue(answers(stranger, calls(GET, 1), b"grpc-status"))
            reset = b"".join(open_reads([n]) + provoke_resets([n]) for n in range(3, 2 * count, 2))
            self.assertEqual(survives(stranger, frame(SETTINGS, ACK) + reset), allowed)

    def test_calls_that_the_server_resets_count_until_their_work_ends(self):
        """The node is paused, so that each read outlasts its stream."""
        router, node = self.c.router, self.c.nodes[0]
        put = ["put", "k", "v", "--router", self.c.router_address]
        self.assertEqual(run(put)[0], 0)
        user, witness = (self.connect(router, self.c.certs("root")) for _ in range(2))
        self.assertTrue(answers(user, frame(SETTINGS, ACK) + calls(GET, 1), b"grpc-status"))
        node.pause()
        self.addCleanup(node.resume)
        protocol_error = frame(RST_STREAM, 0, 3, b"\0\0\0\1")
        self.assertTrue(answers(user, open_reads([3]) + provoke_resets([3]) +
                                frame(PING, payload=bytes(8)), protocol_error))
        for first in range(5, 18000, 1000):  # 9,000 calls, of which the client has 500 open
            streams = range(first, first + 1000, 2)
            self.assertTrue(survives(user, open_reads(streams)))
            self.assertTrue(survives(user, provoke_resets(streams)))
        self.assertTrue(answers(witness, calls(METRICS, 1), b"are being served, at most 7168"))
        node.resume()
        wait_until("it serves again", lambda: run(put)[0] == 0)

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
        self.wait_for_policy(node)
        user = self.connect(node, self.nobody)
        self.assertTrue(answers(user, calls("/flotilla.v1.Node/Requests", 100), b"internal stream", 100))
        self.assertIn(node.log().count("rpc_handshake_refused"), range(1, 10))

    def test_a_user_is_read_on_after_each_burst(self):
        user = self.connect(self.c.router, self.c.certs("root"))
        self.assertTrue(answers(user, calls("/none", 1), b"no method"))
        self.assertTrue(survives(user, 500 * frame(UNKNOWN, payload=bytes(16000))))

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


class Series(Connecting):
    def test_a_series_of_strangers_takes_no_leader(self):
        def term():
            [node] = c.admin("status", "--node", f"127.0.0.1:{leader.port}")["nodes"]
            return node["replicas"][0]["term"]

        def attack():
            for certs in chains:
                self.assertFalse(self.admits(leader, certs))
            for count in (ANONYMOUS_CALLS, 512):
                with self.connect(leader) as stranger:
                    answers(stranger, calls(HEALTH + "Check", count), b"grpc-status")

        # With this timeout a busy machine alone elects nobody.
        options = ["--quiesce-ms", 0, "--election-timeout-ms", 500]
        c = self.enterContext(Cluster(nodes=3, ranges=1, secure=True, node_options=options))
        c.cert("create-ca", ca="foreign")
        chains = [lengthen_chain(c.issue(f"chain{n}", "user:root", ca="foreign"), n, "ed25519")
                  for n in (5, 120)]
        chains.append(c.path("costly"))
        os.mkdir(chains[-1])
        points = "DER:30823A98" + 1000 * "300DA00BA109300706035504030C00"
        subprocess.run(["openssl", "req", "-x509", "-subj", 600 * "/CN=x", "-newkey", "ed25519",
                        "-addext", f"crlDistributionPoints={points}", "-noenc", "-keyout", "tls.key",
                        "-out", "tls.crt"], cwd=chains[-1], capture_output=True, check=True)
        tls_context(chains[-1], ssl.TLSVersion.TLSv1_3)
        leader = c.nodes[c.leader_of("k")[1]]
        before = term()
        for _ in range(5):
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                for done in [pool.submit(attack) for _ in range(4)]:
                    done.result()
            self.assertEqual(term(), before)
        self.assertEqual(run(["put", "k", "v", "--router", c.router_address])[0], 0)


if __name__ == "__main__":
    sys.exit(not unittest.main(exit=False, verbosity=2).result.wasSuccessful())
