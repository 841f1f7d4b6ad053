#!/usr/bin/python3
"""An import is a draft until it is sealed: discards, several files at once, and corrections."""

# Takes about 15 s.

import json
import pathlib
import tempfile
import unittest

import cluster

EUR = ("--currency", "EUR")
BANK = (*EUR, "--outside", "bank")
GIRO = (*EUR, "--account", "giro", "--counter-account", "world")
CARD = (*EUR, "--account", "card", "--counter-account", "world")


class Drafts(unittest.TestCase):
    """Each test has a ledger of its own."""

    servers: cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2][:64]
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def file(self, *lines: str) -> str:
        path = self.directory / f"{len(list(self.directory.iterdir()))}.csv"
        path.write_text("\n".join(lines) + "\n")
        return str(path)

    def ledger(self, command: str, *words: str, code: int = 0) -> str:
        found, out, error = cluster.run(["ledger", command, self.name, *words, "--timeout-ms",
                                         "60000", "--router", self.servers.router_address])
        self.assertEqual(found, code, out + error)
        return str(out + error)

    def balances(self) -> dict[str, int]:
        lines = self.ledger("accounts", "--json").splitlines()
        accounts = [json.loads(line) for line in lines if line.startswith("{")]
        return {account["id"]: int(account["posted"]) for account in accounts}

    def decisions(self) -> int:
        prefix = f"@ledger:{self.name}/i:"
        rows = cluster.run(["scan", "--prefix", prefix, "--timeout-ms", "60000",
                            "--router", self.servers.router_address])[1]
        return int(rows.count(prefix))

    def test_a_wrong_import_is_replaced_until_it_is_sealed(self) -> None:
        cents = self.file("id,date,from,to,amount", "t1,2024-03-01,bank,ada,5000")
        self.ledger("import", cents, *BANK, "--major-units")
        self.assertIn("ledger discard", self.ledger("import", cents, "--minor-units", code=1))
        self.assertIn("1 transfer and 2 accounts: ada, bank", self.ledger("discard", "--dry-run"))
        self.assertIn("--yes", self.ledger("discard", code=1))
        self.assertEqual(self.balances()["ada"], 500000)
        self.ledger("discard", "--yes")
        self.assertIn("there is no ledger", self.ledger("check", code=1))
        self.ledger("import", cents, *BANK, "--minor-units", "--seal")
        self.assertIn("nothing to discard", self.ledger("discard", "--yes"))
        self.assertIn("is not importing", self.ledger("discard", "ada", "--yes", code=1))
        self.assertEqual(self.balances(), {"ada": 5000, "bank": -5000})
        self.ledger("check")

    def test_statements_of_the_same_months_go_in_together(self) -> None:
        head = "date,amount,balance"
        rows = ["2024-01-05,9.00,9.00", "2024-03-05,-1.00,8.00", "2024-03-05,-2.00,6.00"]
        giro, later = self.file(head, *rows[:2]), self.file(head, *rows[1:])
        card = self.file("Datum;Betrag;Saldo", "20.02.2024;-1,00;-7,00", "20.02.2024;-2,00;-6,00",
                         "13.01.2024;-3,00;-4,00")
        with_card = ("--and", card, *CARD, "--opening-balance=-1.00")
        self.ledger("import", giro, *GIRO)
        said = self.ledger("import", giro, *GIRO, *with_card, code=1)
        self.assertRegex(said, r"(?s)2\.csv, line 4: account world.*ledger discard.*--and")
        self.ledger("discard", "--yes")
        self.assertIn(with_card[-1], self.ledger("import", giro, *GIRO, *with_card[:-1], code=1))
        for count in 7, 0:
            said = self.ledger("import", giro, *GIRO, *with_card, "--and", later, *GIRO, "--seal",
                               "--force")
            self.assertIn(f"imported {count} transfers", said)
            self.assertRegex(said, r"giro .*9\.00 .*3\.00 .*6\.00")
        self.assertEqual(self.balances(), {"giro": 600, "card": -700, "world": 100})
        self.assertRegex(self.ledger("entries", "card"), r"(?s)-4\.00.*-6\.00.*-7\.00")
        self.ledger("check")

    def test_only_the_oldest_file_opens_an_account_and_the_totals_cover_all(self) -> None:
        first, later = ((self.file("date,memo,amount", f"2024-{month}-01,Opening balance,{amount}",
                                   f"2024-{month}-02,Shop,-1.00", f"2024-{month}-03,Test,-5.00"),
                         *GIRO, "--except=memo=Test")
                        for month, amount in [("01", "9.00"), ("02", "8.00")])
        for files in (*first, "--and", *later), (*later, "--and", *first):
            self.assertRegex(self.ledger("import", *files, code=1),
                             r"1\.csv, line 2: .* opening balance.* --skip-lines 2,")
        words = (*first, "--and", *first, "--and", *later, "--skip-lines=2")
        self.assertIn("oldest file",
                      self.ledger("import", *words, "--opening-balance=8.00", code=1))
        self.assertRegex(self.ledger("import", *words),
                         r"(?s)skipped 3 rows because.*giro +9\.00 +2\.00 +7\.00")

    def test_a_load_follows_a_discard_and_is_discarded_too(self) -> None:
        self.ledger("import", self.file("date,amount", "2024-01-05,-1.00"), *GIRO)
        self.ledger("discard", "--yes")
        file = self.file("date,amount", *1000 * ["2024-01-05,-1.00"])
        self.ledger("import", file, *GIRO, "--and", file, *CARD)
        self.assertEqual(self.decisions(), 4, "a load keeps decisions and traces, and adds none")
        self.assertEqual(self.balances()["world"], 200000)
        self.assertIn("2000 transfers and 3 accounts", self.ledger("discard", "card", "--yes"))
        self.assertIn("there is no ledger", self.ledger("check", code=1))

    def test_files_that_contradict_each_other_are_refused(self) -> None:
        file = self.file("id,date,amount", "1,2024-01-05,-9.00")
        both = (file, *GIRO, "--and", file, *CARD)
        self.assertIn("its own --id-prefix", self.ledger("import", *both, code=1))
        self.assertIn("world in USD", self.ledger("import", *both, "--currency", "USD", code=1))
        self.assertIn("--and", self.ledger("import", file, file, code=2))
        self.assertEqual(self.balances(), {})

    def test_a_correction_needs_consent_and_an_overlap_none(self) -> None:
        rows = ["date,from,to,amount", "2023-12-31,bank,ada,1.00", "2024-01-01,bank,ada,2.00",
                "2024-01-01,bank,ada,510.00"]
        for count in 2, 3, 4, 4:
            self.ledger("import", self.file(*rows[:count]), *BANK)
        for count in 1, 3:
            corrected = self.file(*rows[:count], "2024-01-01,bank,ada,150.00")
            self.assertRegex(self.ledger("import", corrected, "--seal", code=1),
                             "other transfers of 2024-01-01.*--continues-day")
        self.assertEqual(self.balances()["ada"], 51300)
        self.ledger("import", corrected, "--continues-day")
        self.ledger("import", self.file(rows[0], "2024-01-01T18:00Z,bank,ada,4.00"))
        self.assertEqual(self.balances()["ada"], 66700)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
