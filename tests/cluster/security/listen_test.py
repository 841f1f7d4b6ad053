#!/usr/bin/python3
"""A server listens on all addresses of a name, or does not start.

The test starts itself again in a network and mount namespace of its own, with a hosts file of its
own. It needs no privilege where user namespaces are allowed."""

import contextlib
import itertools
import os
import pathlib
import socket
import subprocess
import sys
import unittest

import cluster
from cluster import Cluster

UNSHARE = ["unshare", "--net", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])]
HOSTS = """127.0.0.1 localhost both twice partly-here
::1 both
127.0.0.1 twice
127.0.0.2 twice
192.0.2.1 partly-here
"""
ADDRESSES = {"both": ("127.0.0.1", "::1"), "twice": ("127.0.0.1", "127.0.0.2")}
OPTIONS = ("--listen", "--http-listen")
PORTS = itertools.count(7000)  # the namespace is ours alone

cluster.need_binary()


def enter_namespace():
    if os.environ.get("LISTEN_TEST_INSIDE"):
        return
    if subprocess.run([*UNSHARE, "ip", "address", "add", "::2", "dev", "lo"]).returncode != 0:
        cluster.skip("this machine allows no network namespace with IPv6")
    os.environ["LISTEN_TEST_INSIDE"] = "1"
    os.execvp("unshare", [*UNSHARE, sys.executable, *sys.argv])


def ip(*arguments):
    subprocess.run(["ip", *arguments], check=True)


def family(host):
    return socket.AF_INET6 if ":" in host else socket.AF_INET


def listens(host, port):
    with socket.socket(family(host)) as probe:
        return probe.connect_ex((host, port)) == 0


class Listen(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        ip("link", "set", "lo", "up")
        cls.c = cls.enterClassContext(contextlib.closing(Cluster(nodes=0, ranges=1, secure=False)))
        cls.c.cert("create-ca")
        cls.modes = (["--insecure-listen-anywhere"],
                     ["--no-insecure", "--certs-dir", cls.c.issue("p", "placement")])
        for path, text in (("/etc/hosts", HOSTS), ("/etc/host.conf", "multi on\n")):
            ours = pathlib.Path(cls.c.path(os.path.basename(path)))
            ours.write_text(text)
            subprocess.run(["mount", "--bind", ours, path], check=True)

    def placements(self, name):
        """Yields (placement, port) for each kind of port, in plaintext and with TLS."""
        for option, mode in itertools.product(OPTIONS, self.modes):
            port = next(PORTS)
            ports = {"--listen": "127.0.0.1:0", option: f"{name}:{port}"}
            server = cluster.Process(f"p{port}", self.c.directory, [
                "placement", "--data-dir", self.c.path(f"p{port}"), *mode,
                *itertools.chain(*ports.items())], port)
            self.addCleanup(lambda server=server: server.child and server.kill())
            yield server, port

    def test_every_address_of_a_name_is_served(self):
        for name, hosts in ADDRESSES.items():
            for server, port in self.placements(name):
                server.start()
                self.assertTrue(all(listens(host, port) for host in hosts), server.arguments)
                self.assertEqual(server.stop(), 0)

    def test_one_taken_address_is_an_error(self):
        for name, host in (("both", "127.0.0.1"), ("both", "::1"), ("[::]", "::1")):
            for server, port in self.placements(name):
                with socket.create_server((host, port), family=family(host)):
                    self.assertEqual(server.launch().wait(), 1, server.tail())
                self.assertIn("another process listens there", server.log())

    def test_an_address_of_another_machine_is_an_error(self):
        for server, port in self.placements("partly-here"):
            self.assertNotEqual(server.launch().wait(), 0)
            self.assertIn(f"which includes 192.0.2.1:{port}", server.log())

    def test_a_family_that_the_machine_lacks_is_left_out(self):
        ip("address", "del", "::1/128", "dev", "lo")
        self.addCleanup(ip, "address", "add", "::1/128", "dev", "lo", "nodad")
        for name in ("both", "0.0.0.0"):
            for server, port in self.placements(name):
                server.start()
                self.assertTrue(listens("127.0.0.1", port))
                self.assertNotIn("IPv6", server.log())
                server.kill()

    def test_servers_look_names_up_as_the_system_does(self):
        server, port = next(self.placements("127.0.0.1"))
        server.start()
        # Only the C library takes 127.1 for an address.
        cluster.Process("node", self.c.directory, [
            "node", "--data-dir", self.c.path("node"), "--listen", "127.0.0.1:0",
            "--placement", f"127.1:{port}"], 0).start().kill()

    def test_the_wildcard_says_when_it_includes_ipv6(self):
        for server, port in self.placements("0.0.0.0"):
            server.start()
            self.assertEqual(listens("::1", port), "--http-listen" not in server.arguments)
            self.assertEqual(listens("::1", port), "families=IPv4,IPv6" in server.log())
            server.kill()


if __name__ == "__main__":
    enter_namespace()
    unittest.main()
