#!/usr/bin/python3
"""Loading shuffled rows, by `flotilla import` and by Python's bulk put."""

import asyncio
import collections
import os
import pathlib
import random
import re
import subprocess
import sys
import time
import unittest
import unittest.mock
import uuid
from collections.abc import AsyncIterator, Iterator
from typing import Any

import cluster
from cluster import Cluster, wait_until

sys.path.insert(0, os.path.join(cluster.ROOT, "clients/python"))
import flotilla  # noqa: E402

Rows = list[tuple[str, str]]
LEDGER_KEY = "@ledger:raw/key"  # the safeguards refuse its batch


def shuffled(prefix: str, count: int, repeats: int = 0) -> Rows:
    """A row's value is its number."""
    numbers = [*range(count), *range(repeats)]
    random.Random(count).shuffle(numbers)
    return [(f"{prefix}{number:05}", str(place)) for place, number in enumerate(numbers)]


class Loading(unittest.TestCase):
    c: Cluster
    db: flotilla.Client

    @classmethod
    def setUpClass(cls) -> None:
        cls.c = cls.enterClassContext(Cluster(nodes=1, split_keys="file/01500,python/01500"))
        cls.db = cls.enterClassContext(flotilla.Client(cls.c.router_address, timeout=60))

    def stored(self, prefix: str) -> dict[str, str]:
        return {row.key.decode(): row.text for row in self.db.scan(prefix)}

    def assert_batches_are_neighbours(self, prefix: str) -> None:
        versions = [row.version for row in self.db.scan(prefix)]
        changes = sum(a != b for a, b in zip(versions, versions[1:], strict=False))
        self.assertLess(changes, len(versions) // 1000 + 2)  # one is the bound of a range
        self.assertGreater(len(set(versions)), 1)

    def load(self, rows: Rows, *options: str, piped: bool = False) -> tuple[int, str]:
        """Row i is on line i + 2."""
        path = pathlib.Path(self.c.directory, "rows.csv")
        path.write_text("key,value\n" + "".join(f"{key},{value}\n" for key, value in rows))
        done = subprocess.run(
            [cluster.BIN, "import", "-" if piped else path, "--router", self.c.router_address,
             "--timeout-ms", "60000", *options], input=path.read_text() if piped else "",
            env=cluster.environment(), capture_output=True, text=True, timeout=300, check=False)
        return done.returncode, done.stderr

    def test_an_import_sorts_a_file_and_keeps_last_values(self) -> None:
        rows = shuffled("file/", 9500, repeats=500)
        code, err = self.load(rows, "--overwrite")
        self.assertEqual(code, 0, err)
        self.assertRegex(err, "500 of 10000 rows had the key(.*\n)*imported 9500 rows")
        self.assertEqual(self.stored("file/"), dict(rows))
        self.assert_batches_are_neighbours("file/")

    def test_an_import_with_the_same_id_is_done_once(self) -> None:
        """Also from another kind of input. Release 0.6.0 cuts a file as a pipe is cut today."""
        for name in "once", "in_pieces_once":
            for begins_piped in True, False:
                with self.subTest(name=name, begins_piped=begins_piped):
                    prefix = f"{name}-{begins_piped}/"
                    rows, options = shuffled(prefix, 3300), ("--request-id", prefix)
                    self.assertEqual(self.load(rows, *options, piped=begins_piped)[0], 0)
                    self.db.put(rows[0][0], "newer")
                    for piped in begins_piped, not begins_piped:
                        self.assertEqual(self.load(rows, *options, piped=piped)[0], 0)
                    self.assertEqual(set(self.stored(prefix).items()) ^ set(rows),
                                     {rows[0], (rows[0][0], "newer")})

    def test_an_import_stops_at_a_wrong_line_behind_a_piece(self) -> None:
        for count in 2000, 2300:
            rows = shuffled(f"wrong{count}/", count, repeats=1000)
            code, err = self.load([*rows, ("", "no key"), *shuffled(f"wrong{count}/z", 2)],
                                  "--overwrite")
            self.assertEqual(code, 1, err)
            self.assertRegex(err, f"line {len(rows) + 2}: .*\n.*--from-line {len(rows) + 2}\n$")
            self.assertEqual(self.stored(f"wrong{count}/"), dict(rows))

    def test_a_piece_that_fails_is_resumed_from_its_first_line(self) -> None:
        rows = sorted(shuffled("resume/a", 1000)) + shuffled("resume/b", 3000)
        # The batch of the piece's least key has this id.
        least_line = 2 + rows.index(min(rows[1000:]))
        self.db.put("resume/b00000", "other", request_id=f"in_pieces_resume+{least_line}")
        code, err = self.load(rows, "--request-id", "in_pieces_resume", "--overwrite")
        self.assertEqual(code, 1, err)
        advice = re.search(r"some of the lines 1002 to 4001: refused.*\n.*with (.*)\n$", err)
        self.assertEqual(advice and advice[1], "--from-line 1002", err)
        self.assertEqual(self.load(rows, "--from-line", "1002", "--overwrite")[0], 0)
        self.assertEqual(self.stored("resume/"), dict(rows))

    def test_a_ledgers_row_ends_a_piece_and_is_refused(self) -> None:
        rows = shuffled("guarded/", 3500)
        code, err = self.load([*rows[:2500], (LEDGER_KEY, "1"), *rows[2500:]])
        self.assertNotEqual(code, 0, err)
        self.assertRegex(err, r"lines 2002 to 3001: (.*\n)*.*--from-line 2002\n$")
        self.assertEqual(self.stored("guarded/"), dict(rows[:2000]))

    def test_a_bulk_put_sorts_and_keeps_last_values(self) -> None:
        rows = shuffled("python/", 9500, repeats=500)
        self.assertEqual(self.db.put_bulk(rows), 10000)
        self.assertEqual(self.stored("python/"), dict(rows))
        self.assert_batches_are_neighbours("python/")
        self.assertEqual((self.db.put_bulk([]), self.db.put_bulk({"ab": "c"})), (0, 1))
        self.assertEqual(self.stored("ab"), {"ab": "c"})

    def test_a_bulk_put_takes_rows_from_the_clients_own_calls(self) -> None:
        self.db.put("copy/a", "1")
        self.db.put_bulk((b"copied/" + row.key, row.value) for row in self.db.scan("copy/"))
        self.assertEqual(self.stored("copied/"), {"copied/copy/a": "1"})

    def test_a_bulk_put_says_what_is_written(self) -> None:
        self.enterContext(unittest.mock.patch("flotilla._bulk.PIECE_ROWS", 10))
        cases: list[tuple[Any, type[Exception], int]] = [
            (("", ""), flotilla.Invalid, 25), (("k", bytes(2 << 20)), flotilla.Invalid, 25),
            ("kv", TypeError, 25), ((LEDGER_KEY, ""), flotilla.Invalid, 20)]
        # These keys share the range, and so the batch, of the ledger's key.
        for i, (bad, cause, written) in enumerate(cases):
            rows = shuffled(f"bad{i}/", 15, repeats=10)
            with self.assertRaises(flotilla.Incomplete) as caught:
                self.db.put_bulk([*rows, bad, (f"bad{i}/later", "")])
            self.assertIsInstance(caught.exception.__cause__, cause)
            self.assertEqual(caught.exception.written, written)
            self.assertEqual(self.stored(f"bad{i}/"), dict(rows[:written]))

    def test_asyncio_takes_both_kinds_of_iterable(self) -> None:
        self.enterContext(unittest.mock.patch("flotilla._bulk.PIECE_ROWS", 10))
        first, second = shuffled("async/a", 15, repeats=10), shuffled("async/b", 25)

        async def source() -> AsyncIterator[tuple[str, str]]:
            for row in first:
                yield row

        async def load() -> tuple[int, int]:
            async with flotilla.AsyncClient(self.c.router_address, timeout=60) as db:
                return await db.put_bulk(source()), await db.put_bulk(second)

        self.assertEqual(asyncio.run(load()), (25, 25))
        self.assertEqual(self.stored("async/"), dict(first + second))

    def batches_of_a_put(self, count: int, size: int) -> list[int]:
        prefix = f"e{uuid.uuid4().hex[:8]}/"
        with unittest.mock.patch("flotilla._bulk.PIECE_WAIT_S", 600):
            self.db.put_bulk((key, bytes(size)) for key, _ in shuffled(prefix, count))
        return list(collections.Counter(row.version for row in self.db.scan(prefix)).values())

    def test_a_bulk_put_writes_batches_that_can_become_tables(self) -> None:
        wait_until("earlier writes are forgotten", lambda: self.batches_of_a_put(1500, 1) == [1500])
        self.assertEqual(self.batches_of_a_put(8500, 1), [8000, 500])
        self.assertEqual(self.batches_of_a_put(600, 8192), [512, 88])

    def test_a_bulk_put_writes_small_batches_beside_other_writers(self) -> None:
        def batches_behind_writes() -> list[int]:
            for _ in range(20):
                self.db.put("another key", "")
            return self.batches_of_a_put(1500, 1)

        wait_until("the batches are small", lambda: batches_behind_writes() == [1000, 500])

    def test_a_bulk_put_writes_small_batches_among_live_keys(self) -> None:
        self.enterContext(unittest.mock.patch("flotilla._bulk.PIECE_WAIT_S", 600))
        for prefix, size, batches in ("used/", 1, [1000, 500]), ("used-size/", 8192, [128, 72]):
            rows = shuffled(prefix, sum(batches))
            self.db.put(max(rows)[0], "the last key counts too")
            self.db.put_bulk((key, bytes(size)) for key, _ in rows)
            versions = collections.Counter(row.version for row in self.db.scan(prefix))
            self.assertEqual(list(versions.values()), batches)

    def test_rows_are_written_while_the_source_waits(self) -> None:
        def source() -> Iterator[tuple[str, str]]:
            for value in "12":
                yield "waits/", value
                wait_until("the row is written",
                           lambda: self.stored("waits/") == {"waits/": value}, 30)
            yield "waits/", "3"

        self.assertEqual(self.db.put_bulk(source()), 3)
        self.assertEqual(self.stored("waits/"), {"waits/": "3"})

    def test_asyncio_writes_the_rows_of_slow_sources(self) -> None:
        deadline = time.monotonic() + 30

        async def waiting(db: flotilla.AsyncClient) -> AsyncIterator[tuple[str, str]]:
            yield "slow/waiting", ""
            while not await db.get("slow/waiting"):
                self.assertLess(time.monotonic(), deadline)
                await asyncio.sleep(0.02)

        def blocking() -> Iterator[tuple[str, str]]:
            while not self.db.get("slow/blocking"):
                self.assertLess(time.monotonic(), deadline)
                yield "slow/blocking", ""
                time.sleep(0.02)

        async def load() -> None:
            async with flotilla.AsyncClient(self.c.router_address, timeout=60) as db:
                self.assertEqual(await db.put_bulk(waiting(db)), 1)
                await db.put_bulk(blocking())
                self.assertEqual(len(self.stored("slow/")), 2)

        asyncio.run(load())

    def test_a_failed_batch_stops_a_slow_source(self) -> None:
        def source() -> Iterator[tuple[str, str]]:
            yield LEDGER_KEY, ""
            for _ in range(100):
                time.sleep(0.3)
                yield "stopped/", ""

        rows = source()
        with self.assertRaises(flotilla.Incomplete) as caught:
            self.db.put_bulk(rows)
        self.assertIsInstance(caught.exception.__cause__, flotilla.Invalid)
        self.assertEqual((caught.exception.written, next(rows)), (0, ("stopped/", "")))


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
