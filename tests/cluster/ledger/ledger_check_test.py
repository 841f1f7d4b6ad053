#!/usr/bin/python3
"""`flotilla ledger check` finds what raw writes do to each kind of row, and names the culprit."""

# Takes about 8 s.

import asyncio
import datetime
import sys
import unittest
from collections.abc import Callable
from typing import NamedTuple

import cluster
from backups import PATIENCE_S, Backup
from ledger_rows import check, hash_of, prefix_of, prove

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

Rows = dict[bytes, bytes]  # without the ledger's prefix
Writes = dict[bytes, bytes | None]  # None deletes
Harm = Callable[[Rows], Writes]
DATE = datetime.datetime(2019, 5, 1, tzinfo=datetime.timezone.utc)


async def fill(shop: flotilla.AsyncLedger) -> None:
    """Every kind of row."""
    await asyncio.gather(
        shop.open("world", "EUR", floor=None), shop.open("ada", "EUR"), shop.open("bob", "EUR"),
        shop.open("fees", "EUR", ceiling=500), shop.open("idle/50%", "JPY"),
        shop.open("old", "EUR", importing=True), shop.open("older", "EUR", importing=True))
    await shop.import_transfers([flotilla.NewTransfer(
        "past", {"older": -7, "old": 7}, data=b"paper", time=DATE)])
    await asyncio.gather(shop.seal("old"), shop.transfer("fund", {"world": -900, "ada": 900}))
    await shop.transfer("order", {"ada": -50, "bob": 47, "fees": 3}, data=b"shoes")
    for name in "posted", "voided":
        await shop.authorize(name, {"ada": -20, "bob": 20})
    await asyncio.gather(shop.post("posting", "posted", {"ada": -15, "bob": 15}),
                         shop.void("voided"),
                         shop.reverse("refund", "order", {"ada": 9, "bob": -9}),
                         shop.batch([flotilla.NewTransfer("declined", {"bob": -999, "ada": 999})]))
    await shop.authorize("open", {"ada": -30, "bob": 30}, expires_in=86400)


def of(transfer: str, suffix: str = "") -> bytes:
    return f"t:{hash_of(transfer)}/{suffix}".encode()


def find(rows: Rows, start: bytes, ending: bytes = b"") -> bytes:
    """The first key with that start whose value has that ending."""
    return next(key for key, value in rows.items()
                if key.startswith(start) and value.endswith(ending))


def delete(start: bytes, ending: bytes = b"") -> Harm:
    return lambda rows: {find(rows, start, ending): None}


def delete_all(start: bytes) -> Harm:
    return lambda rows: {key: None for key in rows if key.startswith(start)}


def put(key: bytes, value: bytes) -> Harm:
    return lambda rows: {key: value}


def change(start: bytes, old: bytes, new: bytes, ending: bytes = b"") -> Harm:
    def harm(rows: Rows) -> Writes:
        key = find(rows, start, ending)
        assert old in rows[key], rows[key]
        return {key: rows[key].replace(old, new, 1)}
    return harm


def prepend(start: bytes, text: bytes, ending: bytes = b"") -> Harm:
    return change(start, b"", text, ending)


def rewrite(start: bytes, ending: bytes = b"") -> Harm:
    return prepend(start, b"", ending)


def copy(start: bytes, key: bytes) -> Harm:
    return lambda rows: {key: rows[find(rows, start)]}


def both(first: Harm, second: Harm) -> Harm:
    return lambda rows: first(rows) | second(rows)


def archive(journal: bytes, ending: bytes, error: int = 0) -> Harm:
    """An opening entry in place of that one. The older ones stay."""
    def harm(rows: Rows) -> Writes:
        key = find(rows, journal, ending)
        total = int(rows[key].split()[1]) + error
        return {key: b"opening %d %d 0 " % (total, total)}
    return harm


class Case(NamedTuple):
    harm: Harm
    damage: str
    account: str | None = None
    transfer: str | None = None


ADA, HELD, OLD = b"a:ada/available\0j", b"a:ada/held\0j", b"a:old/available\0j"
PENDING = b"a:bob/pending/"
LONG_AGO = b"f" * 12 + b"0" * 4 + b"ffff"  # the name of an entry

CASES = {
    "terms deleted": Case(delete(b"a:ada/"), "missing", "ada"),
    "terms garbled": Case(put(b"a:ada/", b"EUR 2 open 0"), "malformed", "ada"),
    "terms added": Case(put(b"a:eve/", b"EUR 2 open none none"), "missing", "eve"),
    "currency changed": Case(change(b"a:bob/", b"EUR", b"USD"), "broken_terms", "bob"),
    "decimals changed": Case(change(b"a:fees/", b" 2 ", b" 3 "), "unbalanced", None, "order"),
    "closed with money": Case(change(b"a:bob/", b"open", b"closed"), "broken_terms", "bob"),
    "importing again": Case(put(b"a:bob/", b"EUR 2 importing 0 none 0 0"), "broken_terms", "bob"),
    "ceiling added": Case(change(b"a:bob/", b"none", b"900"), "wrong_amount", "bob"),
    "directory deleted": Case(delete(b"d:idle/50%"), "missing", "idle/50%"),
    "directory added": Case(put(b"d:eve", b""), "missing", "eve"),
    "directory too long": Case(put(b"d:ada", b"x" * 1025), "malformed", "ada"),
    "account deleted": Case(both(delete_all(b"a:fees/"), delete(b"d:fees")), "missing", "fees",
                            "order"),
    "available changed": Case(prepend(b"a:ada/available", b"1"), "unbalanced"),
    "available moved": Case(both(put(b"a:fees/available", b"4"), put(b"a:old/available", b"6")),
                            "wrong_amount", "old"),
    "available deleted": Case(delete(b"a:ada/available"), "wrong_amount", "ada"),
    "available rewritten": Case(rewrite(b"a:ada/available"), "gap", "ada"),
    "available garbled": Case(put(b"a:ada/available", b"1e3"), "malformed", "ada"),
    "available added": Case(put(b"a:idle%2F50%25/available", b"0"), "gap", "idle/50%"),
    "held changed": Case(put(b"a:ada/held", b"29"), "wrong_amount", "ada"),
    "held deleted": Case(delete(b"a:ada/held"), "wrong_amount", "ada"),
    "held rewritten": Case(rewrite(b"a:ada/held"), "gap", "ada"),
    "held added": Case(put(b"a:bob/held", b"1"), "wrong_amount", "bob"),
    "posted changed": Case(put(b"a:fees/posted", b"2"), "wrong_amount", "fees"),
    "posted deleted": Case(delete(b"a:fees/posted"), "wrong_amount", "fees"),
    "posted added": Case(put(b"a:bob/posted", b"53"), "unexpected", "bob"),
    "entry deleted": Case(delete(ADA, b"order"), "missing", "ada", "order"),
    "oldest entry deleted": Case(delete(ADA, b"fund"), "wrong_amount", "ada"),
    "journal deleted": Case(delete_all(b"a:world/available"), "missing", "world", "fund"),
    "entry rewritten": Case(rewrite(ADA, b"order"), "rewritten", "ada", "order"),
    "entry changed": Case(change(ADA, b"order", b"other", b"order"), "unexpected", "ada", "other"),
    "entry garbled": Case(prepend(ADA, b"?", b"order"), "malformed", "ada"),
    "entry added": Case(put(ADA + LONG_AGO, b"imported 0 0 0 transfer 0 ghost"), "unexpected",
                        "ada", "ghost"),
    "entry added ahead": Case(copy(ADA, ADA + b"8" * 16 + b"ffff"), "malformed", "ada"),
    "imported entry changed": Case(change(OLD, b"past", b"next"), "missing", "old", "past"),
    "held entry deleted": Case(delete(HELD, b"voided"), "missing", "ada", "voided"),
    "held entry rewritten": Case(rewrite(HELD, b"posting"), "rewritten", "ada", "posting"),
    "opening entry wrong": Case(archive(ADA, b"order", 1), "wrong_amount", "ada"),
    "archived record deleted": Case(both(both(archive(ADA, b"fund"), delete(of("fund"))),
                                         archive(b"a:world/available\0j", b"fund")),
                                    "wrong_amount", "world"),
    "pending index deleted": Case(delete(PENDING), "missing", "bob", "open"),
    "pending index changed": Case(prepend(PENDING, b"x"), "malformed", "bob"),
    "pending index added": Case(put(PENDING + hash_of("voided").encode(), b"voided"), "unexpected",
                                "bob", "voided"),
    "deadline deleted": Case(delete(b"e:"), "missing", None, "open"),
    "deadline changed": Case(prepend(b"e:", b"x"), "missing", None, "open"),
    "deadline added": Case(copy(b"e:", b"e:ffffffffffff:" + hash_of("open").encode()),
                           "unexpected", None, "open"),
    "record deleted": Case(delete(of("fund")), "unexpected", "world", "fund"),
    "record rewritten": Case(rewrite(of("fund")), "missing", "world", "fund"),
    "record's data changed": Case(change(of("order"), b"shoes", b"socks"), "missing", "ada",
                                  "order"),
    "record's amount changed": Case(change(of("order"), b"EUR\x06", b"EUR\x08"), "unbalanced", None,
                                    "order"),
    "record garbled": Case(prepend(of("declined"), b"?"), "malformed"),
    "record added": Case(copy(of("fund"), of("again")), "malformed", None, "fund"),
    "imported record changed": Case(change(of("past"), b"paper", b"stone"), "malformed", None,
                                    "past"),
    "pending record deleted": Case(delete(of("open")), "wrong_amount", "ada"),
    "ended record deleted": Case(delete(of("voided")), "unexpected", "ada", "voided"),
    "posting deleted": Case(delete(of("posting")), "unexpected", None, "posted"),
    "reversal deleted": Case(delete(of("refund")), "unexpected", None, "order"),
    "void deleted": Case(delete(of("voided", "end")), "unexpected", "ada", "voided"),
    "void rewritten": Case(rewrite(of("voided", "end")), "missing", "ada", "voided"),
    "end deleted": Case(delete(of("posted", "end")), "missing", None, "posted"),
    "end rewritten": Case(rewrite(of("posted", "end")), "missing", None, "posted"),
    "end garbled": Case(prepend(of("posted", "end"), b"?"), "malformed", None, "posted"),
    "end added": Case(copy(of("voided", "end"), of("open", "end")), "missing", "ada", "open"),
    "end of a plain transfer": Case(copy(of("voided", "end"), of("fund", "end")), "unexpected",
                                    None, "fund"),
    "reversed changed": Case(put(of("order", "reversed/00"), b"8"), "wrong_amount", "ada", "order"),
    "reversed garbled": Case(put(of("order", "reversed/00"), b"-9"), "malformed", "ada", "order"),
    "reversed deleted": Case(delete(of("order", "reversed/01")), "wrong_amount", "bob", "order"),
    "reversed added": Case(put(of("order", "reversed/02"), b"1"), "wrong_amount", "fees", "order"),
    "reversed of no leg": Case(put(of("order", "reversed/03"), b"1"), "unexpected", None, "order"),
    "reversal's id deleted": Case(delete(of("order", "reversed_by/")), "missing", None, "order"),
    "reversal's id changed": Case(prepend(of("order", "reversed_by/"), b"x"), "malformed", None,
                                  "order"),
    "reversal's id added": Case(put(of("fund", "reversed_by/" + hash_of("refund")), b"refund"),
                                "unexpected", None, "fund"),
    "marker of a copy added": Case(put(b"", b""), "unexpected"),
    "foreign key": Case(put(b"notes", b"x"), "foreign_key"),
    "foreign key of an account": Case(put(b"a:ada/notes", b"x"), "foreign_key"),
    "foreign journal": Case(copy(ADA, b"a:fees/posted\0j" + LONG_AGO), "foreign_key"),
}


class Damage(unittest.IsolatedAsyncioTestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(
            flotilla.AsyncClient(self.servers.router_address, timeout=120))

    async def make(self, name: str, *harms: Harm) -> None:
        await fill(self.db.ledger(name))
        await self.damage(name, *harms)

    async def damage(self, name: str, *harms: Harm) -> None:
        prefix = prefix_of(name)
        rows = {row.key.removeprefix(prefix): row.value async for row in self.db.scan(prefix)}
        for harm in harms:
            await self.db.write(*(flotilla.delete(prefix + key) if value is None
                                  else flotilla.put(prefix + key, value)
                                  for key, value in harm(rows).items()), may_damage_ledgers=True)

    def run_check(self, *arguments: object) -> tuple[int, str, str]:
        return cluster.run(["ledger", "check", *arguments, "--router", self.servers.router_address])

    async def test_each_kind_of_damage_is_named(self) -> None:
        names = {label: f"case-{number}" for number, label in enumerate(CASES)}
        await asyncio.gather(*(self.make(names[label], CASES[label].harm) for label in CASES))
        for label, case in CASES.items():
            with self.subTest(label):
                findings, _ = check(self.servers, names[label])
                self.assertTrue(any(
                    found["damage"] == case.damage and case.account in (None, found.get("account"))
                    and case.transfer in (None, found.get("transfer")) for found in findings),
                    findings)

    async def test_a_sound_ledger_is_counted(self) -> None:
        await self.make("sound")
        summary = prove(self.servers, "sound")
        counts = "accounts", "transfers", "declined", "pending", "importing_accounts", "entries"
        self.assertEqual([summary[name] for name in counts], [7, 9, 1, 1, 1, 20])
        self.assertEqual([(line["currency"], line["accounts"], line["sum"])
                          for line in summary["currencies"]], [("EUR", 6, "0"), ("JPY", 1, "0")])
        self.assertRegex(self.run_check("sound")[1], "(?s)0.00 EUR.*1 importing.*sound is sound at")

    async def test_a_row_whose_version_means_nothing_may_be_rewritten(self) -> None:
        await self.make("same", *map(rewrite, (
            b"a:ada/", b"d:ada", b"a:fees/posted", PENDING, b"e:", OLD, of("past"),
            of("order", "reversed/"), of("order", "reversed_by/"))))
        prove(self.servers, "same")

    async def test_an_opening_entry_stands_for_older_movements(self) -> None:
        await self.make("archived", archive(ADA, b" 20 voided"), archive(HELD, b" 20 posted"),
                        delete(ADA, b"order"))
        summary = prove(self.servers, "archived")
        self.assertEqual((summary["opening_entries"], summary["ignored_entries"]), (2, 2))

    async def test_a_past_moment_is_checked_as_it_was(self) -> None:
        await self.make("past")
        before = prove(self.servers, "past")["version"]
        for key in b"\x1b[2J", b"x":
            await self.db.put(prefix_of("past") + key, "", may_damage_ledgers=True)
        prove(self.servers, "past", "--at", before)
        code, out, _ = self.run_check("past", "--limit", 1)
        self.assertEqual((code, out.count("foreign_key")), (1, 1))
        self.assertRegex(out, r"(?s)key @ledger:past/\\x1b\[2J\n.*damaged at .*: 2 findings")

    async def test_the_manual_repairs_each_damage(self) -> None:
        def run(*arguments: object) -> None:
            code, out, err = cluster.run([*arguments, "--router", self.servers.router_address])
            self.assertEqual(code, 0, out + err)

        shop, prefix = self.db.ledger("shop"), prefix_of("shop")
        await self.make("shop")
        backup = Backup(self.servers.path("backup"))
        self.assertEqual(backup.agent(self.servers).launch().wait(PATIENCE_S), 0)
        await self.damage("shop", delete(ADA, b"order"), delete(of("fund")))
        await shop.void("open")
        backup.restore(self.servers, "--prefix", prefix.decode(), "--missing-only")
        prove(self.servers, "shop")

        await self.damage("shop", rewrite(b"a:ada/available"))
        await shop.transfer("later", {"ada": -1, "bob": 1})
        self.assertEqual([found["damage"] for found in check(self.servers, "shop")[0]], ["gap"])
        run("ledger", "archive", "shop", "--account", "ada", "--until", "now", "--to",
            self.servers.path("archive"))
        sound_at = prove(self.servers, "shop")["version"]

        await self.damage("shop", put(b"a:ada/available", b"5"))
        run("ledger", "go-back", "shop", "--to", sound_at, "--save", self.servers.path("saved"))
        self.assertTrue((await shop.transfer("later", {"ada": -1, "bob": 1})).replayed)
        prove(self.servers, "shop")

    async def test_no_ledger_is_not_a_sound_one(self) -> None:
        code, out, err = self.run_check("nowhere")
        self.assertEqual((code, out), (1, ""))
        self.assertIn("there is no ledger nowhere", err)


class Permission(unittest.TestCase):
    def test_read_is_enough(self) -> None:
        with cluster.Cluster(nodes=1, ranges=1, secure=True) as servers, flotilla.Client(
                servers.router_address, certs_dir=servers.certs("root"), timeout=120) as db:
            for name in "shop", "other":
                db.ledger(name).open("ada", "EUR")
            servers.admin("user", "add", "auditor")
            servers.admin("role", "add", "audit")
            servers.admin("role", "grant", "audit", "read", "@ledger:shop/")
            servers.admin("user", "grant", "auditor", "audit")
            command = ["ledger", "check", "--router", servers.router_address, "--certs-dir",
                       servers.issue("auditor", "user:auditor")]
            cluster.wait_until("it may check", lambda: cluster.run([*command, "shop"])[0] == 0)
            self.assertEqual(cluster.run([*command, "other"])[:2], (5, ""))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
