#!/usr/bin/python3
"""Known books in many banks' styles give their true balances, or a refusal that names the cause."""

# Takes about 15 s.

import csv
import dataclasses
import datetime
import io
import json
import os
import random
import re
import shlex
import subprocess
import unittest
from typing import Any

import cluster

SEEDS = int(os.environ.get("IMPORT_TEST_SEEDS", 6))
GIRO = ("--account", "giro", "--counter-account", "world")
FEES = ("--fee-column", "Fee", "--fee-account", "fees")


@dataclasses.dataclass
class Row:
    cents: int
    fee: int = 0
    text: str = "Shop"
    is_settled: bool = True


class Export:
    """A statement in a random style. `needs` has the flags that decide each cause of a refusal."""

    def __init__(self, seed: int) -> None:
        self.draw = draw = random.Random(seed)
        self.needs: dict[str, tuple[str, ...]] = {}
        self.marks = draw.choice([",.", ".,", " ,", "'."])
        self.minus = draw.choice(["-{}", "{}-", "({})", "{} DR"])
        self.currency = draw.choice(["EUR", "EUR", "USD"])
        signs = [1, -1, *draw.choices([1, -1], k=draw.randint(1, 9))]
        self.books = [Row(sign * draw.randint(1000, 500000),
                          text=draw.choice(["Café; bar", "TOTAL", "New Balance", "Rent, May"]))
                      for sign in signs]
        self.rows = list(self.books)
        self.columns: dict[str, list[str]] = {}
        self.add_statuses()
        self.add_fees()
        self.add_amounts()
        if draw.random() < 0.4:
            self.add_balances()
        form = draw.choice(["%Y-%m-%d", "%d.%m.%Y", "%m/%d/%Y", "%d %b %Y"])
        self.columns[draw.choice(["Date", "Buchungstag"])] = [
            datetime.date(2024, 3, 13 + i).strftime(form) for i in range(len(self.rows))]
        self.columns[draw.choice(["Description", "Details"])] = [row.text for row in self.rows]

    def money(self, cents: int) -> str:
        digits = f"{abs(cents) // 100:,}.{abs(cents) % 100:02}"
        digits = digits.translate(str.maketrans(",.", self.marks))
        return self.minus.format(digits) if cents < 0 else digits

    def add_statuses(self) -> None:
        name, good, bad = self.draw.choice([
            ("Status", "succeeded", "failed"), ("State", "COMPLETED", "REVERTED"),
            ("Info", "Umsatz gebucht", "Umsatz vorgemerkt"), ("kind", "transfer", "pending"),
            ("Captured", "true", "false"), ("Status", "Maksettu", "Hylätty")])
        has_unsettled = self.draw.random() < 0.4
        if has_unsettled:
            self.rows.insert(self.draw.randrange(len(self.rows)), Row(90000, is_settled=False))
        if has_unsettled or name not in ("Info", "kind"):
            self.needs[f"'{name}' is '"] = ("--only", f"{name}={good}")
        if self.draw.random() < 0.3:
            self.rows.append(Row(sum(row.cents for row in self.books), text=self.draw.choice(
                ["Closing balance", "Ending balance as of 03/31", "Endsaldo"])))
        self.columns[name] = [good if row.is_settled else bad for row in self.rows]

    def add_fees(self) -> None:
        name, sign = self.draw.choice([("Fee", 1), ("Gebühr", -1), ("feeAmount", 1)])
        for row in self.draw.sample(self.books, self.draw.randrange(3)):
            row.fee = self.draw.randint(1, 999)
            self.needs[f"--fee-column '{name}'"] = ("--fee-column", name, "--fee-account", "fees")
        self.columns[name] = [self.money(sign * row.fee) for row in self.rows]

    def add_amounts(self) -> None:
        unit = f" ({self.currency})"
        if self.currency != "EUR":
            self.needs["says USD"] = ("--currency", "USD")
        cents = [row.cents for row in self.rows]
        style = self.draw.choice(["signs", "two columns", "marks", "types", "card"])
        if style == "two columns":
            self.columns["Paid in" + unit] = [self.money(one) if one > 0 else "" for one in cents]
            self.columns["Paid out" + unit] = [self.money(-one) if one < 0 else "" for one in cents]
            return
        texts = [self.money(one) for one in cents]
        if style == "marks":
            credit = self.draw.choice(["{} CR", "+{}"])
            texts = [(credit if one > 0 else "{}").format(self.money(abs(one))) for one in cents]
            self.needs["marked as credits"] = ("--unmarked", "debit")
        elif style == "types":
            texts = [self.money(abs(one)) for one in cents]
            self.columns["Type"] = ["credit" if one > 0 else "debit" for one in cents]
            self.needs["--direction-column"] = ("--direction-column", "Type")
        elif style == "card":
            texts = [self.money(-one) for one in cents]
            self.columns["Type"] = ["Payment" if one > 0 else "Purchase" for one in cents]
            self.needs["--negate"] = ("--negate",)
        self.columns["Amount" + unit] = texts

    def add_balances(self) -> None:
        balance = 0
        self.columns["Balance"] = []
        for row in self.rows:
            balance += row.cents - row.fee if row in self.books else 0
            self.columns["Balance"].append(self.money(balance) if row in self.books else "")

    def write(self) -> str:
        names = self.draw.sample(list(self.columns), len(self.columns))
        step = self.draw.choice([1, -1])
        records = list(zip(*(self.columns[name] for name in names)))[::step]
        is_json = self.draw.random() < 0.25
        if self.rows[-1] not in self.books:
            line = (len(records) if step == 1 else 1) + (not is_json)
            self.needs[f"--skip-lines {line},"] = ("--skip-lines", str(line))
        if is_json:
            return "".join(json.dumps(dict(zip(names, record))) + "\n" for record in records)
        out = io.StringIO()
        csv.writer(out, delimiter=self.draw.choice(",;\t")).writerows([names, *records])
        return out.getvalue()


class Styles(unittest.TestCase):
    servers: cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2][:64]

    def ledger(self, command: str, *words: str, text: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [cluster.BIN, "ledger", command, self.name, "--json", *words], input=text, text=True,
            capture_output=True, timeout=300, check=False,
            env={**cluster.environment(), "FLOTILLA_TIMEOUT_MS": "60000",
                 "FLOTILLA_CURRENCY": "EUR", "FLOTILLA_ROUTER": self.servers.router_address})

    def load(self, text: str, *flags: str) -> Any:
        done = self.ledger("import", "-", *flags, text=text)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def closing(self, text: str, *flags: str) -> dict[str, int]:
        return {one["id"]: int(one["closing_balance"])
                for one in self.load(text, "--dry-run", *flags)["accounts"]}

    def refusal(self, text: str, *flags: str) -> str:
        done = self.ledger("import", "-", *flags, text=text)
        self.assertIn(done.returncode, (1, 2), text)
        return done.stderr

    def check_export(self, export: Export) -> None:
        text, flags = export.write(), list(GIRO)
        while (done := self.ledger("import", "-", *flags, text=text)).returncode != 0:
            causes = [cause for cause in export.needs if cause in done.stderr]
            self.assertTrue(causes, f"{flags}\n{text}{done.stderr}")
            self.assertNotRegex(done.stderr, "-column none|--ignore-column[^)]")
            flags += export.needs.pop(causes[0])
        nets = [row.cents - row.fee for row in export.books]
        self.assertEqual(json.loads(done.stdout)["accounts"][0], {
            "id": "giro", "currency": export.currency, "decimals": 2,
            "money_in": str(sum(net for net in nets if net > 0)),
            "money_out": str(-sum(net for net in nets if net < 0)),
            "closing_balance": str(sum(nets))}, text)
        posted = {one["id"]: int(one["posted"])
                  for one in map(json.loads, self.ledger("accounts").stdout.splitlines())}
        self.assertEqual((posted["giro"], posted.get("fees", 0)),
                         (sum(nets), sum(row.fee for row in export.books)))

    def test_any_style_gives_the_true_balances_or_names_the_cause(self) -> None:
        for seed in range(SEEDS):
            with self.subTest(seed=seed):
                self.name = f"seed-{seed}"
                self.check_export(Export(seed))

    def test_harmless_columns_need_no_flag(self) -> None:
        for head, first, second in [("Status", "", ""), ("Fee,Balance", "0,9.00", "1.00,7.00"),
                                    ("Net,VAT", "8.00,1.00", "-2.00,0"),
                                    ("Memo", "Opening balance", "pending")]:
            rows = f"Date,Amount,{head}\n2024-01-01,9.00,{first}\n2024-01-02,-2.00,{second}\n"
            self.assertEqual(self.closing(rows, *GIRO)["giro"], 700)

    def test_quotes_between_tabs_stop_until_a_flag_decides(self) -> None:
        rows = ('Date\tAmount\tMemo\n2024-01-01\t9.00\t"All\n2024-01-02\t-2.00\tTides\n'
                '2024-01-03\t-1.00\t12"\n')
        self.assertRegex(self.refusal(rows, *GIRO), "line 2: .*--quoting off")
        for quoting, balance in ("off", 600), ("on", 900):
            self.assertEqual(self.closing(rows, *GIRO, "--quoting", quoting)["giro"], balance)

    def test_a_fee_beside_legs_stops_until_a_flag_decides(self) -> None:
        legs = ("id,date,account,amount,fee\n1,2024-01-01,bank,-50.00,\n"
                "1,2024-01-01,ada,49.00,1.00\n1,2024-01-01,fees,1.00,\n")
        self.assertRegex(self.refusal(legs), "line 3: .* would be lost.* --ignore-column 'fee'")
        self.assertEqual(self.closing(legs, "--ignore-column", "fee")["ada"], 4900)

    def test_a_word_among_notes_and_an_unknown_status_stop_until_a_flag_decides(self) -> None:
        rows = ("date,from,to,amount,{}\n2024-01-01,bank,ada,50.00,{}\n"
                "2024-01-02,ada,bank,1.00,{}\n").format
        for pair in ("Salary", "Void"), ("Paid", "Void"), ("", "Void"), ("Approved", "Declined"):
            self.assertIn("may never have moved", self.refusal(rows("category", *pair)))
        notes, quoted = rows("category", "Salary", "Void"), rows("status", "Quoted", "Quoted")
        self.assertEqual(self.closing(notes, "--except", "category=Void")["ada"], 5000)
        self.assertEqual(self.closing(notes, "--ignore-column", "category")["ada"], 4900)
        self.assertIn("--only 'status=Quoted'", self.refusal(quoted))
        self.assertEqual(self.closing(quoted, "--only", "status=Quoted")["ada"], 4900)

    def choices(self, text: str, *more: str) -> dict[str, list[str]]:
        """The flags for each closing balance that the refusal shows."""
        shown = re.findall(r"(-?\d+\.\d\d) with (--only .*)", self.refusal(text, *GIRO, *more))
        return {closing: shlex.split(flags) for closing, flags in shown}

    def test_each_choice_of_rows_gives_the_balance_that_was_shown(self) -> None:
        rows = ("Date,Amount,{}\n2024-03-01,100.00,{}\n2024-03-02,-30.00,{}\n"
                "2024-03-03,-5.00,{}\n").format
        every = {100, -30, -5, 70, 95, -35, 65}
        for text, expected in [
                (rows("Status", "Completed", "Pending", "\"Won't, say\""), every),
                (rows("Info", "Booked", "Pending", ""), every),
                (rows("Status", "Completed", "Pending", "PENDING"), {65, 100, -35}),
                (rows("State", "Approved", "Reversed", "Approved"), {65, 95, -30})]:
            choices = self.choices(text)
            self.assertEqual(set(choices), {f"{closing}.00" for closing in expected})
            for closing, flags in choices.items():
                self.load(text, *GIRO, *flags, "--dry-run", "--unmarked=credit",
                          f"--closing-balance={closing}")
        places = rows("State", "New York", "NO", "Ohio")
        self.assertIn("--ignore-column", self.refusal(places, *GIRO))
        self.assertEqual(self.closing(places, *GIRO, "--ignore-column=State")["giro"], 6500)
        many = "Date,Amount,Status\n2024-03-01,50.00,Paid\n" + "".join(
            f"2024-03-02,1.00,S{number}\n" for number in range(20))
        self.assertRegex(self.refusal(many, *GIRO, "--unmarked=credit"),
                         "(?s)50.00 for --only 'Status=Paid'.* 9.00 for all the rest")
        self.assertIn("too many values",
                      self.refusal(many, *GIRO, "--unmarked=credit", "--closing-balance=50.00"))
        self.load("Date,Amount\n2024-02-01,1000.00\n2024-03-01,100.00\n", *GIRO)
        self.assertEqual(set(self.choices(rows("Status", "Paid", "Pending", "Paid"))),
                         {"1065.00", "1095.00", "1070.00"})

    def test_the_choices_that_meet_the_stated_balance_are_named(self) -> None:
        rows = ("Date,Amount,Status\n2024-03-01,100.00,Completed\n2024-03-02,-1.00,Pending\n"
                "2024-03-03,-2.00,Denied\n2024-03-04,-4.00,\n2024-03-05,-8.00,On hold\n")
        self.assertEqual(len(self.choices(rows)), 31)
        rows += "2024-03-06,-1.00,Failed\n"
        self.assertIn("-4.00 for --only 'Status='", self.refusal(rows, *GIRO))
        self.assertEqual(
            re.findall("99.00 with (.*)", self.refusal(rows, *GIRO, "--closing-balance=99.00")),
            [f"--only 'Status=Completed' --only 'Status={one}'" for one in ("Pending", "Failed")])
        self.assertIn("no choice by 'Status'", self.refusal(rows, *GIRO, "--closing-balance=7.00"))
        self.assertEqual(self.ledger("accounts").stdout, "")

    def test_a_choice_does_not_take_back_booked_rows(self) -> None:
        rows = ("Date,Amount,Status\n2024-03-01,100.00,Completed\n2024-03-02,-30.00,Pending\n"
                "2024-03-03,-5.00,Pending\n")
        self.load(rows, *GIRO, "--ignore-column=Status")
        rows += "2024-03-03,-5.00,Completed\n2024-03-04,-1.00,Completed\n"
        choices = self.choices(rows)
        self.assertEqual(set(choices), {"64.00", "65.00", "59.00"})
        for closing, flags in choices.items():
            self.load(rows, *GIRO, *flags, "--dry-run", f"--closing-balance={closing}")

    def test_nothing_is_written_unless_the_stated_balance_is_met(self) -> None:
        march, april = "date,amount\n2024-03-01,9.00\n", "date,amount\n2024-04-01,-12.00\n"
        self.assertIn("would end at 9.00", self.refusal(march, *GIRO, "--closing-balance=9.01"))
        self.assertIn("write it like", self.refusal(march, *GIRO, "--closing-balance=9,00"))
        self.assertIn("needs --account", self.refusal(march, "--closing-balance=9.00"))
        self.assertEqual(self.ledger("accounts").stdout, "")
        self.assertFalse(self.load(march, *GIRO, "--dry-run")["balances_checked"])
        told = self.ledger("import", "-", *GIRO, "--dry-run", "--json=false", text=march)
        self.assertIn("nothing has checked these balances", told.stdout)
        for _ in range(2):  # a repeat of March still meets its own balance
            self.assertTrue(self.load(march, *GIRO, "--closing-balance=9.00")["balances_checked"])
            self.load(april, *GIRO, "--closing-balance=-3.00")
        self.assertIn("would end at 9.00", self.refusal(march, *GIRO, "--closing-balance=1.00"))

    def test_the_number_of_files_has_a_limit(self) -> None:
        self.assertIn("at most 2000 files", self.refusal("", *["--and=x"] * 2000))

    def test_other_values_that_change_the_money_are_named(self) -> None:
        for head, first, second, flag, value in [
                ("Amount Refunded", "2.00", "0", "--refund-rows", "true"),
                ("Net", "8.00", "-2.00", "--amount-column", "Amount"),
                ("Account Name", "Ada", "Bob", "--counterparty-column", "Account Name"),
                ("Type", "Purchase", "Payment", "--unmarked", "credit"),
                ("Status", "Returned", "Returned", "--only", "Status=Returned")]:
            rows = f"Date,Amount,{head}\n2024-01-01,9.00,{first}\n2024-01-02,-2.00,{second}\n"
            self.assertRegex(self.refusal(rows, *GIRO), f"'{head}' is .*{flag}")
            self.assertEqual(self.closing(rows, *GIRO, f"{flag}={value}")["giro"], 700)
        rows = "Date,Amount,Munt\n2024-01-01,9.00,EUR\n2024-01-02,-2.00,USD\n"
        self.assertIn("'Munt' says USD", self.refusal(rows, *GIRO))
        self.assertEqual(self.closing(rows, *GIRO, "--ignore-column=Munt")["giro"], 700)
        rows = "Date,Amount (cents)\n2024-01-01,-9\n"
        self.assertIn("--minor-units", self.refusal(rows, *GIRO, "--major-units"))
        self.assertIn("says USD", self.refusal("Currency:,USD\n" + rows, *GIRO, "--minor-units"))
        self.assertIn("east or west", self.refusal(rows, *GIRO, "--time-zone", "EST-5"))
        self.assertIn("no column is called", self.refusal(rows, *GIRO, "--except", "Status=x"))
        for account in "4.00012E+15", "4E+15", "#N/A":
            self.assertIn("spreadsheet",
                          self.refusal(f"date,from,to,amount\n2024-01-01,a,{account},1.00\n"))

    def test_no_status_counts_until_a_flag_says_so(self) -> None:
        rows = "Date,Amount,Status\n2024-01-01,9.00,{}\n2024-01-02,-2.00,{}\n".format
        for other in "Completed", "Hylätty", "":
            for text in rows("Completed", other), rows(other, "Completed"):
                self.assertIn("7.00 with --only 'Status=", self.refusal(text, *GIRO))
        for flags in ("--except", "Status=Failed"), ("--only", "Date=2024-01-02"):
            self.assertIn("say which rows count",
                          self.refusal(rows("Maksettu", "Hylätty"), *GIRO, *flags))
        self.assertIn("may never have moved",
                      self.refusal(rows("Failed", "Pending"), *GIRO, "--except=Status=Failed"))
        self.assertIn("say which rows count", self.refusal(
            rows("Hylätty", "Hylätty"), *GIRO, "--and", os.devnull, *GIRO))
        self.assertIn("say which rows count",
                      self.refusal(rows("Failed", "Draft"), *GIRO, "--except=Status=Failed"))
        self.assertEqual(
            self.closing(rows("Maksettu", "Hylätty"), *GIRO, "--only=Status=Hylätty")["giro"], -200)

    def test_statuses_and_currencies_count_in_other_languages(self) -> None:
        rows = "Date,Amount,{}\n2024-01-01,-9.00,{}\n2024-01-02,-2.00,{}\n".format
        for head, good, bad in [("Статус", "Исполнено", "В обработке"),
                                ("СТАТУС", "УСПЕШНО", "ХОЛД"), ("交易状态", "交易成功", "等待付款"),
                                ("Valutacode", "EUR", "USD"), ("Валюта счета", "EUR", "USD")]:
            self.assertEqual(
                self.closing(rows(head, good, good), *GIRO, f"--only={head}={good}")["giro"], -1100)
            mixed = rows(head, good, bad)
            self.assertRegex(self.refusal(mixed, *GIRO), f"(?s)'{head}' .*{bad}")
            self.assertEqual(self.closing(mixed, *GIRO, f"--only={head}={good}")["giro"], -900)
        self.assertIn("--date-column", self.refusal("Дата,Сумма\n2024-01-01,-9.00\n", *GIRO))

    def test_the_last_of_the_given_columns_needs_a_name(self) -> None:
        row = "2024-01-01,-9.00,Shop\n"
        self.assertIn("such as 'other'", self.refusal(row, *GIRO, "--columns=date,amount,"))
        self.assertEqual(self.closing(row, *GIRO, "--columns=date,amount,other")["giro"], -900)

    def test_tabs_may_follow_a_quoted_field(self) -> None:
        for rows in ('amount,date\n"-9.00"\t \t,2024-01-01\n',
                     '"amount"\t"memo"\t"date"\n"-9.00"\t\t"2024-01-01"\n'):
            self.assertEqual(self.closing(rows, *GIRO)["giro"], -900)

    def test_long_account_numbers_that_all_end_in_zeros_are_refused(self) -> None:
        rows = "date,from,to,amount\n2024-01-01,a,4000123456789010,1.00\n"
        self.assertIn("--full-numbers", self.refusal(rows))
        self.assertEqual(self.closing(rows, "--full-numbers")["a"], -100)
        self.assertEqual(self.closing(rows + "2024-01-01,a,4000123456789011,1.00")["a"], -200)

    def test_unmarked_amounts_need_a_flag_only_without_proof(self) -> None:
        rows = "date,amount,{}\n2024-01-01,{}\n2024-01-02,2.00,{}\n".format
        self.assertEqual(self.closing(rows("balance", "+9.00,9.00", "11.00"), *GIRO)["giro"], 1100)
        self.assertEqual(self.closing(rows("type", "+9.00,credit", "deposit"), *GIRO,
                                      "--direction-column=none")["giro"], 1100)
        for text in (rows("memo", "+9.00,a", "b"), rows("balance", "+9.00,9.00", "7.00"),
                     rows("balance", "9.00 CR,40.00", "42.00")):
            self.assertIn("--unmarked debit", self.refusal(text, *GIRO))

    def test_the_kind_and_state_of_a_ledgers_own_lines_count(self) -> None:
        rows = "".join(json.dumps({"id": kind, "kind": kind, "state": state, "date": "2024-01-01",
                                   "legs": {"a": "-1.00", "b": "1.00"}}) + "\n" for kind, state in
                       [("pending", "posted"), ("posting", "posted"), ("transfer", "declined")])
        flags = ["--except=kind=pending", "--only=state=posted"]
        self.assertIn("'state' is 'declined'", self.refusal(rows, flags[0]))
        self.assertIn("'kind' is 'pending'", self.refusal(rows, flags[1]))
        self.assertEqual(self.closing(rows, *flags)["b"], 100)

    def test_a_fee_is_a_leg_in_every_shape(self) -> None:
        less = {"giro": 970, "world": -1000, "fees": 30}
        on_top = {"giro": 1000, "world": -1030, "fees": 30}
        rows = "date,from,to,amount,fee\n2024-01-01,world,giro,10.00,0.30\n"
        self.assertIn("--fee-payer", self.refusal(rows, *FEES))
        self.assertEqual(self.closing(rows, *FEES, "--fee-payer=to"), less)
        self.assertEqual(self.closing(rows, *FEES, "--fee-payer=from"), on_top)
        rows = ("id,date,account,amount,fee\n"
                "1,2024-01-01,giro,10.00,0.30\n1,2024-01-01,world,-10.00,\n")
        self.assertEqual(self.closing(rows, *FEES), less)
        rows = "date,amount,fee\n2024-01-01,10.00,0.10\n2024-01-02,0.00,-0.40\n"
        self.assertIn("--fee-sign", self.refusal(rows, *GIRO, *FEES))
        flags = (*GIRO, *FEES, "--fee-sign=minus")
        self.assertEqual(self.closing(rows, *flags), less)
        self.assertEqual(self.closing(rows, *flags, "--fee-included"), on_top)

    def test_a_balance_is_brought_forward_only_once(self) -> None:
        rows = "date,memo,amount\n2024-{0}-01,Opening balance,{1}.00\n2024-{0}-02,Shop,-1.00\n"
        self.load(rows.format("01", 9), *GIRO)
        self.assertEqual(self.load(rows.format("01", 9), *GIRO)["replayed"], 2)
        later = rows.format("02", 8)
        self.assertIn("--skip-lines 2", self.refusal(later, *GIRO))
        self.assertEqual(self.closing(later, *GIRO, "--keep-lines=2")["giro"], 1500)
        self.assertIn("a balance already",
                      self.refusal(later, *GIRO, "--skip-lines=2", "--opening-balance=8.00"))
        total = later + "2024-02-29,Total,7.00\n"
        self.assertIn("--skip-lines 4", self.refusal(total, *GIRO, "--keep-lines=2"))
        rows = "date,account,memo,amount\n" + "".join(
            f"2024-03-0{day},{account},Opening balance,-1.00\n"
            for day, account in enumerate("aba", 1))
        self.assertRegex(self.refusal(rows, *GIRO[2:]), r"--keep-lines 4\n.* 1 row is refused")

    def test_a_row_of_today_is_taken_before_noon_and_recognized_after_it(self) -> None:
        now = datetime.datetime.now(datetime.timezone.utc)
        hours = (6 - now.hour + 12) % 24 - 12
        today = (now + datetime.timedelta(hours=hours)).date()
        flags = (*GIRO, f"--time-zone={hours:+03}:00", "--opening-balance=5.00")
        self.load("date,amount\n2024-01-01 00:00,-1.00\n", *flags)  # as a run on that morning
        told = self.load(f"date,amount\n2024-01-01,-1.00\n{today},-1.00\n", *flags)
        self.assertEqual((told["imported"], told["replayed"]), (1, 2))
        self.assertIn("other content", self.refusal("date,amount,memo\n2024-01-01,-1.00,x", *flags))
        tomorrow = today + datetime.timedelta(days=1)
        self.assertIn("future", self.refusal(f"date,amount\n{tomorrow},-1.00\n", *flags))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
