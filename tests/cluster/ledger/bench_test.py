#!/usr/bin/python3
"""The forms of `flotilla bench payments` that `./dev bench ledger` measures."""

# Takes about 3 s.

import json
import unittest
from typing import Any

import cluster
from ledger_rows import prove

ACCOUNTS = 120  # more than one transfer can fund
COUNT = 50


class Forms(unittest.TestCase):
    servers: Any

    def bench(self, *words: object) -> Any:
        return cluster.run(["bench", "payments", "--router", self.servers.router_address,
                            "--accounts", ACCOUNTS, "--count", COUNT, "--duration-s", 0,
                            "--timeout-ms", 60000, "--settle-s", 120, *words], 300)

    def test_each_form_is_booked_and_verified(self) -> None:
        _, cuts, _ = cluster.run(["bench", "split-keys", "--workload", "ledger", "--ranges", 5,
                                  "--keys", ACCOUNTS])
        self.assertEqual(cuts.strip().split(","), [f"@ledger:bench/{key}" for key in (
            "a:user-000040", "a:user-000080", "t:0000", "t:8000")])
        self.servers = self.enterContext(cluster.Cluster(split_keys=cuts.strip()))
        code, _, errors = self.bench("--form", "transfer", "--no-open", "--count", 1)
        self.assertEqual(code, 1, errors)
        self.assertIn("leave out --no-open", errors)
        for form in ("transfer", "ledger-purchase", "pending", "chosen", "order"):
            code, out, errors = self.bench("--form", form)
            self.assertEqual((code, json.loads(out)["acked"]), (0, COUNT), errors)
            self.assertIn(f"verified {COUNT} payments", errors)
        code, out, errors = self.bench("--form", "transfer", "--no-open", "--batch", 3)
        self.assertEqual((code, json.loads(out)["acked"]), (0, COUNT), errors)
        self.assertIn(f"verified {3 * COUNT} payments", errors)
        # Two were deposits, and each posting has a record of its own.
        self.assertEqual(prove(self.servers, "bench")["transfers"], 2 + 8 * COUNT)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
