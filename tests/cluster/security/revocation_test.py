#!/usr/bin/python3
"""A running server whose certificate is revoked or expires is cut off in both directions, the others
serve on without an error, and a new certificate brings it back without a restart.

Its own metrics tell what still reaches it."""

# Takes about 70 s.
# Only in CI: it takes over a minute.
# Runs alone: its writer forgives no error, and its servers starve on a share of the machine.

import contextlib
import http.client
import shutil
import ssl
import time
import unittest

import cluster
import http_port
from certificates import Writer, address_of, distribute, hand_lead_to, principal_of
from cluster import Cluster, Process, free_port, run, wait_until
from proxy import Proxy

PROMISED_S = 60
SILENCE_S = 2  # links and relays are dialled again at least twice in this time
LIFETIME_S = 20  # enough to start and to be connected, also on a busy machine
ARRIVALS = ("rpc_stream_messages_received_total", "rpc_server_streams_total", "rpc_server_calls_total",
            "rpc_link_up_total", "rpc_relay_up_total")


def metrics(process):
    """Over HTTP, so that looking is no call; and whatever has become of the server's certificate."""
    context = http_port.tls_context(c.certs("root"))
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with contextlib.closing(http.client.HTTPSConnection(
            "127.0.0.1", http_port.port_of(process), timeout=30, context=context)) as connection:
        lines = http_port.ask(connection, "/metrics").text.splitlines()
    return {name.removeprefix("flotilla_"): float(value)
            for name, value in (line.split() for line in lines if line.startswith("flotilla_rpc_"))}


def streams_open(process):
    """Those that it has taken and those that it has dialled."""
    now = metrics(process)
    return now["rpc_server_streams_open"] + now["rpc_link_up_total"] - now["rpc_link_down_total"]


def relaying_nodes():
    return [node for node in c.nodes if metrics(node)["rpc_node_relays_open"]]


def put_through(router, timeout_ms=30000):
    """The exit code, for a client that has no revocation list."""
    return run(["put", "k", "v", "--router", address_of(router), "--timeout-ms", timeout_ms,
                "--certs-dir", c.certs("unaware")])[0]


def hand_range_to(node):
    """A node whose links were cut may be unfit to lead for 15 s, and for 30 s the second time."""
    c.admin("range", "transfer-leader", "--range", 1, "--to-node", node.name, "--timeout-ms", 45000)


def revoke(process):
    """A node or router is not given the list, as a thief would not take it. A member is: without a
    leader it calls all members, and its calls of itself would count as arrivals."""
    c.cert("revoke", c.certs(process.name))
    distribute(c, "ca.crl", "ca", servers=[p for p in c.processes() if p is not process or p in c.members])


def renew(process, *options):
    c.issue(process.name, principal_of(process), *options)


class TwoRouters(Cluster):
    """The second is the one that is cut off, or relayed: the nodes stand behind proxies."""

    def __init__(self):
        super().__init__(ranges=1, members=3, secure=True, **http_port.EVERYWHERE)
        self.proxies = {node: Proxy(free_port(), node.port) for node in self.nodes}
        for node, proxy in self.proxies.items():
            node.arguments += ["--advertise", f"127.0.0.1:{proxy.port}"]
        port = free_port()
        self.router2 = Process("router2", self.directory, [
            "router", "--listen", f"127.0.0.1:{port}", "--placement", self.placement_address,
            *self.tls_options("router2", "router"), *http_port.LISTEN], port)
        shutil.copytree(self.certs("root"), self.certs("unaware"))

    def processes(self):
        return [*super().processes(), self.router2]

    def start(self):
        super().start()
        self.router2.start()
        return self


class Revocation(unittest.TestCase):
    def tearDown(self):
        writer.wait_served()

    def relay_to(self, node):
        """Makes it lead, out of the second router's reach. Returns the node between them."""
        def relayed():
            hand_range_to(node)  # each time: a stall of the proxies or the machine moves the lead
            return put_through(c.router2) == 0 and relaying_nodes()
        wait_until("former relays have ended", lambda: not relaying_nodes())
        c.proxies[node].cut(c.router2.child.pid)
        self.addCleanup(c.proxies[node].heal)
        return wait_until("a node relays", relayed)[0]

    def expect_cut_off(self, *processes, since):
        """No stream is left, and nothing arrives while the others serve and dial."""
        def arrivals():
            return [[now[name] for name in ARRIVALS] for now in map(metrics, processes)]

        def silent():
            before = arrivals()
            time.sleep(SILENCE_S)
            writer.wait_served()
            return arrivals() == before and not any(map(streams_open, processes))

        def left_s():
            return since + PROMISED_S - time.time()
        wait_until("its streams are cut", lambda: not any(map(streams_open, processes)), left_s(), 0.2)
        wait_until("nothing reaches it", silent, left_s())

    def revoke_and_expect_cut_off(self, process):
        self.assertGreater(streams_open(process), 0)
        since = time.time()
        revoke(process)
        self.expect_cut_off(process, since=since)

    def expect_node_back(self, node):
        """It can lead only with the whole log, and serve only with timestamps."""
        wait_until("it is dialled", lambda: metrics(node)["rpc_node_sessions_open"], poll_s=0.2)
        hand_range_to(node)
        writer.wait_served()

    def test_node_that_leads(self):
        """It has streams of Raft, of a router, and of a node that relays."""
        node = c.nodes[0]
        self.relay_to(node)
        self.revoke_and_expect_cut_off(node)
        wait_until("no node relays, or tries to", lambda: not relaying_nodes())
        self.assertEqual(put_through(c.router2), 0)
        c.wait_status("placement takes no heartbeat of it", lambda status: not next(
            listed["alive"] for listed in status["nodes"] if listed["name"] == node.name))
        renew(node)
        self.expect_node_back(node)

    def test_node_that_follows_and_relays(self):
        node = self.relay_to(c.nodes[1])
        self.revoke_and_expect_cut_off(node)
        self.assertEqual(put_through(c.router2), 0)
        renew(node)
        self.expect_node_back(node)

    def test_router(self):
        self.relay_to(c.nodes[2])
        self.revoke_and_expect_cut_off(c.router2)
        self.assertNotEqual(put_through(c.router2, 1000), 0)
        wait_until("no node relays, or tries to", lambda: not relaying_nodes())
        renew(c.router2)
        self.assertEqual(put_through(c.router2), 0)

    def check_member(self, member, leader):
        hand_lead_to(c, leader)
        self.revoke_and_expect_cut_off(member)
        c.admin("user", "add", f"without-{member.name}")  # the other two commit
        renew(member)
        hand_lead_to(c, member)

    def test_member_that_leads(self):
        self.check_member(c.members[0], leader=c.members[0])

    def test_member_that_follows(self):
        self.check_member(c.members[1], leader=c.members[2])

    def test_expiry(self):
        """Of one server of each kind, started anew to have no stream of a former certificate."""
        expiring = member, node, router = c.members[2], c.nodes[0], c.router2
        for process in expiring:
            self.assertEqual(process.stop(), 0)
        for process in expiring:
            renew(process, "--lifetime-s", LIFETIME_S)
            process.launch()
        for process in expiring:
            process.wait_ready()
        hand_lead_to(c, member)
        self.expect_node_back(node)
        self.assertEqual(put_through(router), 0)
        self.expect_cut_off(*expiring, since=metrics(member)["rpc_tls_certificate_expiry_seconds"])
        for process in expiring:
            renew(process)
        hand_lead_to(c, member)
        self.expect_node_back(node)
        self.assertEqual(put_through(router), 0)


if __name__ == "__main__":
    cluster.need_binary()
    with TwoRouters() as c:
        writer = Writer(c)
        result = unittest.main(verbosity=2, warnings="ignore", exit=False, failfast=True).result
        assert result.wasSuccessful()
        writer.end()
