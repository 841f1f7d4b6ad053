#!/usr/bin/python3
"""A router that alone has lost its way to a leader serves its clients through another node: at once where
connections break, after the keepalive where packets vanish; nothing is lost or doubled, and nobody else notices."""

# Takes about 20 s.

import sys
import time
import unittest

import cluster
from cluster import Cluster, free_port, wait_until
from metrics import Growth, metric
from proxy import Proxy

KEY = "issuer/MUNI-77/exposure"


def put(key):
    """Through the router. The benchmark `waits` bounds how long that takes after a cut."""
    code, _, err = cluster.run(["put", key, "v", "--router", c.router_address,
                                "--timeout-ms", cluster.PATIENCE_MS])
    assert code == 0, err


class Relay(unittest.TestCase):
    def setUp(self):
        c.wait_led()
        self.range_id, self.leader = c.leader_of(KEY)
        self.proxy = proxies[self.leader]

    def tearDown(self):
        self.proxy.heal()
        for node in c.nodes:
            if not node.running():
                node.child = None
                node.start()

    def test_a_router_cut_off_from_a_leader_is_served(self):
        relays = Growth("rpc_relay_up_total", c.router)
        load = c.steady_load(100)
        self.proxy.cut(c.router.child.pid)
        put(KEY + "/other")
        self.assertEqual(relays.wait(), 1)
        self.assertEqual(c.leader_of(KEY), (self.range_id, self.leader), "who leads sees nothing of it")
        between = next(i for i, node in enumerate(c.nodes)
                       if metric(node, "rpc_node_relays_open") > 0)
        self.assertNotEqual(between, self.leader)
        c.nodes[between].kill()  # the quorum stands; the relay goes through the third
        put(KEY + "/another")
        c.nodes[between].start()
        self.proxy.heal()
        cluster.wait_served(load)
        c.end_load(load)
        wait_until("the direct way is used again", lambda: all(
            metric(node, "rpc_node_relays_open") == 0 for node in c.nodes))
        put(KEY + "/last")

    def test_a_watch_moves_back_to_the_direct_way(self):
        def relays_open():
            return sum(metric(node, "rpc_node_relays_open") for node in c.nodes)

        def is_told(name):
            put(f"{KEY}/{name}")
            wait_until(f"the watch tells of {name}", lambda: name in watch.log())
        watch = cluster.Process("watch", c.directory, [
            "watch", "--prefix", KEY, "--router", c.router_address]).launch()
        self.addCleanup(watch.kill)
        wait_until("it watches", lambda: put(KEY + "/first") or "first" in watch.log())
        self.proxy.cut(c.router.child.pid)
        is_told("relayed")
        time.sleep(1.5)  # Only an idle watch asks a question that outlasts the relay.
        self.assertGreater(relays_open(), 0)
        self.proxy.heal()
        wait_until("the relay is closed", lambda: relays_open() == 0)
        is_told("direct")

    def test_packets_that_vanish_are_found_out(self):
        relays = Growth("rpc_relay_up_total", c.router)
        put(KEY + "/before")
        self.proxy.cut(c.router.child.pid, silent=True)
        put(KEY + "/vanishing")
        self.assertEqual(relays.wait(), 1)
        put(KEY + "/then")


def main():
    global c, proxies
    # Who leads shall stay the same, also on a busy machine: elections are no matter of this test.
    # It counts relays, of which each loop has its own.
    c = Cluster(nodes=3, ranges=2, loops=1, node_options=("--election-timeout-ms", 3000, "--heartbeat-ms", 300))
    proxies = []
    for node in c.nodes:
        proxies.append(Proxy(free_port(), node.port))
        node.arguments += ["--advertise", f"127.0.0.1:{proxies[-1].port}"]
    with c:
        assert unittest.main(verbosity=2, exit=False).result.wasSuccessful()


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
