#!/usr/bin/python3
"""The commands that pause, drop and repair a ledger. tests/layers/ledger/copier/ has the rules."""

# Takes about 5 s.

import json
import pathlib
import unittest
from typing import Any

import cluster
from histories import command, fill, flotilla, movements
from ledger_rows import check, hash_of, prefix_of, prove


class Repairs(unittest.TestCase):
    servers: Any
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, ranges=1))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))

    def filled(self, name: str) -> flotilla.Ledger:
        fill(self.db.ledger(name))
        return self.db.ledger(name)

    def ledger(self, *words: Any, code: int = 0) -> str:
        return command(self.servers, "ledger", *words, code=code)

    def job(self, *words: Any, code: int = 0) -> str:
        found, out, error = cluster.run([*words, "--placement", self.servers.placement_address])
        self.assertEqual(found, code, error)
        return str(out if code == 0 else error)

    def expect_paused(self, causes: dict[str, str]) -> None:
        def is_told() -> bool:
            status = json.loads(self.job("admin", "status", "--json"))
            told = {each["name"]: each["cause"] for each in status["paused_ledgers"]}
            return bool(status["paused_ledgers_complete"]) and told == causes
        cluster.wait_until(f"the status names {causes}", is_told)

    def stop_halfway(self, name: str, key: bytes) -> None:
        """Puts back the marker under which that row was written, and deletes the row."""
        prefix = prefix_of(name)
        row = self.db.get(prefix + key)
        assert row
        marker = self.db.get(prefix, at=row.version)
        assert marker
        self.db.write(flotilla.put(prefix, marker.value), flotilla.delete(prefix + key),
                      may_damage_ledgers=True)

    def test_the_status_finds_a_pause_among_many_ledgers(self) -> None:
        self.db.write(*(flotilla.put(f"@ledger:tenant-{n}/d:ada", "") for n in range(300)),
                      may_damage_ledgers=True)
        shop = self.filled("zoo")
        self.assertIn("no ledger zo", self.ledger("pause", "zo", code=1))
        self.ledger("pause", "zoo")
        self.expect_paused({"zoo": "paused"})
        self.assertTrue(prove(self.servers, "zoo")["paused"])
        with self.assertRaises(flotilla.Error):
            shop.transfer("waits", {"ada": -1, "bob": 1}, timeout=0.2)
        self.assertIsNone(shop.look_up("waits"))
        for _ in range(2):
            self.ledger("resume", "zoo")
        self.expect_paused({})
        shop.transfer("waits", {"ada": -1, "bob": 1})

    def test_an_import_of_several_ledgers_refuses_all_or_goes_on(self) -> None:
        shops = [self.filled(name) for name in ("move-a", "move-b")]
        before = [movements(shop, "ada") for shop in shops]
        file = self.servers.path("moved.jsonl")
        self.ledger("pause", "move-a")
        command(self.servers, "export", "--prefix", "@ledger:move", "--to", file)
        self.ledger("drop", "move-a", code=1)
        self.ledger("drop", "move-a", "--yes")
        self.assertIn("move-b is here already", command(self.servers, "import", file, code=1))
        self.assertEqual(len(list(self.db.scan(prefix_of("move-a")))), 1)  # its marker
        self.ledger("drop", "move-b", "--yes")
        command(self.servers, "import", file)
        self.stop_halfway("move-b", b"d:ada")
        self.assertIn("half copied", self.ledger("resume", "move-b", "--accept-damage", code=1))
        command(self.servers, "import", file)
        self.assertEqual([movements(shop, "ada") for shop in shops], before)
        self.expect_paused({})

    def test_an_import_of_damaged_ledgers_goes_on_between_their_openings(self) -> None:
        for name in "hurt-a", "hurt-b":
            self.filled(name)
        self.db.put("@ledger:hurt-a/a:ada/available", "7", may_damage_ledgers=True)
        file = self.servers.path("hurt.jsonl")
        command(self.servers, "export", "--prefix", "@ledger:hurt", "--to", file)
        self.db.delete_span("@ledger:hurt", may_damage_ledgers=True)
        command(self.servers, "import", file, "--accept-damage")
        self.stop_halfway("hurt-b", b"d:ada")
        self.assertIn("hurt-a is damaged", command(self.servers, "import", file, "--accept-damage"))
        prove(self.servers, "hurt-b")

    def test_going_back_keeps_later_calls_and_saves_the_damage(self) -> None:
        shop, folder = self.filled("back"), pathlib.Path(self.servers.path("saved"))
        sound_at = prove(self.servers, "back")["version"]
        also = [flotilla.add("sold", 1)]
        fare = shop.post("fare", "open", also=also)
        before = movements(shop, "ada")
        self.db.put("@ledger:back/a:ada/available", "7777777", may_damage_ledgers=True)
        shop.transfer("theft", {"ada": -10**6, "world": 10**6})
        go_back = ["go-back", "back", "--save", folder, "--leave-out", "theft"]
        self.assertIn("theft is left out", self.ledger(*go_back, "--to", sound_at))
        self.stop_halfway("back", b"a:ada/available")
        self.expect_paused({"back": "go-back"})
        self.ledger(*go_back, "--to", "-1s")
        prove(self.servers, "back")
        with self.assertRaisesRegex(flotilla.Declined, "a repair of the ledger has left it out"):
            shop.transfer("theft", {"ada": -10**6, "world": 10**6})
        self.assertEqual(movements(shop, "ada"), before)
        self.assertEqual(shop.post("fare", "open", also=also).version, fare.version)
        self.assertEqual([row.value for row in self.db.scan("sold")], [b"1"])

        _, damaged = sorted(folder.iterdir())
        self.ledger("drop", "back", "--yes")
        self.assertIn("damaged at the source", command(self.servers, "import", damaged, code=1))
        command(self.servers, "import", damaged, "--accept-damage")
        self.assertIsNotNone(shop.look_up("theft"))

    def test_a_restore_keeps_its_moment_and_returns_no_spent_money(self) -> None:
        shop = self.filled("old")
        back_up = ["backup", "run", "--to", self.servers.path("backup"), "--keep-history"]
        restore = ["restore", "--from", self.servers.path("backup"), "--prefix", "@ledger:old/"]
        copy = [*restore, "--into", "@ledger:twin/", "--json"]
        self.job(*back_up)
        moment = json.loads(self.job(*copy))["version"]
        self.stop_halfway("twin", b"d:ada")
        shop.transfer("spent", {"ada": -9000, "bob": 9000})
        self.job(*back_up)
        self.assertEqual(json.loads(self.job(*copy))["version"], moment)
        prove(self.servers, "twin")
        self.assertIsNone(self.db.ledger("twin").look_up("spent"))

        before = movements(shop, "ada")
        for mode in "--overwrite", "--missing-only":
            self.db.delete_span("@ledger:old/a:", may_damage_ledgers=True)
            self.job(*restore, mode, "--at", moment)
            self.assertEqual(movements(shop, "ada"), before)
        self.db.delete_span("@ledger:old/t:", may_damage_ledgers=True)
        self.assertIn(": spent.", self.job(*restore, "--overwrite", "--at", moment, code=1))
        self.job(*restore[:-1], "@ledger:", "--overwrite", "--leave-out", "spent", code=2)
        self.job(*restore, "--overwrite", "--at", moment, "--leave-out", "spent")
        self.assertEqual(movements(shop, "ada"), before[:-1])
        self.job(*restore, "--overwrite")
        self.assertTrue(shop.transfer("spent", {"ada": -9000, "bob": 9000}).replayed)

    def test_a_drop_prints_the_version_that_undoes_it(self) -> None:
        shop, backup = self.filled("slip"), self.servers.path("before-the-slip")
        before = movements(shop, "ada")
        self.job("backup", "run", "--to", backup, "--keep-history")
        said = self.ledger("drop", "slip", "--yes")
        version = said.split("the version before the deletion is ")[1].split()[0]
        restore = "restore", "--from", backup, "--prefix", "@ledger:slip/", "--missing-only"
        self.job("backup", "run", "--to", backup, "--keep-history")
        self.assertIn(f"--at {version}", self.job(*restore, code=1))
        self.ledger("pause", "slip", "--deleted")
        self.job("backup", "run", "--to", backup, "--keep-history")
        self.assertIn(f"--at {version}", self.job(*restore, code=1))
        self.assertIn("no key had", self.job(*restore[:4], "@ledger:never/", code=1))
        self.job("restore", "--from", backup, "--at", version, "--prefix", "@ledger:slip/",
                 "--missing-only")
        self.ledger("resume", "slip")
        self.assertEqual(movements(shop, "ada"), before)

    def test_a_dropped_name_stays_closed_and_disturbs_no_copy(self) -> None:
        shop, file = self.filled("shut"), self.servers.path("shut.jsonl")
        self.assertIn("stays closed", self.ledger("drop", "shut", "--yes"))

        def is_told_of_drop() -> bool:
            with self.assertRaises(flotilla.Error) as refused:
                shop.open("ada", "EUR", timeout=0.3)
            return "shut was dropped" in str(refused.exception)
        cluster.wait_until("a call is told of the drop", is_told_of_drop)
        for name, *more in (["accounts"], ["balance", "ada"], ["transfers"], ["trial-balance"],
                            ["check"]):
            said = cluster.run(["ledger", name, "shut", *more, "--timeout-ms", "60000",
                                "--router", self.servers.router_address])[2]
            self.assertIn("shut was dropped", said)
        self.expect_paused({})
        command(self.servers, "export", "--prefix", "@ledger:shut/", "--to", file)
        command(self.servers, "import", file)
        self.assertIn("go-back", self.ledger("resume", "shut", code=1))
        self.ledger("resume", "shut", "--accept-damage")
        shop.open("ada", "EUR")

    def test_the_advice_undoes_two_drops_without_consent(self) -> None:
        backup, pay = self.servers.path("twice-backup"), {"world": -1, "ada": 1}
        shop, versions = self.db.ledger("twice"), []
        self.job("backup", "run", "--to", backup, "--keep-history")
        for name in "first", "second", "third":
            shop.open("world", "EUR", floor=None)
            shop.open("ada", "EUR")
            shop.transfer(name, pay)
            if name != "third":
                said = self.ledger("drop", "twice", "--yes", "--accept-damage")
                versions.append(said.split("before the deletion is ")[1].split()[0])
        self.job("backup", "run", "--to", backup, "--keep-history")
        restore = "restore", "--from", backup, "--prefix", "@ledger:twice/", "--missing-only"
        self.assertIn(f"--at {versions[1]}", self.job(*restore, code=1))
        self.job(*restore, "--at", versions[1])
        self.assertIn(f"--at {versions[0]}", self.ledger("resume", "twice", code=1))
        self.job(*restore, "--at", versions[0])
        self.ledger("resume", "twice")
        for name in "first", "second", "third":
            self.assertTrue(shop.transfer(name, pay).replayed)

    def test_going_back_joins_a_dropped_ledger_with_its_new_beginning(self) -> None:
        shop, fund = self.filled("anew"), {"world": -10**5, "ada": 10**5}
        before = movements(shop, "ada")
        said = self.ledger("drop", "anew", "--yes", "--accept-damage")
        version = said.split("the version before the deletion is ")[1].split()[0]
        shop.open("world", "EUR", floor=None)
        shop.open("ada", "EUR")
        self.assertFalse(shop.transfer("fund", fund).replayed)
        shop.transfer("gift", {"world": -1, "ada": 1})

        self.ledger("pause", "anew", "--deleted")
        said = self.ledger("go-back", "anew", "--to", version, "--save", self.servers.path("anew"))
        self.assertIn("fund was booked twice", said)
        self.ledger("resume", "anew")
        self.assertTrue(shop.transfer("fund", fund).replayed)
        *old, new = movements(shop, "ada")
        self.assertEqual((old, new[1]), (before, "gift"))

    def test_a_deleted_ledger_is_told_its_ways_back(self) -> None:
        self.filled("gone")
        folder, backup = pathlib.Path(self.servers.path("gone")), self.servers.path("too-late")
        sound_at = prove(self.servers, "gone")["version"]
        router = "--router", self.servers.router_address, "--timeout-ms", "60000"
        self.assertIn("--wait-for-records",
                      cluster.run(["ledger", "redact", "gone", "ada", *router])[1])
        self.db.delete_span("@ledger:gone/", may_damage_ledgers=True)
        self.ledger("pause", "gone", "--deleted")
        self.assertIn("ledger drop", self.ledger("resume", "gone", code=1))
        self.job("backup", "run", "--to", backup)
        self.assertIn("give --at", self.job("restore", "--from", backup, "--prefix",
                                            "@ledger:gone/", "--missing-only", code=1))
        go_back = ["go-back", "gone", "--to", sound_at, "--save", folder]
        self.assertIn("too early", self.ledger(*go_back, code=1))  # it lacks the redaction
        code, out, error = cluster.run(["ledger", *go_back, "--accept-damage", *router])
        self.assertEqual(code, 0, error)
        self.assertIn("redacted since may be back", error)
        past, present = sorted(folder.iterdir())
        self.assertIn(f"of that moment in {past}", out)
        self.assertIn(f"found them in {present}", out)
        code, _, error = cluster.run(
            ["ledger", "archive", "gone", "--until", "now", "--to", folder, *router[:-1], "500"])
        self.assertEqual(code, 3, error)
        self.assertNotIn("unknown whether", error)
        self.ledger("resume", "gone")

    def test_going_back_takes_no_file_of_other_books(self) -> None:
        self.filled("mine")
        self.filled("theirs")
        folder = pathlib.Path(self.servers.path("mixed"))
        moment = prove(self.servers, "mine")["version"]
        go_back = "--to", moment, "--save", folder
        for _ in range(2):
            self.ledger("go-back", "theirs", *go_back)
        # Another cluster's ledger of the same name, as a whole export.
        with cluster.Cluster(nodes=1, ranges=1) as other, flotilla.Client(
                other.router_address, timeout=60) as db:
            fill(db.ledger("mine"))
            command(other, "export", "--prefix", "@ledger:mine/", "--to",
                    folder / f"mine-{moment}.jsonl")
        self.assertIn("another --save",
                      self.ledger("go-back", "mine", *go_back, "--accept-damage", code=1))

    def test_declines_alone_are_no_sound_ledger(self) -> None:
        self.filled("emptied")
        self.db.write(*(flotilla.delete(row.key) for row in self.db.scan(prefix_of("emptied"))
                        if hash_of("declined").encode() not in row.key), may_damage_ledgers=True)
        self.assertIn("no accounts", check(self.servers, "emptied")[0][0]["text"])


class Safeguards(unittest.TestCase):
    def test_the_copier_and_archives_need_no_consent(self) -> None:
        with cluster.Cluster(nodes=1, ranges=1) as servers, flotilla.Client(
                servers.router_address, timeout=60) as db:
            fill(db.ledger("shop"))
            before = movements(db.ledger("shop"), "ada")
            folder, file = pathlib.Path(servers.path("archive")), servers.path("shop.jsonl")
            command(servers, "delete", "@ledger:shop/d:ada", code=2)
            command(servers, "ledger", "archive", "shop", "--until", "now", "--to", folder)
            archive, = folder.glob("*.jsonl")
            command(servers, "ledger", "pause", "shop")
            self.assertIn("paused", command(servers, "import", archive, code=1))
            command(servers, "export", "--prefix", "@ledger:shop/", "--to", file)
            command(servers, "ledger", "drop", "shop", "--yes")
            for each in file, archive:
                command(servers, "import", each)
            self.assertEqual(movements(db.ledger("shop"), "ada"), before)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
