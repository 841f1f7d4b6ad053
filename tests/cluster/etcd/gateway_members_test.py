#!/usr/bin/python3
"""The member list and the size that gateways learn from placement."""

# Takes about 15 s.

import os
import time
import unittest

import cluster
import gateway_test
from gateway_test import call, free_address, refusal

setUpModule = gateway_test.setUpModule


def ask(address, method, **fields):
    with cluster.grpc_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
        return call(channel, method, **fields)


def listed(address):
    return {one.clientURLs[0]: one.ID for one in ask(address, "Cluster/MemberList").members}


class Members(unittest.TestCase):
    def test_no_restart_shortens_the_list_and_status_has_the_size_of_one_copy(self):
        addresses = [free_address() for _ in range(4)]
        c = cluster.Cluster(nodes=3, ranges=2, secure=False)
        for server, address in zip([*c.nodes, c.router], addresses):
            server.arguments += ["--etcd-listen", address]
        self.enterContext(c)
        everyone = {f"http://{at}": ask(at, "Maintenance/Status").leader for at in addresses}
        self.assertEqual(len(set(everyone.values())), 4)
        self.assertGreater(ask(addresses[0], "Maintenance/Status").dbSize, 0)
        for number in range(4):
            ask(addresses[0], "KV/Put", key=b"%d" % number, value=os.urandom(1_000_000))
        for address in addresses:
            cluster.wait_until("all are listed", lambda: listed(address) == everyone)
        status = cluster.wait_until("the size is known", lambda: (
            told := ask(addresses[3], "Maintenance/Status")).dbSize > 3_500_000 and told)
        self.assertLess(status.dbSize, 6_000_000)
        self.assertEqual(status.dbSizeInUse, status.dbSize)

        for server, address in (c.nodes[0], addresses[0]), (c.router, addresses[3]):
            self.assertEqual(server.stop(), 0)
            self.assertEqual(listed(addresses[1]), everyone)
            server.start()
            self.assertEqual(listed(address), everyone)

        c.placement.kill()
        self.assertEqual(c.router.stop(), 0)
        c.router.start()
        self.assertIn("UNAVAILABLE this gateway has not yet", refusal(listed, addresses[3]))
        self.assertEqual(listed(addresses[1]), everyone)
        c.placement.start()
        until = time.monotonic() + 3  # while placement gathers the reports
        while time.monotonic() < until:
            for address in addresses[:3]:
                self.assertEqual(listed(address), everyone)
            time.sleep(0.1)
        self.assertEqual(listed(addresses[3]), everyone)

        # A router on a wildcard address reports only its port.
        with cluster.grpc_channel(c.placement_address) as channel:
            report = channel.unary_unary("/flotilla.v1.Placement/ReportGateway")
            self.assertIn(b"127.0.0.1:2379", report(b"\x12\x05:2379", timeout=30))
            self.assertIn("INVALID_ARGUMENT", refusal(report, b"\x12\x02:0", timeout=30))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
