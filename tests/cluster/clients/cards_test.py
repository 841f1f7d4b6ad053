#!/usr/bin/python3
"""Each client runs the same card product against a real cluster, and prints the same lines."""

# Takes about 5 s.

import pathlib
import subprocess
import sys
import unittest

import cluster
from go_programs import ROOT, go_program

sys.path.insert(0, str(ROOT / "clients/python"))
import flotilla  # noqa: E402

EXPECTED = """\
chosen -500 -300 800
remaining -300 postings 1 adjustments 1
batch 1001 swept -1350
overdrawn -800
named 600 pending 1
total '' debits 1500 credits 900 held 0
total 'c' debits 0 credits 600 held 300
moment 1 exact 1
period 1003 exact 1
statement bakery
"""


class Cards(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
        cls.db = cls.enterClassContext(flotilla.Client(cls.c.router_address, timeout=120))

    def check(self, *program: str | pathlib.Path) -> None:
        book = self.db.ledger(self._testMethodName)
        book.open("bank", "EUR", floor=None)
        for account in "promo", "cash", "shop":
            book.open(account, "EUR")
        book.transfer("top-up", {"bank": -1500, "promo": 500, "cash": 1000})
        printed = subprocess.check_output(
            [*program, self.c.router_address, book.name], encoding="utf-8",
            env={**cluster.environment(), "PYTHONPATH": str(ROOT / "clients/python")})
        self.assertEqual(printed, EXPECTED)

    def test_c(self) -> None:
        self.check(pathlib.Path(cluster.BIN).parents[1] / "tests/clients/c/cards")

    def test_go(self) -> None:
        self.check(go_program("tests/clients/go/cards"))

    def test_node(self) -> None:
        self.check("node", ROOT / "tests/clients/node/cards.mjs")

    def test_python(self) -> None:
        self.check(sys.executable, "-B", ROOT / "tests/clients/python/cards.py")


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
