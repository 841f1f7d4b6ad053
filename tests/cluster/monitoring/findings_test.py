#!/usr/bin/python3
"""What the status finds or notes is in placement's gauge, and both call nodes by their names."""

import os
import pathlib
import re
import sys
import unittest

import cluster
from cluster import Cluster, run, wait_until
from http_port import EVERYWHERE, scrape
from proxy import Proxy

sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
import flotilla  # noqa: E402

GAUGE = "flotilla_cluster_findings"
ODD_NAME = 'a"sh\\'
NAMES = {1: "oak", 2: "elm", 3: ODD_NAME}


def series(kind: str, level: str, node: object = "", name: str = "") -> str:
    escaped = name.replace("\\", "\\\\").replace('"', '\\"')
    return f'{GAUGE}{{kind="{kind}",level="{level}",node="{node}",node_name="{escaped}"}}'


class Findings(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(ranges=2, split_keys="m", schedulers=True, secure=False,
                                           node_options=["--labels", "region=us",
                                                         *EVERYWHERE["node_options"]],
                                           placement_options=EVERYWHERE["placement_options"]))
        for node_id, name in NAMES.items():
            self.c.admin("node", "rename", node_id, name)

    def await_gauge(self, wanted: str, value: int = 1) -> None:
        wait_until(f"{wanted} is {value}",
                   lambda: scrape(self.c.placement).get(wanted, 0) == value, 60, 0.2)

    def status(self) -> str:
        _, out, _ = run(["admin", "status", "--placement", self.c.placement_address])
        return " ".join(out.split())

    def test_a_rule_a_pause_and_a_dead_node(self) -> None:
        c = self.c
        exported = set(re.findall(GAUGE + r'\{kind="(.*?)"', " ".join(scrape(c.placement))))
        page = pathlib.Path(cluster.ROOT, "docs/reference/findings.md").read_text()
        cells = re.findall(r"(?m)^\| (`.*?) \|", page.partition("## Findings that need")[0])
        self.assertEqual(exported, set(re.findall("`(.*?)`", " ".join(cells))))

        c.admin("rules", "set", "--start", "m", "--replicas-in", "region=eu", "--force", "--yes")
        self.await_gauge(series("placement-blocked", "finding"))
        self.await_gauge(series("rule-unmet", "note"))
        c.admin("schedulers", "pause", "repair")
        self.await_gauge(series("repair-paused", "note"))
        c.admin("schedulers", "resume", "repair")
        self.await_gauge(series("repair-paused", "note"), 0)

        c.nodes[c.index_of(3)].kill()
        self.await_gauge(series("node-silent", "finding", 3, ODD_NAME))
        wait_until("the risk has a name", lambda: "the loss of node oak" in self.status(), 60, 0.2)
        c.nodes[c.index_of(2)].kill()
        self.assertIn("node elm at ", self.status())
        self.await_gauge(series("no-majority", "finding"))
        self.assertIn("`flotilla admin unsafe-recover elm 3`", self.status())

    def test_a_leader_tells_of_a_follower_that_is_behind(self) -> None:
        c = self.c
        c.nodes[c.index_of(3)].kill()
        with flotilla.Client(c.router_address, timeout=60) as db:
            for _ in range(20):
                db.put("large", os.urandom(1 << 20))
        wanted = f'{GAUGE}{{kind="node-behind",level="finding",node="3"}}'
        others = [c.nodes[c.index_of(node_id)] for node_id in (1, 2)]
        wait_until(wanted, lambda: any(wanted in scrape(node) for node in others), 60, 0.2)

    def test_a_node_that_is_not_dedicated_after_restarts(self) -> None:
        c = self.c
        c.admin("settings", "set", "leaders-after", "1s")
        node_id = c.admin("isolate", "--prefix", "hot/")["isolated"][0]["node"]
        c.admin("settings", "set", "leaders-after", "1h")
        for other in set(NAMES) - {node_id}:
            node = c.nodes[c.index_of(other)]
            node.kill()
            node.start()
            c.wait_status("it has returned", lambda status: status["healthy"], 60)
        for key in "hot/", "z":
            c.admin("range", "transfer-leader", "--key", key, "--to-node", node_id,
                    "--timeout-ms", 30000)
        self.await_gauge(series("not-isolated", "note", node_id, NAMES[node_id]))
        self.assertIn("is not dedicated to isolated prefix 1 of 1 now", self.status())
        c.admin("settings", "set", "leaders-after", "1s")
        c.wait_status("the note ends", lambda status: not any(
            note["kind"] == "not-isolated" for note in status["notes"]), 60)


class Transfers(unittest.TestCase):
    def test_placement_knows_the_leader_after_a_transfer(self) -> None:
        """The nodes' reports are late, since each waits for the answer to the one before."""
        c = Cluster(ranges=1, secure=False, placement_options=["--node-heartbeat-ms", 100])
        way = Proxy(0, c.placement.port, latency_s=0.3)
        for node in c.nodes:
            node.arguments[node.arguments.index("--placement") + 1] = f"127.0.0.1:{way.port}"
        with c:
            for node_id in [1, 2, 3] * 3:
                c.admin("range", "transfer-leader", "--range", 1, "--to-node", node_id,
                        "--timeout-ms", 30000)
                self.assertEqual(c.admin("ranges")["ranges"][0]["leader_node"], node_id)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
