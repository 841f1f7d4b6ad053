#!/usr/bin/python3
"""What `admin activity` and `admin status` know of routers that come and go."""

# Takes about 20 s.

import json
import time
import unittest
from typing import Any

import cluster
from cluster import wait_until

PATIENCE_S = 120
DAY_S = 86400


class RouterReports(unittest.TestCase):
    c: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=True))

    def setUp(self) -> None:
        if not self.c.router.child:
            self.c.router.start()
        wait_until("the router has reported", self.expiry_s, PATIENCE_S)

    def expiry_s(self) -> Any:
        return next((each.get("expiry_s") for each in self.c.admin("status")["certificates"]
                     if each["address"] == self.c.router_address), None)

    def admin(self, *words: object) -> Any:
        return cluster.run(["admin", *words, "--placement", self.c.placement_address], PATIENCE_S)

    def test_the_status_follows_a_routers_certificate(self) -> None:
        self.c.issue("router", "router", "--lifetime-s", 2 * DAY_S)
        said = f"at {self.c.router_address}; RENEW"
        wait_until("it is the first to expire", lambda: said in self.admin("status")[1], PATIENCE_S)
        expiry_s = wait_until("it is listed", self.expiry_s, PATIENCE_S)
        self.assertEqual(round((expiry_s - time.time()) / DAY_S), 2)

    def test_a_stopped_router_is_not_missed(self) -> None:
        self.assertEqual(self.c.router.stop(), 0)
        wait_until("all answer", lambda: self.admin("activity")[0] == 0, PATIENCE_S)

    def test_a_silent_router_is_missed_only_while_it_may_run(self) -> None:
        def is_missed_as_silent() -> bool:
            code, out, _ = self.admin("activity", "--json", "--timeout-ms", 1000)
            self.assertEqual(code, 1)
            return any("no longer reports" in one["problem"]
                       for one in json.loads(out)["unanswered"])
        self.c.router.pause()
        wait_until("it is silent", is_missed_as_silent, PATIENCE_S)
        self.c.router.kill()
        code, _, note = self.admin("activity", "--timeout-ms", 60000)
        self.assertEqual((code, "counts as stopped" in note), (0, True), note)

    def test_a_router_stops_although_placement_does_not_answer(self) -> None:
        self.c.placement.pause()
        self.addCleanup(self.c.placement.resume)
        self.assertEqual(self.c.router.stop(PATIENCE_S), 0)


if __name__ == "__main__":
    unittest.main()
