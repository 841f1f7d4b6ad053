#!/usr/bin/python3
"""Journals and ledgers keep their statements when an import or a restore copies them."""

# Takes about 5 s.

import json
import pathlib
import re
import unittest
from collections.abc import Callable
from functools import partial
from typing import Any

import cluster
from histories import command, content, entries, fill, flotilla, movements
from ledger_rows import check, prefix_of, prove

add = flotilla.add
SECOND = 1000 << 18  # in versions
TRANSFERS = "fund", "posted", "posting", "voided", "open", "refund", "declined"


class Copies(unittest.TestCase):
    source: Any
    target: Any
    db: flotilla.Client
    copy: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.source, cls.target = (
            cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1, secure=False))
            for _ in range(2))
        cls.db, cls.copy = (cls.enterClassContext(flotilla.Client(each.router_address, timeout=60))
                            for each in (cls.source, cls.target))

    def export(self, prefix: str, servers: Any = None) -> pathlib.Path:
        file = pathlib.Path(self.source.path(self.id()))
        command(servers or self.source, "export", "--prefix", prefix, "--to", file)
        return file

    def test_a_journal_keeps_its_statement_and_takes_adds(self) -> None:
        versions = [self.db.write(add("moved/a", n, note="rent")).version for n in (9, -3, 1)]
        self.assertNotIn("rewritten", command(self.target, "import", self.export("moved/")))
        self.copy.write(add("moved/a", 1, note="first here"))
        found = entries(self.copy, "moved/a")
        self.assertEqual(content(found[:3]), content(entries(self.db, "moved/a")))
        self.assertEqual([(e.origin, e.gap) for e in found],
                         [("imported", False)] * 3 + [("added", False)])
        past = self.copy.balance("moved/a", versions[1])
        self.assertEqual((past.sum, past.exact), (6, True))
        shown = cluster.run(["ledger", "counter-statement", "moved/a",
                             "--router", self.target.router_address])
        self.assertEqual([line.split("\t")[5:] for line in shown[1].splitlines()],
                         [["imported"]] * 3 + [[]])

        command(self.source, "import", self.export("moved/", self.target), "--overwrite")
        self.assertEqual(content(entries(self.db, "moved/a")), content(found))

    def test_a_copy_hides_no_tampering(self) -> None:
        for key in "marked/put", "marked/back":
            self.db.write(add(key, 10, note="opened"))
        row, = self.db.scan(b"marked/put\0")
        self.db.put(row.key, row.value + b" by somebody else")
        unseen = self.db.put("marked/back", "50").version
        self.db.put("marked/back", "10")
        self.db.write(add("marked/back", 1, note="interest"))
        self.assertIn("marked as rewritten: 2",
                      command(self.target, "import", self.export("marked/")))
        self.assertTrue(entries(self.copy, "marked/put")[0].rewritten)
        self.assertTrue(entries(self.copy, "marked/back")[1].gap)
        self.assertFalse(self.copy.balance("marked/back", unseen, allow_inexact=True).exact)

    def test_a_changed_version_is_damage(self) -> None:
        self.db.write(add("changed/a", 1, note="opened"))
        file = self.export("changed/")
        file.write_text(file.read_text().replace('"version":"', '"version":"1'))
        self.assertIn("checksum", command(self.target, "import", file, code=1))

    def test_an_import_waits_for_a_source_that_was_ahead_or_refuses(self) -> None:
        def write_journal(key: bytes, version: int) -> pathlib.Path:
            name = key + b"\0j%016xffff" % (2**64 - 1 - version)
            rows = [{"key": key.decode(), "value": "70"},
                    {"key_hex": name.hex(), "value": "70 70 0 opened", "version": str(version)}]
            file = pathlib.Path(self.target.path("ahead"))
            file.write_text("".join(json.dumps(row) + "\n" for row in rows))
            return file

        now = self.copy.put("clock", "").version
        command(self.target, "import", write_journal(b"ahead", now + SECOND))
        self.assertGreater(min(row.version for row in self.copy.scan("ahead")), now + SECOND)
        self.copy.write(add("ahead", -10, note="rent"))
        self.assertEqual([(e.sum, e.gap) for e in entries(self.copy, "ahead")],
                         [(70, False), (60, False)])

        refusal = command(self.target, "import", write_journal(b"far", now + 3600 * SECOND), code=1)
        self.assertRegex(refusal, re.compile("at most 60 s.*nothing is imported", re.DOTALL))
        self.assertEqual(list(self.copy.scan("far")), [])
        self.assertLess(self.copy.put("clock", "").version, now + 3000 * SECOND)

    def expect_same_books(self, original: flotilla.Ledger, shop: flotilla.Ledger) -> None:
        prove(self.target, shop.name)
        for account in "world", "ada", "bob":
            self.assertEqual(movements(shop, account), movements(original, account))
        for name in TRANSFERS:
            self.assertEqual(shop.look_up(name), original.look_up(name))
        self.assertTrue(shop.transfer("fund", {"world": -10**5, "ada": 10**5}).replayed)
        shop.post("late", "open")
        shop.transfer("new", {"ada": -1, "bob": 1})
        shop.freeze("bob")
        self.assertEqual(movements(shop, "ada")[-1][1], "new")
        prove(self.target, shop.name)

    def test_a_ledger_keeps_its_books_and_is_not_overwritten(self) -> None:
        fill(self.db.ledger("shop"), purchases=400)
        file = self.export("@ledger:shop/")
        bare = file.with_suffix(".bare")
        bare.write_text("".join(file.read_text().splitlines(keepends=True)[1:-1]))
        self.assertIn("a whole export", command(self.target, "import", bare, code=1))
        self.assertIn("leave out", command(self.target, "import", file, "--from-line", 9, code=1))
        command(self.target, "import", file)
        self.expect_same_books(self.db.ledger("shop"), self.copy.ledger("shop"))
        self.assertIn("there is nothing to do", command(self.target, "import", file, code=1))
        prove(self.target, "shop")

    def test_a_part_of_a_ledger_is_not_imported(self) -> None:
        fill(self.db.ledger("cut"))
        file = self.source.path("part.jsonl")
        for span in (["@ledger:cut/", "@ledger:cut/t"], ["@ledger:cut/d", "@ledger:cut0"],
                     ["--prefix", "@ledger:cut/a:"]):
            command(self.source, "export", *span, "--to", file)
            self.assertIn("inside a ledger", command(self.target, "import", file, code=1))
        self.assertEqual(list(self.copy.scan(prefix_of("cut"))), [])

    def marker_while_copied(self, ledger: str) -> bytes:
        """It must have lain there when each row arrived."""
        prefix = prefix_of(ledger)
        markers = [self.copy.get(prefix, at=version)
                   for version in {row.version for row in self.copy.scan(prefix)}]
        self.assertEqual(markers, markers[:1] * len(markers))
        assert markers[0]
        return markers[0].value

    def test_a_half_copied_ledger_takes_no_call(self) -> None:
        shop, prefix = self.copy.ledger("half"), prefix_of("half")
        fill(shop)  # the router learns these terms, and will guess them
        before = movements(shop, "ada")
        file = self.export(prefix.decode(), self.target)
        self.copy.delete_span(prefix, may_damage_ledgers=True)
        command(self.target, "import", file)

        self.copy.put(prefix, self.marker_while_copied("half"), may_damage_ledgers=True)
        self.copy.delete_span(prefix + b"t:", may_damage_ledgers=True)
        calls: list[Callable[..., Any]] = [
            partial(shop.transfer, "fund", {"world": -10**5, "ada": 10**5}),
            partial(shop.open, "cy", "EUR"), partial(shop.void, "open"),
            partial(shop.look_up, "fund")]
        for call in calls:
            with self.assertRaises(flotilla.Error) as failure:
                call(timeout=0.2)
            self.assertNotIsInstance(failure.exception, flotilla.Declined)
        self.assertEqual(list(self.copy.scan(prefix + b"t:")), [])
        self.assertIn("half copied", check(self.target, "half")[0][0]["text"])

        command(self.target, "import", file, "--from-line", 3)
        self.assertEqual(movements(shop, "ada"), before)
        prove(self.target, "half")

    def test_a_restored_prefix_keeps_its_statements(self) -> None:
        fill(self.db.ledger("saved"))
        self.db.write(add("saved/a", 7, note="opened"))
        backup = self.source.path("backup")
        saved = cluster.run(["backup", "run", "--to", backup,
                             "--placement", self.source.placement_address])
        self.assertEqual(saved[0], 0, saved)
        for prefix, into in ("@ledger:saved/", "@ledger:restored/"), ("saved/", "restored/"):
            done = cluster.run(["restore", "--from", backup, "--prefix", prefix, "--into", into,
                                "--placement", self.target.placement_address])
            self.assertEqual(done[0], 0, done)
        self.assertRegex(self.marker_while_copied("restored"), b"^restore ")
        self.expect_same_books(self.db.ledger("saved"), self.copy.ledger("restored"))
        self.assertEqual(content(entries(self.copy, "restored/a")),
                         content(entries(self.db, "saved/a")))

    def restorer(self, ledger: str) -> Callable[..., Any]:
        fill(self.db.ledger(ledger))
        backup = self.source.path(ledger)
        saved = cluster.run(["backup", "run", "--to", backup,
                             "--placement", self.source.placement_address])
        self.assertEqual(saved[0], 0, saved)
        return lambda *words: cluster.run(["restore", "--from", backup, *words,
                                           "--placement", self.target.placement_address])

    def test_a_part_of_a_ledger_is_restored_only_as_a_repair(self) -> None:
        restore, prefix = self.restorer("part"), prefix_of("part")
        self.assertIn("only a part of a ledger", restore("--prefix", "@ledger:part/a:")[2])
        self.assertEqual(list(self.copy.scan(prefix)), [])
        self.assertEqual(restore("--prefix", prefix.decode())[0], 0)
        self.copy.delete_span(prefix + b"a:", may_damage_ledgers=True)
        self.assertEqual(restore("--prefix", "@ledger:part/a:")[0], 0)
        prove(self.target, "part")

    def test_a_repair_pauses_a_ledger_in_use(self) -> None:
        restore, prefix = self.restorer("live"), prefix_of("live")
        self.assertEqual(restore("--prefix", prefix.decode())[0], 0)
        for span, mode in ("@ledger:live/", "--missing-only"), ("@ledger:li", "--overwrite"):
            self.copy.delete_span(prefix + b"d:", may_damage_ledgers=True)
            self.assertEqual(restore("--prefix", span, mode)[0], 0)
            row = next(iter(self.copy.scan(prefix + b"d:")))
            self.assertIsNotNone(self.copy.get(prefix, at=row.version))
        # As a stopped copy of 0.5.0 leaves it.
        self.copy.put(prefix, "restore", may_damage_ledgers=True)
        self.assertEqual(restore("--prefix", prefix.decode(), "--missing-only")[0], 0)
        self.expect_same_books(self.db.ledger("live"), self.copy.ledger("live"))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
