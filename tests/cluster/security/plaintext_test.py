#!/usr/bin/python3
"""Command lines without any security option: they work on loopback. They never open a cluster to
the network, nor one that has used TLS to plaintext."""

# Only in CI: it needs several seconds of processor time.

import os
import subprocess
import sys
import unittest

import cluster
import zones
from cluster import Cluster, free_port

sys.path.append(f"{cluster.ROOT}/tests/releases")
try:
    import stored
    from servers import NO_OPTIONS, Servers
except ModuleNotFoundError as missing:
    cluster.skip(str(missing))

ANYWHERE = ["--insecure", "--insecure-listen-anywhere"]


def run_bare(*arguments):
    done = subprocess.run([*NO_OPTIONS, cluster.BIN, *map(str, arguments)], text=True, timeout=60,
                          capture_output=True, env=cluster.environment(), check=False)
    return done.returncode, done.stdout, done.stderr


def beyond_loopback(text):
    return text.replace("127.0.0.1:", f"{zones.HUB}:")


def move_beyond_loopback(process):
    process.arguments = [beyond_loopback(argument) for argument in process.arguments]
    process.wrapper = NO_OPTIONS
    return process


def move_all(servers):
    for process in servers.processes():
        move_beyond_loopback(process)
    servers.placement_address = beyond_loopback(servers.placement_address)
    servers.router_address = beyond_loopback(servers.router_address)


def without_certificates(process):
    at = process.arguments.index("--certs-dir")
    return process.arguments[:at] + process.arguments[at + 2:]


class Refusals(unittest.TestCase):
    def refuses(self, arguments, words):
        code, _, err = run_bare(*arguments)
        self.assertEqual(code, 2, err)
        self.assertIn(words, err)


class OnLoopback(Refusals):
    def test_a_new_cluster_starts_and_warns(self):
        servers = Servers(nodes=1, placement_options=["--initial-ranges", 7])
        servers.drop_security_options()
        with servers:
            servers.crash()
            self.assertEqual(len(servers.start().wait_led()["ranges"]), 2, "as --split-keys says")
            self.assertEqual(run_bare("put", "k", "v", "--router", servers.router_address)[0], 0)
            for process in servers.processes():
                self.assertEqual(process.log().count("warn insecure "), 2, process.name)

    def test_a_directory_that_has_used_tls_needs_its_option(self):
        with Servers(nodes=1, secure=True) as servers:
            servers.crash()
            for process in (servers.placement, servers.nodes[0]):
                self.refuses(without_certificates(process), "has been served with TLS")
                process.arguments = without_certificates(process)
                process.wrapper = NO_OPTIONS
                process.launch(["--insecure"]).wait_ready()
            for process in (servers.nodes[0], servers.placement):
                process.kill()
                self.refuses(process.arguments, "has been served with TLS")

    def test_so_does_one_of_a_release_that_keeps_no_record_of_it(self):
        with stored.unpacked("747247ff") as (servers, _):
            for process in (servers.placement, servers.nodes[0]) * 2:
                self.refuses(without_certificates(process), "may have been served with TLS")


class BeyondLoopback(Refusals):
    def setUp(self):
        if zones.INSIDE not in os.environ:
            self.skipTest("no network namespace can be made")

    def test_a_cluster_from_before_tls_needs_both_options(self):
        with stored.unpacked("d9f6cc8c") as (servers, _):
            move_all(servers)
            for process in servers.processes():
                self.refuses(process.arguments, "--insecure-listen-anywhere")
                process.launch(ANYWHERE)
            for process in servers.processes():
                process.wait_ready()
            servers.wait_led()
            get = ["get", "a/balance", "--router", servers.router_address]
            self.refuses(get, "not a loopback address")
            code, _, err = run_bare(*get, "--insecure")
            self.assertEqual(code, 0, err)

    def test_a_new_cluster_needs_both_options(self):
        servers = Servers(nodes=1)
        self.addCleanup(servers.close)
        move_all(servers)
        joining = move_beyond_loopback(servers.make_member(2))
        for process in (*servers.processes(), joining):
            for one in ([], ANYWHERE[:1], ANYWHERE[1:]):
                self.refuses([*process.arguments, *one], "--insecure-listen-anywhere")
            self.assertFalse(os.path.exists(servers.path(process.name)))
            if process is not joining:
                process.launch(ANYWHERE).wait_ready()
        for client in (["get", "k", "--router", servers.router_address],
                       ["txn", "--router", servers.router_address],
                       ["admin", "status", "--placement", servers.placement_address],
                       ["placement", "--backup", servers.path("backup"),
                        "--placement", servers.placement_address]):
            self.refuses(client, "not a loopback address")
        for process in reversed(servers.processes()):
            process.kill()
            self.refuses(process.arguments, "--insecure-listen-anywhere")

    def test_nothing_of_a_secure_cluster_turns_to_plaintext(self):
        with Cluster(nodes=1, ranges=1, secure=True) as c:
            address = f"{zones.HUB}:{free_port()}"
            self.refuses(["router", "--listen", address, "--placement", c.placement_address],
                         "--insecure-listen-anywhere")
            self.refuses(["get", "k", "--router", address], "not a loopback address")


if __name__ == "__main__":
    cluster.need_binary()
    zones.enter()
    unittest.main()
