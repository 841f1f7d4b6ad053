#!/usr/bin/python3
"""The commands on accounts and transfers, against real servers."""

# Takes about 15 s.

import csv
import decimal
import io
import json
import os
import pathlib
import pty
import re
import subprocess
import sys
import unittest
from typing import Any

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

MILLISECOND = 1 << 18  # in versions
PATIENCE = ("--timeout-ms", "60000")
Json = dict[str, Any]


class Commands(unittest.TestCase):
    """Each test has a ledger of its own, in which ada has 50.00 EUR."""

    servers: cluster.Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    def setUp(self) -> None:
        self.name = self.id().rpartition(".")[2][:64]
        self.ledger("open", "bank", "EUR", "--floor", "none")
        for account in "ada", "seller", "fees":
            self.ledger("open", account, "EUR")
        self.funded = int(self.one("transfer", "fund", "bank=-50.00",
                                   "ada=50.0")["transfer"]["at"])

    def flotilla(self, *words: str, code: int = 0, text: str = "") -> tuple[str, str]:
        done = subprocess.run([cluster.BIN, *words], input=text, text=True, capture_output=True,
                              timeout=120, check=False,
                              env={**cluster.environment(), "FLOTILLA_TIMEOUT_MS": "60000",
                                   "FLOTILLA_ROUTER": self.servers.router_address})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout, done.stderr

    def ledger(self, command: str, *words: str, code: int = 0) -> str:
        """Standard output, or after a failure standard error."""
        return self.flotilla("ledger", command, self.name, *words, code=code)[code != 0]

    def objects(self, command: str, *words: str, code: int = 0) -> list[Json]:
        printed = self.flotilla("ledger", command, self.name, "--json", *words, code=code)[0]
        return [json.loads(line) for line in printed.splitlines()]

    def one(self, command: str, *words: str, code: int = 0) -> Json:
        [told] = self.objects(command, *words, code=code)
        return told

    def amounts(self, account: str, *words: str) -> tuple[str, str, str]:
        told = self.one("account", account, *words)
        return told["posted"], told["held"], told["available"]

    def rows(self, command: str, *words: str) -> list[dict[str, str]]:
        return list(csv.DictReader(io.StringIO(self.ledger(command, "--csv", *words))))

    def cells(self, columns: str, *command: str) -> list[str]:
        return ["|".join(row[name] for name in columns.split()) for row in self.rows(*command)]

    def test_an_id_keeps_its_first_outcome(self) -> None:
        order = ("order", "ada=-10.00", "seller=9.70", "fees=0.30", "--insert", f"{self.name} paid")
        self.assertRegex(self.ledger("transfer", *order), r"^done: version \d+\n$")
        self.assertTrue(self.one("transfer", *order)["replayed"])
        self.assertEqual(self.flotilla("get", self.name)[0].strip(), "paid")
        self.assertEqual(self.one("transfer", *order[:4], code=1)["outcome"], "mismatch")
        self.assertIn(f"declined: key {self.name}: ",
                      self.ledger("transfer", "other", *order[1:], code=1))
        guarded = self.one("transfer", "guarded", *order[1:4], "--guard", "exists nothing", code=1)
        self.assertEqual(guarded["decline"], {"cause": "guard", "index": 0, "refusal": "guard"})
        big = ("transfer", "big", "ada=-99.00", "seller=99.00")
        self.assertIn("declined: account ada: insufficient funds", self.ledger(*big, code=1))
        self.ledger("update", "ada", "--floor", "-100.00")
        told = self.one(*big, code=1)
        self.assertEqual((told["outcome"], told["replayed"], told["decline"]),
                         ("declined", True, {"cause": "insufficient_funds", "account": "ada"}))
        self.assertEqual(self.amounts("ada"), ("4000", "0", "4000"))

    def test_a_mismatch_states_the_first_outcome(self) -> None:
        other = ("ada=-1.00", "fees=1.00")
        self.assertIn(f"which was done at version {self.funded}",
                      self.ledger("transfer", "fund", *other, code=1))
        self.ledger("transfer", "big", "ada=-99.00", "fees=99.00", code=1)
        self.assertIn("which was declined (account ada: insufficient funds)",
                      self.ledger("transfer", "big", *other, code=1))
        for scope in (), ("--scope", "stock"):
            for code, first, step in (0, "done", "stock 1"), (1, "refused", "stock -9 min 0"):
                write = ("write", "--add", step, "--idempotency-key", first, *scope)
                self.flotilla(*write, "--fingerprint", "a", code=code)
                self.assertRegex(self.flotilla(*write, "--fingerprint", "b", code=1)[1],
                                 f"another request, which was {first};.*\n.*in their order")
        reserve = ("hold", "reserve", "1h", "--add", "stock -1", "--idempotency-key", "hold")
        self.flotilla(*reserve, "--fingerprint", "a")
        self.assertIn("which was done", self.flotilla(*reserve, "--fingerprint", "b", code=1)[1])

    def test_only_a_name_that_was_never_used_calls_a_transfer_undone(self) -> None:
        transfer = ("ledger", "transfer", "emptied", "fund", "bank=-50.00", "ada=50.00")
        self.flotilla(*transfer, code=1)
        unchecked = ("ledger", "transfer", "emptied", "fund", "bank=-5", "ada=5", "--minor-units")
        self.assertNotIn("used up", self.flotilla(*unchecked, code=1)[1])
        self.assertIn("used up", self.ledger("transfer", "t", "bank=-5", "nobody=5",
                                             "--minor-units", code=1))
        self.flotilla("ledger", "open", "emptied", "ada", "EUR")
        self.flotilla("ledger", "drop", "emptied", "--yes")
        self.flotilla(*transfer, "--timeout-ms", "500", code=4)

    def test_the_clients_words_serve_a_ledger(self) -> None:
        moment = str(self.funded)
        for word, same, *rest in (("balance", "account", "--at", moment, "ada"),
                                  ("statement", "entries", "--csv", "ada", f"--until={moment}"),
                                  ("look-up", "show", "--no-json", "--", "fund")):
            self.assertEqual(self.ledger(word, *rest), self.ledger(same, *rest))
            self.assertIn("LEDGER", self.flotilla("ledger", word, "ada", code=2)[1])

    def test_printed_ids_are_read_back(self) -> None:
        name = "it's\\x41\u200b"
        self.ledger("transfer", name, "ada=-1.00", "fees=1.00")
        for command, operand in ("entries", "fees"), ("show", name):
            self.assertIn(name, self.ledger(command, operand).split())
            screen, terminal = pty.openpty()
            self.addCleanup(os.close, screen)
            self.addCleanup(os.close, terminal)
            subprocess.run([cluster.BIN, "ledger", command, self.name, operand, *PATIENCE,
                            "--router", self.servers.router_address],
                           stdout=terminal, env=cluster.environment(), check=True)
            with open(screen, encoding="utf-8", closefd=False) as lines:
                shown = next(word for line in lines for word in line.split() if "x41" in word)
            self.assertEqual(subprocess.check_output(["bash", "-c", f"printf %s {shown}"]),
                             name.encode())

    def test_finding_nothing_is_explained(self) -> None:
        self.ledger("transfer", "a\\b", "ada=-1.00", "fees=1.00")
        self.assertIn("\ta\\b\t", self.ledger("entries", "fees"))
        for command in "show", "account", "entries":
            self.assertIn("between $' and '", self.ledger(command, "a\\x5cb", code=1))
        self.ledger("show", "a\\b")
        self.assertIn("has no account", self.flotilla("ledger", "accounts", "shpo")[1])
        self.assertEqual(self.flotilla("ledger", "accounts", self.name)[1], "")

    def test_an_amount_is_never_guessed(self) -> None:
        for amount, why in (("10", "write -10.00"), ("10,00", "without commas"),
                            ("", "not an amount"), ("1.000", "too many decimals"),
                            ("9" * 40 + ".0", "too large")):
            self.assertIn(why, self.ledger("transfer", "t", f"ada=-{amount}", "fees=10.00", code=2))
        self.assertIn("not an integer", self.ledger("transfer", "t", "ada=-1.00", "fees=1.00",
                                                    "--minor-units", code=2))
        self.assertIn("EUR sum to -0.30",
                      self.ledger("transfer", "t", "ada=-1.00", "fees=0.70", code=2))
        self.assertIn("not a leg", self.ledger("transfer", "t", "ada", "fees=1.00", code=2))
        self.assertIn("no account adda",
                      self.ledger("transfer", "t", "adda=-1.00", "fees=1.00", code=1))
        self.assertIn("decimal point", self.ledger("update", "ada", "--ceiling", "500", code=2))
        self.assertIn("is empty", self.ledger("open", "eve", "EUR", "--floor", "", code=2))
        self.ledger("show", "t", code=1)
        self.ledger("transfer", "t", "ada=-10", "fees=10", "--minor-units")
        self.assertEqual(self.amounts("fees")[0], "10")
        self.ledger("open", "a=b", "JPY", "--floor", "-500")
        self.ledger("open", "yen", "JPY")
        self.ledger("open", "mint", "ETH", "--decimals", "18", "--floor", "none")
        self.ledger("open", "ether", "ETH", "--decimals", "18")
        self.ledger("transfer", "both", "a=b=-500", "yen=500", "mint=-100.5", "ether=100.5")
        self.assertEqual([(row["account"], row["posted"]) for row in self.rows("accounts", "a")],
                         [("a=b", "-500"), ("ada", "49.90")])
        self.assertEqual(self.amounts("ether")[0], str(1005 * 10**17))

    def test_a_leg_is_no_id_and_a_year_no_version(self) -> None:
        self.assertIn("the id is missing", self.ledger("reverse", "--of", "x", "ada=2.00", code=2))
        self.assertIn("not a version", self.ledger("account", "ada", "--at", "2026", code=2))
        self.assertIn("not a version", self.ledger("entries", "ada", "--after", "20261201", code=2))

    def test_terms_and_states(self) -> None:
        self.assertIn("unchanged", self.ledger("open", "ada", "EUR"))
        self.assertEqual(self.one("open", "ada", "USD", code=1)["outcome"], "mismatch")
        self.ledger("update", "ada", "--ceiling", "60.00", "--data", "A\x1b[2J")
        self.assertRegex(self.ledger("account", "ada"),
                         r"floor +0.00\nceiling +60.00\ndata +A\\x1b\[2J\n(.*\n)*available +50.00")
        told = self.one("update", "ada", "--data", "")["account"]
        self.assertEqual((told["data"], told["ceiling"]), ("", "6000"))
        self.ledger("freeze", "ada", "seller")
        self.assertIn("unchanged: account ada is frozen", self.ledger("seal", "ada"))
        self.assertIn("frozen", self.ledger("transfer", "t", "ada=-1.00", "fees=1.00", code=1))
        self.assertIn("done: account ada is open", self.ledger("unfreeze", "ada"))
        self.assertEqual(self.one("close", "ada", code=1)["decline"]["cause"], "not_empty")
        self.ledger("close", "fees")
        self.ledger("open", "old", "EUR", "--importing")
        self.assertIn("until it is sealed", self.ledger("unfreeze", "old", code=1))
        for command in "account", "entries":
            self.assertIn("not exact: the account is importing",
                          self.ledger(command, "old", code=1))
        self.ledger("seal", "old")
        self.assertEqual([told["state"] for told in self.objects("accounts")],
                         ["open", "open", "closed", "open", "frozen"])

    def test_changes_that_are_not_made_are_named(self) -> None:
        self.assertIn("as they were: bank\n", self.ledger("freeze", "fees", "adda", "bank", code=1))
        freeze = "ledger", "freeze", self.name, "fees", "--change-id", "c1"
        self.assertNotIn("done before", self.flotilla(*freeze)[1])
        self.ledger("unfreeze", "fees")
        self.assertIn("c1 was done before", self.flotilla(*freeze)[1])

    def test_a_raw_write_shows_in_the_statement_and_the_check(self) -> None:
        self.flotilla("put", f"@ledger:{self.name}/a:ada/available", "99999",
                      "--may-damage-ledgers")
        self.assertIn("999.99", self.ledger("account", "ada"))
        self.assertIn("not exact", self.ledger("entries", "ada", code=1))
        self.ledger("check", code=1)

    def test_pending_transfers_and_reversals(self) -> None:
        self.ledger("authorize", "ride", "ada=-30.00", "seller=30.00", "fees=0", "--expires-in",
                    "1h")
        self.ledger("authorize", "spare", "ada=-5.00", "seller=5.00")
        self.assertEqual({(row["transfer"], row["amount"], bool(row["expires"]))
                          for row in self.rows("pending", "ada")},
                         {("ride", "-30.00", True), ("spare", "-5.00", False)})
        self.assertEqual(self.amounts("ada"), ("5000", "3500", "1500"))
        self.ledger("post", "fare", "--of", "ride", "ada=-24.00", "seller=22.00", "fees=2.00")
        self.assertEqual(self.one("void", "ride", code=1)["decline"]["cause"], "already_posted")
        self.assertEqual(self.one("void", "spare")["transfer"]["state"], "voided")
        self.assertIn("voided earlier", self.ledger("void", "spare"))
        self.assertRegex(self.ledger("show", "ride"), r"state +posted\n(.*\n)*posting +fare\n")
        self.ledger("reverse", "part", "--of", "fare", "ada=2.00", "seller=-2.00")
        self.assertRegex(self.ledger("show", "fare"),
                         r"reversal +part\n(.*\n)*leg +ada=-24.00 EUR, reversed 2.00\n")
        self.ledger("reverse", "rest", "--of", "fare")
        self.assertEqual(sorted(self.one("show", "fare")["reversals"]), ["part", "rest"])
        self.assertEqual(self.amounts("ada"), ("5000", "0", "5000"))
        self.assertEqual(self.objects("pending", "ada"), [])
        self.ledger("authorize", "brief", "ada=-5.00", "seller=5.00", "--expires-in", "1ms")
        cluster.wait_until("it expires", lambda: self.one("show", "brief")["state"] == "expired",
                           120, 0.2)
        self.assertIn("expired", self.ledger("void", "brief"))

    def check_adds_up(self, rows: list[dict[str, str]], opening: str, *transfers: str) -> None:
        self.assertEqual([row["transfer"] or row["kind"] for row in rows],
                         ["opening", *transfers, "closing"])
        self.assertEqual(rows[0]["balance"], opening)
        balance = decimal.Decimal(opening)
        for row in rows[1:]:
            balance += decimal.Decimal(row["amount"] or 0)
            self.assertEqual(str(balance), row["balance"])

    def test_a_statement_adds_up_without_its_pending_movements(self) -> None:
        self.ledger("authorize", "ride", "ada=-30.00", "seller=30.00")
        paid = self.one("transfer", "a", "ada=-1.00", "fees=1.00")["transfer"]["at"]
        self.ledger("post", "fare", "--of", "ride", "ada=-24.00", "seller=24.00")
        self.ledger("authorize", "open", "ada=-3.00", "seller=3.00")
        self.check_adds_up(self.rows("entries", "ada"), "0.00", "fund", "a", "fare")
        self.check_adds_up(self.rows("entries", "ada", "--newest-first")[::-1], "0.00", "fund", "a",
                           "fare")
        self.check_adds_up(self.rows("entries", "ada", "--after", str(self.funded), "--until",
                                     paid),
                           "50.00", "a")
        self.check_adds_up(self.rows("entries", "ada", "--after", "now"), "25.00")
        self.check_adds_up(self.rows("entries", "ada", "--newest-first", "--limit", "2")[::-1],
                           "50.00", "a", "fare")
        cursor = self.objects("entries", "ada", "--limit", "2")[-1]["cursor"]
        self.check_adds_up(self.rows("entries", "ada", "--cursor", cursor), "49.00", "fare")
        self.assertEqual([row["held"] for row in self.rows("entries", "ada", "--with-pending")],
                         ["0.00", "0.00", "30.00", "30.00", "0.00", "3.00", "3.00"])
        *entries, end = self.objects("entries", "ada", "--after", str(self.funded))
        self.assertEqual(([entry["amount"] for entry in entries], end["opening"]["posted"],
                          end["closing"]["posted"], end["exact"]), (["-100", "-2400"], "5000",
                                                                    "2500", True))
        self.assertEqual(self.amounts("ada", "--at", paid), ("4900", "3000", "1900"))
        future = str(self.funded + 3_600_000 * MILLISECOND)
        self.assertIn("has only reached", self.ledger("entries", "ada", "--until", future, code=1))
        self.flotilla("put", f"@ledger:{self.name}/a:ada/available", "7", "--may-damage-ledgers")
        self.assertIn("ledger check", self.ledger("entries", "ada", "--until", "now", code=1))

    def test_archived_entries_become_the_opening_balance(self) -> None:
        paid = self.one("transfer", "a", "ada=-1.00", "fees=1.00")["transfer"]["at"]
        self.ledger("transfer", "b", "ada=-2.00", "fees=2.00")
        self.ledger("archive", "--until", paid, "--to", self.servers.path("archive"))
        self.check_adds_up(self.rows("entries", "ada"), "49.00", "b")
        self.check_adds_up(self.rows("entries", "ada", "--newest-first")[::-1], "49.00", "b")
        self.check_adds_up(self.rows("entries", "ada", "--until", paid), "49.00")
        for command, flag in ("account", "--at"), ("entries", "--until"):
            self.assertIn("archived", self.ledger(command, "ada", flag, str(self.funded), code=1))

    def test_lists_go_on_behind_their_first_page(self) -> None:
        legs = {"ada": -1, "fees": 1}
        batch = [flotilla.NewTransfer(f"t{number}", legs, "pending" if number < 110 else "transfer")
                 for number in range(1010)]
        with flotilla.Client(self.servers.router_address, timeout=120) as db:
            self.assertTrue(all(outcome.done for outcome in db.ledger(self.name).batch(batch)))
        self.assertEqual(len(self.rows("pending", "ada")), 110)
        rows = self.rows("entries", "ada")
        self.assertEqual((len(rows), rows[-1]["balance"]), (903, "41.00"))
        self.check_adds_up(self.rows("entries", "ada", "--newest-first")[::-1], "0.00",
                           *(row["transfer"] for row in rows[1:-1]))

    def test_an_authorization_shows_its_steps_and_what_remains(self) -> None:
        self.ledger("authorize", "stay", "ada=-10.00", "seller=10.00")
        before = self.one("account", "ada")["at"]
        more = "ada=-5.00", "seller=5.00"
        self.ledger("adjust", "more", "--of", "", *more, code=2)
        self.ledger("adjust", "more", "--of", "stay", *more)
        self.ledger("adjust", "later", "--of", "stay", "--expires-in", "1h")
        self.ledger("post", "room", "--of", "stay", "ada=-12.00", "seller=12.00", "--keep-open")
        self.assertRegex(self.ledger("show", "stay"),
                         r"expires .*\nadjustment more\nadjustment later\nposting +room\n"
                         r"leg +ada=-10.00 EUR, remaining -3.00\n")
        self.assertEqual(self.cells("amount", "pending", "ada"), ["-3.00"])
        self.ledger("post", "no-tip", "--of", "stay", *more, code=1)
        self.ledger("post", "tip", "--of", "stay", *more, "--may-exceed")
        self.assertEqual(self.amounts("ada"), ("3300", "0", "3300"))
        self.assertEqual(self.cells("amount exact", "pending", "ada", "--at", before),
                         ["-10.00|yes"])
        self.assertLessEqual({"stay|", "more|stay"},
                             set(self.cells("transfer of", "transfers", "--with-pending")))

    def test_chosen_amounts_are_printed_also_for_a_repeat(self) -> None:
        order = "transfer", "order", "ada=up-to:80.00", "bank=rest", "seller=80.00"
        for _ in range(2):
            self.assertEqual(self.ledger(*order).splitlines()[1:],
                             ["ada=-50.00", "bank=-30.00", "seller=80.00"])
        self.assertIn("\nfees=8000\n",
                      self.ledger("authorize", "all", "seller=all", "fees=rest", "--minor-units"))
        for amount in "up-to:-1.00", "up-to:1", "up-to:", "everything":
            self.ledger("transfer", "t", f"ada={amount}", "fees=rest", code=2)
        self.assertIn("the id is missing", self.ledger("transfer", *order[2:], code=2))
        self.ledger("transfer", "batch=all", "bank=-1.00", "fees=1.00")

    def test_a_statement_has_descriptions_other_legs_and_marks(self) -> None:
        self.ledger("open", "mint", "JPY", "--floor", "none")
        self.ledger("open", "yen", "JPY")
        self.ledger("transfer", "toll", "ada=-60.00", "fees=60.00", "mint=-9", "yen=9", "--forced",
                    "--data", '=a,"é"')
        self.ledger("reverse", "back", "--of", "fund", "--forced", "--data", "\x1b[2J")
        self.assertRegex(self.ledger("show", "toll"), "forced +yes")
        self.assertEqual(self.cells("forced other_legs data", "entries", "ada", "--with-transfers"),
                         ["||", "|bank=-50.00|",
                          "yes|fees=60.00, mint=-9 JPY, yen=9 JPY|'=a,\"é\"",
                          r"yes|bank=50.00|\x1b[2J", "||"])
        self.assertTrue(self.objects("entries", "ada", "--with-transfers")[1]["record"]["forced"])

    def test_reports_are_of_their_moment(self) -> None:
        then = str(self.funded)
        self.ledger("transfer", "t", "ada=-10.00", "seller=9.00", "fees=1.00")
        self.assertEqual(self.cells("group accounts debits credits balance exact",
                                    "trial-balance", "s", "a"),
                         ["a*|1|0.00|40.00|40.00|yes", "s*|1|0.00|9.00|9.00|yes",
                          "other|2|50.00|1.00|-49.00|yes", "total|4|50.00|50.00|0.00|yes"])
        ada, _, end = self.objects("trial-balance", "a", "--at", then)
        self.assertEqual((ada["credits"], end["at"], end["balanced"]), ("5000", then, True))
        self.assertEqual(self.cells("posted as_of", "accounts", "--at", then, "--account", "ada"),
                         [f"50.00|{end['time']}"])
        self.assertIn("no account adda", self.ledger("accounts", "--account", "adda", code=1))
        self.assertEqual(self.cells("transfer account amount", "transfers", "--until", then),
                         ["fund|bank|-50.00", "fund|ada|50.00"])
        self.assertEqual(self.cells("transfer", "transfers", "--after", then), ["t"] * 3)

    def test_a_doubtful_report_fails(self) -> None:
        future = str(self.funded + 3_600_000 * MILLISECOND)
        reports = ("trial-balance", "--at"), ("accounts", "--at"), ("transfers", "--until")
        for words in *reports, ("pending", "ada", "--at"):
            self.assertIn("has only reached", self.ledger(*words, future, code=1))
        for command in "trial-balance", "transfers":
            self.assertIn("check its name", self.flotilla("ledger", command, "shpo", code=1)[1])
        self.ledger("open", "old", "EUR", "--importing")
        for words in reports:
            self.assertIn("importing", self.ledger(*words, "now", code=1))
        self.ledger("seal", "old")
        self.flotilla("put", f"@ledger:{self.name}/a:ada/available", "7", "--may-damage-ledgers")
        self.assertIn("ledger check", self.ledger("trial-balance", code=1))

    def test_reports_add_up_and_sort_all_their_pages(self) -> None:
        """The service lists the last two first. The JSON of `wide` fills two sorter records."""
        users = [f"u{number:0127}" for number in range(1100)]
        lines = [f"t{i},2024-01-01 {i // 60:02}:{i % 60:02}:00Z,{user},z,1.00\n"
                 for i, user in enumerate(reversed(users))]
        self.name = "many"
        with flotilla.Client(self.servers.router_address, timeout=120) as db:
            many = db.ledger(self.name)
            self.flotilla("ledger", "import", self.name, "-", "--currency", "EUR", "--outside", "z",
                          "--seal", text="id,date,to,from,amount\n" + "".join(lines))
            many.transfer("late", {users[0]: -1, "z": 1})
            many.transfer("wide", {**dict.fromkeys(users[:99], -1), "z": 99})
        ids = [*(f"t{i}" for i in range(1100)), "late", "wide"]
        *transfers, end = self.objects("transfers")
        self.assertEqual(([each["id"] for each in transfers], end["count"]), (ids, len(ids)))
        self.assertEqual([row["transfer"] for row in self.rows("transfers")
                          if row["account"] == "z"], ids)
        self.assertEqual(self.cells("accounts balance", "trial-balance", "u"),
                         ["1100|1099.00", "1|-1099.00", "1101|0.00"])

    def test_ids_stay_text(self) -> None:
        ids = {"=1+1": "'=1+1", " @SUM(1)": "' @SUM(1)", 'a,"b";-2': 'a,"b";\'-2', "'x": "''x",
               "é-1": "é-1"}
        for name in ids:
            self.ledger("transfer", name, "ada=-1.00", "fees=1.00")
        rows = self.rows("entries", "ada")[2:-1]
        self.assertEqual([(row["transfer"], row["amount"]) for row in rows],
                         [(shown, "-1.00") for shown in ids.values()])
        self.assertEqual([told["transfer"] for told in self.objects("entries", "ada")[1:-1]],
                         list(ids))

    def test_a_terminal_gets_aligned_columns(self) -> None:
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        subprocess.run([cluster.BIN, "ledger", "accounts", self.name, *PATIENCE, "--router",
                        self.servers.router_address], stdout=theirs, env=cluster.environment(),
                       timeout=120, check=True)
        shown = b""
        while shown.count(b"\n") < 6:
            shown += os.read(ours, 4096)
        self.assertEqual(len({line.index(b"EUR") for line in shown.splitlines()[1:5]}), 1)
        self.assertRegex(shown, rb"\nAs of 20.*Z, exact\.")
        self.assertNotIn(b"\t", shown)
        self.assertIn("\nada\t50.00\t0.00\t50.00\tEUR\topen\n", self.ledger("accounts"))

    def test_the_interactive_shell_passes_its_options_on(self) -> None:
        script = (f"ledger transfer {self.name} t ada=-1.00 fees=1.00\n"
                  f"ledger account {self.name} fees\n")
        made, account = map(json.loads,
                            self.flotilla("shell", "--json", text=script)[0].splitlines())
        self.assertEqual((made["outcome"], account["posted"]), ("done", "100"))

    def test_a_silent_router_leaves_time_for_the_next(self) -> None:
        router, node = self.servers.router, self.servers.nodes[0]
        both = f"{self.servers.router_address},127.0.0.1:{node.port}"
        payment = ("transfer", "t", "ada=-100", "fees=100", "--minor-units")
        router.pause()
        try:
            told = self.one(*payment, "--timeout-ms", "300", code=4)
            self.assertEqual(told["outcome"], "unknown")
            self.ledger(*payment, "--router", both)
        finally:
            router.resume()
        self.assertEqual(self.amounts("fees")[0], "100")

    def test_without_a_cluster_only_a_transfer_is_unknown(self) -> None:
        nowhere = ("--router", f"127.0.0.1:{cluster.free_port()}", "--timeout-ms", "3600000")
        self.ledger("freeze", "ada", *nowhere, code=3)
        self.assertIn("Run the same command again",
                      self.ledger("transfer", "t", "ada=-1.00", "fees=1.00", *nowhere, code=4))

    def test_the_manual_runs_as_printed(self) -> None:
        page = pathlib.Path(cluster.ROOT, "docs/ledger/README.md").read_text()
        script = 'flotilla() { "$0" "$@"; }\n' + "".join(re.findall(r"```sh\n(.*?)```", page, re.S))
        printed = subprocess.run(["bash", "-e", "-c", script, cluster.BIN], text=True, check=True,
                                 stdout=subprocess.PIPE, timeout=300,
                                 env={**cluster.environment(), "FLOTILLA_TIMEOUT_MS": "60000",
                                      "FLOTILLA_ROUTER": self.servers.router_address}).stdout
        statement, trial_balance = re.findall(r"```csv\n(.*?)```", page, re.S)
        times = re.compile(r"20[\d-]+T.*?Z")
        for expected in statement, trial_balance:
            self.assertIn(times.sub("", expected), times.sub("", printed))


class Users(unittest.TestCase):
    def test_a_denied_transfer_may_have_been_done_before(self) -> None:
        with cluster.Cluster(nodes=1, ranges=1, secure=True) as servers:
            def as_till(*words: str) -> tuple[int, str, str]:
                told: tuple[int, str, str] = cluster.run(
                    ["ledger", *words, "--router", servers.router_address, "--certs-dir", certs])
                return told

            certs = servers.issue("till", "user:till")
            for words in ("role add till", "role grant till ledger @ledger:shop/", "user add till",
                          "user grant till till"):
                servers.admin(*words.split())
            cluster.wait_until("the till may open an account",
                               lambda: as_till("open", "shop", "ada", "EUR")[0] == 0, 120, 0.2)
            code, _, error = as_till("freeze", "shop", "ada", *PATIENCE)
            self.assertEqual((code, "ledger-admin" in error), (5, True), error)
            code, printed, _ = as_till("transfer", "bank", "t", "a=-1.00", "b=1.00", "--json",
                                       *PATIENCE)
            told = json.loads(printed)
            self.assertEqual((code, told["outcome"], told["denied"]), (4, "unknown", True))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
