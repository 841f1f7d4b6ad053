#!/usr/bin/python3
"""With the setting spread-leases, the rows of leases, holds and keys split, move and merge."""

# Takes about 12 s.
# Only in CI: it needs several seconds of processor time.

import json
import unittest

from cluster import Cluster, run, wait_until
from spreading import RESERVED, reserved_ranges, shell, split_reserved

TICKETS = 8
HOLDS = 12
PAYMENTS = 8


class Spread(unittest.TestCase):
    def test_leases_and_holds_work_across_ranges(self):
        c = self.enterContext(Cluster(nodes=2, split_keys="m", secure=False))
        shell(c, "put", "seats", 100)
        holds = [shell(c, "hold", "reserve", "1h", "--add", "seats -1 min 0") for _ in range(HOLDS)]
        tickets = [shell(c, "hold", "reserve", "1h", "--add", "seats 0", "--on-confirm",
                         "add tickets 1") for _ in range(TICKETS)]
        lease = shell(c, "lease", "grant", "1h")
        shell(c, "put", "z/leased", "v", "--lease", lease)
        first, second = split_reserved(c, 2)

        for hold in tickets:
            shell(c, "hold", "confirm", hold)
        self.assertEqual(shell(c, "get", "tickets"), str(TICKETS))
        shell(c, "delete", "tickets")
        self.assertEqual(len(shell(c, "hold", "list", "--json").splitlines()), HOLDS)
        self.assertEqual(shell(c, "scan", "--keys-only").split(), ["seats", "z/leased"])
        self.assertEqual(shell(c, "scan", "--keys-only", "--reverse").split(),
                         ["z/leased", "seats"])
        self.assertIn("z/leased", shell(c, "watch", "--after", 1, "--limit", 1, "--prefix", "z"))
        shown = run(["admin", "range", "show", "--range", first["id"],
                     "--placement", c.placement_address])[1]
        self.assertRegex(shown, r'keys \[reserved "[a-z].{0,200}", reserved "')
        self.assertEqual(c.admin("check")["consistent"], 4)

        source, = second["nodes"]
        c.admin("operators", "add", "move", "--range", second["id"], "--from", source,
                "--to", 3 - source)
        shell(c, "hold", "reserve", "1s", "--add", "seats -10 min 0")
        wait_until("the hold lapses", lambda: shell(c, "get", "seats") == "88", 60, 0.2)
        self.expect_restored(c)

        c.admin("operators", "add", "move", "--range", second["id"], "--from", 3 - source,
                "--to", source)
        c.admin("settings", "set", "spread-leases", "off")
        c.admin("operators", "add", "merge", "--range", first["id"])
        shell(c, "hold", "confirm", holds[0])
        shell(c, "hold", "release", holds[1])
        shell(c, "lease", "revoke", lease)
        self.assertEqual(shell(c, "scan").split(), ["seats", "89"])

    def test_idempotency_keys_follow_splits_and_merges(self):
        def pay_all(amount):
            return [json.loads(shell(c, "write", "--add", f"till {amount}", "--json",
                                     "--idempotency-key", f"pay-{n}")) for n in range(PAYMENTS)]

        def expect_replayed():
            self.assertEqual([(told["replayed"], told["version"], told["numbers"])
                              for told in pay_all(1)],
                             [(True, told["version"], told["numbers"]) for told in first])

        c = self.enterContext(Cluster(nodes=1, ranges=1, secure=False))
        first = pay_all(1)
        left, right = split_reserved(c, 2)
        self.assertTrue(right["start"].startswith(RESERVED + "k"))  # it parts their records
        expect_replayed()
        c.admin("settings", "set", "spread-leases", "off")
        c.admin("operators", "add", "merge", "--range", left["id"])
        wait_until("they have merged", lambda: len(reserved_ranges(c)) < 2, poll_s=0.1)
        expect_replayed()
        self.assertEqual(shell(c, "get", "till"), str(PAYMENTS))

    def expect_restored(self, c):
        def ids(of):
            lines = shell(of, "hold", "list", "--json").splitlines()
            return [json.loads(line)["id"] for line in lines]

        def succeed(*arguments):
            code, _, err = run(arguments)
            self.assertEqual(code, 0, err)

        succeed("backup", "run", "--to", c.path("backup"), "--placement", c.placement_address)
        with Cluster(nodes=1, ranges=1, secure=False) as empty:
            succeed("restore", "--from", c.path("backup"), "--placement", empty.placement_address)
            self.assertEqual(ids(empty), ids(c))


if __name__ == "__main__":
    unittest.main()
