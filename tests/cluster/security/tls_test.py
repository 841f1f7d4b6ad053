#!/usr/bin/python3
"""TLS on real processes: who may start how, the way from plaintext, and rotation under load."""

# Takes about 70 s.
# Only in CI: it takes over a minute.
# Runs alone: its writer forgives no error, and its servers starve on a share of the machine.

import os
import pathlib
import re
import shutil
import socket
import ssl
import time
import unittest

import cluster
from certificates import Writer, address_of, change_files, distribute, hand_lead_to, principal_of
from cluster import Cluster, free_port, run, wait_until

DAY_S = 86400


def handshake(process, version_max=ssl.TLSVersion.TLSv1_3):
    """(the version that is agreed on, the server's certificate)."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.minimum_version, context.maximum_version = ssl.TLSVersion.MINIMUM_SUPPORTED, version_max
    context.set_alpn_protocols(["h2"])
    with context.wrap_socket(socket.create_connection(("127.0.0.1", process.port), 20)) as tls:
        return tls.version(), ssl.DER_cert_to_PEM_cert(tls.getpeercert(True))


def counters(process, *client_options):
    metrics = run(["admin", "metrics", "--address", address_of(process), *client_options])[1]
    return {name: int(value) for name, value in re.findall(r"(?m)^rpc_(\w+)_total (\d+)", metrics)}


def streams_taken(processes):
    """But those of Raft."""
    return sum(counters(p)["server_streams"] - p.log().count("rpc_node_peer_dialled") for p in processes)


def let_lead(c, member, *client_options):
    """After its restart. One stream of two would do for Raft, and hide that the other is refused."""
    def dials_all(process):
        now = counters(process, *client_options)
        return now["link_up"] - now["link_down"] == len(c.members) - 1
    hand_lead_to(c, member, *client_options)
    wait_until("each member has a link to each", lambda: all(map(dials_all, c.members)))


def links_have_moved(process, serials):
    before, _, since = process.log().rpartition("tls_reloaded")
    link = r".* (to_node=\S+ address=\S+ method=\S+)"
    moved = re.findall(f"rpc_link_renewed{link} peer_serial=(?:{'|'.join(serials)})", since)
    return set(re.findall("rpc_link_up" + link, before)) <= {*moved, *re.findall("rpc_link_up" + link, since)}


def serial_of(process):
    return re.findall(r"tls_reloaded.* serial=(\w+)", process.log())[-1]


def renew(c, ca):
    """Every certificate. Returns when links, the load's pipes and streams of timestamps have moved."""
    due = [(servers, streams_taken(servers) + count) for servers, count in (([c.router], 1), (c.members, len(c.nodes)))]
    change_files(c, lambda name, principal: c.issue(name, principal, ca=ca))
    serials = [serial_of(p) for p in c.processes()]
    wait_until("links move", lambda: all(links_have_moved(p, serials) for p in c.processes()))
    wait_until("other streams move", lambda: all(streams_taken(servers) >= count for servers, count in due))


class Tls(unittest.TestCase):
    def refuses(self, arguments, words):
        code, _, err = run(arguments, 20)
        self.assertEqual(code, 2, err)
        self.assertIn(words, err)

    def test_plaintext_must_be_asked_for(self):
        """plaintext_test.py has the cases without any option."""
        elsewhere = ["router", "--insecure", "--listen", "192.0.2.1:7000",
                     "--placement", f"127.0.0.1:{free_port()}"]
        self.refuses(elsewhere, "--insecure-listen-anywhere")
        self.assertIn("cannot listen", run([*elsewhere, "--insecure-listen-anywhere"], 20)[2])
        self.refuses(["router", "--tls-mode", "allow"], "--certs-dir and --insecure")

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
        with Cluster(ranges=2, members=3, secure=False) as c:
            self.assertIn("insecure", c.router.log())
            c.cert("create-ca")
            root = c.issue("root", "user:root")
            for process in c.processes():
                process.arguments += ["--certs-dir", c.issue(process.name, principal_of(process))]
            writer = Writer(c)
            for mode, certs in (("allow", None), ("prefer", root), ("require", root)):
                for process in c.processes():
                    writer.turn_to(address_of(c.nodes[0] if process is c.router else c.router), certs)
                    self.assertEqual(process.stop(), 0)
                    process.launch(["--tls-mode", mode]).wait_ready()
                    if process in c.members:  # it leads members and serves nodes of the former mode
                        let_lead(c, process, *(["--certs-dir", certs] if certs else []))
                    writer.wait_served()
            writer.end()
            for process in c.processes():
                ask = ["admin", "metrics", "--address", address_of(process)]
                self.assertEqual(run([*ask, "--certs-dir", root])[0], 0)
                self.assertNotEqual(run([*ask, "--timeout-ms", 300])[0], 0)

    def test_rotation_under_load(self):
        with Cluster(ranges=2, members=3, secure=True) as c:
            load, writer = c.steady_load(200), Writer(c, request_ids=False)
            former = [shutil.copytree(c.certs(p.name), c.certs(f"former-{p.name}")) for p in c.processes()]
            renew(c, "ca")
            writer.wait_served()
            for certs in former:
                c.cert("revoke", certs)
            distribute(c, "ca.crl", "ca")
            hand_lead_to(c, c.members[1])
            writer.wait_served()

            c.cert("create-ca", ca="new-ca")
            distribute(c, "ca.crt", "ca", "new-ca")
            first = c.members[2]  # it leads while all others still are of the old authority
            before = serial_of(first)
            c.issue(first.name, "placement", ca="new-ca")
            wait_until("it has reloaded", lambda: serial_of(first) != before)
            wait_until("the links to it move", lambda: all(
                f"peer_serial={serial_of(first)}" in member.log() for member in c.members[:2]))
            hand_lead_to(c, first)
            writer.wait_served()
            renew(c, "new-ca")
            writer.turn_to(c.router_address)
            change_files(c, lambda name, _: os.unlink(os.path.join(c.certs(name), "ca.crl")))
            distribute(c, "ca.crt", "new-ca")
            for process in c.processes():
                self.assertIn(handshake(process)[1], pathlib.Path(c.certs(process.name), "tls.crt").read_text())
                self.assertNotRegex(process.log(), "rpc_link_down.*certificate")
            writer.request_ids = True
            writer.wait_served()
            # So that the quorums need connections of the new authority.
            for process in (*c.nodes[:2], *c.members[1:]):
                self.assertEqual(process.stop(), 0)
                process.start()
                if process in c.members:
                    let_lead(c, process)
            writer.end()
            c.end_load(load)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2, warnings="ignore")
