#!/usr/bin/python3
"""After a raw deletion, a moment that is too early is refused, and the advised one works.
tests/layers/ledger/copier/vanished_test.c has the rules."""

# Takes about 10 s.

import re
import unittest
from pathlib import Path
from typing import Any

import cluster
from histories import command, fill, flotilla, movements
from ledger_rows import prefix_of, prove

PAYMENT = {"ada": -7, "bob": 7}


class Books(unittest.TestCase):
    node_options: tuple[object, ...] = ()
    servers: Any
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(
            cluster.Cluster(nodes=1, ranges=1, node_options=cls.node_options))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))

    def begin(self, name: str) -> None:
        self.name, self.shop = name, self.db.ledger(name)
        fill(self.shop)
        self.back_up()
        self.early = self.now()
        self.shop.transfer("late", PAYMENT)
        self.before = movements(self.shop, "ada")

    def now(self) -> int:
        return self.db.put("now", "").version

    def job(self, *words: Any, code: int = 0, at: Any = None) -> str:
        address = (at or self.servers).placement_address
        found, _, error = cluster.run([*map(str, words), "--placement", address])
        self.assertEqual(found, code, error)
        return str(error)

    def back_up(self, *flags: str) -> None:
        self.job("backup", "run", "--to", self.servers.path("backup"), "--keep-history", *flags)

    def restore(self, *flags: Any, prefix: str = "", code: int = 0, at: Any = None) -> str:
        return self.job("restore", "--from", self.servers.path("backup"), "--missing-only",
                        "--prefix", prefix or f"@ledger:{self.name}/", *flags, code=code, at=at)

    def go_back(self, moment: int, *flags: str, code: int = 0) -> str:
        return command(self.servers, "ledger", "go-back", self.name, "--to", moment,
                       "--save", self.servers.path("saved"), *flags, code=code)

    def delete(self) -> None:
        self.db.delete_span(prefix_of(self.name), may_damage_ledgers=True)

    def advised(self, refusal: str) -> int:
        found = re.search(r"too early: 1 later .* Choose version (\d+)", refusal)
        assert found, refusal
        return int(found[1])

    def expect_paid_once(self) -> None:
        self.assertTrue(self.shop.transfer("late", PAYMENT).replayed)
        self.assertEqual(movements(self.shop, "ada"), self.before)
        prove(self.servers, self.name)


class Vanished(Books):
    def test_going_back(self) -> None:
        self.begin("back")
        self.delete()
        moment = self.advised(self.go_back(self.early, code=1))
        self.assertEqual(list(self.db.scan(prefix_of("back"))), [])
        self.assertNotIn("are lost", self.go_back(moment))
        self.expect_paid_once()
        self.go_back(self.early)  # nothing is lost any more
        self.expect_paid_once()

    def test_an_import(self) -> None:
        self.begin("filed")
        file = self.servers.path("filed.jsonl")
        command(self.servers, "export", "--prefix", "@ledger:filed/", "--to", file)
        self.delete()
        command(self.servers, "import", file)
        self.shop.transfer("later", PAYMENT)
        self.delete()
        self.go_back(self.advised(command(self.servers, "import", file, code=1)))
        self.assertTrue(self.shop.transfer("later", PAYMENT).replayed)

    def test_an_import_that_is_joined_with_a_later_export(self) -> None:
        self.begin("joined")
        file, later = self.servers.path("joined.jsonl"), self.servers.path("later.jsonl")
        command(self.servers, "export", "--prefix", "@ledger:joined/", "--to", file)
        self.shop.transfer("later", PAYMENT)
        command(self.servers, "export", "--prefix", "now", "--to", later)
        Path(file).write_bytes(Path(file).read_bytes() + Path(later).read_bytes())
        self.delete()
        self.advised(command(self.servers, "import", file, code=1))

    def test_a_restore_beside_another_ledger(self) -> None:
        fill(self.db.ledger("pair-a"))
        self.begin("pair-b")
        self.db.ledger("pair-a").transfer("late", PAYMENT)
        self.delete()
        self.back_up()
        moment = self.advised(self.restore("--at", self.early, prefix="@ledger:pair", code=1))
        self.assertNotIn("not known", self.restore("--at", moment, prefix="@ledger:pair"))
        self.expect_paid_once()

    def delete_two_ledgers(self, stem: str) -> None:
        """Only the second has a transfer after the first backup. The first is replayed too."""
        fill(self.db.ledger(f"{stem}-a"))
        self.begin(f"{stem}-b")
        self.delete()
        self.db.delete_span(prefix_of(f"{stem}-a"), may_damage_ledgers=True)

    def expect_both_restored(self, stem: str, refusal: str) -> None:
        self.assertIn(f"ledger {stem}-b: That moment is too early", refusal)
        self.restore("--at", self.advised(refusal), prefix=f"@ledger:{stem}")
        self.expect_paid_once()
        prove(self.servers, f"{stem}-a")

    def test_a_second_deleted_ledger_is_replayed_from_the_cluster(self) -> None:
        self.delete_two_ledgers("watched")
        refusal = self.restore(prefix="@ledger:watched", code=1)
        self.back_up()
        self.expect_both_restored("watched", refusal)

    def test_a_second_deleted_ledger_is_replayed_from_the_backup(self) -> None:
        self.delete_two_ledgers("stored")
        self.back_up()
        refusal = self.restore("--at", self.early, prefix="@ledger:stored", code=1)
        self.expect_both_restored("stored", refusal)

    def test_a_backup_that_has_not_reached_the_transfer(self) -> None:
        self.begin("behind")
        self.delete()
        refusal = self.restore(code=1)
        self.assertIn("does not have that version yet", refusal)
        self.back_up()
        self.restore("--at", self.advised(refusal))
        self.expect_paid_once()

    def test_a_backup_that_has_not_reached_the_deletion(self) -> None:
        self.begin("between")
        self.back_up()
        self.delete()
        self.restore("--at", self.advised(self.restore("--at", self.early, code=1)))
        self.expect_paid_once()

    def test_a_ledger_that_has_begun_anew(self) -> None:
        self.begin("anew")
        self.delete()
        self.shop.open("world", "EUR", floor=None)
        command(self.servers, "ledger", "pause", "anew", "--deleted")
        self.back_up("--full")
        self.restore("--at", self.advised(self.restore("--at", self.early, code=1)))
        command(self.servers, "ledger", "resume", "anew")
        self.expect_paid_once()

    def test_consent_passes_a_later_file_that_cannot_be_read(self) -> None:
        self.begin("unread")
        self.back_up()
        backup = Path(self.servers.path("backup"))
        files = set(backup.rglob("*"))
        self.shop.transfer("later", PAYMENT)
        self.back_up()
        self.delete()
        for path in set(backup.rglob("*")) - files:
            if path.is_file() and path.read_bytes().startswith(b"FLOTPIEC"):
                aside = path.rename(self.servers.path(path.name))
                path.symlink_to(path)  # a loop, which not even root can open
                self.addCleanup(aside.replace, path)
        flags = ("--at", self.early, "--retry-for", 1)
        self.assertIn("give --accept-damage", refusal := self.restore(*flags, code=1))
        self.assertIn("later than the moment", refusal)
        self.restore(*flags, "--accept-damage")
        prove(self.servers, self.name)

    def test_copies_of_the_past_stay_possible(self) -> None:
        self.begin("past")
        self.delete()
        self.back_up()
        self.restore("--at", self.early, "--into", "@ledger:twin/")
        with cluster.Cluster(nodes=1, ranges=1) as other:
            self.restore("--at", self.early, at=other)
        self.advised(self.restore("--at", self.early, "--accept-damage"))
        self.assertIsNone(self.shop.look_up("late"))


class Gap(Books):
    node_options = ("--retention-s", 1, "--testing-short-retention")

    def retain(self, time: str) -> None:
        self.servers.admin("settings", "set", "retention", time, "--yes")

    def is_retained(self, moment: int) -> bool:
        return bool(cluster.run(["get", "now", "--at", str(moment),
                                 "--router", self.servers.router_address])[0] != 2)

    def test_what_the_cluster_retains_counts_after_the_backup_has_lost_touch(self) -> None:
        self.name, self.shop = "gap", self.db.ledger("gap")
        self.retain("1h")
        cluster.wait_until("the node has heard it",
                           lambda: "node_options_ignored" in self.servers.nodes[0].log())
        fill(self.shop)
        self.job("backup", "run", "--to", self.servers.path("backup"))
        self.shop.transfer("forgotten", PAYMENT)
        forgotten = self.now()
        self.job("backup", "run", "--to", self.servers.path("holds-the-rest"), "--keep-history")
        self.retain("")
        cluster.wait_until("the history is gone", lambda: not self.is_retained(forgotten), 60, 0.2)
        self.shop.transfer("late", PAYMENT)
        self.before = movements(self.shop, "ada")
        self.delete()
        self.go_back(self.advised(self.restore(code=1)))
        self.expect_paid_once()


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
