#!/usr/bin/python3
"""The shell, the console, feeds and `standby lost-writes` show a ledger in one JSON form, and each
keeps the names that it has released."""

# Takes about 5 s.

import datetime
import json
import pathlib
import sys
import unittest
import urllib.parse

import cluster
from http_port import LISTEN, get
from ledger_form import FORMS
from ledger_rows import hash_of
from ledger_scene import HUGE, flotilla

ODD = 'zoë/"\\%'  # an account, and a transfer
ACCOUNTS = ["ada", "archived", "bank", "old", "older", ODD]
TRANSFERS = ["fund", ODD, "refund", "ride", "fare", "voided", "expired", "hotel", "tip", "too-much",
             "stranger", "no-legs", "guarded", "forgotten", "of-1971", "minibar", "night"]
CENT = {"bank": -1, "ada": 1}


def lines_of(*words):
    code, out, error = cluster.run(words, 180)
    assert code == 0, f"{words} exited with {code}: {error}"
    return [json.loads(line) for line in out.splitlines() if line.startswith("{")]


def shell(c, command, *words):
    return lines_of("ledger", command, "shop", *words, "--router", c.router_address,
                    "--timeout-ms", 120000)


def console(c, view, name="", **more):
    query = urllib.parse.urlencode({"ledger": "shop", "id": escaped(name.encode()), **more})
    path = f"/api/v1/{view}?{query}"
    answer = cluster.wait_until(path, lambda: (one := get(c.placement, path)).status != 503 and one,
                                120)
    assert answer.status == 200, answer
    return without(json.loads(answer.text), "member", "member_leads", "now_ms", "found")


def fill(c):
    """Makes every kind of account, transfer and entry. Returns a version before them all."""
    with flotilla.Client(c.router_address, timeout=120) as db:
        before = db.write(flotilla.put("taken", "")).version
        shop = db.ledger("shop")
        shop.open("bank", "EUR", floor=None)
        shop.open("ada", "EUR", ceiling=10**6, data="Adä")
        shop.open("archived", "EUR")
        shop.open(ODD, "EUR", data=b"\xff")
        shop.authorize("expired", CENT, expires_in=0.001)
        shop.transfer("fund", {"bank": -900, "ada": 900}, data="é")
        shop.transfer(ODD, {"bank": -HUGE, ODD: HUGE}, data=b"\0\xfe")
        shop.reverse("refund", of=ODD, legs={"bank": 3, ODD: -3})
        shop.authorize("ride", {"ada": -20, "bank": 20})
        shop.post("fare", of="ride", legs={"ada": -15, "bank": 15})
        shop.authorize("voided", CENT)
        shop.void("voided")
        shop.authorize("hotel", {"ada": -40, "bank": 40}, expires_in=86400)
        shop.adjust("minibar", "hotel", {"ada": -5, "bank": 5})
        shop.post("night", "hotel", {"ada": -15, "bank": 15}, keep_open=True, forced=True)
        shop.authorize("tip", CENT)
        shop.transfer("forgotten", {"bank": -7, "archived": 7})
        for call in (lambda: shop.authorize("too-much", {"ada": -5000, "bank": 5000}),
                     lambda: shop.transfer("stranger", {"bank": -1, "nobody": 1}),
                     lambda: shop.post("no-legs", of="nothing"),
                     lambda: shop.transfer("guarded", CENT, also=[flotilla.if_absent("taken")])):
            unittest.TestCase().assertRaises(flotilla.Declined, call)
        db.put(f"@ledger:shop/t:{hash_of('damaged')}/", b"\xff", may_damage_ledgers=True)
        db.put(b"@ledger:shop/a:\xff/", "EUR 2 open 0 none", may_damage_ledgers=True)
    history = pathlib.Path(c.path("history.csv"))  # its version is below 2^53
    history.write_text("id,date,from,to,amount\nof-1971,1971-01-10,older,old,1.00\n")
    shell(c, "import", history, "--currency", "EUR", "--outside", "older", "--seal")
    shell(c, "archive", "--account", "archived", "--until", "now", "--to", c.path("archive"))
    cluster.wait_until("it expires", lambda: console(c, "transfer", "expired").get("ended_at"), 120)
    return before


def without(fields, *names):
    return {name: value for name, value in fields.items() if name not in names}


def escaped(raw):
    return "".join(chr(b) if 32 <= b < 127 and b not in b'"\\' else f"\\x{b:02x}" for b in raw)


def as_keys(value):
    """With ids and data as the console writes them."""
    if isinstance(value, list):
        return [as_keys(item) for item in value]
    if isinstance(value, dict):
        return {name.removesuffix("_hex"):
                escaped(bytes.fromhex(item)) if name == "data_hex" else as_keys(item)
                for name, item in value.items()}
    return escaped(value.encode()) if isinstance(value, str) else value


def time_of(ms):
    moment = datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=ms)
    return moment.isoformat(timespec="milliseconds") + "Z"


def paths_in(value, path=""):
    """As the reference names them."""
    if isinstance(value, list):
        return {found for item in value for found in paths_in(item, f"{path}[]")}
    if isinstance(value, dict):
        own = {path} if path and not path.endswith("[]") else set()
        return own.union(*(paths_in(item, f"{path}.{name}".lstrip("."))
                           for name, item in value.items()))
    return {path.removesuffix("_hex")}


class OneForm(unittest.TestCase):
    """What the shell prints is what the other places must show."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.c = c = cls.enterClassContext(cluster.Cluster(
            nodes=1, ranges=1, secure=False,
            placement_options=[*LISTEN, "--insecure-console-data"]))
        cls.before = fill(c)
        lines = lines_of("feed", "run", "fed", "--ledger", "shop", "--scan", "--once", "--to", "-",
                         "--placement", c.placement_address)
        cls.feed = list({line.get("key") or line["key_hex"]: line  # a change may come twice
                         for line in lines if "version" in line}.values())

    def fed(self, kind, **fields):
        return [without(line, "key", "key_hex", "version", "deleted", "type")
                for line in self.feed if {"type": kind, **fields}.items() <= line.items()]

    def common(self, printed):
        """Of a transfer or an entry that the shell has printed."""
        self.assertEqual(printed["time"], time_of(int(printed["at"]) >> 18))
        self.assertIsInstance(printed["at"], str)
        return printed

    @staticmethod
    def at_console(transfer):
        decline = transfer.get("decline")
        return as_keys({"of": None, "posting": None, "deadline_ms": None, **transfer,
                        "decline": decline and {"account": None, **decline}})

    def test_accounts_agree(self):
        accounts = shell(self.c, "accounts", "--json")
        self.assertEqual([account["id"] for account in accounts], ACCOUNTS)
        self.assertEqual((accounts[-1]["posted"], accounts[-1]["data_hex"]), (str(HUGE - 3), "ff"))
        for account, listed in zip(accounts, console(self.c, "accounts")["accounts"], strict=True):
            self.assertEqual(paths_in(account), set(FORMS["Account"]))
            for shown in listed, console(self.c, "account", account["id"]):
                at = shown["at"]
                self.assertEqual(shown, {**as_keys(account), "at": at,
                                         "time": time_of(int(at) >> 18)})
            terms = without(account, "data", "data_hex", "posted", "held", "available", "at",
                            "time", "exact")
            self.assertEqual(self.fed("account", id=account["id"]), [terms])

    def test_an_early_moment_is_a_string_too(self):
        [account] = shell(self.c, "account", "old", "--at", 2**53, "--json")
        self.assertEqual((account["at"], account["posted"]), (str(2**53), "100"))

    def test_transfers_agree(self):
        seen = set()
        for name in TRANSFERS:
            transfer = self.common(*shell(self.c, "show", name, "--json"))
            seen |= paths_in(transfer)

            shown = {"reversals": [], "more_reversals": False, **self.at_console(transfer)}
            shown["reversal_count"] = len(shown["reversals"])
            for leg in shown["legs"]:
                exists = leg["account"] != "nobody"
                leg["currency"], leg["decimals"] = ("EUR", 2) if exists else (None, None)
            self.assertEqual(console(self.c, "transfer", name), shown)

            line = without(transfer, "ended_at", "posting", "reversals", "more_reversals",
                           "postings", "adjustments", "remaining")
            line["legs"] = [without(leg, "reversed") for leg in transfer["legs"]]
            if transfer["kind"] == "pending" and "decline" not in transfer:
                del line["state"]
            self.assertEqual(self.fed("transfer", id=name), [line])
        # ledger_users_test.py sees the other two.
        self.assertEqual(seen, set(FORMS["Transfer"]) - {"user", "redacted"})

    def test_changes_agree(self):
        for account, what in ("old", [["opened"], ["state"]]), (ODD, [["opened"]]):
            changes = shell(self.c, "changes", account, "--json")
            self.assertEqual([change["what"] for change in changes], what)
            self.assertEqual(paths_in(changes[0]), set(FORMS["Change"]) - {"user"})
            self.assertEqual(console(self.c, "changes", account)["changes"], as_keys(changes))
            self.assertEqual(self.fed("change", account=account), changes)

    def test_the_console_counts_the_reversals_of_all_pages(self):
        for offset, expected in (0, ["refund"]), (1, []), (9, []):
            shown = console(self.c, "transfer", ODD, offset=offset)
            self.assertEqual((shown["reversals"], shown["reversal_count"]), (expected, 1))

    def test_pending_transfers_agree(self):
        amounts = {"hotel": "-30", "tip": "1"}
        printed = {one["id"]: self.common(one) for one in shell(self.c, "pending", "ada", "--json")}
        self.assertCountEqual(console(self.c, "pending", "ada")["transfers"],
                              [{**self.at_console(printed[name]), "amount": amount}
                               for name, amount in amounts.items()])

    def test_entries_agree(self):
        kinds = set()
        for account in "bank", "ada", "old", ODD:
            printed = shell(self.c, "entries", account, "--with-pending", "--json")[:-1]
            entries = [self.common(entry) for entry in printed]
            kinds |= {entry["kind"] for entry in entries}
            self.assertEqual(paths_in(entries[0]), set(FORMS["Entry"]) - {"record"})
            shown = console(self.c, "entries", account)["entries"]
            self.assertEqual([without(each, "summary") for each in shown], as_keys(printed[::-1]))
            self.assertCountEqual(self.fed("entry", account=account),
                                  [without(entry, "posted", "held") for entry in entries])
        self.assertEqual(kinds, {"transfer", "pending", "posting", "reversal", "void", "expiry"})

    def test_a_consumer_that_knows_no_adjustments_gets_the_balances(self):
        [ada] = shell(self.c, "account", "ada", "--json")
        entries = self.fed("entry", account="ada")
        legs = [leg for line in self.fed("transfer", state="posted") for leg in line["legs"]
                if leg["account"] == "ada"]
        for parts, field, balance in [(entries, "amount", "posted"), (legs, "amount", "posted"),
                                      (entries, "held_amount", "held")]:
            self.assertEqual(sum(int(part[field]) for part in parts), int(ada[balance]))

    def test_an_opening_entry_moves_nothing_in_a_feed(self):
        [shown] = console(self.c, "entries", "archived")["entries"]
        self.assertEqual((shown["kind"], shown["transfer"], shown["amount"]),
                         ("opening", None, "7"))
        self.assertEqual(self.fed("opening"), [without(shown, "transfer", "posted",
                                                       "held", "amount", "held_amount", "summary")])

    def test_a_customers_statement_hides_what_is_held(self):
        entry, *_, summary = shell(self.c, "entries", "ada", "--json")
        self.assertEqual(set(FORMS["Entry"]) - set(entry),
                         {"held_amount", "held", "available", "record"})
        self.assertEqual(set(summary["closing"]), {"posted", "at", "time"})

    def test_lost_writes_add_the_fields_and_keep_every_row(self):
        lost = lines_of("standby", "lost-writes", "--after", self.before,
                        "--placement", self.c.placement_address)
        for line in lost:
            self.assertNotEqual(line["deleted"], "value" in line or "value_hex" in line, line)
        self.assertIn("@ledger:shop/a:ada/held", [line.get("key") for line in lost])
        self.assertEqual(sum("type" not in line for line in self.feed), 2, "the damaged rows")
        fields = [without(line, "value", "value_hex") if "type" in line else line for line in lost]
        self.assertEqual([line for line in self.feed if line not in fields], [])
        ends = {line["key"]: without(line, "key", "version", "deleted", "type")
                for line in fields if line.get("type") == "end"}
        for name in "ride", "voided", "expired":
            [shown] = shell(self.c, "show", name, "--json")
            self.assertEqual(ends[f"@ledger:shop/t:{hash_of(name)}/end"],
                             {field: shown[field] for field in ("state", "ended_at", "posting")
                              if field in shown})
        self.assertEqual(len(ends), 3, "a step does not end its pending transfer")
        self.assertIn(("decision", "old", True),
                      [(line.get("type"), line.get("subject"), line.get("done")) for line in lost])
        self.assertEqual(self.fed("end") + self.fed("decision"), [])


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
