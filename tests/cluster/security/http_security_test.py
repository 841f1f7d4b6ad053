#!/usr/bin/python3
"""The HTTP port with TLS: who is let in, for how long, and what a stranger gets."""

import contextlib
import http.client
import json
import pathlib
import shutil
import ssl
import subprocess
import unittest

import cluster
from cluster import Cluster, wait_until
from http_port import EVERYWHERE, ask, connect, get, scrape, trusting

PATHS = ("/", "/metrics", "/healthz", "/readyz", "/nothing")


def wait_status(status, request):
    return wait_until(f"the answer is {status}", lambda: (a := request()).status == status and a, poll_s=0.1)


def wait_audited(process, **fields):
    def found():
        lines = pathlib.Path(c.path(f"{process.name}.audit")).read_text().split("\n")[:-1]
        return [r for r in map(json.loads, lines) if fields.items() <= r.items()]
    return wait_until(f"the audit log has {fields}", found, poll_s=0.1)[0]


def add_monitor(name):
    c.admin("user", "add", name)
    c.admin("user", "grant", name, "monitor")


class Strangers(unittest.TestCase):
    def test_nothing_without_credentials(self):
        for process in c.processes():
            before = scrape(process, c.certs("root"))["flotilla_rpc_access_denied_total"]
            answers = {get(process, path, trusting(c, "anonymous"))[:2] for path in PATHS}
            self.assertEqual([status for status, _ in answers], [401], "all paths look the same")
            after = scrape(process, c.certs("root"))["flotilla_rpc_access_denied_total"]
            self.assertEqual(after - before, len(PATHS))
            record = wait_audited(process, kind="refusal", principal="anonymous", action="GET /metrics")
            self.assertRegex(record["address"], r"^ipv4:127\.0\.0\.1:\d+$")

    def test_a_browser_is_told_how_to_log_in(self):
        nobody = trusting(c, "anonymous")
        page = get(c.router, "/", nobody, **{"Sec-Fetch-Dest": "document"})
        self.assertEqual((page.status, page.headers.get_content_type()), (401, "text/html"))
        self.assertIn("browser.p12", page.text)
        program = get(c.router, "/", nobody, Accept="text/html, */*")  # as Java sends it
        self.assertEqual((program.status, program.headers.get_content_type()), (401, "text/plain"))

    def test_plaintext_achieves_a_log_line_and_a_metric(self):
        def unused():
            return scrape(c.router, c.certs("root"))["flotilla_http_connections_unused_total"]
        before, tries = unused(), 20
        for _ in range(tries):
            with self.assertRaises((OSError, http.client.HTTPException)):
                get(c.router, "/metrics")
        wait_until("each is counted", lambda: unused() >= before + tries)
        line = "http_connection_unused peer=ipv4:127.0.0.1"
        wait_until("it is logged", lambda: line in c.router.log())
        self.assertLess(c.router.log().count(line), tries / 2, "a stranger cannot fill the log")

    def test_root_of_another_authority_is_refused(self):
        c.cert("create-ca", ca="other-ca")
        c.issue("impostor", "user:root", ca="other-ca")
        answer = get(c.router, "/metrics", trusting(c, "impostor"))
        self.assertEqual(answer.status, 401)
        self.assertIn("not from a trusted authority", answer.text)

    def test_a_certificate_for_servers_only_is_refused(self):
        certs = trusting(c, "server-only")
        subprocess.run(
            ["openssl", "req", "-x509", "-CA", c.path("ca/ca.crt"), "-CAkey", c.path("ca/ca.key"), "-subj", "/CN=x",
             "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-keyout", "tls.key", "-out", "tls.crt",
             "-addext", "basicConstraints=CA:FALSE", "-addext", "subjectAltName=URI:user:root",
             "-addext", "extendedKeyUsage=serverAuth"], cwd=certs, check=True, capture_output=True)
        self.assertIn("not meant for clients", get(c.router, "/metrics", certs).text)


class Users(unittest.TestCase):
    def test_the_permission_monitor_is_needed_except_for_health(self):
        monitor = c.issue("monitor", "user:monitor")
        c.admin("user", "add", "ada")
        ada = c.issue("ada", "user:ada")
        for process in c.processes():
            wait_status(200, lambda: get(process, "/metrics", monitor))
            self.assertIn("permission monitor", wait_status(403, lambda: get(process, "/metrics", ada)).text)
            for path in ("/healthz", "/readyz"):
                wait_status(200, lambda: get(process, path, ada))
        self.assertEqual(get(c.router, "/metrics", c.certs("node1")).status, 403)

    def test_another_site_cannot_use_the_certificate_of_a_browser(self):
        for site, destination, status in (("cross-site", "image", 403), ("same-site", "empty", 403),
                                          ("cross-site", "iframe", 403), ("cross-site", "document", 200),
                                          ("same-origin", "empty", 200)):
            headers = {"Sec-Fetch-Site": site, "Sec-Fetch-Dest": destination}
            self.assertEqual(get(c.router, "/healthz", c.certs("root"), **headers).status, status, headers)

    def test_a_token_counts_while_its_user_may(self):
        password = pathlib.Path(c.path("password"))
        password.touch(0o600)
        password.write_text("correct horse\n")
        add_monitor("bob")
        c.admin("user", "password", "bob", "--new-password-file", password)
        auth, services = cluster.generated_client(c.directory, "auth")
        anonymous = trusting(c, "anonymous")
        with cluster.grpc_channel(c.placement_address, certs=anonymous) as channel:
            token = services.AuthStub(channel).Login(auth.LoginRequest(user="bob", password=b"correct horse"), 30).token

        def request(token=token):
            return get(c.router, "/metrics", anonymous, Authorization=f"Bearer {token}")
        wait_status(200, request)
        self.assertEqual(request(token[::-1]).status, 401)
        c.admin("user", "revoke", "bob", "monitor")
        wait_status(403, request)


class Certificates(unittest.TestCase):
    def wait_refused_on_its_connection(self, certs, words, then=lambda: None):
        connection = self.enterContext(contextlib.closing(connect(c.router, certs)))
        self.assertEqual(ask(connection, "/healthz").status, 200)
        then()
        self.assertIn(words, wait_status(401, lambda: ask(connection, "/healthz")).text)

    def test_revocation_reaches_an_open_connection(self):
        certs = c.issue("stolen", "user:root")

        def revoke():
            c.cert("revoke", certs)
            shutil.copy(c.path("ca/ca.crl"), c.certs("router"))
        self.wait_refused_on_its_connection(certs, "is revoked", revoke)
        self.assertIn("is revoked", get(c.router, "/healthz", certs).text)

    def test_expiry_reaches_an_open_connection(self):
        self.wait_refused_on_its_connection(c.issue("brief", "user:root", "--lifetime-s", 4), "has expired")

    def test_a_renewed_certificate_is_served_without_a_restart(self):
        earlier = self.enterContext(contextlib.closing(connect(c.router, c.certs("root"))))
        self.assertEqual(ask(earlier, "/healthz").status, 200)
        self.assertEqual(earlier.sock.version(), "TLSv1.3")
        pem = pathlib.Path(c.issue("router", "router"), "tls.crt").read_text()
        renewed = ssl.PEM_cert_to_DER_cert(pem[:pem.index(ssl.PEM_FOOTER)] + ssl.PEM_FOOTER)

        def served():
            with contextlib.closing(connect(c.router, c.certs("root"))) as connection:
                connection.connect()
                return connection.sock.getpeercert(True) == renewed
        wait_until("the new certificate is served", served, poll_s=0.1)
        self.assertEqual(ask(earlier, "/healthz").status, 200)


if __name__ == "__main__":
    c = Cluster(nodes=1, ranges=1, secure=True, **EVERYWHERE)
    for server in c.processes():
        server.arguments += ["--audit-log", c.path(f"{server.name}.audit")]
    with c:
        passed = unittest.main(exit=False).result.wasSuccessful()
        assert passed and [server.stop() for server in reversed(c.processes())] == [0] * 3
