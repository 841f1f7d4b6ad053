#!/usr/bin/python3
"""`flotilla restore` into new clusters and a live one, from an encrypted backup of a lost one."""


import json
import os
import pathlib
import tempfile
import time
import unittest

import cluster
from backups import PATIENCE_S, Backup, stored_rows
from cluster import run
from dev_cluster import lines

RESERVE = ["--add", "a/sum +5", "--insert", "z/first 5", "--request-id", "before"]
INSERT = ["--insert", "a/new 1", "--request-id", "inserted"]
REFUSED = ["--add", "a/sum -1 min 0", "--request-id", "refused"]
LOST = ["--add", "a/sum +7", "--request-id", "after"]
AUDIT = ["run", "audit", "--to", "-", "--once"]


def client(servers, *arguments):
    return run([*arguments, "--router", servers.router_address])


def write(servers, *options):
    code, out, err = client(servers, "write", "--json", *options)
    assert code == 0, out + err
    return int(json.loads(out)["version"])


def pay(servers, key, amount):
    """Each amount makes other steps, so only the key's record can tell a repeat."""
    code, out, err = client(servers, "write", "--json", "--idempotency-key", key,
                            "--fingerprint", key,
                            "--add", f"z/paid {amount} min 0", "--result", amount)
    assert code in (0, 1), out + err
    return json.loads(out)


def pay_in_scope(servers, key, amount):
    return write(servers, "--idempotency-key", key, "--scope", "z/scope", "--add", "a/scope 1",
                 "--add", f"z/scope {amount}", "--fingerprint", key)


def hold(servers, *words):
    code, out, err = client(servers, "hold", *words, "--json", "--idempotency-key", words[0],
                            "--fingerprint", words[0])
    assert code == 0, out + err
    return json.loads(out)


def feed(servers, *arguments):
    return run(["feed", *arguments, "--placement", servers.placement_address])


class Restore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for name in "key", "wrong":
            (directory / name).write_text(os.urandom(32).hex())
            (directory / name).chmod(0o600)
        (directory / "rows").write_bytes(lines("k/", 2500))
        cls.directory = directory
        cls.backup = Backup(str(directory / "backup"), ["--key-file", directory / "key"])
        with cluster.Cluster(nodes=1, ranges=2, split_keys="m") as c:
            c.admin("user", "add", "ada")
            assert client(c, "import", directory / "rows")[0] == 0
            assert client(c, "write", *REFUSED)[0] == 1
            cls.inserted = write(c, *INSERT)
            cls.paid = {"declined": pay(c, "declined", -1), "early": pay(c, "early", 10)}
            cls.scoped = {"early": pay_in_scope(c, "early", 1)}
            cls.hold = hold(c, "reserve", "1h", "--add", "z/seats -1")["id"]
            assert cls.backup.agent(c, "--keep-history").launch().wait(PATIENCE_S) == 0
            assert feed(c, *AUDIT)[0] == 0
            write(c, "--delete", "k/00007")
            cls.paid["late"] = pay(c, "late", 20)
            cls.scoped["late"] = pay_in_scope(c, "late", 2)
            cls.confirmed = hold(c, "confirm", cls.hold)["version"]
            cls.moment = write(c, *RESERVE)
            cls.rows = stored_rows(c)
            pay(c, "lost", 40)
            pay_in_scope(c, "lost", 4)
            cls.lost = write(c, *LOST)
            assert cls.backup.agent(c).launch().wait(PATIENCE_S) == 0
        cls.base = max(directory.glob("backup/piece/*"), key=lambda path: path.stat().st_size)

    def refused(self, servers, words, *options, code=1, key="key"):
        result = run(["restore", "--from", self.backup.url, "--key-file", self.directory / key,
                      "--placement", servers.placement_address, *options])
        self.assertEqual(result[:2], (code, ""), result)
        self.assertRegex(result[2], words)

    def refuses_damage(self, servers, *options, offset=-1):
        good = self.base.read_bytes()
        damaged = bytearray(good)
        damaged[offset] ^= 1
        try:
            self.base.write_bytes(damaged)
            self.refused(servers, self.base.name + " is damaged", *options)
            self.base.unlink()
            self.refused(servers, self.base.name + " is missing", *options)
        finally:
            self.base.write_bytes(good)

    def expect_keys_restored(self, c):
        """`early` and `declined` are in the backup's first piece, and `late` is in the second."""
        self.assertEqual(self.paid["declined"]["refusal"], "bound")
        for key, first in self.paid.items():
            again = pay(c, key, 1000)
            self.assertTrue(again["replayed"], key)
            for field in "refusal", "version", "numbers", "result":
                self.assertEqual(again.get(field), first.get(field), (key, field))
        self.assertEqual({key: pay_in_scope(c, key, 1000) for key in self.scoped}, self.scoped)
        self.assertGreater(pay_in_scope(c, "lost", 5), self.lost)
        self.assertEqual([pay(c, "lost", n)["replayed"] for n in (50, 60)], [False, True])
        self.assertEqual(hold(c, "reserve", "1h", "--add", "z/seats -2")["id"], self.hold)
        self.assertEqual(hold(c, "confirm", self.hold)["version"], self.confirmed)
        self.assertEqual([client(c, "get", key)[1].strip() for key in ("z/paid", "z/seats")],
                         ["80", "-1"])

    def test_a_new_cluster_opens_only_when_complete_and_serves_each_retry_once(self):
        with cluster.Cluster(nodes=3, ranges=3, split_keys="k/01000,k/02000") as c:
            self.refused(c, "key", key="wrong")
            self.refused(c, "does not cover", "--at", "-1h")
            self.refused(c, "no date", "--at", "14:05", code=2)
            self.refuses_damage(c, "--at", self.lost)
            self.assertEqual(stored_rows(c), {})
            self.backup.restore(c, "--at", self.moment)
            self.assertEqual(stored_rows(c), self.rows)
            self.assertIn("ada", json.dumps(c.admin("user", "list")))
            self.assertEqual(write(c, *RESERVE), self.moment)
            self.assertEqual(write(c, *INSERT), self.inserted)
            self.assertEqual(client(c, "write", *REFUSED)[0], 1)
            self.assertGreater(write(c, *LOST), self.lost)
            self.assertEqual(client(c, "get", "a/sum")[1].strip(), "12")
            self.expect_keys_restored(c)
            self.assertIn("has broken the history",
                          client(c, "watch", "--after", self.lost, "--limit", 1)[2])
            self.refused(c, "finished already", "--at", self.moment)
            self.refused(c, "not empty")
            c.admin("check")
            self.assertIn("feed drop audit --forget", feed(c, *AUDIT)[2])
            self.assertEqual(feed(c, "drop", "audit", "--forget", "--yes")[0], 0)
            self.assertEqual(feed(c, *AUDIT)[0], 0)

    def test_a_hold_counts_from_the_opening_also_after_a_restart_and_an_extension(self):
        with cluster.Cluster(nodes=1, ranges=1) as c:
            began = time.monotonic()
            self.backup.restore(c, "--at", self.paid["late"]["version"])
            c.nodes[0].kill()
            c.nodes[0].start()
            for words in ["list"], ["show", self.hold], ["extend", self.hold, "1s"]:
                shown = json.loads(client(c, "hold", *words, "--json")[1])
                self.assertGreater(int(shown["left_ms"]) / 1000, 3600 - (time.monotonic() - began))

    def test_a_long_chain_is_merged_in_a_temporary_file(self):
        backup, temp = Backup(str(self.directory / "chain")), self.directory / "temp"
        with cluster.Cluster(nodes=1, ranges=1) as c:
            for i in range(67):  # a restore reads 64 increments at a time
                for words in (["write", "--put", f"k/{i} v", "--add", "sum +1", "--delete",
                               f"k/{i // 3 - 1}", "--router", c.router_address],
                              backup.agent(c, "--keep-history").arguments):
                    code, out, err = run(words, PATIENCE_S, program=cluster.PLAIN_BIN)
                    self.assertEqual(code, 0, out + err)
            rows = stored_rows(c)
        with cluster.Cluster(nodes=1, ranges=1) as c:
            with self.assertRaisesRegex(AssertionError, "choose another --temp-dir"):
                backup.restore(c, "--temp-dir", temp)
            temp.mkdir()
            backup.restore(c, "--temp-dir", temp)
            self.assertEqual(stored_rows(c), rows)
            self.assertEqual(list(temp.iterdir()), [])

    def test_a_prefix_goes_into_a_live_cluster_with_new_versions(self):
        with cluster.Cluster(nodes=1, ranges=2, split_keys="old/01500") as c:
            mine = write(c, "--put", "k/00001 mine", "--put", "k/extra mine")
            before = stored_rows(c)
            self.refused(c, "need --prefix", "--into", "old/", code=2)
            self.refused(c, "--overwrite", "--prefix", "k/")
            self.refused(c, "no key had this prefix", "--prefix", "q")
            self.refused(c, "4101 bytes", "--prefix", "k/", "--into", "x" * 4096)
            # Among the rows: a prefix is read only to its end, and the piece's index comes last.
            self.refuses_damage(c, "--prefix", "k/", "--overwrite", offset=100)
            self.assertEqual(stored_rows(c), before)
            self.backup.restore(c, "--prefix", "k/", "--into", "old/")
            self.backup.restore(c, "--hex", "--prefix", b"k/".hex(), "--overwrite")
            rows = stored_rows(c)
            self.assertEqual(rows.pop(b"k/extra"), (b"mine", mine))
            self.assertGreater(min(version for _, version in rows.values()), mine)
            self.assertEqual({key: value for key, (value, _) in rows.items()},
                             {prefix + key[2:]: b"v" for key in self.rows if key[:2] == b"k/"
                              for prefix in (b"k/", b"old/")})


if __name__ == "__main__":
    unittest.main(verbosity=2)
