#!/usr/bin/python3
"""With the setting spread-leases, the rows of leases and holds split, move and merge."""

# Takes about 12 s.

import json
import unittest

from cluster import Cluster, run, wait_until
from spreading import shell, split_reserved

HOLDS = 12


class Spread(unittest.TestCase):
    def test_leases_and_holds_work_across_ranges(self):
        c = self.enterContext(Cluster(nodes=2, split_keys="m", secure=False))
        shell(c, "put", "seats", 100)
        holds = [shell(c, "hold", "reserve", "1h", "--add", "seats -1 min 0") for _ in range(HOLDS)]
        lease = shell(c, "lease", "grant", "1h")
        shell(c, "put", "z/leased", "v", "--lease", lease)
        first, second = split_reserved(c, 2)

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
