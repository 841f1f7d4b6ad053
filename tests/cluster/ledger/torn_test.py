#!/usr/bin/python3
"""`admin unsafe-recover` names and pauses the ledgers that it tears, whichever keys are lost."""

# Only in CI: each case loses the nodes of a cluster of its own.

import concurrent.futures
import contextlib
import json
import re
import threading
import unittest
from collections.abc import Iterator
from typing import Any

import cluster
from histories import command, flotilla

# Where each range begins. The last one has the catalog.
PARTS = {"before": "", "marker": "@ledger:shop/", "ada": "@ledger:shop/a:",
         "others": "@ledger:shop/a:b", "transfers": "@ledger:shop/d:", "tiny": "@ledger:shop0",
         "catalog": "z"}
PAY = {"bob": -1, "cy": 1}
ORDERS = [f"order-{n}" for n in range(8)]


class Tears(unittest.TestCase):
    def start(self, nodes: int) -> None:
        self.c = self.enterContext(cluster.Cluster(
            nodes=nodes, split_keys=",".join(list(PARTS.values())[1:]),
            placement_options=["--node-heartbeat-ms", 200]))
        self.db = self.enterContext(flotilla.Client(self.c.router_address, timeout=60))
        for name in "shop", "tiny":
            for account in "ada", "bob", "cy":
                self.db.ledger(name).open(account, "EUR", floor=None)
            for order in ORDERS:
                self.db.ledger(name).transfer(order, PAY)

    def lose(self, *parts: str) -> None:
        self.start(nodes=2)
        for part, found in zip(PARTS, self.c.admin("ranges")["ranges"], strict=True):
            node = self.c.node_id(int(part in parts))
            if found["nodes"] != [node]:
                self.c.admin("range", "move-replica", "--range", found["id"],
                             "--from", found["nodes"][0], "--to", node)
        self.kill(1)

    def kill(self, *indexes: int) -> None:
        self.lost = [self.c.node_id(index) for index in indexes]
        for index in indexes:
            self.c.nodes[index].kill()
        self.c.wait_status("the nodes are down",
                           lambda s: sum(node["down"] for node in s["nodes"]) == len(indexes))

    def recover(self, flag: str) -> tuple[Any, str]:
        code, out, text = cluster.run(["admin", "unsafe-recover", *self.lost, flag, "--json",
                                       "--placement", self.c.placement_address], 180)
        result = json.loads(out)
        is_done = flag == "--dry-run" or all(each["paused"] for each in result["ledgers"])
        self.assertEqual(code, 0 if is_done else 1, text)
        return result, text

    def expect_torn(self, names: list[str], is_complete: bool = True) -> tuple[Any, str]:
        """A busy machine may make the short try fail. The command that it names must then work."""
        result, text = self.recover("--yes")
        self.assertEqual(([each["name"] for each in result["ledgers"]], result["ledgers_complete"]),
                         (names, is_complete), text)
        for each in result["ledgers"]:
            self.assertIn(f"ledger {each['name']}: WILL BE TORN", text)
            if not each["paused"]:
                self.assertIn(f"ledger {each['name']}: NOT PAUSED", text)
                command(self.c, *each["command"].split()[1:], "--timeout-ms", 60000)
            self.assertIn("torn", command(self.c, "ledger", "resume", each["name"], code=1))
            with self.assertRaises((flotilla.Unknown, flotilla.Unavailable)):
                self.db.ledger(each["name"]).transfer("new", PAY, timeout=0.3)
        if is_complete and result["ledgers_barred"]:
            self.c.admin("settings", "set", "ledger-bar", 0)
        return result, text

    @contextlib.contextmanager
    def repeating_orders(self) -> Iterator[None]:
        stop = threading.Event()

        def repeat(order: str) -> None:
            while not stop.wait(0.01):
                with contextlib.suppress(flotilla.Error):
                    self.db.ledger("shop").transfer(order, PAY, timeout=2)

        with concurrent.futures.ThreadPoolExecutor(len(ORDERS)) as pool:
            repeats = [pool.submit(repeat, order) for order in ORDERS]
            try:
                yield
            finally:
                stop.set()
            for each in repeats:
                each.result()

    def expect_no_second_payment(self, *torn: str) -> None:
        with self.repeating_orders():
            result, text = self.expect_torn(list(torn))
        shop = result["ledgers"][0]
        self.assertEqual("before any lost id" in text, shop["paused_in_time"], text)
        if shop["paused_in_time"]:
            self.assertEqual(self.db.ledger("shop").account("cy").posted, len(ORDERS))
        else:
            self.assertIn("orders may have been repeated" if shop["paused"] else "NOT PAUSED", text)

    def test_the_transfers(self) -> None:
        self.lose("transfers")
        self.expect_no_second_payment("shop")
        self.db.ledger("tiny").transfer("new", PAY)

    def test_the_marker_an_account_and_the_transfers(self) -> None:
        self.lose("marker", "ada", "transfers")
        self.expect_no_second_payment("shop")

    def test_the_accounts(self) -> None:
        self.lose("ada", "others")
        self.expect_torn(["shop"])

    def test_a_whole_ledger_is_named_by_the_catalog(self) -> None:
        self.lose("tiny")
        plan, _ = self.recover("--dry-run")
        self.assertEqual([(each["name"], each["paused"]) for each in plan["ledgers"]],
                         [("tiny", False)])
        self.expect_torn(["tiny"])
        self.db.ledger("shop").transfer("new", PAY)

    def test_without_the_catalog_it_says_what_it_cannot_know(self) -> None:
        self.lose("tiny", "catalog")
        _, text = self.expect_torn([], is_complete=False)
        self.assertIn("NOT PAUSED", text)
        self.assertIn("forget their earlier drops", text)
        self.c.nodes[0].kill()
        self.c.nodes[0].start()
        self.db.put("@ledger;", "is served")
        with self.assertRaisesRegex(flotilla.Error, "may have torn"):
            self.db.ledger("tiny").open("ada", "EUR", timeout=5)
        advice = re.findall("`flotilla (ledger pause NAME .*?)`", text)[-1]
        command(self.c, *advice.replace("NAME", "tiny").split(), "--timeout-ms", 60000)
        self.assertIn("torn", command(self.c, "ledger", "resume", "tiny", code=1))
        self.c.admin(*re.findall("`flotilla admin (settings .*?)`", text)[-1].split())
        self.db.ledger("unused").open("ada", "EUR")

    def test_a_minority_survives(self) -> None:
        self.start(nodes=3)
        self.c.admin("check")  # Every replica takes part, so the survivor has both ledgers.
        self.kill(1, 2)
        self.expect_torn(["shop", "tiny"])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
