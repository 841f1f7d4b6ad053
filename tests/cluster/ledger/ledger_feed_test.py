#!/usr/bin/python3
"""A ledger's feed tells each entry and transfer as new only once."""

# Takes about 4 s.

import json
import pathlib
import unittest
from collections import Counter
from typing import Any

import cluster
from histories import command, flotilla


class LedgerFeed(unittest.TestCase):
    servers: Any
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))

    def fed(self, ledger: str) -> Counter[str]:
        """The types of the changes since the last run, or the keys of those that have none."""
        code, out, error = cluster.run(["feed", "run", ledger, "--ledger", ledger, "--once", "--to",
                                        "-", "--placement", self.servers.placement_address])
        self.assertEqual(code, 0, error)
        changes = {(line.get("key") or line["key_hex"], line["version"]): line
                   for line in map(json.loads, out.splitlines()) if "version" in line}
        return Counter(line.get("type", key) for (key, _), line in changes.items())

    def expect_booked(self, fed: Counter[str], new: int, restored: int) -> None:
        self.assertEqual([fed[kind] for kind in ("transfer", "entry", "restored_transfer",
                                                 "restored_entry")],
                         [new, 2 * new, restored, 2 * restored], fed)
        self.assertFalse([kind for kind in fed if kind.startswith("@ledger:")])

    def book(self, ledger: str) -> None:
        self.fed(ledger)
        books = self.db.ledger(ledger)
        books.open("bank", "EUR", floor=None)
        books.open("ada", "EUR")
        for number in range(3):
            books.transfer(f"t{number}", {"bank": -1, "ada": 1})
        self.expect_booked(self.fed(ledger), 3, 0)

    def test_an_archive_that_is_brought_back_moves_nothing(self) -> None:
        directory = pathlib.Path(self.servers.path("archive"))
        self.book("old")
        command(self.servers, "ledger", "archive", "old", "--until", "now", "--to", directory)
        for file in directory.glob("*.jsonl"):
            command(self.servers, "import", file)
        self.assertEqual(self.fed("old"), {"opening": 2, "restored_entry": 6})

    def test_nor_does_an_archived_entry_whose_deletion_is_forgotten(self) -> None:
        self.fed("older")
        journal = b"@ledger:older/a:ada/available\0j"
        name = b"%016xffff" % (2**64 - 1 - self.db.put("tick", "").version)
        self.book("sample")
        sample = next(iter(self.db.scan(prefix=journal.replace(b"older", b"sample"))))
        self.db.put(journal + b"f" * 20, name, may_damage_ledgers=True)
        self.db.put(journal + name, b"imported " + sample.value, may_damage_ledgers=True)
        self.assertEqual(self.fed("older"), {"restored_entry": 1})

    def test_a_ledger_that_is_deleted_and_copied_back_is_not_new(self) -> None:
        copy = self.servers.path("copy.jsonl")
        self.book("lost")
        command(self.servers, "export", "--prefix", "@ledger:lost/", "--to", copy)
        command(self.servers, "delete-span", "--prefix", "@ledger:lost/", "--may-damage-ledgers")
        self.fed("lost")
        command(self.servers, "import", copy)
        self.expect_booked(self.fed("lost"), 0, 3)

    def test_going_back_books_nothing_anew_and_tells_what_it_leaves_out(self) -> None:
        self.book("mended")
        moment = self.db.put("tick", "").version
        for transfer in "wrong", "right":
            self.db.ledger("mended").transfer(transfer, {"bank": -1, "ada": 1})
        self.expect_booked(self.fed("mended"), 2, 0)
        command(self.servers, "ledger", "go-back", "mended", "--to", moment, "--leave-out", "wrong",
                "--save", self.servers.path("saved"))
        fed = self.fed("mended")
        self.assertEqual((fed["transfer"], fed["entry"], fed["removed_entry"]), (0, 0, 2), fed)
        self.assertGreater(fed["restored_entry"], 0)

    def test_imported_history_is_new(self) -> None:
        history = pathlib.Path(self.servers.path("history.csv"))
        history.write_text("id,date,from,to,amount\npay-1,2023-11-30,bank,ada,50.00\n")
        self.fed("past")
        command(self.servers, "ledger", "import", "past", history, "--currency", "EUR",
                "--outside", "bank")
        self.expect_booked(self.fed("past"), 1, 0)

    def test_a_raw_write_of_a_balance_has_no_type(self) -> None:
        self.book("forged")
        self.db.put("@ledger:forged/a:ada/available", "999", may_damage_ledgers=True)
        self.assertEqual(self.fed("forged"), {"@ledger:forged/a:ada/available": 1})


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
