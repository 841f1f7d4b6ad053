#!/usr/bin/python3
"""`flotilla import` with the tables of other stores: prefixes, whole rows, and replaced keys."""

import json
import os
import pathlib
import random
import subprocess
import sys
import unittest
from collections.abc import Iterable

import cluster
from cluster import Cluster, wait_until

sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
import flotilla  # noqa: E402
from flotilla.tuples import pack, unpack  # noqa: E402


def table(ids: Iterable[int]) -> str:
    return "id,town\n" + "".join(f"{number:05},Graz\n" for number in ids)


class Tables(unittest.TestCase):
    c: Cluster
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="own/02000", secure=True))
        cls.db = cls.enterClassContext(
            flotilla.Client(cls.c.router_address, timeout=60, certs_dir=cls.c.certs("root")))

    def flotilla(self, *words: str, text: str = "", user: str = "root") -> tuple[int, str]:
        done = subprocess.run(
            [cluster.BIN, *words, "--router", self.c.router_address, "--timeout-ms", "120000",
             "--certs-dir", self.c.certs(user)], input=text, env=cluster.environment(),
            capture_output=True, text=True, timeout=300, check=False)
        return done.returncode, done.stderr

    def load(self, text: str, prefix: str, *options: str, piped: bool = True,
             expected: int = 0) -> str:
        path = pathlib.Path(self.c.path("table"))
        path.write_text(text)
        code, err = self.flotilla("import", "-" if piped else str(path), "--key-column", "id",
                                  "--prefix", prefix, *options, text=text if piped else "")
        self.assertEqual(code, expected, err)
        return err

    def stored(self, prefix: str) -> dict[str, str]:
        return {row.key.decode(): row.text for row in self.db.scan(prefix)}

    def test_whole_rows_are_written_in_stripes_under_a_prefix(self) -> None:
        self.load(table(range(4500)), "whole/", "--stripe-bytes", "10000", piped=False)
        self.assertEqual({key: json.loads(row) for key, row in self.stored("whole/").items()},
                         {f"whole/{i:05}": {"id": f"{i:05}", "town": "Graz"} for i in range(4500)})

    def test_a_prefix_is_a_tuple_or_escaped_by_a_flag(self) -> None:
        documents = '{"id":17}\n{"id":"a"}\n'
        self.load(documents, '("books")', "--tuple")
        self.assertIn('the key ("books", 17) already has',
                      self.load('{"id":17,"new":1}\n', '("books")', "--tuple", expected=1))
        self.load(table([7]), '("books", 1)', "--tuple")
        path = self.c.path("tuples")
        self.assertEqual(
            self.flotilla("export", "--tuple", "--prefix", '("books")', "--to", path)[0], 0)
        self.assertEqual(self.flotilla("import", path, "--tuple", "--prefix", '("copy")')[0], 0)
        self.assertEqual([unpack(row.key) for row in self.db.scan(pack(("copy",)))],
                         [("copy", "books", *rest) for rest in (["a"], [1, "00007"], [17])])
        self.load(table([7]), r"escaped\x00", "--escaped")
        self.assertEqual(list(self.stored("escaped")), ["escaped\x0000007"])
        for prefix in "books", '("bo"...)':
            self.assertEqual(self.flotilla("import", "--tuple", "--prefix", prefix)[0], 2)

    def test_a_column_named_value_needs_a_choice(self) -> None:
        text = "id,value,unit\n1,007,kg\n"
        self.assertIn("--whole-rows", self.load(text, "value/a", expected=1))
        self.load(text, "value/a", "--value-column", "value")
        self.assertNotIn("--whole-rows", self.load(text, "value/b", "--whole-rows"))
        self.assertEqual(self.stored("value/"),
                         {"value/a1": "007", "value/b1": '{"id":"1","value":"007","unit":"kg"}'})

    def test_only_overwrite_replaces_a_value(self) -> None:
        ids = list(range(1200))
        for order, old, piped in (ids, 1199, True), (ids[::-1], 700, False):
            prefix = f"old/{old}/"
            key, options = f"{prefix}{old:05}", ("--request-id", f"in_pieces_{old}")
            self.db.put(key, "old")
            err = self.load(table(order), prefix, *options, piped=piped, expected=1)
            self.assertRegex(err, f"the key {key} already has another value.*--overwrite")
            self.assertEqual(self.db.get(key).text, "old")
            self.load(table(order), prefix, *options, "--overwrite", piped=piped)
            self.assertEqual((len(self.stored(prefix)), "Graz" in self.db.get(key).text),
                             (1200, True))

    def test_the_same_rows_need_no_consent_and_are_not_written_again(self) -> None:
        ids = list(range(1500, 2700))
        self.load(table(ids[::2]), "own/")
        version = self.db.get("own/02698").version
        for piped in False, True:
            err = self.load(table(random.Random(1).sample(ids * 2, 2400)), "own/", piped=piped)
            self.assertIn("imported 1200 rows", err)
            self.assertEqual(len(self.stored("own/")), 1200)
        self.assertEqual(self.db.get("own/02698").version, version)

    def test_a_row_does_not_replace_an_earlier_one_unasked(self) -> None:
        for count, piped in (3, True), (1500, True), (2500, False):
            prefix = f"twice/{count}/"
            text = table(range(count, 0, -1)) + f"{count:05},Lund\n" + table(range(5000, 5999))[8:]
            err = self.load(text, prefix, piped=piped, expected=1)
            self.assertRegex(err, f"the key {prefix}{count:05} .*--overwrite")
            self.load(text, prefix, "--overwrite", piped=piped)
            self.assertIn("Lund", self.db.get(f"{prefix}{count:05}").text)

    def test_a_table_without_a_header_has_a_key_of_two_columns_and_quotes_as_text(self) -> None:
        words = ("import", "--columns", "shop,day,note", "--key-column", "shop,day",
                 "--value-column", "note", "--prefix", "notes/")
        text = 'a\t1\tplain\na\t2\t"Ahoy\nb\t1\t12"\n'
        code, err = self.flotilla(*words, text=text)
        self.assertEqual((code, self.stored("notes/")), (1, {"notes/a/1": "plain"}), err)
        self.assertRegex(err, "line 2: .*--quoting off")
        self.assertEqual(self.flotilla(*words, "--quoting", "off", text=text)[0], 0)
        self.assertEqual(self.stored("notes/"),
                         {"notes/a/1": "plain", "notes/a/2": '"Ahoy', "notes/b/1": '12"'})

    def test_a_user_who_may_only_write_imports_with_overwrite(self) -> None:
        self.c.issue("loader", "user:loader")
        for words in ("user add loader", "role add loader", "user grant loader loader",
                      "role grant loader write blind/"):
            self.c.admin(*words.split())
        wait_until("the grant holds",
                   lambda: self.flotilla("put", "blind/00001", "old", user="loader")[0] == 0)
        words = "import", "--key-column", "id", "--prefix", "blind/"
        code, err = self.flotilla(*words, text=table(range(1500)), user="loader")
        self.assertEqual((code, "--overwrite" in err), (5, True), err)
        code, err = self.flotilla(*words, "--overwrite", text=table(range(1500)), user="loader")
        self.assertEqual(code, 0, err)
        self.assertRegex(err, r"^(imported .*\n)+$")
        self.assertEqual(len(self.stored("blind/")), 1500)

    def test_an_export_takes_a_prefix_unless_it_has_a_journal(self) -> None:
        path = self.c.path("export")
        self.load(table(range(1500)), "from/")
        self.assertEqual(self.flotilla("export", "--prefix", "from/", "--to", path)[0], 0)
        self.assertEqual(self.flotilla("import", path, "--prefix", "copy/")[0], 0)
        self.assertEqual(len(self.stored("copy/from/")), 1500)
        self.db.write(flotilla.add("from/z", 1, journal=True))
        self.assertEqual(self.flotilla("export", "--prefix", "from/", "--to", path)[0], 0)
        code, err = self.flotilla("import", path, "--prefix", "refused/")
        self.assertEqual((code, self.stored("refused/")), (1, {}))
        self.assertRegex(err, "without --prefix\n.*nothing is imported")

    def test_the_advice_on_etcds_output_leads_to_its_bytes(self) -> None:
        row = {"key": "ZXRjZC9h", "create_revision": 2, "mod_revision": 2, "version": 1,
               "value": "bGl2ZQ==", "lease": 7}
        for line in {"header": {"revision": 2}, "kvs": [row]}, row:
            code, err = self.flotilla("import", text=json.dumps(line))
            self.assertEqual(code, 1, err)
            self.assertIn("--format etcd", err)
        code, err = self.flotilla("import", "--format", "etcd", text=(json.dumps(row) + "\n") * 2)
        self.assertEqual((code, err.count("never expire")), (0, 1), err)
        self.assertEqual(self.stored("etcd/"), {"etcd/a": "live"})
        code, err = self.flotilla("import", "--key-column", "key", "--value-column", "value",
                                  text=json.dumps(row))
        self.assertEqual((code, self.stored("ZXRjZC9h")), (0, {"ZXRjZC9h": "bGl2ZQ=="}))
        self.assertRegex(err, "base64.*--format etcd")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
