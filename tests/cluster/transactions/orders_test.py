#!/usr/bin/python3
"""`flotilla bench orders` commits each order once, and fails when the data is damaged."""

# Takes about 1 s.

import json
import unittest
from typing import Any

import cluster

SHOPS = 2
COUNT = 40
DISTRICT = "bench/shop/0001/district/003"


class Orders(unittest.TestCase):
    servers: Any

    def flotilla(self, *words: object) -> str:
        code, out, errors = cluster.run([*words, "--router", self.servers.router_address,
                                         "--timeout-ms", cluster.PATIENCE_MS])
        self.assertEqual(code, 0, errors)
        return str(out)

    def bench(self, count: int) -> tuple[int, int, int]:
        """Returns the exit code, and the findings that count as lost and as doubled."""
        code, out, errors = cluster.run(
            ["bench", "orders", "--router", self.servers.router_address, "--shops", SHOPS,
             "--count", count, "--duration-s", 0, "--clients", 4, "--in-flight", 1,
             "--timeout-ms", 60000, "--settle-s", 120], 300)
        self.assertIn(f"verified {count} orders", errors)
        figures = json.loads(out)
        self.assertEqual(figures["acked"], count, errors)
        return code, figures["lost"], figures["doubled"]

    def test_orders_are_whole_until_the_data_is_damaged(self) -> None:
        _, cuts, _ = cluster.run(["bench", "split-keys", "--workload", "orders", "--ranges", 2,
                                  "--shops", SHOPS])
        self.assertEqual(cuts.strip(), "bench/shop/0001")
        self.servers = self.enterContext(cluster.Cluster(nodes=1, split_keys=cuts.strip()))
        self.assertEqual(self.bench(COUNT), (0, 0, 0))
        self.assertEqual(self.bench(1), (0, 0, 0))
        self.flotilla("put", "bench/shop/0001/order/other-0/00", 513)  # it names DISTRICT
        self.assertEqual(self.bench(1), (1, 1, 0))
        self.flotilla("put", DISTRICT, 1000)
        self.assertEqual(self.bench(1), (1, 0, 1))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
