#!/usr/bin/python3
"""Imports and bulk puts write range by range, and an import still writes each row once."""

# Takes about 8 s.

import collections
import os
import pathlib
import random
import sys
import unittest
import unittest.mock

import cluster
from cluster import Cluster, run
from drivers import DRIVERS, Driver
from metrics import Growth

sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
import flotilla  # noqa: E402

Rows = list[tuple[str, str]]


def shuffled(prefix: str, count: int, repeats: int = 0) -> Rows:
    numbers = [*range(count), *range(repeats)]
    random.Random(count).shuffle(numbers)
    return [(f"{prefix}{number:04}", str(place)) for place, number in enumerate(numbers)]


class Loading(unittest.TestCase):
    c: Cluster
    db: flotilla.Client

    def crossings(self) -> Growth:
        return Growth("router_transactions_total", self.c.router, *self.c.nodes)

    def stored(self, prefix: str) -> dict[str, str]:
        return {row.key.decode(): row.text for row in self.db.scan(prefix)}

    def load(self, rows: Rows, *options: object, code: int = 0) -> str:
        path = pathlib.Path(self.c.directory, "rows.csv")
        path.write_text("key,value\n" + "".join(f"{key},{value}\n" for key, value in rows))
        got, _, err = run(["import", path, "--router", self.c.router_address,
                           "--timeout-ms", 60000, *options], timeout_s=300)
        self.assertEqual(got, code, err)
        return str(err)


class ManyRanges(Loading):
    @classmethod
    def setUpClass(cls) -> None:
        splits = ",".join(f"k{number:04}" for number in range(50, 3500, 50))
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys=splits))
        cls.db = cls.enterClassContext(flotilla.Client(cls.c.router_address, timeout=60))

    def test_no_write_of_an_import_crosses_ranges(self) -> None:
        large = shuffled("k", 3300, repeats=200)
        for name, rows in (("small", shuffled("k", 400, repeats=200)), ("large", large),
                           ("sorted", sorted(large))):
            with self.subTest(name):
                rows = [(key, name + value) for key, value in rows]
                crossings = self.crossings()
                self.load(rows, "--overwrite")
                self.assertEqual(crossings.so_far(), 0)
                self.assertLessEqual(dict(rows).items(), self.stored("k").items())

    def test_no_write_of_a_bulk_put_crosses_ranges(self) -> None:
        for language in DRIVERS:
            with self.subTest(language), Driver(language, self.c.router_address, 60000) as driver:
                rows = [(f"k{number:04}", f"{language}{place}")
                        for place, number in enumerate((3000, 99, 100, 101, 99, 149, 150))]
                crossings = self.crossings()
                driver.expect("put_bulk " + " ".join(map("=".join, rows)), "ok 7")
                self.assertEqual(crossings.so_far(), 0)
                self.assertLessEqual(dict(rows).items(), self.stored("k").items())
                first, last = self.db.get("k0100"), self.db.get("k0149")
                assert first and last
                self.assertEqual(first.version, last.version)

    def test_bounds_are_told_a_part_at_a_time(self) -> None:
        self.enterContext(unittest.mock.patch("flotilla._questions.PARTS_MAX", 8))
        crossings = self.crossings()
        self.db.put_bulk(shuffled("k", 3500))
        self.assertEqual(crossings.so_far(), 0)


class Resuming(Loading):
    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(Cluster(
            nodes=1, split_keys="blind/0100,half/0100,half/0200,half/1", secure=True))
        cls.c.issue("ada", "user:ada")
        cls.c.admin("user", "add", "ada")
        cls.c.admin("role", "add", "ada")
        cls.c.admin("user", "grant", "ada", "ada")
        cls.c.admin("role", "grant", "ada", "write", "blind/")
        cls.c.admin("role", "grant", "ada", "read", "half/")
        cls.c.admin("role", "grant", "ada", "write", "half/00")
        cls.c.admin("role", "grant", "ada", "read,write", "ada/")
        cls.c.wait_granted("ada", "ada/")
        cls.c.make_current()
        cls.db = cls.enterClassContext(
            flotilla.Client(cls.c.router_address, timeout=60, certs_dir=cls.c.certs("root")))

    def test_a_second_run_undoes_nothing_whatever_the_ranges_did(self) -> None:
        cases: dict[str, tuple[list[int], list[int]]] = {
            "split": ([], [300, 1500]), "merged": ([300, 1500], []),
            "moved": ([300, 1500], [200, 600, 1400])}
        for name, (before, after) in cases.items():
            with self.subTest(name):
                rows = shuffled(f"{name}/", 2300)
                options = "--request-id", f"in_pieces_{name}", "--certs-dir", self.c.certs("root")
                for number in before:
                    self.c.admin("range", "split", "--key", f"{name}/{number:04}")
                self.load(rows, *options)
                self.assertEqual(self.stored(f"{name}/"), dict(rows))
                self.db.put_bulk((key, "newer") for key, _ in rows)
                for number in before:
                    self.c.admin("range", "merge", "--key", f"{name}/{number:04}")
                for number in after:
                    self.c.admin("range", "split", "--key", f"{name}/{number:04}")
                self.load(rows, *options)
                self.assertEqual(set(self.stored(f"{name}/").values()), {"newer"})

    def test_a_second_run_writes_the_parts_that_are_missing(self) -> None:
        rows = sorted(shuffled("half/", 300))
        as_ada = "--overwrite", "--certs-dir", self.c.certs("ada")
        options = "--request-id", "in_pieces_half", *as_ada
        err = self.load(rows, *as_ada, code=5)
        self.assertRegex(err, r"some of the lines 2 to 301: (.*\n)*.*--from-line 2\n$")
        self.load(rows, *options, code=4)
        self.assertEqual(self.stored("half/"), dict(rows[:100]))
        self.db.put("half/0050", "newer")
        self.c.admin("range", "merge", "--key", "half/0100")
        self.c.admin("role", "grant", "ada", "read,write", "half/")
        self.c.admin("role", "grant", "ada", "read,write", "granted/")
        self.c.wait_granted("ada", "granted/")
        self.load(rows, *options)
        self.assertEqual(self.stored("half/"), {**dict(rows), "half/0050": "newer"})

    def test_a_user_who_may_not_read_loads_across_ranges(self) -> None:
        rows = shuffled("blind/", 200)
        self.load(rows, "--overwrite", "--certs-dir", self.c.certs("ada"))
        self.assertEqual(self.stored("blind/"), dict(rows))
        with flotilla.Client(self.c.router_address, timeout=60,
                             certs_dir=self.c.certs("ada")) as ada:
            ada.put_bulk((key, "bulk") for key, _ in rows)
        self.assertEqual(set(self.stored("blind/").values()), {"bulk"})

    def test_a_user_who_may_not_read_writes_small_batches(self) -> None:
        self.enterContext(unittest.mock.patch("flotilla._bulk.PIECE_WAIT_S", 600))
        self.addCleanup(self.db.delete_span, "blind/small/")
        with flotilla.Client(self.c.router_address, timeout=60,
                             certs_dir=self.c.certs("ada")) as ada:
            ada.put_bulk(shuffled("blind/small/", 1500))
        versions = collections.Counter(row.version for row in self.db.scan("blind/small/"))
        self.assertEqual(list(versions.values()), [1000, 500])


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
