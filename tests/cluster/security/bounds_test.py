#!/usr/bin/python3
"""A monitor sees all ranges, in pages and in the console, but none of their bounds."""

# Takes about 3 s.

import json
import unittest

import cluster
from cluster import Cluster, wait_until
from http_port import LISTEN, get

KEYS = [f"secret/{number}" for number in range(4)]


class Bounds(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys=",".join(KEYS), secure=True,
                                              placement_options=[*LISTEN, "--node-silence-ms", 1500,
                                                                 "--node-heartbeat-ms", 200]))
        cls.monitor = cls.c.issue("monitor", "user:monitor")

    def view(self, name, certs):
        return get(self.c.placement, f"/api/v1/{name}", certs).text

    def test_pages_continue_at_a_stand_in(self):
        cluster.generated_client(self.c.directory, "auth")  # which placement's messages import
        messages, services = cluster.generated_client(self.c.directory, "placement")
        with cluster.grpc_channel(self.c.placement_address, certs=self.monitor) as channel:
            def page(start):
                request = messages.GetRangesRequest(start=start, limit=1)
                return services.PlacementStub(channel).GetRanges(request, timeout=30)
            pages = [page(b"")]
            while pages[-1].more and len(pages) < 10:
                pages.append(page(pages[-1].next))
            self.assertEqual([each.ranges[0].descriptor.range_id for each in pages],
                             [1, 2, 3, 4, 5])
            self.assertNotIn("secret", str(pages))
            self.assertFalse(page(b"secret/1").ranges)

    def test_the_console_names_none_even_of_unavailable_ranges(self):
        self.c.nodes[0].kill()
        root = self.c.certs("root")
        wait_until("root sees them", lambda: "secret" in self.view("overview", root))
        for name in "overview", "ranges", "keyspace":
            self.assertIn("redacted/2", self.view(name, self.monitor))
            self.assertNotIn("secret", self.view(name, self.monitor))
            self.assertIn("secret", self.view(name, root))
        self.assertEqual(json.loads(self.view("ranges?search=secret/1", self.monitor))["total"], 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
