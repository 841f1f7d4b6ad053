#!/usr/bin/python3
"""The load of `./dev bench oracle`: many nodes' timestamps keep growing when placement restarts."""

# Takes about 3 s.

import re
import unittest

import cluster

NODES = 50
WORKERS = NODES * 8


def requests_served(member: cluster.Process) -> int:
    _, page, _ = cluster.run(["admin", "metrics", "--address", f"127.0.0.1:{member.port}"])
    return sum(map(int, re.findall(r"placement_timestamp_requests_total (\d+)", page)))


class ManyNodes(unittest.TestCase):
    def test_every_request_is_answered_above_all_earlier_answers(self) -> None:
        servers = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        load = cluster.Process("load", servers.directory, [
            "bench", "timestamps", "--placement", servers.placement_address, "--nodes", NODES,
            "--rate", 30, "--batch", 2, "--duration-s", 2]).launch()
        cluster.wait_until("the load runs",
                           lambda: requests_served(servers.placement) >= 2 * WORKERS)
        servers.placement.kill()
        servers.placement.start()
        # The load fails if a request stays unanswered, or its timestamps are too low.
        self.assertGreater(servers.finish_bench(load)["timestamps_per_s"], 0)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
