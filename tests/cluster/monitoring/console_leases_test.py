#!/usr/bin/python3
"""The console's survey of leases, locks and holds: many of them, many viewers, and failures."""

# Takes about 25 s.
# Only in CI: it waits for holds to become overdue.

import concurrent.futures
import json
import sys
import time
import unittest
from collections.abc import Callable
from typing import Any

import cluster
from cluster import Cluster, wait_until
from http_port import LISTEN, get
from lease_scene import command, lease_scene

try:
    import grpc  # noqa: F401
except ImportError:
    cluster.skip("python3-grpcio is not installed")

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

MANY = 600  # more than two pages
LISTED = 50
GRACE_S = 10


class Survey(unittest.TestCase):
    def start(self, nodes: int) -> None:
        self.c = self.enterContext(
            Cluster(nodes=nodes, ranges=1, secure=False, placement_options=LISTEN))

    def do(self, *words: str) -> str:
        return command(self.c.router_address, *words)

    def wait_survey(self, condition: Callable[[Any], Any]) -> Any:
        def shown() -> Any:
            answer = json.loads(get(self.c.placement, "/api/v1/leases").text)
            return answer.get("survey") and condition(answer["survey"]) and answer
        return wait_until("the survey shows it", shown, 30, poll_s=0.1)

    def test_all_are_counted_and_the_most_urgent_listed_by_any_node(self) -> None:
        self.start(3)
        self.do("put", "stock", str(MANY))
        with flotilla.Client(self.c.router_address) as db, \
                concurrent.futures.ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda i: db.hold(flotilla.add("stock", -1), ttl=1000 + 100 * i),
                          range(MANY)))
            with db.lock("overwritten", ttl=60), lease_scene(self.c.router_address, "") as made:
                self.wait_survey(lambda survey: survey["locks"]["total"] == 2)
                db.put("overwritten", "its attachment stays")
                answer = self.wait_survey(
                    lambda survey: survey["locks"]["total"] == survey["locks"]["waiters"] == 1)
        holds, locks = answer["survey"]["holds"], answer["survey"]["locks"]
        self.assertEqual((holds["total"], holds["refused"], holds["overdue"]), (MANY + 2, 1, 0))
        self.assertEqual([hold["id"] for hold in holds["listed"][:2]],
                         [made["gone"], made["seats"]])
        self.assertEqual([hold["ttl_ms"] // 1000 for hold in holds["listed"][2:]],
                         [1000 + 100 * i for i in range(LISTED - 2)])
        self.assertEqual((locks["total"], [lock["key"] for lock in locks["listed"]]), (1, ["door"]))

        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            answers = list(pool.map(lambda _: get(self.c.placement, "/api/v1/leases"), range(100)))
        self.assertEqual({json.loads(one.text)["node"] for one in answers if one.status == 200},
                         {answer["node"]}, "the viewers share one survey")
        self.c.nodes[self.c.index_of(answer["node"])].kill()
        again = self.wait_survey(lambda survey: survey["holds"]["total"] == MANY)
        self.assertNotEqual(again["node"], answer["node"])

        third, = {1, 2, 3} - {answer["node"], again["node"]}
        self.c.nodes[self.c.index_of(third)].kill()
        survey = self.wait_survey(lambda survey: survey["holds"]["partial"])["survey"]
        self.assertTrue(survey["failure"], "what cannot be read is not shown as none")
        self.assertEqual(self.c.nodes[self.c.index_of(again["node"])].stop(), 0)

    def test_what_is_overdue_after_an_outage_comes_first(self) -> None:
        self.start(1)
        self.do("put", "stock", "5")
        for ttl in "1h", f"{GRACE_S}s":
            hold = self.do("hold", "reserve", ttl, "--add", "stock -1", "--on-confirm", "put a 1",
                           "--on-release", "put b 1", "--on-lapse", "put c 1")
            lease = self.do("lease", "grant", ttl)
        self.wait_survey(lambda survey: survey["holds"]["listed"][0]["id"] == hold)
        self.c.nodes[0].kill()
        time.sleep(GRACE_S + 1)  # the outage: the hold is overdue for as long as this has lasted
        self.c.nodes[0].start()  # which gives the hold its time once more
        survey = self.wait_survey(lambda survey: survey["holds"]["overdue"] == 1)["survey"]
        first = survey["holds"]["listed"][0]
        self.assertEqual((first["id"], first["left_ms"]), (hold, 0))
        self.assertEqual(first["steps"], 1, "only the steps of its confirmation count")
        self.assertGreater(first["overdue_ms"], 0)
        self.assertEqual(survey["leases"]["listed"][0]["id"], lease)
        self.wait_survey(lambda survey: survey["holds"]["total"] == survey["leases"]["total"] == 1)


if __name__ == "__main__":
    unittest.main()
