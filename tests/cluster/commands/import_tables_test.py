#!/usr/bin/python3
"""`flotilla import` with the tables of other stores: prefixes, whole rows, and replaced keys."""

import json
import os
import pathlib
import random
import re
import subprocess
import sys
import unittest
from collections.abc import Iterable

import cluster
from cluster import Cluster, wait_until

sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
import flotilla  # noqa: E402
from flotilla.tuples import pack, unpack  # noqa: E402

WARNING = "may replace keys"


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

    def load(self, text: str, prefix: str, *options: str, piped: bool = True) -> str:
        path = pathlib.Path(self.c.path("table"))
        path.write_text(text)
        code, err = self.flotilla("import", "-" if piped else str(path), "--key-column", "id",
                                  "--prefix", prefix, *options, text=text if piped else "")
        self.assertEqual(code, 0, err)
        self.assertNotIn("not known whether", err)
        return err

    def stored(self, prefix: str) -> dict[str, str]:
        return {row.key.decode(): row.text for row in self.db.scan(prefix)}

    def test_whole_rows_are_written_in_stripes_under_a_prefix(self) -> None:
        self.load(table(range(4500)), "whole/", "--stripe-bytes", "10000", piped=False)
        self.assertEqual({key: json.loads(row) for key, row in self.stored("whole/").items()},
                         {f"whole/{i:05}": {"id": f"{i:05}", "town": "Graz"} for i in range(4500)})

    def test_a_prefix_is_a_tuple_or_escaped_by_a_flag(self) -> None:
        documents = '{"id":17}\n{"id":"a"}\n'
        self.assertNotIn(WARNING, self.load(documents, '("books")', "--tuple"))
        self.assertIn('such as ("books", "a").', self.load(documents, '("books")', "--tuple"))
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

    def test_a_column_named_value_is_the_value_unless_whole_rows_are_asked_for(self) -> None:
        text = "id,value,unit\n1,007,kg\n"
        self.assertIn("--whole-rows", self.load(text, "value/a"))
        self.assertNotIn("--whole-rows", self.load(text, "value/b", "--whole-rows"))
        self.assertEqual(self.stored("value/"),
                         {"value/a1": "007", "value/b1": '{"id":"1","value":"007","unit":"kg"}'})

    def test_its_own_rows_and_its_neighbours_raise_no_alarm(self) -> None:
        ids = list(range(1, 3500))
        orders = ids, ids[::-1], random.Random(1).sample(ids * 2, 2 * len(ids))
        self.db.put("own/00000", "below")
        self.db.put("own/03499\0", "above")
        for order in orders:
            for piped in True, False:
                err = self.load(table(order), "own/", "--stripe-bytes", "9000", piped=piped)
                self.assertNotIn(WARNING, err)
                self.assertEqual(self.flotilla("delete-span", "own/00001", "own/03499")[0], 0)
                self.db.delete("own/03499")

    def test_any_key_that_it_replaces_is_warned_of_once(self) -> None:
        ids = list(range(2500))
        for order, old in (ids, 0), (ids, 1000), (ids, 2499), (ids[::-1], 0), (ids[::-1], 1499):
            for piped in True, False:
                prefix = f"old/{order[0]}/{old}/{piped}/"
                self.db.put(f"{prefix}{old:05}", "old")
                err = self.load(table(order), prefix, piped=piped)
                self.assertRegex(err, f"{WARNING}.* {prefix}{old:05}\\. ")
        self.assertEqual(self.load(table(ids), prefix).count(WARNING), 1)

    def test_a_key_is_found_behind_deleted_ones(self) -> None:
        self.load(table(range(20000)), "gone/")
        self.assertEqual(self.flotilla("delete-span", "gone/", "gone/19999")[0], 0)
        self.assertIn(WARNING, self.load(table([0, 19999]), "gone/"))

    def test_a_run_that_resumes_raises_no_alarm(self) -> None:
        text = table(random.Random(1).sample(range(1200), 1200))
        code, err = self.flotilla("import", "--key-column", "id", "--prefix", "resume/",
                                  text=text + "wrong\n")
        self.assertEqual(code, 1, err)
        advice = re.findall(r"resume with (.*)", err)[0].split()
        for options in advice, ["--from-line", "2"], ["--request-id", "earlier"]:
            self.assertNotIn(WARNING, self.load(text + "00600x,Lund\n", "resume/", *options))

    def test_a_run_that_skips_a_title_is_warned(self) -> None:
        self.db.put("title/00001", "old")
        self.assertIn(WARNING, self.load("Towns,2026\n" + table([1]), "title/", "--from-line", "2"))

    def test_a_user_who_may_only_write_imports(self) -> None:
        self.c.issue("loader", "user:loader")
        for words in ("user add loader", "role add loader", "user grant loader loader",
                      "role grant loader write blind/"):
            self.c.admin(*words.split())
        wait_until("the grant holds",
                   lambda: self.flotilla("put", "blind/00001", "old", user="loader")[0] == 0)
        code, err = self.flotilla("import", "--key-column", "id", "--prefix", "blind/",
                                  text=table(range(1500)), user="loader")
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
