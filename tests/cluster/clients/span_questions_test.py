#!/usr/bin/python3
"""Counts, estimates, split keys and the current version, in Python and from the command line."""

import json
import os
import sys
import unittest
from typing import Any

import cluster
from cluster import Cluster, run

sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
import flotilla  # noqa: E402
from flotilla import tuples  # noqa: E402

ROWS = 6000
ROW_BYTES = len("many/00000") + 100
PATIENCE_S = 120


class SpanQuestions(unittest.TestCase):
    c: Any
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        bounds = [f"many/{number:05}" for number in range(3000, ROWS, 150)]
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys=",".join(bounds), secure=False))
        cls.db = cls.enterClassContext(
            flotilla.Client(cls.c.router_address, insecure=True, timeout=PATIENCE_S))
        cls.db.put_bulk((f"many/{number:05}", bytes(100)) for number in range(ROWS))
        cls.db.count("many/")  # it waits for the locks of those writes, which a sample does not

    def shell(self, *arguments: Any) -> str:
        code, out, error = run([*arguments, "--router", self.c.router_address,
                                "--timeout-ms", PATIENCE_S * 1000])
        self.assertEqual(code, 0, error)
        return str(out)

    def test_an_empty_span(self) -> None:
        self.assertEqual(self.db.count("none/"), 0)
        self.assertEqual(self.db.estimate("none/"), flotilla.Estimate(0, 0))
        self.assertEqual(self.db.split_keys("none/", parts=8), [])

    def test_a_tiny_span_is_exact_and_shows_no_deleted_key(self) -> None:
        keys = [tuples.pack(("tiny", number)) for number in range(5)]
        self.db.put_bulk((key, "old") for key in [*keys, tuples.pack(("tiny\0", 1))])
        before = self.db.current_version()
        self.db.write(flotilla.put(keys[0], "new"), *map(flotilla.delete, keys[1::2]))
        span = tuples.prefix(("tiny",))
        self.assertEqual((self.db.count(span), self.db.count(span, at=before)), (3, 5))
        self.assertEqual(self.db.estimate(span),
                         flotilla.Estimate(sum(len(key) + 3 for key in keys[::2]), 3))
        self.assertEqual(self.db.split_keys(span, parts=512), keys[2::2])
        self.assertEqual(self.db.split_keys(span, parts=1), [])

    def test_parts_are_even_within_one_range_and_over_many(self) -> None:
        for end, rows in (b"many/03000", 3000), (b"many0", ROWS):
            self.assertEqual(self.db.count(start="many/", end=end), rows)
            size = self.db.estimate(start="many/", end=end)
            self.assertTrue(rows / 1.5 < size.rows < rows * 1.5, size)
            self.assertAlmostEqual(size.bytes / size.rows, ROW_BYTES, delta=2)
            bounds = [b"many/", *self.db.split_keys(start="many/", end=end, parts=7), end]
            self.assertEqual(len(bounds), 8)
            for first, behind in zip(bounds, bounds[1:]):
                self.assertAlmostEqual(self.db.count(start=first, end=behind), rows / 7,
                                       delta=rows / 28)

    def test_the_current_version_lies_between_the_writes_around_it(self) -> None:
        first = self.db.put("zone", "1").version
        version = self.db.current_version()
        self.assertTrue(first <= version < self.db.put("zone", "2").version)

    def test_bad_input(self) -> None:
        for parts in 0, 513:
            self.assertRaisesRegex(flotilla.Invalid, "1 to 512", self.db.split_keys, parts=parts)
        for ask in self.db.count, self.db.estimate:
            self.assertRaisesRegex(flotilla.Invalid, "not after its start", ask, start="b", end="a")
        self.assertRaises(flotilla.Invalid, self.db.count, at=self.db.current_version() * 2)

    def test_the_command_line(self) -> None:
        self.db.put_bulk({"shell/a": "1", "shell/b": "2"})
        version = self.shell("current-version").strip()
        self.db.put("shell/c", "3")
        span = "--prefix", "shell/"
        self.assertEqual(self.shell("count", *span), "3\n")
        self.assertEqual(json.loads(self.shell("count", *span, "--at", version, "--json")),
                         {"count": 2, "version": version})
        self.assertEqual(self.shell("estimate", *span), "about 3 rows, 24 bytes\n")
        self.assertEqual(json.loads(self.shell("estimate", "shell/b", "shell0", "--json")),
                         {"rows": 2, "bytes": 16})
        self.assertEqual(self.shell("split-keys", *span, "--parts", 3), "shell/b\nshell/c\n")
        self.assertEqual(run(["count", "b", "a", "--router", self.c.router_address])[0], 2)

    def test_the_command_line_reads_the_split_keys_that_it_prints(self) -> None:
        rows = [("typed", 1), ("typed", 2), ("typed", 3), ("typed\0", 1)]
        self.db.put_bulk((tuples.pack(row), "") for row in rows)
        span = "--tuple", "--prefix", '("typed",)'
        self.assertEqual(self.shell("count", *span), "3\n")
        self.assertIn("about 3 rows", self.shell("estimate", *span))
        cuts = self.shell("split-keys", *span, "--parts", 3).splitlines()
        self.assertEqual(cuts, ['("typed", 2)', '("typed", 3)'])
        self.assertEqual(self.shell("count", "--tuple", *cuts), "1\n")
        cuts = self.shell("split-keys", "--escaped", r"\x02typed\x00", r"\x02typed\x00\xff",
                          "--parts", 3).splitlines()
        self.assertEqual(self.shell("count", "--escaped", *cuts), "1\n")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
