#!/usr/bin/python3
"""`flotilla ledger import` against real servers: past balances are right, or nothing is written."""

# Takes about 10 s.

import collections
import json
import pathlib
import random
import shlex
import signal
import subprocess
import tempfile
import unittest
from typing import Any

import cluster

Json = dict[str, Any]
EUR = ("--currency", "EUR")
GIRO = ("--account", "giro", "--counter-account", "world")
STATEMENT = """Konto;DE02 1203 0000 0000 2020 51\r
Zeitraum;01.12.2023 - 31.01.2024\r
\r
Buchungstag;Valuta;Verwendungszweck;Betrag;Währung;Saldo\r
15.01.2024;16.01.2024;Bäcker;-3,50;EUR;1.993,00\r
15.01.2024;16.01.2024;Bäcker;-3,50;EUR;1.996,50\r
01.01.2024;02.01.2024;"Miete; Januar";1.000,00-;EUR;2.000,00\r
01.12.2023;01.12.2023;Gehalt;2.500;EUR;3.000,00\r
Summe;;;1.493,00;;\r
"""


class Import(unittest.TestCase):
    """Each test has a ledger of its own."""

    servers: cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2][:64]
        self.file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "history.csv"
        self.environment = {**cluster.environment(), "FLOTILLA_TIMEOUT_MS": "60000",
                            "FLOTILLA_ROUTER": self.servers.router_address}

    def ledger(self, command: str, *words: str, code: int = 0, text: str = "") -> tuple[str, str]:
        done = subprocess.run([cluster.BIN, "ledger", command, self.name, *words], input=text,
                              text=True, capture_output=True, timeout=300, check=False,
                              env=self.environment)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout, done.stderr

    def objects(self, command: str, *words: str, text: str = "") -> list[Json]:
        printed = self.ledger(command, "--json", *words, text=text)[0]
        return [json.loads(line) for line in printed.splitlines()]

    def load(self, text: str, *flags: str) -> Json:
        return self.objects("import", "-", *flags, text=text)[0]

    def refusal(self, text: str, *flags: str) -> str:
        before = self.balances()
        said = self.ledger("import", "-", *flags, text=text, code=1)[1]
        self.assertEqual(self.balances(), before)
        return said

    def balances(self) -> dict[str, int]:
        return {told["id"]: int(told["posted"]) for told in self.objects("accounts")}

    def balance_at(self, account: str, moment: str) -> int:
        [told] = self.objects("account", account, "--at", moment)
        self.assertTrue(told["exact"])
        return int(told["posted"])

    def test_a_bank_statement_gives_the_balances_of_past_years(self) -> None:
        self.file.write_bytes(STATEMENT.encode("latin-1"))
        flags = (str(self.file), *GIRO)
        self.assertRegex(self.ledger("import", *flags, code=1)[1], r"line \d: .*UTF-8.*--encoding")
        flags += ("--encoding=latin1",)
        said = self.ledger("import", *flags, code=1)[1]
        self.assertIn("--opening-balance=500.00", said)
        self.assertIn("line 9 is skipped: Summe", said)
        flags += ("--opening-balance=500.00",)
        self.assertIn("would import 5 transfers and open 2 accounts",
                      self.ledger("import", *flags, "--dry-run", "--seal")[0])
        self.assertEqual(self.balances(), {})
        self.ledger("import", *flags, "--seal")
        self.assertEqual(self.balance_at("giro", "2024-01-01 00:00 UTC"), 300000)
        entries = self.objects("entries", "giro")
        self.assertEqual([int(entry["posted"]) for entry in entries if "transfer" in entry],
                         [50000, 300000, 200000, 199650, 199300])
        self.assertIn("Bäcker", self.ledger("show", entries[4]["transfer"])[0])
        self.ledger("transfer", "live", "world=-1.00", "giro=1.00")
        self.assertEqual(self.objects("import", *flags)[0]["replayed"], 5)
        self.ledger("check")

    def test_statements_may_overlap_but_not_skip_a_row(self) -> None:
        head = "Date,Paid out,Paid in,Balance\n"
        rows = ["1/13/2024,,$10.00,10.00\n", "2/1/2024,$1.00,,9.00\n", "2/1/2024,$1.00,,8.00\n",
                "2/14/2024,$2.00,,6.00\n"]
        flags = (*GIRO, "--currency", "USD")
        self.assertIn("line 4: its balance would be 7.00",
                      self.refusal(head + rows[0] + rows[1] + rows[3], *flags))
        self.load(head + "".join(rows[:2]), *flags)
        self.assertIn("import the statements before it", self.refusal(head + rows[3], *flags))
        told = self.load(head + "".join(rows[1:]), *flags)
        self.assertEqual((told["imported"], told["replayed"], told["importing"]), (2, 1, 2))
        self.assertEqual(self.balances(), {"giro": 600, "world": -600})

    def test_made_up_ids_never_change_and_book_nothing_twice(self) -> None:
        rows = "date,from,to,amount\n2024-01-01 00:00,bank,ada,5.00\n"
        self.load(rows, *EUR, "--time-zone", "UTC", "--outside", "bank")
        self.assertIn("another date, which was done",
                      self.refusal(rows, "--time-zone", "EST5EDT"))
        self.assertEqual(self.load(rows, "--time-zone", "UTC", "--seal")["sealed"], 2)
        self.assertEqual(self.objects("entries", "ada")[0]["transfer"],
                         "20240101-988f32c585c7c9401fe0-1")
        self.assertEqual(self.balance_at("ada", "2024-01-01 00:00 UTC"), 0)

    def test_legs_join_by_their_id(self) -> None:
        rows = ("id\tdate\taccount\tdebit\tcredit\no1\t2023-05-01\tada\t10.00\t\n"
                "f\t2023-04-01\tbank\t20.00\t\nf\t2023-04-01\tada\t\t20.00\n"
                "o1\t2023-05-01\tshop\t\t9.00\no1\t2023-05-01\tshop\t\t0.70\n")
        fee = "o1\t2023-05-01\tfees\t\t0.30\n"
        self.assertIn("line 2: transfer 'o1': the legs must sum to zero", self.refusal(rows, *EUR))
        self.assertIn("appears more than once", self.refusal(2 * (rows + fee), *EUR))
        self.load(rows + fee, *EUR, "--outside", "bank")
        line = '{"id": 7, "date": "2023-06-01T10:00:00Z", "legs": {"ada": -300, "shop": 300}}\n'
        self.assertIn("line 2: the id '7' is also", self.refusal(2 * line, "--minor-units"))
        self.load(line, "--minor-units")
        self.assertEqual(self.balances(), {"ada": 700, "bank": -2000, "fees": 30, "shop": 1270})
        floors = {told["id"]: told["floor"] for told in self.objects("accounts")}
        self.assertEqual((floors["ada"], floors["bank"]), ("0", None))

    def test_each_refused_row_is_named_and_nothing_is_written(self) -> None:
        head = "id,date,from,to,amount\n"
        self.load(head + "old,2023-06-01,bank,ada,5.00\n", *EUR)
        self.ledger("open", "live", "EUR")
        self.ledger("transfer", "declined", "x=-1", "y=1", "--minor-units", code=1)
        rows = {"a,2023-07-01,bank,new,1.00": "",
                "b,2023-02-30,bank,new,1.00": "is not a date",
                "c,2023-07-01,bank,new,1.005": "never rounded",
                "d,2023-07-01,bank,new,-1.00": "unclear who pays",
                "e,2023-07-01,bank,new,$1.00": "currency",
                "a,2023-07-02,bank,new,1.00": "also that of line 2",
                "f,2023-05-01,ada,new,1.00": "account ada: it already has an entry with a later",
                "g,2023-07-01,live,new,1.00": "account live: only an account that was opened",
                "h,2999-01-01,bank,new,1.00": "future",
                "old,2023-06-01,bank,ada,6.00": "other content",
                'i,2023-07-01,"x"y,new,1.00': "closing quote",
                "declined,2023-07-01,x,y,0.01": "was declined"}
        text = head + "\n".join(rows)
        said = self.refusal(text, *EUR)
        for line, why in enumerate(rows.values(), 2):
            self.assertEqual([why in one for one in said.splitlines() if f", line {line}:" in one],
                             [True] if why else [], said)
        told = self.load(text, *EUR, "--skip-lines", "3,4,5,6,7,8,9,10,11,12,13")
        self.assertEqual(told["imported"], 1)

    def test_what_is_ambiguous_needs_its_flag(self) -> None:
        rows = "date;amount;kind\n01/02/2024 10:00;1.000;in\n"
        flags = list(GIRO)
        for flag, value in [("--direction-column", "kind"), ("--date-format", "dmy"),
                            ("--time-zone", "+01:00"), ("--currency", "EUR"),
                            ("--decimal-mark", "comma"), ("--major-units", "true")]:
            self.assertIn(flag, self.refusal(rows, *flags).splitlines()[-1])
            flags.append(f"{flag}={value}")
        self.assertIn("--minor-units", self.refusal("date,amount\n2024-01-01,50.0", *GIRO, *EUR))
        self.load(rows, *flags, "--seal")
        self.assertEqual(self.balance_at("giro", "2024-02-01 09:00:01 UTC"), 100000)

    def test_a_skipped_line_with_a_stray_quote_takes_no_other_along(self) -> None:
        rows = ('id,date,from,to,amount,memo\na,2024-01-01,bank,ada,1.00,"12 inch\n'
                'b,2024-01-02,bank,ada,2.00,ok\nc,2024-01-03,bank,ada,4.00,"x, y"\n')
        self.assertIn("line 2:", self.refusal(rows, *EUR))
        self.load(rows, *EUR, "--skip-lines", "2")
        self.assertEqual(self.balances()["ada"], 600)

    def test_a_sign_that_contradicts_its_direction_is_refused(self) -> None:
        for head, first, second in [("amount,direction", "30.00,D", "-30.00,D"),
                                    ("amount,direction", "-30.00,D", "30.00,D"),
                                    ("amount,direction", "30.00,D", "30.00 CR,D"),
                                    ("debit,credit", "30.00,", "30.00 CR,")]:
            rows = f"date,{head}\n2024-01-01,{first}\n2024-01-02,{second}\n"
            self.assertIn("line 3:", self.refusal(rows, *GIRO, *EUR))
        self.load("date,amount,direction\n2024-01-01,5.00,C\n2024-01-02,-1.00,D\n", *GIRO, *EUR)
        self.assertEqual(self.balances()["giro"], 400)

    def test_cents_have_no_decimals(self) -> None:
        rows = "date,amount\n2024-01-01,-5.00\n"
        self.assertIn("leave out --minor-units", self.refusal(rows, *GIRO, *EUR, "--minor-units"))
        self.load("date,amount\n2024-01-01,1050.0\n", *GIRO, *EUR, "--minor-units")
        self.assertEqual(self.balances()["giro"], 1050)

    def test_a_number_of_json_proves_no_decimal_mark(self) -> None:
        rows = "".join(json.dumps({"date": "2024-01-01", "amount": amount}) + "\n"
                       for amount in (5, 0.5, "1,250"))
        self.assertIn("--decimal-mark", self.refusal(rows, *GIRO, *EUR))
        self.load(rows, *GIRO, *EUR, "--decimal-mark", "comma")
        self.assertEqual(self.balances()["giro"], 675)

    def test_a_seal_names_the_accounts_of_other_files(self) -> None:
        head = "date,from,to,amount\n"
        self.load(head + "2023-01-01,bank,ada's old,1.00\n", *EUR, "--outside", "bank")
        rows = head + "2024-01-01,bank,new,1.00\n"
        said = self.ledger("import", "-", *EUR, "--seal", text=rows)[0]
        self.assertIn("1 other account takes no live transfers", said)
        advice = shlex.split(said.partition("run: flotilla ")[2].splitlines()[0])
        subprocess.run([cluster.BIN, *advice], env=self.environment, timeout=300, check=True,
                       stdout=subprocess.DEVNULL)
        self.assertEqual(self.load(rows, "--seal")["importing"], 0)
        said = self.refusal(head + "2024-02-01,bank,new,1.00\n")
        self.assertIn("Import into new accounts", said.splitlines()[-1])

    def test_the_example_of_the_manual(self) -> None:
        page = pathlib.Path(cluster.ROOT, "docs/ledger/operating.md").read_text(encoding="utf-8")
        script = page.split("## Importing history")[1].split("```sh")[1].split("```")[0]
        path = f"{pathlib.Path(cluster.BIN).parent}:{self.environment['PATH']}"
        done = subprocess.run(["sh", "-ec", script], cwd=self.file.parent, text=True, timeout=300,
                              env={**self.environment, "PATH": path}, check=True,
                              stdout=subprocess.PIPE)
        self.assertRegex(done.stdout, r"(?s)sealed 3 accounts.*50\.00")

    def test_an_account_beyond_its_floor_is_sealed_only_by_force(self) -> None:
        rows = "date,from,to,amount\n2024-01-01,bank,ada,1.00\n2024-01-02,ada,bob,3.00\n"
        self.assertRegex(self.refusal(rows, *EUR, "--seal"), "(?s)ada ends at -2.00 .*--force")
        self.assertEqual(self.balances(), {})
        self.load(rows, *EUR, "--outside", "bank")
        self.ledger("seal", "bank", "bob")
        self.assertIn("--force", self.ledger("seal", "ada", code=1)[1])
        self.ledger("seal", "ada", "--force")
        self.ledger("seal", "ada")
        self.assertEqual(self.load(rows, "--seal")["importing"], 0)

    def test_an_interrupted_import_goes_on(self) -> None:
        draw = random.Random(1)
        expected: collections.Counter[str] = collections.Counter()
        lines = ["date,from,to,amount"]
        for _ in range(5000):
            payer, payee = (f"a{number}" for number in draw.sample(range(2000), 2))
            cents = draw.randint(1, 99)
            expected[payer] -= cents
            expected[payee] += cents
            lines.append(f"{draw.randint(1500000000, 1600000000)},{payer},{payee},0.{cents:02}")
        self.file.write_text("\n".join(lines))
        self.ledger("open", "a", "EUR")  # so the import goes by calls
        expected["a"] = 0
        oldest = min(lines[1:]).split(",")[1]
        flags = (str(self.file), *EUR, "--date-format", "unix", "--seal", "--force")
        with subprocess.Popen([cluster.BIN, "ledger", "import", self.name, *flags],
                              env=self.environment, stdout=subprocess.DEVNULL) as first:
            probe = ["ledger", "entries", self.name, oldest, "--json", "--timeout-ms", "60000",
                     "--allow-inexact", "--router", self.servers.router_address]
            while first.poll() is None and '"transfer"' not in cluster.run(probe)[1]:
                pass
            first.send_signal(signal.SIGKILL)
        told = self.objects("import", *flags)[0]
        self.assertEqual(told["imported"] + told["replayed"], 5000)
        self.assertGreater(told["replayed"], 0)
        self.assertEqual(self.balances(), dict(expected))
        self.ledger("check")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
