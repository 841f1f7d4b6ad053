#!/usr/bin/python3
"""The HTTP port with TLS: a stranger takes neither its processor, nor its memory, nor a scraper's place."""

import contextlib
import ctypes
import http.client
import pathlib
import select
import subprocess
import time
import unittest

from cluster import Cluster
from http_port import CONNECTIONS_MAX, EVERYWHERE, ask, connect, dial, get, scrape, stopped_loop, tls_context, trusting


def self_signed(name, *options):
    """A directory with a certificate that a stranger has made, by these options of `openssl req`."""
    subprocess.run(["openssl", "req", "-x509", "-subj", "/CN=x", "-noenc", "-keyout", "tls.key", "-out", "tls.crt",
                    *options], cwd=trusting(c, name), check=True, capture_output=True)
    return c.certs(name)


def get_with_staple(process, certs, staple):
    """The first bytes of the answer. OpenSSL's clients cannot staple an OCSP response; GnuTLS's can."""
    client, pem, certificate_credentials = 2, 1, 1
    gnutls, session, credentials = ctypes.CDLL("libgnutls.so.30"), ctypes.c_void_p(), ctypes.c_void_p()
    assert gnutls.gnutls_certificate_allocate_credentials(ctypes.byref(credentials)) == 0
    assert gnutls.gnutls_certificate_set_x509_key_file(
        credentials, f"{certs}/tls.crt".encode(), f"{certs}/tls.key".encode(), pem) == 0
    assert gnutls.gnutls_certificate_set_ocsp_status_request_file(credentials, staple.encode(), 0) == 0
    assert gnutls.gnutls_init(ctypes.byref(session), client) == 0
    assert gnutls.gnutls_set_default_priority(session) == 0
    assert gnutls.gnutls_credentials_set(session, certificate_credentials, credentials) == 0
    request, answer = b"GET /healthz HTTP/1.0\r\n\r\n", ctypes.create_string_buffer(12)
    with dial(process) as peer:
        peer.setblocking(True)
        gnutls.gnutls_transport_set_int2(session, peer.fileno(), peer.fileno())
        assert gnutls.gnutls_handshake(session) == 0
        assert gnutls.gnutls_record_send(session, request, ctypes.c_size_t(len(request))) == len(request)
        gnutls.gnutls_record_recv(session, answer, ctypes.c_size_t(len(answer)))
    return answer.value


class Exhaustion(unittest.TestCase):
    def expect_failed_handshake(self, certs):
        with self.assertRaises((OSError, http.client.HTTPException)):
            get(c.router, "/healthz", certs)

    def test_a_costly_key_is_not_used(self):
        self.assertEqual(get(c.router, "/healthz", self_signed("rsa", "-newkey", "rsa:2048")).status, 401)
        self.expect_failed_handshake(
            self_signed("exponent", "-newkey", "rsa:2048", "-pkeyopt", f"rsa_keygen_pubexp:{2**64 + 1}"))

    def test_a_stapled_ocsp_response_is_not_read(self):
        """It can bring a costly key too. If it were read, its signer would fail the certificate."""
        signer = self_signed("responder", "-newkey", "rsa:2048")
        pathlib.Path(signer, "index").touch()
        subprocess.run(["openssl", "ocsp", "-index", "index", "-CA", "ca.crt", "-issuer", "ca.crt", "-rsigner", "tls.crt",
                        "-rkey", "tls.key", "-cert", f"{c.certs('root')}/tls.crt", "-respout", "staple", "-noverify"],
                       cwd=signer, check=True, capture_output=True)
        self.assertEqual(get_with_staple(c.router, c.certs("root"), f"{signer}/staple"), b"HTTP/1.1 200")

    def test_a_large_chain_is_not_decoded(self):
        self.expect_failed_handshake(
            self_signed("large", "-newkey", "ed25519", "-addext", "subjectAltName=" + ",".join(["DNS:a"] * 1400)))
        certs = self_signed("long", "-newkey", "ed25519")
        chain = pathlib.Path(certs, "tls.crt")
        one = chain.read_text()
        chain.write_text(one * 6)
        self.assertEqual(get(c.router, "/healthz", certs).status, 401)
        chain.write_text(one * 7)
        self.expect_failed_handshake(certs)

    def test_a_huge_handshake_message_is_not_gathered(self):
        def record(payload):
            return b"\x16\x03\x03" + len(payload).to_bytes(2, "big") + payload
        for piece, count in ((bytes(16384), 5), (bytes(1), 1000)):
            with dial(c.router) as peer, contextlib.suppress(ConnectionError):
                peer.settimeout(8)  # less than the deadline, which would end it too
                peer.sendall(record(b"\x01\xff\xff\xff") + record(piece) * count)
                self.assertEqual(peer.recv(1), b"")

    def test_an_admitted_connection_may_send_more(self):
        with contextlib.closing(connect(c.router, c.certs("root"))) as connection:
            for _ in range(10):
                self.assertEqual(ask(connection, "/healthz", Padding="x" * 10000).status, 200)

    def test_a_stalled_handshake_takes_no_processor(self):
        def used_s():
            return scrape(c.router, c.certs("root"))["process_cpu_seconds_total"]
        with dial(c.router) as peer:
            peer.sendall(b"\x16")
            before_s = used_s()
            time.sleep(1.5)
            self.assertLess(used_s() - before_s, 0.2)

    def test_strangers_who_wait_for_the_loop_push_no_scraper_out(self):
        scraper = self.enterContext(contextlib.closing(connect(c.placement, c.certs("root"))))
        self.assertEqual(ask(scraper, "/healthz").status, 200)
        context = tls_context(trusting(c, "anonymous"))
        strangers = [self.enterContext(context.wrap_socket(dial(c.placement), server_hostname="127.0.0.1"))
                     for _ in range(CONNECTIONS_MAX - 1)]
        with stopped_loop(c.placement):
            for stranger in strangers:
                stranger.sendall(b"GET / HTTP/1.0\r\n\r\n")
            time.sleep(0.3)  # Nothing shows when they have been read. Too short a wait only lets the test pass.
            self.enterContext(context.wrap_socket(dial(c.placement), server_hostname="127.0.0.1"))
        self.assertEqual(ask(scraper, "/healthz").status, 200)

    def test_a_known_host_outlasts_strangers_with_many_addresses(self):
        node = c.nodes[0]
        self.assertEqual(get(node, "/healthz", c.certs("root")).status, 200)
        slow = self.enterContext(dial(node))
        strangers = [self.enterContext(dial(node, f"127.0.1.{i + 1}")) for i in range(2 * CONNECTIONS_MAX)]
        self.assertEqual(strangers[0].recv(1), b"")
        self.assertEqual(select.select([slow], [], [], 0)[0], [])


if __name__ == "__main__":
    with Cluster(nodes=1, ranges=1, secure=True, **EVERYWHERE) as c:
        passed = unittest.main(exit=False).result.wasSuccessful()
        assert passed and [server.stop() for server in reversed(c.processes())] == [0] * 3
