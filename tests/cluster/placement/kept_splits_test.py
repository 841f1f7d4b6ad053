#!/usr/bin/python3
"""A split by hand lasts for its stated time, and its empty half shows none of the parent's load."""

# Takes about 25 s.

import json
import unittest

from cluster import Cluster, need_binary, run, wait_until

DAY_MS = 86_400_000


class KeptSplits(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(nodes=3, ranges=1, secure=False, schedulers=True))

    def kept(self) -> dict[str, int]:
        return {span["start"]: span["split_kept_ms"] for span in self.c.admin("ranges")["ranges"]}

    def test_a_split_outlasts_idleness_and_placement_but_not_its_time(self) -> None:
        c = self.c
        made = c.admin("range", "split", "--key", "b")
        self.assertEqual(made["split_kept_ms"], 7 * DAY_MS)
        c.admin("range", "split", "--key", "c", "--for", "90m")
        c.admin("range", "split", "--key", "d", "--for", "3s")
        c.admin("operators", "add", "split", "--key", "e")
        wait_until("all splits are known", lambda: self.kept().get("e", 0) > 6 * DAY_MS)
        c.placement.kill()
        c.placement.launch()
        c.wait_led()
        c.admin("settings", "set", "merge-after", "1s")
        wait_until("only the expired split goes",
                   lambda: set(self.kept()) == {"", "b", "c", "e"}, 60)
        table = run(["admin", "ranges", "--placement", c.placement_address])[1]
        self.assertEqual([line.split()[-1] for line in table.splitlines()[:5]],
                         ["KEPT", "-", "7d", "90m", "7d"], table)

        c.admin("range", "split", "--key", "c", "--for", "0s")
        wait_until("the released split goes", lambda: set(self.kept()) == {"", "b", "e"}, 60)
        c.admin("range", "merge", "--key", "b")
        wait_until("placement knows the merge", lambda: set(self.kept()) == {"", "e"}, 60)
        c.admin("operators", "add", "merge", "--key", "a")
        wait_until("merges by hand do not ask", lambda: set(self.kept()) == {""}, 60)

    def test_a_bad_time_splits_nothing(self) -> None:
        for time in ("366d", "soon", ""):
            code, _, error = run(["admin", "range", "split", "--key", "b", "--for", time,
                                  "--placement", self.c.placement_address])
            self.assertEqual(code, 2, error)
        self.assertEqual(set(self.kept()), {""})

    def test_an_empty_half_shows_no_writes(self) -> None:
        c = self.c
        load = c.steady_load(200)
        wait_until("placement knows the load",
                   lambda: c.admin("ranges")["ranges"][0]["writes_per_s"] > 50, 60)
        c.admin("range", "split", "--key", "!")
        wait_until("placement knows the split", lambda: len(c.admin("ranges")["ranges"]) == 2)
        self.assertEqual(c.admin("ranges")["ranges"][0]["writes_per_s"], 0)
        wait_until("the other half shows the load",
                   lambda: c.admin("ranges")["ranges"][1]["writes_per_s"] > 50, 60)
        self.assertEqual(c.admin("ranges")["ranges"][0]["writes_per_s"], 0)
        c.end_load(load)


class SharedLimit(unittest.TestCase):
    def test_a_tenant_fills_only_half_of_the_list(self) -> None:
        c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))
        c.issue("tenant", "user:tenant")
        c.admin("role", "add", "tenant")
        c.admin("role", "grant", "tenant", "read,admin", "t/")
        c.admin("user", "add", "tenant")
        c.admin("user", "grant", "tenant", "tenant")
        c.admin("user", "grant", "tenant", "monitor")

        def split(user: str, number: int) -> dict[str, int] | None:
            code, out, _ = run(["admin", "range", "split", "--key", f"t/{number:04094}",
                                "--placement", c.placement_address, "--certs-dir", c.certs(user)])
            return json.loads(out) if code == 0 else None
        wait_until("the grant is known", lambda: split("tenant", 0))
        kept = [split("tenant", number)["split_kept_ms"] for number in range(1, 33)]
        self.assertEqual(kept, [7 * DAY_MS] * 31 + [0])
        self.assertEqual(split("root", 32)["split_kept_ms"], 7 * DAY_MS)


if __name__ == "__main__":
    need_binary()
    unittest.main()
