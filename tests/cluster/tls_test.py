#!/usr/bin/python3
"""TLS on real processes: who may start how, the way from plaintext, and rotation under load."""

# Takes about 70 s.

import os
import pathlib
import re
import shutil
import socket
import ssl
import tempfile
import threading
import time
import unittest

import cluster
from cluster import Cluster, run, wait_until

DAY_S = 86400


class Writer:
    """A stock client that writes key after key, and never tries again: no error is forgiven.
    The request id lets the router repeat a write whose connection to a node was lost."""

    def __init__(self, address, request_ids=True):
        self.request_ids = request_ids
        self.written, self.errors, self.ended = 0, [], threading.Event()
        self.lock = threading.Lock()
        self.turn_to(address)
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def turn_to(self, address, certs=None):
        """As a load balancer does before a restart: between two requests."""
        with self.lock:
            self.stub = services.KeyValueStub(
                cluster.grpc_channel(address, [("grpc.use_local_subchannel_pool", 1)], certs))

    def write(self):
        while not self.ended.wait(0.04):
            with self.lock:
                key = b"w/%d" % self.written
                request_id = key if self.request_ids else b""
                try:
                    self.stub.Put(messages.PutRequest(key=key, value=b"v", request_id=request_id), timeout=30)
                except Exception as error:
                    self.errors.append(error)
                self.written += 1

    def wait_served(self):
        before = self.written
        wait_until("writes go on", lambda: self.written > before + 3, 60)
        assert not self.errors, self.errors[0]

    def end(self, c):
        self.wait_served()
        self.ended.set()
        self.thread.join()
        code, out, err = run(["scan", "--prefix", "w/", "--router", c.router_address,
                              "--certs-dir", c.certs("root")])
        assert (code, len(out.splitlines()), self.errors) == (0, self.written, []), err


def address_of(process):
    return f"127.0.0.1:{process.port}"


def principal_of(process):
    return f"node:{process.name}" if process.name.startswith("node") else process.name


def handshake(process, version_max=ssl.TLSVersion.TLSv1_3):
    """(the version that is agreed on, the server's certificate)."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.minimum_version, context.maximum_version = ssl.TLSVersion.MINIMUM_SUPPORTED, version_max
    context.set_alpn_protocols(["h2"])
    with context.wrap_socket(socket.create_connection(("127.0.0.1", process.port), 20)) as tls:
        return tls.version(), ssl.DER_cert_to_PEM_cert(tls.getpeercert(True))


def change_everywhere(c, change):
    """Calls change(name, principal) for root and each server; returns when those have reloaded."""
    before = {process: process.log().count("tls_reloaded") for process in c.processes()}
    change("root", "user:root")
    for process in before:
        change(process.name, principal_of(process))
    wait_until("all have reloaded", lambda: all(p.log().count("tls_reloaded") > n for p, n in before.items()))


def distribute(c, file, *authorities):
    def replace(name, _):
        fresh = pathlib.Path(c.certs(name), "fresh")
        fresh.write_text("".join(pathlib.Path(c.path(ca), file).read_text() for ca in authorities))
        fresh.rename(fresh.with_name(file))
    change_everywhere(c, replace)


def streams_taken(process):
    metrics = run(["admin", "metrics", "--address", address_of(process)])[1]
    return int(re.search(r"rpc_server_streams_total (\d+)", metrics)[1])


def links_have_moved(process, serials):
    before, _, since = process.log().rpartition("tls_reloaded")
    link = r".* (to_node=\S+ address=\S+ method=\S+)"
    moved = re.findall(f"rpc_link_renewed{link} peer_serial=(?:{'|'.join(serials)})", since)
    return set(re.findall("rpc_link_up" + link, before)) <= {*moved, *re.findall("rpc_link_up" + link, since)}


def renew(c, ca):
    """Every certificate. Returns when links, the load's pipes and streams of timestamps have moved."""
    due = {c.router: streams_taken(c.router) + 1, c.placement: streams_taken(c.placement) + len(c.nodes)}
    change_everywhere(c, lambda name, principal: c.issue(name, principal, ca=ca))
    serials = [re.findall(r"tls_reloaded.* serial=(\w+)", p.log())[-1] for p in c.processes()]
    wait_until("links move", lambda: all(links_have_moved(p, serials) for p in c.processes()))
    wait_until("other streams move", lambda: all(streams_taken(p) >= n for p, n in due.items()))


class Tls(unittest.TestCase):
    def refuses(self, arguments, words):
        code, _, err = run(arguments, 20)
        self.assertEqual(code, 2, err)
        self.assertIn(words, err)

    def test_plaintext_must_be_asked_for(self):
        with tempfile.TemporaryDirectory() as directory:
            for server in (["router"], ["node", "--data-dir", directory], ["placement", "--data-dir", directory]):
                self.refuses([*server, "--listen", "127.0.0.1:0", "--no-insecure"], "--certs-dir")
            self.assertEqual(os.listdir(directory), [])
        elsewhere = ["router", "--insecure", "--listen", "192.0.2.1:7000"]
        self.refuses(elsewhere, "--insecure-listen-anywhere")
        self.refuses([*elsewhere, "--insecure-listen-anywhere"], "cannot listen")
        self.refuses(["router", "--tls-mode", "allow"], "--certs-dir and --insecure")
        for client in (["get", "k", "--router"], ["txn", "--router"], ["admin", "status", "--placement"],
                       ["placement", "--backup", "b", "--placement"]):
            self.refuses([*client, "127.0.0.1:1,0.0.0.0:1", "--no-insecure"], "beyond loopback")

    def test_plaintext_beside_tls_must_be_asked_for(self):
        c = Cluster(nodes=1, ranges=1, secure=True)  # never started
        self.addCleanup(c.close)
        for mode in "allow", "prefer":
            both = ["--certs-dir", c.certs("router"), "--tls-mode", mode]
            self.refuses(["router", "--insecure", "--listen", "192.0.2.1:7000", *both],
                         "--insecure-listen-anywhere")
            self.refuses(["router", "--no-insecure", *both], "--certs-dir and --insecure")

    def test_versions_and_expiry(self):
        with Cluster(nodes=1, ranges=1, secure=True) as c:
            self.refuses(["router", "--certs-dir", c.certs("node1")], "certificate of node:node1")
            for client in (["get", "k", "--router"], ["admin", "metrics", "--address"]):
                plaintext = [*client, c.router_address, "--certs-dir=", "--timeout-ms", 500]
                wait_until("the way out is named", lambda: "does it want TLS" in run(plaintext)[2], 15)
            self.assertEqual(run(["bench", "increment", "--router", c.router_address, "--clients", 1,
                                  "--duration-s", 1])[0], 0, "libflotilla")
            self.assertEqual(handshake(c.router)[0], "TLSv1.3")
            self.assertEqual(handshake(c.router, ssl.TLSVersion.TLSv1_2)[0], "TLSv1.2")
            self.assertRaises(OSError, handshake, c.router, ssl.TLSVersion.TLSv1_1)
            for days in (29, 6):
                c.issue("router", "router", "--lifetime-s", days * DAY_S + 3600)
                wait_until("a warning", lambda: f"days_left={days} " in c.router.log(), 15)
            self.assertEqual(c.router.log().count("tls_certificate_expires"), 2)
            metrics = run(["admin", "metrics", "--address", c.router_address])[1]
            expiry_s = int(re.search(r"rpc_tls_certificate_expiry_s (\d+)", metrics)[1])
            self.assertEqual((expiry_s - time.time()) // DAY_S, 6)

    def test_rolling_upgrade_from_plaintext(self):
        with Cluster(ranges=2, secure=False) as c:
            self.assertIn("insecure", c.router.log())
            c.cert("create-ca")
            root = c.issue("root", "user:root")
            for process in c.processes():
                process.arguments += ["--certs-dir", c.issue(process.name, principal_of(process))]
            writer = Writer(c.router_address)
            for mode, certs in (("allow", None), ("prefer", root), ("require", root)):
                for process in c.processes():
                    writer.turn_to(address_of(c.nodes[0] if process is c.router else c.router), certs)
                    self.assertEqual(process.stop(), 0)
                    process.launch(["--tls-mode", mode]).wait_ready()
                    writer.wait_served()
            writer.end(c)
            for process in c.processes():
                ask = ["admin", "metrics", "--address", address_of(process)]
                self.assertEqual(run([*ask, "--certs-dir", root])[0], 0)
                self.assertNotEqual(run([*ask, "--timeout-ms", 300])[0], 0)

    def test_rotation_under_load(self):
        with Cluster(ranges=2, secure=True) as c:
            load, writer = c.steady_load(200), Writer(c.router_address, request_ids=False)
            former = [shutil.copytree(c.certs(p.name), c.certs(f"former-{p.name}")) for p in c.processes()]
            renew(c, "ca")
            writer.wait_served()
            for certs in former:
                c.cert("revoke", certs)
            distribute(c, "ca.crl", "ca")
            writer.wait_served()

            c.cert("create-ca", ca="new-ca")
            distribute(c, "ca.crt", "ca", "new-ca")
            renew(c, "new-ca")
            writer.turn_to(c.router_address)
            change_everywhere(c, lambda name, _: os.unlink(os.path.join(c.certs(name), "ca.crl")))
            distribute(c, "ca.crt", "new-ca")
            for process in c.processes():
                self.assertIn(handshake(process)[1], pathlib.Path(c.certs(process.name), "tls.crt").read_text())
                self.assertNotRegex(process.log(), "rpc_link_down.*certificate")
            writer.request_ids = True
            writer.wait_served()
            for node in c.nodes[:2]:  # so that the quorum needs connections of the new authority
                self.assertEqual(node.stop(), 0)
                node.start()
            writer.end(c)
            c.end_load(load)


if __name__ == "__main__":
    cluster.need_binary()
    with tempfile.TemporaryDirectory() as generated:
        messages, services = cluster.generated_client(generated)
        unittest.main(verbosity=2, warnings="ignore")
