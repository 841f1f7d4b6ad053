#!/usr/bin/python3
"""`flotilla ledger archive` leaves opening entries, and loses nothing."""

# Takes about 10 s.

import os
import pathlib
import re
import subprocess
import threading
import unittest
import unittest.mock
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import cluster
import s3_mock
from histories import command, content, entries, fill, flotilla, movements
from ledger_rows import prove

add = flotilla.add


class Bucket(s3_mock.Server):
    """It returns wrong bytes for the file with that ending."""

    garbled = "none"

    def answer(self, request: Any, sent: bytes) -> Any:
        code, body, headers = super().answer(request, sent)
        if request.command == "GET" and request.path.endswith(self.garbled):
            body = body.replace(b"rent", b"tent")
        return code, body, headers


class Archive(unittest.TestCase):
    servers: Any
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        splits = "@ledger:shop/a:ada/held,@ledger:shop/d:"
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys=splits))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))

    def setUp(self) -> None:
        self.directory = pathlib.Path(self.servers.path(self.id()))

    def archive(self, *words: Any, until: Any = "now", code: int = 0) -> str:
        return command(self.servers, "ledger", "archive", *words, "--until", until,
                       "--to", self.directory, code=code)

    def import_files(self) -> None:
        for file in self.directory.glob("*.jsonl"):
            self.assertNotIn("rewritten", command(self.servers, "import", file))

    def test_journals_get_opening_entries_and_their_files_bring_the_rest_back(self) -> None:
        first = self.db.write(*(add("acct/a", 1, note=f"n{n}") for n in range(2100))).version
        second = self.db.write(add("acct/a", 5, note="x"), add("acct/ab", 7, note=b"\xff")).version
        self.db.write(add("acct/a", -3, note="stays"), flotilla.put("acct/aa", "no journal"))
        before = {key: content(entries(self.db, key)) for key in ("acct/a", "acct/ab")}

        self.assertIn("archived 2100 rows", self.archive("--key", "acct/a", until=first))
        self.assertEqual(content(entries(self.db, "acct/ab")), before["acct/ab"])
        self.assertIn("archived 2 rows", self.archive("--prefix", "acct/", until=second))
        self.assertIn("archived 0 rows", self.archive("--prefix", "acct/", until=first))
        self.assertEqual([(e.origin, e.delta, e.sum, e.gap) for e in entries(self.db, "acct/a")],
                         [("opening", 2105, 2105, False), ("added", -3, 2102, False)])
        self.assertEqual([self.db.balance("acct/a", at, allow_inexact=True).exact
                          for at in (first, second)], [False, True])
        self.assertRaises(flotilla.Inexact, self.db.balance, "acct/a", first)
        self.assertRaises(flotilla.Inexact, self.db.statement, "acct/a", until=first)
        self.assertIn("archived",
                      command(self.servers, "ledger", "counter-balance", "acct/a", "--at", first,
                              code=1))

        self.import_files()
        self.assertEqual({key: content(entries(self.db, key)) for key in before}, before)

    def test_the_figures_of_an_archived_moment_come_only_on_request(self) -> None:
        shop = self.db.ledger("past")
        fill(shop)
        at = shop.transfer("first", {"ada": -1, "bob": 1}).version
        shop.transfer("second", {"ada": -1, "bob": 1})
        self.archive("past")
        reads: list[Any] = [lambda **more: shop.account("ada", at, **more),
                            lambda **more: shop.trial_balance(at=at, **more),
                            lambda **more: list(shop.accounts(at=at, **more)),
                            lambda **more: list(shop.statement("ada", until=at, **more)),
                            lambda **more: list(shop.transfers(until=at, **more))]
        for read in reads:
            self.assertRaisesRegex(flotilla.Inexact, "allow_inexact", read)
            read(allow_inexact=True)
        for name, *rest in (("account", "ada", "--at"), ("accounts", "--at"),
                            ("trial-balance", "--at"), ("entries", "ada", "--until"),
                            ("transfers", "--until")):
            words = ["ledger", name, "past", *rest, at, "--csv" if name != "account" else "--json",
                     "--router", self.servers.router_address]
            code, out, error = cluster.run(words)
            self.assertEqual((code, out, "--allow-inexact" in error), (1, "", True), name)
            self.assertNotEqual(cluster.run([*words, "--allow-inexact"])[1], "")
        for name, *rest in ["account", "ada"], ["trial-balance"], ["entries", "ada"]:
            command(self.servers, "ledger", name, "past", *rest)

    def test_encrypted_files_come_back_only_with_their_key(self) -> None:
        key, other = (pathlib.Path(self.servers.path(name)) for name in ("key", "other-key"))
        for path in key, other:
            path.touch(0o600)
            path.write_text(os.urandom(32).hex())
        books = self.db.ledger("sealed")
        fill(books)
        before = movements(books, "ada")
        self.assertIn("is empty", self.archive("sealed", "--key-file", "", code=2))
        self.archive("sealed", "--key-file", f"{key}.missing", code=2)
        self.assertEqual(movements(books, "ada"), before)

        words = ["ledger", "archive", "sealed", "--until", "now", "--to", str(self.directory),
                 "--router", self.servers.router_address]
        subprocess.run([cluster.BIN, *words], check=True,
                       env={**cluster.environment(), "FLOTILLA_KEY_FILE": str(key)})
        file, = self.directory.glob("*.jsonl*")
        self.assertEqual(file.suffix, ".enc")
        self.assertNotIn(b"sealed", file.read_bytes())
        cut = self.directory / "cut"
        cut.write_bytes(file.read_bytes()[:-1])
        self.assertIn("with --key-file", command(self.servers, "import", file, code=1))
        for source, given, text in ((file, other, "wrong key"), (cut, key, "cut off"),
                                    (other, key, "not encrypted")):
            self.assertIn(text,
                          command(self.servers, "import", source, "--key-file", given, code=1))
        self.assertEqual(len(movements(books, "ada")), 1)
        command(self.servers, "import", file, "--key-file", key)
        self.assertEqual(movements(books, "ada"), before)
        prove(self.servers, "sealed")

    def test_a_ledger_stays_sound_under_load_and_through_a_kill(self) -> None:
        shop = self.db.ledger("shop")
        fill(shop, purchases=1100)
        before = {account: movements(shop, account) for account in ("world", "ada", "bob")}
        until = before["ada"][-20][0]
        stop = threading.Event()

        def pay() -> int:
            count = 0
            while count == 0 or not stop.wait(0.005):
                shop.authorize(f"hold-{count}", {"ada": -2, "bob": 2})
                shop.post(f"post-{count}", f"hold-{count}")
                count += 1
            return count

        with ThreadPoolExecutor() as pool:
            paying = pool.submit(pay)
            try:
                words = ["ledger", "archive", "shop", "--until", str(until), "--file-bytes", "1",
                         "--to", str(self.directory), "--router", self.servers.router_address]
                with subprocess.Popen([cluster.BIN, *words], env=cluster.environment()) as doomed:
                    cluster.wait_until("a file", lambda: any(self.directory.glob("*.jsonl")),
                                       poll_s=0.001)
                    doomed.kill()
                prove(self.servers, "shop")
                self.archive("shop", until=until)
            finally:
                stop.set()
        self.assertEqual(len(movements(shop, "ada")), 1 + 19 + 2 * paying.result())
        _, _, _, _, posted, held = before["ada"][-20]
        self.assertEqual(movements(shop, "ada")[:20],
                         [(until, None, "opening", posted, posted, held), *before["ada"][-19:]])
        past = [shop.account("ada", at, allow_inexact=True) for at in (until - 1, until)]
        self.assertEqual([account and account.exact for account in past], [False, True])
        for after, end, exact in ((until - 1, None, False), (None, until - 1, False),
                                  (until, None, True), (None, None, True)):
            statement = shop.statement("ada", after=after, until=end, allow_inexact=not exact)
            list(statement)
            self.assertEqual(statement.exact, exact, (after, end))
        self.assertTrue(shop.transfer("buy-0", {"ada": -1, "bob": 1}).replayed)
        shop.void("open")
        prove(self.servers, "shop")

        self.archive("shop", "--account", "bob")
        self.assertEqual([len(movements(shop, each)) > 1 for each in ("ada", "bob")], [True, False])
        prove(self.servers, "shop")
        self.import_files()
        for account, found in before.items():
            self.assertEqual(movements(shop, account)[:len(found)], found)
        prove(self.servers, "shop")

    def test_only_entries_that_fit_their_ledger_come_back(self) -> None:
        shop = self.db.ledger("mended")
        fill(shop)
        moment = prove(self.servers, "mended")["version"]
        shop.transfer("wrong", {"ada": -7, "bob": 7})
        shop.transfer("right", {"ada": -1, "bob": 1})
        untouched = movements(shop, "world")
        self.archive("mended")
        stale, = self.directory.glob("*.jsonl")
        command(self.servers, "ledger", "go-back", "mended", "--to", moment, "--leave-out", "wrong",
                "--save", self.directory / "saved")
        self.assertIn("do not fit", command(self.servers, "import", stale, code=1))
        prove(self.servers, "mended")
        self.assertEqual(movements(shop, "world"), untouched)

        shop.transfer("last", {"ada": -1, "bob": 1})
        before = movements(shop, "ada")
        self.archive("mended")
        for file in sorted(self.directory.glob("*.jsonl")):
            command(self.servers, "import", file, code=int(file == stale))
            prove(self.servers, "mended")
        self.assertEqual(movements(shop, "ada"), before)

        command(self.servers, "ledger", "drop", "mended", "--yes")
        command(self.servers, "import", stale, code=1)
        self.assertEqual([row.key for row in self.db.scan("@ledger:mended/")], [b"@ledger:mended/"])

    def test_entries_stay_unless_their_file_reads_back(self) -> None:
        self.db.write(add("cloud/a", 1, note="rent"), add("cloud/b", 2, note="rent"))
        bucket = self.enterContext(Bucket())
        clean = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        self.enterContext(unittest.mock.patch.dict(
            os.environ, clean, clear=True, AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="secret"))
        words = ["ledger", "archive", "--prefix", "cloud/", "--until", "now", "--file-bytes", 1,
                 "--to", "s3://b/books", "--s3-endpoint", bucket.endpoint, "--s3-region", "here"]

        def origins() -> list[str]:
            return [entries(self.db, key)[0].origin for key in ("cloud/a", "cloud/b")]

        bucket.garbled = "-000002.jsonl"
        self.assertIn("differs from what was written", command(self.servers, *words, code=1))
        self.assertEqual(origins(), ["opening", "added"])
        command(self.servers, *words)
        self.assertEqual(origins(), ["opening", "opening"])

    def test_gaps_are_not_archived_in_silence(self) -> None:
        self.db.put("gappy", "5")
        self.db.write(add("gappy", 1, note="after a put"))
        self.assertIn("only the files show from now on: 1", self.archive("--key", "gappy"))

    def test_the_manual_runs_as_printed(self) -> None:
        servers = self.enterContext(cluster.Cluster(nodes=1, ranges=1))
        db = self.enterContext(flotilla.Client(servers.router_address, timeout=60))
        fill(db.ledger("shop"))
        db.write(add("stock/depot", 100, note="opened"))
        script = 'flotilla() { "$0" "$@"; }\n'
        for page, heading in (("journals", "Archiving"), ("ledger/operating", "Archiving"),
                              ("ledger/operating", "Copying")):
            text = pathlib.Path(cluster.ROOT, f"docs/{page}.md").read_text()
            section = text.split(f"\n## {heading}")[1].split("\n## ")[0]
            script += "".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL))
        printed = subprocess.check_output(
            ["bash", "-e", "-c", script, os.path.abspath(cluster.BIN)], cwd=servers.directory,
            text=True, timeout=300, env={**cluster.environment(), "FLOTILLA_TIMEOUT_MS": "60000",
                                         "FLOTILLA_ROUTER": servers.router_address})
        self.assertIn("\topening", printed)
        self.assertTrue(all(entry.imported for entry in db.ledger("shop").statement("ada")))

    def test_mistakes_are_refused(self) -> None:
        self.db.ledger("small").open("ada", "EUR")
        mistakes: tuple[tuple[list[str], int, str], ...] = (
            ([], 2, "give one of"), (["small", "--key", "a"], 2, "give one of"),
            (["small", "--account", ""], 2, "is empty"), (["acct/a"], 2, "give --key"),
            (["--prefix", "@ledger:small/"], 2, "belongs to a ledger"),
            (["--prefix", "@"], 1, "ledgers are left out"), (["none"], 1, "no ledger"),
            (["small", "--account", "bob"], 1, "no account"),
            (["--key", "none"], 1, "no journal"))
        for words, code, text in mistakes:
            with self.subTest(words):
                self.assertIn(text, self.archive(*words, code=code))
        self.assertIn("only reached", self.archive("small", until="2140-01-01 00:00", code=2))


class Permissions(unittest.TestCase):
    def test_ledger_admin_suffices_and_ledger_does_not(self) -> None:
        servers = self.enterContext(cluster.Cluster(nodes=1, ranges=1, secure=True))
        for user, permission in ("loader", "write"), ("keeper", "ledger-admin"), ("till", "ledger"):
            servers.issue(user, f"user:{user}")
            servers.admin("user", "add", user)
            servers.admin("role", "add", user)
            servers.admin("role", "grant", user, permission, "@ledger:shop/")
            servers.admin("user", "grant", user, user)
        servers.wait_granted("till", "@ledger:shop/")  # the last grant comes with all the others
        servers.make_current()
        db = self.enterContext(flotilla.Client(servers.router_address, timeout=60,
                                               certs_dir=servers.certs("root")))
        fill(db.ledger("shop"))
        directory = pathlib.Path(servers.path("archive"))
        words = ["ledger", "archive", "shop", "--until", "now", "--to", directory, "--certs-dir"]
        self.assertIn("ledger-admin", command(servers, *words, servers.certs("till"), code=5))
        self.assertFalse(directory.exists())
        command(servers, *words, servers.certs("keeper"))
        self.assertEqual([each[2] for each in movements(db.ledger("shop"), "ada")], ["opening"])

        for file in directory.glob("*.jsonl"):  # without `read`
            command(servers, "import", file, "--may-damage-ledgers",
                    "--certs-dir", servers.certs("loader"))
        self.assertEqual(movements(db.ledger("shop"), "ada")[0][1], "fund")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
