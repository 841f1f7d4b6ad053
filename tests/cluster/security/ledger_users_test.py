#!/usr/bin/python3
"""The permissions and the audit of a ledger, and its feed. The till has `ledger`, the boss
`ledger-admin`, and support `read`."""

# Takes about 5 s.

import hashlib
import json
import pathlib
import sys
import unittest
from unittest import mock

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402
from flotilla import add, if_absent, put  # noqa: E402

SHOP = "@ledger:shop/"
GRANTS = {"boss": [("ledger-admin", SHOP)], "support": [("read", SHOP)],
          "clerk": [("read,append", "")], "cards": [("ledger-force", "@ledger:cards/")],
          "till": [("ledger", SHOP), ("ledger", "@ledger:cards/"), ("write", "order/")]}


class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        c = cls.c = cluster.Cluster(nodes=1, split_keys=f"{SHOP}d:,{SHOP}t:,order/", secure=True)
        c.router.arguments += ["--audit-log", c.path("router.audit"), "--audit-keys"]
        cls.enterClassContext(c)
        c.admin("audit", "add", SHOP)
        c.admin("audit", "add", "order/")
        c.admin("audit", "add", "@ledger:private/")
        cls.db = {"root": cls.connect("root")}
        for user, grants in GRANTS.items():
            c.issue(user, f"user:{user}")
            c.admin("role", "add", user)
            for grant in grants:
                c.admin("role", "grant", user, *grant)
            c.admin("user", "add", user)
            c.admin("user", "grant", user, user)
            cls.db[user] = cls.connect(user)
        cluster.wait_until("the last grant has reached router and node", cls.till_reads)
        cls.boss, cls.till, cls.support = (cls.db[user].ledger("shop")
                                           for user in ("boss", "till", "support"))
        cls.boss.open("bank", "EUR", floor=None)
        cls.till.open("ada", "EUR")

    @classmethod
    def connect(cls, user):
        return cls.enterClassContext(
            flotilla.Client(cls.c.router_address, certs_dir=cls.c.certs(user), timeout=60))

    @classmethod
    def till_reads(cls):
        try:
            return cls.db["till"].get(SHOP) is None
        except flotilla.Denied:
            return False

    def audited(self):
        lines = pathlib.Path(self.c.path("router.audit.data")).read_text().split("\n")[:-1]
        return [(record["principal"], record["key"]) for record in map(json.loads, lines)]

    def test_the_till_makes_transfers_of_all_kinds_also_in_groups(self):
        self.till.open("bea", "EUR", ceiling=1000)
        self.till.authorize("kinds-1", {"bank": -5, "bea": 5}, expires_in=600)
        self.till.post("kinds-2", of="kinds-1")
        self.till.reverse("kinds-3", of="kinds-2")
        self.till.authorize("kinds-4", {"bank": -5, "bea": 5})
        self.till.void("kinds-4")
        self.till.update("bea", data="Bea")
        outcomes = self.till.batch(flotilla.NewTransfer(f"many-{n}", {"bank": -1, "bea": 1})
                                   for n in range(100))
        self.assertEqual({outcome.result for outcome in outcomes}, {"done"})
        self.assertEqual(self.support.account("bea").posted, 100)

    def test_the_till_is_answered_where_nothing_changes(self):
        """Such a call writes only the decision under its change id."""
        for _ in range(2):
            self.assertEqual(self.till.update("ada", data="Ada").id, "ada")
        self.assertRaises(flotilla.Declined, self.till.void, "never-made")

    def test_nobody_but_a_writer_reaches_the_rows(self):
        counter = f"{SHOP}a:ada/available"
        for user in GRANTS:
            for step in add(counter, 1, journal=True), put(f"{SHOP}a:ada/", "EUR 2 open none none"):
                with self.subTest(user), self.assertRaises(flotilla.Denied):
                    self.db[user].write(step)
        with self.assertRaises(flotilla.Invalid):
            self.till.transfer("forged", {"bank": -1, "ada": 1}, also=[add(counter, 1)])

    def test_a_catalog_entry_has_the_permissions_of_its_marker(self):
        def entry(name):
            return b"\xff" * 4096 + b"L" + bytes(letter | 0x80 for letter in name)
        self.assertEqual(self.db["support"].get(entry(b"shop")).value, b"\1")
        self.assertRaises(flotilla.Denied, self.db["support"].get, entry(b"cards"))
        for user in GRANTS:
            with self.subTest(user), self.assertRaises(flotilla.Denied):
                self.db[user].put(entry(b"shop"), b"\1")
        self.assertRaises(flotilla.Invalid, self.db["root"].delete, entry(b"shop"))

    def test_what_could_make_money_needs_the_higher_permission(self):
        for call in (lambda ledger: ledger.open("overdraft", "EUR", floor=-1),
                     lambda ledger: ledger.open("world", "EUR", floor=None),
                     lambda ledger: ledger.open("past", "EUR", importing=True),
                     lambda ledger: ledger.update("overdraft", floor=-2),
                     lambda ledger: ledger.update("overdraft", ceiling=5),
                     lambda ledger: ledger.freeze("overdraft"),
                     lambda ledger: ledger.import_transfers([])):
            self.assertRaisesRegex(flotilla.Denied, "ledger-admin", call, self.till)
            call(self.boss)

    def test_forcing_needs_its_permission_and_is_audited_without_a_rule(self):
        till, cards = self.db["till"].ledger("cards"), self.db["cards"].ledger("cards")
        cards.open("ada", "EUR")
        cards.open("toll", "EUR")
        self.assertRaises(flotilla.Denied, cards.freeze, "ada")
        self.assertIn("ledger-force", str(self.c.admin("role", "list")))
        legs = {"ada": -1, "toll": 1}
        batch = [flotilla.NewTransfer("f2", legs, forced=True), flotilla.NewTransfer("plain", legs)]
        with self.assertRaisesRegex(flotilla.Denied, "ledger-force"):
            till.transfer("f1", legs, forced=True)
        self.assertEqual([each.result for each in till.batch(batch)], ["denied", "declined"])
        self.assertTrue(cards.transfer("f1", legs, forced=True).forced)
        self.assertEqual([each.result for each in cards.batch(batch)], ["done", "declined"])
        self.assertEqual(till.account("ada").posted, -2)
        due = {("user:cards", f"@ledger:cards/t:{hashlib.sha256(id).hexdigest()[:32]}/")
               for id in (b"f1", b"f2")}
        cluster.wait_until("both are audited", lambda: due <= set(self.audited()))
        self.assertEqual({each for each in self.audited() if "cards/" in each[1]}, due)

    def test_a_reader_only_looks_and_a_grant_ends_with_its_ledger(self):
        self.assertEqual(self.support.account("ada").currency, "EUR")
        self.assertRaises(flotilla.Denied, self.support.transfer, "no", {"bank": -1, "ada": 1})
        self.assertRaises(flotilla.Denied, self.db["boss"].ledger("shop2").account, "ada")
        self.assertIsNone(self.support.look_up("no"))

    def test_a_transfers_own_steps_are_the_callers(self):
        legs = {"bank": -1, "ada": 1}
        for step in put("secret/1", ""), if_absent("order/1"):
            self.assertRaises(flotilla.Denied, self.till.transfer, "own", legs, also=[step])
        self.till.authorize("steps", legs)
        self.till.adjust("steps-1", "steps", legs)
        self.till.post("steps-2", "steps")
        self.assertFalse(self.till.transfer("own", legs, also=[put("order/1", "paid")]).replayed)
        self.assertTrue(self.boss.transfer("own", legs, also=[put("order/1", "paid")]).replayed)
        self.boss.update("ada", floor=-1)
        terms = ("user:boss", f"{SHOP}a:ada/")
        cluster.wait_until("the change of terms is audited", lambda: terms in self.audited())
        self.assertIn(("user:till", "order/1"), self.audited())
        self.assertIn(("user:boss", f"{SHOP}d:bank"), self.audited())
        self.assertEqual([key for _, key in self.audited() if key.startswith(f"{SHOP}t:")], [])

    def shell(self, *words):
        code, out, error = cluster.run(["ledger", *words, "--router", self.c.router_address,
                                        "--timeout-ms", 60000], 120)
        self.assertEqual(code, 0, error)
        return out

    def test_changes_and_transfers_name_their_users(self):
        self.till.open("eve", "EUR", data="Eve")
        self.boss.freeze("eve", change_id="case-7")
        self.shell("unfreeze", "shop", "eve")
        self.assertIn("unchanged", self.shell("freeze", "shop", "eve", "--change-id", "case-7"))
        self.assertRaises(flotilla.Mismatch, self.boss.close_account, "eve", change_id="case-7")
        self.assertRaises(flotilla.Invalid, self.boss.update, "eve", ceiling=-1)
        self.assertEqual([(each.user, each.state) for each in self.support.changes("eve")],
                         [("till", "open"), ("boss", "frozen"), ("root", "open")])
        self.assertIn("boss\tstate\tfrozen\t0.00\t\tcase-7", self.shell("changes", "shop", "eve"))
        for ledger in self.till, self.boss:
            self.assertEqual(ledger.transfer("named", {"bank": -1, "eve": 1}).user, "till")

    def test_a_redaction_is_audited_and_no_feed_counts_it(self):
        def fed(name, *options):
            code, out, error = cluster.run(["feed", "run", name, "--ledger", "private", "--once",
                                            "--to", "-", "--placement", self.c.placement_address,
                                            *options])
            self.assertEqual(code, 0, error)
            return {(line["type"], line["id"], line["data"], line["redacted"], line["user"])
                    for line in map(json.loads, out.splitlines()) if "legs" in line}

        books = self.db["root"].ledger("private")
        books.open("bank", "EUR", floor=None)
        books.open("ada", "EUR", data="Lovelace")
        sales = [flotilla.NewTransfer(f"t{n}", {"bank": -1, "ada": 1}, data="Lovelace")
                 for n in range(70)]  # more than one step takes
        before = max(outcome.version for outcome in books.batch(sales))
        self.assertIn("done", self.shell("redact", "private", "ada"))
        self.assertEqual(json.loads(self.shell("redact", "private", "ada", "--json")),
                         {"outcome": "done", "transfers": 0})
        rows = list(self.db["root"].scan("@ledger:private/"))
        self.assertEqual([row.key for row in rows if b"Lovelace" in row.value], [])
        self.assertTrue(all(outcome.replayed for outcome in books.batch(sales)))
        self.shell("check", "private")
        for kind, options in ("redaction", ["--after", before]), ("transfer", ["--scan"]):
            self.assertEqual(fed(kind, *options),
                             {(kind, sale.id, "", True, "root") for sale in sales})
        record = ("user:root", rows[-1].key.decode())
        cluster.wait_until("the redaction is audited", lambda: record in self.audited())

    def test_the_permissions_apply_only_to_ledgers(self):
        code, _, error = cluster.run(["admin", "role", "grant", "till", "ledger", "", "--placement",
                                      self.c.placement_address])
        self.assertNotEqual(code, 0)
        self.assertIn("@ledger:shop/", error)

    def test_a_router_that_knows_no_ledgers_gets_the_policy_of_root_alone(self):
        def answer_to(request):
            with cluster.grpc_channel(self.c.placement_address, [], self.c.certs("router")) as way:
                return way.unary_unary("/flotilla.v1.Placement/GetPolicy")(request, timeout=60)

        in_parts, knows_ledgers, has_parts = b"\x10\x01", b"\x28\x01", b"\x18\x01"
        root_alone = b"\x12\x09\x01\x01\x04root\x00\x00"  # base/access/access_rows.h
        self.assertIn(SHOP.encode(), answer_to(in_parts + knows_ledgers))
        self.assertIn(root_alone + has_parts, answer_to(b""))
        self.assertIn(root_alone, answer_to(in_parts))
        self.assertNotIn(root_alone + has_parts, answer_to(in_parts))

    def test_a_feed_delivers_fields(self):
        fed = self.db["root"].ledger("fed")
        fed.open("bank", "JPY", floor=None)
        fed.open("a/b", "JPY")
        fed.authorize("p", {"bank": -7, "a/b": 7})
        version = fed.post("q", of="p", legs={"bank": -5, "a/b": 5}, data="é").version
        self.assertRaises(flotilla.Declined, fed.transfer, "r", {"a/b": -6, "bank": 6})
        self.db["root"].put("@ledger:fed/stray", "x", may_damage_ledgers=True)
        code, out, error = cluster.run(["feed", "run", "fed", "--ledger", "fed", "--scan", "--once",
                                        "--to", "-", "--placement", self.c.placement_address])
        self.assertEqual(code, 0, error)
        lines = [line for line in map(json.loads, out.splitlines()) if "version" in line]

        def of_type(name, *fields):
            return sorted(tuple(line.get(field) for field in fields)
                          for line in lines if line.get("type") == name)

        self.assertEqual(len(lines), 11)
        self.assertEqual(of_type("account", "id", "decimals", "floor"),
                         [("a/b", 0, "0"), ("bank", 0, None)])
        self.assertEqual(of_type("transfer", "id", "kind", "of", "decline", "data"),
                         [("p", "pending", None, None, ""), ("q", "posting", "p", None, "é"),
                          ("r", "transfer", None, mock.ANY, "")])
        self.assertEqual([line["decline"]["cause"] for line in lines if "decline" in line],
                         ["insufficient_funds"])
        self.assertEqual(of_type("entry", "account", "transfer", "amount", "held_amount"),
                         [("a/b", "q", "5", "0"), ("bank", "p", "0", "7"),
                          ("bank", "q", "-5", "-7")])
        self.assertIn(("q", str(version)), of_type("entry", "transfer", "at"))
        self.assertEqual(of_type(None, "value"), [("x",)])


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(unittest.main(verbosity=2))
